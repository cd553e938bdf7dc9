"""Add the marks that staff give by hand to the grade records, for ``ClassRun``.

If Ada has 17 in the sheet of the item ``24-oral``, `Marks.apply` adds this to her record for lab 24::

    "items": {"oral": {"title": "Lab 24 oral", "max": 20.0, "points": 17.0, "basis": "<digest>"}}

The "basis" identifies the work that the marker saw. If Ada resubmits other work, her record gets a flag.

A mark is never part of the lab's score. A doubtful mark is reported and left out.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from grading.classroom.adjusting.mark_sheets import MisplacedSheet, Row, Sheets, item_of, lab_of_folder
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.settings_labs import Item
from grading.classroom.people.identity import Directory
from grading.classroom.people.person import comparable
from grading.classroom.reading.fingerprints import digest
from grading.classroom.records.record import (
    EXCUSED,
    ItemResult,
    Record,
    add_policy_flags,
    has_manual_points,
    lab_of,
)
from grading.classroom.records.tables import number

FORMULA_ERROR = re.compile(r"#[\w/¿¡]+[?!]|Err:\d+")
"""Matches the error, such as #NAME?, that a spreadsheet saves after it has taken a comment for a formula."""


class Marks:
    """The marks of a class.

    A row's student is looked up in `ids`, the ``student_id`` column of ``summary.csv``, and then in
    `students`, which also knows names and email addresses.
    """

    def __init__(self, settings: Settings, sheets: Sheets, ids: Iterable[str], students: Directory) -> None:
        self._settings = settings
        self._index = SheetIndex(settings, sheets, ids, students)
        self._applied: set[MarkKey] = set()
        """The marks for which `apply` has seen a record."""

    def student_of(self, row: Row) -> str:
        """Return the student whom a row identifies. Raises ValueError unless that is certain."""
        return self._index.student_of(row)

    def is_marked(self, lab: str, student: str) -> bool:
        """Whether a marker has entered anything for the student in one of the lab's items."""
        return any(MarkKey(item.id, student) in self._index.filled_rows for item in self._settings.items(lab))

    def apply(self, record: Record, previous: Record | None) -> Record:
        """Add the marks and their flags to `record` in place, and return it.

        Call this after ``Policy.apply``, which removes the old marks. `previous` is the last stored version.
        """
        if not record["max_score"]:  # the record of a stray file, or of a lab that is worth no points
            return record

        for item in self._settings.items(lab_of(record)):
            key = MarkKey(item.id, record["student"])
            self._applied.add(key)
            result, flags = combine_rows(item, self._index.filled_rows.get(key, []))
            is_on_sheet = key in self._index.listed  # even if the row is still blank
            if is_on_sheet:
                basis = marked_work_digest(item, result, record, previous)
                # If Ada resubmits while her row is blank, remember which work the marker got, so that the
                # mark is flagged when it arrives.
                if "points" in result or basis != work_digest(record):
                    result["basis"] = basis
            if "points" in result:
                flags += review_flags(record, result)

            record.setdefault("items", {})[item.name] = result
            add_policy_flags(record, [f"{item.title}: {flag}" for flag in flags])
        return record

    def problems(self) -> Iterator[tuple[str, str]]:
        """Yield (item id, message) for each mark that was left out. Call `apply` on all records first.

        The id is "" for a sheet that is not in the folder of its item. The items of a lab without any record
        are skipped, because that lab may be graded into another folder.
        """
        graded_items = {key.item_id for key in self._applied}
        for item_id, message in dict.fromkeys(self._index.problems):
            if item_id in graded_items:
                yield item_id, message
            elif item_id not in self._index.items:
                yield "", message

        for key, rows in self._index.filled_rows.items():
            item = self._index.items[key.item_id]
            if key in self._applied:
                if problem := why_unusable(item, rows):
                    yield item.id, f"{item.id}: {key.student}: {problem}"
            elif item.id in graded_items:
                sheet = rows[0].sheet.name
                advice = f"correct {sheet}, or create their folder and run grade --lab {item.lab}"
                yield item.id, f"{item.id}: {key.student} has no row for this lab in summary.csv; {advice}"


# -- Validating marks ------------------------------------------------------------------------------


def combine_rows(item: Item, rows: Sequence[Row]) -> tuple[ItemResult, list[str]]:
    """Combine one student's rows into a result, and return it with its flags.

    For an item out of 20, "17.5" is a mark and "EX" excuses the student. "21", "good", or two rows that
    disagree give no mark, but a flag.
    """
    result: ItemResult = {"title": item.title, "max": item.maximum}
    if problem := why_unusable(item, rows):
        result["refused"] = ", ".join(row.mark for row in rows if row.mark)
        return result, [f"{problem}, so there is no mark"]

    flags = []
    comments = []
    for row in rows:
        if FORMULA_ERROR.fullmatch(row.comment):
            flags.append(
                f"a spreadsheet replaced the comment in {row.sheet.name} with {row.comment}; type it again"
            )
        elif row.comment:
            comments.append(row.comment)
    if comments:
        result["comment"] = "\n".join(dict.fromkeys(comments))

    # The rows agree, so the first mark stands for all of them.
    mark = next((row.mark for row in rows if row.mark), "")
    points = number(mark)
    if points is not None:
        result["points"] = points
    elif any(map(_is_excused, rows)):
        result["excused"] = True
    elif comments:
        flags.append("there is a comment, but no mark")
    return result, flags


def why_unusable(item: Item, rows: Sequence[Row]) -> str:
    """Return the reason why one student's rows give no usable mark, or ""."""
    marked = [row for row in rows if row.mark]
    for row in marked:
        if problem := _mark_problem(item, row):
            return f"the mark {row.mark!r} in {row.sheet.name} {problem}"

    if len({number(row.mark) for row in marked}) > 1:
        marks = ", ".join(f"{row.mark} in {row.sheet.name}" for row in marked)
        return f"the marks differ ({marks})"
    return ""


def _mark_problem(item: Item, row: Row) -> str:
    """Return what is wrong with one row's mark, as the end of a sentence, or ""."""
    if _is_excused(row):
        return ""
    mark = number(row.mark)
    if mark is None:
        return f"is not a number such as 17 or 17.5, or {EXCUSED} for excused"
    if not 0 <= mark <= item.maximum:
        return f"is not between 0 and the maximum of {item.maximum:g}"
    if row.maximum and number(row.maximum) != item.maximum:
        return f"is out of {row.maximum}, but the maximum in course.toml is {item.maximum:g}"
    # In a comma-separated file, an unquoted "4,5" out of 5 shifts the maximum into the comment.
    if row.mark.isdigit() and row.comment.isdigit():
        return f"has the comment {row.comment!r}; if it was split at a comma, use a decimal point"
    return ""


def _is_excused(row: Row) -> bool:
    return row.mark.upper() in (EXCUSED, "EXCUSED")


# -- Detecting work that changed after marking -----------------------------------------------------


def marked_work_digest(item: Item, result: ItemResult, record: Record, previous: Record | None) -> str:
    """Return a digest of the work that a marker is taken to have read.

    That is the work at the time when the student was put on a sheet. Editing a mark or its comment confirms
    the mark for the current work.

    For example:

    1. Ada is put on a marker's sheet and gets 17. The basis is the digest of her work.
    2. She resubmits. The basis no longer matches, so her record is flagged.
    3. The marker edits the mark or its comment. The basis becomes the new work's digest, and the flag goes
       away.
    """
    if not previous:
        return work_digest(record)
    earlier = previous.get("items", {}).get(item.name)
    if earlier and _is_mark_edited(earlier, result):
        return work_digest(record)
    if earlier and "basis" in earlier:
        return earlier["basis"]
    return work_digest(previous)


def review_flags(record: Record, result: ItemResult) -> Iterator[str]:
    """Yield flags for a mark that may not be meant any more."""
    # A basis from an earlier release does not cover the figures.
    is_current = result["basis"] in (work_digest(record), _text_digest(record))
    if not is_current and not record.get("failed"):
        yield "the submission has changed since it was marked or put on a sheet; to confirm, edit the comment"
    if has_manual_points(record):
        yield "the student also has an adjustment for this lab; check that the work does not count twice"


def work_digest(record: Record) -> str:
    """Return a digest of the student's code, prose and figures."""
    pictures = [figure["url"] for figure in record.get("figures", ())]
    return digest([_text_digest(record), *pictures]) if pictures else _text_digest(record)


def _text_digest(record: Record) -> str:
    """Return a digest of the student's code and prose."""
    code = [cell["source"] for cell in record.get("code", ())]
    return digest([*code, *record.get("prose", ())])


def _is_mark_edited(old: ItemResult, new: ItemResult) -> bool:
    """Whether both results have a mark, and the mark or its comment has changed."""
    if "points" not in old or "points" not in new:
        return False
    return old["points"] != new["points"] or old.get("comment") != new.get("comment")


# -- Matching rows to students and items -----------------------------------------------------------


class MarkKey(NamedTuple):
    """Identifies one student's mark for one item."""

    item_id: str
    student: str


class _SheetProblem(NamedTuple):
    """Why a sheet or a row cannot be used. `item_id` is "" if the item is unknown."""

    item_id: str
    message: str


class SheetIndex:
    """The rows by item and student.

    `ids` has every ``student_id``. `students` also finds a student by name or email address.
    """

    def __init__(self, settings: Settings, sheets: Sheets, ids: Iterable[str], students: Directory) -> None:
        self._students = students
        self.items = {item.id: item for item in settings.all_items}
        self._students_by_id: dict[str, list[str]] = {}
        for student in dict.fromkeys(ids):
            self._students_by_id.setdefault(_id_key(student), []).append(student)

        self.filled_rows: dict[MarkKey, list[Row]] = {}
        self.listed: set[MarkKey] = set()
        """The marks that have a row on a sheet, even a blank one."""
        self.problems: list[_SheetProblem] = []
        self._index(sheets)

    def student_of(self, row: Row) -> str:
        """Return the student whom a row identifies. Raises ValueError unless that is certain."""
        identifier = row.student or row.name
        matches = self._students_by_id.get(_id_key(identifier)) or self._exact_matches(identifier)
        if len(matches) > 1:
            raise ValueError(f"{identifier!r} could be {' or '.join(matches)}")
        if not matches:
            raise ValueError(f"{identifier!r} matches no student; use the student_id in summary.csv")

        student = matches[0]
        matches_by_name = self._exact_matches(row.name)
        if matches_by_name and student not in matches_by_name:
            raise ValueError(f"the row of {identifier} has the name of another student, {row.name}")
        return student

    def _index(self, sheets: Sheets) -> None:
        """Group the rows by item and student, and note the sheets and rows that cannot be used."""
        for sheet, error in sheets.unread.items():
            item_id = "" if isinstance(error, MisplacedSheet) else item_of(sheet)
            self.problems.append(_SheetProblem(item_id, f"{sheet.parent}: {error}"))
        for row in sheets.rows:
            with suppress(ValueError):  # `_add` reports an unknown student, unless the row is blank
                self.listed.add(MarkKey(row.item, self.student_of(row)))
            if not row.is_blank:
                self._add(row)

    def _add(self, row: Row) -> None:
        """Index a filled-in row, or note why it cannot be used."""
        try:
            self._require_declared_item(row)
            key = MarkKey(row.item, self.student_of(row))
        except ValueError as error:
            self.problems.append(_SheetProblem(row.item, f"{row.sheet}: {error}"))
        else:
            self.filled_rows.setdefault(key, []).append(row)

    def _require_declared_item(self, row: Row) -> None:
        if row.item in self.items:
            return
        declared = ", ".join(self.items) or "none"
        if lab_of_folder(row.sheet):  # it is in a marker's folder, such as "lab24-Ann"
            raise ValueError(f"it is not named after an item; course.toml declares {declared}")
        raise ValueError(
            f"it is not in the folder of an item or of a marker; course.toml declares {declared}"
        )

    def _exact_matches(self, text: str) -> list[str]:
        return self._students.find(text) if self._students.is_exact(text) else []


def _id_key(text: str) -> str:
    """Normalize an ID. The sheet may have escaped it with an apostrophe, so that it is not a formula."""
    return comparable(text.removeprefix("'"))
