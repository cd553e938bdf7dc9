"""Write the grading output: an append-only log of records, and the CSV and JSON files derived from it.

A record is one student's result for one lab. Its flags ask the instructor to review it. An item is work that
is marked by hand, such as an oral check.

``grades.jsonl`` is the log. ``summary.csv`` has one column per question, and ``checks.csv`` has one row per
check. ``grades.csv`` has nbgrader's columns followed by one column per check. Its headings never change.
``grades.json`` contains the full results, including failure messages and counterexamples.
"""

from __future__ import annotations

import csv
import json
import os
import re
import sys
import textwrap
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Any

from grading.classroom.names import is_printable
from grading.classroom.record import (
    EXCUSED,
    Record,
    checks_of,
    earned_score,
    final_score,
    lab_of,
    question_points,
)
from grading.classroom.settings import Settings
from labkit.nodes.atomic_file import open_atomic
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

NBGRADER = (
    "assignment", "duedate", "timestamp", "student_id", "last_name", "first_name", "email",
    "raw_score", "late_submission_penalty", "score", "max_score",
)  # fmt: skip
LAST_COLUMNS = ("adjustment", "comment", "flags")
SUMMARY = (
    "student_id", "name", "assignment", "score", "max_score", "flags",
    "days_late", "slip_days", "penalty", "adjustment", "comment",
)  # fmt: skip
CHECK_COLUMNS = (
    "student_id",
    "assignment",
    "question",
    "check",
    "status",
    "points",
    "max",
    "grades_csv_column",
)
FORMULA = ("=", "+", "-", "@", "\t", "\r")
"""The first characters that make a spreadsheet run a cell as a formula."""
STORE = "grades.jsonl"


def append(record: Record, out: Path) -> int:
    """Append one record to ``grades.jsonl``, and return its offset in the file."""
    out.mkdir(parents=True, exist_ok=True)
    with (out / STORE).open("a+b") as file:
        # If a killed run left an incomplete last line, terminate it before appending.
        if file.tell():
            file.seek(-1, os.SEEK_END)
            if file.read(1) != b"\n":
                file.write(b"\n")
        offset = file.tell()
        file.write(json.dumps(record, sort_keys=True).encode() + b"\n")
    return offset


def write_views(records: Iterable[Record], out: Path, settings: Settings) -> None:
    """Write ``grades.json`` and the CSV tables, holding only one full record in memory at a time."""
    rows: list[dict[str, Any]] = []
    summaries: list[dict[str, Any]] = []
    items: list[dict[str, Any]] = []
    with replacing(out / "grades.json") as file, replacing(out / "checks.csv") as checks_file:
        checks = csv.writer(checks_file)
        checks.writerow(CHECK_COLUMNS)
        for record in records:
            # Write the JSON array one element at a time.
            file.write(",\n" if rows else "[\n")
            file.write(textwrap.indent(json.dumps(record, indent=1, sort_keys=True), " "))
            rows.append(_grades_row(record, settings))
            summaries.append(_summary_row(record))
            items.append(_item_columns(record))
            checks.writerows(_check_rows(record))
        file.write("\n]\n" if rows else "[]\n")

    columns = [column for column in _columns_of(rows) if column not in LAST_COLUMNS] or list(NBGRADER)
    _write_csv(out / "grades.csv", [*columns, *LAST_COLUMNS], rows)

    questions = sorted(set(_columns_of(summaries)) - set(SUMMARY), key=question_order)
    mark_columns = sorted(_columns_of(items))
    summaries = [row | item_cells for row, item_cells in zip(summaries, items, strict=True)]
    _write_csv(out / "summary.csv", [*SUMMARY, *mark_columns, *questions], summaries)


def _columns_of(rows: Iterable[dict[str, Any]]) -> list[str]:
    """Return the columns of all rows, in the order in which they first appear."""
    return list(dict.fromkeys(column for row in rows for column in row))


def _write_csv(path: Path, columns: list[str], rows: Iterable[dict[str, Any]]) -> None:
    with replacing(path) as file:
        table = csv.DictWriter(file, columns, restval="")
        table.writeheader()
        table.writerows(rows)


def question_order(id: str) -> tuple[str, bool, str]:
    """Return a key that sorts question ids by lab, with numbered exercises before lettered notebook parts.

    >>> sorted(["1.A", "10.1", "1.10", "2.1", "1.2"], key=question_order)
    ['1.2', '1.10', '1.A', '2.1', '10.1']
    """
    lab, _, number = id.partition(".")
    return lab.zfill(3), not number.isdecimal(), number.zfill(3)


@contextmanager
def replacing(path: Path) -> Iterator[IO[str]]:
    """Open a text file for atomic replacement. An interrupted write leaves the previous version intact."""
    try:
        with open_atomic(path, "w", encoding="utf-8", errors="backslashreplace", newline="") as file:
            yield file
    except OSError as error:
        raise CourseError(f"{path} cannot be written: {error.strerror}") from error


def label(record: Record) -> str:
    """Return "student/assignment", which identifies a submission in messages."""
    return f"{record['student']}/{record['assignment']}"


def summary(record: Record) -> str:
    """Return a one-line summary of a record, including the first line of each flag."""
    line = f"{label(record)}: {final_score(record):g} of {record['max_score']:g}"
    for note in (*policy_notes(record), *mark_notes(record)):
        line += f" ({note})"
    for flag in record["flags"]:
        if flag:
            line += f"   ! {flag.splitlines()[0]}"
    return printable(line)


def mark_notes(record: Record) -> list[str]:
    """Describe each item that has a mark, as in "design: 18 of 20"."""
    notes = []
    for name, item in sorted(record.get("items", {}).items()):
        if "points" in item:
            notes.append(f"{name}: {item['points']:g} of {item['max']:g}")
        elif "excused" in item:
            notes.append(f"{name}: excused")
    return notes


def printable(text: str) -> str:
    """Replace unprintable characters, so that student text cannot send control codes to the terminal."""
    return "".join(c if is_printable(c) else "?" for c in text)


def policy_notes(record: Record) -> Iterator[str]:
    """Yield the reasons why the final score differs from the points that the checks gave."""
    for question, override in record.get("overrides", {}).items():
        if "points" in override:
            yield f"{question} set to {override['points']:g}"
    if record.get("days_late"):
        penalty = f": -{record['penalty']:g}" if record["penalty"] else ""
        yield lateness_text(record) + penalty
    adjustment = record.get("adjustment")
    is_exported_mark = "item" in record  # ``item_record`` stores the mark as an adjustment
    if adjustment and not is_exported_mark:
        yield f"adjustment: {adjustment:+g}"


def lateness_text(record: Record) -> str:
    """Describe a submission's lateness, as in "3 days late, 2 slip days used"."""
    used = f", {counted(record['slip_days'], 'slip day')} used" if record.get("slip_days") else ""
    return f"{counted(record.get('days_late', 0), 'day')} late{used}"


def comments(record: Record) -> Iterator[str]:
    """Yield the instructor's comments on the whole submission and on individual questions."""
    if comment := record.get("comment"):
        yield comment
    for question, override in record.get("overrides", {}).items():
        if override.get("comment"):
            yield f"{question}: {override['comment']}"


def nbgrader_row(record: Record, due: str) -> dict[str, Any]:
    """Return the record as nbgrader's columns. As in nbgrader, the raw score includes manual changes."""
    origin = record.get("origin", {})
    first_name, last_name = _split_name(origin.get("name", ""))
    penalty = record.get("penalty", 0.0)
    # The final score is never negative, so the raw score must cover the penalty.
    raw_score = max(earned_score(record) + record.get("adjustment", 0), penalty)
    return {
        "assignment": record["assignment"],
        "duedate": record.get("due", due),
        "timestamp": record["timestamp"] or "",
        "student_id": record["student"],
        "last_name": last_name,
        "first_name": first_name,
        "email": origin.get("email", ""),
        "raw_score": round(raw_score, 6),
        "late_submission_penalty": penalty,
        "score": final_score(record),
        "max_score": record["max_score"],
    }


def _split_name(name: str) -> tuple[str, str]:
    """Split "Okafor, Ada" or "Ada Okafor" into (first name, last name)."""
    if ", " in name:
        last, _, first = name.partition(", ")
    else:
        first, _, last = name.rpartition(" ")
    return first, last


def _grades_row(record: Record, settings: Settings) -> dict[str, Any]:
    due = settings.due(lab_of(record))
    row = nbgrader_row(record, due.isoformat() if due else "") | _points_by_check(record)
    row["adjustment"] = record.get("adjustment", "")
    row["comment"] = "; ".join(comments(record))
    row["flags"] = "; ".join(record["flags"])
    # All rows stay in memory, so let them share their headings.
    return {sys.intern(column): as_text(value) for column, value in row.items()}


def _points_by_check(record: Record) -> dict[str, float]:
    return {
        check.get("column", f"{question} {check['title']}"): check["points"]
        for question, check in checks_of(record)
    }


def _summary_row(record: Record) -> dict[str, Any]:
    row = {
        "student_id": record["student"],
        "name": record.get("origin", {}).get("name", ""),
        "assignment": record["assignment"],
        "score": final_score(record),
        "max_score": record["max_score"],
        "flags": "; ".join(record["flags"]),
        "days_late": record.get("days_late") or "",
        "slip_days": record.get("slip_days") or "",
        "penalty": record.get("penalty") or "",
        "adjustment": record.get("adjustment") or "",
        "comment": "; ".join(comments(record)),
    }
    return {column: as_text(value) for column, value in row.items()} | question_points(record)


def _item_columns(record: Record) -> dict[str, Any]:
    """Return the mark and the comment of each item that is marked by hand, for ``summary.csv``."""
    columns: dict[str, Any] = {}
    for name, item in record.get("items", {}).items():
        item_id = f"{lab_of(record)}-{name}"
        mark = EXCUSED if "excused" in item else item.get("points", "")
        columns |= {item_id: mark, f"{item_id} comment": as_text(item.get("comment", ""))}
    return columns


def _check_rows(record: Record) -> Iterator[list[Any]]:
    for question, check in checks_of(record):
        result = check["title"], check["status"], check["points"], check["max"], check.get("column", "")
        yield [as_text(value) for value in (record["student"], record["assignment"], question, *result)]


def as_text(value: Any) -> Any:
    """Escape a CSV value against formula injection, whichever separator the spreadsheet splits on.

    >>> as_text("=1+1"), as_text("x;=1+1;y"), as_text("a-b")
    ("'=1+1", "x;'=1+1;y", 'a-b')
    """
    if not isinstance(value, str):
        return value
    value = re.sub(r"""([;\t\r\n][ "]*)(?=[=+@-])""", r"\1'", value)
    return f"'{value}" if value.lstrip(' "').startswith(FORMULA) else value
