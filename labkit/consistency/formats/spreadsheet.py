"""Read events from CSV files delimited by commas, semicolons or tabs, including spreadsheet exports."""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from labkit.consistency.formats import edn
from labkit.consistency.formats.json_events import decode
from labkit.consistency.formats.recording import BadInput, Entry
from labkit.consistency.formats.text import MAX_LINE_BYTES

REQUIRED = ("process", "type", "f", "value")
COLUMNS = (*REQUIRED, "key", "time")
HEADER_LINES = 20
"""How many lines to search for the header, which may follow a title or Excel's ``sep=;`` line."""
CONSTANTS = {"": None, "nil": None, "null": None, "none": None, "true": True, "false": False}
ROUNDED = re.compile(r"-?\d(?:[.,]\d+)?E\+\d\d")
DECIMAL = re.compile(r"-?\d+([.,])\d+(?:E\+\d+)?")
GROUPED = re.compile(r"-?[1-9]\d{0,2}([.,' \xa0\u202f\u2019])\d{3}(?>(?:\1\d{3})*)(?:(?!\1)[.,]\d+)?")
IPV4_ADDRESS = re.compile(r"(?:(?:25[0-5]|2[0-4]\d|1\d\d)(?:\.|$)){4}")


class _Separators:
    """Rejects numbers with thousands separators.

    An ambiguous number such as 1,500 is accepted as a decimal only if its column also contains an unambiguous
    decimal such as 2,5.
    """

    def __init__(self, delimiter: str) -> None:
        self._point_may_group = delimiter == ";"  # locales that use ";" may write 1500 as 1.500
        self._decimal_marks: set[tuple[str, str]] = set()
        self._ambiguous: dict[tuple[str, str], tuple[int, str]] = {}

    def add(self, column: str, cell: str, line: int) -> None:
        decimal, grouped = DECIMAL.fullmatch(cell), GROUPED.fullmatch(cell)
        if grouped is None:
            if decimal:
                self._decimal_marks.add((column, decimal[1]))
        elif grouped[1] != "." or (self._point_may_group and not IPV4_ADDRESS.fullmatch(cell)):
            if not decimal:
                raise BadInput(f"the {column} {cell} has thousands separators; save the numbers without them")
            self._ambiguous.setdefault((column, grouped[1]), (line, cell))

    def require_unambiguous(self) -> None:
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
    for number, line in enumerate(text[:100_000].split("\n")[:HEADER_LINES], 1):
        for delimiter in ",;\t":
            if len(set(_names(line.split(delimiter))) & set(REQUIRED)) >= 2:
                return number, delimiter
    return None


def csv_events(text: str, header_line: int, delimiter: str) -> Iterator[tuple[int, Entry]]:
    """Yield (line number, event) for each data row. Skip the repeated headers of concatenated files."""
    body = io.StringIO(text.split("\n", header_line - 1)[-1])
    rows = csv.reader(body, delimiter=delimiter, skipinitialspace=True, strict=True)
    csv.field_size_limit(max(csv.field_size_limit(), MAX_LINE_BYTES))
    line, separators = header_line, _Separators(delimiter)
    try:
        header = _header(next(rows))
        line = header_line + rows.line_num
        for row in rows:
            if any(map(str.strip, row)) and not (
                row[0].strip().lower() == header[0] and _names(row) == header
            ):
                for column, cell in zip(header, row, strict=False):
                    if column in ("value", "time") and not cell.isdigit():
                        separators.add(column, cell.strip(), line)
                yield line, _event(header, row, delimiter)
            line = header_line + rows.line_num
    except csv.Error as error:
        raise BadInput(f"line {line}: not CSV: {error}") from None
    except BadInput as error:
        raise BadInput(f"line {line}: {error}") from None
    separators.require_unambiguous()


def _names(row: list[str]) -> list[str]:
    return [cell.strip(' ":').lower() for cell in row]


def _header(row: list[str]) -> list[str]:
    header = _names(row)
    if missing := [name for name in REQUIRED if name not in header]:
        raise BadInput(f"the header has no column {missing[0]!r}; it needs {', '.join(REQUIRED)}")
    if repeated := [name for name in COLUMNS if header.count(name) > 1]:
        raise BadInput(f"the header has two columns named {repeated[0]!r}")
    return header


def _event(header: list[str], row: list[str], delimiter: str) -> Entry:
    if any(map(str.strip, row[len(header) :])):
        raise BadInput(
            f"the row has {len(row)} cells, but the header has {len(header)}; "
            f"put quotes around a cell that contains {delimiter!r}"
        )
    cells = {name: cell.strip() for name, cell in zip(header, row, strict=False) if name in COLUMNS}
    if cells.get("type", "").lower().endswith("invoke") and cells.get("f") in ("read", "get", "dequeue"):
        cells.setdefault("value", "")
    return {name: cell if name in ("type", "f") else _value(name, cell) for name, cell in cells.items()}


def _value(column: str, cell: str) -> Any:
    """Parse a cell as JSON or as an EDN collection, or else return it as a string."""
    if cell.lower() in CONSTANTS:
        return CONSTANTS[cell.lower()]
    if column != "time" and ROUNDED.fullmatch(cell):
        raise BadInput(f"the {column} {cell} was rounded by a spreadsheet; format the column as text")
    if DECIMAL.fullmatch(cell):
        if column in ("process", "key"):  # identifiers stay strings, so that 1.1 differs from 1.10
            return cell
        cell = cell.replace(",", ".")
    if cell[0] in '-0123456789"[{':
        with suppress(BadInput):
            value, end = decode(cell)
            if end == len(cell):
                return value
    return edn.parse(cell) if cell.startswith(("[", "#{", "{:")) else cell
