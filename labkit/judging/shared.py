"""Detect mutable state that simulated nodes share by accident.

Simulated nodes are objects in one process, so they share default arguments, globals, closure variables and
class attributes. In a real cluster, each node has its own copy. A program must therefore leave all of these
unchanged during a check. Only the caches of pure functions are exempt.

``Inspector`` uses it like this:

    shared = SharedState(program_globals)
    ...                     # a check runs, and a node appends to the class attribute Raft.votes
    shared.take_modified()  # "Raft.votes"
    shared.take_modified()  # "", since nothing has changed since the last call
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from enum import Enum, EnumType
from functools import partial
from types import CellType, FunctionType, ModuleType
from typing import Any, NamedTuple

from labkit.judging.memoization import is_memo
from labkit.mistakes.snapshots import SCALARS, CachedFunction, References, is_in_program, snapshot
from labkit.nodes.frozen_dataclass import functions_in
from labkit.nodes.namespaces import FILES, file_of, is_learners, namespaces_of

_ATOMIC = frozenset({*SCALARS, FunctionType, ModuleType, EnumType, type, property})
"""The types whose instances need no snapshot. The scan finds the variables inside them separately."""


class _Variable(NamedTuple):
    """A place that can hold shared state.

    `description` identifies it in messages, as in "Raft.votes", and `name` is its name in the source code.
    `users` lists the only functions that can see it, and is empty if all can.
    """

    description: str
    name: str
    value: Any
    users: tuple[FunctionType, ...] = ()


class SharedState:
    """Tracks a program's global, class and function attributes, and their contents."""

    def __init__(self, namespace: Mapping[str, Any]) -> None:
        self._namespace = namespace
        self._last_scan = _Scan(namespace)

    def take_modified(self) -> str:
        """Describe a variable that has changed since the last call, or return "" if none has."""
        if self._last_scan.is_current():
            return ""
        before = self._last_scan
        now = _Scan(self._namespace)
        self._last_scan = now

        # This comes before any return, because it also sets each function's baseline for the next call.
        modified_lru_results = [name for name, function in now.cached.items() if function.take_modified()]
        for description, variable in now.variables.items():
            if description not in before.snapshots:
                return description
            if now.snapshots[description] != before.snapshots[description] and not now.is_cache(variable):
                return description
        if modified_lru_results:
            return modified_lru_results[0]
        deleted = before.snapshots.keys() - now.snapshots.keys()
        return min(deleted, default="")


class _Scan:
    """All the variables of a program at one moment, with a snapshot of each."""

    def __init__(self, namespace: Mapping[str, Any]) -> None:
        collector = _VariableCollector()
        collector.visit_program(namespace)
        self.variables = collector.variables
        self.functions = collector.functions
        self.cached = collector.cached

        self.snapshots: dict[str, list[Any]] = {}
        self._compound: dict[str, Any] = {}  # the values that can change without an assignment
        for description, variable in self.variables.items():
            if type(variable.value) in _ATOMIC:
                self.snapshots[description] = [variable.value]
            else:
                self.snapshots[description] = snapshot(variable.value)
                self._compound[description] = variable.value
        self._references = self._record_references(collector.tables)

    def _record_references(self, namespaces: Iterable[Mapping[str, Any]]) -> References:
        """Record which object each variable refers to, so that an assignment is cheap to detect."""
        tables = list(namespaces)
        cells: list[CellType] = []
        for function in self.functions:
            cells.extend(function.__closure__ or ())
            if function.__kwdefaults__:
                tables.append(function.__kwdefaults__)
        views: list[Iterable[Any]] = []
        for table in tables:
            views += [table.keys(), table.values()]
        return References([*self.functions, *cells], views)

    def is_cache(self, variable: _Variable) -> bool:
        """Whether the variable only memoizes a pure function."""
        return is_memo(variable.value, variable.name, variable.users or self.functions)

    def is_current(self) -> bool:
        """Whether it is certain that nothing has changed, so that no new scan is needed."""
        return (
            not self.cached  # results held by ``lru_cache`` have no snapshots here
            and self._references.are_unchanged()
            and all(snapshot(value) == self.snapshots[name] for name, value in self._compound.items())
        )


class _VariableCollector:
    """Walks through a program's modules, classes and functions, and collects their variables."""

    def __init__(self) -> None:
        self.variables: dict[str, _Variable] = {}  # by description
        self.functions: list[FunctionType] = []  # the learner's functions
        self.cached: dict[str, CachedFunction] = {}  # those under ``lru_cache``, by description
        self.tables: list[Mapping[str, Any]] = []  # the dicts that hold the variables
        self._visited_ids: set[int] = set()

    def visit_program(self, namespace: Mapping[str, Any]) -> None:
        """Visit every module of the program whose main module has the globals `namespace`."""
        self.tables.append(namespace.get(FILES, {}))  # the program's modules, by file name
        main_module, *other_modules = namespaces_of(namespace)
        self._visited_ids.update(id(module) for module in (main_module, *other_modules))
        self._visit_namespace("", main_module)
        for module in other_modules:
            prefix = file_of(module).removesuffix("py")  # "log.py" gives "log."
            self._visit_namespace(prefix, module)

    def _add(self, variable: _Variable) -> None:
        self.variables[variable.description] = variable

    def _visit_namespace(self, prefix: str, names: Mapping[str, Any]) -> None:
        """Add the attributes of a module, class or function, and the variables inside their values."""
        self.tables.append(names)
        for name, value in list(names.items()):
            is_dunder = name.startswith("__") and name.endswith("__")
            if not is_dunder:  # Python adds some of these itself
                self._add(_Variable(prefix + name, name, value))
                self._visit_value(prefix + name, value)
            elif type(value) is FunctionType and name != "__annotate_func__":  # such as a helper's __init__
                self._visit_value(prefix + name, value)

    def _visit_value(self, name: str, value: Any) -> None:
        """If `value` is a class, a function or the module that the lab provides, add its variables."""
        if type(value) in SCALARS or id(value) in self._visited_ids:
            return
        self._visited_ids.add(id(value))
        if isinstance(value, type):
            if is_in_program(value) and not issubclass(value, Enum):
                self._visit_namespace(f"{name}.", vars(value))
        elif isinstance(value, ModuleType):
            if value.__name__.startswith("labkit_given"):
                self._visit_lab_module(name, value)
        elif type(value) is not FunctionType or is_learners(value.__globals__):
            self._visit_functions(name, value)  # another object, such as a property, may wrap functions

    def _visit_lab_module(self, module_name: str, module: ModuleType) -> None:
        """Add the globals of the code that the lab provides, without looking inside them."""
        self.tables.append(vars(module))
        for name, value in vars(module).items():
            if not name.startswith("__"):
                self._add(_Variable(f"{module_name}.{name}", name, value))

    def _visit_functions(self, name: str, value: Any) -> None:
        """Add the variables of each of the learner's functions that `value` is or wraps."""
        inner = value.__func__ if isinstance(value, staticmethod | classmethod) else value
        wrapped = getattr(inner, "__dict__", {}).get("__wrapped__")
        if isinstance(wrapped, CachedFunction):
            self.cached[f"a cached result of {name}"] = wrapped

        for function in functions_in(value.func if isinstance(value, partial) else value):
            if is_learners(function.__globals__) and function not in self.functions:
                self.functions.append(function)
                self._visit_namespace(f"{name}.", vars(function))
                for variable in _defaults_and_closure(name, function):
                    self._add(variable)
                    self._visit_value(variable.description, variable.value)


def _defaults_and_closure(name: str, function: FunctionType) -> Iterator[_Variable]:
    """Yield the values that a function keeps between calls: default arguments and closure variables."""
    code = function.__code__
    arguments = code.co_varnames[: code.co_argcount]
    # Positional defaults belong to the last arguments.
    defaults = dict(zip(reversed(arguments), reversed(function.__defaults__ or ()), strict=False))
    defaults.update(function.__kwdefaults__ or {})
    for argument, value in defaults.items():
        yield _Variable(f"the default argument {argument} of {name}", argument, value, users=(function,))
    for variable, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # the cell is empty
            if variable != "__class__":
                description = f"the closure variable {variable} of {name}"
                yield _Variable(description, variable, cell.cell_contents, users=(function,))
