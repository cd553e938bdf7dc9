"""The tables of a replica comparison, as plain strings that can be stored, printed or drawn.

A ``Comparison`` holds several ``Table``s. Each has a row for each node, made of ``Cell``s.

>>> committed = Cell("put x", tag="term 2", is_committed=True)
>>> rows = [("n1", [committed]), ("n2", [Cell("put y", tag="term 1")])]
>>> print(Comparison("Replicas", [Table("log", ["index", "7"], rows, differing=[0])]).text())
Replicas ([committed])
  log
    index  ≠ 7
    n1     [t2 put x]
    n2     t1 put y
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any, NamedTuple

from labkit.state.text import cut, printable

GAP = "⋯"
"""The heading of a column that stands for the entries that are left out."""
TEXT_COLUMNS = 92
"""The width in characters that a table should fit in a terminal."""
LEGIBLE_WIDTH = 8
"""In a terminal, a log entry that would be cut below this width shows only its term."""
CELL_WIDTH_MAX = 40
CELL_WIDTH_MIN = 16
LOG_CELL_WIDTH_MIN = 3
"""Cells shrink to these widths at most. A table may then overflow the terminal, but it stays legible."""
COLUMN_SEPARATOR = "  "
SUMMARY_LINES = 3
"""A table with more differing columns than this is printed whole, rather than summarized."""
ESSENTIAL_MAX = 3
"""The most tables that a report shows unfolded. It prefers those with a value that violates an invariant."""


class Cell(NamedTuple):
    """One value, with its whole text in `detail`.

    The numbers in `tag` select its colour. A tag of two words, such as "term 3", is also displayed.
    `is_conflict` marks a value that violates an invariant.
    """

    text: str = ""
    tag: str = ""
    detail: str = ""
    is_committed: bool = False
    is_changed: bool = False
    is_conflict: bool = False

    @property
    def short_tag(self) -> str:
        """The tag as it is displayed: "t3" for "term 3", and nothing for a single word."""
        name, _, number = self.tag.rpartition(" ")
        return name[0] + number if name else ""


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
    def headings(self) -> list[str]:
        """The column headings, with ≠ before those on which replicas differ."""
        numbered = enumerate(self.columns, start=-1)  # the first column holds labels, not cells
        return [f"≠ {name}" if position in self.differing else name for position, name in numbered]

    @property
    def cells(self) -> list[Cell]:
        """The cells of all rows."""
        return [cell for _, cells in self.rows for cell in cells]

    @property
    def tags(self) -> dict[tuple[int, str], str]:
        """The tag of each cell, by row number and column heading."""
        tags = {}
        for row_number, (_, cells) in enumerate(self.rows):
            for heading, cell in zip(self.columns[1:], cells, strict=False):
                tags[row_number, heading] = cell.tag
        return tags

    def with_note(self, note: str) -> Table:
        """Return the table with one more note."""
        return self._replace(note=_join_present("; ", self.note, note))

    def lines(self) -> list[str]:
        """Format the table for a terminal, with the signs that ``Comparison.text`` explains."""
        has_terms = any(cell.short_tag for cell in self.cells)
        narrowest = LOG_CELL_WIDTH_MIN if has_terms else CELL_WIDTH_MIN
        for limit in range(CELL_WIDTH_MAX, narrowest - 1, -1):  # shrink the cells until the table fits
            rows = self._text_rows(limit)
            widths = [max(map(len, column)) for column in zip(*rows, strict=False)]
            if sum(widths) + len(COLUMN_SEPARATOR) * len(widths) <= TEXT_COLUMNS:
                break

        caption = _join_present(": ", self.title, self.note)
        lines = [caption] if caption else []
        for row in rows:
            padded = map(str.ljust, row, widths)
            lines.append("  " + COLUMN_SEPARATOR.join(padded).rstrip())
        return lines

    def _text_rows(self, limit: int) -> list[list[str]]:
        """Return the headings and each row as texts, with the values cut to `limit` characters."""
        rows = [self.headings]
        for label, cells in self.rows:
            texts = [_cell_text(cell, limit) for cell in cells]
            rows.append([label, *texts])
        return rows

    def summary(self) -> list[str]:
        """Return one line for each column that differs, or nothing if that would not replace the table."""
        has_marks = any(cell.is_committed or cell.is_conflict for cell in self.cells)
        is_scalar_table = not self.title
        if len(self.differing) > SUMMARY_LINES or has_marks or is_scalar_table:
            return []

        name = _join_present(", ", self.title, self.columns[0])
        lines = []
        for position in self.differing:
            heading = self.columns[position + 1]
            values = []
            for label, cells in self.rows:
                text = _cell_text(cells[position], CELL_WIDTH_MAX) or "-"
                values.append(f"{label}: {text}")
            lines.append(f"{name} {heading}: ".lstrip() + "; ".join(values))
        return lines


def _cell_text(cell: Cell, limit: int) -> str:
    """Format a cell for a terminal, with the signs that ``_legend`` explains."""
    if cell.short_tag and limit < LEGIBLE_WIDTH:
        text = cell.short_tag
    else:
        text = _join_present(" ", cell.short_tag, cut(cell.text, limit))

    if cell.is_committed:
        text = f"[{text}]"
    if cell.is_conflict:
        text = f"!{text}"
    if cell.is_changed:
        text = f"{text}*"
    return text


def _legend(tables: Sequence[Table]) -> str:
    """Explain the signs that occur in the text of `tables`."""
    cells = [cell for table in tables for cell in table.cells]
    signs = []
    if any(cell.is_conflict for cell in cells):
        signs.append("!violates the rule")
    if any(cell.is_committed for cell in cells):
        signs.append("[committed]")
    if any(cell.is_changed for cell in cells):
        signs.append("changed in this step*")
    return ", ".join(signs)


def _join_present(separator: str, *parts: str) -> str:
    """Join the parts that are not empty."""
    return separator.join(filter(None, parts))


class ValueOrigin(NamedTuple):
    """The `step` at which `node` got a value that violates an invariant, as the debugger numbers it.

    Step 0 is the boot of a run without a clock. `text` is a sentence, such as "n2 set role = leader".
    """

    step: int | str
    node: str
    text: str

    @property
    def when(self) -> str:
        """The step in words."""
        return f"step {self.step}" if self.step else "at boot"


class Comparison(NamedTuple):
    """The state of several replicas at one moment. The essential tables come first.

    In the `title`, a colon may introduce the step that led to this state. `origins` tells when the values
    that violate an invariant were set.
    """

    title: str
    tables: Sequence[Table]
    origins: Sequence[ValueOrigin] = ()

    def essentials(self) -> Comparison | None:
        """Keep the first few tables of declared fields that are not empty. Return None if there are none."""
        return self._only(self._essential_tables())

    def others(self) -> Comparison | None:
        """Keep the tables that ``essentials`` leaves out, unless they are empty."""
        essential = self._essential_tables()
        return self._only([table for table in self.tables if table.cells and table not in essential])

    def _essential_tables(self) -> list[Table]:
        declared = [table for table in self.tables if table.is_essential and table.cells]
        by_priority = sorted(declared, key=lambda table: not any(cell.is_conflict for cell in table.cells))
        return [table for table in declared if table in by_priority[:ESSENTIAL_MAX]]

    def _only(self, tables: Sequence[Table]) -> Comparison | None:
        title_without_step, _, _ = self.title.partition(":")
        return Comparison(title_without_step, tables) if tables else None

    @property
    def field_names(self) -> list[str]:
        """The labels of the fields in all tables."""
        names = []
        for table in self.tables:
            if table.title:
                names.append(table.title)
            else:
                names.extend(table.columns[1:])
        return names

    def text(self, *, brief: bool = False) -> str:
        """Format the tables for a terminal.

        If `brief`, a table with few differences lists only those, and a table that compares nothing is left
        out. The text may then be empty.
        """
        tables = [table for table in self.tables if table.cells]
        if brief:
            tables = [table for table in tables if not _compares_nothing(table)]
            if not tables:
                return ""

        legend = _legend(tables)
        lines = [f"{self.title} ({legend})" if legend else self.title]
        for table in tables:
            summary = table.summary() if brief else []
            for line in summary or table.lines():
                lines.append(f"  {line}")
        return "\n".join(map(printable, lines))

    def encoded(self) -> list[Any]:
        """Serialize the comparison to JSON values."""
        return list(json.loads(json.dumps(self)))

    @classmethod
    def from_encoded(cls, raw: Any) -> Comparison:
        """Rebuild a comparison. Raise TypeError or ValueError if `raw` is malformed."""
        if len(raw) <= 2:  # a stored comparison may have no origins
            raw = (*raw, ())
        title, tables, origins = raw
        return cls(
            str(title),
            tuple(_decode_table(*table) for table in tables),
            tuple(_decode_origin(*origin) for origin in origins),
        )


def _compares_nothing(table: Table) -> bool:
    """Whether a table without conflicts has one row, or only single values that have no difference."""
    is_scalar_table = not table.title
    is_uninformative = len(table.rows) < 2 or (is_scalar_table and not table.differing)
    return is_uninformative and not any(cell.is_conflict for cell in table.cells)


def _decode_origin(step: Any, node: Any, text: Any) -> ValueOrigin:
    return ValueOrigin(int(step), str(node), printable(str(text)))


def _decode_table(
    title: Any, columns: Any, rows: Any, differing: Any, note: Any, is_essential: Any = True
) -> Table:
    decoded_rows = []
    for label, cells in rows:
        decoded_rows.append((str(label), [_decode_cell(*cell) for cell in cells]))
    positions = list(map(int, differing))
    return Table(str(title), list(map(str, columns)), decoded_rows, positions, str(note), bool(is_essential))


def _decode_cell(text: Any, tag: Any, detail: Any, *flags: Any) -> Cell:
    return Cell(str(text), str(tag), str(detail), *map(bool, flags))
