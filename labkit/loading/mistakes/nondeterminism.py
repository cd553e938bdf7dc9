"""Record that a handler has used unseeded randomness.

Such calls keep working. They are observed instead of found by static analysis, so code that never runs
causes no report, and every alias of a function is covered.
"""

import sys
from collections.abc import Callable
from functools import wraps
from types import FrameType
from typing import Any

from labkit.support.interpreter import running
from labkit.support.interpreter.namespaces import is_learners
from labkit.support.interpreter.source_files import label_of

# The kinds of nondeterminism.
RANDOM = "random"
OTHER = "other"  # recorded by ``testing.randomized_testing``, not by this module

observed: dict[str, str] = {}
"""Maps RANDOM or OTHER to a message about its first use in the running check."""


def watched_call(function: Callable[..., Any], name: str) -> Callable[..., Any]:
    """Wrap `function`, which is called `name`, so that its use by a handler is recorded."""

    @wraps(function)
    def call(*args: Any, **kwargs: Any) -> Any:
        note(name)
        return function(*args, **kwargs)

    call.__module__ = name.partition(".")[0]
    return call


def note(call: str) -> None:
    """Record a call for a random value, if a handler is running."""
    is_in_handler = running.node is not None
    if not is_in_handler or RANDOM in observed:
        return
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and not is_learners(frame.f_globals):
        frame = frame.f_back
    if frame is not None:
        place = f"{label_of(frame.f_code.co_filename)}, line {frame.f_lineno}"
        observed[RANDOM] = (
            f"{frame.f_code.co_qualname} calls {call}() ({place}), so a run cannot be repeated exactly. "
            "Use self.random, or a timer range."
        )
