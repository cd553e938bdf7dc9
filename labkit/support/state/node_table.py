"""A ``Table`` of strings with a row for each node, and its text for a terminal.

>>> rows = [("n1", [Cell("5"), Cell("1")]), ("n2", [Cell("5"), Cell("2")])]
>>> table = Table("store", ["key", "x", "y"], rows, differing=[1])
>>> for line in table.lines():
...     print(line)
store
  key  x  ≠ y
  n1   5  1
  n2   5  2
>>> table.summary()
['store, key y: n1: 1; n2: 2']
"""

from collections.abc import Sequence
from typing import NamedTuple

from labkit.support.state.cell_notation import Cell, cell_text, join_present

GAP = "⋯"
"""The heading of a column that stands for the entries that are left out."""
TEXT_COLUMNS = 92
"""The width in characters that a table should fit in a terminal."""
CELL_WIDTH_MAX = 40
CELL_WIDTH_MIN = 16
LOG_CELL_WIDTH_MIN = 3
"""Cells shrink to these widths at most. A table may then overflow the terminal, but it stays legible."""
COLUMN_SEPARATOR = "  "
SUMMARY_LINES = 3
"""A table with more differing columns than this is printed whole, rather than summarized."""


class Table(NamedTuple):
    """One field of several nodes, or their scalars side by side if there is no `title`.

    Each row is a label and its cells. The first of the `columns` heads the labels, and `differing` lists
    the positions of the cells on which replicas differ. A report folds a table unless it `is_essential`.
    """

    title: str
    columns: Sequence[str]
    rows: Sequence[tuple[str, Sequence[Cell]]]
    differing: Sequence[int] = ()
    note: str = ""
    is_essential: bool = True

    @property
    def is_scalar(self) -> bool:
        """Whether each column is a field of its own, rather than an entry of one log or dict."""
        return not self.title

    @property
    def cell_columns(self) -> Sequence[str]:
        """The name of the column for each of a row's cells."""
        return self.columns[1:]

    @property
    def headings(self) -> list[str]:
        """The column headings, with ≠ before those on which replicas differ."""
        headings = list(self.columns[:1])
        for position, name in enumerate(self.cell_columns):
            headings.append(f"≠ {name}" if position in self.differing else name)
        return headings

    @property
    def cells(self) -> list[Cell]:
        """The cells of all rows."""
        return [cell for _, cells in self.rows for cell in cells]

    @property
    def tags(self) -> dict[tuple[int, str], str]:
        """The tag of each cell, such as "term 3", by row number and column heading."""
        tags = {}
        for row_number, (_, cells) in enumerate(self.rows):
            for heading, cell in zip(self.cell_columns, cells, strict=False):
                tags[row_number, heading] = cell.tag
        return tags

    def with_note(self, note: str) -> Table:
        """Return the table with one more note."""
        return self._replace(note=join_present("; ", self.note, note))

    def lines(self) -> list[str]:
        """Format the table for a terminal, with the signs that ``Comparison.text`` explains."""
        has_terms = any(cell.short_tag for cell in self.cells)  # a log entry of term 3 is tagged "t3"
        narrowest = LOG_CELL_WIDTH_MIN if has_terms else CELL_WIDTH_MIN
        for limit in range(CELL_WIDTH_MAX, narrowest - 1, -1):  # shrink the cells until the table fits
            rows = self._text_rows(limit)
            widths = [max(map(len, column)) for column in zip(*rows, strict=False)]
            if sum(widths) + len(COLUMN_SEPARATOR) * len(widths) <= TEXT_COLUMNS:
                break

        caption = join_present(": ", self.title, self.note)
        lines = [caption] if caption else []
        for row in rows:
            padded = map(str.ljust, row, widths)
            lines.append("  " + COLUMN_SEPARATOR.join(padded).rstrip())
        return lines

    def _text_rows(self, limit: int) -> list[list[str]]:
        """Return the headings and each row as texts, with the values cut to `limit` characters."""
        rows = [self.headings]
        for label, cells in self.rows:
            texts = [cell_text(cell, limit) for cell in cells]
            rows.append([label, *texts])
        return rows

    def summary(self) -> list[str]:
        """Return one line for each column that differs, or nothing if that would not replace the table."""
        has_marks = any(cell.is_committed or cell.is_conflict for cell in self.cells)
        if len(self.differing) > SUMMARY_LINES or has_marks or self.is_scalar:
            return []

        name = join_present(", ", self.title, self.columns[0])
        lines = []
        for position in self.differing:
            heading = self.cell_columns[position]
            values = []
            for label, cells in self.rows:
                text = cell_text(cells[position], CELL_WIDTH_MAX) or "-"
                values.append(f"{label}: {text}")
            lines.append(f"{name} {heading}: ".lstrip() + "; ".join(values))
        return lines
