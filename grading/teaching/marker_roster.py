"""Read who marks whom from a column of the roster::

    Name,Username,TA
    Ada Okafor,ada,Ann
    Cem Kaya,cem, ann

For the heading "TA", ``markers_in`` returns ``{"ada": "Ann", "cem": "Ann"}``.
"""

import re
import unicodedata
from collections.abc import Sequence

from grading.classroom.adjusting.marks import FORMULA_ERROR
from grading.classroom.records.record import Record
from grading.classroom.records.record_text import label
from grading.classroom.records.tables import heading_key
from grading.lms.exporting.gradebook_rows import match_class
from grading.lms.rosters.roster import Roster
from grading.teaching.marker_listing import name_key, sanitized_name
from labkit.support.errors import CourseError

NO_MARKER = re.compile(rf"(?i)#?N/A|#NV|{FORMULA_ERROR.pattern}")
"""The error values that a spreadsheet's lookup leaves if it finds no marker, such as "#N/A"."""


def markers_in(roster: Roster, heading: str, records: Sequence[Record]) -> dict[str, str]:
    """Map students to their markers in a column of the roster. Omit those without a certain row or a value.

    Values that differ only in case, spacing or Unicode form are one marker. Each marker gets a folder, which
    is named without punctuation. "Dr. Lee" and "Dr Lee" would share one, so they raise CourseError.
    """
    table = roster.table
    column = table.require(heading)
    headings = [heading_key(text) for text in table.header]
    if headings.count(heading_key(heading)) > 1:
        raise CourseError(f"{table.name} has two columns {heading!r}. Rename one of them.")

    matches = match_class(records, roster)
    marker_by_student = {}
    spelling_by_folder: dict[str, str] = {}  # such as {"dr lee": "Dr. Lee"}
    for record in records:
        match = matches[label(record)]
        may_be_someone_else = bool(match.doubt)
        if match.row is None or may_be_someone_else:
            continue
        spelling = _marker_in_cell(roster.rows[match.row][column])
        if spelling is None:
            continue

        folder = name_key(sanitized_name(spelling))  # `name_key` ignores case and Unicode form
        first_spelling = spelling_by_folder.setdefault(folder, spelling)
        is_same_marker = name_key(first_spelling) == name_key(spelling)
        if not is_same_marker:
            raise CourseError(
                f"The markers {first_spelling!r} and {spelling!r} in {table.name} would share a folder. "
                "Write them alike, or give them different names."
            )
        marker_by_student[record["student"]] = sanitized_name(first_spelling)
    return marker_by_student


def _marker_in_cell(cell: str) -> str | None:
    """Return the cell's text with normalized spaces and accents, or None if it names nobody."""
    spelling = " ".join(unicodedata.normalize("NFC", cell).split())
    is_error_value = NO_MARKER.fullmatch(unicodedata.normalize("NFKC", spelling))  # even if full-width
    if is_error_value or not sanitized_name(spelling):
        return None
    return spelling
