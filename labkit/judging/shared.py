"""Detect mutable state that simulated nodes share by accident.

Simulated nodes are objects in one process, so they share default arguments, globals, closure variables and
class attributes. In a real cluster, each node has its own copy. A program must therefore leave all of these
unchanged during a check. Only the caches of pure functions are exempt.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from enum import Enum, EnumType
from functools import partial
from types import FunctionType, ModuleType
from typing import Any, NamedTuple

from labkit.judging.memoization import is_memo
from labkit.mistakes.snapshots import SCALARS, CachedFunction, References, is_in_program, snapshot
from labkit.nodes.frozen_dataclass import functions_in
from labkit.nodes.namespaces import FILES, file_of, is_learners, namespaces_of

_ATOMIC = frozenset({*SCALARS, FunctionType, ModuleType, EnumType, type, property})
"""The types whose instances need no snapshot. The scan finds the variables inside them separately."""


class _Variable(NamedTuple):
    """A place that can hold shared state. `users` is empty unless only these functions can see it."""

    description: str
    name: str
    value: Any
    users: tuple[FunctionType, ...] = ()


class SharedState:
    """Tracks a program's global, class and function attributes, and their contents."""

    def __init__(self, namespace: Mapping[str, Any]) -> None:
        self._namespace = namespace
        self._before = _Scan(namespace)

    def modified(self) -> str:
        """Describe a variable that has changed since the last call, or return "" if none has."""
        if self._before.is_current():
            return ""
        before, now = self._before, _Scan(self._namespace)
        self._before = now
        names = [name for name, function in now.cached.items() if function.take_modified()]
        for description, variable in now.variables.items():
            if now.states[description] != before.states.get(description):
                users = list(variable.users) or now.functions
                if not (description in before.states and is_memo(variable.value, variable.name, users)):
                    return description
        return next(iter([*names, *sorted(before.states.keys() - now.states.keys())]), "")


class _Scan:
    """All the variables of a program at one moment, with a snapshot of each."""

    def __init__(self, namespace: Mapping[str, Any]) -> None:
        self.functions: list[FunctionType] = []
        self.cached: dict[str, CachedFunction] = {}
        self._tables: list[Mapping[str, Any]] = [namespace.get(FILES, {})]
        main, *others = namespaces_of(namespace)
        self._seen = {id(names) for names in (main, *others)}
        modules = [("", main), *((file_of(names).removesuffix("py"), names) for names in others)]
        found = (one for prefix, names in modules for one in self._members(prefix, names))
        self.variables = {one.description: one for one in found}
        values = {name: one.value for name, one in self.variables.items()}
        self._compound = {name: value for name, value in values.items() if type(value) not in _ATOMIC}
        self.states = {
            name: snapshot(one) if name in self._compound else [one] for name, one in values.items()
        }
        cells = [cell for function in self.functions for cell in function.__closure__ or ()]
        self._tables += filter(None, (function.__kwdefaults__ for function in self.functions))
        views = (view for table in self._tables for view in (table.keys(), table.values()))
        self._references = References([*self.functions, *cells], views)

    def is_current(self) -> bool:
        """Whether it is certain that nothing has changed, so that no new scan is needed."""
        return (
            not self.cached
            and self._references.are_unchanged()
            and all(snapshot(value) == self.states[name] for name, value in self._compound.items())
        )

    def _members(self, prefix: str, names: Mapping[str, Any]) -> Iterator[_Variable]:
        self._tables.append(names)
        for name, value in list(names.items()):
            if not (name.startswith("__") and name.endswith("__")):  # Python adds some of these itself
                yield _Variable(prefix + name, name, value)
                yield from self._inside(prefix + name, value)
            elif type(value) is FunctionType and name != "__annotate_func__":  # such as a helper's __init__
                yield from self._inside(prefix + name, value)

    def _inside(self, name: str, value: Any) -> Iterator[_Variable]:
        """Yield the variables that belong to a class, a function or the module of the given code."""
        if type(value) in SCALARS or id(value) in self._seen:
            return
        self._seen.add(id(value))
        if isinstance(value, type):
            if is_in_program(value) and not issubclass(value, Enum):
                yield from self._members(f"{name}.", vars(value))
        elif isinstance(value, ModuleType):
            if value.__name__.startswith("labkit_given"):
                self._tables.append(vars(value))
                names = (one for one in vars(value).items() if not one[0].startswith("__"))
                yield from (_Variable(f"{name}.{key}", key, one) for key, one in names)
        elif type(value) is not FunctionType or is_learners(value.__globals__):
            yield from self._in_function(name, value)

    def _in_function(self, name: str, value: Any) -> Iterator[_Variable]:
        inner = getattr(value, "__func__", value) if isinstance(value, staticmethod | classmethod) else value
        if isinstance(cached := getattr(inner, "__dict__", {}).get("__wrapped__"), CachedFunction):
            self.cached[f"a cached result of {name}"] = cached
        for function in functions_in(value.func if isinstance(value, partial) else value):
            if is_learners(function.__globals__) and function not in self.functions:
                self.functions.append(function)
                yield from self._members(f"{name}.", vars(function))
                for variable in _kept_by(name, function):
                    yield variable
                    yield from self._inside(variable.description, variable.value)


def _kept_by(name: str, function: FunctionType) -> Iterator[_Variable]:
    """Yield the values that a function keeps between calls: default arguments and closure variables."""
    code, defaults = function.__code__, function.__defaults__ or ()
    arguments = code.co_varnames[: code.co_argcount]
    given = dict(zip(reversed(arguments), reversed(defaults), strict=False)) | (function.__kwdefaults__ or {})
    for argument, value in given.items():
        yield _Variable(f"the default argument {argument} of {name}", argument, value, (function,))
    for variable, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # the cell is empty
            if variable != "__class__":
                description = f"the closure variable {variable} of {name}"
                yield _Variable(description, variable, cell.cell_contents, (function,))
