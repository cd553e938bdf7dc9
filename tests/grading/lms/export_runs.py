"""Rosters as an LMS saves them, and a way to export grades into them."""

import csv
import io
from pathlib import Path

from tests.testkit.instructor import lines

CANVAS = [
    ["Student", "ID", "SIS User ID", "SIS Login ID", "Section", "Lab 9 (76)", "Lab 90 (77)", "Final Score"],
    ["", "", "", "", "", "Manual Posting", "", ""],
    ["    Points Possible", "", "", "", "", "5.00", "6.00", "(read only)"],
    ["Müller, Zoë", "11", "U1", "zoe", "A", "1.00", "", "20"],
    ["Lee, Ann", "12", "U2", "ann", "A", "", "1.00", "20"],
    ["Lee, Ann", "13", "U3", "=cmd()", "A", "", "4.50", "20"],
    ["Student, Test", "99", "", "", "A", "", "", ""],
]


def saved(rows, separator=",", encoding="utf-8", start="", **options):
    text = io.StringIO()
    csv.writer(text, delimiter=separator, **options).writerows(rows)
    return (start + text.getvalue()).encode(encoding)


def export(instructor, service, roster, *options, status=0):
    Path("roster.csv").write_bytes(roster)
    command = ["export", service, "grades", "--roster", "roster.csv", "--to", "out.csv", *options]
    printed = instructor.run(*command, status=status)
    return printed, list(csv.reader(lines("out.csv"))) if status < 2 else []
