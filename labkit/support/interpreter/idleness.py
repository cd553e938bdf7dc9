"""Tell a thread that is blocked from one that only gets no CPU time, for the watchdog.

Both use almost no CPU time. But a blocked thread gives up its core voluntarily, while on an overloaded
machine the scheduler preempts a thread that could have continued. Only Linux counts these for each thread.
"""

import sys
import time
from typing import NamedTuple

if sys.platform == "linux":
    import resource

IDLE_S = 0.001
"""A thread that uses less CPU time than this between two samples, in seconds, has hardly run."""


class ThreadUsage(NamedTuple):
    """A thread's totals so far: its CPU time, and its voluntary and involuntary context switches."""

    cpu_s: float = 0.0
    waits: int = 0
    preemptions: int = 0

    def was_blocked_since(self, earlier: ThreadUsage) -> bool:
        hardly_ran = self.cpu_s - earlier.cpu_s < IDLE_S
        are_switches_counted = self.waits > 0 or self.preemptions > 0
        if are_switches_counted:
            return hardly_ran and self.waits > earlier.waits
        return hardly_ran


def thread_usage() -> ThreadUsage:
    """Return the calling thread's usage."""
    if sys.platform == "linux":
        usage = resource.getrusage(resource.RUSAGE_THREAD)
        return ThreadUsage(time.thread_time(), waits=usage.ru_nvcsw, preemptions=usage.ru_nivcsw)
    return ThreadUsage(time.thread_time())
