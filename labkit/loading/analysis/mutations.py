"""Estimate which global variables a top-level statement mutates, through calls and aliases too.

The loader skips a notebook's loops and calls unless they affect an answer. Here, it has to know that the last
statement mutates ``table``:

>>> from labkit.loading.analysis.statements import statements_in
>>> program = statements_in(["table = []", "def fill(): table.append(1)", "fill()"])
>>> Mutations(program).changed(program[-1])
{'table'}

``effects`` finds the direct effects of a statement. This module adds those that depend on the rest of the
program. A statement that defines an answer counts as mutating the pseudo-variable ``ANSWER``.
"""

import ast
from collections.abc import Iterable, Iterator

from labkit.loading.analysis.call_effects import effects_of_call
from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.effects import MUTATING_FUNCTIONS, Effects, NamedCall, effects_of
from labkit.loading.analysis.exercise_markers import marked_exercise
from labkit.loading.analysis.statement_kinds import NOTEBOOK_API
from labkit.loading.analysis.symbols import GlobalSymbols


class Mutations:
    """Side-effect analysis of a whole program, given `every` top-level statement in it."""

    def __init__(self, every: Iterable[TopLevelStatement]) -> None:
        self.symbols = GlobalSymbols(every)

    def changed(self, top_level: TopLevelStatement) -> set[str]:
        """Return the names that a statement changes without assigning to them at the top level."""
        effects = effects_of(top_level.statement)
        names = self._changed_directly(effects)
        for call in self._calls_into_program(effects):
            names |= self._changed_by_call(call)
        names = {name for name in names if not self.symbols.is_module(name)}  # ignore sys.path.append(...)

        # Assume that mutating a container also mutates its contents, unless the statement only collects
        # results of labkit's notebook functions, as in ``runs[n] = simulate(...)``.
        read_outside_functions = top_level.read_immediately
        uses_notebook_api = bool(read_outside_functions & NOTEBOOK_API)
        return self._with_referents(names, include_contents=not uses_notebook_api)

    def _changed_directly(self, effects: Effects) -> set[str]:
        # A method with unknown effects, as in ``log.compact()``, is assumed to mutate its receiver.
        receivers = effects.receivers & self.symbols.mutable_variables
        return effects.changed | receivers | self._changed_by_renamed_functions(effects.calls)

    def _changed_by_renamed_functions(self, calls: Iterable[NamedCall]) -> set[str]:
        """Find the mutations that ``effects_of`` misses because a function is called by another name."""
        names: set[str] = set()
        for call in calls:
            if call.function in self.symbols.aliases:  # ``add(x)`` after ``add = table.append``
                names.add(call.function)
            if self.symbols.original_name(call.function) in MUTATING_FUNCTIONS:  # ``heappush as push``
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

    def _changed_by_body(self, definition: ast.stmt, arguments: set[str]) -> frozenset[str]:
        """Return the globals that a definition's own code mutates when it is called with `arguments`.

        For ``def add(row): table.append(1); row.clear()``, the call ``add(first)`` gives {"table", "first"}.
        """
        # Each target's ``names`` returns its globals, plus the arguments if the code acts on a parameter.
        targets = effects_of_call(definition)
        variable_arguments = arguments & self.symbols.variables  # not functions, classes or imports
        changed = targets.changed.names(variable_arguments)
        # An unknown method needs a stricter filter: it counts as a mutation only on an instance of one of the
        # program's classes.
        receivers = targets.receivers.names(arguments)
        return changed.union(filter(self.symbols.is_own_instance, receivers))

    def _with_referents(self, names: set[str], *, include_contents: bool) -> set[str]:
        """Add all that `names` refer to: after ``row = grid[0]``, mutating ``row`` mutates ``grid``."""
        reached = set(names)
        waiting = list(names)
        while waiting:
            new = self.symbols.referents(waiting.pop(), include_contents=include_contents) - reached
            reached |= new
            waiting += new
        return reached
