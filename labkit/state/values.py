"""Typed snapshots of arbitrary values.

A snapshot is a deep copy made of dicts, lists, tuples, sets and immutable values, such as messages. An object
becomes an ``Instance``, and anything else becomes ``Text``.
"""

from __future__ import annotations

import re
from collections import OrderedDict, deque
from collections.abc import Callable, Iterator, Mapping
from enum import Enum
from functools import lru_cache
from random import Random
from types import MemberDescriptorType, ModuleType
from typing import Any, NamedTuple

Path = tuple[Any, ...]
"""A field name, followed by keys, positions or further field names."""

DEPTH_MAX = 30
SCALARS = frozenset({type(None), bool, int, float, str, bytes})
_CONTAINERS = frozenset({dict, list, tuple, set})
_LIBRARIES = frozenset({"builtins", "fractions", "decimal", "datetime", "pathlib", "uuid", "numpy"})
"""The packages whose objects are shown by their ``repr``, rather than by their fields."""
_ADDRESS = re.compile(r" at 0x[0-9a-fA-F]+")


class Text(str):
    """A value that is known only as text, such as a function. It is displayed without quotes."""

    def __repr__(self) -> str:
        return str(self)


class _Missing:
    def __repr__(self) -> str:
        return "(not set)"


MISSING: Any = _Missing()
OMITTED = Text("…")


class Instance(dict[str, Any]):
    """A snapshot of an object: its fields by name. `private` names those that are internal to given code."""

    def __init__(self, fields: Any = (), class_name: str = "", private: frozenset[str] = frozenset()) -> None:
        super().__init__(fields)
        self.class_name, self.private = class_name, private

    def __repr__(self) -> str:
        return f"{self.class_name}({', '.join(f'{name}={value!r}' for name, value in public(self).items())})"


class Rules(NamedTuple):
    """The classes that a snapshot only names, those that it need not copy, and their private fields."""

    opaque: tuple[type, ...] = ()
    immutable: tuple[type, ...] = ()
    private_names: Callable[[type], frozenset[str]] = lambda _cls: frozenset()


def is_message(value: object) -> bool:
    """Whether `value` is an instance of a class decorated with ``@message``."""
    return hasattr(type(value), "__message_fields__")


def public(fields: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the fields of an ``Instance`` without the private ones, and any other mapping unchanged."""
    if isinstance(fields, Instance) and fields.private:
        return {name: value for name, value in fields.items() if name not in fields.private}
    return fields


def fields_of(value: Any) -> Mapping[str, Any]:
    """Return the fields of a message, a named tuple or an ``Instance``. Other values have none."""
    if isinstance(value, Instance):
        return public(value)
    if is_message(value):
        return {name: getattr(value, name) for name in value.__message_fields__}
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return dict(zip(value._fields, value, strict=True))
    return {}


def entries(value: Any, first: int = 0) -> Mapping[Any, Any]:
    """Return the parts of a value by key, by field name, or by position, counted from `first`."""
    if isinstance(value, dict):
        return value
    if isinstance(value, list | tuple):
        return dict(enumerate(value, first))
    return fields_of(value)


def lookup(value: Any, path: Path) -> Any:
    """Return the part of `value` at `path`, or MISSING. Looking up a set's member returns that member."""
    for key in path:
        if isinstance(value, list | tuple):
            value = value[key] if isinstance(key, int) and -len(value) <= key < len(value) else MISSING
        elif isinstance(value, set | frozenset):
            value = key if key in value else MISSING
        else:
            value = entries(value).get(key, MISSING)
    return value


def is_private(value: Any, path: Path) -> bool:
    """Whether `path` leads through a private field of given code."""
    for key in path:
        if isinstance(value, Instance) and key in value.private:
            return True
        value = lookup(value, (key,))
    return False


def is_same(one: Any, other: Any) -> bool:
    """Like ``==``, but NaN equals NaN, and an ``__eq__`` that raises means "different"."""
    if one is other or (type(one) is type(other) is float and repr(one) == repr(other)):
        return True
    try:
        return (one == other) is True
    except Exception:
        return False


def as_text(value: Any) -> Text:
    """Return an object's ``repr`` without memory addresses, or its class name if it has no usable one."""
    if isinstance(value, type):  # its repr names its module, whose name differs each time that it loads
        return Text(value.__name__)
    repr_method: object = type(value).__repr__
    try:
        if repr_method is not object.__repr__:
            return Text(_ADDRESS.sub("", repr(value)))
    except Exception as error:
        return Text(f"<{type(value).__name__}: repr raised {type(error).__name__}>")
    return Text(f"<{type(value).__name__}>")


def snapshot(value: Any, previous: Any = MISSING, rules: Rules | None = None) -> Any:
    """Return a deep copy of `value` that shares its unchanged parts with the `previous` snapshot."""
    return _Copier(rules or Rules()).copy(value, previous, 0)


class _Copier:
    """Takes one snapshot. Each object is copied once, and a reference to an enclosing one is omitted."""

    def __init__(self, rules: Rules) -> None:
        self._rules = rules
        self._immutable = (Enum, Text, *rules.immutable)
        self._copies: dict[int, tuple[Any, Any]] = {}  # holding an original keeps its id unique

    def copy(self, value: Any, previous: Any, depth: int) -> Any:
        kind: type = type(value)
        if kind in SCALARS or is_message(value) or issubclass(kind, self._immutable):
            return value
        if kind in _CONTAINERS and _is_unchanged(value, previous):
            return previous
        if depth > DEPTH_MAX:
            return OMITTED
        if id(value) not in self._copies:
            self._copies[id(value)] = value, OMITTED
            try:
                self._copies[id(value)] = value, self._new_copy(value, previous, depth + 1)
            except Exception:  # a learner's container or property may raise
                self._copies[id(value)] = value, Text(f"<{kind.__name__} that cannot be shown>")
        return self._copies[id(value)][1]

    def _new_copy(self, value: Any, previous: Any, depth: int) -> Any:
        if isinstance(value, Instance):
            made = Instance(self._items(value, previous, depth), value.class_name, value.private)
            is_unchanged = _is_unchanged(made, previous) and made.class_name == previous.class_name
            return previous if is_unchanged else made
        if isinstance(value, dict):
            return self._items(value, previous, depth)
        if isinstance(value, set | frozenset):
            return set(value) if isinstance(value, set) else value
        if isinstance(value, list | deque):
            return self._sequence(list(value), previous, depth)
        if isinstance(value, tuple):
            return getattr(value, "_make", tuple)(self._sequence(list(value), previous, depth))
        if isinstance(value, bytearray):
            return bytes(value)
        return self._object(value, previous, depth)

    def _items(self, value: dict[Any, Any], previous: Any, depth: int) -> dict[Any, Any]:
        old = previous if isinstance(previous, dict) else {}
        is_standard = type(value) in (dict, OrderedDict)  # reading a subclass, such as a cache, may change it
        items = dict(value if is_standard else dict.items(value))
        for key, item in items.items():
            # A snapshot shares only immutable values with the original, so an identical one needs no copy.
            if type(item) not in SCALARS and item is not (before := old.get(key, MISSING)):
                items[key] = self.copy(item, before, depth)
        return items

    def _sequence(self, items: list[Any], previous: Any, depth: int) -> list[Any]:
        old = list(previous) if isinstance(previous, list | tuple) else []
        if is_same(items[: len(old)], old):  # fast path: items were only appended
            return old + [self.copy(item, MISSING, depth) for item in items[len(old) :]]
        old += [MISSING] * (len(items) - len(old))
        return [self.copy(item, before, depth) for item, before in zip(items, old, strict=False)]

    def _object(self, value: Any, previous: Any, depth: int) -> Any:
        kind: type = type(value)
        if callable(value) or isinstance(value, (Random, Iterator, ModuleType, *self._rules.opaque)):
            return Text(f"<{getattr(value, '__name__', kind.__name__)}>")
        slots = {name: getattr(value, name) for name in _slots(kind) if hasattr(value, name)}
        fields = slots | getattr(value, "__dict__", {})
        if not fields or kind.__module__.partition(".")[0] in _LIBRARIES:
            return as_text(value)
        live = Instance(fields, kind.__name__, self._rules.private_names(kind))
        return self._new_copy(live, previous, depth)


def _is_unchanged(value: Any, previous: Any) -> bool:
    """Whether a container equals its previous snapshot. The order of a dict counts."""
    is_equal = type(value) is type(previous) and is_same(value, previous)
    return is_equal and (not isinstance(value, dict) or list(value) == list(previous))


@lru_cache(maxsize=256)
def _slots(kind: type) -> tuple[str, ...]:
    members = (item for base in kind.__mro__ for item in vars(base).items())
    return tuple(name for name, one in members if isinstance(one, MemberDescriptorType) and name[:2] != "__")
