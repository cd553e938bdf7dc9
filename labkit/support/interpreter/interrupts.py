"""An interrupt that a bare ``except`` in a learner's code cannot swallow.

An ordinary KeyboardInterrupt in ``work()`` would not end this loop::

    while True:
        try:
            work()  # 1. Ctrl-C raises Interrupt.
        except:
            pass    # 2. Python deletes it at the end of this block, and __del__ sets a trace hook.
        rest()      # 3. The hook raises a new Interrupt, now outside the try block.
"""

import sys
from types import FrameType
from typing import NoReturn

from labkit.support.interpreter import running
from labkit.support.interpreter.namespaces import is_learners


class Interrupt(KeyboardInterrupt):
    """The user has pressed Ctrl-C, or has quit the debugger."""

    def __del__(self) -> None:
        frame = sys._getframe().f_back  # the frame that has dropped the exception
        if frame is not None and self._was_caught_in(frame) and _runs_for_learner(frame):
            interrupt_later(frame)

    def _was_caught_in(self, frame: FrameType) -> bool:
        """A traceback starts at the frame that caught the exception."""
        return self.__traceback__ is not None and self.__traceback__.tb_frame is frame

    def _render_traceback_(self) -> list[str]:  # IPython's hook for a custom traceback
        return ["stopped"]


def _runs_for_learner(frame: FrameType) -> bool:
    """Whether `frame` is in a learner's code, or in other code than the kit's while a handler runs."""
    is_kit = str(frame.f_globals.get("__name__")).startswith("labkit.")
    is_handler_running = running.node is not None
    return is_learners(frame.f_globals) or (is_handler_running and not is_kit)


def interrupt_later(frame: FrameType) -> None:
    """Raise Interrupt in `frame` as soon as it starts another line or returns."""
    frame.f_trace = _interrupt
    sys.settrace(lambda *_: None)  # enables the f_trace hook; Python stops tracing when a hook raises


def _interrupt(*_: object) -> NoReturn:
    raise Interrupt
