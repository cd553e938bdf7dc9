"""A watchdog that interrupts handlers that never return.

No message can arrive while a handler runs, so a learner's ``while not self.reply: pass`` would hang forever:

    with watched():
        run.run(1_000)  # raises StillRunning("n1's on_start does not return: ...")

A periodic alarm *samples* the main thread's stack. If it keeps finding the same call, it raises
``NeverReturned`` inside that call, and ``watched`` converts this to ``StillRunning``.

The limit applies to the CPU time of a single call, so a slow or suspended machine cannot fail a correct
answer. The watchdog is disabled in a browser and outside the main thread. In those cases, the notebook's stop
button still shows which line the program was executing.
"""

from __future__ import annotations

import math
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any

from labkit.judging.alarms import SignalAlarm, ThreadAlarm
from labkit.judging.idleness import ThreadUsage, thread_usage
from labkit.mistakes import blocking
from labkit.nodes import breakpoints, handle, running
from labkit.nodes.program import LocalProgram, ProgramError
from labkit.nodes.source_files import label_of

HAS_SIGALRM = sys.platform != "win32"

CPU_S = 2.0
"""The CPU time limit for one call, in seconds. Correct answers take a few milliseconds."""

SAMPLE_PERIOD_S = 0.5
"""The sampling period, in seconds."""

RETRY_S = 0.002
"""The delay before retrying a postponed interrupt, in seconds."""

BLOCKED_SAMPLES_MAX = 4
"""A blocked call uses no CPU time, so it is interrupted after this many samples have found it blocked."""

HANDLER_ADVICE = "no message arrives while a handler runs. Store what you are waiting for in self, and return"
ENTRY_POINTS = (handle.LocalHandle._run.__code__, LocalProgram.call.__code__)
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


class _Watchdog:
    """Samples the running call at every alarm, and interrupts it if it is stuck."""

    def __init__(self) -> None:
        self._call: FrameType | None = None  # the call into the learner's code that the last sample found
        self._first_sample_cpu_s = 0.0
        self._last_usage = ThreadUsage()
        self._blocked_samples = 0
        self._interrupted_call: FrameType | None = None
        # Only the thread of a ``ThreadAlarm`` uses these two.
        self._waiting_frame: FrameType | None = None
        self._waiting_samples = 0
        self.alarm = (
            SignalAlarm(self.on_alarm, SAMPLE_PERIOD_S)
            if HAS_SIGALRM
            else ThreadAlarm(self.on_alarm, SAMPLE_PERIOD_S, self._sample_waiting_thread)
        )

    def _sample_waiting_thread(self, frame: FrameType) -> bool:
        """Record that the main thread is waiting in `frame`, and return whether it has waited too long.

        On Windows, ``on_alarm`` cannot run during a wait, so the alarm's own thread calls this instead. If it
        returns True, the alarm wakes the main thread, and the next call of ``on_alarm`` raises NeverReturned.
        """
        call = _learner_call_at(frame)
        if frame is not self._waiting_frame:
            self._waiting_frame = frame
            self._waiting_samples = 0
        self._waiting_samples += 1
        if call is None or self._waiting_samples <= BLOCKED_SAMPLES_MAX:
            return False
        # Make ``on_alarm`` treat the call as blocked, regardless of the CPU time that it has used.
        self._call = call
        self._first_sample_cpu_s = math.inf
        self._blocked_samples = BLOCKED_SAMPLES_MAX
        return True

    def on_alarm(self, _signal: int, frame: FrameType | None) -> None:
        """Handle an alarm: raise NeverReturned if the running call is blocked or over its CPU time limit."""
        call = _learner_call_at(frame)
        usage = thread_usage()
        was_blocked = usage.was_blocked_since(self._last_usage)
        self._last_usage = usage
        if call is None or call is not self._call:  # the last sample's call has returned, so start again
            self._call = call
            self._first_sample_cpu_s = usage.cpu_s
            self._blocked_samples = 0
            return

        is_within_cpu_limit = usage.cpu_s - self._first_sample_cpu_s <= CPU_S
        if is_within_cpu_limit:
            calls_sleep = frame is not None and "sleep" in frame.f_code.co_names
            if calls_sleep or was_blocked:
                self._blocked_samples += 1
            if self._blocked_samples < BLOCKED_SAMPLES_MAX:
                return
        elif _is_library(frame):  # retry soon: this may be a callback whose exceptions Python ignores
            self.alarm.ring_in(RETRY_S)
            return

        if self._interrupted_call is call:  # the learner's code has caught the previous interrupt
            _raise_on_next_line(frame, call)
        self._interrupted_call = call
        raise NeverReturned


def _learner_call_at(frame: FrameType | None) -> FrameType | None:
    """Return the frame of the innermost call into the learner's code, if there is one.

    A call that is paused in a debugger does not count, so its time starts again when it continues.
    """
    if breakpoints.is_paused(frame):
        return None
    while frame is not None and frame.f_code not in ENTRY_POINTS:
        frame = frame.f_back
    return frame


def _raise_on_next_line(frame: FrameType | None, call: FrameType) -> None:
    """Raise NeverReturned on the next executed line, because a bare ``except`` swallowed the last one."""

    def trace(_frame: FrameType, event: str, _: object) -> Any:
        if event == "line":
            raise NeverReturned
        return trace

    while frame is not None and frame is not call:
        frame.f_trace = trace
        frame = frame.f_back
    sys.settrace(lambda *_: None)  # enables the f_trace hooks; Python stops tracing when a hook raises


def _is_library(frame: FrameType | None) -> bool:
    """Whether `frame` is in the standard library or in an installed package other than the kit."""
    file = label_of(frame.f_code.co_filename) if frame else ""
    return file.startswith(handle.NON_LEARNER_PREFIXES) and not file.startswith(handle.KIT)


@contextmanager
def watched() -> Iterator[None]:
    """Raise StillRunning if a call into the program hangs, or Stopped if the user interrupts the block."""
    alarm = _Watchdog().alarm
    is_started = alarm.start()
    try:
        with blocking.forbidden():
            yield
    except NeverReturned as stuck:
        name, lines = _location(stuck)
        is_in_handler = bool(running.node)
        if is_in_handler:
            why = HANDLER_ADVICE
        else:
            why = f"it loops forever or blocks, or needs over {CPU_S:g} s of CPU time"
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
    while trace is not None and trace.tb_frame.f_code not in ENTRY_POINTS:
        trace = trace.tb_next
    if trace is None or trace.tb_next is None:
        return "", ""
    whose = f"{running.node.id}'s " if running.node else ""
    _headline, _, lines = handle.explain(interrupt.with_traceback(trace)).partition("\n")
    return whose + trace.tb_next.tb_frame.f_code.co_name, lines
