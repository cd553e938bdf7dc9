"""Detect leftover state in a node's process, to decide whether the process can be reused.

Before the first node starts, ``LeftoverState`` visits every object that a program's globals lead to, and
records which objects each one holds. Before each reuse, it compares them with that record. To be safe, an
object of an unknown type, such as a NumPy array or an iterator, counts as changed.

To *watch* an object is to record it for that comparison. A *fixed* object cannot hold a node's state, and is
not watched. The names of a loaded program's modules start with ``labkit_``.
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
        """Record everything that is reachable from `names`, the program's globals."""
        self._namespaces: list[Mapping[str, Any]] = []  # the live ones of modules, classes and functions
        self._recorded_namespaces: list[dict[str, Any]] = []  # a copy of each, in the same order
        self._empty_namespaces: list[Mapping[str, Any]] = []  # these must stay empty, so they need no copy
        self._mutable_objects: list[Any] = []
        self._caches: list[Any] = []  # the program's functions under ``functools.lru_cache``
        self._knows_all_types = True

        unvisited = []
        for module in namespaces_of(names):
            unvisited += self._watch_namespace(module)
        seen: dict[int, Any] = {}  # this keeps the objects alive, so that their ids stay unique
        try:
            while unvisited:
                value = unvisited.pop()
                if id(value) in seen:
                    continue
                seen[id(value)] = value
                if not _is_fixed(value):
                    unvisited += self._watch(value)
            dicts = [value for value in self._mutable_objects if isinstance(value, dict)]
            self._references = References(self._mutable_objects, dicts)
        except Exception:
            self._knows_all_types = False

    def nothing(self) -> bool:
        """Whether nothing is left over in the global state, so that another node can reuse this process.

        This empties the program's caches, so it must not be called while a node that uses one is running.
        """
        for cached in self._caches:
            if cached.__wrapped__.results:  # a node may have modified one of these mutable results
                return False
            cached.cache_clear()
        try:
            if (
                not self._knows_all_types
                or any(self._empty_namespaces)
                or not self._references.are_unchanged()
            ):
                return False
            if self._namespaces == self._recorded_namespaces:
                return True
            self._record_managed_names()
            return self._namespaces == self._recorded_namespaces
        except Exception:  # a name now refers to an object whose ``==`` raises
            return False

    def _record_managed_names(self) -> None:
        """Accept the current values of the names that Python manages."""
        for index, (current, recorded) in enumerate(
            zip(self._namespaces, self._recorded_namespaces, strict=True)
        ):
            if current != recorded:
                managed = {name: current[name] for name in current.keys() - _unmanaged_names(current).keys()}
                self._recorded_namespaces[index] = managed | _unmanaged_names(recorded)

    def _watch(self, value: Any) -> list[Any]:
        """Record an object's state, and return the objects that it holds. Raises TypeError if unknown."""
        if isinstance(value, type):
            return self._watch_class(value)
        if isinstance(value, types.FunctionType):
            return self._watch_function(value)
        if isinstance(value, types.BuiltinFunctionType):
            return [value.__self__]  # a module, or the list in ``take = ids.pop``
        if isinstance(value, _METHOD_WRAPPERS):
            return list(filter(_is_not_a_lock, vars(value).values()))
        if isinstance(value, functools._lru_cache_wrapper) and isinstance(value.__wrapped__, CachedFunction):
            self._caches.append(value)
            return [value.__wrapped__.__wrapped__]  # the function itself, inside the kit's CachedFunction

        if not all(map(_has_no_hidden_state, type(value).__mro__)):
            raise TypeError(f"cannot check a value of type {type(value).__name__} for leftover state")
        if isinstance(value, Enum):
            return [value.value, *self._watch_namespace(vars(value))]
        held = _held_by(value)
        if type(value) not in _IMMUTABLE:
            self._mutable_objects.append(value)
        return held

    def _watch_class(self, cls: type) -> list[Any]:
        bases = [base for base in cls.__mro__[1:] if is_in_program(base)]
        if not _is_from_kit_or_program(cls):
            return []
        return [type(cls), *bases, *self._watch_namespace(vars(cls))]

    def _watch_function(self, function: types.FunctionType) -> list[Any]:
        is_from_program = str(function.__globals__.get("__name__")).startswith("labkit_")
        attributes = vars(function)
        if not is_from_program:
            # A library's decorator, such as contextmanager or singledispatch, may wrap the program's code.
            wrapped = [attributes.get("__wrapped__"), *attributes.get("registry", {}).values()]
            return [inner for inner in wrapped if isinstance(inner, types.FunctionType)]

        held: list[Any] = [function.__defaults__, function.__kwdefaults__, attributes.get("__wrapped__")]
        held += function.__closure__ or ()
        held += self._watch_namespace(attributes)
        return held

    def _watch_namespace(self, names: Mapping[str, Any]) -> list[Any]:
        """Record a namespace, and return its values. Of a special method, only the defaults are returned."""
        if not names:  # as for most functions
            self._empty_namespaces.append(names)
            return []
        self._namespaces.append(names)
        self._recorded_namespaces.append(dict(names))

        defaults: list[Any] = []
        for value in names.values():
            if isinstance(value, types.FunctionType):
                defaults += (value.__defaults__, value.__kwdefaults__)
        return [*_unmanaged_names(names).values(), *defaults]


def _held_by(value: Any) -> list[Any]:
    """Return the objects that `value` refers to directly."""
    attributes = getattr(value, "__dict__", None)  # Python creates this dict on first use, so get it first
    keys = list(value) if isinstance(value, dict) else []  # the garbage collector skips string keys
    return [attributes, *keys, *gc.get_referents(value)]


def _is_from_kit_or_program(definition: Any) -> bool:
    """Whether a class comes from labkit or the loaded program, rather than another library."""
    return str(definition.__module__).startswith("labkit")


def _unmanaged_names(holder: Mapping[str, Any]) -> dict[str, Any]:
    """Copy `holder` without the names that Python manages, such as ``__init__`` and an Enum's caches.

    A message class replaces ``__init__`` on first use, and a Flag remembers its combinations.
    """
    return {
        name: value for name, value in holder.items() if not (len(name) > 2 and name[0] == name[-1] == "_")
    }


def _is_fixed(value: Any) -> bool:
    """Whether a value cannot hold a node's state, so that it need not be watched."""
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
        return not isinstance(value.__wrapped__, CachedFunction) and _is_from_kit_or_program(value)
    if _is_from_kit_or_program(kind):
        return is_logging(value)
    is_listed = kind.__name__ in FIXED_NAMES or kind.__module__ in FIXED_MODULES
    return is_listed or isinstance(value, Enum) or is_logging(value)


def _has_no_hidden_state(kind: type) -> bool:
    """Whether the state that this class adds to an instance consists only of the objects that it holds."""
    is_data = kind.__module__ in _DATA_MODULES and not hasattr(kind, "__next__")
    return is_data or kind in _DATA or _is_from_kit_or_program(kind)


def _is_not_a_lock(value: Any) -> bool:
    """Before Python 3.12, a ``cached_property`` holds a lock."""
    return type(value).__module__ != "_thread"


# Released names.
Remains = LeftoverState
