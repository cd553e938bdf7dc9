"""The deterministic discrete-event simulator, with virtual time and seeded fault injection.

Pending events are tuples in a heap. Ties in time are broken by (kind, source, destination, sequence number on
that channel). A global sequence number would make the run depend on the order in which a handler iterates
over a set. Each link and each node's timers have separate random streams, so adding a node or a fault does
not change the other draws. The same seed gives the same run on any machine. The clock jumps to the next
event, so idle time costs nothing. Handlers take no virtual time.
"""

from __future__ import annotations

import weakref
from collections import Counter
from collections.abc import Callable, Iterable
from functools import partial
from heapq import heappop, heappush
from typing import Any

from labkit.nodes import network_change
from labkit.nodes.events import Row
from labkit.nodes.garbage_collection import without_collection
from labkit.nodes.legacy_text import read_rule_change
from labkit.nodes.message import NodeId
from labkit.nodes.network_change import NetworkChange
from labkit.nodes.node import Node
from labkit.nodes.program import Program
from labkit.nodes.system import System, sides_of
from labkit.nodes.trace import DATA, ID, KIND, Event
from labkit.runs.disk import Damage
from labkit.runs.interception import Interception
from labkit.runs.network import Link, Network, Stream
from labkit.runs.runtime import Derive, Ends, Member

CONTROL, DELIVER, TIMER, INVOKE = range(4)
LATE_COPY = "late copy"
"""The key in ``Simulation.faults`` for the calls of ``deliver_copy``."""


class Simulation(Interception):
    """A deterministic simulation of `system` running `program`, with fault injection.

    A new simulation is at time 0, and ``run(until_ms)`` advances it. Inject faults between calls to
    ``run``, or schedule them with ``at``; a real ``Cluster`` has the same methods. The run stops at
    the first invariant violation.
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
        super().__init__(program, system, seed=seed, derive=derive, events_max=events_max)
        self.now_us: int = 0
        self.network = Network(seed, link, fifo=system.fifo)
        self.network.on_heal = partial(_record_heal, weakref.ref(self))  # a cycle would delay freeing the run
        self.faults = self.network.faults
        self._cuts, self._channels = self.network.cut_links, self.network.channels
        self._heap: list[tuple[Any, ...]] = []
        self._controls: Counter[str] = Counter()
        self._sends: list[tuple[Any, ...]] = []
        self._sends_read = 0
        for id, member in self._members.items():
            member.timer_bits = Stream(seed, f"timers of {id}").bits
            self._push(0, CONTROL, "", id, 0, (self._boot, id))

    # -- running --------------------------------------------------------------------------------

    def run(self, until_ms: float) -> Simulation:
        """Process events until `until_ms` of virtual time or the first violation. Return the simulation."""
        heap, limit = self._heap, round(until_ms * 1000)
        play = self._play
        with without_collection():
            while heap and heap[0][0] <= limit and self.violation is None:
                play(heappop(heap))
        if self.violation is None:
            self.now_us = max(self.now_us, limit)  # advance the clock even if no event was due
        return self

    def run_until(self, condition: Callable[[], bool], until_ms: float) -> Simulation:
        """Like ``run``, but stop as soon as `condition()` is true after an event."""
        heap, limit = self._heap, round(until_ms * 1000)
        while not condition():
            if self.violation is not None or not heap or heap[0][0] > limit:
                return self.run(until_ms)
            self._play(heappop(heap))
        return self

    def at(self, time_ms: float, action: Callable[..., Any], *given: Any) -> Simulation:
        """Schedule ``action(*given)`` for `time_ms`, as in ``at(300, run.crash, "n1")``."""
        time_us = round(time_ms * 1000)
        if time_us < self.now_us:
            raise ValueError(f"at({time_ms} ms) is in the past: it is now {self.now_ms} ms. Use a later one.")
        self._controls["at"] += 1
        self._push(time_us, CONTROL, "at", "", self._controls["at"], (action, *given))
        return self

    @property
    def now_ms(self) -> float:
        """Virtual time since the start, in milliseconds."""
        return self.now_us / 1000

    # -- faults ---------------------------------------------------------------------------------

    def crash(self, id: NodeId, *, disk: Damage = "kept") -> None:
        """Crash a node. It loses its attributes and timers; `disk` specifies the damage to its storage.

        ``kept``: no damage. ``lost``: some of the latest saves since the last ``sync`` are lost. ``torn``: in
        addition, the first lost save is half written. ``wiped``: everything is lost.
        """
        if self._members[id].up:
            self._crash(self._members[id], None, disk)

    def crash_within(self, id: NodeId, effects: int | None) -> None:
        """Crash the node after `effects` effects (sends, saves) of its next handler. Pass None to cancel."""
        self._members[id].crash_after = effects

    def restart(self, id: NodeId) -> None:
        """Restart a crashed node from its storage."""
        if not self._members[id].up:
            self.faults["restart"] += 1
            self._members[id].crash_after = None
            self._disconnect(id, is_within_handler=True)  # drop FIFO messages sent while the node was down
            self._boot(id)

    def pause(self, id: NodeId) -> None:
        """Freeze the node until ``resume`` is called. Its incoming messages and expired timers are queued."""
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
        held, member.held = member.held, []
        for item in held:
            if self.violation is None:
                self._play((self.now_us, *item[1:]))

    def partition(self, *groups: Iterable[NodeId]) -> None:
        """Cut all links between nodes in different groups, in both directions."""
        sides = sides_of(groups)
        self.network.partition(*sides)
        self._fault("partition", network_change.partition(sides))

    def isolate(self, id: NodeId) -> None:
        """Cut all links of one node, including those to clients."""
        self.partition((id,), tuple(other for other in self._members if other != id))

    def cut(self, source: NodeId, destination: NodeId) -> None:
        """Drop all messages from `source` to `destination`, until ``heal``."""
        self.network.cut(source, destination)
        self._fault("cut link", network_change.cut(source, destination))

    def slow(self, id: NodeId, delay_ms: tuple[float, float]) -> None:
        """Delay every message to or from this node by `delay_ms`, a (min, max) pair, until ``heal``."""
        self.network.slow(id, delay_ms)
        self._fault("slow", network_change.slow(id, delay_ms))

    def set_link(self, *ends: NodeId, **changes: Any) -> None:
        """Change one directed link or all links: ``set_link("n1", "n2", loss=0.1, delay_ms=(5, 9))``."""
        self.network.set_link(*ends, **changes)
        self._fault("link", network_change.set_link(ends, changes))

    def heal(self, *ids: NodeId) -> None:
        """Restore all links, or only those of the given nodes."""
        for id in ids or (None,):
            self.network.restore(id)
        self._announce(network_change.heal(*ids))

    def set_clock(self, id: NodeId, *, skew_ms: float = 0, drift_ppm: int = 0) -> None:
        """Offset the node's clock by `skew_ms`, and make it run fast by `drift_ppm` parts per million."""
        member = self._members[id]
        member.skew_us, member.drift_ppm = round(skew_ms * 1000), drift_ppm
        member.is_on_time = not (skew_ms or drift_ppm)
        ahead_ms = (member.clock_us(self.now_us) - self.now_us) / 1000
        self._fault("clock", network_change.set_clock(id, ahead_ms, drift_ppm))

    def deliver_copy(self, id: int) -> None:
        """Deliver a late copy of the message that has this `id` in the trace, at once.

        Cut links and rules do not stop it: the copy was already on its way. A stopped node does not get it.
        """
        if self.system.fifo:
            raise ValueError("FIFO links never reorder or duplicate messages; use drop or slow instead")
        self._sends += [row for row in self._rows[self._sends_read :] if row[KIND] == "send"]
        self._sends_read = len(self._rows)
        if not 0 < id <= len(self._sends):  # a replay on changed code may have sent fewer messages
            return
        _, _, source, destination, message, _ = self._sends[id - 1]
        member = self._members[destination]
        if member.up and not member.paused and self.violation is None:
            self.faults[LATE_COPY] += 1
            self._show_to_watchers(source, destination, message)
            self._log("deliver", destination, message, source, id)
            self._apply(member, member.handle.deliver(source, message, member.clock_us(self.now_us)))

    def invoke(self, client: NodeId, f: str, key: Any = None, value: Any = None) -> None:
        """Add an operation to the end of a client's workload."""
        member = self._members[client]
        member.calls = (*member.calls, (f, key, value))
        if member.up and not member.busy and member.waiting == len(member.calls) - 1:  # the client is idle
            self._may_invoke(member, first=True)

    def queued(self, client: NodeId) -> int:
        """Count the operations in a client's workload, including those that it has started."""
        return len(self._members[client].calls)

    # -- the engine -----------------------------------------------------------------------------

    def _push(self, time_us: int, kind: int, source: NodeId, id: NodeId, count: int, data: Any) -> None:
        heappush(self._heap, (time_us, kind, source, id, count, data))

    def _play(self, item: tuple[Any, ...]) -> None:
        now, kind, source, id, count, data = item
        self.now_us = now
        if kind == CONTROL:
            data[0](*data[1:])
            return
        member = self._members[id]
        if kind == TIMER and not self._should_fire(member, data, count):
            return
        if member.paused:
            member.held.append(item)
        elif kind == DELIVER:
            message, number = data[DATA], data[ID]  # `data` is the message's "send" row
            if member.up and not (self._cuts and (source, id) in self._cuts):
                if self._is_intercepting and self._intercepts((source, id, count), data):
                    return
                self._rows.append((now, "deliver", id, source, message, number))
                clock_us = now if member.is_on_time else member.clock_us(now)
                self._apply(member, member.handle.deliver(source, message, clock_us))
            else:
                self.faults["cut" if member.up else "sent to a crashed node"] += 1
                self._rows.append((now, "drop", id, source, message, number))
                if self._released:
                    self._note_loss(data, "the link is cut" if member.up else f"{id} is down")
        elif kind == TIMER:
            self._fire(member, data)
        elif member.up:
            self._invoke(member)

    def _should_fire(self, member: Member, name: Any, serial: int) -> bool:
        """Return whether a timer's heap entry should fire. If the timer was postponed, requeue it.

        ``member.timers`` stores each timer's current deadline, and ``member.alarms`` stores its heap entry.
        Postponing or cancelling a timer leaves that entry in place until it is popped.
        """
        alarm = member.alarms.get(name)
        if alarm is None or alarm[1] != serial:
            return False  # stale: from before a crash, or superseded by an earlier deadline
        due = member.timers.get(name)
        if due is alarm:
            return True
        del member.alarms[name]
        if due is not None:
            self._wait(member, name, due)
        return False

    def _wait(self, member: Member, name: Any, due: tuple[int, int]) -> None:
        member.alarms[name] = due
        heappush(self._heap, (due[0], TIMER, "", member.id, due[1], name))

    def _fire(self, member: Member, name: Any) -> None:
        del member.timers[name], member.alarms[name]
        now = self.now_us
        self._rows.append((now, "timer", member.id, None, name, 0))
        self._apply(member, member.handle.fire(name, now if member.is_on_time else member.clock_us(now)))

    def _send(self, source: NodeId, destination: NodeId, message: Any) -> None:
        self._sent = number = self._sent + 1
        now, rows = self.now_us, self._rows
        send_row: Row = now, "send", source, destination, message, number
        rows.append(send_row)
        channel = self._channels.get((source, destination))
        if channel is None:
            channel = self.network.channel(source, destination)
        if channel.is_plain and not channel.is_cut:  # fast path: a link without faults
            channel.count = count = channel.count + 1
            after = channel.least_us + (channel.bits(53) * channel.span_us >> 53)
            heappush(self._heap, (now + after, DELIVER, source, destination, count, send_row))
            return
        copies = self.network.arrivals(channel, message)
        if not copies:
            rows.append((now, "drop", destination, source, message, number))
        for delay_us, content in copies:
            channel.count += 1
            send_row = now, "send", source, destination, content, number
            channel.last_us = max(now + delay_us, channel.last_us if channel.is_fifo else 0)
            self._push(channel.last_us, DELIVER, source, destination, channel.count, send_row)

    def _deliver_now(self, source: NodeId, destination: NodeId, send_row: Any) -> None:
        channel = self._channels[source, destination]
        channel.count += 1
        self._push(self.now_us, DELIVER, source, destination, channel.count, send_row)

    def _lose_messages(self, is_lost: Callable[[Ends], bool]) -> None:
        pending, self._heap[:] = sorted(self._heap), []
        for item in pending:
            _, kind, source, destination, _, send_row = item
            if kind == DELIVER and is_lost((source, destination)):
                self._log("drop", destination, send_row[DATA], source, send_row[ID])
                self._channels[source, destination].last_us = 0
            else:
                self._heap.append(item)  # a sorted list is a valid heap

    def _set_timer(self, member: Member, name: Any, least_us: int, most_us: int) -> None:
        member.serial = serial = member.serial + 1
        after = least_us + (member.timer_bits(53) * (most_us - least_us + 1) >> 53)
        if member.drift_ppm:
            after = after * 1_000_000 // (1_000_000 + member.drift_ppm)
        now = self.now_us
        self._rows.append((now, "set_timer", member.id, None, (name, least_us, most_us), 0))
        member.timers[name] = due = now + after, serial
        alarm = member.alarms.get(name)
        if alarm is None or alarm[0] > due[0]:  # otherwise _should_fire requeues the existing, earlier entry
            self._wait(member, name, due)

    def _may_invoke(self, member: Member, first: bool) -> None:
        wait_us = 0 if first else round(self.system.gap_ms * 1000)
        self._push(self.now_us + wait_us, INVOKE, "", member.id, member.waiting, None)

    def _fault(self, kind: str, change: NetworkChange) -> None:
        self.faults[kind] += 1
        self._announce(change)

    def _announce(self, text: str) -> None:
        self._log("net", "", text if isinstance(text, NetworkChange) else read_rule_change(text))
        clocks = {id: (m.skew_us, m.drift_ppm) for id, m in self._members.items() if not m.is_on_time}
        self.fault_details[len(self._rows) - 1] = self.network.cuts, clocks


def _record_heal(owner: weakref.ref[Simulation], source: NodeId | None, destination: NodeId | None) -> None:
    """Record a direct call of ``run.network.heal``, so that figures can end the fault's band."""
    if (run := owner()) is not None:
        event = Event(run.now_us, "net", "", None, network_change.heal_link(source, destination))
        run.trace.unlogged_heals.setdefault(len(run.trace), []).append(event)
