"""Interrupt a student's code that computes for too long, by raising ``TooLong`` from a signal handler."""

from __future__ import annotations

import signal
from types import FrameType

CPU_S = 2.0
"""The CPU time limit for one reply, and for loading the program."""
TICK_S = 0.25
"""The CPU time between two ticks of the ``Stopwatch``."""


class TooLong(BaseException):
    """Raised when a request exceeds its CPU time limit. ``except Exception`` does not catch it."""


class Stopwatch:
    """Interrupts a request that takes more than ``CPU_S``.

    One periodic timer serves all requests, which avoids a system call to set a timer for each.
    """

    def __init__(self) -> None:
        self.ticks = 0  # the caller resets this at the start of each request
        signal.signal(signal.SIGPROF, self._tick)
        signal.setitimer(signal.ITIMER_PROF, TICK_S, TICK_S)

    @property
    def is_over(self) -> bool:
        """Whether the current request has taken too long."""
        full_intervals = self.ticks - 1  # the timer never stops, so the first tick may come at once
        return full_intervals * TICK_S >= CPU_S

    def _tick(self, _signal: int, _frame: FrameType | None) -> None:
        self.ticks += 1
        if self.is_over:
            raise TooLong(f"still running after {CPU_S:g} s of CPU time")
