"""Comparable snapshots of arbitrary objects, for detecting that something has modified them.

``mistakes.shared`` uses them to find the globals that a learner's program changes during a check.
``CachedFunction`` uses them to watch the results of a cached function.

>>> votes = {"n1": []}
>>> before = snapshot(votes)
>>> votes["n1"].append("n2")
>>> snapshot(votes) == before
False

A deep copy would not do: generators cannot be copied, and most objects do not equal their copies.
"""

import gc
import operator
from array import array
from collections import OrderedDict, deque
from collections.abc import Callable
from contextlib import suppress
from enum import Enum
from functools import partial, update_wrapper
from itertools import chain, count
from math import inf
from random import Random
from types import (
    BuiltinMethodType,
    CellType,
    GeneratorType,
    MappingProxyType,
    MethodType,
    MethodWrapperType,
    SimpleNamespace,
)
from typing import Any, Generic

from labkit.nodes.inspection.tracebacks import is_library
from labkit.nodes.plain_data.plain import is_message
from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.interpreter.object_groups import Visited, by_type

SCALARS = frozenset({type(None), bool, int, float, complex, str, bytes})
_COLLECTIONS = frozenset({list, set, deque, frozenset})
_SIZED = frozenset({*_COLLECTIONS, tuple, dict, FrozenDict})
_BOUND_METHODS = (MethodType, BuiltinMethodType, MethodWrapperType)
_WRAPPERS = (MappingProxyType, CellType, partial, enumerate, filter, map, zip)
_DATA_MODULES = frozenset({"_thread", "argparse", "collections", "queue", "types", "weakref"})
"""The standard modules whose objects keep a program's data in their attributes."""
RESULTS_MAX = 1_000
"""The number of mutable results that are watched for each cached function."""


def snapshot(value: Any, items_max: float = inf) -> list[Any]:
    """Return a list that equals a later snapshot of `value` unless the value has been modified.

    The list covers everything that the value holds, at any depth. Objects of one type are handled together,
    such as all values of a dict, and then all their items, so that a large table needs no loop in Python.
    Classes, functions, loggers and the objects of other libraries are only compared by identity.
    Collections with more than `items_max` items in all are only compared by their lengths.
    """
    entries: list[Any] = []
    visited = Visited()
    batches = [[value]]
    while batches:
        batch = batches.pop()
        kinds = set(map(type, batch))
        kind = type(batch[0]) if len(kinds) == 1 else None
        if kinds <= SCALARS or (kind and (is_message(batch[0]) or issubclass(kind, Enum))):
            entries.append(batch)
        elif kind is None:
            entries.append(list(map(type, batch)))
            batches += by_type(batch).values()
        elif items_max < inf and kind in _SIZED and sum(map(len, batch)) > items_max:
            entries.append(list(map(len, batch)))
        else:
            identities = list(map(id, batch))
            shape, parts = _contents_of_all(visited.add_new(batch, identities))
            entries += [identities, shape]
            batches.append(parts)
    return entries


def _contents_of_all(objects: list[Any]) -> tuple[list[Any], list[Any]]:
    """For objects of one type, return their shapes, such as lengths and names, and all that they hold."""
    if not objects:
        return [], []
    kind = type(objects[0])
    if kind in _COLLECTIONS or (issubclass(kind, tuple) and not kind.__dictoffset__):
        return list(map(len, objects)), list(chain.from_iterable(objects))
    if _is_record(objects[0]):
        if not kind.__dictoffset__:
            return [], gc.get_referents(*objects)  # the values of each one's slots, and then its class
        objects = list(map(vars, objects))
    elif kind is not dict and kind is not FrozenDict:
        own_states, parts = zip(*map(_contents, objects), strict=True)
        return [*own_states, *map(len, parts)], list(chain.from_iterable(parts))

    lengths = list(map(len, objects))
    keys = list(chain.from_iterable(objects))
    values = list(chain.from_iterable(map(type(objects[0]).values, objects)))
    return (lengths + keys, values) if SCALARS.issuperset(map(type, keys)) else (lengths, keys + values)


def _is_record(value: Any) -> bool:
    """Whether `value` is a program's object whose data is either all in slots, or all in its ``__dict__``."""
    kind = type(value)
    classes = [cls for cls in kind.__mro__ if cls not in (object, Generic)]
    if not classes or any(is_library(cls.__module__) for cls in classes):
        return kind is SimpleNamespace
    members = {type(member).__name__ for cls in classes for member in vars(cls).values()}
    has_both = kind.__dictoffset__ and "member_descriptor" in members
    return not has_both and "cached_property" not in members and not is_logging(value)


def _contents(value: Any) -> tuple[Any, list[Any]]:
    """Return an object's own state, such as an iterator's position, and the objects that it holds."""
    kind = type(value)
    if isinstance(value, dict):
        keys = OrderedDict.keys(value) if isinstance(value, OrderedDict) else dict.keys(value)
        return None, [*keys, *dict.values(value), *_attributes(value)]
    if isinstance(value, tuple | list | set | frozenset | deque | bytearray | array):
        return None, [*value, *_attributes(value)]
    if kind is GeneratorType:
        frame = value.gi_frame
        if frame is None:  # the generator has finished
            return None, []
        return frame.f_lasti, list(frame.f_locals.values())  # where it is suspended, and its variables
    if isinstance(value, Random) and vars(value).get("is_shared_sequence"):
        return value.getstate(), []
    if kind in _BOUND_METHODS:
        return None, [value.__self__]
    if kind in _WRAPPERS or kind.__module__ == "itertools":
        position = repr(value) if kind is count else None  # only its repr reveals a counter's position
        return position, gc.get_referents(value)
    if kind.__module__ == "builtins" and hasattr(kind, "__length_hint__"):  # an iterator
        with suppress(OverflowError):
            return operator.length_hint(value), []
    return None, _attributes(value)


def _attributes(value: Any) -> list[Any]:
    """Return the names and values of the attributes of an object that may hold a program's data."""
    kind = type(value)
    may_hold_data = is_in_program(kind) or kind.__module__ in _DATA_MODULES or not is_library(kind.__module__)
    if not may_hold_data or is_logging(value) or isinstance(value, type):
        return []
    with suppress(Exception):  # reading a learner's object may raise anything
        names_and_values = []
        for table in _attribute_tables(value):
            for name, attribute in table.items():
                if not _is_cached_property(kind, name):
                    names_and_values += [name, attribute]
        return names_and_values
    return []


def _attribute_tables(value: Any) -> list[dict[str, Any]]:
    """Return an object's ``__dict__`` and a dict of its slots, except those that are missing or empty."""
    state: Any = object.__getstate__(value) if hasattr(type(value), "__slots__") else vars(value)
    tables = state if isinstance(state, tuple) else [state]
    return [table for table in tables if table]


def _is_cached_property(kind: type, name: str) -> bool:
    return type(getattr(kind, name, None)).__name__ == "cached_property"


def is_in_program(thing: Any) -> bool:
    """Whether a class or function is defined in a loaded program, or in the code that the lab provides."""
    return str(thing.__module__).startswith("labkit_")


def is_logging(value: object) -> bool:
    """Whether `value` is a logger, a log handler or another object of the ``logging`` package."""
    return any(str(kind.__module__).partition(".")[0] == "logging" for kind in type(value).__mro__)


class CachedFunction:
    """A function under ``functools.lru_cache``. It remembers its mutable results, which callers share.

    If a cached function returns a list, every node gets the same list, so none may modify it.
    ``loading.environment.substitutes`` puts this wrapper between the cache and the learner's function.
    """

    __wrapped__: Callable[..., Any]

    def __init__(self, function: Callable[..., Any]) -> None:
        update_wrapper(self, function)
        self.results: list[tuple[Any, list[Any]]] = []  # each result with its snapshot

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        result = self.__wrapped__(*args, **kwargs)
        if type(result) not in SCALARS and len(self.results) < RESULTS_MAX:
            # If an argument is an object such as a node, only the callers that have it can get this result.
            owner_types = (type(arg) for arg in args if not (is_message(arg) or isinstance(arg, Enum)))
            if not any(map(is_in_program, owner_types)):
                self.results.append((result, snapshot(result)))
        return result

    def take_modified(self) -> bool:
        """Whether a result has been modified since it was cached, or since the last call of this method."""
        old_snapshots = [old_snapshot for _, old_snapshot in self.results]
        self.results[:] = [(result, snapshot(result)) for result, _ in self.results]
        new_snapshots = [new_snapshot for _, new_snapshot in self.results]
        return old_snapshots != new_snapshots
