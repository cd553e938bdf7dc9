"""Load a notebook cell into a learner's program statement by statement, and report skipped statements.

``selection`` chooses the statements. An *answer* is a definition marked ``@exercise``, and a name is *needed*
if an answer depends on it.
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
from typing import Any

from labkit.loading.annotations import compile_statements
from labkit.loading.cell_text import lines_of
from labkit.loading.mutations import effects_of
from labkit.loading.selection import COPY_THE_RESULT, SPLIT, Choice
from labkit.loading.statements import IMPORTS, Uses, first_line, imported_names, missing_input, parsed
from labkit.nodes.breakpoints import is_paused
from labkit.nodes.legacy_text import OMISSION as OMISSION  # a released name
from labkit.nodes.loading_guard import StartedExperiment, is_optional
from labkit.nodes.loading_guard import refuse_while_loading as refuse_while_loading  # released here
from labkit.nodes.source_files import label_of

QUOTE_CHARS_MAX = 60
CPU_S = 2.0
"""The CPU time limit for one statement, in seconds. The grader applies it to the entire program load."""
UNDEFINED = "which the program does not define"


class OutOfTime(BaseException):
    """Raised when a statement exceeds its CPU time limit."""


class Omission(str):
    """A warning that a statement which an answer needs was skipped."""


def left_out(cell: str, source: str, line: int, reason: str) -> Omission:
    """Format the message for a skipped statement that an answer needs."""
    return Omission(f"{quoted(cell, source, line)} is left out of the program: {reason}.")


def quoted(cell: str, source: str, line: int) -> str:
    """Format a cell's source line and its location for use in an error message."""
    text = lines_of(source)[line - 1].strip()
    quote = text if len(text) <= QUOTE_CHARS_MAX else text[: QUOTE_CHARS_MAX - 3] + "..."
    return f"{cell}, line {line}: `{quote}`"


def run_statements(
    name: str, source: str, choices: Mapping[int, Choice], needed: Set[str], namespace: dict[str, Any]
) -> Iterator[tuple[str, dict[str, str]]]:
    """Run a cell, and yield (message, undefined names) for the statements that are skipped.

    The message is "" if no answer needs the statement. If an assignment is skipped because it reads an
    undefined name, the dict maps each target to that name: ``y = x + 1`` gives ``{"y": "x"}``.

    An exception in an import, definition or assignment ends the cell. Any other statement that raises
    is undone and left out. So is the import of a missing module that no answer needs.
    """
    cell = parsed(source)
    kept = {id(use) for use in cell.kept}
    future = tuple(use.statement for use in cell.kept if getattr(use.statement, "module", "") == "__future__")
    for index, use in enumerate(cell.every):
        reason, missed = "", {}
        if choice := choices.get(index):
            run = choice.run
            reason = _attempt(_compiled((*future, run), name), choice, namespace) if run else choice.reason
            reason = reason or _failed_import(use, needed, namespace)
        elif missing := id(use) in kept and missing_input(use, namespace):
            missed = dict.fromkeys(use.made, missing)
            reason = _lacks(missing) if (use.made | effects_of(use.statement).filled) & needed else ""
        elif id(use) in kept:
            try:
                exec(_compiled((*future, use.statement), name), namespace)
            except ModuleNotFoundError as error:
                if error.name not in optional_imports(use, needed):
                    raise
        if reason or missed:
            yield reason and left_out(label_of(name), source, first_line(use.statement), reason), missed


def optional_imports(use: Uses, needed: Set[str]) -> set[str]:
    """Return the packages that a statement imports only for experiments, and that a grader may lack."""
    if not isinstance(use.statement, IMPORTS) or use.made & needed:
        return set()
    packages = {name.partition(".")[0] for name in imported_names(use.statement)}
    return packages - sys.stdlib_module_names - {"labkit", "given"}


def top_level_breakpoints(source: str) -> Iterator[tuple[int, Choice]]:
    """Yield a choice to run each statement that calls a debugger. By default, such a call is left out."""
    for index, use in enumerate(parsed(source).every):
        match use.statement:
            case ast.Expr(ast.Call(ast.Name("breakpoint" | "set_trace") | ast.Attribute(attr="set_trace"))):
                yield index, Choice(use.statement)


@lru_cache(maxsize=512)
def _compiled(body: tuple[ast.stmt, ...], name: str) -> types.CodeType:
    return compile_statements(body, name)


def _lacks(name: str | None) -> str:
    return f"it needs {name}, {UNDEFINED}. {COPY_THE_RESULT}, or define {name} above it"


def _failed_import(use: Uses, needed: Set[str], namespace: Mapping[str, Any]) -> str:
    """Return an explanation if a ``try: import ...`` statement left a needed name undefined, or else ""."""
    tried = use.statement.body if isinstance(use.statement, ast.Try) else ()
    aliases = (alias for one in tried if isinstance(one, IMPORTS) for alias in one.names)
    for name in (alias.asname or alias.name.partition(".")[0] for alias in aliases):
        if name != "*" and name in needed and name not in namespace:
            return (
                f"it fails to import {name}. Only code in the notebook is graded, so copy {name} into a cell"
            )
    return ""


def _attempt(code: types.CodeType, choice: Choice, namespace: dict[str, Any]) -> str:
    """Run a statement, and return "" if it succeeds. If it fails, undo its changes and return the reason."""
    undo, token = _snapshot(namespace, choice.changed), is_optional.set(True)
    try:
        with time_limit():
            exec(code, namespace)
    except OutOfTime:
        reason = f"it is still running after {CPU_S:g} s of CPU time. Make it finish sooner, or delete it"
    except StartedExperiment:
        reason = "" if choice.is_sweep else f"it starts a simulation, a cluster or a check. {SPLIT}"
    except NameError as error:
        reason = "" if choice.is_sweep else _lacks(error.name)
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
        if is_running and is_paused(frame):
            signal.setitimer(signal.ITIMER_PROF, CPU_S, 0.01)
        elif is_running:
            raise OutOfTime

    try:
        if is_free := signal.getsignal(signal.SIGPROF) is signal.SIG_DFL:
            signal.signal(signal.SIGPROF, interrupt)
            # The timer repeats, because a bare ``except`` in the statement may swallow OutOfTime.
            signal.setitimer(signal.ITIMER_PROF, CPU_S, 0.01)
    except (AttributeError, ValueError, OSError):  # Windows, a browser, or not the main thread
        is_free = False
    try:
        yield
    finally:
        is_running = False
        if is_free:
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
            (container.extend if isinstance(container, list) else container.update)(before)
        for cls, members in classes:
            for name in vars(cls).keys() - members.keys():
                delattr(cls, name)
            for name, member in members.items():
                if vars(cls).get(name) is not member:
                    setattr(cls, name, member)

    return undo
