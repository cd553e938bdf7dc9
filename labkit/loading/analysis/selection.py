"""Program slicing: decide which top-level statements of a learner's cells run when the program is loaded.

A notebook mixes answers with experiments that the loader should not repeat. By default, only imports,
definitions and assignments run. Any other statement runs if it affects a needed name::

    PEERS = []                           # runs by default
    for n in range(3): PEERS.append(n)   # runs, because PEERS is needed
    PEERS.append(input())                # skipped with a warning: it is unsafe to rerun
    print(PEERS)                         # skipped silently: it affects no needed name

    @exercise("1.1")
    def quorum(): return len(PEERS) // 2 + 1

docs/grading.md describes the selection for instructors.
"""

import ast
import copy
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.effects import effects_of
from labkit.loading.analysis.load_safety import LoadSafety
from labkit.loading.analysis.mutations import Mutations
from labkit.loading.analysis.needed_names import needed_names
from labkit.loading.analysis.statement_kinds import (
    ASSIGNMENTS,
    LOADED_BY_DEFAULT,
    NOTEBOOK_API,
    calls_debugger,
)
from labkit.loading.analysis.statements import Parsed, parsed
from labkit.loading.analysis.sweeps import is_dispensable, is_sweep
from labkit.loading.analysis.syntax import find_nodes

OUTPUT_FUNCTIONS = frozenset({"display", "pprint", "print"})


class Choice(NamedTuple):
    """A decision to run or skip one statement. It overrides the default for that type of statement."""

    statement_to_run: ast.stmt | None
    """The statement to run, with calls such as ``print`` removed, or None if it is skipped."""
    changed: frozenset[str] = frozenset()
    """The names that `statement_to_run` defines or mutates. They are restored if it fails."""
    reason: str = ""
    """Why the statement is skipped although an answer needs it, and how to fix that."""
    is_sweep: bool = False
    """Whether `statement_to_run` is a sweep.

    If a sweep turns out to start a simulation or read an undefined name, it is undone without a warning.
    """


SKIP_SILENTLY = Choice(statement_to_run=None)


class Selection(NamedTuple):
    """The needed names and, for each cell, a map from a statement's index to its ``Choice``."""

    needed: frozenset[str]
    choices: Sequence[Mapping[int, Choice]]
    cells: Sequence[Parsed]


@lru_cache(maxsize=64)
def select(sources: tuple[str, ...]) -> Selection:
    """Select the statements to run, given the source of each cell of a program."""
    cells = [parsed(source) for source in sources]
    selector = _Selector([top_level for cell in cells for top_level in cell.statements])
    choices = [selector.choices_in(cell) for cell in cells]
    return Selection(selector.needed, choices, cells)


def top_level_breakpoints(file: Parsed) -> Iterator[tuple[int, Choice]]:
    """Yield a choice to run each call of a debugger in a file. One in a cell has already fired."""
    for index, top_level in enumerate(file.statements):
        if calls_debugger(top_level.statement):
            yield index, Choice(statement_to_run=top_level.statement)


class _Selector:
    """Computes the `needed` names of a program, and from them the choice for each statement."""

    def __init__(self, statements: Sequence[TopLevelStatement]) -> None:
        self._statements = statements
        self._mutations = Mutations(statements)
        self._safety = LoadSafety(self._mutations.symbols)
        self._learner_names = self._mutations.symbols.own_names()
        # The names that each statement defines or mutates.
        self._outputs = {
            top_level: top_level.defined_names | self._mutations.changed(top_level)
            for top_level in statements
        }
        self.needed = needed_names(statements, self._outputs, self._safety)

    def choices_in(self, cell: Parsed) -> dict[int, Choice]:
        """Return the choices that differ from the default, by the index of their statement in `cell`."""
        # These have a type in LOADED_BY_DEFAULT, but exclude assignments such as ``run = simulate(...)``.
        runs_by_default = set(cell.always_loaded)
        choices = {}
        for index, top_level in enumerate(cell.statements):
            if top_level in runs_by_default:
                if self._is_unused_experiment(top_level):
                    choices[index] = SKIP_SILENTLY
            else:
                choice = self._choose(top_level)
                if choice != SKIP_SILENTLY:
                    choices[index] = choice
        return choices

    def _needed_outputs(self, top_level: TopLevelStatement) -> frozenset[str]:
        return self._outputs[top_level] & self.needed

    def _is_unused_experiment(self, top_level: TopLevelStatement) -> bool:
        """Whether this is an assignment such as ``run = Simulation(...)`` that no answer needs."""
        if not isinstance(top_level.statement, ASSIGNMENTS) or self._needed_outputs(top_level):
            return False
        return bool(self._safety.experiment_api_used_by(top_level.read_immediately))

    def _choose(self, top_level: TopLevelStatement) -> Choice:
        """Decide on a statement that does not run by default, such as a loop or a call."""
        if not self._needed_outputs(top_level):
            return SKIP_SILENTLY
        if is_sweep(top_level, self._statements, self.needed):
            return self._choose_for_sweep(top_level)
        return self._run_if_safe(top_level)

    def _choose_for_sweep(self, sweep: TopLevelStatement) -> Choice:
        """Decide on a loop such as ``for TIMEOUT in (10, 50): print(measure())``."""
        # Keep print's arguments, since they show whether the loop starts a simulation.
        output_functions = OUTPUT_FUNCTIONS - self._learner_names
        loop = without_calls(sweep.statement, output_functions, must_evaluate=lambda _call: True)
        if not self._safety.reason_to_skip(loop):
            return Choice(statement_to_run=loop, changed=self._outputs[sweep], is_sweep=True)
        # The loop is unsafe. Drop it if it runs simulations, or if its only needed output is TIMEOUT itself.
        if is_dispensable(sweep, self._needed_outputs(sweep), self._safety):
            return SKIP_SILENTLY
        # Try again without print's arguments, which may be the only unsafe part: ``print(time.time())``.
        return self._run_if_safe(sweep)

    def _run_if_safe(self, top_level: TopLevelStatement) -> Choice:
        """Choose to run a statement. If that is unsafe, skip it, with a warning if its results matter."""
        statement = self._silenced(top_level)
        reason = self._safety.reason_to_skip(statement)
        if not reason:
            return Choice(statement_to_run=statement, changed=self._outputs[top_level])
        if self._is_overwritten(top_level):
            return SKIP_SILENTLY
        return Choice(statement_to_run=None, reason=reason)

    def _silenced(self, top_level: TopLevelStatement) -> ast.stmt:
        """Return a statement without calls such as ``print`` and ``check``.

        A loop loses only its output. If it calls ``check`` or ``simulate``, it is then skipped as a whole.
        """

        def changes_a_needed_name(call: ast.stmt) -> bool:
            return bool(self._mutations.changed(top_level._replace(statement=call)) & self.needed)

        is_loop = isinstance(top_level.statement, ast.For | ast.While)
        functions = OUTPUT_FUNCTIONS if is_loop else OUTPUT_FUNCTIONS | NOTEBOOK_API
        return without_calls(
            top_level.statement, functions - self._learner_names, must_evaluate=changes_a_needed_name
        )

    def _is_overwritten(self, top_level: TopLevelStatement) -> bool:
        """Whether all needed names that a statement affects are redefined before any code reads them."""
        still_live = set(self._needed_outputs(top_level))
        for later in self._statements[self._statements.index(top_level) + 1 :]:
            if isinstance(later.statement, LOADED_BY_DEFAULT):
                still_live -= later.defined_names - later.read_immediately
            if still_live & later.read:
                break
        return not still_live


# -- Rerunning a statement without its output ------------------------------------------------------


def without_calls(
    statement: ast.stmt, functions: frozenset[str], must_evaluate: Callable[[ast.stmt], bool]
) -> ast.stmt:
    """Copy a statement, with ``pass`` in place of each line that only calls one of `functions`.

    A call stays if it has visible side effects, or if `must_evaluate` returns True for it. If such a call
    prints, as in ``print(queue.pop())``, only its arguments stay (see ``_arguments_to_keep``).

    ``__name__`` becomes ``"__main__"``, its value in the notebook. Function and class bodies are unchanged.

    This lets the loader rerun a statement silently:

    >>> loop = ast.parse("while queue: print('next'); print(queue.pop())").body[0]
    >>> print(ast.unparse(without_calls(loop, OUTPUT_FUNCTIONS, must_evaluate=lambda call: False)))
    while queue:
        pass
        (queue.pop(),)
    """
    result = _CallRemover(functions, must_evaluate).visit(copy.deepcopy(statement))
    assert isinstance(result, ast.stmt)
    return result


class _CallRemover(ast.NodeTransformer):
    """Rewrites a syntax tree in place, as ``without_calls`` describes."""

    def __init__(self, functions: frozenset[str], must_evaluate: Callable[[ast.stmt], bool]) -> None:
        self._functions = functions
        self._must_evaluate = must_evaluate

    def visit(self, node: ast.AST) -> ast.AST:
        match node:
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                return node
            case ast.Name("__name__", ast.Load()):
                return ast.copy_location(ast.Constant("__main__"), node)
            case ast.Expr(ast.Call(ast.Name(function)) as call) if function in self._functions:
                if not self._has_side_effects(node):
                    return ast.copy_location(ast.Pass(), node)
                if function in OUTPUT_FUNCTIONS:  # evaluate only the arguments
                    node.value = ast.copy_location(ast.Tuple(_arguments_to_keep(call), ast.Load()), call)
        return self.generic_visit(node)

    def _has_side_effects(self, call: ast.Expr) -> bool:
        assigns = any(find_nodes(ast.NamedExpr, call))
        return assigns or bool(effects_of(call).changed) or self._must_evaluate(call)


def _arguments_to_keep(call: ast.Call) -> list[ast.expr]:
    """Return the positional arguments, and the keyword arguments that call or assign something.

    ``file`` is left out, because opening a file is part of the output.
    """
    arguments = list(call.args)
    for keyword in call.keywords:
        may_have_effects = any(isinstance(part, ast.Call | ast.NamedExpr) for part in ast.walk(keyword))
        if may_have_effects and keyword.arg != "file":
            arguments.append(keyword.value)
    return arguments
