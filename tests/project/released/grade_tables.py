"""Run the grader in a released class folder, and read its tables."""

import csv
import shlex

from grading.__main__ import main
from tests.testkit.instructor import lines

GRADE = "grade submitted --out grades --budget small --host local"
POINTS = {
    ("24", "ada"): [20, 30, 25, 25],
    ("24", "bob"): [20, 30, 0, 0],
    ("25", "ada"): [15, 25, 20, 20, 20],
    ("25", "bob"): [15, 25, 20, 20, 20],
}
"""The points that eff5112a gave for each milestone."""


def run(command):
    assert main(shlex.split(command)) == 0, command


def rows(path):
    return list(csv.DictReader(lines(path)))


def table(path):
    """Return each row's (column, value) pairs. A flag may be reworded, so only its presence counts."""
    return [
        [(column, bool(value) if column == "flags" else value) for column, value in row.items()]
        for row in rows(path)
    ]


def expected_summary():
    """Return the release's summary as a ``table``, with the one score that a stricter check has changed."""
    released = [dict(row) for row in table("grades/summary.csv")]
    for row in released:
        if (row["student_id"], row["assignment"]) == ("bob", "29_consensus_from_scratch"):
            row |= {"score": "3.0", "29.1": "3.0"}  # of 6: a second check now finds its disagreement
    return [list(row.items()) for row in released]


def summary_of(lab, student):
    summary = rows("grades/summary.csv")
    (row,) = (one for one in summary if (one["assignment"][:2], one["student_id"]) == (lab, student))
    return row


def points(lab, student):
    """Return a submission's final score, and the points for each question of its lab."""
    row = summary_of(lab, student)
    return {key: float(row[key]) for key in row if key == "score" or key.startswith(f"{int(lab)}.")}


def result(lab, student):
    """Return a submission's points for each milestone, and its flags."""
    row = summary_of(lab, student)
    return [float(row[key]) for key in row if key.startswith(f"{lab}.")], row["flags"]
