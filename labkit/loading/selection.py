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
from labkit.loading.statements import ASSIGNMENTS, DEFINITIONS, KEPT, NOTEBOOK_API, Uses, parsed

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
    every = [use for cell in cells for use in cell.every]
    program = _Program(every)
    choices = []
    for cell in cells:
        kept = {id(use) for use in cell.kept}
        found = ((index, program.choice(use, id(use) in kept)) for index, use in enumerate(cell.every))
        choices.append({index: choice for index, choice in found if choice})
    return Selection(frozenset(program.needed), choices)


def closure(every: Iterable[Uses], needed: set[str], matters: Callable[[Uses, set[str]], object]) -> set[str]:
    """Extend `needed` with the names read by statements that satisfy `matters`, until nothing changes."""
    waiting = list(every)
    while found := {id(use): use for use in waiting if matters(use, needed)}:
        needed.update(*(use.read for use in found.values()))
        waiting = [use for use in waiting if id(use) not in found]
    return needed


def defined_answers(every: Iterable[Uses]) -> set[str]:
    """Return the global names of the answers, except those that become methods (see ``is_method``)."""
    answers = (use for use in every if ANSWER in effects_of(use.statement).changed)
    return {name for use in answers if not is_method(use.statement) for name in use.made} - {"_marked"}


def is_method(statement: ast.stmt) -> bool:
    """Whether `statement` is marked ``@exercise(..., into=...)``, which makes it a method of a class."""
    marks = (mark for mark in getattr(statement, "decorator_list", ()) if isinstance(mark, ast.Call))
    return any(word.arg == "into" for mark in marks for word in mark.keywords)


class _Program:
    def __init__(self, every: Sequence[Uses]) -> None:
        self._every, self._mutations = every, Mutations(every)
        self._affected = {id(use): use.made | self._mutations.changed(use) for use in every}
        self._own = self._mutations.definitions.keys() | self._mutations.variables
        definitions = (use.needed for use in every if isinstance(use.statement, DEFINITIONS))
        self.needed = {ANSWER, "*", *defined_answers(every)}.union(*definitions)
        closure(every, self.needed, self._matters)

    def _matters(self, use: Uses, needed: set[str]) -> bool:
        if not self._affected[id(use)] & needed:
            return False
        return not (self._is_sweep(use) and self._obstacle(use.statement) and self._is_experiment(use))

    def choice(self, use: Uses, is_kept: bool) -> Choice | None:
        """Decide how to load a statement, or return None to apply the default.

        `is_kept` is true if the statement runs by default, as imports, definitions and most assignments do.
        """
        statement, affected = use.statement, self._affected[id(use)]
        if is_kept:
            is_unused = isinstance(statement, ASSIGNMENTS) and not affected & self.needed
            return Choice(None) if is_unused and self._experiment(use.needed) else None
        if not affected & self.needed:
            return None
        if self._is_sweep(use):  # keep print's arguments, since they may start a simulation
            run = _without_output(statement, OUTPUT - self._own, lambda _call: True)
            if not self._obstacle(run):
                return Choice(run, frozenset(affected), is_sweep=True)
            if self._is_experiment(use):
                return None
        is_loop = isinstance(statement, ast.For | ast.While)

        def changes_a_needed_name(call: ast.stmt) -> bool:
            return bool(self._mutations.changed(use._replace(statement=call)) & self.needed)

        calls = (OUTPUT if is_loop else OUTPUT | NOTEBOOK_API) - self._own
        run = _without_output(statement, calls, changes_a_needed_name)
        if reason := self._obstacle(run):
            return None if self._is_overwritten(use) else Choice(None, reason=reason)
        return Choice(run, frozenset(affected))

    def _is_overwritten(self, use: Uses) -> bool:
        """Whether all needed names that `use` affects are redefined later, before any code reads them."""
        names = set(self._affected[id(use)] & self.needed)
        for later in self._every[self._every.index(use) + 1 :]:
            if isinstance(later.statement, KEPT):
                names -= later.made - later.needed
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
        others = (other.made for other in self._every if isinstance(other.statement, KEPT))
        effects, only_here = effects_of(use.statement), use.made.difference(*others)
        return not (effects.filled | only_here | effects.changed & {ANSWER}) & self.needed

    def _is_experiment(self, sweep: Uses) -> bool:
        """Whether a loop uses the notebook API, or changes no needed name other than its loop variable."""
        target = getattr(sweep.statement, "target", ast.Pass())
        variables = {node.id for node in ast.walk(target) if isinstance(node, ast.Name)}
        return bool(self._experiment(sweep.needed)) or self._affected[id(sweep)] & self.needed <= variables

    def _obstacle(self, statement: ast.stmt) -> str:
        """Return the reason why a statement must not run during loading, with advice, or "" if it may run."""
        nodes = list(_evaluated(statement))
        names = {node.id for node in nodes if isinstance(node, ast.Name)}
        remedy = COPY_THE_RESULT if isinstance(statement, ASSIGNMENTS) else SPLIT
        if any(isinstance(node, ast.Await | ast.AsyncFor | ast.AsyncWith) for node in nodes):
            return f"it uses await. {remedy}"
        if called := self._experiment(names):
            return f"it uses {called}, which must not run inside a node. {remedy}"
        asks_for_modules = any(getattr(node, "attr", "") == "modules" for node in nodes)
        if external := "sys.modules" if asks_for_modules and "sys" in names else self._among(names, EXTERNAL):
            return f"it uses {external}, so its result depends on the run or the machine. {remedy}"
        return ""

    def _experiment(self, names: Iterable[str]) -> str:
        return self._among(names, EXPERIMENTS)

    def _among(self, names: Iterable[str], listed: frozenset[str]) -> str:
        """Return the first name in `listed` that is reachable from `names`, or "" if there is none."""
        helpers = (use.read for use in self._mutations.reached(names))
        for name in sorted({*names}.union(*helpers) - self._own):
            origin = self._mutations.imported.get(name, name).split(".")
            if (origin[-1] if origin[0] == "labkit" else origin[0]) in listed:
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
    quiet = _Quiet(calls, keeps_arguments).visit(copy.deepcopy(statement))
    assert isinstance(quiet, ast.stmt)
    return quiet


class _Quiet(ast.NodeTransformer):
    """Removes nested calls that only produce output, and replaces ``__name__`` with ``"__main__"``."""

    def __init__(self, calls: frozenset[str], keeps_arguments: Callable[[ast.stmt], bool]) -> None:
        self._calls, self._keeps_arguments = calls, keeps_arguments

    def visit(self, node: ast.AST) -> ast.AST:
        if isinstance(node, DEFINITIONS):
            return node
        if isinstance(node, ast.Name) and node.id == "__name__" and isinstance(node.ctx, ast.Load):
            return ast.copy_location(ast.Constant("__main__"), node)
        if isinstance(node, ast.Expr) and isinstance(call := node.value, ast.Call):
            name = getattr(call.func, "id", "")
            assigns = any(isinstance(one, ast.NamedExpr) for one in ast.walk(call))
            if name in self._calls and not (
                assigns or effects_of(node).changed or self._keeps_arguments(node)
            ):
                return ast.copy_location(ast.Pass(), node)
            if name in self._calls & OUTPUT:
                node.value = ast.copy_location(ast.Tuple(call.args, ast.Load()), call)
        return self.generic_visit(node)
