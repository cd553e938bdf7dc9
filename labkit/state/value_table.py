"""Show the simple fields of several nodes side by side, with a column for each field:

    node  term  role
    n1    3     leader
    n2    3     follower

A difference is marked only if the field is expected to be equal on all replicas (``Field.agrees``).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from labkit.state.cell_notation import Cell
from labkit.state.cells import TABLE_WIDTH, VALUE_WIDTH, FieldRows, ReplicaRow, cell_for, values_differ
from labkit.state.node_table import Table
from labkit.state.text import brief

VALUE_PADDING = 3
"""The space between two columns."""


def value_tables(fields: Sequence[FieldRows], ids: Sequence[str]) -> Iterator[Table]:
    """Yield a column for each field, in as many tables as it takes to fit the width of a page.

    `fields` pairs each field with one row for each node that has it. `ids` gives the order of the nodes.
    """
    chunk: list[FieldRows] = []
    room = TABLE_WIDTH
    for field, rows in fields:
        width = VALUE_PADDING + max(len(field.label), *(len(brief(row.value, VALUE_WIDTH)) for row in rows))
        if chunk and width > room:
            yield _value_table(chunk, ids)
            chunk = []
            room = TABLE_WIDTH
        chunk.append(FieldRows(field, rows))
        room -= width
    if chunk:
        yield _value_table(chunk, ids)


def _value_table(fields: Sequence[FieldRows], ids: Sequence[str]) -> Table:
    labels: dict[str, str] = {}
    cells = {node: [Cell()] * len(fields) for node in ids}
    headings = ["node"]
    differing = []
    for index, (field, rows) in enumerate(fields):
        headings.append(field.label)
        for row in rows:
            labels[row.id] = row.label
            cells[row.id][index] = _value_cell(row)
        if field.agrees and values_differ(row.value for row in rows):
            differing.append(index)

    lines = [(labels[node], cells[node]) for node in ids if node in labels]
    return Table("", headings, lines, differing)


def _value_cell(row: ReplicaRow) -> Cell:
    text = brief(row.value, VALUE_WIDTH)
    return cell_for(text, row.value, row.old_value, row.is_conflict(key=None, value=row.value))
