"""Lab 24, shared by all checks: decides from the trace whether the system was stable."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable
from operator import itemgetter
from typing import Any

from labkit import Simulation
from labkit.testing import KIND, TIME, Uptime

HEALTHY_DELAY_MS = 10


class Stability(Uptime):
    """The faults after `since_ms`. The fault model says that the messages in `from_old_views` are lost."""

    def __init__(self, run: Simulation, since_ms: float, from_old_views: Iterable[Any]) -> None:
        start = bisect_right(run.trace.rows, round(since_ms * 1000), key=itemgetter(TIME))
        super().__init__(run, start, HEALTHY_DELAY_MS, set(from_old_views))
        self._running = {id for id, _ in run.system.members if run.is_up(id)}
        self._has_crash_or_restart = any(row[KIND] in ("crash", "start") for row in run.trace.rows[start:])

    def is_stable(self) -> bool:
        """Whether no node started or crashed, and the running ones had healthy links and accurate clocks."""
        return (
            not self._has_crash_or_restart
            and self._running.isdisjoint(self.stopped | self.inaccurate)
            and not any(map(self._running.issuperset, self.faulty))
        )
