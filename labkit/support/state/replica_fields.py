"""List the fields that a comparison of replicas shows, each with a layout: VALUE, TABLE or LOG.

Fields that a node does not declare are found in its state, and their layouts are guessed. A value in stable
storage is listed only if it differs from the attribute:

>>> replica = Replica(attributes={"term": 3, "votes": {"n2": True}}, storage={"term": 2})
>>> [(field.name, field.kind) for field in undeclared_fields({"n1": replica}, declared={})]
[('term', 'value'), ('votes', 'table'), ('saved term', 'value')]
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from labkit.support.state.declaration import LOG, TABLE, VALUE, Field
from labkit.support.state.replica_rows import SAVED, FieldSource, Replica, conventional_first_index
from labkit.support.state.text import SHORT_MAX, fits
from labkit.support.state.values import (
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


def declared_fields(replicas: Mapping[str, Replica]) -> dict[str, Field]:
    """Return the fields that any replica declares, by name."""
    fields: dict[str, Field] = {}
    for replica in replicas.values():
        fields.update(replica.display.fields)
    return fields


def undeclared_fields(replicas: Mapping[str, Replica], declared: Mapping[str, Field]) -> Iterator[Field]:
    """Yield the undeclared attributes, and then the saved values that no attribute shows."""
    # A ``FieldSource`` identifies an attribute or a saved value. Both may have the ``name`` "term", but the
    # saved value's ``field_name`` is then "saved term".
    values: dict[FieldSource, list[Any]] = {}
    for replica in replicas.values():
        state = replica.attributes or replica.storage  # a node that is down may have only its storage
        for name, value in _flattened_attributes(state, declared):
            values.setdefault(FieldSource.parse(name), []).append(value)
        for name, saved in replica.storage.items():
            if not is_saved(state.get(name, MISSING), saved):
                values.setdefault(FieldSource(name, is_storage=True), []).append(saved)

    for source in sorted(values, key=lambda source: source.is_storage):
        if source.field_name in declared:
            continue
        if source.name in declared:  # this is "saved term", and only "term" is declared
            yield _saved_copy_of(declared[source.name])
        else:
            yield _guess_layout(source, values[source], replicas)


def _flattened_attributes(
    state: Mapping[str, Any], declared: Mapping[str, Field]
) -> Iterator[tuple[str, Any]]:
    """Yield (name, value) pairs, with each object replaced by its fields, such as "log.entries"."""
    for name, value in public(state).items():
        if isinstance(value, Extended):  # a container that also has attributes
            yield name, contents(value)
            yield from _fields_by_path(name, value.attributes)
        elif isinstance(value, Instance) or is_named_tuple(value):
            if name not in declared:
                yield from _fields_by_path(name, value)
        else:
            yield name, value


def _fields_by_path(name: str, record: Any) -> Iterator[tuple[str, Any]]:
    return ((f"{name}.{field}", part) for field, part in fields_of(record).items())


def is_saved(value: Any, saved: Any) -> bool:
    """Whether an attribute equals its saved form, in which lists are tuples and dicts are pairs."""
    if isinstance(value, dict) and isinstance(saved, tuple):
        return len(value) == len(saved) and all(pair in value.items() for pair in saved)
    return is_same(tuple(value) if isinstance(value, list) else value, saved)


def _saved_copy_of(field: Field) -> Field:
    kind = VALUE if field.is_dict else field.kind  # a dict is saved as pairs, which have no keys to align
    return field._replace(name=SAVED + field.name, label=SAVED + field.label, kind=kind)


def _guess_layout(source: FieldSource, values: Sequence[Any], replicas: Mapping[str, Replica]) -> Field:
    """Choose the layout of an undeclared field.

    A field "log" is a LOG only if a replica also has ``log_first_index``. Otherwise, positions count from 0.
    Logs and tables are assumed to be equal on all replicas (``agrees``), so their differences are marked.
    """
    name = source.field_name
    if any(conventional_first_index(source.name, replica) is not None for replica in replicas.values()):
        # 1 is only a default: ``rows_of`` uses each replica's own first index, if it has one.
        return Field(name, name, LOG, agrees=True, first_index=1, term="term")
    if any(map(_needs_columns, values)):
        return Field(name, name, TABLE, agrees=True)
    return Field(name, name)


def _needs_columns(value: Any) -> bool:
    """Whether a value should get a column for each of its entries, rather than a single cell."""
    if isinstance(value, tuple):
        return any(map(is_message, value)) or not fits(value, SHORT_MAX)
    return type(value) in (dict, list) and bool(value)


def unknown_declarations(replicas: Mapping[str, Replica]) -> list[str]:
    """Return the declared names that no replica has. They are misspelt, or not set yet."""
    fields = declared_fields(replicas)
    states = [{**replica.storage, **replica.attributes} for replica in replicas.values()]
    return [name for name, field in fields.items() if not _is_known(field, states)]


def _is_known(field: Field, states: Sequence[Mapping[str, Any]]) -> bool:
    """Whether any state has the field. "raft.log" also counts as known if ``raft`` is None in all states."""
    has_value = any(lookup(state, field.path) is not MISSING for state in states)
    return has_value or all(lookup(state, field.path[:-1]) is None for state in states)
