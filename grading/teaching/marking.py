"""Write the blank mark sheets of an item, and beside each sheet a page with the work to read."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import count
from pathlib import Path

from grading.classroom.mark_sheets import COLUMNS, ITEM, PAGE_SUFFIX, Sheets, item_label
from grading.classroom.marks import Marks
from grading.classroom.record import Record, authors_of
from grading.classroom.report import replacing
from grading.classroom.results import students_of
from grading.classroom.settings import Item, Settings
from grading.classroom.tables import write_table
from grading.teaching.pages import render
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

BYTE_ORDER_MARK = "\ufeff"
"""Excel reads a CSV file as UTF-8 only if it starts with this character."""


def write_sheets(
    settings: Settings,
    item: Item,
    records: Sequence[Record],
    names: Mapping[str, str],
    markers: Sequence[str],
) -> Iterator[str]:
    """Divide the students who are on no sheet yet among `markers`, and yield status messages.

    An existing sheet is never changed, but its page is written again, with the latest submissions.
    """
    _require_file_names(markers)
    # Records from an earlier release have no documents, and would look as if nobody had written one.
    if any(item.name not in record.get("items", ()) for record in records):
        raise CourseError(f"These grades were computed before {item.title} was declared. Run grade again.")
    folder, students = settings.marks_folder / item.id, {record["student"]: record for record in records}
    sheets = _existing_sheets(settings, item, records)
    listed = {student for own in sheets.values() for student in own}
    new = [record for record in records if record["student"] not in listed]
    for marker, share in zip(markers, _divided(new, len(markers)), strict=True):
        if share:
            path = _unused_path(folder, marker)
            maximum, label = f"{item.maximum:g}", item_label(item.id)
            rows = ([student, names[student], "", maximum, "", label] for student in share)
            write_table(path, [[BYTE_ORDER_MARK + COLUMNS[0], *COLUMNS[1:], ITEM], *rows])
            sheets[path] = share
            yield f"Wrote {path} for {counted(len(share), 'student')}, and a page with their work."
    if not new:
        yield (
            f"Every student is already on a sheet in {folder}. Only the pages were written again. "
            "To divide the students differently, delete the sheets that are still blank."
        )
    for path, own in sheets.items():
        shown = [students[student] for student in own]
        with replacing(path.with_suffix(PAGE_SUFFIX)) as file:
            file.write(render("marking.html", item=item, sheet=path.name, records=shown, names=names))


def _require_file_names(markers: Sequence[str]) -> None:
    for marker in markers:
        if not re.fullmatch(r"\w[\w -]{0,60}", marker):
            raise CourseError(f"{marker!r} cannot name a sheet. Use letters and digits: --markers Ann Ben")


def _existing_sheets(settings: Settings, item: Item, records: Sequence[Record]) -> dict[Path, list[str]]:
    """Map each of the item's sheets to its students."""
    sheets = Sheets.read(settings.marks_folder)
    for sheet, reason in sheets.unread.items():
        if sheet.parts[0] == item.id:
            raise CourseError(f"{settings.marks_folder / sheet.parent}: {reason}")
    marks = Marks(settings, sheets, (record["student"] for record in records), students_of(list(records)))
    found: dict[Path, list[str]] = {}
    for row in (row for row in sheets.rows if row.item == item.id):
        with suppress(ValueError):  # grade reports an unknown student
            found.setdefault(settings.marks_folder / row.sheet, []).append(marks.student_of(row))
    return found


def _divided(records: Sequence[Record], markers: int) -> list[list[str]]:
    """Divide the students evenly, keeping the members of a group together."""
    groups: dict[tuple[str, ...], list[str]] = {}
    for record in records:
        groups.setdefault(authors_of(record), []).append(record["student"])
    shares: list[list[str]] = [[] for _ in range(markers)]
    for members in groups.values():
        min(shares, key=len).extend(members)
    return shares


def _unused_path(folder: Path, marker: str) -> Path:
    taken = {path.stem.casefold() for path in folder.glob("*") if path.suffix != PAGE_SUFFIX}
    stems = (marker if number == 1 else f"{marker}-{number}" for number in count(1))
    return folder / f"{next(stem for stem in stems if stem.casefold() not in taken)}.csv"
