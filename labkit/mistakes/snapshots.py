"""Comparable snapshots of arbitrary objects, for detecting that something has modified them."""

from __future__ import annotations

import gc
import operator
from array import array
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from enum import Enum
from functools import partial, update_wrapper
from itertools import chain, count
from types import BuiltinMethodType, CellType, GeneratorType, MappingProxyType, MethodType, MethodWrapperType
from typing import Any

from labkit.nodes.plain import is_message

SCALARS = frozenset({type(None), bool, int, float, complex, str, bytes})
_BOUND = (MethodType, BuiltinMethodType, MethodWrapperType)
_WRAPPERS = (MappingProxyType, CellType, partial, enumerate, filter, map, zip)
_DATA_MODULES = frozenset({"_thread", "argparse", "collections", "queue", "types", "weakref"})
"""The standard modules whose objects keep a program's data in their attributes."""
RESULTS_MAX = 1_000
"""The number of mutable results that are watched for each cached function."""


def snapshot(value: Any) -> list[Any]:
    """Return a list that equals a later snapshot of `value` unless the value has been modified.

    Classes, functions, loggers and the objects of other libraries are only compared by identity.
    """
    found: list[Any] = []
    waiting, seen = [value], set[int]()
    while waiting:
        one = waiting.pop()
        if type(one) in SCALARS or is_message(one) or isinstance(one, Enum):
            found.append(one)
        elif id(one) not in seen:
            seen.add(id(one))
            own, parts = _contents(one)
            if SCALARS.issuperset(map(type, parts)):
                found.append((id(one), own, parts))
            else:
                found.append((id(one), own, len(parts)))
                waiting += parts
    return found


def _contents(value: Any) -> tuple[Any, list[Any]]:
    """Return an object's own state, and the objects that it holds."""
    kind = type(value)
    if isinstance(value, dict):
        return None, [*dict.keys(value), *dict.values(value), *_attributes(value)]
    if isinstance(value, tuple | list | set | frozenset | deque | bytearray | array):
        return None, [*value, *_attributes(value)]
    if kind is GeneratorType:
        frame = value.gi_frame
        return (frame.f_lasti, list(frame.f_locals.values())) if frame else (None, [])
    if kind in _BOUND:
        return None, [value.__self__]
    if kind in _WRAPPERS or kind.__module__ == "itertools":
        return repr(value) if kind is count else None, gc.get_referents(value)
    if kind.__module__ == "builtins" and hasattr(kind, "__length_hint__"):  # an iterator
        with suppress(OverflowError):
            return operator.length_hint(value), []
    return None, _attributes(value)


def _attributes(value: Any) -> list[Any]:
    """Return the names and values of the attributes of an object that may hold a program's data."""
    kind = type(value)
    if not (is_in_program(kind) or kind.__module__ in _DATA_MODULES) or is_logging(value):
        return []
    if isinstance(value, type):
        return []
    with suppress(Exception):
        state: Any = object.__getstate__(value) if hasattr(kind, "__slots__") else vars(value)
        tables = filter(None, state if isinstance(state, tuple) else [state])
        pairs = (pair for table in tables for pair in table.items() if not _is_cached(kind, pair[0]))
        return [part for pair in pairs for part in pair]
    return []


def _is_cached(kind: type, name: str) -> bool:
    return type(getattr(kind, name, None)).__name__ == "cached_property"


class References:
    """A record of what some `objects` refer to directly, and of the items of some `collections`.

    It is much cheaper to compare than snapshots, because no loop runs in Python.
    """

    def __init__(self, objects: Iterable[Any], collections: Iterable[Iterable[Any]]) -> None:
        separator = (object(),)  # without it, an item could move to the next object unnoticed
        self._objects = [part for one in objects for part in (one, separator)]
        self._collections = [part for one in collections for part in (one, separator)]
        self._before = self._current()

    def are_unchanged(self) -> bool:
        """Whether every reference still leads to the same object."""
        now = self._current()
        return len(now) == len(self._before) and all(map(operator.is_, now, self._before))

    def _current(self) -> list[Any]:
        return [*gc.get_referents(*self._objects), *chain.from_iterable(self._collections)]


def is_in_program(thing: Any) -> bool:
    """Whether a class or function is defined in a loaded program, or in the code that the lab provides."""
    return str(thing.__module__).startswith("labkit_")


def is_logging(value: object) -> bool:
    """Whether `value` is a logger, a log handler or another object of the ``logging`` package."""
    return any(str(kind.__module__).partition(".")[0] == "logging" for kind in type(value).__mro__)


class CachedFunction:
    """A function under ``functools.lru_cache``. It remembers its mutable results, which callers share."""

    __wrapped__: Callable[..., Any]

    def __init__(self, function: Callable[..., Any]) -> None:
        update_wrapper(self, function)
        self.results: list[tuple[Any, list[Any]]] = []

    def __call__(self, /, *given: Any, **named: Any) -> Any:
        result = self.__wrapped__(*given, **named)
        if type(result) not in SCALARS and len(self.results) < RESULTS_MAX:
            # The result for an object, such as a node, is not shared unless that object is.
            owners = (type(one) for one in given if not (is_message(one) or isinstance(one, Enum)))
            if not any(map(is_in_program, owners)):
                self.results.append((result, snapshot(result)))
        return result

    def take_modified(self) -> bool:
        """Whether a result has been modified since it was cached, or since the last call of this method."""
        before, self.results[:] = self.results[:], [(one, snapshot(one)) for one, _ in self.results]
        return any(old[1] != new[1] for old, new in zip(before, self.results, strict=True))
