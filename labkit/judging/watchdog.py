"""A watchdog that interrupts handlers that never return.

No message can arrive while a handler runs, so a handler that polls for a message never returns. The limit
applies to the CPU time of a single call, so a slow or suspended machine cannot fail a correct answer. The
watchdog is disabled in a browser and outside the main thread. In those cases, the notebook's stop button
still shows which line the program was executing.
"""

from __future__ import annotations

import math
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any

from labkit.judging.alarms import SignalAlarm, ThreadAlarm
from labkit.mistakes import blocking
from labkit.nodes import breakpoints, handle, running
from labkit.nodes.program import LocalProgram, ProgramError
from labkit.nodes.source_files import label_of

HAS_SIGALRM = sys.platform != "win32"

CPU_S = 2.0
"""The CPU time limit for one call, in seconds. Correct answers take a few milliseconds."""

LOOK_S, SOON_S = 0.5, 0.002
"""Two durations in seconds: the sampling period, and the delay before retrying a postponed interrupt."""
SLEEPS = 4
"""A blocked call uses no CPU time, so it is interrupted after SLEEPS samples have found it blocked."""

IDLE_S = 0.001
"""A call is considered blocked if it uses less than IDLE_S seconds of CPU time between two samples."""

WAITS = "no message arrives while a handler runs. Store what you are waiting for in self, and return"
CALLS = (handle.LocalHandle._run.__code__, LocalProgram.call.__code__)
"""The kit's entry points into the learner's code."""


class NeverReturned(KeyboardInterrupt):
    """Aborts a stuck call. It extends KeyboardInterrupt so that it is not caught as a program error."""


class Stopped(KeyboardInterrupt):
    """Raised when the user interrupts the kernel. The notebook's traceback omits labkit's own frames."""

    def _render_traceback_(self) -> list[str]:  # IPython's hook for a custom traceback
        return [str(self)]


class StillRunning(ProgramError):
    """Raised when a call does not return. The message gives the call's name, its traceback and advice."""

    _render_traceback_ = Stopped._render_traceback_


class _Watch:
    """Samples the running call at every alarm, and interrupts it if it is stuck."""

    def __init__(self) -> None:
        self._call: FrameType | None = None
        self._since, self._last, self._waits = 0.0, 0.0, 0
        self._raised_in: FrameType | None = None
        self._blocked: tuple[FrameType | None, int] = None, 0
        self.alarm = (
            SignalAlarm(self.look, LOOK_S) if HAS_SIGALRM else ThreadAlarm(self.look, LOOK_S, self._is_stuck)
        )

    def _is_stuck(self, frame: FrameType) -> bool:
        """Record that the main thread is waiting in `frame`, and return whether it has waited too long.

        If so, ``ThreadAlarm`` wakes the thread, and the next call of ``look`` raises NeverReturned.
        """
        call = _call_of(frame)
        samples = self._blocked[1] + 1 if frame is self._blocked[0] else 1
        self._blocked = frame, samples
        if call is None or samples <= SLEEPS:
            return False
        # Make ``look`` treat the call as blocked, regardless of the CPU time that it has used.
        self._call, self._since, self._waits = call, math.inf, SLEEPS
        return True

    def look(self, _signal: int, frame: FrameType | None) -> None:
        """Handle an alarm: raise NeverReturned if the running call is blocked or over its CPU time limit."""
        call = _call_of(frame)
        now = time.thread_time()
        last, self._last = self._last, now
        if call is None or call is not self._call:
            self._call, self._since, self._waits = call, now, 0
            return
        sleeps = frame is not None and "sleep" in frame.f_code.co_names
        if now - self._since <= CPU_S:
            self._waits += sleeps or now - last < IDLE_S
            if self._waits < SLEEPS:
                return
        elif _is_library(frame):  # retry soon: this may be a callback whose exceptions Python ignores
            self.alarm.ring_in(SOON_S)
            return
        if self._raised_in is call:
            _raise_on_next_line(frame, call)
        self._raised_in = call
        raise NeverReturned


def _call_of(frame: FrameType | None) -> FrameType | None:
    """Return the frame of the innermost call into the learner's code, if there is one.

    A call that is paused in a debugger does not count, so its time starts again when it continues.
    """
    if breakpoints.is_paused(frame):
        return None
    while frame is not None and frame.f_code not in CALLS:
        frame = frame.f_back
    return frame


def _raise_on_next_line(frame: FrameType | None, call: FrameType) -> None:
    """Raise NeverReturned on the next executed line, because a bare ``except`` swallowed the last one."""

    def trace(_frame: FrameType, event: str, _: object) -> Any:
        if event == "line":
            raise NeverReturned
        return trace

    while frame is not None and frame is not call:
        frame.f_trace, frame = trace, frame.f_back
    sys.settrace(lambda *_: None)  # enables the f_trace hooks; Python stops tracing when a hook raises


def _is_library(frame: FrameType | None) -> bool:
    """Whether `frame` is in the standard library or in an installed package other than the kit."""
    file = label_of(frame.f_code.co_filename) if frame else ""
    return file.startswith(handle.NOT_THEIRS) and not file.startswith(handle.KIT)


@contextmanager
def watched() -> Iterator[None]:
    """Raise StillRunning if a call into the program hangs, or Stopped if the user interrupts the block."""
    alarm = _Watch().alarm
    is_started = alarm.start()
    try:
        with blocking.forbidden():
            yield
    except NeverReturned as stuck:
        name, lines = _location(stuck)
        why = WAITS if running.node else f"it loops forever or blocks, or needs over {CPU_S:g} s of CPU time"
        raise StillRunning(f"{name} does not return: {why}\n{lines}") from None
    except Stopped:  # from an inner block, which knew the location
        raise
    except KeyboardInterrupt as stop:
        name, lines = _location(stop)
        raise Stopped(f"stopped while {name} was running\n{lines}" if name else "stopped") from None
    finally:
        running.node = None
        if is_started:
            alarm.stop()


def _location(interrupt: KeyboardInterrupt) -> tuple[str, str]:
    """Return the name of the interrupted call, such as "n1's on_message", and the learner's traceback."""
    trace = interrupt.__traceback__
    while trace is not None and trace.tb_frame.f_code not in CALLS:
        trace = trace.tb_next
    if trace is None or trace.tb_next is None:
        return "", ""
    whose = f"{running.node.id}'s " if running.node else ""
    lines = handle.explain(interrupt.with_traceback(trace)).partition("\n")[2]
    return whose + trace.tb_next.tb_frame.f_code.co_name, lines
