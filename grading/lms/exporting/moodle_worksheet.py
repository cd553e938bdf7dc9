"""Fill in the grading worksheet of a Moodle assignment, for ``export moodle``.

A worksheet has a row for each student. Only the grade and an empty feedback comment are changed:

    Identifier            Full name       ...   Grade   Maximum grade   ...   Feedback comments
    Participant 657742    Ada Lovelace          17.50   20.00
"""

import html
import re
from collections.abc import Sequence
from datetime import datetime

from grading.classroom.records.record import Record, has_grade, lab_of
from grading.classroom.records.record_text import comments, policy_notes
from grading.classroom.records.tables import Verbatim, number, points_text
from grading.lms.exporting.export import THOUSANDS_SEPARATOR, Column, Export, is_same_grade, parse_maximum
from grading.lms.rosters.roster import Roster
from grading.lms.rosters.times import due_in, moment
from labkit.support.errors import CourseError

MOODLE_COMMENT = re.compile(
    r"feedback|comment|kommentar|comentari|komentarz|отзыв|コメント|反馈|피드백", re.IGNORECASE
)
"""Matches the heading of the feedback column in several languages."""
MOODLE_NO = re.compile(
    r"no|non|nein|não|nee|nie|ne|nej|nei|ei|nem|nu|hayır|tidak|không|нет|не|ні|όχι|いいえ|否|아니[오요]|لا|לא",
    re.IGNORECASE,
)
"""Matches a locked grade's value under "Grade can be changed", in several languages."""
FORMULA_START = re.compile(r'(?<![^;\t\r\n])[ "]*[=+@-][ "=+@-]*')
"""Matches the start of a formula, wherever a spreadsheet could begin a new cell: the "=" in "late;=A1"."""


class MoodleWorksheet:
    """Fills in the worksheet of one subject. `heading` names its grade column, or is "" to detect it."""

    def __init__(self, worksheet: Roster, subject: str, heading: str, export: Export) -> None:
        self._roster = worksheet
        self._table = table = worksheet.table
        self._subject = subject
        self._export = export

        self._grade_column = table.require(heading) if heading else _find_grade_column(worksheet)
        self._maximum_column = self._grade_column + 1
        later_columns = range(self._maximum_column + 1, len(table.header))
        # In every language, this column follows the maximum, or the marking workflow's state after it.
        lock_column = table.column("Grade can be changed")
        self._lock_columns = list(later_columns[:2]) if lock_column is None else [lock_column]
        self._comment_columns = [
            column for column in later_columns if MOODLE_COMMENT.search(table.header[column])
        ]

    def fill_in(self, records: Sequence[Record]) -> None:
        """Set the export's rows to those of the worksheet, with the grades from `records`."""
        export = self._export
        record_by_row = export.match(records, self._roster)
        export.rows = [self._table.header]
        export.columns.add(Column(self._subject))
        for index, original_row in enumerate(self._roster.rows):
            row = list(original_row)
            for column in self._comment_columns:
                row[column] = Verbatim(row[column])  # existing comments are written back unescaped
            if record := record_by_row.get(index):
                self._update_row(row, record, self._roster.name(original_row))
            if row != original_row:
                export.changed_columns.add(Column(self._subject))
            export.rows.append(row)

        export.note_missing(self._roster, record_by_row, lab_of(records[0]), records[0].get("item", ""))
        if not self._comment_columns and any(map(_comment, record_by_row.values())):
            export.notes.append(
                f"{self._table.name} has no column for feedback comments, so they were left out."
            )

    def _update_row(self, row: list[str], record: Record, name: str) -> None:
        if "excused" in record:
            existing = row[self._grade_column] or "empty"
            self._export.notes.append(
                f"! {name} is excused from {self._subject}. A worksheet cannot say so, and keeps the grade "
                f"{existing}. Exclude this grade in Moodle's gradebook."
            )
        elif _has_later_due_date(record, due_in(self._table, row)):
            cause = (
                f"{name} was graded as late, but has a later due date in {self._table.name}; "
                "collect again with that file as --times"
            )
            if record["penalty"] and "adjustment" not in record:
                self._export.leave_out_guess(record, [cause])
            else:
                self._export.notes.append(f"! {cause}, and run grade.")
                self._write_grade_and_comment(row, record, name)
        else:
            self._write_grade_and_comment(row, record, name)

    def _write_grade_and_comment(self, row: list[str], record: Record, name: str) -> None:
        has_maximum = self._maximum_column < len(self._table.header)
        maximum_text = row[self._maximum_column] if has_maximum else ""
        maximum = parse_maximum(self._table, maximum_text)
        points = self._export.grade(record, maximum)
        is_written = points is not None and self._accepts(row, record, name, points, maximum)
        if is_written:
            decimal_mark = "," if "," in THOUSANDS_SEPARATOR.sub("", maximum_text) else "."
            row[self._grade_column] = f"{points:.2f}".replace(".", decimal_mark)

        # If the new grade is not written, its comment is left out too.
        is_grade_withheld = not is_written and has_grade(record)
        if self._comment_columns and not is_grade_withheld:
            column = self._comment_columns[-1]
            row[column] = _decide_comment(self._export, name, row[column], _comment(record))

    def _accepts(self, row: list[str], record: Record, name: str, points: float, maximum: float) -> bool:
        """Return True if the grade is to be written. Report one that Moodle would skip without a message."""
        existing, grade = row[self._grade_column], points_text(points)
        if is_same_grade(existing, grade):
            return True
        if any(MOODLE_NO.fullmatch(row[column]) for column in self._lock_columns):
            cause = "it is locked or overridden there. Unlock it, and download the worksheet again"
        elif float(grade) > maximum:
            cause = f"it is above the maximum of {maximum:g}. Lower it, or enter it in Moodle's gradebook"
        else:
            return self._export.replaces(record, name, existing, grade)
        self._export.problems.append(f"{name}, {self._subject}: Moodle would skip {grade}, because {cause}.")
        return False


def _has_later_due_date(record: Record, gradebook_due: str) -> bool:
    """Return True if a late student's due date in the gradebook is after the one used for grading."""
    if not record.get("days_late"):
        return False
    due = datetime.fromisoformat(record["due"])
    return moment(gradebook_due, due.tzinfo) > due


def _decide_comment(export: Export, name: str, existing: str, comment: str) -> str:
    """Return the new comment as HTML, or keep the `existing` one and tell the instructor what it lacks."""
    if existing and comment not in html.unescape(existing):
        export.notes.append(f"{name} keeps the comment that is in Moodle. Not added: {comment}")
    return existing or _as_html(comment)


def _as_html(text: str) -> str:
    """Escape a comment as HTML for Moodle, including characters that could start a spreadsheet formula."""
    return FORMULA_START.sub(_character_references, html.escape(text, quote=False))


def _character_references(match: re.Match[str]) -> str:
    return "".join(f"&#{ord(character)};" for character in match[0])


def _find_grade_column(worksheet: Roster) -> int:
    """Find the grade column, by its English heading or else by position.

    In every language, the grade column directly precedes the maximum grade column. The maximum is
    recognizable because it is the same number in every row.
    """
    table = worksheet.table
    if (column := table.column("Grade")) is not None:
        return column
    first_possible = 2  # the identifier and the grade come before the maximum
    for maximum_column in reversed(range(first_possible, len(table.header))):
        values = {row[maximum_column] for row in worksheet.rows}
        if len(values) == 1 and number(values.pop()):
            return maximum_column - 1
    raise CourseError(f"{table.name} has no column 'Grade'. Name the column with --column.")


def _comment(record: Record) -> str:
    return "; ".join([*policy_notes(record), *comments(record)])
