"""The simulator's event loop: deliver messages, fire timers and start operations in virtual time.

This module decides when events happen to each member. Pending events wait in a heap, and the clock jumps to
the next one, so idle time costs nothing. Handlers take no virtual time.

Each event goes through this cycle, which uses plain tuples and avoids calls for speed:

1. ``_play`` takes the event and calls the member's handler.
2. The inherited ``_apply`` carries out the handler's actions, by calling ``_send``, ``_set_timer`` and so on.
3. Those methods push new events onto the heap.

The same seed gives the same run on any machine. Ties in time are broken by (kind, source, destination,
sequence number on that link). A global sequence number would make the run depend on the order in which a
handler iterates over a set. Each link and each node's timers have separate random streams, so adding a node
or a fault does not change the other draws.
"""

from collections.abc import Callable, Iterable
from heapq import heappop, heappush
from typing import Any, Final, Self

from labkit.nodes.events import Row
from labkit.nodes.handles.program import Program
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.system import System
from labkit.nodes.text.network_change import LinkEnds
from labkit.nodes.trace import DATA, ID
from labkit.runs.derived_facts import Derive
from labkit.runs.member import MILLION, Member
from labkit.runs.network import Link, Network
from labkit.runs.random_stream import DRAW_BITS, Stream
from labkit.runs.simulator.interception import Interception
from labkit.support.interpreter.garbage_collection import gc_disabled

# The kinds of pending event. Events with the same time are processed in this order.
CONTROL = 0  # a boot, or a call scheduled with ``at``; the payload is (function, *arguments)
DELIVER = 1  # the payload is the message's "send" row in the trace
TIMER = 2  # the payload is the timer's name
INVOKE = 3  # a client starts its next operation; there is no payload

PendingEvent = tuple[int, int, NodeId, NodeId, int, Any]
"""An entry of the heap: (time in microseconds, kind, source, destination, sequence number, payload)."""

Deadline = tuple[int, int]
"""When a timer is due: (time in microseconds, serial number of the ``set_timer`` call on that member)."""

TIME: Final = 0
"""The position of the time in a ``PendingEvent`` and in a ``Deadline``."""
SERIAL = 1
"""The position of the serial number in a ``Deadline``."""

PATIENCE_MS = 2_000
"""The shortest run of ``run_workload``, and the time after which it considers an operation stalled."""
PERIOD_MS = 100
"""The interval at which ``run_workload`` looks at the clients."""


class TimedRuntime(Interception):
    """Processes pending events in order of time. ``Simulation`` adds the methods that inject faults.

    It extends ``Interception``, which extends ``Runtime``:

    - ``Runtime`` starts members (``_boot``) and client operations (``_invoke``). It keeps the trace, where
      ``_log`` adds a row to ``_rows``.
    - ``Interception`` lets a test drop or hold an arriving message (``_intercept``).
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
        self.faults = self.network.faults
        self._cut_links = self.network.cut_links
        self._channels = self.network.channels
        self._heap: list[PendingEvent] = []
        self._scheduled_calls = 0

        for member_id, member in self._members.items():
            member.timer_bits = Stream(seed, f"timers of {member_id}").bits
            self._push(
                0, CONTROL, source="", destination=member_id, sequence=0, payload=(self._boot, member_id)
            )

    # -- running --------------------------------------------------------------------------------

    def run(self, until_ms: float) -> Self:
        """Process events until `until_ms` of virtual time or the first violation. Return the simulation."""
        heap = self._heap
        until_us = round(until_ms * 1000)
        with gc_disabled():
            while heap and heap[0][TIME] <= until_us and self.violation is None:
                self._play(heappop(heap))
        if self.violation is None:
            self.now_us = max(self.now_us, until_us)  # advance the clock even if no event was due
        return self

    def run_workload(self, *, extends_limit: bool = True) -> Self:
        """Run for 2,000 ms, and then until each client has finished or has waited that long for an operation.

        Operations that are added later than that do not prolong the run. With `extends_limit`, ``events_max``
        applies to each further period of 100 ms, instead of the whole run.
        """
        self.run(PATIENCE_MS)
        events_per_period = self.events_max
        planned = {client: len(self._members[client].calls) for client in self.system.client_ids}
        invoked_us: dict[NodeId, int] = {}  # when each client began its latest operation
        known = 0  # the number of operations that ``invoked_us`` covers

        def is_working(client: Member) -> bool:
            if not client.busy:
                return client.up and not client.paused and client.waiting < planned[client.id]
            is_recent = self.now_us - invoked_us[client.id] < PATIENCE_MS * 1000
            return is_recent and client.waiting <= planned[client.id]

        while self.violation is None:
            invoked_us |= {op.client: op.invoked_us or 0 for op in self.history.operations[known:]}
            known = len(self.history)
            if not any(is_working(self._members[client]) for client in planned):
                break
            if extends_limit:
                self.events_max = self.events + events_per_period
            self.run(self.now_ms + max(PERIOD_MS, self.system.gap_ms))
        return self

    def run_until(self, condition: Callable[[], bool], until_ms: float) -> Self:
        """Like ``run``, but stop as soon as `condition()` is true after an event."""
        heap = self._heap
        until_us = round(until_ms * 1000)
        while not condition():
            if self.violation is not None or not heap or heap[0][TIME] > until_us:
                return self.run(until_ms)
            self._play(heappop(heap))
        return self

    def at(self, time_ms: float, action: Callable[..., Any], *given: Any) -> Self:
        """Schedule ``action(*given)`` for `time_ms`, as in ``at(300, run.crash, "n1")``."""
        time_us = round(time_ms * 1000)
        if time_us < self.now_us:
            raise ValueError(f"at({time_ms} ms) is in the past: it is now {self.now_ms} ms. Use a later one.")
        self._scheduled_calls += 1
        self._push(
            time_us,
            CONTROL,
            source="at",
            destination="",
            sequence=self._scheduled_calls,
            payload=(action, *given),
        )
        return self

    @property
    def now_ms(self) -> float:
        """Virtual time since the start, in milliseconds."""
        return self.now_us / 1000

    # -- the engine -----------------------------------------------------------------------------

    def _push(
        self, time_us: int, kind: int, source: NodeId, destination: NodeId, sequence: int, payload: Any
    ) -> None:
        heappush(self._heap, (time_us, kind, source, destination, sequence, payload))

    def _play(self, event: PendingEvent) -> None:
        """Advance the clock to an event from the heap, and process the event."""
        now_us, kind, source, destination, sequence, payload = event
        self.now_us = now_us
        if kind == CONTROL:
            function, *arguments = payload
            function(*arguments)
            return

        member = self._members[destination]
        if kind == TIMER and not self._confirm_or_requeue_timer(member, payload, sequence):
            return

        if member.paused:
            member.backlog.append(event)  # ``Simulation.resume`` processes these
        elif kind == DELIVER:  # the most frequent kind, so it is handled inline
            is_cut = self._cut_links and (source, destination) in self._cut_links
            if is_cut or not member.up:
                self._drop_undeliverable(member, payload)
                return
            if self._is_intercepting and self._intercept((source, destination, sequence), payload):
                return
            message = payload[DATA]
            self._rows.append((now_us, "deliver", destination, source, message, payload[ID]))
            clock_us = now_us if member.is_on_time else member.clock_us(now_us)
            self._apply(member, member.handle.deliver(source, message, clock_us))
        elif kind == TIMER:
            self._fire(member, payload)
        elif member.up:  # the kind is INVOKE
            self._invoke(member)

    def _drop_undeliverable(self, recipient: Member, send_row: Row) -> None:
        """Drop an arriving message because its link is cut or its recipient is down."""
        _, _, source, destination, message, message_id = send_row
        fault = "cut" if recipient.up else "sent to a crashed node"
        self.faults[fault] += 1
        self._rows.append((self.now_us, "drop", destination, source, message, message_id))
        if self._released:  # if a test held this message and released it, report why it never arrived
            reason = "the link is cut" if recipient.up else f"{destination} is down"
            self._note_loss(send_row, reason)

    # -- timers ---------------------------------------------------------------------------------

    def _set_timer(self, member: Member, name: Any, least_us: int, most_us: int) -> None:
        """Set or reset a timer, with a random delay in the given range. ``Runtime._apply`` calls this.

        Removing an entry from a heap is slow, so a timer has two deadlines: the real one in
        ``member.timers``, and that of its heap entry in ``member.queued_timers``. If a timer is postponed
        from 100 ms to 150 ms, its entry is still popped at 100 ms, and is then queued again for 150 ms.
        """
        span_us = most_us - least_us + 1
        delay_us = least_us + (member.timer_bits(DRAW_BITS) * span_us >> DRAW_BITS)  # as ``Stream.between``
        if member.drift_ppm:
            delay_us = delay_us * MILLION // (MILLION + member.drift_ppm)
        self._rows.append((self.now_us, "set_timer", member.id, None, (name, least_us, most_us), 0))

        member.timer_serial += 1
        due_us = self.now_us + delay_us
        deadline = (due_us, member.timer_serial)
        member.timers[name] = deadline

        # If the heap has an earlier entry for this timer, the new deadline is queued when that is popped.
        queued = member.queued_timers.get(name)
        if queued is None or queued[TIME] > due_us:
            self._queue_timer(member, name, deadline)

    def _confirm_or_requeue_timer(self, member: Member, name: Any, serial: int) -> bool:
        """Handle a timer's entry that was popped from the heap. Return whether the timer fires now."""
        queued = member.queued_timers.get(name)
        if queued is None or queued[SERIAL] != serial:
            return False  # stale: from before a crash, or superseded by an earlier deadline
        deadline = member.timers.get(name)
        if deadline is queued:  # neither postponed nor cancelled since it was queued
            return True
        del member.queued_timers[name]
        if deadline is not None:  # postponed
            self._queue_timer(member, name, deadline)
        return False

    def _queue_timer(self, member: Member, name: Any, deadline: Deadline) -> None:
        member.queued_timers[name] = deadline
        time_us, serial = deadline
        heappush(self._heap, (time_us, TIMER, "", member.id, serial, name))

    def _fire(self, member: Member, name: Any) -> None:
        del member.timers[name], member.queued_timers[name]
        now_us = self.now_us
        self._rows.append((now_us, "timer", member.id, None, name, 0))
        clock_us = now_us if member.is_on_time else member.clock_us(now_us)
        self._apply(member, member.handle.fire(name, clock_us))

    # -- sending and invoking: hooks that the base classes call ---------------------------------

    def _send(self, source: NodeId, destination: NodeId, message: Any, wait_us: int = 0) -> None:
        """Record a send, and schedule its deliveries: none if it is lost, and two if it is duplicated.

        The message leaves its sender after `wait_us`.
        """
        self._sent += 1  # the number of messages sent in this run
        message_id = self._sent
        now_us = self.now_us
        send_row: Row = (now_us, "send", source, destination, message, message_id)
        self._rows.append(send_row)

        channel = self._channels.get((source, destination))
        if channel is None:
            channel = self.network.channel(source, destination)

        if channel.is_plain and not channel.is_cut:
            # Fast path for a link without faults, with ``Stream.between`` and ``_push`` inlined.
            channel.count += 1
            delay_us = wait_us + channel.least_us + (channel.bits(DRAW_BITS) * channel.span_us >> DRAW_BITS)
            heappush(self._heap, (now_us + delay_us, DELIVER, source, destination, channel.count, send_row))
            return

        arrivals = self.network.arrivals(channel, message)
        if not arrivals:
            self._rows.append((now_us, "drop", destination, source, message, message_id))
        for delay_us, content in arrivals:
            channel.count += 1
            send_row = (now_us, "send", source, destination, content, message_id)
            earliest_us = channel.last_us if channel.is_fifo else 0  # no overtaking on a FIFO link
            channel.last_us = max(now_us + wait_us + delay_us, earliest_us)
            self._push(channel.last_us, DELIVER, source, destination, channel.count, send_row)

    def _deliver_now(self, source: NodeId, destination: NodeId, send_row: Row) -> None:
        """Schedule a message that ``Interception`` has released to arrive at the current time."""
        channel = self._channels[source, destination]
        channel.count += 1
        self._push(self.now_us, DELIVER, source, destination, channel.count, send_row)

    def _lose_messages(self, is_lost: Callable[[LinkEnds], bool]) -> None:
        """Drop the messages in flight on each (source, destination) link for which `is_lost` is true."""
        pending = sorted(self._heap)
        self._heap.clear()  # in place, because ``run`` holds a reference to the list
        for event in pending:
            _, kind, source, destination, _, send_row = event
            if kind == DELIVER and is_lost((source, destination)):
                self._log("drop", destination, send_row[DATA], source, send_row[ID])
                self._channels[source, destination].last_us = 0
            else:
                self._heap.append(event)  # a sorted list is a valid heap

    def _schedule_invocation(self, member: Member, first: bool) -> None:
        """Schedule an idle client's next operation. `first` is false if its previous one has just ended."""
        wait_us = 0 if first else round(self.system.gap_ms * 1000)
        self._push(
            self.now_us + wait_us,
            INVOKE,
            source="",
            destination=member.id,
            sequence=member.waiting,  # the index of that operation
            payload=None,
        )
