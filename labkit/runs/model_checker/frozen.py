"""Hashable snapshots of a node's attributes, which the model checker compares, stores and restores.

``freeze`` converts lists, dicts, sets and ordinary objects to immutable values, and ``thaw`` rebuilds them:

>>> snapshot = freeze({"term": 3, "log": ["a"]}, owner=None)
>>> snapshot
(('log', _Flat(kind=<class 'list'>, parts=('a',))), ('term', 3))
>>> thaw(snapshot)
{'log': ['a'], 'term': 3}

Numbers, strings, enums and messages are kept as they are. Dict order is part of the state, because a handler
may iterate over the dict. Objects that do not support the pickle protocol are rejected. Two references to the
same mutable object are also rejected, because ``thaw`` would turn them into independent copies. The
exceptions are the node itself, its storage and its random number generator, to which any helper may refer.

The model checker does this for every handler call, so the common types have inline fast paths.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import Enum
from typing import Any, NamedTuple

from labkit.interpreter.iterators import recipe_of, restore_state
from labkit.nodes.history import Operation

_ATOMS = (type(None), bool, int, float, str, bytes, type, Operation, Enum)
_ATOM_SET = frozenset(_ATOMS)
"""The immutable types as a set. Looking up a value's exact type here is faster than ``isinstance``."""
_MUTABLE_CONTAINERS = frozenset({list, set, dict})
_new_record = tuple.__new__
"""A function that creates a named tuple twice as fast as the normal constructor."""
_OWNER = 0
"""The key of the node among the objects seen so far. No object has this address."""


class NotComparable(TypeError):
    """Raised if a node holds a value that the model checker cannot snapshot."""


class _Flat(NamedTuple):
    """The snapshot of a list, set or dict of immutable values. ``kind(parts)`` rebuilds it."""

    kind: Any
    parts: Any


class _Nested(NamedTuple):
    """The snapshot of a built-in container of the type `kind`, whose `parts` are themselves snapshots."""

    kind: Any
    parts: Any


class _Reduced(NamedTuple):
    """The snapshot of any other object: its pickle recipe, as the arguments of ``_rebuild_object``."""

    constructor: Any
    parts: tuple[Any, ...]


class _NodePart(Enum):
    """The snapshot of a reference to the node, or to an attribute that the runtime restores."""

    NODE = ""
    STORAGE = "storage"
    RANDOM = "random"

    def of(self, node: object) -> Any:
        return getattr(node, self.value, None) if self.value else node


def freeze(attributes: dict[str, Any], owner: object) -> tuple[Any, ...]:
    """Return a snapshot of the `attributes` of `owner`. Raise NotComparable for an unsupported value."""
    seen = {_OWNER: owner}  # keeps temporary objects alive, so that their ids are not reused
    frozen = []
    for name in sorted(attributes):
        value = attributes[name]
        frozen.append((name, value if type(value) in _ATOM_SET else _freeze(value, name, seen)))
    return tuple(frozen)


def thaw(frozen: Iterable[tuple[str, Any]], owner: object = None) -> dict[str, Any]:
    """Rebuild the attributes of `owner` from a snapshot made by ``freeze``."""
    attributes = {}
    for name, value in frozen:
        kind = type(value)
        if kind is _Flat:
            attributes[name] = value.kind(value.parts)
        elif kind is _Nested or kind is _Reduced or kind is _NodePart:
            attributes[name] = _thaw(value, owner)
        else:
            attributes[name] = value
    return attributes


def _freeze(value: Any, name: str, seen: dict[int, object]) -> Any:
    """Freeze a part of the attribute `name`. `seen` holds the mutable objects met so far, by address."""
    kind = type(value)
    if kind is tuple or kind is frozenset:
        if _are_immutable(value):
            return value
        return _Nested(kind, kind(_freeze_all(value, name, seen)))
    is_container = kind in _MUTABLE_CONTAINERS
    if not is_container:
        if _are_immutable((value,)):  # such as a message or an enum
            return value
        for part in _NodePart:
            if value is part.of(seen[_OWNER]):
                return part

    address = id(value)
    if address in seen:
        raise NotComparable(
            f"{name} holds a {kind.__name__} that is also referenced elsewhere. Store a copy instead."
        )
    seen[address] = value

    if not is_container:
        return _freeze_object(value, name, seen)
    if kind is dict:
        if not value or (_are_immutable(value.values()) and _are_immutable(value)):
            return _new_record(_Flat, (dict, tuple(value.items())))
        keys = _freeze_all(value, name, seen)
        values = _freeze_all(value.values(), name, seen)
        return _new_record(_Nested, (dict, tuple(zip(keys, values, strict=True))))

    immutable_type = tuple if kind is list else frozenset
    if _are_immutable(value):
        return _new_record(_Flat, (kind, immutable_type(value)))
    return _new_record(_Nested, (kind, immutable_type(_freeze_all(value, name, seen))))


def _freeze_all(values: Iterable[Any], name: str, seen: dict[int, object]) -> list[Any]:
    return [value if type(value) in _ATOM_SET else _freeze(value, name, seen) for value in values]


def _are_immutable(values: Iterable[Any]) -> bool:
    """Return whether all values are scalars, messages, or tuples and frozensets of such values."""
    for value in values:
        kind = type(value)
        if kind in _ATOM_SET:
            continue
        if kind is tuple or kind is frozenset:
            if not _are_immutable(value):
                return False
        elif kind in _MUTABLE_CONTAINERS:
            return False
        else:
            is_message = hasattr(kind, "__message_checks__")
            if not is_message and not isinstance(value, _ATOMS):
                return False
    return True


def _freeze_object(value: Any, name: str, seen: dict[int, object]) -> _Reduced:
    """Freeze any other object through ``__reduce_ex__``, the protocol that ``copy`` and ``pickle`` use."""
    try:
        constructor, arguments, state, items, pairs = recipe_of(value)
    except TypeError, ValueError:
        raise NotComparable(
            f"{name} holds a {type(value).__name__}. Use numbers, strings, tuples, lists, sets or dicts."
        ) from None

    parts = (tuple(arguments), state, list(items or ()), list(pairs or ()))
    if not callable(constructor):
        raise NotComparable(f"{name} holds {value!r}. Use numbers, strings, tuples, lists, sets or dicts.")
    return _Reduced(constructor, tuple(_freeze_all(parts, name, seen)))


def _thaw(value: Any, owner: object) -> Any:
    kind = type(value)
    if kind is _Flat:
        return value.kind(value.parts)
    if kind is _Reduced:
        return _rebuild_object(value.constructor, *[_thaw(part, owner) for part in value.parts])
    if kind is _NodePart:
        return value.of(owner)
    if kind is not _Nested:
        return value
    if value.kind is dict:
        return {_thaw(key, owner): _thaw(part, owner) for key, part in value.parts}
    return value.kind([_thaw(part, owner) for part in value.parts])


def _rebuild_object(
    constructor: Any, arguments: tuple[Any, ...], state: Any, items: list[Any], pairs: list[Any]
) -> Any:
    """Build an object from the five parts of its ``__reduce_ex__`` recipe."""
    instance = constructor(*arguments)
    if state is not None:
        restore_state(instance, state)
    for item in items:
        instance.append(item)
    for key, value in pairs:
        instance[key] = value
    return instance
