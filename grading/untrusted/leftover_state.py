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

The baseline for this comparison comes from a walk of the object graph. For ``def vote(seen=[]): ...``, it
goes from the globals to the function, its defaults and the list. It meets three kinds of object:

- A *stateless* object, such as a number or a compiled regex, can be ignored.
- An *inspectable* object, such as a list, changes only by referring to other objects, which can be detected.
- Any other object, such as a NumPy array or an iterator, can change invisibly. It counts as changed.

>>> [is_stateless(value) for value in (3, [], iter([]))]
[True, False, False]
>>> [is_inspectable(value) for value in ([], iter([]))]
[True, False]
"""

import functools
import gc
import operator
import types
from collections.abc import Mapping
from enum import Enum
from typing import Any, NamedTuple

from labkit.loading.mistakes.references import References
from labkit.loading.mistakes.snapshots import SCALARS, CachedFunction, is_in_program, is_logging
from labkit.nodes.capture.print_capture import StepStream
from labkit.nodes.message import canonical
from labkit.nodes.plain_data.plain import is_message
from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.interpreter.namespaces import namespaces_of

# -- Classifying objects ---------------------------------------------------------------------------

STATELESS_TYPES = frozenset({
    *SCALARS, object, range, type(...), StepStream, types.UnionType, types.MemberDescriptorType,
    types.GetSetDescriptorType, types.MethodDescriptorType, types.WrapperDescriptorType,
})  # fmt: skip
STATELESS_MODULES = frozenset(
    {"__future__", "_abc", "dataclasses", "datetime", "fractions", "typing", "uuid"}
)
"""Standard modules that define only stateless types."""
STATELESS_TYPE_NAMES = frozenset({"Decimal", "Pattern", "PosixPath", "Struct", "_tuplegetter"})
"""The names of stateless types in other standard modules."""
IMMUTABLE_CONTAINERS = frozenset({
    tuple, frozenset, staticmethod, classmethod, property, types.MethodType, types.MappingProxyType,
    FrozenDict, functools.partial, operator.attrgetter, operator.itemgetter,
})  # fmt: skip
"""Types whose instances always hold the same objects, although those may be mutable."""
_INSPECTABLE_TYPES = frozenset(
    {*SCALARS, *IMMUTABLE_CONTAINERS, object, dict, list, set, types.CellType, types.SimpleNamespace}
)
_INSPECTABLE_MODULES = frozenset({"abc", "argparse", "collections", "collections.abc", "enum", "typing"})
"""Standard modules whose classes are inspectable, except for their iterators."""


def is_stateless(value: Any) -> bool:
    """Whether a value is assumed to carry no state from one of the student's nodes to the next."""
    kind = type(value)
    if kind is types.FunctionType or kind is type:  # the commonest cases
        return False
    if kind in STATELESS_TYPES or isinstance(value, types.ModuleType | types.GenericAlias):
        return True
    if value is canonical or is_message(value):  # labkit's JSON encoder, or an immutable message
        return True
    if isinstance(value, type):
        return False
    if isinstance(value, functools._lru_cache_wrapper):
        return _is_provided_cache(value)
    return _is_stateless_library_object(value) or is_logging(value)


def _is_provided_cache(function: Any) -> bool:
    """Whether an ``lru_cache`` belongs to labkit or to the lab, whose caches hold no node state."""
    belongs_to_student = isinstance(function.__wrapped__, CachedFunction)  # the loader adds this wrapper
    return not belongs_to_student and is_from_kit_or_program(function)


def _is_stateless_library_object(value: Any) -> bool:
    """Whether a value is, for example, a date, a compiled regex, or a member of a library's Enum."""
    kind = type(value)
    if is_from_kit_or_program(kind):
        return False
    is_listed = kind.__name__ in STATELESS_TYPE_NAMES or kind.__module__ in STATELESS_MODULES
    return is_listed or isinstance(value, Enum)


def is_inspectable(value: Any) -> bool:
    """Whether a value's whole state consists of its references to other objects."""
    return all(map(_has_no_hidden_state, type(value).__mro__))


def _has_no_hidden_state(kind: type) -> bool:
    """Whether the state that this class adds to an instance consists only of the objects that it holds."""
    is_data = kind.__module__ in _INSPECTABLE_MODULES and not hasattr(kind, "__next__")
    return is_data or kind in _INSPECTABLE_TYPES or is_from_kit_or_program(kind)


def is_from_kit_or_program(definition: Any) -> bool:
    """Whether a class or function comes from labkit, or from the program, whose modules are ``labkit_*``."""
    return str(definition.__module__).startswith("labkit")


# -- Comparing with the baseline -------------------------------------------------------------------


class LeftoverState:
    """A record of a program's global state, which is everything outside its node instances."""

    def __init__(self, names: Mapping[str, Any]) -> None:
        """Record everything that is reachable from `names`, the program's globals."""
        self._baseline = record_baseline(names)

    def prepare_reuse(self) -> bool:
        """Empty the program's function caches, and return whether its global state is now as recorded.

        Do not call this while a node is running.
        """
        return self._clear_caches() and self._is_unchanged()

    def _clear_caches(self) -> bool:
        """Empty the caches. Stop and return False at one whose result a node may have modified."""
        for function in self._baseline.cached_functions:
            # labkit puts a ``CachedFunction`` between the cache and the function, to collect mutable results.
            mutable_results = function.__wrapped__.results
            if mutable_results:
                return False
            function.cache_clear()
        return True

    def _is_unchanged(self) -> bool:
        references = self._baseline.references
        if references is None:  # some object cannot be inspected
            return False
        try:
            return references.are_unchanged() and self._baseline.namespaces.are_unchanged()
        except Exception:  # a name now refers to an object whose ``==`` raises
            return False


# -- Recording the baseline ------------------------------------------------------------------------

_METHOD_WRAPPERS = (functools.cached_property, functools.partialmethod, functools.singledispatchmethod)
_PROGRAM_MODULE_PREFIX = "labkit_"
"""The start of the name of each module that labkit creates to load a program."""


class GlobalStateBaseline(NamedTuple):
    """A program's global state before any node has run."""

    namespaces: NamespaceCopies
    references: References | None
    """The contents of each mutable object, or None if some object cannot be inspected."""
    cached_functions: list[Any]
    """The program's functions under ``functools.lru_cache``."""


def record_baseline(names: Mapping[str, Any]) -> GlobalStateBaseline:
    """Record everything that is reachable from `names`, the program's globals."""
    walker = _ObjectGraphWalker()
    references = walker.walk(names)
    return GlobalStateBaseline(walker.namespaces, references, walker.cached_functions)


class _ObjectGraphWalker:
    def __init__(self) -> None:
        self.namespaces = NamespaceCopies()
        self._mutable_objects: list[Any] = []
        self.cached_functions: list[Any] = []

    def walk(self, names: Mapping[str, Any]) -> References | None:
        """Walk the object graph. Each ``_record`` method below returns the objects to visit next."""
        unvisited = []
        for module in namespaces_of(names):
            unvisited += self._record_namespace(module)

        seen: dict[int, Any] = {}  # this keeps the objects alive, so that their ids stay unique
        try:
            while unvisited:
                value = unvisited.pop()
                kind = type(value)
                if kind in SCALARS or id(value) in seen:
                    continue
                seen[id(value)] = value
                if kind is tuple:  # a shortcut for large tables
                    unvisited += value
                elif not is_stateless(value):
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
            return list(vars(value).values())
        if isinstance(value, functools._lru_cache_wrapper) and isinstance(value.__wrapped__, CachedFunction):
            self.cached_functions.append(value)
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
        self.namespaces.add(names)
        if not names:
            return []

        # Special names are not visited, but a default as in ``__init__(self, log=[])`` can hold state.
        defaults: list[Any] = []
        for value in names.values():
            if isinstance(value, types.FunctionType):
                defaults += (value.__defaults__, value.__kwdefaults__)
        return [*ordinary_names(names).values(), *defaults]


def _held_by(value: Any) -> list[Any]:
    """Return the objects that `value` refers to directly."""
    attributes = getattr(value, "__dict__", None)  # Python creates this dict on first use, so get it first
    keys = list(value) if isinstance(value, dict) else []  # the garbage collector skips string keys
    return [attributes, *keys, *gc.get_referents(value)]


class NamespaceCopies:
    """Shallow copies of the namespaces of modules, classes and functions, to detect assignments to them.

    >>> program_globals = {"count": 0}
    >>> copies = NamespaceCopies()
    >>> copies.add(program_globals)
    >>> program_globals["count"] = 1
    >>> copies.are_unchanged()
    False
    """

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

    def are_unchanged(self) -> bool:
        """Whether all namespaces equal their copies, apart from special names such as ``__init__``."""
        if any(self._initially_empty):
            return False
        if self._originals == self._copies:
            return True
        self._accept_special_names()
        return self._originals == self._copies

    def _accept_special_names(self) -> None:
        """Update the special names in the copies, because those change in normal use.

        A message class replaces its ``__init__`` on first use, and a Flag remembers its combinations.
        """
        for index, current in enumerate(self._originals):
            recorded = self._copies[index]
            if current != recorded:
                special_names = current.keys() - ordinary_names(current).keys()
                special_values = {name: current[name] for name in special_names}
                self._copies[index] = special_values | ordinary_names(recorded)


def ordinary_names(holder: Mapping[str, Any]) -> dict[str, Any]:
    """Copy a namespace without its *special* names, such as ``__init__`` and an Enum's ``_member_map_``."""
    return {
        name: value for name, value in holder.items() if not (len(name) > 2 and name[0] == name[-1] == "_")
    }
