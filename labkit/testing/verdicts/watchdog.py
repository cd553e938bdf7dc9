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

import sys
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from enum import Enum, auto
from types import FrameType
from typing import Any

from labkit.loading.mistakes import blocking
from labkit.nodes.handles import handle
from labkit.nodes.handles.program import LocalProgram, ProgramError
from labkit.nodes.inspection import tracebacks
from labkit.nodes.node import Node
from labkit.support.interpreter import breakpoints, running
from labkit.support.interpreter.alarms import SignalAlarm, ThreadAlarm
from labkit.support.interpreter.idleness import ThreadUsage, thread_usage
from labkit.support.interpreter.source_files import label_of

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
"""The kit's functions that call the learner's code: one for handlers, and one for plain functions.

Each call has its own frame of one of them, the *entry frame*, which identifies the call across samples.
"""


class NeverReturned(KeyboardInterrupt):
    """Aborts a stuck call. It extends KeyboardInterrupt so that it is not caught as a program error."""


class Stopped(KeyboardInterrupt):
    """Raised when the user interrupts the kernel. The notebook's traceback omits labkit's own frames."""

    def _render_traceback_(self) -> list[str]:  # IPython's hook for a custom traceback
        return [str(self)]


class StillRunning(ProgramError):
    """Raised when a call does not return. The message gives the call's name, its traceback and advice."""

    _render_traceback_ = Stopped._render_traceback_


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
        is_in_handler = _interrupted_node(stuck) is not None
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
        running.node = None  # ``LocalHandle._run`` may have been interrupted before it could reset this
        if is_started:
            alarm.stop()


def _location(interrupt: KeyboardInterrupt) -> tuple[str, str]:
    """Return the name of the interrupted call, such as "n1's on_message", and the learner's traceback."""
    trace = interrupt.__traceback__
    while trace is not None and trace.tb_frame.f_code not in ENTRY_POINTS:
        trace = trace.tb_next
    if trace is None or trace.tb_next is None:
        return "", ""
    node = _interrupted_node(interrupt)
    whose = "" if node is None else f"{node.id}'s "
    _headline, _, lines = tracebacks.explain(interrupt.with_traceback(trace)).partition("\n")
    return whose + trace.tb_next.tb_frame.f_code.co_name, lines


def _interrupted_node(interrupt: KeyboardInterrupt) -> Node | None:
    """Return the node whose handler was interrupted, or None if no handler was running."""
    node: Node | None = None
    for frame, _ in traceback.walk_tb(interrupt.__traceback__):
        if frame.f_code is handle.LocalHandle._run.__code__:
            node = frame.f_locals["self"].node
    return node


class _CallStatus(Enum):
    RUNNING = auto()
    BLOCKED = auto()
    OVER_CPU_LIMIT = auto()


@dataclass
class _SampledCall:
    """A call into the learner's code that consecutive samples have found."""

    entry_frame: FrameType
    first_sample_cpu_s: float = 0.0
    blocked_samples: int = 0
    is_known_blocked: bool = False  # Windows only: ``_WaitSampler`` has already counted enough samples

    def add_sample(self, cpu_s: float, looks_blocked: bool) -> _CallStatus:
        """Count a sample, at which the thread had used `cpu_s` in total, and classify the call."""
        if self.is_known_blocked:
            return _CallStatus.BLOCKED
        if cpu_s - self.first_sample_cpu_s > CPU_S:
            return _CallStatus.OVER_CPU_LIMIT
        if looks_blocked:
            self.blocked_samples += 1
        return _CallStatus.BLOCKED if self.blocked_samples >= BLOCKED_SAMPLES_MAX else _CallStatus.RUNNING


class _WaitSampler:
    """Detects a blocked call on Windows, where no alarm handler can run while the main thread waits."""

    def __init__(self, on_blocked: Callable[[FrameType], None]) -> None:
        self._on_blocked = on_blocked
        self._waiting_frame: FrameType | None = None
        self._samples = 0

    def sample(self, frame: FrameType) -> bool:
        """On the alarm's thread, note that the main thread waits in `frame`. Return whether to wake it."""
        entry_frame = _find_entry_frame(frame)
        if frame is not self._waiting_frame:
            self._waiting_frame = frame
            self._samples = 0
        self._samples += 1
        if entry_frame is None or self._samples <= BLOCKED_SAMPLES_MAX:
            return False
        self._on_blocked(entry_frame)
        return True


class _Watchdog:
    """Samples the running call at every alarm, and interrupts it if it is stuck."""

    def __init__(self) -> None:
        self._sampled: _SampledCall | None = None
        self._last_usage = ThreadUsage()
        self._interrupted_entry_frame: FrameType | None = None
        self.alarm = (
            SignalAlarm(self.on_alarm, SAMPLE_PERIOD_S)
            if HAS_SIGALRM
            else ThreadAlarm(self.on_alarm, SAMPLE_PERIOD_S, _WaitSampler(self._mark_blocked).sample)
        )

    def _mark_blocked(self, entry_frame: FrameType) -> None:
        self._sampled = _SampledCall(entry_frame, is_known_blocked=True)

    def on_alarm(self, _signal: int, frame: FrameType | None) -> None:
        """Raise NeverReturned if the running call is stuck. `frame` is the stack's innermost frame."""
        entry_frame = _find_entry_frame(frame)
        usage = thread_usage()
        was_blocked = usage.was_blocked_since(self._last_usage)
        self._last_usage = usage
        sampled = self._sampled
        if sampled is None or sampled.entry_frame is not entry_frame:  # the last sample's call has returned
            self._sampled = _SampledCall(entry_frame, usage.cpu_s) if entry_frame else None
            return

        # A loop that polls with short sleeps can use too much CPU time for `was_blocked` to detect it.
        calls_sleep = frame is not None and "sleep" in frame.f_code.co_names
        status = sampled.add_sample(usage.cpu_s, looks_blocked=calls_sleep or was_blocked)
        if status is _CallStatus.OVER_CPU_LIMIT and _is_library(frame):
            self.alarm.ring_in(RETRY_S)  # this may be a callback whose exceptions Python ignores
        elif status is not _CallStatus.RUNNING:
            if self._interrupted_entry_frame is entry_frame:  # the learner's code caught the last interrupt
                _raise_on_next_line(frame, sampled.entry_frame)
            self._interrupted_entry_frame = entry_frame
            raise NeverReturned


def _find_entry_frame(frame: FrameType | None) -> FrameType | None:
    """Walk up the stack from `frame`, and return the nearest entry frame, if there is one.

    A call that is paused in a debugger does not count, so its time starts again when it continues. Nor does
    the kit's work before and after a handler.
    """
    if breakpoints.is_paused(frame):
        return None
    is_in_handler = running.node is not None or breakpoints.is_in_debugger(frame)  # a prompt hides the node
    while frame is not None and frame.f_code not in ENTRY_POINTS:
        frame = frame.f_back
    is_kits_work = frame is not None and frame.f_code is ENTRY_POINTS[0] and not is_in_handler
    return None if is_kits_work else frame


def _raise_on_next_line(frame: FrameType | None, entry_frame: FrameType) -> None:
    """Raise NeverReturned on the next executed line, because a bare ``except`` swallowed the last one."""

    def trace(_frame: FrameType, event: str, _: object) -> Any:
        if event == "line":
            raise NeverReturned
        return trace

    while frame is not None and frame is not entry_frame:
        frame.f_trace = trace
        frame = frame.f_back
    sys.settrace(lambda *_: None)  # enables the f_trace hooks; Python stops tracing when a hook raises


def _is_library(frame: FrameType | None) -> bool:
    """Whether `frame` is in the standard library or in an installed package other than the kit."""
    file = label_of(frame.f_code.co_filename) if frame else ""
    return file.startswith(tracebacks.NON_LEARNER_PREFIXES) and not file.startswith(tracebacks.KIT)
