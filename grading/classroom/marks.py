"""Validate the marks in the mark sheets, and add them to the grade records.

An item is something that is marked by hand, such as a design document or an oral check. ``course.toml``
declares it for a lab, but its mark is never part of that lab's score. A doubtful mark is reported and left
out.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress

from grading.classroom.fingerprints import digest
from grading.classroom.identity import Directory
from grading.classroom.mark_sheets import MisplacedSheet, Row, Sheets, item_of, lab_of_folder
from grading.classroom.matching import comparable
from grading.classroom.record import EXCUSED, ItemResult, Record, add_policy_flags, has_manual_points, lab_of
from grading.classroom.settings import Item, Settings
from grading.classroom.tables import number

FORMULA_ERROR = re.compile(r"#[\w/¿¡]+[?!]|Err:\d+")
"""What a spreadsheet saves, such as #NAME?, after it has taken a comment for a formula."""


class Marks:
    """The marks of a class. `ids` has every ``student_id``, and `students` their other identifiers too."""

    def __init__(self, settings: Settings, sheets: Sheets, ids: Iterable[str], students: Directory) -> None:
        self._settings, self._sheets, self._students = settings, sheets, students
        self._ids: dict[str, list[str]] = {}
        for id in dict.fromkeys(ids):
            self._ids.setdefault(_id_key(id), []).append(id)
        self._items = {item.id: item for item in settings.all_items}
        self._rows: dict[tuple[str, str], list[Row]] = {}
        """The filled-in rows, by item id and student."""
        self._problems = [
            ("" if isinstance(error, MisplacedSheet) else item_of(sheet), f"{sheet.parent}: {error}")
            for sheet, error in sheets.unread.items()
        ]
        self._applied: set[tuple[str, str]] = set()
        self._listed: set[tuple[str, str]] = set()
        """The item id and student of every row, including the blank ones."""
        for row in sheets.rows:
            with suppress(ValueError):
                self._listed.add((row.item, self.student_of(row)))
            if not row.is_blank:
                self._add(row)

    def student_of(self, row: Row) -> str:
        """Return the student whom a row identifies. Raises ValueError unless that is certain."""
        text = row.student or row.name
        found = self._ids.get(_id_key(text)) or self._named(text)
        if len(found) > 1:
            raise ValueError(f"{text!r} could be {' or '.join(found)}")
        if not found:
            raise ValueError(f"{text!r} matches no student; use the student_id in summary.csv")
        if (named := self._named(row.name)) and found[0] not in named:
            raise ValueError(f"the row of {text} has the name of another student, {row.name}")
        return found[0]

    def is_marked(self, lab: str, student: str) -> bool:
        """Whether a marker has entered anything for the student in one of the lab's items."""
        return any((item.id, student) in self._rows for item in self._settings.items(lab))

    def apply(self, record: Record, previous: Record | None) -> Record:
        """Add the marks to a record that has just come from the policy. `previous` is its last version."""
        for item in self._settings.items(lab_of(record)) if record["max_score"] else ():
            key = item.id, record["student"]
            self._applied.add(key)
            result, flags = _result(item, self._rows.get(key, []))
            if key in self._listed:
                basis = _basis(item, result, record, previous)
                if "points" in result or basis != _work(record):
                    result["basis"] = basis
            if "points" in result:
                flags += _review(record, result)
            record.setdefault("items", {})[item.name] = result
            add_policy_flags(record, [f"{item.title}: {flag}" for flag in flags])
        return record

    def problems(self) -> Iterator[tuple[str, str]]:
        """Yield (item id, message) for each mark that was left out. Call `apply` on all records first.

        The id is "" for a sheet that is not in the folder of its item. The items of a lab without any record
        are skipped, because that lab may be graded into another folder.
        """
        graded = {id for id, _ in self._applied}
        for id, why in dict.fromkeys(self._problems):
            if id in graded or id not in self._items:
                yield id if id in graded else "", why
        for (id, student), rows in self._rows.items():
            item = self._items[id]
            if (id, student) in self._applied:
                if problem := _problem(item, rows):
                    yield id, f"{id}: {student}: {problem}"
            elif id in graded:
                advice = (
                    f"correct {rows[0].sheet.name}, or create their folder and run grade --lab {item.lab}"
                )
                yield id, f"{id}: {student} has no row for this lab in summary.csv; {advice}"

    def _add(self, row: Row) -> None:
        try:
            if row.item not in self._items:
                known = ", ".join(self._items) or "none"
                if lab_of_folder(row.sheet):
                    raise ValueError(f"it is not named after an item; course.toml declares {known}")
                raise ValueError(
                    f"it is not in the folder of an item or of a marker; course.toml declares {known}"
                )
            self._rows.setdefault((row.item, self.student_of(row)), []).append(row)
        except ValueError as error:
            self._problems.append((row.item, f"{row.sheet}: {error}"))

    def _named(self, text: str) -> list[str]:
        return self._students.find(text) if self._students.is_exact(text) else []


def _id_key(text: str) -> str:
    """Normalize an ID. The sheet may have escaped it with an apostrophe, so that it is not a formula."""
    return comparable(text.removeprefix("'"))


def _result(item: Item, rows: Sequence[Row]) -> tuple[ItemResult, list[str]]:
    """Combine one student's rows into a result, and return it with its flags."""
    result: ItemResult = {"title": item.title, "max": item.maximum}
    if problem := _problem(item, rows):
        return result, [f"{problem}, so there is no mark"]
    flags = [
        f"a spreadsheet replaced the comment in {row.sheet.name} with {row.comment}; type it again"
        for row in rows
        if FORMULA_ERROR.fullmatch(row.comment)
    ]
    comments = [row.comment for row in rows if row.comment and not FORMULA_ERROR.fullmatch(row.comment)]
    if comments:
        result["comment"] = "\n".join(dict.fromkeys(comments))
    marks = [mark for row in rows if (mark := number(row.mark)) is not None]
    if marks:
        result["points"] = marks[0]
    elif any(map(_is_excused, rows)):
        result["excused"] = True
    elif comments:
        flags.append("there is a comment, but no mark")
    return result, flags


def _is_excused(row: Row) -> bool:
    return row.mark.upper() in (EXCUSED, "EXCUSED")


def _problem(item: Item, rows: Sequence[Row]) -> str:
    """Return the reason why one student's rows give no usable mark, or ""."""
    marked = [row for row in rows if row.mark]
    for row in (row for row in marked if not _is_excused(row)):
        mark, where = number(row.mark), f"the mark {row.mark!r} in {row.sheet.name}"
        if mark is None:
            return f"{where} is not a number such as 17 or 17.5, or {EXCUSED} for excused"
        if not 0 <= mark <= item.maximum:
            return f"{where} is not between 0 and the maximum of {item.maximum:g}"
        if row.maximum and number(row.maximum) != item.maximum:
            return f"{where} is out of {row.maximum}, but the maximum in course.toml is {item.maximum:g}"
        # In a comma-separated file, an unquoted "4,5" out of 5 shifts the maximum into the comment.
        if row.mark.isdigit() and row.comment.isdigit():
            return f"{where} has the comment {row.comment!r}; if it was split at a comma, use a decimal point"
    if len({number(row.mark) for row in marked}) > 1:
        return f"the marks differ ({', '.join(f'{row.mark} in {row.sheet.name}' for row in marked)})"
    return ""


def _work(record: Record) -> str:
    pictures = [figure["url"] for figure in record.get("figures", ())]
    return digest([_text(record), *pictures]) if pictures else _text(record)


def _text(record: Record) -> str:
    return digest([*(cell["source"] for cell in record.get("code", ())), *record.get("prose", ())])


def _basis(item: Item, result: ItemResult, record: Record, previous: Record | None) -> str:
    """Return a digest of the work that a marker is taken to have read.

    That is the work at the time when the student was put on a sheet. Editing a mark or its comment confirms
    the mark for the current work.
    """
    if not previous:
        return _work(record)
    earlier = previous.get("items", {}).get(item.name)
    is_edited = earlier and any(earlier.get(key) != result.get(key) for key in ("points", "comment"))
    if earlier and is_edited and "points" in earlier and "points" in result:
        return _work(record)
    return earlier["basis"] if earlier and "basis" in earlier else _work(previous)


def _review(record: Record, result: ItemResult) -> Iterator[str]:
    """Yield flags for a mark that may not be meant any more."""
    is_current = result["basis"] in (_work(record), _text(record))  # earlier releases recorded no figures
    if not is_current and not record.get("failed"):
        yield "the submission has changed since it was marked or put on a sheet; to confirm, edit the comment"
    if has_manual_points(record):
        yield "the student also has an adjustment for this lab; check that the work does not count twice"
