"""Fill in a Canvas gradebook or a Moodle grading worksheet, and write nbgrader's CSV."""

from __future__ import annotations

import html
import re
from collections.abc import Sequence
from datetime import datetime
from itertools import product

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
MOODLE_COMMENT = re.compile(r"feedback|comment|kommentar|comentari", re.IGNORECASE)
FORMULA_START = re.compile(r'(?<![^;\t\r\n])[ "]*[=+@-][ "=+@-]*')


def canvas(
    records: Sequence[Record], roster: Roster, heading: str = "", export: Export | None = None
) -> Export:
    """Export a Canvas gradebook: the roster's identifying columns, and one column per lab or item."""
    table, export = roster.table, export or Export()
    is_split = table.column("Student") is None and all(table.column(name) is not None for name in SPLIT_NAME)
    columns = (*SPLIT_NAME, *CANVAS_COLUMNS[1:]) if is_split else CANVAS_COLUMNS
    for name in (columns[0], "ID"):
        table.require(name)
    known = {name: at for name in columns if (at := table.column(name)) is not None}
    possible = next((row for row in table.rows if "pointspossible" in map(heading_key, row)), None)
    header, maxima = list(known), ["    Points Possible", *[""] * (len(known) - 1)]
    body = [[row[at] for at in known.values()] for row in roster.rows]
    for subject, own in _by_subject(records, only_one=bool(heading)).items():
        lab, item = lab_of(own[0]), own[0].get("item", "")
        column = _canvas_column(table, own[0], heading or item)
        maximum = None if column is None else _maximum(table, possible[column] if possible else "")
        header.append(table.header[column] if column is not None else heading or item or f"Lab {lab}")
        maxima.append(points_text(maximum or own[0]["max_score"]))
        export.notes.append(f"{item or f'Lab {lab}'} is in the column {header[-1]!r}.")
        if total := CANVAS_TOTAL.search(header[-1]):
            export.notes.append(
                f"! Canvas will not import the column {header[-1]!r}, because its heading contains "
                f"{total[0]!r}. Choose another title, in Canvas and in course.toml or --column."
            )
        matched = export.match(own, roster)
        for at, row in enumerate(body):
            name, before = roster.name(roster.rows[at]), "" if column is None else roster.rows[at][column]
            points = None
            if at in matched and before.upper() == EXCUSED:
                export.notes.append(f"{name} stays excused from {subject}.")
            elif at in matched and "excused" in matched[at]:
                before = EXCUSED if export.replaces(matched[at], name, before, EXCUSED) else before
            elif at in matched:
                points = export.new_grade(matched[at], name, before, maximum)
            row.append(_canvas_grade(before) if points is None else points_text(points))
        export.note_missing(roster, matched, lab, item)
        if column is None:
            export.notes.append(f"{table.name} has no column for {subject}; Canvas will offer to create one.")
    export.rows = [header, maxima, *body]
    return export


def moodle(
    records: Sequence[Record], worksheet: Roster, heading: str = "", export: Export | None = None
) -> Export:
    """Export a Moodle worksheet, changing only the grades and the empty feedback comments."""
    table, export = worksheet.table, export or Export()
    if not worksheet.is_moodle:
        raise CourseError(
            f"{table.name} is not a grading worksheet: its first column must hold identifiers such as "
            '"Participant 657742". Download it from the assignment\'s page in Moodle.'
        )
    ((subject, own),) = _by_subject(records, only_one=True).items()
    grade, last = table.require(heading) if heading else _moodle_grade_column(table), len(table.header) - 1
    commented = [at for at in range(grade + 2, last + 1) if MOODLE_COMMENT.search(table.header[at])]
    editable = table.column("Grade can be changed")
    matched, export.rows = export.match(own, worksheet), [table.header]
    for at, row in enumerate(map(list, worksheet.rows)):
        record, name = matched.get(at), worksheet.name(row)
        for column in commented:
            row[column] = Verbatim(row[column])
        if record and _has_later_due_date(record, due_in(table, row)):
            export.notes.append(
                f"! {name} was graded as late, but has a later due date in {table.name}. "
                "Collect again with that file as --times, and run grade."
            )
        if record and "excused" in record:
            export.notes.append(
                f"! {name} is excused from {subject}. A worksheet cannot say so, and keeps the grade "
                f"{row[grade] or 'empty'}. Exclude this grade in Moodle's gradebook."
            )
        elif record and editable is not None and row[editable].casefold() == "no":
            export.notes.append(f"{name} keeps the grade for {subject}, because it is locked in Moodle.")
        elif record:
            maximum = row[grade + 1] if grade < last else ""
            points = export.new_grade(record, name, row[grade], _maximum(table, maximum))
            if points is not None:
                row[grade] = f"{points:.2f}".replace(".", "," if "," in maximum else ".")
            if commented and (points is not None or not has_grade(record)):
                row[commented[-1]] = _merged_comment(export, name, row[commented[-1]], _comment(record))
        export.rows.append(row)
    export.note_missing(worksheet, matched, lab_of(own[0]), own[0].get("item", ""))
    if not commented and any(map(_comment, matched.values())):
        export.notes.append(f"{table.name} has no column for feedback comments, so they were left out.")
    return export


def nbgrader(records: Sequence[Record], export: Export | None = None) -> Export:
    """Export the records in the format of ``nbgrader export``."""
    export = export or Export()
    rows = (nbgrader_row(record, "") for record in export.without_roster(records))
    export.rows = [list(NBGRADER), *([str(value) for value in row.values()] for row in rows)]
    return export


def _has_later_due_date(record: Record, listed: str) -> bool:
    """Return True if a late student's due date in the gradebook is after the one used for grading."""
    due = datetime.fromisoformat(record["due"]) if record.get("days_late") else None
    return due is not None and moment(listed, due.tzinfo) > due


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
    escaped = html.escape(text, quote=False)
    return FORMULA_START.sub(lambda found: "".join(f"&#{ord(c)};" for c in found[0]), escaped)


def _maximum(table: Table, text: str) -> float:
    """Parse an assignment's maximum points, which may have a thousands separator."""
    maximum = number(re.sub(r"(?<=\d)[., ](?=\d{3}[.,]\d)", "", text))
    if maximum is None or maximum < 0:
        raise CourseError(
            f"{table.name} gives the assignment's maximum points as {text!r}, which is not a number. "
            "Set the points in the service, and download the file again."
        )
    return maximum


def _by_subject(records: Sequence[Record], *, only_one: bool) -> dict[str, list[Record]]:
    labs: dict[str, list[Record]] = {}
    for record in sorted(records, key=lambda record: record["assignment"]):
        labs.setdefault(subject_of(record), []).append(record)
    if only_one and len(labs) > 1:
        numbers = ", ".join(lab_of(own[0]) for own in labs.values())
        raise CourseError(f"There are grades for labs {numbers}. Choose one with --lab.")
    return labs


def _canvas_column(table: Table, record: Record, heading: str) -> int | None:
    """Return the index of the column with this heading or, without a heading, of the record's lab, or None.

    Only headings that end in an assignment id, as in "Lab 01 (77)", are considered. This excludes totals.
    """
    lab, items = lab_of(record), record.get("items", {})
    titles = {
        at: found[1]
        for at, text in enumerate(table.header)
        if (found := re.fullmatch(r"(.*?) ?\(\d+\)", text))
    }
    if heading:
        wanted = heading_key(heading)
        found_at = [at for at in titles if wanted in (heading_key(titles[at]), heading_key(table.header[at]))]
    else:
        pattern = rf"\blab[\W_]*0?{int(lab)}(?![\da-z])"
        found_at = [at for at, title in titles.items() if re.search(pattern, title, re.IGNORECASE)]
        reserved = {heading_key(item["title"]) for item in items.values()}
        found_at = [at for at in found_at if heading_key(titles[at]) not in reserved]
        for at, name in product(found_at, items):
            if heading_key(name) in heading_key(titles[at]):
                raise CourseError(
                    f"The column {titles[at]!r} could be for lab {lab} or for its item {name}. Make it the "
                    f"item's title in course.toml, or name the lab's column with --lab {lab} --column NAME."
                )
    if len(found_at) > 1:
        names = " or ".join(repr(table.header[at]) for at in found_at)
        subject, option = record.get("item", f"Lab {lab}"), " --item ITEM" * ("item" in record)
        raise CourseError(
            f"{subject} could be the column {names}. Choose one with --lab {lab}{option} --column NAME."
        )
    return found_at[0] if found_at else None


def _moodle_grade_column(table: Table) -> int:
    """Find the grade column, by its English heading or else by position.

    In every language, the grade column directly precedes the maximum grade column. The maximum is
    recognizable because it is the same number in every row.
    """
    if (column := table.column("Grade")) is not None:
        return column
    for at in reversed(range(2, len(table.header))):
        values = {row[at] for row in table.rows}
        if len(values) == 1 and number(values.pop()):
            return at - 1
    raise CourseError(f"{table.name} has no column 'Grade'. Name the column with --column.")


def _comment(record: Record) -> str:
    return "; ".join([*policy_notes(record), *comments(record)])
