"""Load a notebook cell into a learner's program statement by statement, and report skipped statements.

If PEERS and SIZE are needed::

    import pandas                       # runs, but may be missing, since it is not needed
    for n in range(3): PEERS.append(n)  # runs, since it changes PEERS; undone if it fails
    run = simulate(Server)              # is ignored, since loading never repeats a simulation
    SIZE = len(run.nodes)               # is skipped with a warning, since run is undefined

Imports, definitions and assignments run by default. ``selection`` overrides the default for a statement, such
as the loop above, with a ``Choice``.
"""

import ast
import sys
import types
from collections.abc import Iterator, Mapping, Set
from functools import lru_cache
from typing import Any, NamedTuple

from labkit.loading.analysis.cell_text import lines_of
from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.effects import effects_of
from labkit.loading.analysis.load_safety import SPLIT_ADVICE, USE_CONSTANTS_ADVICE
from labkit.loading.analysis.selection import Choice
from labkit.loading.analysis.statement_kinds import IMPORTS, first_line, imported_names
from labkit.loading.analysis.statements import parsed
from labkit.loading.analysis.syntax import find_nodes, package_of
from labkit.loading.analysis.unrunnable_assignments import missing_input
from labkit.loading.guarded_execution import CPU_S, OutOfTime, prepare_undo, time_limit
from labkit.loading.sections import compile_statements
from labkit.support.interpreter.loading_guard import StartedExperiment, experiments_forbidden
from labkit.support.interpreter.source_files import label_of

QUOTE_CHARS_MAX = 60
UNDEFINED = "which the program does not define"


class Omission(str):
    """A warning that a statement which an answer needs was skipped."""


class SkippedStatement(NamedTuple):
    """A statement that did not run, or that failed and was undone."""

    warning: str
    """The message for the learner, or "" if no answer needs the statement."""
    missing_by_target: dict[str, str]
    """{"y": "x"} if ``y = x + 1`` was skipped because ``x`` is undefined. Empty for any other reason."""


def run_statements(
    name: str, source: str, choices: Mapping[int, Choice], needed: Set[str], namespace: dict[str, Any]
) -> Iterator[SkippedStatement]:
    """Run the cell `name` in `namespace` as the result is iterated. `choices` is keyed by statement index.

    An exception in an import, definition or assignment ends the cell. This is a generator, so that the
    caller still learns of the statements that were skipped before that.
    """
    cell = parsed(source)
    runs_by_default = set(cell.always_loaded)
    loader = _CellLoader(name, source, needed, namespace)
    for index, top_level in enumerate(cell.statements):
        skipped = None
        if index in choices:
            skipped = loader.follow_choice(top_level, choices[index])
        elif top_level in runs_by_default:
            skipped = loader.run_by_default(top_level)
        if skipped:
            yield skipped


class _CellLoader:
    """Runs single statements of one cell. Its methods return None if there is nothing to report."""

    def __init__(self, name: str, source: str, needed: Set[str], namespace: dict[str, Any]) -> None:
        self._name = name
        self._source = source
        self._needed = needed
        self._namespace = namespace
        statements = (top_level.statement for top_level in parsed(source).always_loaded)
        self._future_imports = list(filter(_is_future_import, statements))

    def follow_choice(self, top_level: TopLevelStatement, choice: Choice) -> SkippedStatement | None:
        """Run or skip a statement, as `choice` says."""
        if choice.statement_to_run:
            reason = _run_or_undo(self._compile(choice.statement_to_run), choice, self._namespace)
        else:
            reason = choice.reason
        reason = reason or _failed_import(top_level, self._needed, self._namespace)
        if not reason:
            return None
        return SkippedStatement(self._warning(top_level, reason), missing_by_target={})

    def run_by_default(self, top_level: TopLevelStatement) -> SkippedStatement | None:
        """Run an import, a definition, or an assignment whose inputs are defined."""
        if missing := missing_input(top_level, self._namespace):
            return self._skip_assignment(top_level, missing)
        code = self._compile(top_level.statement)
        _run_ignoring_missing(code, self._namespace, optional_imports(top_level, self._needed))
        return None

    def _skip_assignment(self, assignment: TopLevelStatement, missing: str) -> SkippedStatement | None:
        missing_by_target = dict.fromkeys(assignment.defined_names, missing)
        accumulators = effects_of(assignment.statement).filled  # such as ``rows`` in ``rows += [x]``
        if (assignment.defined_names | accumulators) & self._needed:
            warning = self._warning(assignment, _undefined_name_reason(missing))
            return SkippedStatement(warning, missing_by_target)
        if missing_by_target:
            return SkippedStatement(warning="", missing_by_target=missing_by_target)
        return None

    def _compile(self, statement: ast.stmt) -> types.CodeType:
        return _compiled((*self._future_imports, statement), self._name)

    def _warning(self, top_level: TopLevelStatement, reason: str) -> Omission:
        return omission_warning(label_of(self._name), self._source, first_line(top_level.statement), reason)


def _run_or_undo(code: types.CodeType, choice: Choice, namespace: dict[str, Any]) -> str:
    """Run a statement, and undo its changes if it fails. Return the reason for a warning, or "" for none.

    A sweep is expected to start simulations or to use their results, so these two failures cause no warning.
    """
    undo = prepare_undo(namespace, choice.changed)
    try:
        with experiments_forbidden(), time_limit():
            exec(code, namespace)
    except OutOfTime:
        reason = f"it is still running after {CPU_S:g} s of CPU time. Make it finish sooner, or delete it"
    except StartedExperiment:
        reason = "" if choice.is_sweep else f"it starts a simulation, a cluster or a check. {SPLIT_ADVICE}"
    except NameError as error:
        reason = "" if choice.is_sweep else _undefined_name_reason(error.name)
    except (Exception, SystemExit) as error:
        reason = f"it raises {type(error).__name__}: {str(error)[:200]}. Fix the statement or delete it"
    else:
        return ""
    undo()
    return reason


def _is_future_import(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.ImportFrom) and statement.module == "__future__"


def _run_ignoring_missing(code: types.CodeType, namespace: dict[str, Any], packages: Set[str]) -> None:
    """Run a statement. It is no error if one of `packages` is not installed."""
    try:
        exec(code, namespace)
    except ModuleNotFoundError as error:
        if error.name not in packages:
            raise


def optional_imports(top_level: TopLevelStatement, needed: Set[str]) -> set[str]:
    """Return the packages that a statement imports only for experiments, and that a grader may lack."""
    if not isinstance(top_level.statement, IMPORTS) or top_level.defined_names & needed:
        return set()
    packages = {name.partition(".")[0] for name in imported_names(top_level.statement)}
    return packages - sys.stdlib_module_names - {"labkit", "given"}


@lru_cache(maxsize=256)
def _compiled(body: tuple[ast.stmt, ...], name: str) -> types.CodeType:
    return compile_statements(body, name)


def _undefined_name_reason(name: str | None) -> str:
    return f"it needs {name}, {UNDEFINED}. {USE_CONSTANTS_ADVICE}, or define {name} above it"


def _failed_import(top_level: TopLevelStatement, needed: Set[str], namespace: Mapping[str, Any]) -> str:
    """Return an explanation if a ``try: import ...`` statement left a needed name undefined, or else ""."""
    if not isinstance(top_level.statement, ast.Try):
        return ""
    imports = [statement for statement in top_level.statement.body if isinstance(statement, IMPORTS)]
    for alias in find_nodes(ast.alias, *imports):
        name = alias.asname or package_of(alias.name)
        if name != "*" and name in needed and name not in namespace:
            return (
                f"it fails to import {name}. Only code in the notebook is graded, so copy {name} into a cell"
            )
    return ""


def omission_warning(cell: str, source: str, line: int, reason: str) -> Omission:
    """Format the message for a skipped statement that an answer needs."""
    return Omission(f"{quote_line(cell, source, line)} is left out of the program: {reason}.")


def quote_line(cell: str, source: str, line: int) -> str:
    """Format a cell's source line and its location for use in an error message."""
    text = lines_of(source)[line - 1].strip()
    quote = text if len(text) <= QUOTE_CHARS_MAX else text[: QUOTE_CHARS_MAX - 3] + "..."
    return f"{cell}, line {line}: `{quote}`"
