"""The tables of a replica comparison, as plain strings that can be stored, printed or drawn."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any, NamedTuple

from labkit.state.text import cut, printable

GAP = "⋯"
"""The heading of a column that stands for the entries that are left out."""
TEXT_COLUMNS = 92
LEGIBLE_WIDTH = 8
"""In a terminal, a log entry that would be cut below this width shows only its term."""
SUMMARY_LINES, ESSENTIAL_MAX = 3, 3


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
        return name and name[0] + number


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
        return ["≠ " * (place in self.differing) + name for place, name in enumerate(self.columns, -1)]

    @property
    def cells(self) -> list[Cell]:
        """The cells of all rows."""
        return [cell for _, cells in self.rows for cell in cells]

    @property
    def tags(self) -> dict[tuple[int, str], str]:
        """The tag of each cell, by row number and column heading."""
        rows = (zip(self.columns[1:], cells, strict=False) for _, cells in self.rows)
        return {(number, name): cell.tag for number, row in enumerate(rows) for name, cell in row}

    def with_note(self, note: str) -> Table:
        """Return the table with one more note."""
        return self._replace(note="; ".join(filter(None, [self.note, note])))

    def lines(self) -> list[str]:
        """Format the table for a terminal, with the signs that ``Comparison.text`` explains."""
        has_terms = any(cell.short_tag for cell in self.cells)
        for limit in range(40, 2 if has_terms else 15, -1):  # other cells may overflow, but stay legible
            rows = [
                self.headings,
                *([label, *(_text(c, limit) for c in cells)] for label, cells in self.rows),
            ]
            widths = [max(map(len, column)) for column in zip(*rows, strict=False)]
            if sum(widths) + 2 * len(widths) <= TEXT_COLUMNS:
                break
        lines = ["  " + "  ".join(map(str.ljust, row, widths)).rstrip() for row in rows]
        caption = ": ".join(filter(None, [self.title, self.note]))
        return [caption, *lines] if caption else lines

    def summary(self) -> list[str]:
        """Return one line for each column that differs, or nothing if that would not replace the table."""
        has_marks = any(cell.is_committed or cell.is_conflict for cell in self.cells)
        if len(self.differing) > SUMMARY_LINES or has_marks or not self.title:
            return []
        name = ", ".join(filter(None, [self.title, self.columns[0]]))
        return [
            f"{name} {self.columns[place + 1]}".lstrip()
            + ": "
            + "; ".join(f"{label}: {_text(cells[place], 40) or '-'}" for label, cells in self.rows)
            for place in self.differing
        ]


def _text(cell: Cell, limit: int) -> str:
    parts = [cell.short_tag, cut(cell.text, limit) if limit >= LEGIBLE_WIDTH or not cell.short_tag else ""]
    text = " ".join(filter(None, parts))
    text = f"[{text}]" if cell.is_committed else text
    return f"{'!' if cell.is_conflict else ''}{text}{'*' if cell.is_changed else ''}"


class Origin(NamedTuple):
    """The `step` at which `node` got a value that violates an invariant, as the debugger numbers it.

    Step 0 is the boot of an untimed run. `text` is a sentence, such as "n2 set role = leader".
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
    origins: Sequence[Origin] = ()

    def essentials(self) -> Comparison | None:
        """Keep the first few tables of declared fields that are not empty. Return None if there are none."""
        return self._only(self._essential_tables())

    def others(self) -> Comparison | None:
        """Keep the tables that ``essentials`` leaves out, unless they are empty."""
        essential = self._essential_tables()
        return self._only([one for one in self.tables if one.cells and one not in essential])

    def _essential_tables(self) -> list[Table]:
        declared = [table for table in self.tables if table.is_essential and table.cells]
        by_priority = sorted(declared, key=lambda table: not any(cell.is_conflict for cell in table.cells))
        return [table for table in declared if table in by_priority[:ESSENTIAL_MAX]]

    def _only(self, tables: Sequence[Table]) -> Comparison | None:
        return Comparison(self.title.partition(":")[0], tables) if tables else None

    @property
    def field_names(self) -> list[str]:
        """The labels of the fields in all tables."""
        return [
            name for table in self.tables for name in ([table.title] if table.title else table.columns[1:])
        ]

    def text(self, *, brief: bool = False) -> str:
        """Format the tables for a terminal.

        If `brief`, a table with few differences lists only those, and a table that compares nothing is left
        out. The text may then be empty.
        """
        tables = [table for table in self.tables if table.cells and not (brief and _compares_nothing(table))]
        cells = [cell for table in tables for cell in table.cells]
        signs = {
            "!violates the rule": any(cell.is_conflict for cell in cells),
            "[committed]": any(cell.is_committed for cell in cells),
            "changed in this step*": any(cell.is_changed for cell in cells),
        }
        legend = ", ".join(sign for sign, is_used in signs.items() if is_used)
        parts = [(brief and table.summary()) or table.lines() for table in tables]
        lines = [f"{self.title} ({legend})" if legend else self.title]
        lines += [f"  {line}" for part in parts for line in part]
        return "\n".join(map(printable, lines)) if tables or not brief else ""

    def encoded(self) -> list[Any]:
        """Serialize the comparison to JSON values."""
        return list(json.loads(json.dumps(self)))

    @classmethod
    def from_encoded(cls, raw: Any) -> Comparison:
        """Rebuild a comparison. Raise TypeError or ValueError if `raw` is malformed."""
        title, tables, origins = raw if len(raw) > 2 else (*raw, ())  # a stored one may have no origins
        return cls(str(title), tuple(_table(*one) for one in tables), tuple(_origin(*one) for one in origins))


def _compares_nothing(table: Table) -> bool:
    """Whether a table without conflicts has one row, or only single values that have no difference."""
    is_plain = len(table.rows) < 2 or not (table.title or table.differing)
    return is_plain and not any(cell.is_conflict for cell in table.cells)


def _origin(step: Any, node: Any, text: Any) -> Origin:
    return Origin(int(step), str(node), printable(str(text)))


def _table(title: Any, columns: Any, rows: Any, differing: Any, note: Any, is_essential: Any = True) -> Table:
    def cell(text: Any, tag: Any, detail: Any, *flags: Any) -> Cell:
        return Cell(str(text), str(tag), str(detail), *map(bool, flags))

    checked = [(str(label), [cell(*one) for one in cells]) for label, cells in rows]
    places = list(map(int, differing))
    return Table(str(title), list(map(str, columns)), checked, places, str(note), bool(is_essential))
