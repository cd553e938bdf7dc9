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

import json
from collections.abc import Sequence
from typing import Any, NamedTuple

from labkit.support.state.cell_notation import Cell as Cell
from labkit.support.state.cell_notation import legend_for
from labkit.support.state.node_table import Table as Table
from labkit.support.state.text import printable

ESSENTIAL_MAX = 3
"""The most tables that a report shows unfolded. It prefers those with a value that violates an invariant."""


class ValueOrigin(NamedTuple):
    """The `step` at which `node` got a value that violates an invariant, as the debugger numbers it.

    Step 0 is the boot of a run without a clock. `text` is a sentence, such as "n2 set role = leader".
    """

    step: int | str  # the debugger also has numbers such as "120a"; a stored origin always has an int
    node: str
    text: str

    @property
    def when(self) -> str:
        """The step in words."""
        return f"step {self.step}" if self.step else "at boot"


class Comparison(NamedTuple):
    """The state of several replicas at one moment.

    The tables of the fields that a node declares in ``__display__`` come first, and have ``is_essential``
    set. A report shows up to ESSENTIAL_MAX of them unfolded (``essentials``), and folds the ``others``.

    In the `title`, a colon may introduce the step that led to this state. `origins` tells when the values
    that violate an invariant were set.
    """

    title: str
    tables: Sequence[Table]
    origins: Sequence[ValueOrigin] = ()

    def essentials(self) -> Comparison | None:
        """Keep the tables that a report shows unfolded. Return None if there are none."""
        return self._only(self._unfolded_tables())

    def others(self) -> Comparison | None:
        """Keep the tables that ``essentials`` leaves out, unless they are empty."""
        unfolded = self._unfolded_tables()
        return self._only([table for table in self.tables if table.cells and table not in unfolded])

    def _unfolded_tables(self) -> list[Table]:
        declared = [table for table in self.tables if table.is_essential and table.cells]
        by_priority = sorted(declared, key=lambda table: not any(cell.is_conflict for cell in table.cells))
        return [table for table in declared if table in by_priority[:ESSENTIAL_MAX]]

    def _only(self, tables: Sequence[Table]) -> Comparison | None:
        title_without_step, _, _ = self.title.partition(":")
        return Comparison(title_without_step, tables) if tables else None

    @property
    def field_names(self) -> list[str]:
        """The labels of the fields in all tables."""
        names: list[str] = []
        for table in self.tables:
            # A *scalar* table has a column for each simple field, such as role. Others show one log or dict.
            names.extend(table.cell_columns if table.is_scalar else [table.title])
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

        legend = legend_for([cell for table in tables for cell in table.cells])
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
    """Whether a table shows only one node, or only simple fields with no marked difference.

    A table with a value that violates an invariant is always worth showing.
    """
    is_uninformative = len(table.rows) < 2 or (table.is_scalar and not table.differing)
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
