"""Give each marker the pages for the oral checks of their own students.

These pages are called *oral sheets*. If Ann marks Kim, ``grades/oral/24/examiner/kim.html`` is copied to
``marks/lab24-Ann/oral/examiner/kim.html``.
"""

import html
import json
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.records.record import Record, authors_of, lab_of
from grading.teaching.marker_listing import (
    INDEX,
    folders_of,
    read_listing,
    sheets_in_folder,
    students_on,
    write_html,
)
from grading.teaching.pages import render
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError
from labkit.support.interpreter.atomic_file import open_atomic

ORAL = "oral"
AUDIENCES = ("student", "examiner")
"""The subfolders of oral sheets, both in the grades folder and in a marker's."""
ORAL_SHEET = re.compile(r"(?P<owner>.+?)(?:\.attempt-(?P<attempt>\d+))?\.html")
"""Matches "kim.html", which is the first attempt, and "kim.attempt-2.html"."""


class _OralIndexRow(NamedTuple):
    """One student in a marker's index of oral sheets."""

    name: str
    attempts: list[tuple[int, str]]
    """The number and the file name of each attempt, in order."""


def copy_oral_sheets(settings: Settings, lab: str, grades: Path) -> Iterator[str]:
    """Make each marker's ``oral/`` hold the oral sheets of their students only, and yield status messages.

    The commands ``marks`` and ``oral`` both end with this, so their order does not matter. Grades that are
    out of date will do, because they only identify the students.
    """
    folders = folders_of(settings, lab)
    if not folders:
        return
    all_records = json.loads((grades / "grades.json").read_bytes())
    worth_points = (record for record in all_records if record["max_score"])
    records = [record for record in worth_points if lab_of(record) == lab]
    try:
        listing = read_listing(settings, lab, records)
    except CourseError as error:
        yield f"! The markers' folders got no oral sheets. {error} Then run marks."
        return

    source = grades / ORAL / lab
    owners = _oral_sheet_owners(records)
    attempts_by_owner = _oral_attempts(source)
    for folder in folders:
        rows = []
        for student, name in students_on(sheets_in_folder(listing, folder)).items():
            attempts = attempts_by_owner.get(owners[student], {})
            rows.append(_OralIndexRow(name, sorted(attempts.items())))
        _write_oral_folder(source, folder / ORAL, lab, rows)
        if attempts_by_owner:
            ready = sum(bool(row.attempts) for row in rows)
            yield f"{folder / ORAL} has oral sheets for {ready} of {counted(len(rows), 'student')}."


def _oral_attempts(source: Path) -> dict[str, dict[int, str]]:
    """Return the file names of the oral sheets in `source`, by owner and then by the attempt's number."""
    attempts: dict[str, dict[int, str]] = {}
    for path in (source / "examiner").glob("*.html"):
        if match := ORAL_SHEET.fullmatch(path.name):
            number = int(match["attempt"] or 1)
            attempts.setdefault(match["owner"], {})[number] = path.name
    return attempts


def _oral_sheet_owners(records: Sequence[Record]) -> dict[str, str]:
    """Map each student to the *owner* of their oral sheets: the first member of their group.

    The sheets' files are named after the owner.
    """
    first_members: dict[tuple[str, ...], str] = {}
    owners = {}
    for record in sorted(records, key=lambda record: record["student"]):
        group = *authors_of(record), record.get("digest", "")  # the same authors and the same submission
        owners[record["student"]] = first_members.setdefault(group, record["student"])
    return owners


def _write_oral_folder(source: Path, target: Path, lab: str, rows: Sequence[_OralIndexRow]) -> None:
    """Make `target` hold the oral sheets in `rows` and no others, and their index."""
    files = {file for row in rows for _number, file in row.attempts}
    index = (
        (target / INDEX).read_text(encoding="utf-8", errors="replace") if (target / INDEX).exists() else ""
    )
    copied_before = {unquote(html.unescape(name)) for name in re.findall(r'href="examiner/([^"]+)"', index)}
    for audience in AUDIENCES:
        _mirror(source / audience, target / audience, files, copied_before)
    write_html(target / INDEX, render("oral_sheets.html", lab=lab, rows=rows))


def _mirror(source: Path, target: Path, names: set[str], copied_before: set[str]) -> None:
    """Copy the named pages, and delete the other sheets in `target`. A marker's own pages stay."""
    present = {name for name in names if (source / name).is_file()}
    for path in target.glob("*.html"):
        is_sheet = path.name in copied_before or (source / path.name).exists()
        if is_sheet and path.name not in present:
            path.unlink()
    for name in present:
        with open_atomic(target / name) as file:
            file.write((source / name).read_bytes())
