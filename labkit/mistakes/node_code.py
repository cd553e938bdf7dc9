"""Find the functions and variables that a node class can reach, outside libraries and the kit."""

from __future__ import annotations

import dis
import sys
import time
from collections.abc import Iterator, Mapping
from dataclasses import Field
from datetime import date, datetime
from enum import Enum
from functools import cached_property, lru_cache, singledispatchmethod
from types import BuiltinFunctionType, CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

from labkit.interpreter.code_objects import names_in
from labkit.interpreter.frozen_dataclass import functions_in
from labkit.interpreter.lazy_imports import resolved
from labkit.mistakes.nondeterminism import CLOCK, CLOCKS, message_about, output_lines
from labkit.mistakes.shared import ProgramVariable, defaults_and_closure
from labkit.mistakes.snapshots import SCALARS
from labkit.nodes.node import Client
from labkit.nodes.tracebacks import NON_LEARNER_PREFIXES, is_library

_CLOCK_NAMES = {
    **{getattr(time, name): f"time.{name}" for name in CLOCKS if hasattr(time, name)},
    datetime.now: "datetime.datetime.now",
    datetime.utcnow: "datetime.datetime.utcnow",
    datetime.today: "datetime.datetime.today",
    date.today: "datetime.date.today",
}
_UNDEFINED = object()


class _Use(NamedTuple):
    """A function's use of a global or an imported name, with the attributes that follow, as in ``a.b.c``."""

    name: str
    is_import: bool
    attributes: list[str]
    line: int


class NodeCode:
    """The functions and variables that the class `role` refers to, directly or through others."""

    def __init__(self, role: type) -> None:
        self.functions: list[FunctionType] = []
        self._classes: list[type] = []
        self._globals: dict[str, tuple[Mapping[str, Any], str]] = {}  # (module, name) by description
        self._in_tables: set[int] = set()  # the ids of the items of dicts, lists and tuples
        self._clock_uses: list[tuple[FunctionType | None, str]] = []  # with the function that has each
        self._visited: dict[int, Any] = {}  # holding a value keeps its id unique
        self._visit(role)

    def variables(self) -> Iterator[tuple[object, ProgramVariable]]:
        """Yield the variables that all nodes share, with their current values and their owners."""
        owners: list[type | FunctionType] = [*self._classes, *self.functions]
        for owner in owners:
            for name, value in vars(owner).items():
                if not _is_dunder(name):  # Python adds some of these itself
                    yield owner, ProgramVariable(f"{owner.__name__}.{name}", name, value)
        for function in self.functions:
            for variable in defaults_and_closure(function.__qualname__, function):
                yield function, variable
        for description, (module, name) in self._globals.items():
            yield module, ProgramVariable(description, name, module.get(name, _UNDEFINED))

    def may_call(self, function: FunctionType) -> bool:
        """Whether the kit or the node's code can call one of `functions`."""
        names = [name for cls in self._classes for name, value in vars(cls).items() if value is function]
        return not names or id(function) in self._in_tables or any(map(self._is_called, names))

    def _is_called(self, name: str) -> bool:
        if _is_dunder(name) or hasattr(Client, name):
            return True
        is_dispatched = "_" in name and "getattr" in self._names  # as in getattr(self, f"on_{kind}")
        return name in self._names or is_dispatched

    @property
    def clock(self) -> str:
        """A message about a use of the wall clock outside a call that prints or logs, or ""."""
        return next((text for user, text in self._clock_uses if user is None or self.may_call(user)), "")

    @cached_property
    def _names(self) -> set[str]:
        return {name for function in self.functions for name in names_in(function.__code__)}

    def _visit(self, value: Any) -> None:
        if type(value) in SCALARS or id(value) in self._visited:
            return
        self._visited[id(value)] = value
        if isinstance(value, type):
            if not is_library(value.__module__) and not issubclass(value, Enum):
                self._visit_class(value)
        elif isinstance(value, dict | list | tuple):  # such as a table of handlers
            for item in value.values() if isinstance(value, dict) else value:
                self._in_tables.add(id(item))
                self._visit(item)
        elif isinstance(value, singledispatchmethod):
            self._visit(list(value.dispatcher.registry.values()))
        else:
            self._visit(type(value))
            for function in functions_in(value):
                if not function.__code__.co_filename.startswith(NON_LEARNER_PREFIXES):
                    self._visit_function(function)

    def _visit_class(self, cls: type) -> None:
        self._classes.append(cls)
        fields: dict[str, Field[Any]] = vars(cls).get("__dataclass_fields__", {})
        factories = {name: field.default_factory for name, field in fields.items()}
        for name, member in (*vars(cls).items(), *factories.items()):
            self._visit(member)
            if clock := _clock_name(member):
                text = f"{cls.__name__}.{name} reads the wall clock with {clock}(). Use self.now_ms."
                self._clock_uses.append((None, text))
        for base in cls.__bases__:
            self._visit(base)

    def _visit_function(self, function: FunctionType) -> None:
        self.functions.append(function)
        for variable in defaults_and_closure(function.__qualname__, function):
            self._visit(variable.value)
        code = function.__code__
        for use in _uses_in(code):
            if use.is_import:
                value = sys.modules.get(use.name)
            else:
                value = self._visit_global(use.name, function.__globals__, use.name)
            for attribute in use.attributes:
                if isinstance(value, ModuleType) and not is_library(value.__name__):
                    value = self._visit_global(f"{value.__name__}.{attribute}", vars(value), attribute)
                elif isinstance(value, ModuleType | type):
                    value = getattr(value, attribute, None)
            if (clock := _clock_name(value)) and use.line not in output_lines(code):
                self._clock_uses.append((function, message_about(CLOCK, code, clock, use.line)))

    def _visit_global(self, description: str, module: Mapping[str, Any], name: str) -> Any:
        if self._globals.setdefault(description, (module, name))[0] is not module:  # a namesake
            self._globals[f"{module.get('__name__')}.{name}"] = module, name
        value = resolved(module, name)
        self._visit(value)
        return value


def _is_dunder(name: str) -> bool:
    return name.startswith("__") and name.endswith("__")


def _clock_name(value: Any) -> str:
    """Return the name of `value` if it is a function that reads the wall clock, or else ""."""
    return _CLOCK_NAMES.get(value, "") if isinstance(value, BuiltinFunctionType) else ""


@lru_cache(maxsize=1024)
def _uses_in(code: CodeType) -> list[_Use]:
    """List the uses of globals and imported names in a function and in its nested functions."""
    uses: list[_Use] = []
    imported: dict[str, _Use] = {}  # by local variable
    latest = None  # the use whose value the previous instruction has loaded
    for instruction in dis.get_instructions(code):
        name = instruction.argval
        line = (instruction.positions and instruction.positions.lineno) or code.co_firstlineno
        match instruction.opname:
            case "EXTENDED_ARG":
                pass
            case "LOAD_GLOBAL" | "STORE_GLOBAL" | "IMPORT_NAME":
                latest = _Use(name, instruction.opname == "IMPORT_NAME", [], line)
                uses.append(latest)
            case "LOAD_ATTR" | "LOAD_METHOD" | "STORE_ATTR" | "IMPORT_FROM" if latest:
                latest.attributes.append(name)
            case "STORE_FAST" if latest and latest.is_import and not latest.attributes:
                imported[name] = latest
                latest = None
            case opname if opname.startswith("LOAD_FAST") and name in imported:
                latest = imported[name]._replace(attributes=[], line=line)
                uses.append(latest)
            case _:
                latest = None
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            uses += _uses_in(constant)
    return uses
