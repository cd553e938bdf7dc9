"""Read the mark sheets: the CSV files below ``marks/`` in which markers enter marks and comments.

An item's id looks like ``24-oral``.

A sheet is in a marker's folder, and its name says its item, as in ``lab24-Ann/24-oral-Ann.csv``. Or it is in
its item's folder, under any name, as in ``24-oral/Ann.csv``.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from grading.classroom.reading.fingerprints import digest
from grading.classroom.records.tables import SEPARATORS, Table, heading_key, read_table
from labkit.support.errors import CourseError

STUDENT = "student_id"
NAME = "name"
MARK = "mark"
MAXIMUM = "max"
COMMENT = "comment"
COLUMNS = (STUDENT, NAME, MARK, MAXIMUM, COMMENT)
ITEM = "grade_item"
"""The column that names each row's item. It is optional, because earlier releases did not write it."""
SUFFIXES = (".csv", ".tsv", ".txt")
PAGE_SUFFIX = ".html"
IGNORED_PREFIXES = (".", "~$")
"""The prefixes of hidden files, and of the lock files that spreadsheets create."""
IGNORED_ENDINGS = (PAGE_SUFFIX, "desktop.ini", "thumbs.db", "zone.identifier")
"""The pages beside the sheets, and the files that Windows adds to a folder or to a download."""


class MisplacedSheet(CourseError):
    """A sheet has rows for another item than its path says, or its path names no item."""


@dataclass(frozen=True, slots=True)
class Row:
    """One row of a mark sheet, as it was typed. `sheet` is the file's path below the marks folder."""

    sheet: Path
    student: str
    name: str
    mark: str
    maximum: str
    comment: str

    @property
    def item(self) -> str:
        """The item's id, such as "24-design"."""
        return item_of(self.sheet)

    @property
    def is_blank(self) -> bool:
        """True if the marker has entered nothing."""
        return not self.mark and not self.comment


@dataclass
class Sheets:
    """The rows of all mark sheets. `unread` has the reason for each file that could not be read."""

    rows: list[Row] = field(default_factory=list)
    unread: dict[Path, CourseError] = field(default_factory=dict)

    @classmethod
    def read(cls, folder: Path) -> Sheets:
        """Read every sheet below `folder`, which need not exist."""
        sheets = cls()
        for path in sorted(folder.rglob("*")):
            sheet = path.relative_to(folder)
            is_ignored = any(part.startswith(IGNORED_PREFIXES) for part in sheet.parts)
            if path.is_file() and not is_ignored and not path.name.lower().endswith(IGNORED_ENDINGS):
                try:
                    sheets.rows += _rows(path, sheet)
                except CourseError as error:
                    sheets.unread[sheet] = error
        return sheets

    def digest(self) -> str:
        """Return a digest of everything that markers have entered. Blank rows do not change it."""
        filled_rows = [repr(row) for row in self.rows if not row.is_blank]
        errors = [str(error) for error in self.unread.values()]
        # Grades store this digest of the rows' reprs, so ``Row`` must keep its name and fields.
        return digest(filled_rows + errors)


def marker_folder(lab: str, marker: str) -> str:
    return f"lab{lab}-{marker}"


def lab_of_folder(sheet: Path) -> str:
    """Return the lab of the marker's folder that holds `sheet`, or "" if it is in no such folder."""
    match = re.match(r"lab(\d\d)-", sheet.parts[0])  # as in "lab24-Ann"
    return match[1] if match and len(sheet.parts) > 1 else ""


def item_of(sheet: Path) -> str:
    """Return the id of the item that a sheet's path names, or "".

    >>> item_of(Path("lab24-Ann/Copy of 24-oral-Ann (1).csv")), item_of(Path("24-oral/Ann.csv"))
    ('24-oral', '24-oral')
    """
    if not lab_of_folder(sheet):
        return sheet.parts[0]
    match = re.search(r"\d\d-[a-z][a-z0-9_]*", sheet.name)
    return match[0] if match else ""


def item_label(id: str) -> str:
    """Return an item's name for the column ``ITEM``. A spreadsheet could take an id for a date.

    >>> item_label("24-march")
    'Lab 24 march'
    """
    return f"Lab {id.replace('-', ' ')}"


def _item_id(label: str) -> str:
    """Convert a label from ``item_label`` to the item's id. Other text is only put in lower case."""
    return re.sub(r"^lab\s+(\d+)\s+", r"\1-", label.lower())


def _require_own_item(table: Table, sheet: Path) -> None:
    """Raise MisplacedSheet unless the sheet's folder, name and rows agree on its item."""
    column = table.column(ITEM)
    item = item_of(sheet)
    lab = lab_of_folder(sheet)
    if lab and not item.startswith(lab):
        raise MisplacedSheet(
            f"{sheet.name} is in a folder for lab {lab}, but is not named after one of its items, as in "
            f"{lab}-oral-Ann.csv. Restore its name, or move it to the folder of its lab."
        )

    if column is None or len(sheet.parts) == 1:  # a sheet outside any folder is reported elsewhere
        return
    other_items = {_item_id(cells[column]) for cells in table.rows} - {item, ""}
    place = "is named after" if lab else "is in the folder of"
    if other_items:
        raise MisplacedSheet(
            f"{sheet.name} has rows for {', '.join(sorted(other_items))}, but {place} {item}. "
            f"Move them to a sheet of their item, or correct the column {ITEM}. "
            "If this file has replaced another sheet, restore that one."
        )


def _rows(path: Path, sheet: Path) -> Iterator[Row]:
    if path.suffix.lower() == ".zip":
        raise CourseError(
            f"{path.name} is an archive. Unpack any filled-in sheets in it, and move it out of this folder."
        )
    if path.suffix.lower() not in SUFFIXES:
        raise CourseError(f"{path.name} is not a CSV file. Save it as CSV, and move it out of this folder.")

    table = read_table(path, _is_header)
    table.require(STUDENT)
    table.require(MARK)
    headings = list(map(heading_key, table.header))
    for name in (*COLUMNS, ITEM):
        if headings.count(heading_key(name)) > 1:
            raise CourseError(f"{path.name} has two columns {name!r}. Use one file for each marker.")
    if _is_unsplit(table):
        raise CourseError(
            f"{path.name} was saved with whole rows in one column. "
            "In your spreadsheet, split that column at its commas (Text to Columns), and save it again."
        )
    _require_own_item(table, sheet)

    columns = list(map(table.column, COLUMNS))
    for cells in table.rows:
        values = ["" if column is None else cells[column] for column in columns]
        yield Row(sheet, *values)


def _is_unsplit(table: Table) -> bool:
    """Return True if a spreadsheet that expects another separator has read each row as a single cell.

    It then quotes such a row as a whole, and appends any other cells with its own separator.
    """
    if table.header[-1].endswith(tuple(SEPARATORS)):
        return True
    commas_in_row = len(COLUMNS) - 1
    return any(first.count(",") >= commas_in_row and not any(rest) for first, *rest in table.rows)


def _is_header(row: Sequence[str]) -> bool:
    return heading_key(STUDENT) in map(heading_key, row)
