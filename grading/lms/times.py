"""Read submission times for ``collect --times`` from a CSV file or from Canvas's JSON submission list."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta, tzinfo
from pathlib import Path
from typing import Any

from grading.classroom.identity import Origin
from grading.classroom.tables import BYTES_MAX, Table
from grading.classroom.timestamps import parse_time
from grading.lms.roster import Roster
from labkit.notebook.course.lab import CourseError

TIME_COLUMNS = (
    "Last modified (submission)",
    "Submitted at",
    "Submission time",
    "Submission timestamp",
    "Submitted",
    "Time",
    "Timestamp",
)
DUE_HEADING = re.compile(r"(?i)(?<![a-z])(?:due(?:date|at)?|deadline|extensions?|extended)(?![a-z])")
"""Matches a heading such as "Due date", "New deadline" or "Extension (UTC)", but not "Overdue"."""
NO_DATE = ("", "-", "no", "none", "n/a", "false", "0")
EXTENSION = re.compile(r"Extension granted until:? *(.+?)(?: - |$)")
"""Matches an extension in Moodle's status column. Source: ``col_status`` in mod/assign/gradingtable.php."""
BETWEEN_PAGES = re.compile(r"(?:\s|while\(1\);)*")
"""Matches the filler before each page of JSON: whitespace, and the ``while(1);`` that Canvas may prepend."""


@dataclass(frozen=True, slots=True)
class Listed:
    """One student's entry in the ``--times`` file. `doubt` is a warning about an uncertain match."""

    time: str = ""
    email: str = ""
    doubt: str = ""
    due: str = ""


def read_times(path: Path) -> Roster:
    """Read a times file as a roster. Raises CourseError if it is unreadable or has no time column."""
    try:
        with path.open("rb") as file:
            text = file.read(BYTES_MAX).decode("utf-8-sig", errors="replace")
    except OSError as error:
        raise CourseError(f"{path} cannot be read: {error.strerror}") from error
    if not re.match(r"\s*(?:while\(1\);|\[\s*[{\]]|\{)", text):
        times = Roster(path)
        times.table.require("Time", *TIME_COLUMNS)
        return times
    try:
        rows = [
            [str(one["user_id"]), str(one["submitted_at"] or ""), str(one.get("cached_due_date") or "")]
            for one in _submissions(text)
        ]
    except (ValueError, KeyError, TypeError, RecursionError):
        raise CourseError(
            f"{path.name} is not Canvas's list of submissions, in which each has user_id and submitted_at. "
            "Log in to Canvas and save it again."
        ) from None
    return Roster(Table(path.name, ["Canvas ID", "Time", "Due date"], rows))


def look_up(times: Roster, students: Mapping[str, Origin]) -> tuple[dict[str, Listed], list[str]]:
    """Return each student's entry in the times file, and the names from the unmatched rows."""
    column, name = times.table.require(*TIME_COLUMNS), times.table.name
    found, used = {}, []
    for student, match in zip(students, times.match(students.items()), strict=True):
        rows = [times.rows[at] for at in match.rows]
        used += rows
        if match.row is not None:
            time = "" if rows[0][column] == "-" else rows[0][column]
            doubt = f"its time is from {name}, where {match.doubt}" * bool(match.doubt and time)
            email = "" if match.doubt else times.email(rows[0])
            found[student] = Listed(time, email, doubt, due_in(times.table, rows[0]))
        elif match.doubt:
            found[student] = Listed(doubt=f"its time was not taken from {name}, where {match.doubt}")
    unused = (row for row in times.rows if row not in used and row[column] not in ("", "-"))
    return found, list(map(times.name, unused))


def due_in(table: Table, row: Sequence[str]) -> str:
    """Return the latest due date or extension in a row, or "".

    An unreadable one wins, such as "yes" or "2 days", so that a late penalty gets flagged.
    """
    dates = [cell for heading, cell in zip(table.header, row, strict=False) if DUE_HEADING.search(heading)]
    if (status := table.column("Status")) is not None:
        dates += EXTENSION.findall(row[status])
    dates = [date for date in dates if date.casefold() not in NO_DATE]
    return max(dates, key=lambda date: parse_time(date)[0] or datetime.max.replace(tzinfo=UTC), default="")


def moment(text: str, zone: tzinfo | None) -> datetime:
    """Parse a submission time for sorting. An invalid time becomes the earliest possible datetime."""
    return parse_time(text, zone)[0] or datetime.min.replace(tzinfo=UTC)


def contradict(one: str, other: str, zone: tzinfo | None) -> bool:
    """Return True if two times differ by a minute or more, which rounding cannot explain."""
    return abs(moment(one, zone) - moment(other, zone)) >= timedelta(minutes=1)


def _submissions(text: str) -> Iterator[Any]:
    """Yield the submissions in `text`, which holds one JSON list per Canvas page (up to 100 entries)."""
    decoder = json.JSONDecoder()
    while text := BETWEEN_PAGES.sub("", text, count=1):
        page, end = decoder.raw_decode(text)
        text = text[end:]
        yield from page
