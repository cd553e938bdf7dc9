"""Load a notebook cell into a learner's program statement by statement, and report skipped statements.

The loader uses this when it cannot simply run all of a cell's imports, definitions and assignments. For
example, ``size = len(run.nodes)`` is skipped if ``run`` came from a simulation, which loading never repeats.
The learner is warned only if ``size`` is *needed*: if an answer (code marked ``@exercise``) depends on it.

A ``Choice`` is the decision of ``selection`` to run or skip a particular statement, such as a loop. A
``Uses`` is a top-level statement, with the global names that it defines and reads.
"""

from __future__ import annotations

import ast
import copy
import signal
import sys
import types
from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from contextlib import contextmanager
from functools import lru_cache
from typing import Any, NamedTuple

from labkit.loading.annotations import compile_statements
from labkit.loading.cell_text import lines_of
from labkit.loading.effects import effects_of
from labkit.loading.load_safety import SPLIT_ADVICE, USE_CONSTANTS_ADVICE
from labkit.loading.selection import Choice
from labkit.loading.statements import IMPORTS, Uses, first_line, imported_names, missing_input, parsed
from labkit.loading.syntax import find_nodes, package_of
from labkit.nodes.breakpoints import is_paused
from labkit.nodes.legacy_text import OMISSION as OMISSION  # re-exported for compatibility
from labkit.nodes.loading_guard import StartedExperiment, is_optional
from labkit.nodes.loading_guard import refuse_while_loading as refuse_while_loading  # likewise
from labkit.nodes.source_files import label_of

QUOTE_CHARS_MAX = 60
CPU_S = 2.0
"""The CPU time limit for one statement, in seconds. The grader applies it to the entire program load."""
TIMER_REPEAT_S = 0.01
UNDEFINED = "which the program does not define"


class OutOfTime(BaseException):
    """Raised when a statement exceeds its CPU time limit."""


class Omission(str):
    """A warning that a statement which an answer needs was skipped."""


class SkippedStatement(NamedTuple):
    """A statement that did not run, or that failed and was undone."""

    warning: str
    """The message for the learner, or "" if no answer needs the statement."""
    missing_by_target: dict[str, str]
    """{"y": "x"} if ``y = x + 1`` was skipped because ``x`` is undefined. Empty for any other reason."""


def left_out(cell: str, source: str, line: int, reason: str) -> Omission:
    """Format the message for a skipped statement that an answer needs."""
    return Omission(f"{quote_line(cell, source, line)} is left out of the program: {reason}.")


def quote_line(cell: str, source: str, line: int) -> str:
    """Format a cell's source line and its location for use in an error message."""
    text = lines_of(source)[line - 1].strip()
    quote = text if len(text) <= QUOTE_CHARS_MAX else text[: QUOTE_CHARS_MAX - 3] + "..."
    return f"{cell}, line {line}: `{quote}`"


def run_statements(
    name: str, source: str, choices: Mapping[int, Choice], needed: Set[str], namespace: dict[str, Any]
) -> Iterator[SkippedStatement]:
    """Run the cell `name` in `namespace` as the result is iterated. `choices` is keyed by statement index.

    An exception in an import, definition or assignment ends the cell. Any other statement that raises
    is undone and left out. So is the import of a missing module that no answer needs.
    """
    cell = parsed(source)
    always_loaded = {id(use) for use in cell.always_loaded}  # imports, definitions and assignments
    future_imports = [use.statement for use in cell.always_loaded if _is_future_import(use.statement)]

    def compiled(statement: ast.stmt) -> types.CodeType:
        return _compiled((*future_imports, statement), name)

    def omission(use: Uses, reason: str) -> Omission:
        return left_out(label_of(name), source, first_line(use.statement), reason)

    for index, use in enumerate(cell.statements):
        if choice := choices.get(index):
            if statement_to_run := choice.run:
                reason = _run_or_undo(compiled(statement_to_run), choice, namespace)
            else:
                reason = choice.reason
            reason = reason or _failed_import(use, needed, namespace)
            if reason:
                yield SkippedStatement(omission(use, reason), missing_by_target={})
        elif id(use) not in always_loaded:
            continue
        elif missing := missing_input(use, namespace):
            missing_by_target = dict.fromkeys(use.defined_names, missing)
            accumulators = effects_of(use.statement).filled  # such as ``rows`` in ``rows += [x]``
            affected = use.defined_names | accumulators
            if affected & needed:
                yield SkippedStatement(omission(use, _undefined_name_reason(missing)), missing_by_target)
            elif missing_by_target:
                yield SkippedStatement(warning="", missing_by_target=missing_by_target)
        else:
            _run_ignoring_missing(compiled(use.statement), namespace, optional_imports(use, needed))


def _is_future_import(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.ImportFrom) and statement.module == "__future__"


def _run_ignoring_missing(code: types.CodeType, namespace: dict[str, Any], packages: Set[str]) -> None:
    """Run a statement. It is no error if one of `packages` is not installed."""
    try:
        exec(code, namespace)
    except ModuleNotFoundError as error:
        if error.name not in packages:
            raise


def optional_imports(use: Uses, needed: Set[str]) -> set[str]:
    """Return the packages that a statement imports only for experiments, and that a grader may lack."""
    if not isinstance(use.statement, IMPORTS) or use.defined_names & needed:
        return set()
    packages = {name.partition(".")[0] for name in imported_names(use.statement)}
    return packages - sys.stdlib_module_names - {"labkit", "given"}


def top_level_breakpoints(source: str) -> Iterator[tuple[int, Choice]]:
    """Yield a choice to run each statement that calls a debugger. By default, such a call is left out."""
    for index, use in enumerate(parsed(source).statements):
        match use.statement:
            case ast.Expr(ast.Call(ast.Name("breakpoint" | "set_trace") | ast.Attribute(attr="set_trace"))):
                yield index, Choice(run=use.statement)


@lru_cache(maxsize=512)
def _compiled(body: tuple[ast.stmt, ...], name: str) -> types.CodeType:
    return compile_statements(body, name)


def _undefined_name_reason(name: str | None) -> str:
    return f"it needs {name}, {UNDEFINED}. {USE_CONSTANTS_ADVICE}, or define {name} above it"


def _failed_import(use: Uses, needed: Set[str], namespace: Mapping[str, Any]) -> str:
    """Return an explanation if a ``try: import ...`` statement left a needed name undefined, or else ""."""
    if not isinstance(use.statement, ast.Try):
        return ""
    imports = [statement for statement in use.statement.body if isinstance(statement, IMPORTS)]
    for alias in find_nodes(ast.alias, *imports):
        name = alias.asname or package_of(alias.name)
        if name != "*" and name in needed and name not in namespace:
            return (
                f"it fails to import {name}. Only code in the notebook is graded, so copy {name} into a cell"
            )
    return ""


def _run_or_undo(code: types.CodeType, choice: Choice, namespace: dict[str, Any]) -> str:
    """Run a statement, and undo its changes if it fails. Return the reason for a warning, or "" for none.

    A parameter sweep (a loop that only tries out values) is expected to start simulations or to use their
    results, so these two failures cause no warning.
    """
    undo = _snapshot(namespace, choice.changed)
    token = is_optional.set(True)  # makes simulations, clusters and checks raise StartedExperiment
    try:
        with time_limit():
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
    finally:
        is_optional.reset(token)
    undo()
    return reason


@contextmanager
def time_limit() -> Iterator[None]:
    """Raise OutOfTime after ``CPU_S``, unless the timer is unavailable or the grader is using it."""
    is_running = True

    def interrupt(_signal: int, frame: types.FrameType | None) -> None:
        if is_running and is_paused(frame):  # the learner is in a debugger, so restart the timer
            signal.setitimer(signal.ITIMER_PROF, CPU_S, TIMER_REPEAT_S)
        elif is_running:
            raise OutOfTime

    try:
        owns_timer = signal.getsignal(signal.SIGPROF) is signal.SIG_DFL
        if owns_timer:
            signal.signal(signal.SIGPROF, interrupt)
            # The timer repeats, because a bare ``except`` in the statement may swallow OutOfTime.
            signal.setitimer(signal.ITIMER_PROF, CPU_S, TIMER_REPEAT_S)
    except (AttributeError, ValueError, OSError):  # Windows, a browser, or not the main thread
        owns_timer = False
    try:
        yield
    finally:
        is_running = False
        if owns_timer:
            signal.setitimer(signal.ITIMER_PROF, 0)
            signal.signal(signal.SIGPROF, signal.SIG_DFL)


def _snapshot(namespace: dict[str, Any], changed: Iterable[str]) -> Callable[[], None]:
    """Take a shallow snapshot, and return a function that restores it.

    The snapshot covers `namespace`, and the classes and containers named in `changed`.
    """
    values = [namespace, *(namespace.get(name) for name in changed)]
    containers = [(value, copy.copy(value)) for value in values if isinstance(value, dict | list | set)]
    classes = [(value, dict(vars(value))) for value in values if isinstance(value, type)]

    def undo() -> None:
        for container, before in containers:
            container.clear()
            if isinstance(container, list):
                container.extend(before)
            else:
                container.update(before)
        for cls, members in classes:
            for name in vars(cls).keys() - members.keys():
                delattr(cls, name)
            for name, member in members.items():
                if vars(cls).get(name) is not member:
                    setattr(cls, name, member)

    return undo
