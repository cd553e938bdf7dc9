"""Record that a handler has read the wall clock or used unseeded randomness.

Such calls keep working. They are observed instead of found by static analysis, so code that never runs
causes no report, and every alias of a function is covered.
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable
from functools import lru_cache, wraps
from types import CodeType, FrameType
from typing import Any

from labkit.interpreter import running
from labkit.interpreter.namespaces import is_learners
from labkit.interpreter.source_files import label_of
from labkit.mistakes.lint import syntax_tree

# The kinds of nondeterminism.
CLOCK = "clock"
RANDOM = "random"
OTHER = "other"  # recorded by ``judging.randomized_testing``, not by this module

_CLOCKS = ("time", "monotonic", "perf_counter", "process_time", "thread_time", "clock_gettime")
CLOCKS = (*_CLOCKS, *(f"{name}_ns" for name in _CLOCKS))
"""The functions of the module ``time`` that read the wall clock."""

_MESSAGES = {
    CLOCK: "{function} reads the wall clock with {call}() ({place}). Simulated time is unrelated to that "
    "clock, so results can differ between runs and machines. Use self.now_ms, or a timer.",
    RANDOM: "{function} calls {call}() ({place}), so a run cannot be repeated exactly. "
    "Use self.random, or a timer range.",
}
_OUTPUT_CALLS = frozenset(
    {"print", "pprint", "log", "warn", "debug", "info", "warning", "error", "exception", "critical"}
)

observed: dict[str, str] = {}
"""Maps CLOCK, RANDOM or OTHER to a message about its first use in the running check."""


def watched_call(function: Callable[..., Any], name: str, kind: str) -> Callable[..., Any]:
    """Wrap `function`, which is called `name`, so that its use by a handler is recorded."""

    @wraps(function)
    def call(*args: Any, **kwargs: Any) -> Any:
        note(name, kind)
        return function(*args, **kwargs)

    call.__module__ = name.partition(".")[0]
    return call


def note(call: str, kind: str) -> None:
    """Record a call by the running handler, unless its result is only printed or logged."""
    is_in_handler = running.node is not None
    if not is_in_handler or kind in observed:
        return
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and not is_learners(frame.f_globals):
        frame = frame.f_back
    if frame is not None and frame.f_lineno not in output_lines(frame.f_code):
        observed[kind] = message_about(kind, frame.f_code, call, frame.f_lineno)


def message_about(kind: str, code: CodeType, call: str, line: int) -> str:
    """Explain that a function makes `call`, which is of the kind CLOCK or RANDOM."""
    place = f"{label_of(code.co_filename)}, line {line}"
    return _MESSAGES[kind].format(function=code.co_qualname, call=call, place=place)


@lru_cache(maxsize=64)
def output_lines(code: CodeType) -> frozenset[int]:
    """Return the numbers of the lines of a function's calls that print or log."""
    tree, first_line = syntax_tree(code)
    offset = first_line - 1
    lines: set[int] = set()
    for node in ast.walk(tree):
        if call := _output_call(node):
            last_line = call.end_lineno or call.lineno
            lines.update(range(offset + call.lineno, offset + last_line + 1))
    return frozenset(lines)


def _output_call(node: ast.AST) -> ast.Call | None:
    """Return the call that prints or logs. ``x = math.log(t)`` and ``self.write(key, t)`` do neither."""
    match node:
        case ast.Call(ast.Name("print")):
            return node
        case ast.Expr(ast.Call(function) as call):
            name = ast.unparse(function)
            if name.rpartition(".")[2] in _OUTPUT_CALLS or name.endswith(("stdout.write", "stderr.write")):
                return call
    return None
