"""Find the functions and variables that a node class can reach, outside libraries and the kit."""

import dis
import gc
import sys
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import Field
from enum import Enum
from functools import cached_property, lru_cache, singledispatchmethod
from itertools import chain, product
from types import CodeType, FunctionType, MappingProxyType, MethodType, ModuleType, SimpleNamespace
from typing import Any, NamedTuple

from labkit.nodes.inspection.tracebacks import NON_LEARNER_PREFIXES, is_library
from labkit.nodes.node import Client
from labkit.nodes.plain_data.classes import SCALARS
from labkit.support.interpreter.class_caches import class_cache
from labkit.support.interpreter.code_objects import names_in
from labkit.support.interpreter.frozen_dataclass import functions_in
from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.interpreter.lazy_imports import resolved
from labkit.support.interpreter.namespaces import namespaces_of
from labkit.support.interpreter.object_groups import Visited, by_type

_UNDEFINED = object()
_TABLES = (dict, list, tuple, MappingProxyType, FrozenDict, SimpleNamespace)
_CLASS_CELLS = ("__class__", "__classdict__", "__conditional_annotations__")
"""The closure variables that Python creates for ``super()`` and for annotations, and changes by itself."""


class ProgramVariable(NamedTuple):
    """A place that can hold shared state.

    `description` identifies it in messages, as in "Raft.votes", and `name` is its name in the source code.
    `users` lists the only functions that can see it, and is empty if all can.
    """

    description: str
    name: str
    value: Any
    users: tuple[FunctionType, ...] = ()


def defaults_and_closure(name: str, function: FunctionType) -> Iterator[ProgramVariable]:
    """Yield the values that a function keeps between calls: default arguments and closure variables."""
    code = function.__code__
    arguments = code.co_varnames[: code.co_argcount]
    # Positional defaults belong to the last arguments.
    defaults = dict(zip(reversed(arguments), reversed(function.__defaults__ or ()), strict=False))
    defaults.update(function.__kwdefaults__ or {})
    for argument, value in defaults.items():
        yield ProgramVariable(
            f"the default argument {argument} of {name}", argument, value, users=(function,)
        )
    for variable, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # the cell is empty
            if variable not in _CLASS_CELLS:
                description = f"the closure variable {variable} of {name}"
                yield ProgramVariable(description, variable, cell.cell_contents, users=(function,))


class _Use(NamedTuple):
    """A function's use of a global or an imported name, with the attributes that follow, as in ``a.b.c``."""

    name: str
    is_import: bool
    attributes: list[str]


class NodeCode:
    """The functions and variables that the class `role` refers to, directly or through others.

    With `follows_any_name`, ``x.name`` also leads to the global `name` of each other file of the program,
    because `x` may be that file's module.
    """

    def __init__(self, role: type, *, follows_any_name: bool = False) -> None:
        self.functions: list[FunctionType] = []
        self.classes: list[type] = []
        self.globals: dict[str, tuple[Mapping[str, Any], str]] = {}  # (module, name) by description
        self.library_names: list[tuple[Mapping[str, Any], str]] = []  # as for ``timeit.default_timer``
        self.imports: set[str] = set()  # the modules that import statements within the functions name
        self.holders = Visited()  # the tables, and the instances of the learner's classes
        self.held: dict[int, Any] = {}  # by id, the functions, classes and modules in the holders
        self._visited: dict[int, Any] = {}  # holding a value keeps its id unique
        self._follows_any_name = follows_any_name
        self._visit(role)

    def variables(self) -> Iterator[tuple[object, ProgramVariable]]:
        """Yield the variables that all nodes share, with their current values and their owners."""
        owners: list[type | FunctionType] = [*self.classes, *self.functions]
        for owner in owners:
            for name, value in vars(owner).items():
                if not _is_dunder(name):  # Python adds some of these itself
                    yield owner, ProgramVariable(f"{owner.__name__}.{name}", name, value)
        for function in self.functions:
            for variable in defaults_and_closure(function.__qualname__, function):
                yield function, variable
        for description, (module, name) in self.globals.items():
            yield module, ProgramVariable(description, name, module.get(name, _UNDEFINED))

    def may_call(self, function: FunctionType) -> bool:
        """Whether the kit or the node's code can call one of `functions`."""
        names = [name for cls in self.classes for name, value in vars(cls).items() if value is function]
        return not names or id(function) in self.held or any(map(self._is_called, names))

    def _is_called(self, name: str) -> bool:
        if _is_dunder(name) or hasattr(Client, name):
            return True
        is_dispatched = "_" in name and "getattr" in self.names  # as in getattr(self, f"on_{kind}")
        return name in self.names or is_dispatched

    @cached_property
    def names(self) -> set[str]:
        """The global and attribute names that occur in `functions`."""
        return {name for function in self.functions for name in names_in(function.__code__)}

    def _visit(self, value: Any) -> None:
        if type(value) in SCALARS or id(value) in self._visited:
            return
        self._visited[id(value)] = value
        if isinstance(value, type):
            if not is_library(value.__module__):
                self._visit_class(value)
        elif isinstance(value, MethodType):
            self._visit([value.__func__, value.__self__])
        elif isinstance(value, singledispatchmethod):
            self._visit(list(value.dispatcher.registry.values()))
        else:
            self._visit(type(value))
            if _is_holder(type(value)):
                self._visit_holder(value)
            for function in functions_in(value):
                if not function.__code__.co_filename.startswith(NON_LEARNER_PREFIXES):
                    self._visit_function(function)

    def _visit_holder(self, holder: object) -> None:
        """Visit what a table or an object holds, at any depth. Most is data, which is skipped in bulk."""
        level = [holder]
        while not SCALARS.issuperset(map(type, level)):
            inner: list[Any] = []
            for kind, items in by_type(level, without=SCALARS).items():
                if _is_holder(kind):
                    inner += _held_by(kind, self.holders.add_new(items, list(map(id, items))))
                if callable(items[0]) or hasattr(kind, "__get__") or kind is ModuleType:
                    distinct = dict(zip(map(id, items), items, strict=True))
                    self.held |= distinct
                    for item in distinct.values():
                        self._visit(item)
            level = inner

    def _visit_class(self, cls: type) -> None:
        if not issubclass(cls, Enum):  # Python adds to its attributes, as for a combination of flags
            self.classes.append(cls)
        fields: dict[str, Field[Any]] = vars(cls).get("__dataclass_fields__", {})
        for member in (*vars(cls).values(), *(field.default_factory for field in fields.values())):
            self._visit(member)
        for base in cls.__bases__:
            self._visit(base)

    def _visit_function(self, function: FunctionType) -> None:
        self.functions.append(function)
        for variable in defaults_and_closure(function.__qualname__, function):
            self._visit(variable.value)
        if self._follows_any_name:
            _own_file, *other_files = namespaces_of(function.__globals__)
            for module, name in product(other_files, names_in(function.__code__)):
                self._visit(resolved(module, name))
        for use in _uses_in(function.__code__):
            if use.is_import:
                self.imports.add(use.name)
                value = sys.modules.get(use.name)
            else:
                value = self._visit_global(use.name, function.__globals__, use.name)
            for attribute in use.attributes:
                if isinstance(value, ModuleType) and not is_library(value.__name__):
                    value = self._visit_global(f"{value.__name__}.{attribute}", vars(value), attribute)
                elif isinstance(value, ModuleType):
                    self.library_names.append((vars(value), attribute))
                    value = vars(value).get(attribute)

    def _visit_global(self, description: str, module: Mapping[str, Any], name: str) -> Any:
        if self.globals.setdefault(description, (module, name))[0] is not module:  # a namesake
            self.globals[f"{module.get('__name__')}.{name}"] = module, name
        value = resolved(module, name)
        self._visit(value)
        return value


@class_cache
def code_of(role: type) -> NodeCode:
    """Return the code of `role` as it was at its first use in the latest program."""
    return NodeCode(role)


def _is_holder(kind: type) -> bool:
    """Whether the instances of `kind` are tables, such as one of handlers, or the learner's own objects."""
    return issubclass(kind, _TABLES) or not (is_library(kind.__module__) or issubclass(kind, type | Enum))


def _held_by(kind: type, holders: list[Any]) -> list[Any]:
    """Return the items and attributes of `holders`, and their class."""
    has_only_a_dict = kind.__base__ is object and kind.__dictoffset__ and not hasattr(kind, "__slots__")
    if has_only_a_dict and holders:  # a shortcut, which names the class only once
        tables: Iterator[Any] = map(vars, holders)
        return [*chain.from_iterable(map(dict.values, tables)), kind]
    return gc.get_referents(*holders)


def _is_dunder(name: str) -> bool:
    return name.startswith("__") and name.endswith("__")


@lru_cache(maxsize=1024)
def _uses_in(code: CodeType) -> list[_Use]:
    """List the uses of globals and imported names in a function and in its nested functions."""
    uses: list[_Use] = []
    imported: dict[str, _Use] = {}  # by local variable
    latest = None  # the use whose value the previous instruction has loaded
    for instruction in dis.get_instructions(code):
        name = instruction.argval
        match instruction.opname:
            case "EXTENDED_ARG":
                pass
            case "LOAD_GLOBAL" | "STORE_GLOBAL" | "IMPORT_NAME":
                latest = _Use(name, instruction.opname == "IMPORT_NAME", [])
                uses.append(latest)
            case "LOAD_ATTR" | "LOAD_METHOD" | "STORE_ATTR" | "IMPORT_FROM" if latest:
                latest.attributes.append(name)
            case "STORE_FAST" if latest and latest.is_import and not latest.attributes:
                imported[name] = latest
                latest = None
            case opname if opname.startswith("LOAD_FAST") and name in imported:
                latest = imported[name]._replace(attributes=[])
                uses.append(latest)
            case _:
                latest = None
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            uses += _uses_in(constant)
    return uses
