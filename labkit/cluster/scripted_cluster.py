"""``ScriptedCluster``: a cluster that a function written for a ``Simulation`` can drive unchanged::

    def play(run):
        run.at(300, run.crash, "n1")
        run.run(1_000)  # takes a second

Its waits block. They use no event loop, so they also work inside one, as in a notebook.
"""

import time
from collections.abc import Callable
from typing import Any, NoReturn, Self

from labkit.cluster.cluster import Cluster
from labkit.nodes.message import NodeId
from labkit.runs.simulator.event_loop import PATIENCE_MS
from labkit.runs.simulator.simulation import Simulation


class NeedsSimulator(AttributeError, TypeError):
    """Raised for something that only a simulation can do."""

    def __init__(self, feature: str) -> None:
        super().__init__(f"{feature} needs the simulator. Remove it, or run this without real processes")


class ScriptedCluster(Cluster):
    """A cluster whose members start at the first wait. `on_poll` is called throughout each wait."""

    _starts_at_once = False

    def __init__(
        self, *arguments: Any, on_poll: Callable[[Self], None] | None = None, **options: Any
    ) -> None:
        super().__init__(*arguments, **options)
        self._on_poll = on_poll

        # A test's scenario keeps the same notes on a simulation.
        self.goals: list[tuple[str, bool]] = []
        self.lost_releases: list[str] = []

    def run(self, until_ms: float) -> Self:
        """Wait until scenario time `until_ms` or the first violation, and return self."""
        return self.run_until(lambda: False, until_ms)

    def run_until(self, condition: Callable[[], object], until_ms: float) -> Self:
        """Like ``run``, but stop once `condition()` is true. It is polled, so it may miss a brief state."""
        end_ms = self._use_fleet().end_us / 1000 / self.time_scale
        is_too_late = round(until_ms, 3) > round(end_ms, 3)
        for delay_s in self._steps(end_ms if is_too_late else until_ms):
            if condition():
                return self
            if self._on_poll:
                self._on_poll(self)
            time.sleep(delay_s)
            self._use_fleet()  # raises if an action has closed the cluster
        if is_too_late and not self.violation and not condition():
            raise ValueError(
                f"the script waits until {until_ms:,.0f} ms, but the cluster stops at {end_ms:,.0f} ms. "
                "Pass a larger until_ms"
            )
        return self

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
                idle_ms = self.now_ms - active_us / 1000 / self.time_scale
                if not has_finished and idle_ms < PATIENCE_MS + self.system.gap_ms:
                    return False
            return True

        return self.run_until(is_over, float("inf"))

    def until(self, *arguments: Any, **options: Any) -> Any:
        """Refuse to wait while the script runs, since that cannot ``await``."""
        if not self.is_closed:
            raise TypeError("a script cannot await until(...). Use run_until(condition, until_ms)")
        return super().until(*arguments, **options)

    def queued(self, client: NodeId) -> int:
        """Count the operations in a client's workload, including those that it has started."""
        return len(self.system.calls(client)) + sum(call.client == client for call in self._watch.arrivals)

    def crash(self, id: NodeId, *, disk: str = "kept") -> None:
        """Kill the node with SIGKILL. It loses its attributes and timers, and keeps its storage."""
        if disk != "kept":
            raise NeedsSimulator(f"crash(..., disk={disk!r})")
        super().crash(id)

    def __setattr__(self, name: str, value: object) -> None:
        if name == "invariant":
            raise NeedsSimulator("run.invariant")
        super().__setattr__(name, value)

    def __getattr__(self, name: str) -> NoReturn:
        if not name.startswith("_") and hasattr(Simulation, name):
            raise NeedsSimulator(f"run.{name}")
        raise AttributeError(f"a cluster has no attribute {name!r}", name=name, obj=self)
