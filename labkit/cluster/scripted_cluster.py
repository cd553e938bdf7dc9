"""``ScriptedCluster``: a cluster that a function written for a ``Simulation`` can drive unchanged::

    def play(run):
        run.at(300, run.crash, "n1").at(400, run.restart, "n1")
        run.run(1_000)

Its waits block. They use no event loop, so they also work inside one, as in a notebook.

As in a simulation, ``now_ms`` advances only during a wait. The nodes above therefore get 600 ms after the
restart, however long that takes. The trace and the history use the same clock, so the events during a restart
all have the time just before it.
"""

import math
import time
from bisect import bisect_right
from collections.abc import Callable
from operator import itemgetter
from typing import Any, NamedTuple, NoReturn, Self

from labkit.cluster.cluster import POLL_INTERVAL_S, Cluster
from labkit.cluster.processes.process import ClusterError
from labkit.nodes.message import NodeId
from labkit.nodes.trace import Event
from labkit.runs.simulator.event_loop import PATIENCE_MS
from labkit.runs.simulator.simulation import Simulation

SIMULATORS_NAMES = {
    name for cls in Simulation.__mro__ for name in (*vars(cls), *getattr(cls, "__static_attributes__", ()))
}


class NeedsSimulator(AttributeError, TypeError):
    """Raised for something that only a simulation can do."""

    def __init__(self, feature: str) -> None:
        super().__init__(f"{feature} needs the simulator. Remove it, or run this without real processes")


class Period(NamedTuple):
    """The start of a period in which the script's clock runs, by the processes' clock and by that one."""

    real_us: int
    scenario_us: int


class ScriptedCluster(Cluster):
    """A cluster whose members start at the first wait. `on_progress` receives the current activity."""

    _starts_at_once = False

    def __init__(
        self, *arguments: Any, on_progress: Callable[[str], None] = lambda _activity: None, **options: Any
    ) -> None:
        super().__init__(*arguments, **options)
        self._on_progress = on_progress
        self._waited_ms = 0.0
        self._periods: list[Period] = []
        self._follows_real_time = False  # from ``finish`` on
        self._watch.retime = self._scenario_us
        self.state_reads = 0
        """How often the nodes' state has been read. Two reads never show the same instant."""

        # A test's scenario keeps the same notes on a simulation.
        self.goals: list[tuple[str, bool]] = []
        self.lost_releases: list[str] = []

    @property
    def now_ms(self) -> float:
        """The time that the script has waited, in milliseconds."""
        return super().now_ms if self._follows_real_time else self._waited_ms

    @property
    def now_us(self) -> int:
        """The time on the trace's clock, which also advances only during a wait."""
        if self._follows_real_time:
            return self._scenario_us(self._fleet.now_us())
        return round(self._waited_ms * 1000 * self.time_scale)

    @property
    def has_waited(self) -> bool:
        """Whether the script has let any time pass."""
        return bool(self._periods)

    def _resume_clock(self) -> None:
        self._periods.append(Period(self._fleet.now_us(), self.now_us))

    def _scenario_us(self, real_us: int) -> int:
        """Convert a time of the processes' clock."""
        following = bisect_right(self._periods, real_us, key=itemgetter(0))
        if not following:
            return 0
        period = self._periods[following - 1]
        time_us = period.scenario_us + real_us - period.real_us
        if following < len(self._periods):
            return min(time_us, max(0, self._periods[following].scenario_us - 1))
        return time_us if self._follows_real_time else min(time_us, max(0, self.now_us - 1))

    # -- waiting --------------------------------------------------------------------------------

    def run(self, until_ms: float) -> Self:
        """Wait until scenario time `until_ms` or the first violation, and return self."""
        return self.run_until(lambda: False, until_ms)

    def run_until(self, condition: Callable[[], object], until_ms: float) -> Self:
        """Like ``run``, but stop once `condition()` is true. It is polled, so it may miss a brief state."""
        if self._follows_real_time:
            raise TypeError("a scheduled action cannot wait after the script has returned. Use run.at")
        self._step()
        self._resume_clock()
        while not condition() and self._waited_ms < until_ms and not self._watch.invariants.has_violation:
            self._use_fleet()  # raises if the cluster is closed
            self._on_progress("")
            next_action_ms = self._schedule[0].time_us / 1000 if self._schedule else math.inf
            target_ms = min(until_ms, next_action_ms)
            target_us = target_ms * 1000 * self.time_scale
            time.sleep(max(0, min(POLL_INTERVAL_S, (target_us - self._reached_us()) / 1e6)))

            reached_us = self._reached_us()
            self._waited_ms = target_ms if reached_us >= target_us else reached_us / 1000 / self.time_scale
            self._step()
            if reached_us >= target_us:  # an action takes no time
                self._resume_clock()
        return self

    def _reached_us(self) -> int:
        period = self._periods[-1]
        return period.scenario_us + self._fleet.now_us() - period.real_us

    def run_workload(self) -> Self:
        """Run for 2,000 ms, and then until each client has finished or has been stalled for that long."""
        self.run(PATIENCE_MS)
        planned = {client: self.queued(client) for client in self.system.client_ids}

        def is_over() -> bool:
            operations = self.history.operations
            for client, count in planned.items():
                own = [operation for operation in operations if operation.client == client][:count]
                has_finished = sum(operation.returned_us is not None for operation in own) == count
                active_us = (own[-1].returned_us or own[-1].invoked_us or 0) if own else 0
                idle_ms = (self.now_us - active_us) / 1000 / self.time_scale
                if not has_finished and idle_ms < PATIENCE_MS + self.system.gap_ms:
                    return False
            return True

        return self.run_until(is_over, math.inf)

    def finish(self, until_ms: float) -> None:
        """After the script, run until `until_ms` in real time, so that a measurement lasts just that long."""
        self._resume_clock()
        self._follows_real_time = True
        until_ms = max(until_ms, self._waited_ms)
        period = self._periods[-1]
        self._use_fleet().end_at(period.real_us + until_ms * 1000 * self.time_scale - period.scenario_us)
        for delay_s in self._steps(until_ms):
            time.sleep(delay_s)

    def until(self, *arguments: Any, **options: Any) -> Any:
        """Refuse to wait while the script runs, since that cannot ``await``."""
        if not self.is_closed:
            raise TypeError("a script cannot await until(...). Use run_until(condition, until_ms)")
        return super().until(*arguments, **options)

    # -- inspection -----------------------------------------------------------------------------

    def queued(self, client: NodeId) -> int:
        """Count the operations in a client's workload, including those that it has started."""
        return len(self.system.calls(client)) + sum(call.client == client for call in self._watch.arrivals)

    def events_since(self, time_ms: float) -> list[Event]:
        return [event for event in self.trace if (event.time_us or 0) >= time_ms * 1000 * self.time_scale]

    def observations(self, *ids: NodeId) -> dict[NodeId, dict[str, Any]]:
        self.state_reads += 1
        return super().observations(*ids)

    def storage(self, id: NodeId) -> dict[str, Any]:
        self.state_reads += 1
        return super().storage(id)

    def require_healthy_processes(self) -> None:
        """Raise ClusterError if a process has died by itself, or if a running one does not respond."""
        self._watch.poll()
        if self._fleet.unexpected_crashes:
            raise ClusterError(self._fleet.unexpected_crashes[0])
        for member_id, member in self._fleet.members.items():
            if member.up and not member.paused:
                self._fleet.call(member_id, "hello")

    # -- faults ---------------------------------------------------------------------------------

    def crash(self, id: NodeId, *, disk: str = "kept") -> None:
        if disk != "kept":
            raise NeedsSimulator(f"crash(..., disk={disk!r})")
        super().crash(id)

    def restart(self, id: NodeId) -> None:
        if not self.is_up(id):
            self._on_progress(f"restarting {id}")
        super().restart(id)

    def __setattr__(self, name: str, value: object) -> None:
        if name == "invariant":
            raise NeedsSimulator("run.invariant")
        super().__setattr__(name, value)

    def __getattr__(self, name: str) -> NoReturn:
        if not name.startswith("_") and name in SIMULATORS_NAMES:
            raise NeedsSimulator(f"run.{name}")
        raise AttributeError(f"a cluster has no attribute {name!r}", name=name, obj=self)
