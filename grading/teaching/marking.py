"""Assign students to markers, and write each marker's blank mark sheets.

``labkit-grader marks grades --lab 24 --markers Ann Ben`` calls ``add_sheets``, which divides the class
between two sheets, each with a row per student::

    marks/lab24-Ann/24-design-Ann.csv
    marks/lab24-Ben/24-design-Ben.csv

A column of the roster can also assign the markers. The students come from the grading results. A *group* is
the students who submit together. A marker's *share* is the students on their new sheet.
"""

import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from grading.classroom.adjusting.mark_sheets import COLUMNS, ITEM, item_label, item_of, marker_folder
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.settings_labs import Item
from grading.classroom.records.record import Record, authors_of
from grading.classroom.records.tables import write_table
from grading.teaching.marker_listing import (
    Listing,
    folders_of,
    legacy_names,
    marker_folders_of,
    name_key,
    read_listing,
    reassignment_warnings,
    require_file_names,
    shared_student_warnings,
)
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError

BYTE_ORDER_MARK = "\ufeff"
"""Excel reads a CSV file as UTF-8 only if it starts with this character."""


def add_sheets(
    settings: Settings,
    items: Sequence[Item],
    records: Sequence[Record],
    names: Mapping[str, str],
    markers: Sequence[str],
    assigned: Mapping[str, str],
) -> Iterator[str]:
    """Put the students who are on no sheet of an item on a new one, and yield status messages.

    A student goes to the marker who already has their group, or else to ``assigned[student]``. The others are
    divided among `markers`. `names` has the students' display names. An existing sheet is never changed.
    """
    markers = [unicodedata.normalize("NFC", marker) for marker in markers]
    lab = items[0].lab
    folder_prefix = marker_folder(lab, marker="")
    existing = [folder.name.removeprefix(folder_prefix) for folder in folders_of(settings, lab)]
    require_file_names(markers, existing)
    listing = read_listing(settings, lab, records)

    # A marker whose folder was named by an earlier release continues under that name.
    legacy = legacy_names(lab, listing, markers, assigned)
    markers = [legacy.get(marker, marker) for marker in markers]
    by_roster = {student: legacy.get(marker, marker) for student, marker in assigned.items()}

    # Divide the students for all items first, so that no sheet is written if one of them fails.
    shares_by_item = {}
    for item in items:
        _require_graded_with(item, records)
        sheets = {sheet: students for sheet, students in listing.items() if item_of(sheet) == item.id}
        by_group = _markers_of_groups(item, sheets, records)
        shares_by_item[item] = divide_students(_unlisted(records, sheets), markers, by_roster | by_group)
        yield from reassignment_warnings(item, sheets, assigned, legacy)
        yield from shared_student_warnings(item, sheets)

    for item, shares in shares_by_item.items():
        yield from _write_blank_sheets(settings, item, shares, names)


def _require_graded_with(item: Item, records: Sequence[Record]) -> None:
    # Records from an earlier release have no documents, and would look as if nobody had written one.
    if any(item.name not in record.get("items", ()) for record in records):
        raise CourseError(f"These grades were computed before {item.title} was declared. Run grade again.")


def _unlisted(records: Sequence[Record], sheets: Listing) -> list[Record]:
    """Return the records of the students who are on none of these sheets."""
    listed = {student for students in sheets.values() for student in students}
    return [record for record in records if record["student"] not in listed]


def _write_blank_sheets(
    settings: Settings, item: Item, shares: Mapping[str, list[str]], names: Mapping[str, str]
) -> Iterator[str]:
    """Write a sheet for each marker's share of the students, and yield status messages."""
    header = [BYTE_ORDER_MARK + COLUMNS[0], *COLUMNS[1:], ITEM]
    maximum = f"{item.maximum:g}"
    for marker, students in shares.items():
        path = _unused_path(settings, item, marker)
        # The empty cells are for the mark and the comment.
        rows = [[student, names[student], "", maximum, "", item_label(item.id)] for student in students]
        write_table(path, [header, *rows])
        yield f"Wrote {path} for {counted(len(students), 'student')}."
    if not shares:
        yield (
            f"Every student is already on a sheet for {item.id}. Only the pages were written again. "
            "To divide the students differently, delete the sheets that are still blank."
        )


def _markers_of_groups(item: Item, sheets: Listing, records: Sequence[Record]) -> dict[str, str]:
    """Map each student to the marker whose folder has a member of their group."""
    groups = {record["student"]: authors_of(record) for record in records}
    folder_prefix = marker_folder(item.lab, marker="")
    marker_by_group = {}
    for sheet, folder in marker_folders_of(sheets).items():
        for student in sheets[sheet]:
            marker_by_group[groups[student]] = folder.removeprefix(folder_prefix)
    return {student: marker_by_group[group] for student, group in groups.items() if group in marker_by_group}


def _unused_path(settings: Settings, item: Item, marker: str) -> Path:
    """Return the path of a new sheet, such as ``24-design-Ann-2.csv`` if Ann already has one."""
    name = marker_folder(item.lab, marker)
    existing = (path for path in folders_of(settings, item.lab) if name_key(path.name) == name_key(name))
    folder = next(existing, settings.marks_folder / name)

    taken = {name_key(path.stem) for path in folder.glob("*")}
    stem = f"{item.id}-{marker}"
    number = 1
    while name_key(stem) in taken:
        number += 1
        stem = f"{item.id}-{marker}-{number}"
    return folder / f"{stem}.csv"


def divide_students(
    records: Sequence[Record], markers: Sequence[str], assigned: Mapping[str, str]
) -> dict[str, list[str]]:
    """Return each marker's students. `assigned` is {student: marker} for those who already have one.

    A group with an `assigned` member goes to that member's marker. Each other group goes to the marker who
    has the fewest students so far.
    """
    groups: dict[tuple[str, ...], list[str]] = {}
    for record in records:
        groups.setdefault(authors_of(record), []).append(record["student"])

    shares: dict[str, list[str]] = {}
    unassigned_groups = []
    for members in groups.values():
        marker = _assigned_marker(members, assigned)
        if marker is None:
            unassigned_groups.append(members)
        else:
            shares.setdefault(marker, []).extend(members)

    if unassigned_groups and not markers:
        students = ", ".join(student for members in unassigned_groups for student in members)
        raise CourseError(
            f"The roster gives no marker for {students}: "
            "the cell names nobody, or no row is certainly theirs. Correct the roster, or add "
            "--markers NAME to assign these students. No sheet was written."
        )
    for members in unassigned_groups:
        least_loaded = min(markers, key=lambda marker: len(shares.get(marker, ())))
        shares.setdefault(least_loaded, []).extend(members)
    return shares


def _assigned_marker(members: Sequence[str], assigned: Mapping[str, str]) -> str | None:
    """Return the marker of a group, if it has one. Raises CourseError if its members have several."""
    markers = sorted({assigned[student] for student in members if student in assigned})
    if len(markers) > 1:
        raise CourseError(
            f"{', '.join(members)} are one group, but the roster gives them the markers "
            f"{' and '.join(markers)}. Give them the same one. No sheet was written."
        )
    return markers[0] if markers else None
