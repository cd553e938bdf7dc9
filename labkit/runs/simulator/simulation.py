"""The deterministic discrete-event simulator, with virtual time and seeded fault injection.

Notebooks and checks use it like this::

    simulation = Simulation(program, System.of(3, "Raft"), seed=1)
    simulation.at(300, simulation.crash, "n1")
    simulation.run(1000)  # one second of virtual time
    simulation.violation  # the first invariant violation, or None

This module has the faults that can strike each member. The rest is inherited:

- ``TimedRuntime`` has the clock (``now_us``), the ``network``, and the methods ``run`` and ``at``.
- ``Interception`` has the faults that select messages by content, such as ``drop`` and ``hold``.
- ``Runtime`` has the ``_members``, applies what their handlers do (``_apply``), and counts the ``faults``. It
  keeps the trace, where ``_log`` adds a row to ``_rows``.
"""

import weakref
from collections.abc import Iterable
from functools import partial
from heapq import heappop
from typing import Any

from labkit.nodes.events import Row
from labkit.nodes.handles.program import Program
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.system import System, sides_of
from labkit.nodes.text import network_change
from labkit.nodes.text.network_change import NetworkChange, read_rule_change
from labkit.nodes.trace import KIND, Event
from labkit.runs.derived_facts import Derive
from labkit.runs.disk import Damage
from labkit.runs.network import Link
from labkit.runs.simulator.event_loop import TimedRuntime

LATE_COPY = "late copy"
"""The key in ``Simulation.faults`` for the calls of ``deliver_copy``."""


class Simulation(TimedRuntime):
    """A deterministic simulation of `system` running `program`, with fault injection.

    A new simulation is at time 0, and ``run(until_ms)`` advances it. Inject faults between calls to
    ``run``, or schedule them with ``at``; a real ``Cluster`` has many of the same methods. The run
    stops at the first invariant violation.
    """

    def __init__(
        self,
        program: Program | type[Node],
        system: System,
        *,
        seed: object = 0,
        link: Link | None = None,
        derive: Iterable[Derive] = (),
        events_max: int = 30_000,
    ) -> None:
        super().__init__(program, system, seed=seed, link=link, derive=derive, events_max=events_max)
        self.network.on_heal = partial(_record_heal, weakref.ref(self))  # a cycle would delay freeing the run

        # ``testing`` keeps these notes on the test scenario that drives this run.
        self.goals: list[tuple[str, bool]] = []
        """The situations that the scenario tried to set up, as (description, whether it was reached)."""
        self.is_directed = False
        """True if the scenario's assertions rely on the faults that it injects, so minimizing keeps those."""
        self.early_boots = 0
        """The number of members that a fault, and not a wait, has started."""

        self._send_rows: list[Row] = []  # collected on demand by ``deliver_copy``
        self._rows_scanned = 0  # the length of the trace when ``_send_rows`` was last updated

    def crash(self, id: NodeId, *, disk: Damage = "kept") -> None:
        """Crash a node. It loses its attributes and timers; `disk` specifies the damage to its storage.

        ``kept``: no damage. ``lost``: some of the latest saves since the last ``sync`` are lost. ``torn``: in
        addition, the first lost save is half written. ``wiped``: everything is lost.
        """
        self._await_boots()
        if self._members[id].up:
            self._crash(self._members[id], within=None, damage=disk)
            self._check(self.invariant)

    def crash_within(self, id: NodeId, effects: int | None) -> None:
        """Crash the node after `effects` effects (such as sends) of its next handler. Pass None to cancel."""
        self._members[id].crash_after = effects

    def restart(self, id: NodeId) -> None:
        """Restart a crashed node from its storage."""
        self._await_boots()
        if not self._members[id].up:
            self.faults["restart"] += 1
            self._members[id].crash_after = None
            self._disconnect(id, keeps_outgoing=True)  # drop FIFO messages sent while the node was down
            self._boot(id)

    def pause(self, id: NodeId) -> None:
        """Freeze the node until ``resume`` is called. Its incoming messages and expired timers are queued."""
        self._await_boots()
        member = self._members[id]
        if member.up and not member.paused:
            member.paused = True
            self.faults["pause"] += 1
            self._log("pause", id)

    def resume(self, id: NodeId) -> None:
        """Resume a paused node. It handles the queued events in order."""
        member = self._members[id]
        if not member.paused:
            return
        member.paused = False
        self._log("resume", id)

        backlog = member.backlog
        member.backlog = []
        for _, kind, source, destination, sequence, payload in backlog:
            if self.violation is None:
                self._play((self.now_us, kind, source, destination, sequence, payload))

    def partition(self, *groups: Iterable[NodeId]) -> None:
        """Cut all links between nodes in different groups, in both directions."""
        sides = sides_of(groups)
        self.network.partition(*sides)
        self._record_fault("partition", network_change.partition(sides))

    def isolate(self, id: NodeId) -> None:
        """Cut all links of one node, including those to clients."""
        self.partition((id,), tuple(other for other in self._members if other != id))

    def cut(self, source: NodeId, destination: NodeId) -> None:
        """Drop all messages from `source` to `destination`, until ``heal``."""
        self.network.cut(source, destination)
        self._record_fault("cut link", network_change.cut(source, destination))

    def slow(self, id: NodeId, delay_ms: tuple[float, float]) -> None:
        """Delay every message to or from this node by `delay_ms`, a (min, max) pair, until ``heal``."""
        self.network.slow(id, delay_ms)
        self._record_fault("slow", network_change.slow(id, delay_ms))

    def set_link(self, *ends: NodeId, **changes: Any) -> None:
        """Change one directed link or all links: ``set_link("n1", "n2", loss=0.1, delay_ms=(5, 9))``.

        With fewer than two nodes, as in ``set_link("n1", loss=0.1)``, every link in the network changes.
        """
        self.network.set_link(*ends, **changes)
        self._record_fault("link", network_change.set_link(ends, changes))

    def heal(self, *ids: NodeId) -> None:
        """Undo cuts, partitions and ``slow`` for `ids` (default: all nodes). ``set_link`` is not undone."""
        if not ids:
            self.network.restore(None)
        for member_id in ids:
            self.network.restore(member_id)
        self._announce(network_change.heal(*ids))

    def set_clock(self, id: NodeId, *, skew_ms: float = 0, drift_ppm: int = 0) -> None:
        """Offset the node's clock by `skew_ms`, and make it run fast by `drift_ppm` parts per million."""
        member = self._members[id]
        member.set_clock(self.now_us, round(skew_ms * 1000), drift_ppm)
        ahead_ms = (member.clock_us(self.now_us) - self.now_us) / 1000
        self._record_fault("clock", network_change.set_clock(id, ahead_ms, drift_ppm))

    def deliver_copy(self, id: int) -> None:
        """Deliver a late copy of the message that has this `id` in the trace, at once.

        Cut links and rules do not stop it: the copy was already on its way. A stopped node does not get it.
        """
        if self.system.fifo:
            raise ValueError("FIFO links never reorder or duplicate messages; use drop or slow instead")

        self._send_rows += [row for row in self._rows[self._rows_scanned :] if row[KIND] == "send"]
        self._rows_scanned = len(self._rows)
        if not 0 < id <= len(self._send_rows):  # a replay on changed code may have sent fewer messages
            return

        _, _, source, destination, message, _ = self._send_rows[id - 1]
        member = self._members[destination]
        if member.up and not member.paused and self.violation is None:
            self.faults[LATE_COPY] += 1
            self._show_to_watchers(source, destination, message)
            self._log("deliver", destination, message, source, id)
            self._apply(member, member.handle.deliver(source, message, member.clock_us(self.now_us)))

    def invoke(self, client: NodeId, f: str, key: Any = None, value: Any = None) -> None:
        """Add an operation to the end of a client's workload. Its latency counts from now."""
        member = self._members[client]
        member.first_arrival = min(member.first_arrival, len(member.calls))
        self.history.arrive(client, f, key, value, time_us=self.now_us)
        member.calls.append((f, key, value))
        # ``waiting`` is the index of the client's next operation.
        is_next = member.waiting == len(member.calls) - 1
        if member.up and not member.busy and is_next:
            self._schedule_invocation(member, first=True)  # at once, without the gap between operations

    def queued(self, client: NodeId) -> int:
        """Count the operations in a client's workload, including those that it has started."""
        return len(self._members[client].calls)

    def _await_boots(self) -> None:
        """If the run has not begun, start its members, so that a crash or pause at time 0 takes effect."""
        while self.events < len(self._members) and self.violation is None:
            self._play(heappop(self._heap))  # the boots come first
            self.early_boots += 1

    def _record_fault(self, kind: str, change: NetworkChange) -> None:
        self.faults[kind] += 1
        self._announce(change)

    def _announce(self, text: str) -> None:
        """Record a change of the network in the trace, with the current cut links and clock errors."""
        # ``NetworkChange`` is a subclass of str. The replay of a saved run (``scripted``) passes a plain str.
        change = text if isinstance(text, NetworkChange) else read_rule_change(text)
        self._log("net", "", change)
        clocks = {
            member.id: (member.skew_us, member.drift_ppm)
            for member in self._members.values()
            if member.skew_us or member.drift_ppm
        }
        self.fault_details[len(self._rows) - 1] = self.network.cuts, clocks


def _record_heal(owner: weakref.ref[Simulation], source: NodeId | None, destination: NodeId | None) -> None:
    """Note a call of ``run.network.heal``, so that figures can show where the fault ends.

    Unlike ``run.heal``, a direct call on the network is not an event, so it is kept beside the trace's rows.
    """
    run = owner()
    if run is not None:
        event = Event(run.now_us, "net", "", None, network_change.heal_link(source, destination))
        run.trace.unlogged_heals.setdefault(len(run.trace), []).append(event)
