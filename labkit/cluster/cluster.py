"""``Cluster``: the public API for running a system with one real process per node and client.

A cluster supports most ``Simulation`` methods and produces the same kinds of trace, history and facts, but
runs in real time once constructed. Wait with ``await cluster.until(...)``, which keeps the notebook
responsive. Inspect the cluster or inject faults at any time, then ``close`` it (or use ``with``)::

    with Cluster(Server, System.of(3, "Server")) as cluster:
        cluster.crash("n1")
        await cluster.until(lambda: cluster.observe("n2")["role"] == "leader")

``launcher`` is "ray", "subprocess" or "either" (LABKIT_CLUSTER if it is set, or else Ray if it fits).

``Cluster`` delegates to two objects. A ``Fleet`` controls the members' processes. A ``Watch`` reads their
logs to build the trace and the history, and to check the facts.
"""

import asyncio
import heapq
import itertools
import math
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple, Self

from labkit.cluster.fleet import Fleet
from labkit.cluster.host.codec import pack
from labkit.cluster.host.lag import lag_ms
from labkit.cluster.links import Links
from labkit.cluster.live_program import ClusterProgram, from_classes, from_source
from labkit.cluster.merge import ENDS, Arrival, Decoder, history_of
from labkit.cluster.processes.process import ClusterError
from labkit.cluster.recording import Recording
from labkit.cluster.waiting import text_of, waiting
from labkit.cluster.watch import Watch
from labkit.loading.bundle import Bundle
from labkit.nodes.facts import RAISED, UNWRITTEN, Violation
from labkit.nodes.handles import stops
from labkit.nodes.history import History
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.system import System, sides_of
from labkit.nodes.text import network_change
from labkit.nodes.text.fault_names import fault_counts
from labkit.nodes.text.network_change import NetworkChange
from labkit.nodes.trace import KIND, Event, Trace
from labkit.runs.derived_facts import Derive
from labkit.runs.network import Link

PAUSE_MAX_S = 1.0
POLL_INTERVAL_S = 0.05
LATE_MS = 500
"""An action or a deadline that is missed by more than this gets a notice."""


class _ScheduledAction(NamedTuple):
    """A call that ``Cluster.at`` has scheduled. Actions sort by time, and then in the order of scheduling."""

    time_us: int
    sequence_number: int
    action: Callable[..., Any]
    args: tuple[Any, ...]


class Cluster:
    """A running `system`, with one real process for each node and client.

    - `program` is a ``Bundle`` of source code, or a node class, which is sent as it is now.
    - `link` sets the latency and fault rates of all links. ``Cluster`` injects none by default, but
      ``start_cluster`` adds 1 to 10 ms to each message, as ``simulate`` does.
    - `derive` lists functions that extract additional facts from events.
    - Each millisecond of scenario time (timers, delays and ``now_ms``) lasts `time_scale` real milliseconds.
    - `classes` gives the message classes used to decode the trace, by default those of the program.
    - `address` connects to an existing Ray cluster instead of starting one.
    """

    _starts_at_once = True
    """If false, the members start at the first wait, so that faults can precede everything."""

    def __init__(
        self,
        program: Bundle | type[Node] | ClusterProgram,
        system: System,
        *,
        launcher: str = "ray",
        seed: object = 0,
        link: Link | None = None,
        derive: Iterable[Derive] = (),
        time_scale: float = 1.0,
        classes: Mapping[str, type] | None = None,
        address: str | None = None,
    ) -> None:
        if isinstance(program, Bundle):
            program = from_source(program, system)
        elif isinstance(program, type):
            program = from_classes([program], system, given=Bundle())
        self.program = program.local
        self.bundle = program.recorded
        self.system = system
        self.time_scale = time_scale
        self.seed = seed
        self._link = link or Link(delay_ms=(0, 0))
        self._derive = tuple(derive)
        self._is_muted = stops.is_muted.get()  # a check reports failures itself, perhaps in another thread
        self._has_warned = False
        self._stepped_ms = 0.0  # the scheduled actions have run up to this time
        self._schedule: list[_ScheduledAction] = []  # a heap
        self._sequence_numbers = itertools.count()

        if classes is None:
            classes = self.program.classes
        self._fleet = Fleet(
            program.sent,
            system,
            launcher,
            address,
            classes=classes,
            seed=str(seed),
            link=self._link,
            time_scale=time_scale,
        )
        self._watch = Watch(self._fleet, system, Decoder(classes), self._derive)
        self.facts = self._watch.invariants.facts
        self.faults = self._watch.faults
        self.used_at = time.monotonic()
        """When the cluster was last given a command, awaited or observed, by ``time.monotonic``."""
        if self._starts_at_once:
            self._fleet.start()

    # -- inspection -----------------------------------------------------------------------------

    @property
    def now_ms(self) -> float:
        """Scenario time since the nodes first started, in milliseconds. It stops at ``close``."""
        return self.now_us / 1000 / self.time_scale

    @property
    def now_us(self) -> int:
        """The time on the trace's clock, in real microseconds. It stops at ``close``."""
        return self._fleet.now_us()

    @property
    def trace(self) -> Trace:
        """All events so far, with timestamps in real microseconds."""
        return self._watch.trace()

    def since(self, place: int, most: int) -> tuple[list[Event], int]:
        """Return up to `most` of the latest events after position `place` (0 at first), and the new position.

        Starts, crashes, pauses and resumes are never left out. Unlike ``trace``, this stays cheap.
        """
        return self._watch.sample_for_display(place, most)

    def unread_events(self, positions: dict[str, int]) -> list[Event]:
        """Return every event since the last call with the same `positions`, which start as an empty dict.

        Unlike ``since``, this leaves nothing out, however long ago that call was.
        """
        return self._watch.unread_events(positions)

    def events_since(self, time_ms: float) -> list[Event]:
        """Return the events from scenario time `time_ms` on. This is cheaper than ``trace``."""
        return self._watch.events_from_time(time_ms * 1000 * self.time_scale)

    @property
    def history(self) -> History:
        """The client operations so far."""
        history = history_of(self._watch.client_events(), self._watch.invariants.unwritten_exercise)
        if self._failure:
            history.stopped = self._failure.what
        return history

    @property
    def violation(self) -> Violation | None:
        """The first invariant violation, or None."""
        return self._watch.violation()

    @property
    def finished(self) -> bool:
        """Whether every client has finished its workload, not counting operations added by ``invoke``."""
        self._watch.poll()
        for client in self.system.client_ids:
            log_rows = self._fleet.members[client].rows
            completed_operations = sum(row[KIND] in ENDS for row in log_rows)
            if completed_operations < len(self.system.calls(client)):
                return False
        return True

    @property
    def lag_ms(self) -> float:
        """The longest scheduling delay, a sign of overload. Pauses and delays up to 50 ms do not count."""
        return lag_ms(self.trace)

    def observe(self, id: NodeId) -> dict[str, Any]:
        """Return a node's public state: empty if it has crashed, the last known state if it is paused."""
        return self.observations(id)[id]

    def observations(self, *ids: NodeId) -> dict[NodeId, dict[str, Any]]:
        """Return the public state of the given nodes and clients, or of all if no ids are given."""
        self.used_at = time.monotonic()
        return self._fleet.observe(ids or self._fleet.members)

    def storage(self, id: NodeId) -> dict[str, Any]:
        """Return the values that a node has saved, even if it has crashed."""
        return self._watch.storage(id)

    def is_up(self, id: NodeId) -> bool:
        """Return True unless the node has crashed. A paused node counts as up."""
        self._watch.poll()
        return self._fleet.members[id].up

    def is_paused(self, id: NodeId) -> bool:
        """Return True if the node is paused."""
        return self._fleet.members[id].paused

    @property
    def is_on_ray(self) -> bool:
        """Whether Ray runs the processes."""
        return self._fleet.is_on_ray

    def pid_of(self, id: NodeId) -> int:
        """Return the id of the latest process of this node or client, even if it has crashed."""
        return self._fleet.members[id].pid

    def host_of(self, id: NodeId) -> str:
        """Return the IP address of the machine that runs this node or client."""
        return self._fleet.host_of(id)

    @property
    def network(self) -> Links:
        """The cluster's links, with the same interface as a simulation's ``network``."""
        return Links(self, self._fleet.network, self._heal_link)

    @property
    def link_changes(self) -> list[tuple[Any, ...]]:
        """The changes to the links so far, each as a method of ``network``, its arguments and keywords."""
        return list(self._fleet.changes)

    def recording(self) -> Recording:
        """Return a recording of the run so far."""
        now_us, observations = self.now_us, self.observations()
        client_events = self._watch.client_events()
        parts = self.bundle, self.system, self.trace, client_events, observations, self.lag_ms, self._derive
        return Recording(*parts, now_us=now_us, program=self.program)

    def save_recording(self, path: str | Path) -> None:
        """Save the run so far to a file that ``load_recording`` can read."""
        self.recording().save(path)

    # -- waiting --------------------------------------------------------------------------------

    @waiting
    async def until(self, condition: Callable[[], Any], timeout_s: float = 30) -> bool:
        """Wait until ``condition()`` is true, running any actions scheduled with ``at``. Use with ``await``.

        Returns False as soon as an invariant is violated.  Raises TimeoutError after `timeout_s` seconds.
        The longest pause of the kernel, as when the machine sleeps, counts as one second at most.
        """
        started_at = polled_at = time.monotonic()
        asleep_s = 0.0  # only one pause, or a slow condition would multiply the timeout
        while not condition():
            self._step()
            if self._watch.invariants.has_violation:
                return False
            self._use_fleet()  # raises if closed: the condition could never become true
            now = time.monotonic()
            asleep_s = max(asleep_s, now - polled_at - PAUSE_MAX_S)
            polled_at = now
            if now - started_at - asleep_s >= timeout_s:
                raise TimeoutError(
                    f"timed out after {timeout_s:g} s waiting for {text_of(condition)}. "
                    "Inspect the cluster's trace, or pass a larger timeout_s."
                )
            await asyncio.sleep(POLL_INTERVAL_S)
        self._report_failure()
        return True

    @waiting
    async def run(self, until_ms: float) -> Cluster:
        """Wait until scenario time `until_ms` or the first violation, and return self. Use with ``await``."""
        if self.now_ms > until_ms + LATE_MS:
            print(
                f"! run({until_ms:.0f}) did not wait: the time is already {self.now_ms:,.0f} ms. "
                "To wait for a duration, add it to cluster.now_ms."
            )
        for delay_s in self._steps(until_ms):
            await asyncio.sleep(delay_s)
        return self

    def _steps(self, until_ms: float) -> Iterator[float]:
        """Run the actions up to `until_ms` or the first violation. Yield the seconds to sleep in between."""
        self._step(until_ms)
        while self._stepped_ms < until_ms and not self._watch.invariants.has_violation:
            next_action_ms = self._schedule[0].time_us / 1000 if self._schedule else math.inf
            remaining_ms = max(0, min(until_ms, next_action_ms) - self.now_ms)
            yield min(POLL_INTERVAL_S, remaining_ms / 1000 * self.time_scale)
            self._step(until_ms)

    def at(self, time_ms: float, action: Callable[..., Any], *given: Any) -> Cluster:
        """Schedule ``action(*given)`` for `time_ms`. It runs only while ``run`` or ``until`` is waiting."""
        if time_ms < self._stepped_ms:
            raise ValueError(
                f"at({time_ms} ms) is in the past: the time is now {self.now_ms:.0f} ms. Use a later time."
            )
        scheduled = _ScheduledAction(round(time_ms * 1000), next(self._sequence_numbers), action, given)
        heapq.heappush(self._schedule, scheduled)
        return self

    def _step(self, until_ms: float = math.inf) -> None:
        """Run the actions that are due, but none after `until_ms`, and look for a failure."""
        self.used_at = time.monotonic()
        reached_ms = min(self.now_ms, until_ms)
        while self._schedule and self._schedule[0].time_us <= round(reached_ms * 1000):
            due = heapq.heappop(self._schedule)
            if self.now_ms > due.time_us / 1000 + LATE_MS:
                print(f"! The action for {due.time_us / 1000:,.0f} ms ran late, at {self.now_ms:,.0f} ms.")
            due.action(*due.args)
        self._fleet.start()
        self._stepped_ms = max(self._stepped_ms, reached_ms)
        self._report_failure()

    # -- faults ---------------------------------------------------------------------------------

    def crash(self, id: NodeId) -> None:
        """Kill the node with SIGKILL. It loses its attributes and timers, and keeps its storage."""
        if self._use_fleet().members[id].up:
            unread_rows = self._fleet.kill(id)
            self._watch.add_rows(unread_rows)

    def crash_within(self, id: NodeId, effects: int | None) -> None:
        """Crash the node after `effects` effects (such as sends) of its next handler. Pass None to cancel."""
        if self._use_fleet().members[id].up:
            self._fleet.start(id)
            self._fleet.call(id, "crash_within", effects)

    def restart(self, id: NodeId) -> None:
        """Restart a crashed node in a new process, with its stable storage intact."""
        self._watch.poll()
        if not self._use_fleet().members[id].up:
            unread_rows = self._fleet.restart(id)
            self.faults["restart"] += 1
            self._watch.add_rows(unread_rows)

    def pause(self, id: NodeId) -> None:
        """Pause the node with SIGSTOP. Its messages and timers wait until ``resume``."""
        member = self._use_fleet().members[id]
        if member.up and not member.paused:
            self._fleet.pause(id)
            self._watch.record_fault("pause", id)

    def resume(self, id: NodeId) -> None:
        """Resume a paused node with SIGCONT. It then handles the waiting messages and timers."""
        if self._use_fleet().members[id].paused:
            self._watch.record_fault("resume", id)
            self._fleet.resume(id)

    def partition(self, *groups: Iterable[NodeId]) -> None:
        """Partition the network: cut the links between different groups in both directions."""
        sides = sides_of(groups)
        self._change_links(network_change.partition(sides), "partition", *sides)
        self.faults["partition"] += 1

    def isolate(self, id: NodeId) -> None:
        """Cut all links of one node, including those to clients."""
        self.partition((id,), tuple(other for other in self._fleet.members if other != id))

    def cut(self, source: NodeId, destination: NodeId) -> None:
        """Drop all messages from `source` to `destination` until ``heal``."""
        self._change_links(network_change.cut(source, destination), "cut", source, destination)
        self.faults["cut link"] += 1

    def slow(self, id: NodeId, delay_ms: tuple[float, float]) -> None:
        """Set the latency of this node's links to the range `delay_ms`, until ``heal``."""
        self._change_links(network_change.slow(id, delay_ms), "slow", id, delay_ms)
        self.faults["slow"] += 1

    def heal(self, *ids: NodeId) -> None:
        """Undo cuts, partitions and ``slow`` for `ids` (default: all nodes). ``set_link`` is not undone."""
        for node_id in ids or (None,):  # None stands for all nodes
            self._change_links(network_change.heal_link(node_id, destination=None), "heal", node_id)

    def set_link(
        self, source: NodeId | None = None, destination: NodeId | None = None, **changes: Any
    ) -> None:
        """Configure one direction of a link, or all links: ``set_link(loss=0.1, delay_ms=(5, 9))``."""
        endpoints = (source, destination) if source and destination else ()
        change = network_change.set_link(endpoints, changes)
        self._change_links(change, "set_link", source, destination, **changes)
        self.faults["link"] += 1

    def set_clock(self, id: NodeId, *, skew_ms: float = 0, drift_ppm: int = 0) -> None:
        """Offset the node's clock by `skew_ms`, and make it run fast by `drift_ppm` parts per million."""
        member = self._use_fleet().members[id]
        member.clock = round(skew_ms * 1000), drift_ppm
        if member.up:  # otherwise the clock setting takes effect at the next restart
            self._fleet.call(id, "set_clock", *member.clock)
        self.faults["clock"] += 1

    def invoke(self, client: NodeId, f: str, key: Any = None, value: Any = None) -> None:
        """Queue the operation `f`, such as "read", after a client's earlier ones. Latency counts from now."""
        call, arrived_us = pack((f, key, value)), self._fleet.now_us()
        self._use_fleet().call(client, "invoke", call, arrived_us)
        self._watch.arrivals.append(Arrival(client, call, arrived_us))

    # -- shutdown -------------------------------------------------------------------------------

    @property
    def is_closed(self) -> bool:
        """Whether the cluster has been closed."""
        return self._watch.is_closed

    def close(self) -> None:
        """Stop all processes. The trace, the history and the last observed states remain available."""
        if not self._watch.is_closed:
            self._fleet.observe(self._fleet.members)  # caches each member's final state
            unread_rows = self._fleet.close()
            self._watch.close(unread_rows)
            self._report_failure()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()

    # -- helpers --------------------------------------------------------------------------------

    @property
    def _failure(self) -> Violation | None:
        return None if self._is_muted else self._watch.invariants.failure

    def _report_failure(self) -> None:
        """Read the logs, and show a failure below the running cell or else, once, on stderr."""
        self._watch.poll()
        if self._failure is None or stops.is_muted.get():
            return
        stops.report_failure(self._failure.what, is_error=self._failure.rule in (RAISED, UNWRITTEN))
        if stops.cell is None and not self._has_warned:
            stops.notice(f"This cluster has failed: {self._failure.what}")
        self._has_warned = True

    def __str__(self) -> str:
        state = "closed" if self.is_closed else "running"
        runtime = "Ray" if self.is_on_ray else "plain processes"
        outcomes = [operation.outcome for operation in self.history]
        least_ms, most_ms = self._link.delay_ms
        delay = f"{most_ms:g}" if least_ms == most_ms else f"{least_ms:g} to {most_ms:g}"
        amount = f"{delay} ms of" if most_ms else "no"
        text = f"A {state} cluster on {runtime}, with {amount} added link delay."
        text += f" Faults: {fault_counts(self.faults) or 'none'}."
        if outcomes:
            text += f" Operations completed: {outcomes.count('ok'):,} of {len(outcomes):,} invoked."
        if violation := self.violation:
            text += f"\n✗ It has failed: {violation.what}"
        return text

    def _repr_pretty_(self, printer: Any, _cycle: bool) -> None:
        printer.text(str(self))

    def _use_fleet(self) -> Fleet:
        """Record that the cluster is in use, and return its fleet. Raises ClusterError if it is closed."""
        if self._watch.is_closed:
            raise ClusterError("this cluster is closed. Start a new one.")
        self.used_at = time.monotonic()
        return self._fleet

    def _heal_link(self, source: NodeId | None, destination: NodeId | None) -> None:
        self._change_links(network_change.heal_link(source, destination), "heal", source, destination)

    def _change_links(self, change: NetworkChange, method: str, *args: Any, **kwargs: Any) -> None:
        """Call a ``Network`` method in every process, and record it in the trace as `change`."""
        at_us = self._use_fleet().change_links(method, *args, **kwargs)
        self._watch.record_fault("net", member_id="", data=change.encoded(), at_us=at_us)
