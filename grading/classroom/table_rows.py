"""Convert a record to its rows in the CSV grade tables.

``as_text`` escapes text that a spreadsheet would take for a formula.
"""

import sys
from collections.abc import Iterator, Sequence
from typing import Any

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.records.record import (
    EXCUSED,
    Record,
    checks_of,
    earned_score,
    has_grade,
    lab_of,
    question_points,
    shown_score,
)
from grading.classroom.records.record_text import comments
from grading.classroom.records.safe_output import as_text

NBGRADER = (
    "assignment", "duedate", "timestamp", "student_id", "last_name", "first_name", "email",
    "raw_score", "late_submission_penalty", "score", "max_score",
)  # fmt: skip
LAST_COLUMNS = ("adjustment", "comment", "flags")
SUMMARY = (
    "student_id", "name", "assignment", "score", "max_score", "flags",
    "days_late", "slip_days", "penalty", "adjustment", "comment",
)  # fmt: skip
VERSION = "version"
"""The column that ``summary.csv`` has only if a home directory has several versions."""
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


def grades_row(record: Record, settings: Settings, headings: Sequence[str]) -> dict[str, Any]:
    """Return the row for ``grades.csv``: `NBGRADER`, the checks under their `headings`, `LAST_COLUMNS`."""
    due = settings.due(lab_of(record))
    row = nbgrader_row(record, due.isoformat() if due else "")
    for heading, (_, check) in zip(headings, checks_of(record), strict=True):
        row[heading] = check["points"]
    row["adjustment"] = record.get("adjustment", "")
    row["comment"] = "; ".join(comments(record))
    row["flags"] = "; ".join(record["flags"])
    # All rows stay in memory, so let them share their headings.
    return {sys.intern(column): as_text(value) for column, value in row.items()}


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
        "raw_score": round(raw_score, 6) if has_grade(record) else None,
        "late_submission_penalty": penalty,
        "score": shown_score(record),
        "max_score": record["max_score"],
    }


def _split_name(name: str) -> tuple[str, str]:
    """Split "Okafor, Ada" or "Ada Okafor" into (first name, last name)."""
    if ", " in name:
        last, _, first = name.partition(", ")
    else:
        first, _, last = name.rpartition(" ")
    return first, last


def summary_row(record: Record) -> dict[str, Any]:
    """Return the row for ``summary.csv``: `SUMMARY`, and a column per question."""
    row = {
        "student_id": record["student"],
        "name": record.get("origin", {}).get("name", ""),
        "assignment": record["assignment"],
        "score": shown_score(record),
        "max_score": record["max_score"],
        "flags": "; ".join(record["flags"]),
        "days_late": record.get("days_late") or "",
        "slip_days": record.get("slip_days") or "",
        "penalty": record.get("penalty") or "",
        "adjustment": record.get("adjustment") or "",
        "comment": "; ".join(comments(record)),
    }
    if "version_note" in record:
        row[VERSION] = record["version_note"]
    return {column: as_text(value) for column, value in row.items()} | question_points(record)


def item_columns(record: Record) -> dict[str, Any]:
    """Return the mark and the comment of each item, for ``summary.csv``."""
    columns: dict[str, Any] = {}
    for name, item in record.get("items", {}).items():
        item_id = f"{lab_of(record)}-{name}"
        mark = EXCUSED if "excused" in item else item.get("points", "")
        columns |= {item_id: mark, f"{item_id} comment": as_text(item.get("comment", ""))}
    return columns


def check_rows(record: Record, headings: Sequence[str]) -> Iterator[list[Any]]:
    """Yield a row of ``checks.csv`` for each check, with the `CHECK_COLUMNS`."""
    for heading, (question, check) in zip(headings, checks_of(record), strict=True):
        result = check["title"], check["status"], check["points"], check["max"], heading
        yield [as_text(value) for value in (record["student"], record["assignment"], question, *result)]
