"""Guards for running a learner's top-level code: a CPU time limit, and a way to undo its changes.

``cell_loading`` uses them to rerun a notebook's statement, and to roll it back if it fails or takes too long.
"""

import copy
import signal
import types
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Any

from labkit.support.interpreter.breakpoints import is_paused

CPU_S = 2.0
"""The CPU time limit for one statement, in seconds. The grader applies it to the entire program load."""
TIMER_REPEAT_S = 0.01


class OutOfTime(BaseException):
    """Raised when a statement exceeds its CPU time limit."""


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
    except AttributeError, ValueError, OSError:  # Windows, a browser, or not the main thread
        owns_timer = False
    try:
        yield
    finally:
        is_running = False
        if owns_timer:
            signal.setitimer(signal.ITIMER_PROF, 0)
            signal.signal(signal.SIGPROF, signal.SIG_DFL)


def prepare_undo(namespace: dict[str, Any], changed: Iterable[str]) -> Callable[[], None]:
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
