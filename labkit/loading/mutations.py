"""Estimate which global variables a top-level statement mutates, through calls and aliases too.

The loader skips a notebook's loops and calls unless they affect an *answer*, a definition marked
``@exercise``. Here, it has to know that the last statement mutates ``table``:

>>> from labkit.loading.statements import statements_in
>>> program = statements_in(["table = []", "def fill(): table.append(1)", "fill()"])
>>> Mutations(program).changed(program[-1])
{'table'}

``effects`` finds the direct effects of a statement. This module adds those that depend on the rest of the
program. A ``Uses`` is a top-level statement, with the global names that it defines and reads.
"""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import NamedTuple

from labkit.loading.effects import (
    ANSWER,
    MUTATING_FUNCTIONS,
    Effects,
    NamedCall,
    effects_of,
    effects_of_nodes,
)
from labkit.loading.roots import possible_roots
from labkit.loading.statements import (
    NOTEBOOK_API,
    Uses,
    marked_exercise,
)
from labkit.loading.symbols import GlobalSymbols
from labkit.loading.syntax import assigned_names, parameter_names

__all__ = ["ANSWER", "Mutations", "effects_of", "globals_changed_by"]

ARGUMENT = "*argument"
"""Stands for "whatever the caller passes" among the names that a function mutates."""


class _CallEffects(NamedTuple):
    """The effects of calling a function or class, on globals and on ARGUMENT."""

    changed: frozenset[str]
    """The names that it mutates or reassigns."""
    receivers: frozenset[str]
    """The names on which it calls a method with unknown effects."""


class Mutations:
    """Side-effect analysis of a whole program. `every` holds all of its top-level statements."""

    def __init__(self, every: Iterable[Uses]) -> None:
        self.symbols = GlobalSymbols(every)

    def changed(self, use: Uses) -> set[str]:
        """Return the names that a statement changes without assigning to them at the top level."""
        effects = effects_of(use.statement)
        # A method with unknown effects, as in ``log.compact()``, is assumed to mutate its receiver.
        names = effects.changed | (effects.receivers & self.symbols.mutable_variables)
        names |= self._changed_by_renamed_functions(effects.calls)
        for call in self._calls_into_program(effects):
            names |= self._changed_by_call(call)

        imported_modules = {name for name in names if self.symbols.imported.get(name) == name}
        names -= imported_modules  # ignore statements such as sys.path.append(...)

        # Assume that mutating a container also mutates its contents, unless the statement only collects
        # results of labkit's notebook functions, as in ``runs[n] = simulate(...)``.
        refers_to = self.symbols.aliases
        uses_notebook_api = bool(use.read_immediately & NOTEBOOK_API)
        if not uses_notebook_api:
            refers_to = refers_to | self.symbols.contents
        _add_referenced_variables(names, refers_to)
        return names

    def _changed_by_renamed_functions(self, calls: Iterable[NamedCall]) -> set[str]:
        """Find the mutations that ``effects_of`` misses because a function is called by another name."""
        names: set[str] = set()
        for call in calls:
            if call.function in self.symbols.aliases:  # ``add(x)`` after ``add = table.append``
                names.add(call.function)
            _, _, original_name = self.symbols.imported.get(call.function, "").rpartition(".")
            if original_name in MUTATING_FUNCTIONS:  # ``from heapq import heappush as push``
                names |= call.arguments & self.symbols.mutable_variables
        return names

    def _calls_into_program(self, effects: Effects) -> Iterator[NamedCall]:
        """Yield a call for each function or class of the program whose code a statement may run."""
        for call in effects.calls:
            if call.function in self.symbols.definitions:
                yield call

        # After ``log = Log()``, both ``log.compact()`` and ``Log.reset()`` may run any code of Log.
        classes = {self.symbols.constructors.get(name, "") for name in effects.receivers | effects.changed}
        for name in effects.receivers | classes:
            if name in self.symbols.definitions:
                yield NamedCall(name, arguments=set())

    def _changed_by_call(self, call: NamedCall) -> set[str]:
        """Return the globals that the called function and its helpers mutate. Answers are ignored."""
        names: set[str] = set()
        for helper in self.symbols.reachable_definitions({call.function}):
            if not marked_exercise(helper.statement):
                names |= self._changed_by_body(helper.statement, call.arguments)
        return names

    def _changed_by_body(self, definition: ast.stmt, arguments: set[str]) -> set[str]:
        """Return the globals that a definition's own code mutates when it is called with `arguments`."""
        effects = _effects_of_call(definition)
        changed = set(effects.changed)
        if ARGUMENT in changed:
            changed |= arguments & self.symbols.variables
        receivers = set(effects.receivers)
        if ARGUMENT in receivers:
            receivers |= arguments

        # Here, an unknown method counts as a mutation only on an instance of one of the program's classes.
        constructors = self.symbols.constructors
        instances = {name for name, cls in constructors.items() if cls in self.symbols.definitions}
        changed |= receivers & instances
        return changed - {ARGUMENT}


def _add_referenced_variables(names: set[str], refers_to: dict[str, set[str]]) -> None:
    """Add to `names` all that they refer to: after ``row = grid[0]``, mutating ``row`` mutates ``grid``."""
    waiting = list(names)
    while waiting:
        referenced = refers_to.get(waiting.pop(), set()) - names
        names |= referenced
        waiting += referenced


def globals_changed_by(definition: ast.stmt) -> frozenset[str]:
    """Return the globals that calling a definition may mutate. A function's arguments count as ARGUMENT."""
    changed = _effects_of_call(definition).changed
    return changed - {ARGUMENT} if isinstance(definition, ast.ClassDef) else changed


@lru_cache(maxsize=256)
def _effects_of_call(definition: ast.stmt) -> _CallEffects:
    """Return the globals that a definition mutates, and those on which it calls an unknown method."""
    nodes = list(ast.walk(definition))
    parameters = parameter_names(nodes)
    assigned = assigned_names(nodes)
    declared_global: set[str] = set()
    passed_in = {ARGUMENT}  # a parameter refers to an argument or to its default value
    for node in nodes:
        if isinstance(node, ast.Global):
            declared_global.update(node.names)
        elif isinstance(node, ast.arguments):
            passed_in |= possible_roots(*node.defaults, *node.kw_defaults)

    def visible_to_caller(names: set[str]) -> frozenset[str]:
        """Drop local variables, and replace parameters with the objects that they may refer to."""
        visible = (names - parameters - assigned) | (names & declared_global)
        if names & (parameters - {"self", "cls"}):
            visible |= passed_in
        return frozenset(visible)

    effects = effects_of_nodes(nodes)
    changed = visible_to_caller(effects.changed) | (declared_global & assigned)
    if "cls" in effects.changed:  # a class method mutates the class itself
        changed |= {getattr(definition, "name", "")}
    return _CallEffects(changed, visible_to_caller(effects.receivers))
