"""Program slicing: decide which top-level statements of a learner's cells run when the program is loaded.

An *answer* is a definition marked ``@exercise``, and a name is *needed* if an answer depends on it. An
*experiment* is a statement that uses the notebook API, for example to start a simulation or a check.

Imports, definitions and assignments run by default. Any other statement runs only if it defines an answer or
affects a needed name. Even then, the statement is skipped if it is an experiment or depends on the machine.
docs/grading.md states the rule for instructors.
"""

from __future__ import annotations

import ast
import copy
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from labkit.loading.mutations import ANSWER, Mutations, effects_of
from labkit.loading.statements import (
    ASSIGNMENTS,
    DEFINITIONS,
    KEPT,
    NOTEBOOK_API,
    Parsed,
    Uses,
    names_defined_by,
    names_read_by,
    parsed,
)
from labkit.loading.syntax import find_nodes, names_in

EXPERIMENTS = frozenset({*NOTEBOOK_API, "Cluster", "Simulation", "practice", "reveal", "verify"})
OUTPUT = frozenset({"display", "pprint", "print"})
EXTERNAL = frozenset({
    "exit", "get_ipython", "input", "open", "quit",
    "asyncio", "datetime", "glob", "multiprocessing", "os", "pathlib", "random", "ray", "requests", "secrets",
    "shutil", "socket", "subprocess", "tempfile", "threading", "time", "timeit", "urllib", "uuid",
})  # fmt: skip
"""Builtins and modules whose results differ between runs or machines, or that act outside the process."""

COPY_THE_RESULT = "Write the values that your answer needs as constants"
SPLIT = "Move the definitions that your answer needs out of it, and write computed values as constants"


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
    program = _Program([use for cell in cells for use in cell.statements])
    choices = [program.choices_in(cell) for cell in cells]
    return Selection(frozenset(program.needed), choices)


def closure(every: Iterable[Uses], needed: set[str], matters: Callable[[Uses, set[str]], object]) -> set[str]:
    """Extend `needed` with the names read by statements that satisfy `matters`, until nothing changes."""
    waiting = list(every)
    while True:
        relevant = {id(use): use for use in waiting if matters(use, needed)}
        if not relevant:
            return needed
        needed.update(names_read_by(relevant.values()))
        waiting = [use for use in waiting if id(use) not in relevant]


def defined_answers(every: Iterable[Uses]) -> set[str]:
    """Return the global names of the answers, except those that become methods (see ``is_method``)."""
    answers = (use for use in every if ANSWER in effects_of(use.statement).changed)
    names = names_defined_by(use for use in answers if not is_method(use.statement))
    return names - {"_marked"}  # a variable of the generated cell that marks a project's answers


def is_method(statement: ast.stmt) -> bool:
    """Whether `statement` is marked ``@exercise(..., into=...)``, which makes it a method of a class."""
    for decorator in getattr(statement, "decorator_list", ()):
        if isinstance(decorator, ast.Call) and any(keyword.arg == "into" for keyword in decorator.keywords):
            return True
    return False


class _Program:
    """Computes the `needed` names of a program, and from them the choice for each statement."""

    def __init__(self, statements: Sequence[Uses]) -> None:
        self._statements = statements
        self._mutations = Mutations(statements)
        # The names that each statement defines or mutates.
        self._affected = {id(use): use.defined_names | self._mutations.changed(use) for use in statements}
        self._learner_names = self._mutations.definitions.keys() | self._mutations.variables

        self.needed = {ANSWER, "*", *defined_answers(statements)}
        for use in statements:
            if isinstance(use.statement, DEFINITIONS):  # it always runs, so its bases and decorators must too
                self.needed |= use.read_immediately
        closure(statements, self.needed, self._matters)

    def _matters(self, use: Uses, needed: set[str]) -> bool:
        """Whether the names that a statement reads are needed too."""
        if not self._affected[id(use)] & needed:
            return False
        is_skipped_sweep = self._is_sweep(use) and self._obstacle(use.statement) and self._is_experiment(use)
        return not is_skipped_sweep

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

    def _is_unused_experiment(self, use: Uses) -> bool:
        """Whether this is an assignment that no answer needs, and that uses the notebook API."""
        if not isinstance(use.statement, ASSIGNMENTS) or self._affected[id(use)] & self.needed:
            return False
        return bool(self._experiment_name(use.read_immediately))

    def _choice(self, use: Uses) -> Choice | None:
        """Decide on a statement that does not run by default. Return None to skip it without a warning."""
        affected = self._affected[id(use)]
        if not affected & self.needed:
            return None

        if self._is_sweep(use):  # keep print's arguments, since they may start a simulation
            sweep = _without_output(use.statement, OUTPUT - self._learner_names, lambda _call: True)
            if not self._obstacle(sweep):
                return Choice(sweep, affected, is_sweep=True)
            if self._is_experiment(use):
                return None

        statement = self._silenced(use)
        reason = self._obstacle(statement)
        if not reason:
            return Choice(statement, affected)
        if self._is_overwritten(use):
            return None
        return Choice(run=None, reason=reason)

    def _silenced(self, use: Uses) -> ast.stmt:
        """Return a statement without its output and, unless it is a loop, without notebook API calls."""

        def changes_a_needed_name(call: ast.stmt) -> bool:
            return bool(self._mutations.changed(use._replace(statement=call)) & self.needed)

        is_loop = isinstance(use.statement, ast.For | ast.While)
        calls = OUTPUT if is_loop else OUTPUT | NOTEBOOK_API
        return _without_output(use.statement, calls - self._learner_names, changes_a_needed_name)

    def _is_overwritten(self, use: Uses) -> bool:
        """Whether all needed names that `use` affects are redefined later, before any code reads them."""
        names = set(self._affected[id(use)] & self.needed)
        for later in self._statements[self._statements.index(use) + 1 :]:
            if isinstance(later.statement, KEPT):
                names -= later.defined_names - later.read_immediately
            if names & later.read:
                break
        return not names

    def _is_sweep(self, use: Uses) -> bool:
        """Whether a statement is a parameter sweep: a loop that tries several values of a variable.

        A sweep may overwrite a needed variable. It does not accumulate results in a needed variable, provide
        the only definition of such a variable, or define an answer.
        """
        if not isinstance(use.statement, ast.For | ast.While):
            return False
        loaded_by_default = (other for other in self._statements if isinstance(other.statement, KEPT))
        defined_only_here = use.defined_names - names_defined_by(loaded_by_default)
        effects = effects_of(use.statement)
        results = effects.filled | defined_only_here
        return ANSWER not in effects.changed and results.isdisjoint(self.needed)

    def _is_experiment(self, sweep: Uses) -> bool:
        """Whether a loop uses the notebook API, or changes no needed name other than its loop variable."""
        if self._experiment_name(sweep.read_immediately):
            return True
        loop_variables = names_in(sweep.statement.target) if isinstance(sweep.statement, ast.For) else set()
        return (self._affected[id(sweep)] & self.needed) <= loop_variables

    def _obstacle(self, statement: ast.stmt) -> str:
        """Return the reason why a statement must not run during loading, with advice, or "" if it may run."""
        nodes = list(_evaluated(statement))
        names = {node.id for node in nodes if isinstance(node, ast.Name)}
        remedy = COPY_THE_RESULT if isinstance(statement, ASSIGNMENTS) else SPLIT
        if any(isinstance(node, ast.Await | ast.AsyncFor | ast.AsyncWith) for node in nodes):
            return f"it uses await. {remedy}"
        if called := self._experiment_name(names):
            return f"it uses {called}, which must not run inside a node. {remedy}"
        asks_for_modules = any(getattr(node, "attr", "") == "modules" for node in nodes)
        uses_sys_modules = asks_for_modules and "sys" in names
        external = "sys.modules" if uses_sys_modules else self._first_reachable(names, EXTERNAL)
        if external:
            return f"it uses {external}, so its result depends on the run or the machine. {remedy}"
        return ""

    def _experiment_name(self, names: Iterable[str]) -> str:
        return self._first_reachable(names, EXPERIMENTS)

    def _first_reachable(self, names: Iterable[str], listed: frozenset[str]) -> str:
        """Return the first name in `listed` that is reachable from `names`, or "" if there is none."""
        reachable = names_read_by(self._mutations.reached(names)).union(names)
        for name in sorted(reachable - self._learner_names):
            origin = self._mutations.imported.get(name, name).split(".")
            # The kit's functions are listed by their own name, and other imports by their package.
            listed_as = origin[-1] if origin[0] == "labkit" else origin[0]
            if listed_as in listed:
                return name
        return ""


def _evaluated(node: ast.AST) -> Iterable[ast.AST]:
    """Yield the AST nodes of a statement, excluding function definitions and lambdas."""
    if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
        yield node
        for child in ast.iter_child_nodes(node):
            yield from _evaluated(child)


def _without_output(
    statement: ast.stmt, calls: frozenset[str], keeps_arguments: Callable[[ast.stmt], bool]
) -> ast.stmt:
    """Copy a statement without its calls of the functions in `calls`.

    `keeps_arguments` tells whether the arguments of such a call must still be evaluated.
    """
    quiet = _Quiet(calls, keeps_arguments).visit(copy.deepcopy(statement))
    assert isinstance(quiet, ast.stmt)
    return quiet


class _Quiet(ast.NodeTransformer):
    """Removes nested calls that only produce output, and replaces ``__name__`` with ``"__main__"``."""

    def __init__(self, calls: frozenset[str], keeps_arguments: Callable[[ast.stmt], bool]) -> None:
        self._calls = calls
        self._keeps_arguments = keeps_arguments

    def visit(self, node: ast.AST) -> ast.AST:
        match node:
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                return node
            case ast.Name("__name__", ast.Load()):
                return ast.copy_location(ast.Constant("__main__"), node)
            case ast.Expr(ast.Call(ast.Name(function)) as call) if function in self._calls:
                if not self._has_side_effects(node):
                    return ast.copy_location(ast.Pass(), node)
                if function in OUTPUT:  # evaluate only the arguments
                    node.value = ast.copy_location(ast.Tuple(call.args, ast.Load()), call)
        return self.generic_visit(node)

    def _has_side_effects(self, call: ast.Expr) -> bool:
        assigns = any(find_nodes(ast.NamedExpr, call))
        return assigns or bool(effects_of(call).changed) or self._keeps_arguments(call)
