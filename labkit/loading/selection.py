"""Program slicing: decide which top-level statements of a learner's cells run when the program is loaded.

A notebook mixes *answers* (definitions marked ``@exercise``) with experiments that the loader should not
repeat. By default, only imports, definitions and assignments run. Any other statement runs if it affects a
*needed* name, one that an answer depends on::

    PEERS = []                           # runs by default
    for n in range(3): PEERS.append(n)   # runs, because PEERS is needed
    PEERS.append(input())                # skipped with a warning: it is unsafe to rerun
    print(PEERS)                         # skipped silently: it affects no needed name

    @exercise("1.1")
    def quorum(): return len(PEERS) // 2 + 1

A ``Uses`` is a top-level statement, with the global names that it defines and reads. docs/grading.md
describes the selection for instructors.
"""

from __future__ import annotations

import ast
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from labkit.loading.effects import ANSWER, ANY_NAME, effects_of
from labkit.loading.load_safety import (
    LoadSafety,
)
from labkit.loading.mutations import Mutations
from labkit.loading.silencing import OUTPUT_FUNCTIONS, without_calls
from labkit.loading.statements import (
    ASSIGNMENTS,
    DEFINITIONS,
    LOADED_BY_DEFAULT,
    NOTEBOOK_API,
    Parsed,
    Uses,
    names_defined_by,
    names_read_by,
    parsed,
)
from labkit.loading.syntax import names_in


class Choice(NamedTuple):
    """A decision to run or skip one statement. It overrides the default for that type of statement."""

    run: ast.stmt | None
    """The statement to run, with calls such as ``print`` removed, or None if it is skipped."""
    changed: frozenset[str] = frozenset()
    """The names that `run` defines or mutates. They are restored if it fails."""
    reason: str = ""
    """Why the statement is skipped although an answer needs it, and how to fix that."""
    is_sweep: bool = False
    """Whether `run` is a parameter sweep: a loop that only tries several values of a variable."""


class Selection(NamedTuple):
    """The needed names and, for each cell, a map from a statement's index to its ``Choice``."""

    needed: frozenset[str]
    choices: Sequence[Mapping[int, Choice]]


@lru_cache(maxsize=64)
def select(sources: tuple[str, ...]) -> Selection:
    """Select the statements to run, given the source of each cell of a program."""
    cells = [parsed(source) for source in sources]
    selector = _Selector([use for cell in cells for use in cell.statements])
    choices = [selector.choices_in(cell) for cell in cells]
    return Selection(frozenset(selector.needed), choices)


def closure(every: Iterable[Uses], needed: set[str], matters: Callable[[Uses, set[str]], object]) -> set[str]:
    """Add to `needed`, in place, the names that relevant statements read, until nothing changes. Return it.

    `every` holds the statements. One is relevant if ``matters(statement, needed)`` is true.
    """
    waiting = list(every)
    while True:
        relevant = {id(use): use for use in waiting if matters(use, needed)}
        if not relevant:
            return needed
        needed.update(names_read_by(relevant.values()))
        waiting = [use for use in waiting if id(use) not in relevant]


def defined_answers(every: Iterable[Uses]) -> set[str]:
    """Return the global names of the answers, except those that become methods (see ``is_method``)."""
    answers = (use for use in every if _defines_answer(use.statement))
    names = names_defined_by(use for use in answers if not is_method(use.statement))
    return names - {"_marked"}  # a variable of the generated cell that marks a project's answers


def _defines_answer(statement: ast.stmt) -> bool:
    return ANSWER in effects_of(statement).changed


def is_method(statement: ast.stmt) -> bool:
    """Whether `statement` is marked ``@exercise(..., into=...)``, which makes it a method of a class."""
    for decorator in getattr(statement, "decorator_list", ()):
        if isinstance(decorator, ast.Call) and any(keyword.arg == "into" for keyword in decorator.keywords):
            return True
    return False


class _Selector:
    """Computes the `needed` names of a program, and from them the choice for each statement."""

    def __init__(self, statements: Sequence[Uses]) -> None:
        self._statements = statements
        self._mutations = Mutations(statements)
        self._safety = LoadSafety(self._mutations.symbols)
        self._learner_names = self._mutations.symbols.own_names()
        # The names that each statement defines or mutates.
        self._affected = {id(use): use.defined_names | self._mutations.changed(use) for use in statements}

        self.needed = _directly_needed(statements)
        # This grows ``self.needed`` in place, so each round sees the names that the previous one added.
        closure(statements, self.needed, lambda use, _needed: self._inputs_are_needed(use))

    def choices_in(self, cell: Parsed) -> dict[int, Choice]:
        """Return the choices that override the default, by the index of their statement in `cell`."""
        always_loaded = {id(use) for use in cell.always_loaded}
        choices = {}
        for index, use in enumerate(cell.statements):
            if id(use) in always_loaded:
                if self._is_unused_experiment(use):
                    choices[index] = Choice(run=None)
            elif choice := self._choice(use):
                choices[index] = choice
        return choices

    def _needed_outputs(self, use: Uses) -> frozenset[str]:
        """Return the needed names that a statement defines or mutates."""
        return self._affected[id(use)] & self.needed

    def _inputs_are_needed(self, use: Uses) -> bool:
        """Whether the names that a statement reads are needed too."""
        if not self._needed_outputs(use):
            return False
        is_unsafe_sweep = self._is_sweep(use) and self._safety.reason_to_skip(use.statement)
        is_skipped_silently = is_unsafe_sweep and self._is_dispensable(use)
        return not is_skipped_silently

    def _is_unused_experiment(self, use: Uses) -> bool:
        """Whether this is an assignment such as ``run = Simulation(...)`` that no answer needs."""
        if not isinstance(use.statement, ASSIGNMENTS) or self._needed_outputs(use):
            return False
        return bool(self._safety.experiment_api_used_by(use.read_immediately))

    def _choice(self, use: Uses) -> Choice | None:
        """Decide on a statement that does not run by default. Return None to skip it without a warning."""
        if not self._needed_outputs(use):
            return None
        affected = self._affected[id(use)]

        if self._is_sweep(use):
            # Keep print's arguments, since they show whether the loop starts a simulation.
            output_functions = OUTPUT_FUNCTIONS - self._learner_names
            sweep = without_calls(use.statement, output_functions, must_evaluate=lambda _call: True)
            if not self._safety.reason_to_skip(sweep):
                return Choice(run=sweep, changed=affected, is_sweep=True)
            if self._is_dispensable(use):
                return None

        statement = self._silenced(use)
        reason = self._safety.reason_to_skip(statement)
        if not reason:
            return Choice(run=statement, changed=affected)
        if self._is_overwritten(use):
            return None
        return Choice(run=None, reason=reason)

    def _silenced(self, use: Uses) -> ast.stmt:
        """Return a statement without its output and, unless it is a loop, without calls such as ``check``."""

        def changes_a_needed_name(call: ast.stmt) -> bool:
            return bool(self._mutations.changed(use._replace(statement=call)) & self.needed)

        is_loop = isinstance(use.statement, ast.For | ast.While)
        functions = OUTPUT_FUNCTIONS if is_loop else OUTPUT_FUNCTIONS | NOTEBOOK_API
        return without_calls(
            use.statement, functions - self._learner_names, must_evaluate=changes_a_needed_name
        )

    def _is_overwritten(self, use: Uses) -> bool:
        """Whether all needed names that `use` affects are redefined later, before any code reads them."""
        still_live = set(self._needed_outputs(use))
        for later in self._statements[self._statements.index(use) + 1 :]:
            if isinstance(later.statement, LOADED_BY_DEFAULT):
                still_live -= later.defined_names - later.read_immediately
            if still_live & later.read:
                break
        return not still_live

    def _is_sweep(self, use: Uses) -> bool:
        """Whether a statement is a parameter sweep, such as ``for TIMEOUT in (10, 50): simulate(...)``.

        A sweep overwrites a needed variable only to try out values. A loop is no sweep if it builds a part of
        the program: if it defines an answer, accumulates results in a needed variable, or provides the only
        definition of one.
        """
        if not isinstance(use.statement, ast.For | ast.While):
            return False
        loaded_by_default = (
            other for other in self._statements if isinstance(other.statement, LOADED_BY_DEFAULT)
        )
        defined_only_here = use.defined_names - names_defined_by(loaded_by_default)
        accumulators = effects_of(use.statement).filled
        results = accumulators | defined_only_here
        return not _defines_answer(use.statement) and results.isdisjoint(self.needed)

    def _is_dispensable(self, sweep: Uses) -> bool:
        """Whether skipping a sweep needs no warning.

        That is so if it runs simulations or checks, or changes no needed name other than its loop variable.
        """
        if self._safety.experiment_api_used_by(sweep.read_immediately):
            return True
        loop_variables = names_in(sweep.statement.target) if isinstance(sweep.statement, ast.For) else set()
        return self._needed_outputs(sweep) <= loop_variables


def _directly_needed(statements: Sequence[Uses]) -> set[str]:
    """Return the names from which the search for needed names starts."""
    # Defining an answer counts as changing the pseudo-variable ANSWER. ``import *`` and configuring logging
    # count as changing ANY_NAME. Needing both therefore selects all such statements.
    needed = {ANSWER, ANY_NAME, *defined_answers(statements)}
    for use in statements:
        if isinstance(use.statement, DEFINITIONS):  # it always runs, so it needs its bases and decorators
            needed |= use.read_immediately
    return needed
