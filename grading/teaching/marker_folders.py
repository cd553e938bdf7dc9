"""Write the HTML pages for each *marker*, a person who grades part of a lab by hand.

The ``marks`` command gives each marker a folder. All its links are relative, so that it can be sent to them::

    marks/lab24-Ann/
        24-design-Ann.csv   the *mark sheet* for the *item* "design", with a row per student (``marking.py``)
        index.html          the work of these students (``write_pages``)
        rubric.html
        oral/               their *oral sheets*, the pages for an oral check (``copy_oral_sheets``)

A ``Record`` is the result of grading one submission automatically.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import mistune

from grading.classroom.explanation import for_student
from grading.classroom.mark_sheets import PAGE_SUFFIX, Sheets, item_of, lab_of_folder, marker_folder
from grading.classroom.marks import Marks
from grading.classroom.record import Record, authors_of, lab_of
from grading.classroom.report import replacing
from grading.classroom.results import students_of
from grading.classroom.settings import Settings
from grading.teaching.document_layout import blocks_of
from grading.teaching.feedback import lab_title
from grading.teaching.pages import render
from labkit.nodes.atomic_file import open_atomic
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

INDEX = "index.html"
RUBRIC = "rubric.html"
ORAL = "oral"
AUDIENCES = ("student", "examiner")
"""The subfolders of oral sheets, both in the grades folder and in a marker's."""
ORAL_SHEET = re.compile(r"(?P<owner>.+?)(?:\.attempt-(?P<attempt>\d+))?\.html")
"""Matches "kim.html", which is the first attempt, and "kim.attempt-2.html"."""

Listing = dict[Path, dict[str, str]]
"""{a mark sheet's path, relative to ``marks/``: {student id: the student's name on that sheet}}"""


class _OralIndexRow(NamedTuple):
    """One student in a marker's index of oral sheets."""

    name: str
    attempts: list[tuple[int, str]]
    """The number and the file name of each attempt, in order."""


def read_listing(settings: Settings, lab: str, records: Sequence[Record]) -> Listing:
    """Return who is on each of a lab's mark sheets. Raises CourseError if one of them cannot be read."""
    sheets = Sheets.read(settings.marks_folder)
    item_ids = {item.id for item in settings.items(lab)}
    for sheet, reason in sheets.unread.items():
        if item_of(sheet) in item_ids or lab_of_folder(sheet) == lab:
            raise CourseError(f"{settings.marks_folder / sheet.parent}: {reason}")

    student_ids = (record["student"] for record in records)
    marks = Marks(settings, sheets, student_ids, students_of(list(records)))
    listing: Listing = {}
    for row in sheets.rows:
        if row.item not in item_ids:
            continue
        with suppress(ValueError):  # an unknown student, which the ``grade`` command reports
            student = marks.student_of(row)
            listing.setdefault(row.sheet, {})[student] = row.name or student
    return listing


def folders_of(settings: Settings, lab: str) -> list[Path]:
    """Return the folders of a lab's markers."""
    prefix = marker_folder(lab, marker="")
    paths = sorted(settings.marks_folder.glob("*"))
    return [path for path in paths if path.is_dir() and path.name.startswith(prefix)]


def write_pages(
    settings: Settings, lab: str, records: Sequence[Record], names: Mapping[str, str], rubric: str = ""
) -> None:
    """Write each marker's page with the latest submissions, and the `rubric`, which is Markdown.

    `names` maps student ids to display names.
    """
    listing = read_listing(settings, lab, records)
    title = lab_title(records[0]["assignment"]) if records else f"Lab {lab}"
    items = {item.id: item for item in settings.items(lab)}

    def write_page(path: Path, sheets: Listing, *, is_index: bool) -> None:
        students = _students_on(sheets)
        sheet_links = []
        for sheet in sheets:
            link = (settings.marks_folder / sheet).relative_to(path.parent)
            sheet_links.append((link, items[item_of(sheet)]))
        page = render(
            "marking.html",
            title=title,
            sheets=sheet_links,
            records=[_for_marker(record) for record in records if record["student"] in students],
            names=names,
            blocks_of=blocks_of,
            has_rubric=is_index and bool(rubric),
            is_index=is_index,
        )
        _write(path, page)

    for folder in folders_of(settings, lab):
        write_page(folder / INDEX, _in_folder(listing, folder), is_index=True)
        if rubric:
            markdown = mistune.create_markdown(escape=True, plugins=["table"])
            without_heading = re.sub(r"\A# .*", "", rubric)
            body = markdown(without_heading)
            _write(folder / RUBRIC, render("rubric.html", title=title, body=body))

    # A mark sheet outside the markers' folders has no index.html, so it gets a page next to it.
    for sheet, students in listing.items():
        is_in_marker_folder = bool(lab_of_folder(sheet))
        if not is_in_marker_folder:
            page_path = (settings.marks_folder / sheet).with_suffix(PAGE_SUFFIX)
            write_page(page_path, {sheet: students}, is_index=False)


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
        for student, name in _students_on(_in_folder(listing, folder)).items():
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


def _write_oral_folder(source: Path, target: Path, lab: str, rows: Sequence[_OralIndexRow]) -> None:
    """Make `target` hold exactly the oral sheets in `rows`, and their index."""
    files = {file for row in rows for _number, file in row.attempts}
    for audience in AUDIENCES:
        _mirror(source / audience, target / audience, files)
    _write(target / INDEX, render("oral_sheets.html", lab=lab, rows=rows))


def _for_marker(record: Record) -> Record:
    """Copy a record with only the warnings ("flags") that the student sees, and those about marks.

    The other warnings can name other students.
    """
    titles = tuple(f"{item['title']}: " for item in record.get("items", {}).values())
    flags_about_marks = [flag for flag in record["flags"] if flag.startswith(titles)]
    shown = record.copy()
    shown["flags"] = [*for_student(record)["flags"], *flags_about_marks]
    return shown


def _in_folder(listing: Listing, folder: Path) -> Listing:
    return {sheet: students for sheet, students in listing.items() if sheet.parts[0] == folder.name}


def _students_on(sheets: Listing) -> dict[str, str]:
    return {student: name for students in sheets.values() for student, name in students.items()}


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


def _mirror(source: Path, target: Path, names: set[str]) -> None:
    """Copy the named pages, and delete any other page in `target`."""
    present = {name for name in names if (source / name).is_file()}
    for path in target.glob("*.html"):
        if path.name not in present:
            path.unlink()
    for name in present:
        with open_atomic(target / name) as file:
            file.write((source / name).read_bytes())


def _write(path: Path, text: str) -> None:
    with replacing(path) as file:
        file.write(text)
