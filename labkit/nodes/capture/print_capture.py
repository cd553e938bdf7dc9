"""Record what a handler prints, or writes to stdout or stderr, as the effect ``("print", text)``.

While a check runs, the text also goes to ``printing.sample``, which keeps the first lines for its report.
"""

import builtins
import math
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from types import FrameType
from typing import Any

from labkit.nodes.capture import printing
from labkit.nodes.events import Effect
from labkit.nodes.handles import handle
from labkit.nodes.node import Node
from labkit.support.interpreter import running

JOINED_MAX = 4_000
"""The length up to which the writes of a handler are joined into one line."""

OTHER_LINES_MAX = 20
"""The number of lines that a program may write to stderr, including log lines, outside its handlers."""


def capture_print(*values: Any, sep: str | None = " ", end: str | None = "\n", **stream: Any) -> None:
    """The replacement for ``print`` in learners' programs. In a handler, it records the text as an effect."""
    node = running.node  # None outside a handler
    if node is None or stream.get("file") is not None:
        print(*values, sep=sep, end=end, **stream)
        return

    separator = " " if sep is None else sep
    text = separator.join(map(str, values))
    sample = printing.sample.get()
    if sample is not None and not running.is_shadow:
        is_first = all(effect[0] != "print" for effect in node._effects)
        sample.add(node.id, node._handler_args, text, is_first=is_first)
    node._effects.append(("print", text))


def capture_display(*values: Any, **_options: Any) -> None:
    """The ``display`` that a program has without an import, as a notebook does. It prints each value."""
    for value in values:
        capture_print(repr(value))


class LineRecorder:
    r"""Joins partial writes: ``write(node, "a")`` and ``write(node, "b\n")`` record one effect, for "ab"."""

    def __init__(self) -> None:
        self._unfinished: Effect | None = None  # the effect of the last write, if its line has not ended

    def write(self, node: Node, text: str) -> None:
        """Record `text` for the running `node`. Any other effect, such as a send, ends a line."""
        effects = node._effects
        line = text.removesuffix("\n")
        last = effects[-1] if effects else None
        if last and last[0] == "print" and last is self._unfinished:
            _, start = last
            joined = (start + line)[:JOINED_MAX]
            effects[-1] = ("print", joined)
            if (sample := printing.sample.get()) and not running.is_shadow:
                sample.replace_last(start, joined)
        else:
            capture_print(line)
        self._unfinished = None if text.endswith("\n") else effects[-1]


class StepStream:
    """A text stream that records a running handler's writes as effects.

    All other writes go to `original`, up to `lines_max` lines.
    """

    def __init__(self, original: Any, lines_max: float = math.inf) -> None:
        self._original: Any = original._original if isinstance(original, StepStream) else original
        self._lines_left = lines_max
        self._recorder = LineRecorder()

    def write(self, text: str) -> int:
        if running.node is not None and _is_in_handler():
            self._recorder.write(running.node, text)
        elif self._lines_left > 0:
            self._lines_left -= text.count("\n")
            self._original.write(text if self._lines_left > 0 else f"{text}… further output is omitted\n")
        return len(text)

    def writelines(self, lines: Iterable[str]) -> None:
        for line in lines:
            self.write(line)

    def flush(self) -> None:
        is_between_handlers = running.node is None
        if is_between_handlers and not getattr(self._original, "closed", True):
            self._original.flush()

    def close(self) -> None:
        """Do nothing, because the original stream does not belong to the program."""

    def __getattr__(self, name: str) -> Any:
        # ``self._original`` would call this method again, forever, if ``__init__`` has not run.
        return getattr(object.__getattribute__(self, "_original"), name)


def _is_in_handler() -> bool:
    """Whether the caller is part of the running handler. Another thread may write while a handler runs."""
    # ``LocalHandle._run`` calls the handlers, so look for it on this thread's stack.
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and frame.f_code is not handle.LocalHandle._run.__code__:
        frame = frame.f_back
    return frame is not None


@contextmanager
def output_by_step() -> Iterator[None]:
    """Within the block, replace ``sys.stdout`` and ``sys.stderr`` with a ``StepStream`` each.

    In a kernel, a handler's ``display`` is recorded too.
    """
    original_streams = sys.stdout, sys.stderr
    stdout = StepStream(sys.stdout)
    stderr = StepStream(sys.stderr, lines_max=OTHER_LINES_MAX)
    sys.stdout = stdout
    sys.stderr = stderr
    if display := vars(builtins).get("display"):
        vars(builtins)["display"] = partial(_display, display)
    try:
        yield
    finally:
        sys.stdout, sys.stderr = original_streams
        if display:
            vars(builtins)["display"] = display


def _display(original: Callable[..., Any], /, *values: Any, **options: Any) -> Any:
    is_in_handler = running.node is not None and _is_in_handler()
    return (capture_display if is_in_handler else original)(*values, **options)
