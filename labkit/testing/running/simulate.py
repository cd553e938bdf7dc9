"""``simulate(...)``: set up and run one seeded simulation with a single call."""

import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import fields, replace
from math import inf
from numbers import Real
from typing import Any, Self

from labkit.loading.mistakes.own_nodes import NodeWatcher, refuse_misspelt_handlers
from labkit.nodes.facts import RAISED, STORM, Violation
from labkit.nodes.handles import stops
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.node import Client, Node
from labkit.nodes.system import System
from labkit.runs.network import Link
from labkit.runs.simulator.event_loop import PATIENCE_MS
from labkit.runs.simulator.queueing import QueueingSimulation, ServiceTimes
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.seeded_runs.own_scenarios import require_plain_function
from labkit.testing.verdicts.inspector import SHARED_STATE_MESSAGE
from labkit.testing.verdicts.watchdog import watched


class NotebookSimulation(Simulation):
    """A simulation that warns when it stops early, since no check is there to report it.

    It also ends with a violation if its nodes share memory.
    """

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._watcher = NodeWatcher()
        self._is_watching = False

    def run(self, until_ms: float) -> Self:
        with self._watching():
            return super().run(until_ms)

    def run_until(self, condition: Callable[[], bool], until_ms: float) -> Self:
        with self._watching():
            return super().run_until(condition, until_ms)

    def run_workload(self, *, extends_limit: bool = True) -> Self:
        with self._watching():
            return super().run_workload(extends_limit=extends_limit)

    @contextmanager
    def _watching(self) -> Iterator[None]:
        if self._is_watching:  # those methods call each other
            yield
            return
        watcher = self._watcher
        self._is_watching = True
        try:
            with watcher.watching():
                yield
        finally:
            self._is_watching = False
        if watcher.modified:
            self._report_violation(RAISED, SHARED_STATE_MESSAGE.format(watcher.modified))

    def _end_at(self, violation: Violation) -> None:
        super()._end_at(violation)
        if self.history.stopped and stops.cell is None and violation.rule != STORM:
            stops.notice(f"This run stopped early: {violation.what}")

    def _stop_at_event_limit(self) -> None:
        reason = f"stopped at {self.now_ms:,.0f} ms, at its limit of {self.events_max:,} events"
        advice = "Unless its messages multiply without end, raise events_max or shorten the run"
        self._report_violation(STORM, f"the run {reason}. {advice}")
        print(f"This run is incomplete: it {reason}. {advice}.", file=sys.stderr)


class MeasuredSimulation(NotebookSimulation, QueueingSimulation):
    """The run of a ``simulate`` call that has `service_ms` or `rate_per_s`."""


def simulate(
    node: type[Node] | Mapping[str, type[Node]],
    nodes: int | Mapping[str, str | type[Node]] = 3,
    *,
    client: type[Client] | None = None,
    workload: Mapping[str, Sequence[Sequence[Any]]] | None = None,
    gap_ms: float | None = None,
    seed: int = 0,
    until_ms: float | None = None,
    partition_ms: tuple[float, float] | None = None,
    script: Callable[[Simulation], None] | None = None,
    fifo: bool = False,
    events_max: int | None = None,
    service_ms: ServiceTimes = None,
    rate_per_s: float | None = None,
    **link: Any,
) -> Simulation:
    """Simulate `nodes` instances of the class `node` in virtual time, and return the run.

    - The run ends at `until_ms`. By default, it lasts 2,000 ms, and then until each client has finished its
      workload or has waited 2,000 ms for one operation.
    - The nodes are called n1, n2 and so on. For several roles, pass a dictionary in place of both arguments:
      ``simulate({"n1": Primary, "n2": Backup})``.
    - `workload` lists each client's operations as (f, key, value): ``{"c1": [("write", "x", 1)]}``.
      `client` is the class of those clients. Each waits `gap_ms` (by default 5) between its operations.
    - With `rate_per_s`, the operations arrive at that total rate instead, at random times (a Poisson
      process). The clients take turns. A request waits if its client is busy, and latency counts the wait.
    - With ``service_ms=0.5``, each server takes that long for each message, while the others queue. A
      dictionary gives the times of the nodes or clients that it names. Timers and sends take no time, and
      timers do not queue. A pause keeps the queue, and a crash loses it.
    - In place of a time, ``lambda message, effects: 0.1 * len(effects.sends)`` charges every handler.
      ``effects`` lists its ``sends`` (messages) and ``saves`` (dictionaries), and counts its ``syncs``.
      ``message`` is None outside ``on_message``. The handler runs first, and its messages leave afterwards,
      even if the node has crashed meanwhile.
    - `link` configures every link: ``loss=0.2``, ``delay_ms=(1, 10)``, ``duplication=0.1``.
    - With `fifo`, each link delivers its messages in order and at most once, like TCP.
    - ``partition_ms=(300, 800)`` isolates the first node during that interval, and then heals all links.
    - `script` is called with the run before it starts, to schedule other faults:
      ``lambda run: run.at(50, run.crash, "n1")``.
    - After `events_max` events (handler calls), the run stops early and says so. The default is 30,000, and
      grows if the workload prolongs the run. With `service_ms` or `rate_per_s`, it is 30,000 per 100 ms.

    The same `seed` always gives the same run. An exception in a handler, or a conflict between
    ``Node.facts``, stops it with a notice, and is kept in ``run.violation``. So is a node's change to a
    variable that it shares with other nodes. Examine the run with
    ``check_linearizable(run, Register())``, ``spacetime(run)``, ``debug(run)`` or ``run.history.to_frame()``.
    """
    has_default_limit = events_max is None
    is_valid_limit = isinstance(events_max, Real) and events_max >= 1
    if not (has_default_limit or is_valid_limit):
        raise ValueError(f"events_max must be a positive number, such as 100_000, not {events_max!r}")
    if gap_ms and rate_per_s is not None:
        raise TypeError("rate_per_s and gap_ms both say when operations start. Remove one of them")
    if gap_ms is None:
        gap_ms = 5 if rate_per_s is None else 0
    role, nodes = node_and_nodes(node, nodes, default=3)
    classes, system = assemble(role, nodes, client=client, workload=workload, gap_ms=gap_ms, fifo=fifo)
    program = LocalProgram.of(*classes)
    options = {"seed": seed, "link": link_of(link)}
    last_arrival_ms = 0.0
    is_measured = service_ms is not None or rate_per_s is not None
    if not is_measured:
        run = NotebookSimulation(program, system, **options)
    else:
        initial = system if rate_per_s is None else replace(system, workload=())
        run = MeasuredSimulation(program, initial, service_ms=service_ms, **options)
        if has_default_limit:
            run.renew_event_limit(run.events_max)
        if rate_per_s is not None:
            last_arrival_ms = run.offer(dict(system.workload), rate_per_s, until_ms or 0)
    run.events_max = events_max or run.events_max
    run.track_leaders()
    schedule_faults(run, inf if until_ms is None else until_ms, partition_ms, script)
    with watched():  # raises an exception if a node's code hangs
        if until_ms is not None:
            return run.run(until_ms)
        if partition_ms and partition_ms[0] >= PATIENCE_MS:  # the run would otherwise end before it
            run.run(partition_ms[1])
        if last_arrival_ms:
            run.run(last_arrival_ms)
        return run.run_workload(extends_limit=has_default_limit)


def link_of(options: Mapping[str, Any]) -> Link:
    """Return the link that the remaining keyword arguments of ``simulate`` describe."""
    if "judge" in options:
        raise TypeError("one run takes no judge. Check its result, as in check_linearizable(run, Register())")
    if options.keys() & {"invariant", "at_rest"}:
        raise TypeError("one run takes no invariant or at_rest. Pass them to model_check or walks")
    refuse_measurement(options)
    known = [field.name for field in fields(Link)]
    if unknown := [name for name in options if name not in known]:
        raise TypeError(f"there is no argument {unknown[0]}. The network's arguments are {', '.join(known)}")
    return Link(**options)


def refuse_measurement(options: Mapping[str, Any]) -> None:
    """Raise TypeError if another function has received an argument that only ``simulate`` implements."""
    for name in ("service_ms", "rate_per_s"):
        if name in options:
            raise TypeError(f"only simulate takes {name}. Remove it here, or measure with simulate")


def node_and_nodes(node: Any, nodes: Any, *, default: int) -> tuple[Any, Any]:
    """Expand a dictionary of roles in the first argument to (its first class, the dictionary)."""
    if not isinstance(node, Mapping) or not node:
        return node, nodes
    if nodes not in (default, len(node)):
        raise TypeError(f"the dictionary of roles already lists the nodes, but nodes is also {nodes!r}")
    return next(iter(node.values())), node


def assemble(
    node: type[Node],
    nodes: int | Mapping[str, str | type[Node]] = 3,
    *,
    client: type[Client] | None = None,
    workload: Mapping[str, Sequence[Sequence[Any]]] | None = None,
    gap_ms: float = 5,
    fifo: bool = False,
) -> tuple[list[type[Node]], System]:
    """Return the classes, with `node` first, and the system that these arguments of ``simulate`` describe."""
    classes = [node] if client is None else [node, client]
    members: Any = nodes
    if isinstance(nodes, Mapping):
        classes += [role for role in nodes.values() if not isinstance(role, str)]
        members = {node_id: getattr(role, "__name__", role) for node_id, role in nodes.items()}
    for role in classes:
        if not (isinstance(role, type) and issubclass(role, Node)):
            raise TypeError(f"expected a subclass of Node, without quotes or parentheses, but got {role!r}")
        refuse_misspelt_handlers(role)
    if workload and client is None:
        raise TypeError("a workload needs client=, the subclass of Client that invokes its operations")

    client_role = "" if client is None else client.__name__
    system = System.of(
        members, node.__name__, client=client_role, workload=workload, gap_ms=gap_ms, fifo=fifo
    )
    return classes, system


def schedule_faults(
    run: Any, until_ms: float, partition_ms: tuple[float, float] | None, script: Callable[[Any], None] | None
) -> None:
    """Apply these arguments of ``simulate`` to a new simulation or cluster."""
    if until_ms < 0:
        raise ValueError(f"until_ms={until_ms} is negative, so the run would end before anything happens")
    if partition_ms is not None:
        start_ms, end_ms = partition_ms
        if end_ms < start_ms:
            raise ValueError(f"partition_ms={partition_ms} ends before it starts. Use (start, end)")
        if start_ms >= until_ms:
            raise ValueError(f"partition_ms={partition_ms} must start before until_ms, which is {until_ms:,}")
        run.at(start_ms, run.isolate, run.system.node_ids[0]).at(end_ms, run.heal)
    if script is not None:
        require_plain_function("script", script(run))
