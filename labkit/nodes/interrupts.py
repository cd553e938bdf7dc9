"""An interrupt that a bare ``except`` in a learner's code cannot swallow."""

from __future__ import annotations

import sys
from types import FrameType
from typing import NoReturn

from labkit.nodes import running
from labkit.nodes.namespaces import is_learners


class Interrupt(KeyboardInterrupt):
    """The user has pressed Ctrl-C, or has quit the debugger.

    Python deletes an exception at the end of the ``except`` block that handles it. If that block is in a
    learner's code, a new interrupt is raised after it.
    """

    def __del__(self) -> None:
        frame = sys._getframe().f_back
        if frame is None or self.__traceback__ is None or self.__traceback__.tb_frame is not frame:
            return  # this frame did not catch it
        is_kit = str(frame.f_globals.get("__name__")).startswith("labkit.")
        is_handler_running = running.node is not None
        if is_learners(frame.f_globals) or (is_handler_running and not is_kit):
            interrupt_later(frame)

    def _render_traceback_(self) -> list[str]:  # IPython's hook for a custom traceback
        return ["stopped"]


def interrupt_later(frame: FrameType) -> None:
    """Raise Interrupt in `frame` as soon as it starts another line or returns."""
    frame.f_trace = _interrupt
    sys.settrace(lambda *_: None)  # enables the f_trace hook; Python stops tracing when a hook raises


def _interrupt(*_: object) -> NoReturn:
    raise Interrupt
