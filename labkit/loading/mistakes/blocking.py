"""During a check, turn a learner's calls to ``time.sleep`` and ``input`` into errors.

A check calls a handler thousands of times, so even a short sleep would stall the check. Sleeping is still
allowed in a real cluster, where it slows down only one node.
"""

import functools
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from labkit.support.interpreter import breakpoints, running

_is_forbidden: ContextVar[bool] = ContextVar("is_forbidden", default=False)


class BlockingCall(RuntimeError):
    """Raised when the program calls a blocking function."""


@contextmanager
def forbidden() -> Iterator[None]:
    """Within the block, make the program's ``time.sleep`` and ``input`` raise BlockingCall.

    A breakpoint blocks too, and is handled by ``breakpoints``.
    """
    token = _is_forbidden.set(True)
    try:
        with breakpoints.managed():
            yield
    finally:
        _is_forbidden.reset(token)


def _guarded(function: Callable[..., Any], advice: str, *, in_clusters: bool = False) -> Callable[..., Any]:
    """Wrap `function` to raise BlockingCall during a check and, with `in_clusters`, in any handler."""

    @functools.wraps(function)
    def guard(*arguments: Any) -> Any:
        is_in_handler = running.node is not None
        if _is_forbidden.get() or (in_clusters and is_in_handler):
            raise BlockingCall(f"{function.__name__}() blocks, but a handler must return at once. {advice}")
        return function(*arguments)

    return guard


guarded_input = _guarded(input, "A node receives its input as messages.", in_clusters=True)
guarded_sleep = _guarded(time.sleep, "To act later, call self.set_timer(name, after_ms).")
