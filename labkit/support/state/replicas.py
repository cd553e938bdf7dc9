"""Put the state of replicas side by side: logs by index, dicts by key, and other values in one table.

Failure reports, the debugger and the cluster panel show these tables:

>>> from labkit.support.state.declaration import Show
>>> show = Show()  # as in a node's ``__display__`` method
>>> show.log("log")
>>> n1 = Replica({"log": ["a", "b"], "term": 3}, storage={"term": 3}, display=show.display())
>>> n2 = Replica({"log": ["a", "c"], "term": 3}, storage={"term": 2}, display=show.display())
>>> for table in compare({"n1": n1, "n2": n2}):
...     for line in table.lines():
...         print(line)
log: first difference at index 2
  index  1  ≠ 2
  n1     a  b
  n2     a  c
  node  term  saved term
  n1    3     3
  n2    3     2

A difference is marked only if the field is expected to be equal on all replicas (``Field.agrees``).
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from labkit.support.state.cell_notation import Cell
from labkit.support.state.cells import (
    TABLE_WIDTH,
    VALUE_WIDTH,
    FieldRows,
    ReplicaRow,
    cell_for,
    values_differ,
)
from labkit.support.state.conflicts import Conflict, ConflictEvidence
from labkit.support.state.declaration import LOG, TABLE, VALUE, Field
from labkit.support.state.keyed_table import table_by_key
from labkit.support.state.node_table import Table
from labkit.support.state.replica_fields import declared_fields, undeclared_fields
from labkit.support.state.replica_rows import FieldSource, rows_of
from labkit.support.state.replica_rows import Replica as Replica
from labkit.support.state.tables import Comparison
from labkit.support.state.text import brief

TABLES_MAX = 16
ROWS_MAX = 9
FIELDS_MAX = 80
_WORD = re.compile(r"[\w./-]*\w")
"""Matches a word that may be a node's id, a key or an index, such as "n1", "users/ana" or "12"."""

ProtocolView = Callable[[Any, Sequence[tuple[Any, ...]], str], Sequence[Table]]
"""A lab's own tables, computed from a run's ``System``, the rows of its trace so far, and its failure."""

VALUE_PADDING = 3
"""The space between two columns."""


def compare(
    replicas: Mapping[str, Replica],
    *,
    about: str = "",
    around: Any = None,
    names: Sequence[str] = (),
    conflicts: Sequence[Conflict] = (),
) -> list[Table]:
    """Return tables of the declared fields, logs first, and then tables of all other state.

    If not everything fits, the nodes, keys and indexes that the text `about` mentions are preferred, and the
    entries near the index `around`. `names` selects fields, and `conflicts` lists the cells to mark.
    """
    mentioned = set(_WORD.findall(about)) | {conflict.node for conflict in conflicts}
    shown = _replicas_to_show(replicas, mentioned)

    def tables_of(fields: Iterable[Field]) -> list[Table]:
        selected = [field for field in fields if _is_selected(field, names)]
        with_rows = _read_fields(selected, shown, conflicts)
        value_fields = [each for each in with_rows if each.field.kind == VALUE]
        return [
            *_tables_by_key(LOG, with_rows, mentioned, around),
            *value_tables(value_fields, list(shown)),
            *_tables_by_key(TABLE, with_rows, mentioned, around),
        ]

    declared = declared_fields(shown)
    tables = tables_of(declared.values())
    for table in tables_of(undeclared_fields(shown, declared)):
        tables.append(table._replace(is_essential=False))

    if tables and len(shown) < len(replicas):
        tables[0] = tables[0].with_note(f"{len(shown)} of {len(replicas)} nodes are shown")
    return tables


def titled_comparison(
    title: str,
    replicas: Mapping[str, Replica],
    about: str = "",
    own: Callable[[], Sequence[Table]] = list,
    evidence: ConflictEvidence | None = None,
) -> Comparison | None:
    """Put a lab's `own` tables and those of ``compare`` under a title.

    Return None if the values cannot be compared, or if there is nothing to show. `evidence` has the
    values that violate an invariant, and their *origins*: the steps in which the nodes got them.
    """
    conflicts, origins = evidence or ConflictEvidence()
    try:
        tables = [*own(), *compare(replicas, about=about, conflicts=conflicts)]
    except Exception:  # a value that cannot be compared must not change a verdict
        return None
    return Comparison(title, tables[:TABLES_MAX], origins) if tables or origins else None


def _replicas_to_show(replicas: Mapping[str, Replica], mentioned: set[str]) -> dict[str, Replica]:
    """Keep up to ROWS_MAX replicas in their order, preferring the `mentioned` ones."""
    chosen = sorted(replicas, key=lambda node: node not in mentioned)[:ROWS_MAX]
    return {node: replica for node, replica in replicas.items() if node in chosen}


def _read_fields(
    fields: Sequence[Field], replicas: Mapping[str, Replica], conflicts: Sequence[Conflict]
) -> list[FieldRows]:
    """Pair up to FIELDS_MAX fields with their rows, and leave out those that no replica has."""
    with_rows = [FieldRows(field, list(rows_of(field, replicas, conflicts))) for field in fields]
    return [each for each in with_rows[:FIELDS_MAX] if each.rows]


def _tables_by_key(
    kind: str, fields: Sequence[FieldRows], mentioned: set[str], around: Any
) -> Iterator[Table]:
    """Yield a table for each field of `kind` (LOG or TABLE), with its indexes or keys as columns."""
    for field, rows in fields:
        if field.kind == kind:
            with suppress(Exception):  # a key's __eq__ may raise, which must not hide the other fields
                yield table_by_key(field, rows, mentioned, around)


def _is_selected(field: Field, names: Sequence[str]) -> bool:
    name = FieldSource.parse(field.name).name
    return not names or name in names or name.partition(".")[0] in names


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
