"""Put the state of replicas side by side: logs by index, dicts by key, and other values in one table."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from labkit.state.cells import Column, Row, strip, value_tables
from labkit.state.conflicts import Conflict, Evidence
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

TABLES_MAX, ROWS_MAX, FIELDS_MAX = 16, 9, 80
SAVED = "saved "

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
        attributes, display = before or (None, None)
        return cls(now.attributes, storage, status, attributes, now.display, display)


def comparison(
    title: str,
    replicas: Mapping[str, Replica],
    about: str = "",
    own: Callable[[], Sequence[Table]] = list,
    evidence: Evidence | None = None,
) -> Comparison | None:
    """Compare replicas for display, after a lab's `own` tables. Return None if there is nothing to show."""
    conflicts, origins = evidence or Evidence()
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
    mentioned = set(re.findall(r"[\w./-]*\w", about)) | {conflict.node for conflict in conflicts}
    chosen = sorted(replicas, key=lambda id: id not in mentioned)[:ROWS_MAX]
    shown = {id: replica for id, replica in replicas.items() if id in chosen}
    declared = {name: field for one in shown.values() for name, field in one.display.fields.items()}
    tables: list[Table] = []
    for is_essential, fields in ((True, declared.values()), (False, _other_fields(shown, declared))):
        columns = [(one, [*_rows(one, shown, conflicts)]) for one in fields if _is_selected(one, names)]
        columns = [(field, rows) for field, rows in columns[:FIELDS_MAX] if rows]
        group = [
            *_strips(LOG, columns, mentioned, around),
            *value_tables([(field, rows) for field, rows in columns if field.kind == VALUE], list(shown)),
            *_strips(TABLE, columns, mentioned, around),
        ]
        tables += [table._replace(is_essential=is_essential) for table in group]
    if tables and len(shown) < len(replicas):
        tables[0] = tables[0].with_note(f"{len(shown)} of {len(replicas)} nodes are shown")
    return tables


def _strips(kind: str, columns: Sequence[Column], mentioned: set[str], around: Any) -> Iterator[Table]:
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
            yield _undeclared(name, values[name], replicas)
        else:  # a dict is saved as pairs, which have no keys to align
            kind = VALUE if original.is_dict else original.kind
            yield original._replace(name=name, label=SAVED + original.label, kind=kind)


def _named_values(replica: Replica, declared: Mapping[str, Field]) -> Iterator[tuple[str, Any]]:
    """Yield the attributes, with each object replaced by its fields, and the saved values that differ."""
    state = replica.attributes or replica.storage
    for name, value in public(state).items():
        if isinstance(value, Extended):
            yield name, contents(value)
            yield from _fields_by_path(name, value.attributes)
        elif isinstance(value, Instance) or is_named_tuple(value):
            yield from _fields_by_path(name, value) if name not in declared else ()
        else:
            yield name, value
    for name, saved in replica.storage.items():
        if not is_saved(state.get(name, MISSING), saved):
            yield SAVED + name, saved


def _fields_by_path(name: str, record: Any) -> Iterator[tuple[str, Any]]:
    return ((f"{name}.{field}", part) for field, part in fields_of(record).items())


def unknown_declarations(replicas: Mapping[str, Replica]) -> list[str]:
    """Return the declared names that no replica has. They are misspelt, or not set yet."""
    fields = {name: field for replica in replicas.values() for name, field in replica.display.fields.items()}
    states = [{**replica.storage, **replica.attributes} for replica in replicas.values()]
    return [name for name, field in fields.items() if not _is_known(field, states)]


def _is_known(field: Field, states: Sequence[Mapping[str, Any]]) -> bool:
    """Whether a state has the field, or has None in place of the object that would hold it."""
    has_value = any(lookup(state, field.path) is not MISSING for state in states)
    return has_value or all(lookup(state, field.path[:-1]) is None for state in states)


def _undeclared(name: str, values: Sequence[Any], replicas: Mapping[str, Replica]) -> Field:
    """Choose the layout of an undeclared field. Without a first index, its positions count from 0."""
    if any(_first_index(name, replica) is not None for replica in replicas.values()):
        return Field(name, name, LOG, agrees=True, first_index=1, term="term")
    if any(map(_needs_columns, values)):
        return Field(name, name, TABLE, agrees=True)
    return Field(name, name)


def _needs_columns(value: Any) -> bool:
    if isinstance(value, tuple):
        return any(map(is_message, value)) or not fits(value, SHORT_MAX)
    return type(value) in (dict, list) and bool(value)


def _first_index(name: str, replica: Replica) -> int | None:
    """Look up ``<name>_first_index`` beside a log, in the node's state, and on the messages in that state."""
    name = name.removeprefix(SAVED)
    *owner, attribute = name.split(".")
    hook = f"{attribute.lstrip('_')}_first_index"
    state = {**replica.storage, **replica.attributes}
    found = [lookup(state, (*owner, hook)), state.get(f"{name}_first_index"), state.get(hook)]
    found += [getattr(value, hook, None) for value in state.values() if is_message(value)]
    return next((index for index in found if type(index) is int), None)


def is_saved(value: Any, saved: Any) -> bool:
    """Whether an attribute equals its saved form, in which lists are tuples and dicts are pairs."""
    if isinstance(value, dict) and isinstance(saved, tuple):
        return len(value) == len(saved) and all(pair in value.items() for pair in saved)
    return is_same(tuple(value) if isinstance(value, list) else value, saved)


def _rows(field: Field, replicas: Mapping[str, Replica], conflicts: Sequence[Conflict]) -> Iterator[Row]:
    """Yield a row for each replica that has `field`."""
    name = field.name.removeprefix(SAVED)
    for id, replica in replicas.items():
        value, old = lookup(replica.attributes, field.path), lookup(replica.before or {}, field.path)
        may_be_saved = name != field.name or not replica.attributes or name in replica.display.fields
        if value is MISSING and may_be_saved:
            value = replica.storage.get(name, MISSING)
        if value is MISSING:
            continue
        own = replica.display.fields.get(name) or _borrowed(field, _first_index(name, replica))
        entries = own.entries(value)
        earlier = (replica.display_before or replica.display).fields.get(name, own)
        before = (value, entries) if old is MISSING else (old, earlier.entries(old))
        marked = {one.key: one.value for one in conflicts if (one.node, one.field) == (id, field.name)}
        yield Row(id, _label(id, replica), own, value, entries, *before, marked)


def _borrowed(field: Field, first_index: int | None) -> Field:
    """Adapt a field that the node itself has not declared."""
    first_index = field.first_index if first_index is None else first_index
    return field._replace(first_index=first_index, commit_index=None)


def _label(id: str, replica: Replica) -> str:
    if replica.status == "up":
        return id
    has_last_state = replica.status == "down" and replica.attributes
    return f"{id} ({'before its crash' if has_last_state else replica.status})"
