"""A runtime in which nothing happens until the debugger asks for it.

A sent message stays in flight, and a timer stays set, until its event is passed to ``perform``. ``pending``
lists the events that could come next.

The base class ``Runtime`` keeps a ``Member`` record for each node, logs events (``_log``), and applies a
handler's effects and checks the invariants (``_apply``). This class adds the network and the clock.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, cast

from labkit.debugger.client_calls import available_call, select_call
from labkit.debugger.run_setup import Setup
from labkit.debugger.steps import FaultDetail, NetworkSettings
from labkit.nodes.events import Kind
from labkit.nodes.facts import Violation
from labkit.nodes.message import NodeId
from labkit.nodes.system import Call
from labkit.nodes.text.network_change import LinkEnds
from labkit.nodes.trace import Event, event_of
from labkit.runs.disk import Damage
from labkit.runs.member import Member
from labkit.runs.random_stream import Stream
from labkit.runs.runtime import Runtime

DEFAULT_DELAY_US = 1_000
"""The latency of a link that the recorded run never used."""
UNLIMITED_EVENTS = 1 << 62
RANDOM_BITS = 53
MILLION = 1_000_000
"""Clock drift is measured in parts per million."""


class ManualRuntime(Runtime):
    """The nodes of the program in `setup`, not booted yet.

    ``setup.calls`` has each client's operations as recorded, with their earliest start times. `calls` has the
    same operations without times, rebuilt with the program's current message classes.
    """

    def __init__(self, setup: Setup, calls: Mapping[NodeId, tuple[Call, ...]]) -> None:
        super().__init__(
            setup.program, setup.system, seed=setup.seed, derive=setup.derive, events_max=UNLIMITED_EVENTS
        )
        self.setup = setup
        self.invariant = self._test_invariant if setup.invariant else None
        self.members = self._members
        for node, member in self.members.items():
            member.timer_bits = Stream(setup.seed, f"timers of {node}").bits
            member.calls = list(calls[node])

        # The clock
        self._time_us = 0  # orders the pending events
        self.now_us = 0 if setup.is_timed else None  # the same time, if the nodes may read it
        self._free_at_us: dict[NodeId, int] = {}  # when each client may invoke its next operation

        # The network. The keys are message numbers.
        self.messages: dict[int, Event] = {}  # every ``send`` event so far
        self.in_flight: dict[int, Event] = {}  # those that are neither delivered nor lost yet
        self._arrival_us: dict[int, int] = {}
        self.cut_links: frozenset[LinkEnds] = frozenset()  # the links that are down, as (source, destination)
        self.drops_automatically = True  # whether cuts and crashes lose messages without a call of ``drop``

    @property
    def now_ms(self) -> float:
        """Virtual time since the start, in milliseconds."""
        return self._time_us / 1000

    def advance_clock(self, time_us: int) -> None:
        """Move the time forward to `time_us`, unless it is later already."""
        self._time_us = max(self._time_us, time_us)
        self.now_us = self._time_us if self.setup.is_timed else None

    def _test_invariant(self, run: Runtime) -> Violation | None:
        """Without a clock, a crash and its restart are one step, so the invariant sees no crashed node."""
        is_visible = self.setup.is_timed or self._are_all_up
        return self.setup.invariant(run) if self.setup.invariant and is_visible else None

    @property
    def is_at_rest(self) -> bool:
        """Whether all nodes are running, and no event is pending."""
        return self._are_all_up and not any(self.pending())

    @property
    def _are_all_up(self) -> bool:
        return all(member.up for member in self.members.values())

    # -- possible events ------------------------------------------------------------------------

    def can_happen(self, event: Event) -> bool:
        """Whether the event's node is in a state that allows the event."""
        if event.kind in ("net", "drop"):
            return True
        member = self.members[event.node]
        if event.kind == "timer":
            return event.data in member.timers
        if event.kind == "invoke":
            return member.up and not member.busy
        if event.kind == "start":
            return not member.up
        return member.up

    def pending(self) -> Iterator[tuple[int, Kind, NodeId, Any]]:
        """Yield (due time, kind, node, message number or timer name) for each event that may come next.

        For a message, the node is "", because the message's number already determines its destination.
        These are plain tuples, because all of them are built again for every step.
        """
        for number, sent in self.in_flight.items():
            member = self.members[sent.peer or ""]
            is_lost = not member.up or (sent.node, sent.peer) in self.cut_links
            if not member.paused:
                yield self._arrival_us[number], "drop" if is_lost else "deliver", "", number

        for node, member in self.members.items():
            if not member.up or member.paused:
                continue
            for timer, due_us in member.timers.items():
                yield due_us, "timer", node, timer
            if available_call(member):
                yield self._next_call_us(member), "invoke", node, None

    def _next_call_us(self, client: Member) -> int:
        next_call_index = client.waiting
        remaining = self.setup.calls.get(client.id, ())[next_call_index:]
        scheduled_us = remaining[0].earliest_us if remaining else 0
        return max(self._free_at_us.get(client.id, 0), scheduled_us)

    # -- performing events ----------------------------------------------------------------------

    def perform(self, event: Event, fault_detail: FaultDetail) -> None:
        """Make `event` happen. Only a crash and a network change ("net") have a `fault_detail`."""
        if event.kind == "net":
            self._change_network(event, cast(NetworkSettings, fault_detail))
        elif event.kind == "drop":
            self.drop(event.id, event.data)
        elif event.kind == "crash":
            disk_damage = cast(Damage, fault_detail or "kept")  # by default, the disk keeps all its data
            self._crash(self.members[event.node], within=None, damage=disk_damage)  # not within a handler
        elif event.kind in ("pause", "resume"):
            self.members[event.node].paused = event.kind == "pause"
            self._log(event.kind, event.node)
        else:
            self._run_handler(self.members[event.node], event)

    def _change_network(self, event: Event, settings: NetworkSettings) -> None:
        self._log("net", "", event.data)  # a network change has no node
        self.cut_links, clocks = settings
        for node, member in self.members.items():
            member.set_clock(self._time_us, *clocks.get(node, (0, 0)))

    def _run_handler(self, member: Member, event: Event) -> None:
        if event.kind == "start":
            self._boot(member.id)
        elif event.kind == "deliver":
            self.in_flight.pop(event.id, None)
            self._log("deliver", member.id, event.data, event.peer, event.id)
            self._apply(member, member.handle.deliver(event.peer or "", event.data, self._clock_us(member)))
        elif event.kind == "timer":
            del member.timers[event.data]
            self._log("timer", member.id, event.data)
            self._apply(member, member.handle.fire(event.data, self._clock_us(member)))
        else:
            select_call(member, event.data)
            self._invoke(member)

    def drop(self, number: int, content: Any = None) -> None:
        """Lose the message with this `number`. Pass its `content` if the network may have corrupted it."""
        self.in_flight.pop(number, None)
        sent = self.messages[number]
        self._log("drop", sent.peer or "", content or sent.data, sent.node, number)

    # -- the methods that ``Runtime`` calls -----------------------------------------------------

    def _send(self, source: NodeId, destination: NodeId, message: Any) -> None:
        self._sent += 1
        number = self._sent
        self._log("send", source, message, destination, number)
        self.in_flight[number] = self.messages[number] = event_of(self._rows[-1])
        delay_us = self.setup.delays_us.get((source, destination), DEFAULT_DELAY_US)
        self._arrival_us[number] = self._time_us + delay_us
        if (source, destination) in self.cut_links and self.drops_automatically:
            self.drop(number)

    def _set_timer(self, member: Member, name: Any, least_us: int, most_us: int) -> None:
        # Draw a uniform duration exactly as Simulation does, and scale it by the drift of the node's clock.
        choices = most_us - least_us + 1
        after_us = least_us + ((member.timer_bits(RANDOM_BITS) * choices) >> RANDOM_BITS)
        member.timers[name] = self._time_us + after_us * MILLION // (MILLION + member.drift_ppm)
        self._log("set_timer", member.id, (name, least_us, most_us))

    def _schedule_invocation(self, member: Member, first: bool) -> None:
        """Note that a client is idle. It pauses between operations, but not before the `first` one."""
        gap_us = 0 if first else round(self.system.gap_ms * 1000)
        self._free_at_us[member.id] = self._time_us + gap_us

    def _lose_messages(self, is_lost: Callable[[LinkEnds], bool]) -> None:
        if self.drops_automatically:
            for number, sent in list(self.in_flight.items()):
                if is_lost((sent.node, sent.peer or "")):
                    self.drop(number)
