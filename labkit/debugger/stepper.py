"""The debugger's runtime, which executes one *step* (an event with its effects) at a time.

There are three ways to choose the next step:

    stepper.replay(recorded_step, sends)  # repeat a step of a recording
    stepper.take("crash", "n1")           # do what the user asks
    stepper.take_next()                   # do whatever is due next

Nodes are deterministic, so replaying the recorded events at the recorded times recreates their states.

The base class ``Runtime`` keeps a ``Member`` record for each node in ``_members``, applies the effects of
handlers, checks the invariants, and logs events to ``_rows``. This class adds the network and the clock.

For a client, ``member.calls`` lists its operations, ``member.waiting`` is the index of the next one, and
``member.busy`` says whether one is in flight.
"""

from __future__ import annotations

import io
from collections.abc import Callable, Iterator, Mapping
from contextlib import redirect_stdout
from operator import itemgetter
from typing import Any

from labkit.debugger.run_setup import Setup as Setup
from labkit.debugger.steps import NodeState, Numbering, Step
from labkit.debugger.translation import EventTranslator
from labkit.nodes import network_change
from labkit.nodes.events import Kind
from labkit.nodes.message import NodeId
from labkit.nodes.node_state import snapshot_of
from labkit.nodes.system import Call
from labkit.nodes.trace import Event, event_of
from labkit.runs.network import Stream
from labkit.runs.runtime import Ends, Member, Runtime

DEFAULT_DELAY_US = 1_000
"""The latency of a link that the recorded run never used."""
UNLIMITED_EVENTS = 1 << 62
RANDOM_BITS = 53
MILLION = 1_000_000
"""Clock drift is measured in parts per million."""


class Stepper(Runtime):
    """Executes the program in `setup` step by step, from before its nodes boot."""

    def __init__(self, setup: Setup) -> None:
        super().__init__(
            setup.program, setup.system, seed=setup.seed, derive=setup.derive, events_max=UNLIMITED_EVENTS
        )
        self.setup = setup
        self._translator = EventTranslator(setup.program)

        # The steps so far
        self.states = {node: NodeState() for node in self._members}  # each node's latest snapshot
        self.step_rows: list[int] = []  # the index in ``trace`` at which each step begins
        self._numbering = Numbering()

        # The clock
        self.now_us = 0 if setup.is_timed else None  # None if the nodes have no clock
        self._time_us = 0  # orders the pending events, even without a clock
        self._free_at_us: dict[NodeId, int] = {}  # when each client may invoke its next operation

        # The network. The keys are message numbers.
        self.messages: dict[int, Event] = {}  # every ``send`` event so far
        self.in_flight: dict[int, Event] = {}  # those that are neither delivered nor lost yet
        self._arrival_us: dict[int, int] = {}
        self._cuts: frozenset[Ends] = frozenset()  # the links that are down, as (source, destination)
        self._cuts_after_last_step = self._cuts
        self._is_replaying = False  # while true, only the recording decides which messages are lost

        for node, member in self._members.items():
            member.timer_bits = Stream(setup.seed, f"timers of {node}").bits
            member.calls = tuple(self._translator.convert(call) for call, _ in setup.calls.get(node, ()))

    @property
    def now_ms(self) -> float:
        """Virtual time since the start, in milliseconds."""
        return self._time_us / 1000

    @property
    def has_cuts(self) -> bool:
        """Whether any link is cut."""
        return bool(self._cuts)

    # -- recorded steps -------------------------------------------------------------------------

    def replay(self, recorded: Step, sends: Mapping[int, Event], *, with_state: bool = True) -> Step | None:
        """Repeat a recorded step, or return None if it cannot happen in the current state.

        `sends` maps the recording's message numbers to their ``send`` events. Pass ``with_state=False`` to
        save the time of taking a snapshot of the node.
        """
        if recorded.cuts is not None:
            self._cuts = recorded.cuts
        event = self._translator.translate(recorded.event, sends)
        if event is None or not self._can_happen(event):
            return None
        self._advance_clock(event.time_us or 0)
        if recorded.crash:
            effects_before_crash = recorded.crash.id
            self._members[event.node].crash_after = effects_before_crash

        first_row = len(self._rows)
        first_message = self._sent + 1
        self._is_replaying = True
        with redirect_stdout(io.StringIO()) as output:
            self._perform(event, recorded.detail)
            new_sends = [self.messages[number] for number in range(first_message, self._sent + 1)]
            self._translator.pair_messages(recorded.sent, new_sends)
            self._repeat_losses(recorded)
        self._is_replaying = False
        return self._finish_step(first_row, output.getvalue(), recorded.detail, with_state=with_state)

    def _can_happen(self, event: Event) -> bool:
        if event.kind in ("net", "drop"):
            return True
        member = self._members[event.node]
        if event.kind == "timer":
            return event.data in member.timers
        if event.kind == "invoke":
            return member.up and not member.busy
        if event.kind == "start":
            return not member.up
        return member.up

    def _repeat_losses(self, recorded: Step) -> None:
        """Drop this run's counterparts of the messages that were lost in a recorded step."""
        counterparts = self._translator.counterparts
        for effect in recorded.effects:
            if effect.kind == "drop" and effect.id in counterparts:
                self._drop(counterparts[effect.id].id)

    # -- new steps ------------------------------------------------------------------------------

    def take(self, kind: Kind, node: NodeId = "", data: Any = None) -> Step:
        """Execute a new step. The caller must have checked that the step is possible.

        `data` is the message number for a delivery or drop, the name of a timer, or the disk ``Damage`` for a
        crash. The kind "net" heals all links.
        """
        event = Event(time_us=None, kind=kind, node=node, peer=None, data=data)
        detail = None
        if kind in ("deliver", "drop"):
            sent = self.messages[data]
            event = event._replace(node=sent.peer or "", peer=sent.node, data=sent.data, id=sent.id)
        elif kind == "timer":
            due_us = self._members[node].timers[data]
            self._advance_clock(due_us)
        elif kind == "invoke":
            client = self._members[node]
            next_call = client.calls[client.waiting]
            event = event._replace(data=next_call)
        elif kind == "crash":
            detail = data
        elif kind == "net":
            no_cuts = frozenset[Ends]()
            clocks = {name: (member.skew_us, member.drift_ppm) for name, member in self._members.items()}
            event = event._replace(data=network_change.heal())
            detail = (no_cuts, clocks)

        first_row = len(self._rows)
        with redirect_stdout(io.StringIO()) as output:
            self._perform(event, detail)
        return self._finish_step(first_row, output.getvalue(), detail, with_state=True)

    def take_next(self) -> Step | None:
        """Execute the earliest pending step without injecting faults. Return None if nothing is pending."""
        earliest = min(self._pending(), key=itemgetter(0), default=None)
        if earliest is None:
            return None
        due_us, kind, node, data = earliest
        self._advance_clock(due_us)
        return self.take(kind, node, data)

    def _pending(self) -> Iterator[tuple[int, Kind, NodeId, Any]]:
        """Yield the due time of each possible step, followed by its arguments for ``take``.

        These are plain tuples, because all of them are built again for every step.
        """
        for number, sent in self.in_flight.items():
            member = self._members[sent.peer or ""]
            is_lost = not member.up or (sent.node, sent.peer) in self._cuts
            if not member.paused:
                yield self._arrival_us[number], "drop" if is_lost else "deliver", "", number

        for node, member in self._members.items():
            if not member.up or member.paused:
                continue
            for timer, due_us in member.timers.items():
                yield due_us, "timer", node, timer
            if self._next_call(member):
                yield self._next_call_us(member), "invoke", node, None

    def _next_call_us(self, client: Member) -> int:
        remaining = self.setup.calls.get(client.id, ())[client.waiting :]
        scheduled_us = remaining[0].earliest_us if remaining else 0
        return max(self._free_at_us.get(client.id, 0), scheduled_us)

    # -- the engine -----------------------------------------------------------------------------

    def _advance_clock(self, time_us: int) -> None:
        self._time_us = max(self._time_us, time_us)
        self.now_us = self._time_us if self.setup.is_timed else None

    def _finish_step(self, first_row: int, output: str, detail: Any, *, with_state: bool) -> Step:
        """Record the events from `first_row` on as a step. `output` was printed, but not logged as events."""
        event, *effects = map(event_of, self._rows[first_row:])
        for line in output.splitlines():
            effects.append(Event(event.time_us, "print", event.node, data=line))

        step = Step(number=0, event=event, effects=effects, detail=detail)
        step.number = self._numbering.next(step)
        self.step_rows.append(first_row)
        if self._cuts != self._cuts_after_last_step:
            step.cuts = self._cuts_after_last_step = self._cuts
        if event.node and with_state:
            step.before = self.states[event.node]
            step.after = step.before if event.kind == "drop" else self.update_state(event.node)
        return step

    def update_state(self, node: NodeId) -> NodeState:
        """Take a snapshot of one node, and keep it in ``states``."""
        member = self._members[node]
        before = self.states[node]
        attributes, display = snapshot_of(member.handle, before.snapshot) if member.up else before.snapshot
        # Consecutive states share an unchanged storage.
        storage = before.storage if member.disk.fields == before.storage else dict(member.disk.fields)
        timers = dict(member.timers) if self.setup.is_timed else dict.fromkeys(member.timers)
        status = _status_of(member)
        self.states[node] = NodeState(status, attributes, storage, timers, self._next_call(member), display)
        return self.states[node]

    def _next_call(self, member: Member) -> Call | None:
        """Return the operation that a client could invoke now, if any."""
        is_free = member.up and not member.busy and member.waiting < len(member.calls)
        return member.calls[member.waiting] if is_free else None

    def _perform(self, event: Event, detail: Any) -> None:
        """Make `event` happen.

        For a crash, `detail` is the damage to the disk. For a network change ("net"), it is a pair: the links
        that are cut afterwards, and the (skew, drift) of each node's clock.
        """
        if event.kind == "net":
            self._log("net", "", event.data)  # a network change has no node
            self._cuts, clocks = detail
            for node, member in self._members.items():
                member.skew_us, member.drift_ppm = clocks.get(node, (0, 0))
        elif event.kind == "drop":
            self._drop(event.id, event.data)
        elif event.kind == "crash":
            self._crash(self._members[event.node], within=None, damage=detail or "kept")
        elif event.kind in ("pause", "resume"):
            self._members[event.node].paused = event.kind == "pause"
            self._log(event.kind, event.node)
        else:
            self._run_handler(self._members[event.node], event)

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
            self._select_call(member, event.data)
            self._invoke(member)

    def _select_call(self, client: Member, call: Call) -> None:
        """Make `call` the client's next operation."""
        past = client.calls[: client.waiting]
        remaining = client.calls[client.waiting :]
        if call not in remaining:
            client.calls = (*past, call, *remaining)
        # Jump to this operation, since a rerun on edited code may have skipped earlier ones.
        client.waiting = client.calls.index(call, client.waiting)

    def _drop(self, number: int, content: Any = None) -> None:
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
        if (source, destination) in self._cuts and not self._is_replaying:
            self._drop(number)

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

    def _lose_messages(self, is_lost: Callable[[Ends], bool]) -> None:
        if not self._is_replaying:
            for number, sent in list(self.in_flight.items()):
                if is_lost((sent.node, sent.peer or "")):
                    self._drop(number)


def _status_of(member: Member) -> str:
    if member.paused:
        return "paused"
    return "up" if member.up else "down"
