"""Assign students to markers, and write each marker's blank mark sheets."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from itertools import count
from pathlib import Path

from grading.classroom.mark_sheets import COLUMNS, ITEM, item_label, item_of, lab_of_folder, marker_folder
from grading.classroom.record import Record, authors_of
from grading.classroom.report import label
from grading.classroom.settings import Item, Settings
from grading.classroom.tables import heading_key, write_table
from grading.lms.export import match_class
from grading.lms.roster import Roster
from grading.teaching.marker_folders import folders_of, read_listing
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError

BYTE_ORDER_MARK = "\ufeff"
"""Excel reads a CSV file as UTF-8 only if it starts with this character."""
MARKER_LENGTH_MAX = 60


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
        value = " ".join(unicodedata.normalize("NFKC", cell).split())
        if name := " ".join(re.findall(r"\w[\w-]*", value))[:MARKER_LENGTH_MAX].strip():
            name, first = spellings.setdefault(name.casefold(), (name, value))
            if first.casefold() != value.casefold():
                raise CourseError(
                    f"The markers {first!r} and {value!r} in {table.name} would share a folder. "
                    "Write them alike, or give them different names."
                )
            markers[record["student"]] = name
    return markers


def write_sheets(
    settings: Settings,
    items: Sequence[Item],
    records: Sequence[Record],
    names: Mapping[str, str],
    markers: Sequence[str],
    assigned: Mapping[str, str],
) -> Iterator[str]:
    """Put the students who are on no sheet of an item on a new one, and yield status messages.

    A student goes to the marker in `assigned`. The others are divided among `markers`. An existing sheet is
    never changed.
    """
    _require_file_names(markers)
    listing, shares = read_listing(settings, items[0].lab, records), {}
    for item in items:
        # Records from an earlier release have no documents, and would look as if nobody had written one.
        if any(item.name not in record.get("items", ()) for record in records):
            raise CourseError(
                f"These grades were computed before {item.title} was declared. Run grade again."
            )
        sheets = {sheet: students for sheet, students in listing.items() if item_of(sheet) == item.id}
        listed = {student for students in sheets.values() for student in students}
        new = [record for record in records if record["student"] not in listed]
        shares[item] = _divided(new, markers, assigned)
        yield from _reassigned(item, sheets, assigned)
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


def _require_file_names(markers: Sequence[str]) -> None:
    for marker in markers:
        if not re.fullmatch(rf"\w[\w -]{{0,{MARKER_LENGTH_MAX}}}", marker):
            raise CourseError(f"{marker!r} cannot name a sheet. Use letters and digits: --markers Ann Ben")


def _reassigned(
    item: Item, sheets: Mapping[Path, Mapping[str, str]], assigned: Mapping[str, str]
) -> Iterator[str]:
    """Yield a warning for each student who is on a sheet, but on none of the marker in the roster."""
    for student, marker in assigned.items():
        own = [sheet for sheet in sheets if student in sheets[sheet] and lab_of_folder(sheet)]
        if own and marker_folder(item.lab, marker).casefold() not in {s.parts[0].casefold() for s in own}:
            yield f"! The roster names {marker}, but {student} stays on {own[0]} unless you move the row."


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
            "the cell is empty, or no row is certainly theirs. Correct the roster, or add --markers NAME to "
            "assign these students. No sheet was written."
        )
    for members in left:
        shares.setdefault(min(markers, key=lambda marker: len(shares.get(marker, ()))), []).extend(members)
    return shares


def _unused_path(settings: Settings, item: Item, marker: str) -> Path:
    """Return the path of a new sheet. Names that differ only in case are the same on some file systems."""
    name = marker_folder(item.lab, marker)
    existing = (path for path in folders_of(settings, item.lab) if path.name.casefold() == name.casefold())
    folder, stem = next(existing, settings.marks_folder / name), f"{item.id}-{marker}"
    taken = {path.stem.casefold() for path in folder.glob("*")}
    stems = (stem if number == 1 else f"{stem}-{number}" for number in count(1))
    return folder / f"{next(stem for stem in stems if stem.casefold() not in taken)}.csv"
