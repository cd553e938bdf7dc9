"""Assign students to markers, and write each marker's blank mark sheets."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from itertools import count
from pathlib import Path

from grading.classroom.mark_sheets import COLUMNS, ITEM, item_label, item_of, lab_of_folder, marker_folder
from grading.classroom.marks import FORMULA_ERROR
from grading.classroom.record import Record, authors_of
from grading.classroom.report import label
from grading.classroom.settings import Item, Settings
from grading.classroom.tables import heading_key, write_table
from grading.lms.export import match_class
from grading.lms.roster import Roster
from grading.teaching.marker_folders import folders_of, read_listing, write_pages
from grading.teaching.marker_names import file_name, legacy_names, name_key, require_file_names
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

BYTE_ORDER_MARK = "\ufeff"
"""Excel reads a CSV file as UTF-8 only if it starts with this character."""
NO_MARKER = re.compile(rf"(?i)#?N/A|#NV|{FORMULA_ERROR.pattern}")
"""The error values that a spreadsheet's lookup leaves if it finds no marker."""


def markers_in(roster: Roster, heading: str, records: Sequence[Record]) -> dict[str, str]:
    """Map students to their markers in a column of the roster. Omit those without a certain row or a value.

    Values that differ only in case, spacing or Unicode form are one marker.
    """
    column, table = roster.table.require(heading), roster.table
    if list(map(heading_key, table.header)).count(heading_key(heading)) > 1:
        raise CourseError(f"{table.name} has two columns {heading!r}. Rename one of them.")
    matches, markers = match_class(records, roster), {}
    spellings: dict[str, tuple[str, str]] = {}
    for record in records:
        match = matches[label(record)]
        cell = "" if match.row is None or match.doubt else roster.rows[match.row][column]
        value = " ".join(unicodedata.normalize("NFC", cell).split())
        name = file_name(value)
        if name and not NO_MARKER.fullmatch(unicodedata.normalize("NFKC", value)):
            name, first = spellings.setdefault(name_key(name), (name, value))
            if name_key(first) != name_key(value):
                raise CourseError(
                    f"The markers {first!r} and {value!r} in {table.name} would share a folder. "
                    "Write them alike, or give them different names."
                )
            markers[record["student"]] = name
    return markers


def write_sheets(
    settings: Settings,
    item: Item,
    records: Sequence[Record],
    names: Mapping[str, str],
    markers: Sequence[str],
) -> Iterator[str]:
    """Divide the students evenly for one item, write the markers' pages, and yield status messages."""
    yield from add_sheets(settings, [item], records, names, markers, {})
    write_pages(settings, item.lab, records, names)


def add_sheets(
    settings: Settings,
    items: Sequence[Item],
    records: Sequence[Record],
    names: Mapping[str, str],
    markers: Sequence[str],
    assigned: Mapping[str, str],
) -> Iterator[str]:
    """Put the students who are on no sheet of an item on a new one, and yield status messages.

    A student goes to the marker who already has their group, or else to the one in `assigned`. The others are
    divided among `markers`. An existing sheet is never changed.
    """
    markers = [unicodedata.normalize("NFC", marker) for marker in markers]
    require_file_names(markers)
    listing, shares = read_listing(settings, items[0].lab, records), {}
    legacy = legacy_names(items[0].lab, listing, markers, assigned)
    markers = [legacy.get(marker, marker) for marker in markers]
    by_roster = {student: legacy.get(marker, marker) for student, marker in assigned.items()}
    for item in items:
        # Records from an earlier release have no documents, and would look as if nobody had written one.
        if any(item.name not in record.get("items", ()) for record in records):
            raise CourseError(
                f"These grades were computed before {item.title} was declared. Run grade again."
            )
        sheets = {sheet: students for sheet, students in listing.items() if item_of(sheet) == item.id}
        listed = {student for students in sheets.values() for student in students}
        new = [record for record in records if record["student"] not in listed]
        shares[item] = _divided(new, markers, {**by_roster, **_markers_of_groups(item, sheets, records)})
        yield from _reassigned(item, sheets, assigned, legacy)
        yield from _in_several_folders(item, sheets)
    for item, own in shares.items():
        for marker, share in own.items():
            path, maximum = _unused_path(settings, item, marker), f"{item.maximum:g}"
            rows = ([student, names[student], "", maximum, "", item_label(item.id)] for student in share)
            write_table(path, [[BYTE_ORDER_MARK + COLUMNS[0], *COLUMNS[1:], ITEM], *rows])
            yield f"Wrote {path} for {counted(len(share), 'student')}."
        if not own:
            yield (
                f"Every student is already on a sheet for {item.id}. Only the pages were written again. "
                "To divide the students differently, delete the sheets that are still blank."
            )


def _reassigned(
    item: Item,
    sheets: Mapping[Path, Mapping[str, str]],
    assigned: Mapping[str, str],
    legacy: Mapping[str, str],
) -> Iterator[str]:
    """Yield a warning for each student who is on a sheet, but on none of the marker in the roster."""
    for student, marker in assigned.items():
        own = [sheet for sheet in sheets if student in sheets[sheet] and lab_of_folder(sheet)]
        folder = marker_folder(item.lab, legacy.get(marker, marker))
        if own and name_key(folder) not in {name_key(s.parts[0]) for s in own}:
            yield f"! The roster names {marker}, but {student} stays on {own[0]} unless you move the row."


def _in_several_folders(item: Item, sheets: Mapping[Path, Mapping[str, str]]) -> Iterator[str]:
    """Yield a warning if markers share students, as after a sheet was put back in the wrong folder."""
    folders: dict[str, dict[str, None]] = {}
    for sheet in filter(lab_of_folder, sheets):
        for student in sheets[sheet]:
            folders.setdefault(student, {})[sheet.parts[0]] = None
    for shared in dict.fromkeys(tuple(own) for own in folders.values() if len(own) > 1):
        students = ", ".join(student for student, own in folders.items() if tuple(own) == shared)
        yield (
            f"! The sheets for {item.id} in {' and '.join(shared)} list the same students, so each of these "
            f"folders shows their work: {students}. Unless this is double marking, move the misplaced sheet "
            "or row, and run marks again before you send a folder."
        )


def _markers_of_groups(
    item: Item, sheets: Mapping[Path, Mapping[str, str]], records: Sequence[Record]
) -> dict[str, str]:
    """Map each student to the marker whose folder has a member of their group."""
    groups, prefix = (
        {record["student"]: authors_of(record) for record in records},
        marker_folder(item.lab, ""),
    )
    markers = {
        groups[student]: sheet.parts[0].removeprefix(prefix)
        for sheet in filter(lab_of_folder, sheets)
        for student in sheets[sheet]
    }
    return {student: markers[group] for student, group in groups.items() if group in markers}


def _divided(
    records: Sequence[Record], markers: Sequence[str], assigned: Mapping[str, str]
) -> dict[str, list[str]]:
    """Return each marker's students. The members of a group stay together."""
    groups: dict[tuple[str, ...], list[str]] = {}
    for record in records:
        groups.setdefault(authors_of(record), []).append(record["student"])
    shares: dict[str, list[str]] = {}
    left = []
    for members in groups.values():
        named = sorted({assigned[student] for student in members if student in assigned})
        if len(named) > 1:
            raise CourseError(
                f"{', '.join(members)} are one group, but the roster gives them the markers "
                f"{' and '.join(named)}. Give them the same one. No sheet was written."
            )
        if named:
            shares.setdefault(named[0], []).extend(members)
        else:
            left.append(members)
    if left and not markers:
        raise CourseError(
            f"The roster gives no marker for {', '.join(student for group in left for student in group)}: "
            "the cell names nobody, or no row is certainly theirs. Correct the roster, or add "
            "--markers NAME to assign these students. No sheet was written."
        )
    for members in left:
        shares.setdefault(min(markers, key=lambda marker: len(shares.get(marker, ()))), []).extend(members)
    return shares


def _unused_path(settings: Settings, item: Item, marker: str) -> Path:
    """Return the path of a new sheet."""
    name = marker_folder(item.lab, marker)
    existing = (path for path in folders_of(settings, item.lab) if name_key(path.name) == name_key(name))
    folder, stem = next(existing, settings.marks_folder / name), f"{item.id}-{marker}"
    taken = {name_key(path.stem) for path in folder.glob("*")}
    stems = (stem if number == 1 else f"{stem}-{number}" for number in count(1))
    return folder / f"{next(stem for stem in stems if name_key(stem) not in taken)}.csv"
