"""Put the state of replicas side by side: logs by index, dicts by key, and other values in one table.

Failure reports, the debugger and the cluster panel show these tables:

>>> [table] = compare({"n1": Replica({"term": 3}), "n2": Replica({"term": 2})})
>>> for line in table.lines():
...     print(line)
  node  term
  n1    3
  n2    2

This module chooses the fields and reads their values, and ``cells`` lays them out. The *declared* fields come
first: those that the node's ``__display__`` method lists. For any other field, the layout is guessed from its
values. A value in stable storage is shown apart, as in "saved term", if it differs from the attribute.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from labkit.state.cells import Column, ReplicaRow, strip, value_tables
from labkit.state.conflicts import Conflict, ConflictEvidence
from labkit.state.declaration import LOG, TABLE, VALUE, Display, Field, Snapshot
from labkit.state.tables import Comparison, Table
from labkit.state.text import SHORT_MAX, fits
from labkit.state.values import (
    MISSING,
    Extended,
    Instance,
    contents,
    fields_of,
    is_message,
    is_named_tuple,
    is_same,
    lookup,
    public,
)

TABLES_MAX = 16
ROWS_MAX = 9
FIELDS_MAX = 80
SAVED = "saved "
"""The prefix of a saved value's name, where it is shown apart from the attribute of the same name."""
_WORD = re.compile(r"[\w./-]*\w")
"""Matches a word that may be a node's id, a key or an index, such as "n1", "users/ana" or "12"."""

ProtocolView = Callable[[Any, Sequence[tuple[Any, ...]], str], Sequence[Table]]
"""A lab's own tables, computed from a run's ``System``, the rows of its trace so far, and its failure."""


class Replica(NamedTuple):
    """A node's state. If it is down, `attributes` are its last ones, or empty.

    `before` holds its attributes before the current step, if it took that step. `display` and
    `display_before` are what it has declared.
    """

    attributes: Mapping[str, Any]
    storage: Mapping[str, Any] = {}
    status: str = "up"
    before: Mapping[str, Any] | None = None
    display: Display = Display()
    display_before: Display | None = None

    @classmethod
    def of(
        cls, now: Snapshot, storage: Mapping[str, Any], status: str = "up", before: Snapshot | None = None
    ) -> Replica:
        """Build a replica from the node's snapshots."""
        if before is None:
            return cls(now.attributes, storage, status, display=now.display)
        return cls(now.attributes, storage, status, before.attributes, now.display, before.display)


def comparison(
    title: str,
    replicas: Mapping[str, Replica],
    about: str = "",
    own: Callable[[], Sequence[Table]] = list,
    evidence: ConflictEvidence | None = None,
) -> Comparison | None:
    """Compare replicas for display, after a lab's `own` tables. Return None if there is nothing to show."""
    conflicts, origins = evidence or ConflictEvidence()
    try:
        tables = [*own(), *compare(replicas, about=about, conflicts=conflicts)]
    except Exception:  # a value that cannot be compared must not change a verdict
        return None
    return Comparison(title, tables[:TABLES_MAX], origins) if tables or origins else None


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
        columns = _read_columns(selected, shown, conflicts)
        value_columns = [(field, rows) for field, rows in columns if field.kind == VALUE]
        return [
            *_tables_by_key(LOG, columns, mentioned, around),
            *value_tables(value_columns, list(shown)),
            *_tables_by_key(TABLE, columns, mentioned, around),
        ]

    declared = _declared_fields(shown)
    tables = tables_of(declared.values())
    for table in tables_of(_other_fields(shown, declared)):
        tables.append(table._replace(is_essential=False))

    if tables and len(shown) < len(replicas):
        tables[0] = tables[0].with_note(f"{len(shown)} of {len(replicas)} nodes are shown")
    return tables


def _replicas_to_show(replicas: Mapping[str, Replica], mentioned: set[str]) -> dict[str, Replica]:
    """Keep up to ROWS_MAX replicas in their order, preferring the `mentioned` ones."""
    chosen = sorted(replicas, key=lambda node: node not in mentioned)[:ROWS_MAX]
    return {node: replica for node, replica in replicas.items() if node in chosen}


def _declared_fields(replicas: Mapping[str, Replica]) -> dict[str, Field]:
    fields: dict[str, Field] = {}
    for replica in replicas.values():
        fields.update(replica.display.fields)
    return fields


def _read_columns(
    fields: Sequence[Field], replicas: Mapping[str, Replica], conflicts: Sequence[Conflict]
) -> list[Column]:
    """Pair up to FIELDS_MAX fields with their rows, and leave out those that no replica has."""
    columns = [(field, list(_rows(field, replicas, conflicts))) for field in fields]
    return [(field, rows) for field, rows in columns[:FIELDS_MAX] if rows]


def _tables_by_key(kind: str, columns: Sequence[Column], mentioned: set[str], around: Any) -> Iterator[Table]:
    """Yield a table for each field of `kind` (LOG or TABLE), with its indexes or keys as columns."""
    for field, rows in columns:
        if field.kind == kind:
            with suppress(Exception):  # a key's __eq__ may raise, which must not hide the other fields
                yield strip(field, rows, mentioned, around)


def _is_selected(field: Field, names: Sequence[str]) -> bool:
    name = field.name.removeprefix(SAVED)
    return not names or name in names or name.partition(".")[0] in names


def _other_fields(replicas: Mapping[str, Replica], declared: Mapping[str, Field]) -> Iterator[Field]:
    """Yield the undeclared attributes, and then the saved values that no attribute shows."""
    values: dict[str, list[Any]] = {}
    for replica in replicas.values():
        for name, value in _named_values(replica, declared):
            values.setdefault(name, []).append(value)

    for name in sorted(values, key=lambda name: name.startswith(SAVED)):
        if name in declared:
            continue
        original = declared.get(name.removeprefix(SAVED))
        if original is None:
            yield _guess_layout(name, values[name], replicas)
        else:  # a dict is saved as pairs, which have no keys to align
            kind = VALUE if original.is_dict else original.kind
            yield original._replace(name=name, label=SAVED + original.label, kind=kind)


def _named_values(replica: Replica, declared: Mapping[str, Field]) -> Iterator[tuple[str, Any]]:
    """Yield the attributes, with each object replaced by its fields, and the saved values that differ."""
    state = replica.attributes or replica.storage
    for name, value in public(state).items():
        if isinstance(value, Extended):  # a container that also has attributes
            yield name, contents(value)
            yield from _fields_by_path(name, value.attributes)
        elif isinstance(value, Instance) or is_named_tuple(value):
            if name not in declared:
                yield from _fields_by_path(name, value)
        else:
            yield name, value

    for name, saved in replica.storage.items():
        if not is_saved(state.get(name, MISSING), saved):
            yield SAVED + name, saved


def _fields_by_path(name: str, record: Any) -> Iterator[tuple[str, Any]]:
    return ((f"{name}.{field}", part) for field, part in fields_of(record).items())


def unknown_declarations(replicas: Mapping[str, Replica]) -> list[str]:
    """Return the declared names that no replica has. They are misspelt, or not set yet."""
    fields = _declared_fields(replicas)
    states = [{**replica.storage, **replica.attributes} for replica in replicas.values()]
    return [name for name, field in fields.items() if not _is_known(field, states)]


def _is_known(field: Field, states: Sequence[Mapping[str, Any]]) -> bool:
    """Whether a state has the field, or has None in place of the object that would hold it."""
    has_value = any(lookup(state, field.path) is not MISSING for state in states)
    return has_value or all(lookup(state, field.path[:-1]) is None for state in states)


def _guess_layout(name: str, values: Sequence[Any], replicas: Mapping[str, Replica]) -> Field:
    """Choose the layout of an undeclared field. Without a first index, its positions count from 0."""
    if any(_first_index(name, replica) is not None for replica in replicas.values()):
        return Field(name, name, LOG, agrees=True, first_index=1, term="term")
    if any(map(_needs_columns, values)):
        return Field(name, name, TABLE, agrees=True)
    return Field(name, name)


def _needs_columns(value: Any) -> bool:
    """Whether a value should get a column for each of its entries, rather than a single cell."""
    if isinstance(value, tuple):
        return any(map(is_message, value)) or not fits(value, SHORT_MAX)
    return type(value) in (dict, list) and bool(value)


def _first_index(name: str, replica: Replica) -> int | None:
    """Find the index of a log's first entry by a naming convention: for "log", it is ``log_first_index``.

    Look beside the log, then in the node's state, and then on the messages in that state.
    """
    name = name.removeprefix(SAVED)
    *owner_path, attribute = name.split(".")
    index_name = f"{attribute.lstrip('_')}_first_index"
    state = {**replica.storage, **replica.attributes}
    candidates = [
        lookup(state, (*owner_path, index_name)),
        state.get(f"{name}_first_index"),
        state.get(index_name),
    ]
    candidates += [getattr(value, index_name, None) for value in state.values() if is_message(value)]
    return next((index for index in candidates if type(index) is int), None)


def is_saved(value: Any, saved: Any) -> bool:
    """Whether an attribute equals its saved form, in which lists are tuples and dicts are pairs."""
    if isinstance(value, dict) and isinstance(saved, tuple):
        return len(value) == len(saved) and all(pair in value.items() for pair in saved)
    return is_same(tuple(value) if isinstance(value, list) else value, saved)


def _rows(
    field: Field, replicas: Mapping[str, Replica], conflicts: Sequence[Conflict]
) -> Iterator[ReplicaRow]:
    """Yield a row for each replica that has `field`."""
    name = field.name.removeprefix(SAVED)
    for node, replica in replicas.items():
        value = _current_value(field, replica)
        if value is MISSING:
            continue
        declaration = replica.display.fields.get(name)
        if declaration is None:
            declaration = _assumed_declaration(field, _first_index(name, replica))
        entries = declaration.entries(value)

        old_value = lookup(replica.before or {}, field.path)
        if old_value is MISSING:  # show the field as unchanged
            old_value = value
            old_entries = entries
        else:
            old_display = replica.display_before or replica.display
            old_entries = old_display.fields.get(name, declaration).entries(old_value)

        marked = {
            conflict.key: conflict.value
            for conflict in conflicts
            if (conflict.node, conflict.field) == (node, field.name)
        }
        label = _row_label(node, replica)
        yield ReplicaRow(node, label, declaration, value, entries, old_value, old_entries, conflicts=marked)


def _current_value(field: Field, replica: Replica) -> Any:
    """Read a field from a replica's attributes, or else from its storage. The result may be MISSING."""
    value = lookup(replica.attributes, field.path)
    name = field.name.removeprefix(SAVED)
    may_be_saved = field.name.startswith(SAVED) or not replica.attributes or name in replica.display.fields
    if value is MISSING and may_be_saved:
        return replica.storage.get(name, MISSING)
    return value


def _assumed_declaration(field: Field, first_index: int | None) -> Field:
    """Adapt a guessed field, or another node's, for a node that has not declared it."""
    first_index = field.first_index if first_index is None else first_index
    return field._replace(first_index=first_index, commit_index=None)


def _row_label(node: str, replica: Replica) -> str:
    if replica.status == "up":
        return node
    if replica.status == "down" and replica.attributes:
        return f"{node} (before its crash)"
    return f"{node} ({replica.status})"
