"""Detect leftover state in a node's process, to decide whether the process can be reused.

``LeftoverState`` takes a snapshot of a program's globals, class attributes and default arguments before the
first node starts. Before each reuse, the current state is compared with the snapshot. To be safe, anything
that cannot be compared counts as changed.
"""

from __future__ import annotations

import abc
import functools
import re
import types
import typing
from collections.abc import Iterator, Mapping
from copy import deepcopy
from dataclasses import Field, InitVar
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from typing import Any, NamedTuple

from labkit.nodes.message import canonical, is_message
from labkit.nodes.namespaces import namespaces_of
from labkit.nodes.snapshots import CachedFunction, is_in_program, is_logging, snapshot
from labkit.nodes.streams import StepStream


class _Pair(NamedTuple):
    """Exists only to obtain the type of a named tuple's field descriptors."""

    one: int


FIXED = (
    type(None), bool, int, float, str, bytes, Enum, type, property, types.ModuleType,
    types.BuiltinFunctionType, types.MemberDescriptorType, types.GetSetDescriptorType,
    types.GenericAlias, types.UnionType, typing.TypeVar, typing._Final, type(annotations),
    complex, range, re.Pattern, Decimal, Fraction, Field, InitVar, functools.cached_property, StepStream,
    type(_Pair.one), type(vars(abc.ABC)["_abc_impl"]),
)  # fmt: skip
"""Types that hold no state for a handler to change. Class attributes are checked separately."""
_METHOD_WRAPPERS = (staticmethod, classmethod)
_CONTAINERS = (dict, list, set, tuple, frozenset)


class LeftoverState:
    """A snapshot of a program's global state, which is everything outside its node instances."""

    def __init__(self, names: Mapping[str, Any]) -> None:
        modules = namespaces_of(names)
        classes = [v for module in modules for v in module.values() if isinstance(v, type) and _is_ours(v)]
        self._names = [(holder, dict(holder)) for holder in (*modules, *map(vars, classes))]
        values = [v for _, known in self._names for v in _plain_names(known).values() if not _is_the_kits(v)]
        self._caches = [value for value in values if _is_own_cache(value)]
        try:
            copied = [(part, _copy(part)) for value in values for part in _parts(value) if part is not None]
        except Exception:  # the state cannot be copied, so store an unequal pair to prevent reuse
            copied = [((), None)]
        # deepcopy returns the same object for an immutable value, which needs no comparison.
        self._parts = [(part, copy) for part, copy in copied if copy is not part]

    def nothing(self) -> bool:
        """Whether the global state is unchanged, so that a new or restarted node can reuse this process."""
        for cached in self._caches:
            if cached.__wrapped__.results:  # a node may have modified one of these mutable results
                return False
            cached.cache_clear()
        return all(part == before for part, before in self._parts) and all(
            holder == before or _plain_names(holder) == _plain_names(before) for holder, before in self._names
        )


class _Watched:
    """A read-only object whose contents may be mutable. It is compared through a snapshot."""

    def __init__(self, value: Any) -> None:
        self._value = value

    def __deepcopy__(self, _memo: Any) -> list[Any]:
        return snapshot(self._value)

    def __eq__(self, before: object) -> bool:
        return snapshot(self._value) == before

    __hash__ = None  # type: ignore[assignment]


def _copy(part: Any) -> Any:
    """Return a deep copy, with a fast path for the commonest case: a function's empty ``__dict__``."""
    return {} if type(part) is dict and not part else deepcopy(part)


def _is_ours(thing: Any) -> bool:
    """Whether a class or function comes from labkit or the loaded program, rather than another library."""
    return str(thing.__module__).startswith("labkit")


def _is_the_kits(value: Any) -> bool:
    """Whether `value` is a labkit function, such as an exercise stub. Such functions hold no node state."""
    if isinstance(value, types.FunctionType):
        return str(value.__module__).startswith("labkit.")
    return isinstance(value, types.MethodType) and (value is canonical or _is_the_kits(value.__func__))


def _plain_names(holder: Mapping[str, Any]) -> dict[str, Any]:
    """Copy `holder` without its dunder names, because a message class replaces ``__init__`` on first use."""
    return {n: value for n, value in holder.items() if not (n.startswith("__") and n.endswith("__"))}


def _parts(value: Any) -> Iterator[Any]:
    """Yield the parts of a value that can be mutated in place. Raises TypeError for an unknown type."""
    if isinstance(value, _METHOD_WRAPPERS):
        value = value.__func__
    if _is_own_cache(value):
        value = value.__wrapped__.__wrapped__
    if isinstance(value, _CONTAINERS):
        yield value
    elif isinstance(value, FIXED) or is_message(value) or _is_given_cache(value) or is_logging(value):
        return
    elif isinstance(value, types.MappingProxyType) or _is_frozen_dataclass(value):
        yield _Watched(value)
    elif isinstance(value, types.FunctionType):
        if _is_ours(value):
            yield from (vars(value), value.__defaults__, value.__kwdefaults__)
            for cell in value.__closure__ or ():
                yield from _of_cell(cell.cell_contents)
    else:
        raise TypeError(f"cannot check a value of type {type(value).__name__} for leftover state")


def _of_cell(content: Any) -> Iterator[Any]:
    """Yield the mutable parts of a closure variable.

    Classes and functions are allowed, because ``super()`` and decorators capture them. Any other value raises
    TypeError, which prevents reuse of the process.
    """
    if not isinstance(content, type | types.FunctionType):
        raise TypeError("cannot check a closure variable for leftover state")
    yield from _parts(content)


def _is_frozen_dataclass(value: Any) -> bool:
    return is_in_program(type(value)) and getattr(
        getattr(value, "__dataclass_params__", None), "frozen", False
    )


def _is_own_cache(value: Any) -> bool:
    return isinstance(value, functools._lru_cache_wrapper) and isinstance(value.__wrapped__, CachedFunction)


def _is_given_cache(value: Any) -> bool:
    is_cache = isinstance(value, functools._lru_cache_wrapper)
    return is_cache and value.__module__.startswith("labkit_given")


# Released names.
Remains = LeftoverState
