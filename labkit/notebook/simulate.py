"""``simulate(...)``: set up and run one seeded simulation with a single call."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from numbers import Real
from typing import Any

from labkit.judging.verdicts.watchdog import watched
from labkit.nodes.facts import STORM
from labkit.nodes.node import Client, Node
from labkit.nodes.program import LocalProgram
from labkit.nodes.system import System
from labkit.runs.network import Link
from labkit.runs.simulator.simulation import Simulation


class NotebookSimulation(Simulation):
    """A simulation that warns when it reaches its limit of events, since no check is there to report it."""

    def _stop_at_event_limit(self) -> None:
        reason = f"stopped at {self.now_ms:,.0f} ms, at its limit of {self.events_max:,} events"
        advice = "Unless its messages multiply without end, raise events_max or shorten the run"
        self._report_violation(STORM, f"the run {reason}. {advice}")
        print(f"This run is incomplete: it {reason}. {advice}.", file=sys.stderr)


def simulate(
    node: type[Node],
    nodes: int | Mapping[str, str] = 3,
    *,
    client: type[Client] | None = None,
    workload: Mapping[str, Sequence[Sequence[Any]]] | None = None,
    seed: int = 0,
    until_ms: float = 2_000,
    partition_ms: tuple[float, float] | None = None,
    script: Callable[[Simulation], None] | None = None,
    fifo: bool = False,
    events_max: int = 30_000,
    **link: Any,
) -> Simulation:
    """Simulate `nodes` instances of the class `node` for `until_ms` of virtual time, and return the run.

    - `workload` maps each client id to its operations, and `client` is the class of those clients.
    - `link` configures every link: ``loss=0.2``, ``delay_ms=(1, 10)``, ``duplication=0.1``.
    - With `fifo`, each link delivers its messages in order and at most once, like TCP.
    - ``partition_ms=(300, 800)`` isolates the first node during that interval, and then heals all links.
    - `script` is called with the run before it starts, to schedule other faults:
      ``lambda run: run.at(50, run.crash, "n1")``.
    - After `events_max` events (handler calls), the run stops early and prints a warning.

    The same `seed` always gives the same run.
    """
    if not isinstance(events_max, Real) or not events_max >= 1:
        raise ValueError(f"events_max must be a positive number, such as 100_000, not {events_max!r}")
    roles = [node] if client is None else [node, client]
    client_role = "" if client is None else client.__name__
    system = System.of(nodes, node.__name__, client=client_role, workload=workload, fifo=fifo)
    program = LocalProgram.of(*roles)
    run = NotebookSimulation(program, system, seed=seed, link=Link(**link), events_max=events_max)
    run.track_leaders()
    if partition_ms is not None:
        start_ms, end_ms = partition_ms
        run.at(start_ms, run.isolate, system.node_ids[0]).at(end_ms, run.heal)
    if script is not None:
        script(run)
    with watched():  # raises an exception if a node's code hangs
        return run.run(until_ms)
