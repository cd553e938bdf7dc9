"""The two ways in which ``drive`` finds violations: a monitor during a run, and a judge after it."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any, Protocol
from weakref import WeakKeyDictionary

from labkit.nodes.facts import Violation
from labkit.runs.runtime import Runtime
from labkit.runs.schedules.experiment import Judge
from labkit.testing.directed.series import Series
from labkit.testing.verdicts.judges import violation_from
from labkit.testing.verdicts.trials import trial


class Monitor(Protocol):
    """Checks invariants while a run is in progress."""

    def scan(self) -> Violation | None:
        """Examine the events since the last call, and return the first violation so far."""


@dataclass
class RunJudges:
    """The monitor and the judge of ``drive``. Each run gets a monitor of its own.

    A `series` is a set of numbered scenarios, such as one crash for each server. It adds a sentence about the
    run's faults to a violation's message.
    """

    create_monitor: Callable[[Any], Monitor] | None
    judge: Judge | None
    series: Series | None
    _monitors: WeakKeyDictionary[Runtime, Monitor] = field(default_factory=WeakKeyDictionary)

    def monitor_of(self, run: Runtime) -> Monitor | None:
        """Return the run's monitor, which the first call creates, or None if the check has none."""
        if self.create_monitor is not None and run not in self._monitors:
            monitor = self.create_monitor(run)
            if not hasattr(monitor, "scan"):
                raise TypeError(f"monitor(run) must return an object with a scan method, not {monitor!r}")
            self._monitors[run] = monitor
        return self._monitors.get(run)

    def verdict(self, run: Runtime) -> Violation | None:
        """Return the violation that the monitor, or else the judge, finds in a finished run."""
        violation = None
        monitor = self.monitor_of(run)
        if monitor is not None:
            violation = violation_from("a monitor's scan()", monitor.scan())
            if violation and trial().is_own_test:  # a monitor checks invariants, so its run may be shrunk
                violation = replace(violation, safety=True)
        if violation is None and self.judge:
            violation = violation_from("the judge", self.judge(run))
        if violation and self.series:
            return self.series.explained(violation, run)
        return violation
