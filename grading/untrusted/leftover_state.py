"""Detect leftover state in a node's process, to decide whether the process can be reused.

Before the first node starts, ``LeftoverState`` visits every object that a program's globals lead to, and
records which objects each one holds. Before each reuse, it compares them with that record. To be safe, an
object of an unknown type, such as a NumPy array or an iterator, counts as changed.
"""

from __future__ import annotations

import functools
import gc
import operator
import types
from collections.abc import Mapping
from enum import Enum
from typing import Any

from labkit.mistakes.snapshots import SCALARS, CachedFunction, References, is_in_program, is_logging
from labkit.nodes.message import canonical, is_message
from labkit.nodes.namespaces import namespaces_of
from labkit.nodes.streams import StepStream

FIXED = frozenset({
    *SCALARS, object, range, type(...), StepStream, types.UnionType, types.MemberDescriptorType,
    types.GetSetDescriptorType, types.MethodDescriptorType, types.WrapperDescriptorType,
})  # fmt: skip
"""Types that hold no state for a handler to change."""
FIXED_MODULES = frozenset({"__future__", "_abc", "dataclasses", "datetime", "fractions", "typing", "uuid"})
"""Standard modules that define only such types."""
FIXED_NAMES = frozenset({"Decimal", "Pattern", "PosixPath", "Struct", "_tuplegetter"})
"""The names of such types in other standard modules."""
_IMMUTABLE = frozenset({
    tuple, frozenset, staticmethod, classmethod, property, types.MethodType, types.MappingProxyType,
    functools.partial, operator.attrgetter, operator.itemgetter,
})  # fmt: skip
"""Types whose instances always hold the same objects, although those may be mutable."""
_DATA = frozenset({*SCALARS, *_IMMUTABLE, object, dict, list, set, types.CellType, types.SimpleNamespace})
_DATA_MODULES = frozenset({"abc", "argparse", "collections", "collections.abc", "enum", "typing"})
"""The objects of these modules, like those in ``_DATA``, have no state except the objects that they hold."""
_METHOD_WRAPPERS = (functools.cached_property, functools.partialmethod, functools.singledispatchmethod)


class LeftoverState:
    """A record of a program's global state, which is everything outside its node instances."""

    def __init__(self, names: Mapping[str, Any]) -> None:
        self._names: list[Mapping[str, Any]] = []
        self._recorded_names: list[dict[str, Any]] = []
        self._empty_names: list[Mapping[str, Any]] = []
        self._objects: list[Any] = []
        self._caches: list[Any] = []
        self._is_known = True
        waiting = [value for module in namespaces_of(names) for value in self._watch_names(module)]
        seen: dict[int, Any] = {}  # this keeps the objects alive, so that their ids stay unique
        try:
            while waiting:
                value = waiting.pop()
                if id(value) not in seen:
                    seen[id(value)] = value
                    waiting += () if _is_fixed(value) else self._watch(value)
            dicts = [one for one in self._objects if isinstance(one, dict)]
            self._references = References(self._objects, dicts)
        except Exception:
            self._is_known = False

    def nothing(self) -> bool:
        """Whether the global state is unchanged, so that a new or restarted node can reuse this process.

        This empties the program's caches, so it must not be called while a node that uses one is running.
        """
        for cached in self._caches:
            if cached.__wrapped__.results:  # a node may have modified one of these mutable results
                return False
            cached.cache_clear()
        try:
            if not self._is_known or any(self._empty_names) or not self._references.are_unchanged():
                return False
            if self._names == self._recorded_names:
                return True
            self._record_managed_names()
            return self._names == self._recorded_names
        except Exception:  # a name now refers to an object whose ``==`` raises
            return False

    def _record_managed_names(self) -> None:
        """Accept the current values of the names that Python manages."""
        for place, (now, record) in enumerate(zip(self._names, self._recorded_names, strict=True)):
            if now != record:
                managed = {name: now[name] for name in now.keys() - _plain_names(now).keys()}
                self._recorded_names[place] = managed | _plain_names(record)

    def _watch(self, value: Any) -> list[Any]:
        """Record an object's state, and return the objects that it holds. Raises TypeError if unknown."""
        if isinstance(value, type):
            bases = [base for base in value.__mro__[1:] if is_in_program(base)]
            return [type(value), *bases, *self._watch_names(vars(value))] if _is_ours(value) else []
        if isinstance(value, types.FunctionType):
            return self._watch_function(value)
        if isinstance(value, types.BuiltinFunctionType):
            return [value.__self__]  # a module, or the list in ``take = ids.pop``
        if isinstance(value, _METHOD_WRAPPERS):
            return list(filter(_is_not_a_lock, vars(value).values()))
        if isinstance(value, functools._lru_cache_wrapper) and isinstance(value.__wrapped__, CachedFunction):
            self._caches.append(value)
            return [value.__wrapped__.__wrapped__]
        if not all(map(_has_no_hidden_state, type(value).__mro__)):
            raise TypeError(f"cannot check a value of type {type(value).__name__} for leftover state")
        if isinstance(value, Enum):
            return [value.value, *self._watch_names(vars(value))]
        held = _held_by(value)
        if type(value) not in _IMMUTABLE:
            self._objects.append(value)
        return held

    def _watch_function(self, function: types.FunctionType) -> list[Any]:
        if not str(function.__globals__.get("__name__")).startswith("labkit_"):
            # A library's decorator, such as contextmanager or singledispatch, may wrap the program's code.
            wrapped = [vars(function).get("__wrapped__"), *vars(function).get("registry", {}).values()]
            return [one for one in wrapped if isinstance(one, types.FunctionType)]
        kept = [function.__defaults__, function.__kwdefaults__, vars(function).get("__wrapped__")]
        return [*kept, *(function.__closure__ or ()), *self._watch_names(vars(function))]

    def _watch_names(self, names: Mapping[str, Any]) -> list[Any]:
        """Record a namespace, and return its values. Of a special method, only the defaults are returned."""
        if not names:  # as for most functions
            self._empty_names.append(names)
            return []
        self._names.append(names)
        self._recorded_names.append(dict(names))
        functions = [one for one in names.values() if isinstance(one, types.FunctionType)]
        defaults = [one for function in functions for one in (function.__defaults__, function.__kwdefaults__)]
        return [*_plain_names(names).values(), *defaults]


def _held_by(value: Any) -> list[Any]:
    """Return the objects that `value` refers to directly."""
    attributes = getattr(value, "__dict__", None)  # Python creates this dict on first use, so get it first
    keys = list(value) if isinstance(value, dict) else []  # the garbage collector skips string keys
    return [attributes, *keys, *gc.get_referents(value)]


def _is_ours(thing: Any) -> bool:
    """Whether a class comes from labkit or the loaded program, rather than another library."""
    return str(thing.__module__).startswith("labkit")


def _plain_names(holder: Mapping[str, Any]) -> dict[str, Any]:
    """Copy `holder` without the names that Python manages, such as ``__init__`` and an Enum's caches.

    A message class replaces ``__init__`` on first use, and a Flag remembers its combinations.
    """
    return {n: value for n, value in holder.items() if not (len(n) > 2 and n[0] == n[-1] == "_")}


def _is_fixed(value: Any) -> bool:
    kind = type(value)
    if kind is types.FunctionType or kind is type:  # the commonest cases
        return False
    if kind in FIXED or isinstance(value, types.ModuleType | types.GenericAlias):
        return True
    if value is canonical or is_message(value):
        return True
    if isinstance(value, type):
        return False
    if isinstance(value, functools._lru_cache_wrapper):  # the lab's and the kit's caches hold no node state
        return not isinstance(value.__wrapped__, CachedFunction) and _is_ours(value)
    if _is_ours(kind):
        return is_logging(value)
    is_named = kind.__name__ in FIXED_NAMES or kind.__module__ in FIXED_MODULES
    return is_named or isinstance(value, Enum) or is_logging(value)


def _has_no_hidden_state(kind: type) -> bool:
    is_data = kind.__module__ in _DATA_MODULES and not hasattr(kind, "__next__")
    return is_data or kind in _DATA or _is_ours(kind)


def _is_not_a_lock(value: Any) -> bool:
    """Before Python 3.12, a ``cached_property`` holds a lock."""
    return type(value).__module__ != "_thread"


# Released names.
Remains = LeftoverState
