"""Build the table that ``export canvas`` writes, from the gradebook that the instructor downloaded.

Canvas imports every cell, so repeating an old grade could undo a later edit. The table therefore has only the
rows and columns with a new grade, and the columns that identify students:

    Student             ID       Lab 01 (77)
    Points Possible              20
    Lovelace, Ada       48215    17.5
"""

import re
from collections.abc import Sequence

from grading.classroom.records.record import EXCUSED, Record, lab_of, subject_of
from grading.classroom.records.tables import Table, heading_key, number, points_text
from grading.lms.exporting.export import Column, Export, is_same_grade, parse_maximum
from grading.lms.rosters.roster import Roster
from labkit.support.errors import CourseError

SPLIT_NAME = ("LastName", "FirstName")
"""The headings that replace "Student" if Canvas exports names in two columns (lib/gradebook_importer.rb)."""
CANVAS_COLUMNS = ("Student", "ID", "SIS User ID", "SIS Login ID", "Integration ID", "Root Account", "Section")
CANVAS_TOTAL = re.compile(r"(Current|Final) (Score|Points|Grade)|Override (Score|Grade|Status)")
"""Canvas takes a column for a total, and does not import it, if its heading contains such a phrase."""
CANVAS_ASSIGNMENT = re.compile(r"(?P<title>.*?) ?\((?P<id>\d+)\)")
"""Matches a heading that ends in an assignment id, as in "Lab 01 (77)". This excludes totals."""


class CanvasGradebook:
    """Builds the gradebook to import, a column at a time. `roster` is the gradebook that Canvas exported."""

    def __init__(self, roster: Roster, export: Export) -> None:
        self._roster = roster
        self._table = roster.table
        self._export = export

        columns = _identity_columns(roster.table)
        self._header = list(columns)
        # The row below the header, with each assignment's maximum points.
        self._maxima = ["    Points Possible"] + [""] * (len(columns) - 1)
        self._student_rows = [[row[column] for column in columns.values()] for row in roster.rows]
        self._wanted_rows: set[int] = set()
        self._wanted_columns = set(range(len(columns)))

    def changed_rows(self) -> list[list[str]]:
        """Return the table to import."""
        rows = [
            self._header,
            self._maxima,
            *(self._student_rows[index] for index in sorted(self._wanted_rows)),
        ]
        return [[row[column] for column in sorted(self._wanted_columns)] for row in rows]

    def add_column(self, subject: str, records: Sequence[Record], heading: str) -> None:
        """Add the grades for one subject. `heading` is the column that the instructor chose, or ""."""
        first_record = records[0]
        lab = lab_of(first_record)
        item = first_record.get("item", "")
        title = item or f"Lab {lab}"

        column = _find_grade_column(self._table, first_record, heading or item)
        if column is None:
            maximum = None
            self._add_heading(title, heading or title)
        else:
            maximum = parse_maximum(self._table, self._points_possible(column))
            self._add_heading(title, self._table.header[column])
        self._maxima.append(points_text(maximum or first_record["max_score"]))

        named = CANVAS_ASSIGNMENT.fullmatch(self._header[-1])
        assignment = Column(named["title"], named["id"]) if named else Column(self._header[-1])
        self._export.columns.add(assignment)

        record_by_row = self._export.match(records, self._roster)
        for index, row in enumerate(self._roster.rows):
            existing = "" if column is None else row[column]
            grade = self._decide_grade(record_by_row.get(index), self._roster.name(row), existing, maximum)
            if grade is None or is_same_grade(existing, grade):
                grade = _with_decimal_point(existing)
            else:
                self._export.changed_columns.add(assignment)
                self._wanted_rows.add(index)
                self._wanted_columns.add(len(self._header) - 1)
            self._student_rows[index].append(grade)

        self._export.note_missing(self._roster, record_by_row, lab, item)
        if column is None:
            self._export.notes.append(
                f"{self._table.name} has no column for {subject}; Canvas will offer to create one."
            )

    def _add_heading(self, title: str, heading: str) -> None:
        self._header.append(heading)
        self._export.notes.append(f"{title} is in the column {heading!r}.")
        if total := CANVAS_TOTAL.search(heading):
            self._export.notes.append(
                f"! Canvas will not import the column {heading!r}, because its heading contains "
                f"{total[0]!r}. Choose another title, in Canvas and in course.toml or --column."
            )

    def _points_possible(self, column: int) -> str:
        for row in self._table.rows:
            if heading_key("Points Possible") in map(heading_key, row):
                return row[column]
        return ""

    def _decide_grade(
        self, record: Record | None, name: str, existing: str, maximum: float | None
    ) -> str | None:
        """Return the text for a student's cell, or None to keep the `existing` grade."""
        if record is None:
            return None
        if existing.upper() == EXCUSED:
            self._export.notes.append(f"{name} stays excused from {subject_of(record)}.")
            return None
        if "excused" in record:
            grade = EXCUSED
        elif (points := self._export.grade(record, maximum)) is not None:
            grade = points_text(points)
        else:
            return None
        return grade if self._export.replaces(record, name, existing, grade) else None


def _with_decimal_point(text: str) -> str:
    """Convert an existing grade's decimal comma to a decimal point, as a comma-separated file requires."""
    value = number(text)
    return text if value is None else f"{value:.12g}"


def _identity_columns(table: Table) -> dict[str, int]:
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


def _find_grade_column(table: Table, record: Record, heading: str) -> int | None:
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
        for item_name in items:
            if heading_key(item_name) in heading_key(title):
                raise CourseError(
                    f"The column {title!r} could be for lab {lab} or for its item {item_name}. Make it the "
                    f"item's title in course.toml, or name the lab's column with --lab {lab} --column NAME."
                )
        columns.append(column)
    return columns
