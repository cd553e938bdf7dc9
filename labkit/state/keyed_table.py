"""Show one log or dict of several nodes, with a column for each of its most important indexes or keys:

    index  ⋯  7         ≠ 8
    n1        t2 put x  t3 put y
    n2        t2 put x  t2 put z

Here "t2" is an entry's term, and ⋯ stands for omitted entries. Differences get a ≠ only if the field is
expected to be equal on all replicas (``Field.agrees``). MISSING stands for an absent value.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any

from labkit.state.cell_notation import Cell
from labkit.state.cells import KEY_WIDTH, TABLE_WIDTH, VALUE_WIDTH, ReplicaRow, values_differ
from labkit.state.declaration import LOG, Field
from labkit.state.entry_cells import entry_cell, shorten_cells
from labkit.state.key_selection import important_keys, nearest_key, sorted_keys, with_gaps, with_neighbours
from labkit.state.node_table import GAP, Table
from labkit.state.text import brief
from labkit.state.values import MISSING

NARROW_COLUMNS = 10
WIDE_COLUMNS = 6
NARROW_WIDTH = 8
"""A table has up to NARROW_COLUMNS if no entry is longer than NARROW_WIDTH, and else up to WIDE_COLUMNS."""
UNCUT_TABLE_WIDTH = 80
"""The total width of columns whose entries are shown whole. It fits a terminal beside the nodes' names."""
COLUMNS_MIN = 3
"""This many columns are kept even if they exceed UNCUT_TABLE_WIDTH."""
ENTRY_PADDING = 2
"""The space between two columns."""


def table_by_key(field: Field, rows: Sequence[ReplicaRow], mentioned: Collection[str], around: Any) -> Table:
    """Return a table with a column for each of the most important keys of a log or a dict.

    These are the keys near the index `around`. If that is None, ``important_keys`` chooses them, with the
    help of `mentioned`, the words in the failure's description.

    Each of `rows` has one node's entries by key: now, before this step, and those that violate an invariant.
    """
    keys = sorted_keys(chain.from_iterable((*row.entries, *row.old_entries, *row.conflicts) for row in rows))
    differing = [key for key in keys if field.agrees and values_differ(_entries_at(key, rows))]
    if around is None:
        important = important_keys(rows, keys, differing, mentioned)
    else:
        important = [nearest_key(keys, around)]
    columns = _cells_by_key(rows, keys, important)
    column_keys = with_gaps(keys, columns)

    key_name = _key_heading(field, rows)
    headings = [GAP if key is MISSING else brief(key, KEY_WIDTH) for key in column_keys]
    note = f"first difference at {key_name} {brief(differing[0], KEY_WIDTH)}" if differing else ""
    return Table(
        title=field.label,
        columns=[key_name, *headings],
        rows=_labelled_rows(rows, column_keys, columns),
        differing=[index for index, key in enumerate(column_keys) if key in differing],
        note=note,
    )


def _labelled_rows(
    rows: Sequence[ReplicaRow], column_keys: Sequence[Any], columns: Mapping[Any, Sequence[Cell]]
) -> list[tuple[str, list[Cell]]]:
    """Turn columns of cells into labelled rows. A gap gets an empty cell."""
    lines = []
    for index, row in enumerate(rows):
        cells = [columns[key][index] if key in columns else Cell() for key in column_keys]
        lines.append((row.label, cells))
    return lines


def _key_heading(field: Field, rows: Sequence[ReplicaRow]) -> str:
    if field.kind == LOG:
        return "index"
    return "key" if any(isinstance(row.value, dict) for row in rows) else "position"


def _entries_at(key: Any, rows: Sequence[ReplicaRow]) -> Iterator[Any]:
    return (row.entries[key] for row in rows if key in row.entries)


def _cells_by_key(
    rows: Sequence[ReplicaRow], keys: Sequence[Any], important: Sequence[Any]
) -> dict[Any, list[Cell]]:
    """Return each node's cell for the keys that fit. Long entries get fewer and wider columns."""
    shown = with_neighbours(keys, important, NARROW_COLUMNS)  # the most important first
    columns = {}
    for key in shown:
        columns[key] = [entry_cell(key, row) for row in rows]

    all_cells = chain.from_iterable(columns.values())
    if any(len(cell.text) > NARROW_WIDTH for cell in all_cells):
        shown = with_neighbours(keys, important, WIDE_COLUMNS)

    # A shortened entry is still useful if it shows its term. Without terms, prefer fewer, whole entries.
    has_terms = any(row.field.term != "" for row in rows)  # ``term`` says where an entry stores its term
    if not has_terms:
        shown = _keys_that_fit(shown, columns)
    if not shown:
        return {}

    # The remaining columns share TABLE_WIDTH equally, and none gets more than VALUE_WIDTH.
    width = min(VALUE_WIDTH, TABLE_WIDTH // len(shown))
    return {key: shorten_cells(columns[key], width) for key in shown}


def _keys_that_fit(keys: Sequence[Any], columns: Mapping[Any, Sequence[Cell]]) -> list[Any]:
    """Drop keys from the end, where the least important are, until the columns fit UNCUT_TABLE_WIDTH."""
    room = UNCUT_TABLE_WIDTH
    for count, key in enumerate(keys):
        texts = [brief(key, KEY_WIDTH), *(cell.text for cell in columns[key])]
        room -= ENTRY_PADDING + min(VALUE_WIDTH, max(map(len, texts)))
        if room < 0 and count >= COLUMNS_MIN:
            return list(keys[:count])
    return list(keys)
