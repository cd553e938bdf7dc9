"""Fill each marker's folder with the pages that go with their sheets. All links are relative."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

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

INDEX, RUBRIC, ORAL = "index.html", "rubric.html", "oral"
AUDIENCES = ("student", "examiner")
"""The subfolders of oral sheets, both in the grades folder and in a marker's."""
ORAL_SHEET = re.compile(r"(.+?)(?:\.attempt-(\d+))?\.html")

Listing = dict[Path, dict[str, str]]
"""The students on each sheet, with the names that it gives them. A path is below the marks folder."""


def read_listing(settings: Settings, lab: str, records: Sequence[Record]) -> Listing:
    """Return who is on each of a lab's sheets. Raises CourseError if one of them cannot be read."""
    sheets, items = Sheets.read(settings.marks_folder), {item.id for item in settings.items(lab)}
    for sheet, reason in sheets.unread.items():
        if item_of(sheet) in items or lab_of_folder(sheet) == lab:
            raise CourseError(f"{settings.marks_folder / sheet.parent}: {reason}")
    marks = Marks(settings, sheets, (record["student"] for record in records), students_of(list(records)))
    listing: Listing = {}
    for row in (row for row in sheets.rows if row.item in items):
        with suppress(ValueError):  # grade reports an unknown student
            student = marks.student_of(row)
            listing.setdefault(row.sheet, {})[student] = row.name or student
    return listing


def folders_of(settings: Settings, lab: str) -> list[Path]:
    """Return the folders of a lab's markers."""
    found = sorted(settings.marks_folder.glob("*"))
    return [path for path in found if path.is_dir() and path.name.startswith(marker_folder(lab, ""))]


def write_pages(
    settings: Settings, lab: str, records: Sequence[Record], names: Mapping[str, str], rubric: str = ""
) -> None:
    """Write each marker's page with the latest submissions, and the `rubric`, which is Markdown."""
    listing = read_listing(settings, lab, records)
    title = lab_title(records[0]["assignment"]) if records else f"Lab {lab}"
    items = {item.id: item for item in settings.items(lab)}

    def write_page(path: Path, sheets: Listing, *, is_index: bool) -> None:
        folder, students = path.parent, _students_on(sheets)
        page = render(
            "marking.html",
            title=title,
            sheets=[((settings.marks_folder / s).relative_to(folder), items[item_of(s)]) for s in sheets],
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
            body = markdown(re.sub(r"\A# .*", "", rubric))
            _write(folder / RUBRIC, render("rubric.html", title=title, body=body))
    for sheet, students in listing.items():
        if not lab_of_folder(sheet):  # it is in the folder of its item
            page = (settings.marks_folder / sheet).with_suffix(PAGE_SUFFIX)
            write_page(page, {sheet: students}, is_index=False)


def copy_oral_sheets(settings: Settings, lab: str, grades: Path) -> Iterator[str]:
    """Make each marker's ``oral/`` hold the oral sheets of their students only, and yield status messages.

    ``marks`` and ``oral`` both end with this, so their order does not matter. Grades that are out of date
    will do, because they only identify the students.
    """
    if not (folders := folders_of(settings, lab)):
        return
    every = json.loads((grades / "grades.json").read_bytes())
    records = [record for record in every if record["max_score"] and lab_of(record) == lab]
    try:
        listing = read_listing(settings, lab, records)
    except CourseError as error:
        yield f"! The markers' folders got no oral sheets. {error} Then run marks."
        return
    source, owners = grades / ORAL / lab, _sheet_owners(records)
    attempts: dict[str, dict[int, str]] = {}
    for path in (source / "examiner").glob("*.html"):
        if found := ORAL_SHEET.fullmatch(path.name):
            attempts.setdefault(found[1], {})[int(found[2] or 1)] = path.name
    for folder in folders:
        students = _students_on(_in_folder(listing, folder))
        rows = [(name, sorted(attempts.get(owners[id], {}).items())) for id, name in students.items()]
        files = {file for _, own in rows for _, file in own}
        for audience in AUDIENCES:
            _mirror(source / audience, folder / ORAL / audience, files)
        _write(folder / ORAL / INDEX, render("oral_sheets.html", lab=lab, rows=rows))
        if attempts:
            ready = sum(bool(own) for _, own in rows)
            yield f"{folder / ORAL} has oral sheets for {ready} of {counted(len(rows), 'student')}."


def _for_marker(record: Record) -> Record:
    """Keep the flags that the student sees, and those about marks. The others can name other students."""
    titles = tuple(f"{item['title']}: " for item in record.get("items", {}).values())
    shown = record.copy()
    shown["flags"] = [
        *for_student(record)["flags"],
        *(one for one in record["flags"] if one.startswith(titles)),
    ]
    return shown


def _in_folder(listing: Listing, folder: Path) -> Listing:
    return {sheet: students for sheet, students in listing.items() if sheet.parts[0] == folder.name}


def _students_on(sheets: Listing) -> dict[str, str]:
    return {student: name for students in sheets.values() for student, name in students.items()}


def _sheet_owners(records: Sequence[Record]) -> dict[str, str]:
    """Map each student to the one who names their oral sheets: the first member of their group."""
    first: dict[tuple[str, ...], str] = {}
    owners = {}
    for record in sorted(records, key=lambda record: record["student"]):
        team = *authors_of(record), record.get("digest", "")
        owners[record["student"]] = first.setdefault(team, record["student"])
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
