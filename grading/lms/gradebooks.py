"""Fill in a Canvas gradebook or a Moodle grading worksheet, and write nbgrader's CSV.

A *record* holds one student's results for one *subject*. A subject is a lab, or an *item* of a lab that is
marked by hand, such as a report. Each function returns an ``Export``: the rows to write, and notes for the
instructor. A note that starts with "!" needs their attention.
"""

from __future__ import annotations

import html
import re
from collections.abc import Sequence
from datetime import datetime

from grading.classroom.record import EXCUSED, Record, has_grade, lab_of, subject_of
from grading.classroom.report import NBGRADER, comments, nbgrader_row, policy_notes
from grading.classroom.tables import Table, Verbatim, heading_key, number, points_text
from grading.lms.export import Export
from grading.lms.roster import Roster
from grading.lms.times import due_in, moment
from labkit.notebook.course.lab import CourseError

SPLIT_NAME = ("LastName", "FirstName")
"""The headings that replace "Student" if Canvas exports names in two columns (lib/gradebook_importer.rb)."""
CANVAS_COLUMNS = ("Student", "ID", "SIS User ID", "SIS Login ID", "Integration ID", "Root Account", "Section")
CANVAS_TOTAL = re.compile(r"(Current|Final) (Score|Points|Grade)|Override (Score|Grade|Status)")
"""Canvas takes a column for a total, and does not import it, if its heading contains such a phrase."""
CANVAS_ASSIGNMENT = re.compile(r"(?P<title>.*?) ?\(\d+\)")
"""Matches a heading that ends in an assignment id, as in "Lab 01 (77)". This excludes totals."""
THOUSANDS_SEPARATOR = re.compile(r"(?<=\d)[., ](?=\d{3}[.,]\d)")
MOODLE_COMMENT = re.compile(r"feedback|comment|kommentar|comentari", re.IGNORECASE)
FORMULA_START = re.compile(r'(?<![^;\t\r\n])[ "]*[=+@-][ "=+@-]*')
"""Matches the start of a formula, wherever a spreadsheet could begin a new cell."""


def canvas(
    records: Sequence[Record], roster: Roster, heading: str = "", export: Export | None = None
) -> Export:
    """Export a Canvas gradebook: the roster's identifying columns, and one column per lab or item."""
    export = export or Export()
    gradebook = _CanvasGradebook(roster, export)
    for subject, subject_records in _by_subject(records, only_one=bool(heading)).items():
        gradebook.add_column(subject, subject_records, heading)
    export.rows = [gradebook.header, gradebook.maxima, *gradebook.student_rows]
    return export


def moodle(
    records: Sequence[Record], worksheet: Roster, heading: str = "", export: Export | None = None
) -> Export:
    """Export a Moodle worksheet, changing only the grades and the empty feedback comments."""
    export = export or Export()
    if not worksheet.is_moodle:
        raise CourseError(
            f"{worksheet.table.name} is not a grading worksheet: its first column must hold identifiers "
            'such as "Participant 657742". Download it from the assignment\'s page in Moodle.'
        )
    [(subject, subject_records)] = _by_subject(records, only_one=True).items()
    _MoodleWorksheet(worksheet, subject, heading, export).fill_in(subject_records)
    return export


def nbgrader(records: Sequence[Record], export: Export | None = None) -> Export:
    """Export the records in the format of ``nbgrader export``."""
    export = export or Export()
    rows = [list(NBGRADER)]
    for record in export.without_roster(records):
        rows.append([str(value) for value in nbgrader_row(record, "").values()])
    export.rows = rows
    return export


class _CanvasGradebook:
    """Builds the gradebook to import, a column at a time. `roster` is the gradebook that Canvas exported."""

    def __init__(self, roster: Roster, export: Export) -> None:
        self._roster = roster
        self._table = roster.table
        self._export = export

        columns = _canvas_identity_columns(roster.table)
        self.header = list(columns)
        self.maxima = ["    Points Possible"] + [""] * (len(columns) - 1)
        self.student_rows: list[list[str]] = []
        for row in roster.rows:
            self.student_rows.append([row[column] for column in columns.values()])

    def add_column(self, subject: str, records: Sequence[Record], heading: str) -> None:
        """Add the grades for one subject. `heading` is the column that the instructor chose, or ""."""
        first_record = records[0]
        lab = lab_of(first_record)
        item = first_record.get("item", "")
        title = item or f"Lab {lab}"

        column = _canvas_column(self._table, first_record, heading or item)
        if column is None:
            maximum = None
            self._add_heading(title, heading or title)
        else:
            maximum = _maximum(self._table, self._points_possible(column))
            self._add_heading(title, self._table.header[column])
        self.maxima.append(points_text(maximum or first_record["max_score"]))

        record_by_row = self._export.match(records, self._roster)
        for index, row in enumerate(self._roster.rows):
            existing = "" if column is None else row[column]
            grade = self._new_grade(record_by_row.get(index), self._roster.name(row), existing, maximum)
            self.student_rows[index].append(_canvas_grade(existing) if grade is None else grade)

        self._export.note_missing(self._roster, record_by_row, lab, item)
        if column is None:
            self._export.notes.append(
                f"{self._table.name} has no column for {subject}; Canvas will offer to create one."
            )

    def _add_heading(self, title: str, heading: str) -> None:
        self.header.append(heading)
        self._export.notes.append(f"{title} is in the column {heading!r}.")
        if total := CANVAS_TOTAL.search(heading):
            self._export.notes.append(
                f"! Canvas will not import the column {heading!r}, because its heading contains "
                f"{total[0]!r}. Choose another title, in Canvas and in course.toml or --column."
            )

    def _points_possible(self, column: int) -> str:
        for row in self._table.rows:
            if "pointspossible" in map(heading_key, row):
                return row[column]
        return ""

    def _new_grade(
        self, record: Record | None, name: str, existing: str, maximum: float | None
    ) -> str | None:
        """Return the text for a student's cell, or None to keep the `existing` grade."""
        if record is None:
            return None
        if existing.upper() == EXCUSED:
            self._export.notes.append(f"{name} stays excused from {subject_of(record)}.")
            return None
        if "excused" in record:
            return EXCUSED if self._export.replaces(record, name, existing, EXCUSED) else None
        points = self._export.new_grade(record, name, existing, maximum)
        return None if points is None else points_text(points)


class _MoodleWorksheet:
    """Fills in the worksheet of one subject. `heading` names its grade column, or is "" to detect it."""

    def __init__(self, worksheet: Roster, subject: str, heading: str, export: Export) -> None:
        self._roster = worksheet
        self._table = table = worksheet.table
        self._subject = subject
        self._export = export

        self._grade_column = table.require(heading) if heading else _moodle_grade_column(table)
        self._maximum_column = self._grade_column + 1
        later_columns = range(self._maximum_column + 1, len(table.header))
        self._comment_columns = [
            column for column in later_columns if MOODLE_COMMENT.search(table.header[column])
        ]
        self._editable_column = table.column("Grade can be changed")

    def fill_in(self, records: Sequence[Record]) -> None:
        """Set the export's rows to those of the worksheet, with the grades from `records`."""
        export = self._export
        record_by_row = export.match(records, self._roster)
        export.rows = [self._table.header]
        for index, original_row in enumerate(self._roster.rows):
            row = list(original_row)
            for column in self._comment_columns:
                row[column] = Verbatim(row[column])  # existing comments are written back unescaped
            if record := record_by_row.get(index):
                self._update_row(row, record, self._roster.name(original_row))
            export.rows.append(row)

        export.note_missing(self._roster, record_by_row, lab_of(records[0]), records[0].get("item", ""))
        if not self._comment_columns and any(map(_comment, record_by_row.values())):
            export.notes.append(
                f"{self._table.name} has no column for feedback comments, so they were left out."
            )

    def _update_row(self, row: list[str], record: Record, name: str) -> None:
        notes = self._export.notes
        if _has_later_due_date(record, due_in(self._table, row)):
            notes.append(
                f"! {name} was graded as late, but has a later due date in {self._table.name}. "
                "Collect again with that file as --times, and run grade."
            )

        if "excused" in record:
            existing = row[self._grade_column] or "empty"
            notes.append(
                f"! {name} is excused from {self._subject}. A worksheet cannot say so, and keeps the grade "
                f"{existing}. Exclude this grade in Moodle's gradebook."
            )
        elif self._is_locked(row):
            notes.append(f"{name} keeps the grade for {self._subject}, because it is locked in Moodle.")
        else:
            self._write_grade_and_comment(row, record, name)

    def _is_locked(self, row: Sequence[str]) -> bool:
        return self._editable_column is not None and row[self._editable_column].casefold() == "no"

    def _write_grade_and_comment(self, row: list[str], record: Record, name: str) -> None:
        has_maximum = self._maximum_column < len(self._table.header)
        maximum_text = row[self._maximum_column] if has_maximum else ""
        maximum = _maximum(self._table, maximum_text)
        points = self._export.new_grade(record, name, row[self._grade_column], maximum)
        if points is not None:
            decimal_mark = "," if "," in maximum_text else "."
            row[self._grade_column] = f"{points:.2f}".replace(".", decimal_mark)

        is_grade_withheld = points is None and has_grade(record)
        if self._comment_columns and not is_grade_withheld:
            column = self._comment_columns[-1]
            row[column] = _merged_comment(self._export, name, row[column], _comment(record))


def _has_later_due_date(record: Record, gradebook_due: str) -> bool:
    """Return True if a late student's due date in the gradebook is after the one used for grading."""
    if not record.get("days_late"):
        return False
    due = datetime.fromisoformat(record["due"])
    return moment(gradebook_due, due.tzinfo) > due


def _canvas_grade(text: str) -> str:
    """Convert an existing grade's decimal comma to a decimal point, as a comma-separated file requires."""
    value = number(text)
    return text if value is None else f"{value:.12g}"


def _merged_comment(export: Export, name: str, existing: str, comment: str) -> str:
    """Return the existing comment if there is one, otherwise the new comment as HTML."""
    if existing and comment not in html.unescape(existing):
        export.notes.append(f"{name} keeps the comment that is in Moodle. Not added: {comment}")
    return existing or _as_html(comment)


def _as_html(text: str) -> str:
    """Escape a comment as HTML for Moodle, including characters that could start a spreadsheet formula."""
    return FORMULA_START.sub(_character_references, html.escape(text, quote=False))


def _character_references(match: re.Match[str]) -> str:
    return "".join(f"&#{ord(character)};" for character in match[0])


def _maximum(table: Table, text: str) -> float:
    """Parse an assignment's maximum points, which may have a thousands separator."""
    maximum = number(THOUSANDS_SEPARATOR.sub("", text))
    if maximum is None or maximum < 0:
        raise CourseError(
            f"{table.name} gives the assignment's maximum points as {text!r}, which is not a number. "
            "Set the points in the service, and download the file again."
        )
    return maximum


def _by_subject(records: Sequence[Record], *, only_one: bool) -> dict[str, list[Record]]:
    """Group the records by subject. With `only_one`, raise CourseError if there are several subjects."""
    groups: dict[str, list[Record]] = {}
    for record in sorted(records, key=lambda record: record["assignment"]):
        groups.setdefault(subject_of(record), []).append(record)
    if only_one and len(groups) > 1:
        numbers = ", ".join(lab_of(group[0]) for group in groups.values())
        raise CourseError(f"There are grades for labs {numbers}. Choose one with --lab.")
    return groups


def _canvas_identity_columns(table: Table) -> dict[str, int]:
    """Map the headings that identify a student to their indexes. The name and the ID are required."""
    has_split_name = all(table.column(heading) is not None for heading in SPLIT_NAME)
    headings = list(CANVAS_COLUMNS)
    if has_split_name and table.column("Student") is None:
        headings = [*SPLIT_NAME, *CANVAS_COLUMNS[1:]]
    table.require(headings[0])
    table.require("ID")

    columns = {}
    for heading in headings:
        column = table.column(heading)
        if column is not None:
            columns[heading] = column
    return columns


def _canvas_column(table: Table, record: Record, heading: str) -> int | None:
    """Return the index of the assignment with this heading or, without one, of the record's lab, or None.

    Raises CourseError if several columns match.
    """
    columns = _columns_with_heading(table, heading) if heading else _columns_of_lab(table, record)
    if len(columns) > 1:
        lab = lab_of(record)
        names = " or ".join(repr(table.header[column]) for column in columns)
        subject = record.get("item", f"Lab {lab}")
        option = " --item ITEM" if "item" in record else ""
        raise CourseError(
            f"{subject} could be the column {names}. Choose one with --lab {lab}{option} --column NAME."
        )
    return columns[0] if columns else None


def _assignment_titles(table: Table) -> dict[int, str]:
    """Return the title of each Canvas assignment, by column index."""
    titles = {}
    for column, heading in enumerate(table.header):
        if match := CANVAS_ASSIGNMENT.fullmatch(heading):
            titles[column] = match["title"]
    return titles


def _columns_with_heading(table: Table, heading: str) -> list[int]:
    """Return the assignments that have this heading, with or without their id."""
    return [
        column
        for column, title in _assignment_titles(table).items()
        if heading_key(heading) in (heading_key(title), heading_key(table.header[column]))
    ]


def _columns_of_lab(table: Table, record: Record) -> list[int]:
    """Return the assignments whose titles mention the record's lab, except those of the lab's items."""
    lab = lab_of(record)
    items = record.get("items", {})
    item_titles = {heading_key(item["title"]) for item in items.values()}
    lab_mention = re.compile(rf"\blab[\W_]*0?{int(lab)}(?![\da-z])", re.IGNORECASE)  # "Lab 1", not "Lab 1b"

    columns = []
    for column, title in _assignment_titles(table).items():
        if not lab_mention.search(title) or heading_key(title) in item_titles:
            continue
        for name in items:
            if heading_key(name) in heading_key(title):
                raise CourseError(
                    f"The column {title!r} could be for lab {lab} or for its item {name}. Make it the "
                    f"item's title in course.toml, or name the lab's column with --lab {lab} --column NAME."
                )
        columns.append(column)
    return columns


def _moodle_grade_column(table: Table) -> int:
    """Find the grade column, by its English heading or else by position.

    In every language, the grade column directly precedes the maximum grade column. The maximum is
    recognizable because it is the same number in every row.
    """
    if (column := table.column("Grade")) is not None:
        return column
    for candidate in reversed(range(2, len(table.header))):
        values = {row[candidate] for row in table.rows}
        if len(values) == 1 and number(values.pop()):
            return candidate - 1
    raise CourseError(f"{table.name} has no column 'Grade'. Name the column with --column.")


def _comment(record: Record) -> str:
    return "; ".join([*policy_notes(record), *comments(record)])
