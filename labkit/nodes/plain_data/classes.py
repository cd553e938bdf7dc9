"""The registry of message and Enum classes, with the name that identifies each one in encoded values.

Every process loads the learner's program for itself. ``Ack(3)`` is sent as ``{"message": ["Ack", 3]}``, so
the processes must agree on which class "Ack" is. Each calls ``program_classes`` after loading. If the program
has both ``Ack`` and a nested ``Server.Ack``, the result is ``{"Ack": Ack, "Ack_2": Server.Ack}`` in every
process.

A class need not be a global. It may be nested in another class, stored in a table, or captured by a function.
``search_classes`` follows such references in an order that is the same in every process. If it reaches code
from another loaded module, such as an earlier lab's, it searches that module's globals too.
"""

import gc
import re
from collections import deque
from collections.abc import Iterable, Mapping
from enum import Enum
from functools import cache, partial
from itertools import chain
from types import FunctionType, MappingProxyType, ModuleType, SimpleNamespace
from typing import Any, NamedTuple
from weakref import ref

from labkit.support.interpreter.code_objects import names_in
from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.interpreter.lazy_imports import PLACEHOLDER, resolved
from labkit.support.interpreter.namespaces import namespaces_of

CLASSES_MAX = 500  # a program's further classes are left out
FIELDS_MAX = 500  # a message class with more fields is left out
NAME_MAX = 100  # a longer class name is truncated
_NUMBERED_STEM_MAX = NAME_MAX - 10  # leaves room for a suffix such as "_2"


_encoded_names: dict[ref[type], str] = {}
"""The name of every class that has been registered in this process.

The callback of a ``WeakKeyDictionary`` would swallow an interrupt that arrives during a garbage collection.
"""
_searched_modules: set[str] = set()
"""The modules with a learner's code whose classes have all been registered."""


def program_classes(namespace: Mapping[str, Any]) -> dict[str, type]:
    """Register the message and Enum classes that a program's globals reach. Return them by encoded name."""
    namespaces = namespaces_of(namespace)
    reachable = search_classes(namespaces)
    # If classes share a name, the one that is bound to it globally keeps it. Stored data relies on this.
    candidates = dict.fromkeys(_global_classes(namespaces) + reachable.classes)

    classes: dict[str, type] = {}
    for cls in candidates:
        if len(classes) >= CLASSES_MAX or len(getattr(cls, "__message_fields__", ())) > FIELDS_MAX:
            continue
        if not has_encoded_name(cls):
            set_name(cls, _unused_name(cls, classes))
        classes.setdefault(name_of(cls), cls)

    mark_searched(name for name in reachable.modules if name.startswith("labkit_program"))
    return classes


def mark_searched(modules: Iterable[str]) -> None:
    """Record that no other process knows a class of these modules, unless it is registered."""
    _searched_modules.update(modules)


def registered(candidates: Iterable[type]) -> dict[str, type]:
    """Register these classes, and return them by encoded name. If two share one, the first keeps it."""
    classes: dict[str, type] = {}
    for cls in dict.fromkeys(candidates):
        if not has_encoded_name(cls) or name_of(cls) in classes:
            set_name(cls, _unused_name(cls, classes))
        classes[name_of(cls)] = cls
    return classes


def name_of(cls: type) -> str:
    """Return the name of a class in encoded values: its own, with a suffix if another class has that name."""
    return _encoded_names.get(ref(cls)) or cls.__name__


def set_name(cls: type, name: str) -> None:
    """Record that `cls` belongs to a program, and is encoded as `name`."""
    _encoded_names[ref(cls, _encoded_names.pop)] = name


def has_encoded_name(cls: type) -> bool:
    """Whether `cls` is registered."""
    return ref(cls) in _encoded_names


def is_unregistered_program_class(cls: type) -> bool:
    """Whether `cls` is from a loaded program but was not found in it, as when a handler defines the class."""
    return not has_encoded_name(cls) and cls.__module__ in _searched_modules


def _global_classes(namespaces: Iterable[Mapping[str, Any]]) -> list[type]:
    """Return the message and Enum classes that are globals under their own names."""
    classes = []
    for namespace in namespaces:
        for name, value in namespace.items():
            if is_value_class(value) and value.__name__ == name:
                classes.append(value)
    return classes


def _unused_name(cls: type, taken: Mapping[str, type]) -> str:
    """Return an identifier for `cls` that is not in `taken`: ``Ack``, then ``Ack_2``, and so on."""
    stem = cls.__name__
    if not stem.isidentifier():
        stem = "_" + re.sub(r"\W", "_", stem, flags=re.ASCII)

    name = stem[:NAME_MAX]
    number = 1
    while name in taken:
        number += 1
        name = f"{stem[:_NUMBERED_STEM_MAX]}_{number}"
    return name


# -- Searching a program for its classes ---------------------------------------------------------------------

SEARCHED_MAX = 20_000
"""The number of objects after which a search stops, because a notebook's globals can hold large results."""
SCALARS = frozenset({type(None), bool, int, float, str, bytes})
_LOADED_MODULE_PREFIXES = ("labkit_program", "labkit_given")
"""The prefixes of the modules that a learner's code and a lab's provided code are loaded into."""
_CACHED_FUNCTION_TYPE = type(cache(len))
_WRAPPERS = (staticmethod, classmethod, property, partial, _CACHED_FUNCTION_TYPE)
_CONTAINERS = (tuple, list, dict, FrozenDict, deque, MappingProxyType, SimpleNamespace, *_WRAPPERS)
"""The library types whose contents are searched."""


class ReachableClasses(NamedTuple):
    """The classes in the order in which they were reached, and the names of the searched modules."""

    classes: list[type]
    modules: set[str]


def search_classes(namespaces: list[Mapping[str, Any]]) -> ReachableClasses:
    """Find the classes that can be reached from the globals of a program's modules."""
    search = _Search(namespaces)
    classes = search.classes()
    return ReachableClasses(classes, search.modules)


def is_value_class(thing: object) -> bool:
    """Whether `thing` is a message class or an Enum class."""
    return isinstance(thing, type) and (hasattr(thing, "__message_declaration__") or issubclass(thing, Enum))


class _Search:
    """A breadth-first search of a program's objects. It enters no library, and runs only lazy imports."""

    def __init__(self, namespaces: list[Mapping[str, Any]]) -> None:
        self.modules = {str(namespace.get("__name__")) for namespace in namespaces}
        self._roots = [value for namespace in namespaces for value in _without_dunders(namespace)]

    def classes(self) -> list[type]:
        """Return the message and Enum classes, in the order in which they are reached."""
        waiting = deque(self._roots)
        seen: dict[int, Any] = {}
        while waiting and len(seen) < SEARCHED_MAX:
            value = waiting.popleft()
            if type(value) not in SCALARS and id(value) not in seen:
                seen[id(value)] = value
                waiting.extend(self._parts(value))
        return list(filter(is_value_class, seen.values()))

    def _parts(self, value: Any) -> Iterable[Any]:
        """Return the objects that the search reaches directly from `value`."""
        kind = type(value)
        if kind is FunctionType:
            return self._function_parts(value) if self._is_from_program(value) else ()
        if issubclass(kind, type):
            return self._class_parts(value) if self._is_from_program(value) else ()
        if issubclass(kind, ModuleType):
            return self._enter_module(vars(value))
        if self._is_from_program(kind) or is_value_class(kind):
            return [kind, *gc.get_referents(value)]
        if issubclass(kind, (set, frozenset)):
            return _in_stable_order(value)
        if issubclass(kind, _CONTAINERS):
            return gc.get_referents(value)
        return ()

    def _class_parts(self, cls: type) -> list[Any]:
        if issubclass(cls, Enum):
            return [*cls.__bases__, *(member._value_ for member in cls.__members__.values())]
        fields = [(field.default, field.type) for field in vars(cls).get("__dataclass_fields__", {}).values()]
        # A program may find its classes with ``__subclasses__()``. ``@message`` replaces a class with a copy,
        # which has ``__message_declaration__``. The discarded original may still be listed, and is skipped.
        subclasses = [
            subclass
            for subclass in type.__subclasses__(cls)
            if "__message_declaration__" in vars(subclass) and subclass.__module__ in self.modules
        ]
        return [*cls.__bases__, *_without_dunders(vars(cls)), *chain.from_iterable(fields), *subclasses]

    def _function_parts(self, function: FunctionType) -> list[Any]:
        cells = function.__closure__ or ()
        captured = gc.get_referents(*cells)
        defaults = function.__defaults__, function.__kwdefaults__
        namespace = function.__globals__
        imported = [resolved(namespace, name) for name in self._lazy_globals(function)]
        return [*captured, *defaults, *vars(function).values(), *self._enter_module(namespace), *imported]

    @staticmethod
    def _lazy_globals(function: FunctionType) -> list[str]:
        """Return the names that `function` uses, and whose ``lazy import`` has not run yet."""
        names = names_in(function.__code__) if PLACEHOLDER else ()
        return [name for name in names if type(function.__globals__.get(name)) is PLACEHOLDER]

    def _enter_module(self, namespace: Mapping[str, Any]) -> list[Any]:
        """Add a loaded module, such as an earlier lab's, to ``modules``. Return its globals if it is new."""
        module = str(namespace.get("__name__"))
        if module in self.modules or not module.startswith(_LOADED_MODULE_PREFIXES):
            return []
        self.modules.add(module)
        return _without_dunders(namespace)

    def _is_from_program(self, definition: Any) -> bool:
        module = str(getattr(definition, "__module__", ""))
        return module in self.modules or module.startswith(_LOADED_MODULE_PREFIXES)


def _without_dunders(names: Mapping[str, Any]) -> list[Any]:
    """Return the values of a namespace, except those with names such as ``__builtins__``."""
    return [value for name, value in names.items() if name[:2] != "__" or name[-2:] != "__"]


def _in_stable_order(items: Iterable[Any]) -> list[Any]:
    """Sort a set by its items' classes, because its own order differs between processes."""
    objects = [item for item in items if type(item) not in SCALARS]
    return sorted(objects, key=_class_name)


def _class_name(value: object) -> str:
    cls = value if isinstance(value, type) else type(value)
    return cls.__qualname__
