"""Detect whether a student's node has changed its program's global state.

Forking is slow, so the grader runs one node after another in the same process. That is only correct if the
earlier node has left nothing behind, in a global, a class attribute, a closure or a default argument:

>>> program_globals = {"seen": []}
>>> state = LeftoverState(program_globals)
>>> state.prepare_reuse()
True
>>> program_globals["seen"].append("n1")
>>> state.prepare_reuse()
False

To be safe, an object that cannot be inspected, such as a NumPy array or an iterator, counts as changed.
"""

from __future__ import annotations

import functools
import gc
import types
from collections.abc import Mapping
from enum import Enum
from typing import Any

from grading.untrusted.leftover_types import FIXED as FIXED
from grading.untrusted.leftover_types import (
    IMMUTABLE_CONTAINERS,
    is_from_kit_or_program,
    is_inspectable,
    is_stateless,
)
from labkit.mistakes.snapshots import CachedFunction, References, is_in_program
from labkit.nodes.namespaces import namespaces_of

_METHOD_WRAPPERS = (functools.cached_property, functools.partialmethod, functools.singledispatchmethod)
_PROGRAM_MODULE_PREFIX = "labkit_"
"""The start of the name of each module that labkit creates to load a program."""


class LeftoverState:
    """A record of a program's global state, which is everything outside its node instances."""

    def __init__(self, names: Mapping[str, Any]) -> None:
        """Record everything that is reachable from `names`, the program's globals."""
        self._namespaces = _NamespaceCopies()
        self._mutable_objects: list[Any] = []
        self._cached_functions: list[Any] = []  # the program's functions under ``functools.lru_cache``
        # What each mutable object refers to, or None if some object cannot be inspected.
        self._references = self._record_reachable(names)

    def prepare_reuse(self) -> bool:
        """Empty the program's function caches, and return whether its global state is now as recorded.

        Do not call this while a node is running.
        """
        for function in self._cached_functions:
            # labkit puts a ``CachedFunction`` between the cache and the function, to collect mutable results.
            mutable_results = function.__wrapped__.results
            if mutable_results:  # a node may have modified one
                return False
            function.cache_clear()

        if self._references is None:
            return False
        try:
            if self._namespaces.any_no_longer_empty() or not self._references.are_unchanged():
                return False
            if self._namespaces.match_copies():
                return True
            self._namespaces.accept_special_names()
            return self._namespaces.match_copies()
        except Exception:  # a name now refers to an object whose ``==`` raises
            return False

    def _record_reachable(self, names: Mapping[str, Any]) -> References | None:
        """Walk the object graph. Each ``_record`` method below returns the objects to visit next."""
        unvisited = []
        for module in namespaces_of(names):
            unvisited += self._record_namespace(module)

        seen: dict[int, Any] = {}  # this keeps the objects alive, so that their ids stay unique
        try:
            while unvisited:
                value = unvisited.pop()
                if id(value) in seen:
                    continue
                seen[id(value)] = value
                if not is_stateless(value):
                    unvisited += self._record(value)
            dicts = [value for value in self._mutable_objects if isinstance(value, dict)]
            return References(self._mutable_objects, collections=dicts)
        except Exception:  # an object cannot be inspected
            return None

    def _record(self, value: Any) -> list[Any]:
        """Record an object's state. Raises TypeError if it cannot be inspected."""
        if isinstance(value, type):
            return self._record_class(value)
        if isinstance(value, types.FunctionType):
            return self._record_function(value)
        if isinstance(value, types.BuiltinFunctionType):
            return [value.__self__]  # a module, or the list in ``take = ids.pop``
        if isinstance(value, _METHOD_WRAPPERS):
            return list(filter(_is_not_a_lock, vars(value).values()))
        if isinstance(value, functools._lru_cache_wrapper) and isinstance(value.__wrapped__, CachedFunction):
            self._cached_functions.append(value)
            return [value.__wrapped__.__wrapped__]  # the student's function, inside both wrappers

        if not is_inspectable(value):
            raise TypeError(f"cannot check a value of type {type(value).__name__} for leftover state")
        if isinstance(value, Enum):
            return [value.value, *self._record_namespace(vars(value))]
        held = _held_by(value)
        if type(value) not in IMMUTABLE_CONTAINERS:
            self._mutable_objects.append(value)
        return held

    def _record_class(self, cls: type) -> list[Any]:
        bases = [base for base in cls.__mro__[1:] if is_in_program(base)]
        if not is_from_kit_or_program(cls):
            return []
        return [type(cls), *bases, *self._record_namespace(vars(cls))]

    def _record_function(self, function: types.FunctionType) -> list[Any]:
        is_from_program = str(function.__globals__.get("__name__")).startswith(_PROGRAM_MODULE_PREFIX)
        attributes = vars(function)
        if not is_from_program:
            # A library's decorator, such as contextmanager or singledispatch, may wrap the program's code.
            wrapped = [attributes.get("__wrapped__"), *attributes.get("registry", {}).values()]
            return [inner for inner in wrapped if isinstance(inner, types.FunctionType)]

        held: list[Any] = [function.__defaults__, function.__kwdefaults__, attributes.get("__wrapped__")]
        held += function.__closure__ or ()
        held += self._record_namespace(attributes)
        return held

    def _record_namespace(self, names: Mapping[str, Any]) -> list[Any]:
        self._namespaces.add(names)
        if not names:
            return []

        # Special names are not visited, but a default as in ``__init__(self, log=[])`` can hold state.
        defaults: list[Any] = []
        for value in names.values():
            if isinstance(value, types.FunctionType):
                defaults += (value.__defaults__, value.__kwdefaults__)
        return [*_ordinary_names(names).values(), *defaults]


class _NamespaceCopies:
    """Shallow copies of the namespaces of modules, classes and functions, to detect assignments to them."""

    def __init__(self) -> None:
        self._originals: list[Mapping[str, Any]] = []
        self._copies: list[dict[str, Any]] = []  # in the same order, so that one ``==`` compares them all
        self._initially_empty: list[Mapping[str, Any]] = []  # as for most functions; these need no copy

    def add(self, namespace: Mapping[str, Any]) -> None:
        if namespace:
            self._originals.append(namespace)
            self._copies.append(dict(namespace))
        else:
            self._initially_empty.append(namespace)

    def any_no_longer_empty(self) -> bool:
        return any(self._initially_empty)

    def match_copies(self) -> bool:
        return self._originals == self._copies

    def accept_special_names(self) -> None:
        """Update the special names in the copies, because those change in normal use.

        A message class replaces its ``__init__`` on first use, and a Flag remembers its combinations.
        """
        for index, current in enumerate(self._originals):
            recorded = self._copies[index]
            if current != recorded:
                special_names = current.keys() - _ordinary_names(current).keys()
                special_values = {name: current[name] for name in special_names}
                self._copies[index] = special_values | _ordinary_names(recorded)


def _held_by(value: Any) -> list[Any]:
    """Return the objects that `value` refers to directly."""
    attributes = getattr(value, "__dict__", None)  # Python creates this dict on first use, so get it first
    keys = list(value) if isinstance(value, dict) else []  # the garbage collector skips string keys
    return [attributes, *keys, *gc.get_referents(value)]


def _ordinary_names(holder: Mapping[str, Any]) -> dict[str, Any]:
    """Copy a namespace without its *special* names, such as ``__init__`` and an Enum's ``_member_map_``."""
    return {
        name: value for name, value in holder.items() if not (len(name) > 2 and name[0] == name[-1] == "_")
    }


def _is_not_a_lock(value: Any) -> bool:
    """Before Python 3.12, a ``cached_property`` holds a lock."""
    return type(value).__module__ != "_thread"


# Released names.
Remains = LeftoverState
