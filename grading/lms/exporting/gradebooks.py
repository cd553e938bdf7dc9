"""Fill in a Canvas gradebook or a Moodle grading worksheet, and write nbgrader's CSV.

Each function returns an ``Export``: the rows to write, and notes for the instructor. A note that starts with
"!" needs their attention. `heading` is the grade column that the instructor chose with ``--column``, or "" to
detect it.
"""

from collections.abc import Sequence
from pathlib import Path

from grading.classroom.records.record import Record, lab_of, subject_of
from grading.classroom.records.safe_output import has_headings
from grading.classroom.table_rows import NBGRADER, nbgrader_row
from grading.lms.exporting.canvas_gradebook import CANVAS_COLUMNS, SPLIT_NAME, CanvasGradebook
from grading.lms.exporting.export import Export
from grading.lms.exporting.moodle_worksheet import MoodleWorksheet
from grading.lms.rosters.roster import Roster
from labkit.support.errors import CourseError


def canvas(
    records: Sequence[Record], roster: Roster, heading: str = "", export: Export | None = None
) -> Export:
    """Export a Canvas gradebook: the roster's identifying columns, and the labs and items with new grades."""
    export = export or Export()
    gradebook = CanvasGradebook(roster, export)
    for subject, subject_records in _by_subject(records, only_one=bool(heading)).items():
        gradebook.add_column(subject, subject_records, heading)
    export.rows = gradebook.changed_rows()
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
    MoodleWorksheet(worksheet, subject, heading, export).fill_in(subject_records)
    return export


def nbgrader(records: Sequence[Record], export: Export | None = None) -> Export:
    """Export the records in the format of ``nbgrader export``."""
    export = export or Export()
    rows = [list(NBGRADER)]
    for record in export.without_roster(records):
        rows.append([str(value) for value in nbgrader_row(record, due="").values()])
    export.rows = rows
    return export


def is_gradebook(path: Path) -> bool:
    """Whether the file has one of these three formats."""
    if any(has_headings(path, headings[:2]) for headings in (NBGRADER, CANVAS_COLUMNS, SPLIT_NAME)):
        return True
    try:
        return Roster(path).is_moodle
    except CourseError:
        return False


def _by_subject(records: Sequence[Record], *, only_one: bool) -> dict[str, list[Record]]:
    """Group the records by subject. With `only_one`, raise CourseError if there are several subjects."""
    groups: dict[str, list[Record]] = {}
    for record in sorted(records, key=lambda record: record["assignment"]):
        groups.setdefault(subject_of(record), []).append(record)
    if only_one and len(groups) > 1:
        numbers = ", ".join(lab_of(group[0]) for group in groups.values())
        raise CourseError(f"There are grades for labs {numbers}. Choose one with --lab.")
    return groups
