"""Track why runs have stopped early, so that a notebook can say so below the cell.

An exercise is *unwritten* while it still has its *stub*, the placeholder that raises NotImplementedError.
"""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field

from labkit.nodes.history import judging_first_steps
from labkit.nodes.text.exception_text import exercise_id_in_stub_error


@dataclass
class CellFailures:
    """The first failures of each kind in the runs of one notebook cell."""

    error: str = ""  # an exception
    violation: str = ""  # conflicting facts or a message storm, which a demonstration may cause on purpose
    inherited: str = ""  # the error of an earlier cell whose variables this one reads
    notices: set[str] = field(default_factory=set)


cell: CellFailures | None = None
"""The record of the running cell. It is None in a script, and in a widget's callback."""
is_muted = ContextVar("is_muted", default=False)
_exercises: dict[str, None] = {}  # an ordered set


def report(message: str) -> None:
    """Record that a run stopped at a stub. `message` is the text of the stub's NotImplementedError."""
    if exercise := exercise_id_in_stub_error(message):
        _exercises[exercise] = None


def report_failure(description: str, *, is_error: bool = True) -> None:
    """Record that a run stopped at an error, or else at conflicting facts or its limit of events."""
    if cell is None or is_muted.get():
        return
    if is_error:
        cell.error = cell.error or description
    else:
        cell.violation = cell.violation or description


def notice(text: str) -> None:
    """Point out a likely mistake that is not an error. A cell shows each text only once."""
    if cell is None:
        print(f"! {text}", file=sys.stderr)
    elif text not in cell.notices:
        cell.notices.add(text)
        print(f"! {text}")


def take() -> list[str]:
    """Return and clear the exercises at which runs have stopped."""
    exercises = list(_exercises)
    _exercises.clear()
    return exercises


@contextmanager
def muted() -> Iterator[None]:
    """Record no failures within the block, for callers that show them, such as checks and the debugger."""
    token = is_muted.set(True)
    try:
        yield
    finally:
        is_muted.reset(token)


@contextmanager
def under_check() -> Iterator[None]:
    """Run a program for a check, which shows the failures itself, and also judges the start of a run."""
    with muted(), judging_first_steps():
        yield


@contextmanager
def ignored() -> Iterator[None]:
    """Discard the exercises recorded within the block, for callers that report them in another way."""
    before = dict(_exercises)
    try:
        yield
    finally:
        _exercises.clear()
        _exercises.update(before)
