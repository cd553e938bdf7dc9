"""Find shared state and wall clocks in the node classes of a learner's own test or simulation.

Such classes live in a notebook or a script, among variables that only the test uses. So, unlike ``shared``,
this module looks only at what the nodes' code can reach:

    with watching_nodes() as nodes:
        ...                   # a node appends to the class attribute Replica.log
    nodes.modified            # "Replica.log"
"""

from __future__ import annotations

import dis
import sys
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from datetime import date, datetime
from enum import Enum
from functools import lru_cache
from types import BuiltinFunctionType, CodeType, FunctionType, ModuleType
from typing import Any, NamedTuple

from labkit.interpreter import running
from labkit.interpreter.frozen_dataclass import functions_in
from labkit.mistakes.nondeterminism import CLOCK, CLOCKS, message_about, output_lines
from labkit.mistakes.shared import ProgramVariable, defaults_and_closure, is_memo
from labkit.mistakes.snapshots import SCALARS, snapshot
from labkit.nodes.tracebacks import NON_LEARNER_PREFIXES, is_library

_CLOCK_NAMES = {
    **{getattr(time, name): f"time.{name}" for name in CLOCKS if hasattr(time, name)},
    datetime.now: "datetime.datetime.now",
    datetime.utcnow: "datetime.datetime.utcnow",
    datetime.today: "datetime.datetime.today",
    date.today: "datetime.date.today",
}
_UNDEFINED = object()
COMPARISON_GROWTH = 1.2
"""After a comparison at handler call n, the next one is at call 1.2 n."""

_Snapshots = dict[str, list[Any]]
_left_modified: dict[type, tuple[_Snapshots, str]] = {}
"""For each class whose nodes have modified a variable: the state that they left, and that variable.

A second run from this state may only write the same values again, which no comparison would show.
"""


class _Use(NamedTuple):
    """A function's use of a global or an imported name, with the attributes that follow, as in ``a.b.c``."""

    name: str
    is_import: bool
    attributes: list[str]
    line: int


class NodeVariables:
    """The variables that the code of one node class can reach, and which therefore all nodes share."""

    def __init__(self, role: type) -> None:
        self.clock = ""
        """A message about the first use of the wall clock outside a call that prints or logs."""
        self._classes: list[type] = []
        self._functions: list[FunctionType] = []
        self._globals: dict[str, tuple[Mapping[str, Any], str]] = {}  # (module, name) by description
        self._visited: dict[int, Any] = {}  # holding a value keeps its id unique
        self._visit(role)
        self.snapshots = self._take_snapshots()

    def modified(self) -> str:
        """Describe a variable that has changed since this object was created, or return ""."""
        now = self._take_snapshots()
        if now == self.snapshots:
            return ""
        for variable in self._variables():
            has_changed = now[variable.description] != self.snapshots.get(variable.description)
            if has_changed and not is_memo(variable.value, variable.name, variable.users or self._functions):
                return variable.description
        return next(iter(self.snapshots.keys() - now.keys()), "")

    def _take_snapshots(self) -> _Snapshots:
        return {variable.description: snapshot(variable.value) for variable in self._variables()}

    def _variables(self) -> Iterator[ProgramVariable]:
        owners: list[type | FunctionType] = [*self._classes, *self._functions]
        for owner in owners:
            for name, value in vars(owner).items():
                if not (name.startswith("__") and name.endswith("__")):  # Python adds some of these itself
                    yield ProgramVariable(f"{owner.__name__}.{name}", name, value)
        for function in self._functions:
            yield from defaults_and_closure(function.__qualname__, function)
        for description, (module, name) in self._globals.items():
            yield ProgramVariable(description, name, module.get(name, _UNDEFINED))

    def _visit(self, value: Any) -> None:
        if type(value) in SCALARS or id(value) in self._visited:
            return
        self._visited[id(value)] = value
        if isinstance(value, type):
            if not is_library(value.__module__) and not issubclass(value, Enum):
                self._classes.append(value)
                for part in (*value.__bases__, *vars(value).values()):
                    self._visit(part)
        elif isinstance(value, dict | list | tuple):  # such as a table of handlers
            for item in value.values() if isinstance(value, dict) else value:
                self._visit(item)
        else:
            self._visit(type(value))
            for function in functions_in(value):
                if not function.__code__.co_filename.startswith(NON_LEARNER_PREFIXES):
                    self._visit_function(function)

    def _visit_function(self, function: FunctionType) -> None:
        self._functions.append(function)
        for variable in defaults_and_closure(function.__qualname__, function):
            self._visit(variable.value)
        for use in _uses_in(function.__code__):
            if use.is_import:
                value = sys.modules.get(use.name)
            else:
                value = self._visit_global(use.name, function.__globals__, use.name)
            for attribute in use.attributes:
                if isinstance(value, ModuleType) and not is_library(value.__name__):
                    value = self._visit_global(f"{value.__name__}.{attribute}", vars(value), attribute)
                elif isinstance(value, ModuleType | type):
                    value = getattr(value, attribute, None)
            clock = _CLOCK_NAMES.get(value) if isinstance(value, BuiltinFunctionType) else None
            if clock and not self.clock and use.line not in output_lines(function.__code__):
                self.clock = message_about(CLOCK, function.__code__, clock, use.line)

    def _visit_global(self, description: str, module: Mapping[str, Any], name: str) -> Any:
        if self._globals.setdefault(description, (module, name))[0] is not module:  # a namesake
            self._globals[f"{module.get('__name__')}.{name}"] = module, name
        self._visit(module.get(name))
        return module.get(name)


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


class NodeWatcher:
    """Compares the variables of each class whose handlers run.

    It does so before some handler calls, and not only at the end, because a node may undo its change, as when
    it releases a lock. The gaps between those calls grow, so that the cost stays small.
    """

    def __init__(self) -> None:
        self.modified = ""
        """The description of the first variable that a node has modified, or ""."""
        self._variables: dict[type, NodeVariables] = {}
        self._calls = 0
        self._next_comparison = 0.0

    @property
    def roles(self) -> list[type]:
        """The classes of the nodes that have run."""
        return list(self._variables)

    @property
    def clock(self) -> str:
        """A message about a node that reads the wall clock, or ""."""
        return next((variables.clock for variables in self._variables.values() if variables.clock), "")

    def before_handler(self, role: type) -> None:
        """Note that a node of the class `role` is about to handle an event."""
        if role not in self._variables:
            variables = self._variables[role] = NodeVariables(role)
            snapshots, description = _left_modified.get(role, (None, ""))
            if variables.snapshots == snapshots:
                self.modified = self.modified or description
        self._calls += 1
        if self._calls >= self._next_comparison:
            self._next_comparison = self._calls * COMPARISON_GROWTH
            self.compare()

    def compare(self) -> None:
        """Look for a modified variable, unless one is known."""
        for variables in self._variables.values():
            self.modified = self.modified or variables.modified()

    def finish(self) -> None:
        """Compare for the last time, and remember the state that the nodes have left."""
        self.compare()
        for role, variables in self._variables.items() if self.modified else ():
            if description := variables.modified():
                _left_modified[role] = NodeVariables(role).snapshots, description


@contextmanager
def watching_nodes() -> Iterator[NodeWatcher]:
    """Watch the nodes that run in this process during the block."""
    watcher = NodeWatcher()
    outer = running.before_handler
    running.before_handler = watcher.before_handler
    try:
        yield watcher
    finally:
        running.before_handler = outer
        watcher.finish()
