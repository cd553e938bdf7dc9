"""Assign students to markers, and write each marker's blank mark sheets.

A *marker* is a person who grades an *item*, such as a design document, by hand. For example,
``labkit-grader marks grades --lab 24 --markers Ann Ben`` calls ``add_sheets``, which divides the class
between two *sheets*, each with a row per student::

    marks/lab24-Ann/24-design-Ann.csv
    marks/lab24-Ben/24-design-Ben.csv

A column of the *roster*, the class list, can also assign the markers. The students come from the grading
results, which have a ``Record`` per submission. A ``Listing`` maps each existing sheet to its students.
A *group* is the students who submit together. A marker's *share* is the students on their new sheet.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from grading.classroom.mark_sheets import COLUMNS, ITEM, item_label, item_of, lab_of_folder, marker_folder
from grading.classroom.marks import FORMULA_ERROR
from grading.classroom.record import Record, authors_of
from grading.classroom.report import label
from grading.classroom.settings import Item, Settings
from grading.classroom.tables import heading_key, write_table
from grading.lms.export import match_class
from grading.lms.roster import Roster
from grading.teaching.marker_folders import Listing, folders_of, read_listing
from grading.teaching.marker_names import file_name, legacy_names, name_key, require_file_names
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

BYTE_ORDER_MARK = "\ufeff"
"""Excel reads a CSV file as UTF-8 only if it starts with this character."""
NO_MARKER = re.compile(rf"(?i)#?N/A|#NV|{FORMULA_ERROR.pattern}")
"""The error values that a spreadsheet's lookup leaves if it finds no marker, such as "#N/A"."""


def markers_in(roster: Roster, heading: str, records: Sequence[Record]) -> dict[str, str]:
    """Map students to their markers in a column of the roster. Omit those without a certain row or a value.

    Values that differ only in case, spacing or Unicode form are one marker.
    """
    table = roster.table
    column = table.require(heading)
    headings = [heading_key(text) for text in table.header]
    if headings.count(heading_key(heading)) > 1:
        raise CourseError(f"{table.name} has two columns {heading!r}. Rename one of them.")

    matches = match_class(records, roster)
    marker_by_student = {}
    first_spellings: dict[str, str] = {}  # by the normalized name of the marker's folder
    for record in records:
        match = matches[label(record)]
        may_be_someone_else = bool(match.doubt)
        if match.row is None or may_be_someone_else:
            continue
        cell = roster.rows[match.row][column]
        spelling = " ".join(unicodedata.normalize("NFC", cell).split())
        name = file_name(spelling)
        if not name or NO_MARKER.fullmatch(unicodedata.normalize("NFKC", spelling)):
            continue

        first_spelling = first_spellings.setdefault(name_key(name), spelling)
        if name_key(first_spelling) != name_key(spelling):
            raise CourseError(
                f"The markers {first_spelling!r} and {spelling!r} in {table.name} would share a folder. "
                "Write them alike, or give them different names."
            )
        marker_by_student[record["student"]] = file_name(first_spelling)
    return marker_by_student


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
        shares_by_item[item] = _divide_students(_unlisted(records, sheets), markers, by_roster | by_group)
        yield from _reassignment_warnings(item, sheets, assigned, legacy)
        yield from _shared_student_warnings(item, sheets)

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


def _marker_folders_of(sheets: Listing) -> dict[Path, str]:
    """Map each sheet that is in a marker's folder to the name of that folder."""
    return {sheet: sheet.parts[0] for sheet in sheets if lab_of_folder(sheet)}


def _reassignment_warnings(
    item: Item, sheets: Listing, assigned: Mapping[str, str], legacy: Mapping[str, str]
) -> Iterator[str]:
    """Yield a warning for each student whom the roster assigns to one marker, but who is with another."""
    folders = _marker_folders_of(sheets)
    for student, marker in assigned.items():
        current_sheets = [sheet for sheet in folders if student in sheets[sheet]]
        current_folders = {name_key(folders[sheet]) for sheet in current_sheets}
        assigned_folder = marker_folder(item.lab, legacy.get(marker, marker))
        if current_sheets and name_key(assigned_folder) not in current_folders:
            sheet = current_sheets[0]
            yield f"! The roster names {marker}, but {student} stays on {sheet} unless you move the row."


def _shared_student_warnings(item: Item, sheets: Listing) -> Iterator[str]:
    """Yield a warning if markers share students, as after a sheet was put back in the wrong folder."""
    folders_by_student: dict[str, list[str]] = {}
    for sheet, folder in _marker_folders_of(sheets).items():
        for student in sheets[sheet]:
            folders = folders_by_student.setdefault(student, [])
            if folder not in folders:
                folders.append(folder)

    students_by_folders: dict[tuple[str, ...], list[str]] = {}
    for student, folders in folders_by_student.items():
        if len(folders) > 1:
            students_by_folders.setdefault(tuple(folders), []).append(student)

    for shared, students in students_by_folders.items():
        yield (
            f"! The sheets for {item.id} in {' and '.join(shared)} list the same students, so each of these "
            f"folders shows their work: {', '.join(students)}. Unless this is double marking, move the "
            "misplaced sheet or row, and run marks again before you send a folder."
        )


def _markers_of_groups(item: Item, sheets: Listing, records: Sequence[Record]) -> dict[str, str]:
    """Map each student to the marker whose folder has a member of their group."""
    groups = {record["student"]: authors_of(record) for record in records}
    folder_prefix = marker_folder(item.lab, marker="")
    marker_by_group = {}
    for sheet, folder in _marker_folders_of(sheets).items():
        for student in sheets[sheet]:
            marker_by_group[groups[student]] = folder.removeprefix(folder_prefix)
    return {student: marker_by_group[group] for student, group in groups.items() if group in marker_by_group}


def _divide_students(
    records: Sequence[Record], markers: Sequence[str], assigned: Mapping[str, str]
) -> dict[str, list[str]]:
    """Return each marker's students. The members of a group stay together."""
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
