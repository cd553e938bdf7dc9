"""Read events from CSV files delimited by commas, semicolons or tabs, including spreadsheet exports.

Each row is an invocation or a response, and the column ``f`` names its operation:

    process,type,f,value
    1,invoke,write,3

This row becomes ``{"process": 1, "type": "invoke", "f": "write", "value": 3}``. A cell may also hold JSON, or
a collection in EDN, Jepsen's notation. Spreadsheets reformat numbers, which could change the verdict, so
values that were rounded or have thousands separators are rejected.
"""

import csv
import io
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from labkit.consistency.formats import edn
from labkit.consistency.formats.event_fields import NEW_LENGTH, BadInput, Entry
from labkit.consistency.formats.json_events import decode
from labkit.consistency.formats.text import MAX_LINE_BYTES

REQUIRED_COLUMNS = ("process", "type", "f", "value")
COLUMNS = (*REQUIRED_COLUMNS, "key", "time", NEW_LENGTH)
HEADER_LINES = 20
"""How many lines to search for the header, which may follow a title or Excel's ``sep=;`` line."""
HEADER_CHARACTERS = 100_000
CONSTANTS = {"": None, "nil": None, "null": None, "none": None, "true": True, "false": False}

# A long number that a spreadsheet has rounded, such as 1.23457E+15.
ROUNDED_NUMBER = re.compile(r"-?\d(?:[.,]\d+)?E\+\d\d")
# A number with a decimal point or comma, such as 2,5.
DECIMAL = re.compile(r"-?\d+(?P<mark>[.,])\d+(?:E\+\d+)?")
# A number with thousands separators, such as 1,500 or 1 234 567,89.
GROUPED_NUMBER = re.compile(
    r"-?[1-9]\d{0,2}(?P<mark>[.,' \xa0\u202f\u2019])\d{3}"
    r"(?>(?:(?P=mark)\d{3})*)"  # further groups, with the same separator
    r"(?:(?!(?P=mark))[.,]\d+)?"  # a fraction, after a different mark
)
# An address such as 192.168.100.200, which GROUPED_NUMBER also matches. A cell with a shorter first group,
# such as 10.100.100.200, is treated as a number with thousands separators.
IPV4_ADDRESS = re.compile(r"(?:(?:25[0-5]|2[0-4]\d|1\d\d)(?:\.|$)){4}")


class _ThousandsSeparatorCheck:
    """Rejects numbers with thousands separators.

    An ambiguous number such as 1,500 is accepted as a decimal only if its column also contains an unambiguous
    decimal such as 2,5.
    """

    def __init__(self, delimiter: str) -> None:
        self._point_may_separate_thousands = delimiter == ";"  # such locales may write 1500 as 1.500
        # The (column, mark) of each unambiguous decimal.
        self._decimal_marks: set[tuple[str, str]] = set()
        # For each (column, mark), the line number and text of its first ambiguous cell.
        self._ambiguous: dict[tuple[str, str], tuple[int, str]] = {}

    def add(self, column: str, cell: str, line: int) -> None:
        """Examine one cell. Raise `BadInput` if it certainly has thousands separators."""
        decimal = DECIMAL.fullmatch(cell)
        grouped = GROUPED_NUMBER.fullmatch(cell)
        if grouped is None:
            if decimal:
                self._decimal_marks.add((column, decimal["mark"]))
            return

        mark = grouped["mark"]
        if mark == "." and (not self._point_may_separate_thousands or IPV4_ADDRESS.fullmatch(cell)):
            return  # an ordinary decimal point, or an address
        if not decimal:
            raise BadInput(f"the {column} {cell} has thousands separators; save the numbers without them")
        self._ambiguous.setdefault((column, mark), (line, cell))

    def require_unambiguous(self) -> None:
        """After the last row, raise `BadInput` for a number that the rest of its column did not clarify."""
        for (column, mark), (line, cell) in self._ambiguous.items():
            if (column, mark) not in self._decimal_marks:
                raise BadInput(
                    f"line {line}: the {column} {cell} may have a thousands separator or a decimal mark; "
                    f"write {cell.replace(mark, '')} or {cell}0"
                )


def find_header(text: str) -> tuple[int, str] | None:
    """Return the header row's line number and delimiter, or None if there is no header.

    The header is the first row that names at least two required columns.
    """
    first_lines = text[:HEADER_CHARACTERS].split("\n")[:HEADER_LINES]
    for number, line in enumerate(first_lines, start=1):
        for delimiter in ",;\t":
            names = set(_column_names(line.split(delimiter)))
            if len(names.intersection(REQUIRED_COLUMNS)) >= 2:
                return number, delimiter
    return None


def csv_events(text: str, header_line: int, delimiter: str) -> Iterator[tuple[int, Entry]]:
    """Yield (line number, event) for each data row. Skip the repeated headers of concatenated files."""
    body = io.StringIO(text.split("\n", header_line - 1)[-1])  # without the lines above the header
    rows = csv.reader(body, delimiter=delimiter, skipinitialspace=True, strict=True)
    csv.field_size_limit(max(csv.field_size_limit(), MAX_LINE_BYTES))
    separator_check = _ThousandsSeparatorCheck(delimiter)

    line = header_line  # where the current row starts; a row may span several lines
    try:
        header = _parse_header(next(rows))
        line = header_line + rows.line_num
        for row in rows:
            if _is_data_row(row, header):
                for column, cell in zip(header, row, strict=False):
                    if column in ("value", "time") and not cell.isdigit():
                        separator_check.add(column, cell.strip(), line)
                yield line, _parse_row(header, row, delimiter)
            line = header_line + rows.line_num
    except csv.Error as error:
        raise BadInput(f"line {line}: not CSV: {error}") from None
    except BadInput as error:
        raise BadInput(f"line {line}: {error}") from None
    separator_check.require_unambiguous()


def _is_data_row(row: list[str], header: list[str]) -> bool:
    """Whether the row is neither blank nor a repetition of the header."""
    if not any(map(str.strip, row)):
        return False
    is_header = row[0].strip().lower() == header[0] and _column_names(row) == header
    return not is_header


def _column_names(row: list[str]) -> list[str]:
    return [cell.strip(' ":').lower() for cell in row]


def _parse_header(row: list[str]) -> list[str]:
    header = _column_names(row)
    if missing := [name for name in REQUIRED_COLUMNS if name not in header]:
        raise BadInput(f"the header has no column {missing[0]!r}; it needs {', '.join(REQUIRED_COLUMNS)}")
    if repeated := [name for name in COLUMNS if header.count(name) > 1]:
        raise BadInput(f"the header has two columns named {repeated[0]!r}")
    return header


def _parse_row(header: list[str], row: list[str], delimiter: str) -> Entry:
    if any(map(str.strip, row[len(header) :])):
        raise BadInput(
            f"the row has {len(row)} cells, but the header has {len(header)}; "
            f"put quotes around a cell that contains {delimiter!r}"
        )

    cells = {name: cell.strip() for name, cell in zip(header, row, strict=False) if name in COLUMNS}
    if cells.get("type", "").lower().endswith("invoke") and cells.get("f") in ("read", "get", "dequeue"):
        cells.setdefault("value", "")  # these take no argument, so the row may end early
    if cells.get(NEW_LENGTH) == "":
        del cells[NEW_LENGTH]
    return {name: cell if name in ("type", "f") else _parse_cell(name, cell) for name, cell in cells.items()}


def _parse_cell(column: str, cell: str) -> Any:
    """Parse a cell as JSON or as an EDN collection, or else return it as a string."""
    if cell.lower() in CONSTANTS:
        return CONSTANTS[cell.lower()]
    if column != "time" and ROUNDED_NUMBER.fullmatch(cell):
        raise BadInput(f"the {column} {cell} was rounded by a spreadsheet; format the column as text")
    if DECIMAL.fullmatch(cell):
        if column in ("process", "key"):  # identifiers stay strings, so that 1.1 differs from 1.10
            return cell
        cell = cell.replace(",", ".")

    may_be_json = cell[0] in '-0123456789"[{'
    if may_be_json:
        with suppress(BadInput):
            value, end = decode(cell)
            if end == len(cell):
                return value
    return edn.parse(cell) if cell.startswith(("[", "#{", "{:")) else cell
