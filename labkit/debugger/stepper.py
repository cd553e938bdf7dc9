"""A runtime that executes one step at a time, either replayed from a recording or chosen by the user.

Nodes are deterministic, so giving them the recorded events at the recorded times recreates their states.
A *step* is one event with its effects. Edited code may send other messages than the recorded ones, so each
recorded message is paired with its *counterpart* in the new run.
"""

from __future__ import annotations

import io
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, redirect_stdout
from dataclasses import dataclass, field
from operator import itemgetter
from typing import Any, NamedTuple

from labkit.debugger.steps import NodeState, Numbering, Step
from labkit.nodes import network_change
from labkit.nodes.events import Kind
from labkit.nodes.message import NodeId, decode, encode
from labkit.nodes.node_state import snapshot_of
from labkit.nodes.program import Program
from labkit.nodes.system import Call, System
from labkit.nodes.trace import Event, event_of
from labkit.runs.explorer import Judge
from labkit.runs.network import Stream
from labkit.runs.runtime import Derive, Ends, Member, Runtime

DEFAULT_DELAY_US = 1_000
"""The latency of a link that the recorded run never used."""
UNLIMITED_EVENTS = 1 << 62
RANDOM_BITS = 53
MILLION = 1_000_000


class ScheduledCall(NamedTuple):
    """A client's operation, and the earliest time at which it is invoked."""

    call: Call
    earliest_us: int


@dataclass(frozen=True)
class Setup:
    """The program and invariants of a run, and the settings that are needed to continue it.

    ``calls`` maps each client to its operations, and ``delays_us`` maps each link to its latency.
    ``derive`` has the functions that derive facts for the invariants, and ``judge`` tests the final state.
    ``unchecked`` is a warning that some of the original check's assertions cannot be evaluated. It is shown
    after the user changes the schedule (a branch) or edits the code (a rerun).
    ``is_hidden`` marks a run from one of the grader's hidden checks. In that case, the warning applies to the
    original run too.
    """

    program: Program
    system: System
    seed: object = 0
    derive: tuple[Derive, ...] = ()
    judge: Judge | None = None
    is_timed: bool = True
    calls: Mapping[NodeId, tuple[ScheduledCall, ...]] = field(default_factory=dict)
    delays_us: Mapping[Ends, int] = field(default_factory=dict)
    unchecked: str = ""
    is_hidden: bool = False


class Stepper(Runtime):
    """Executes `setup` step by step from boot. ``in_flight`` maps message numbers to ``send`` events."""

    def __init__(self, setup: Setup) -> None:
        super().__init__(
            setup.program, setup.system, seed=setup.seed, derive=setup.derive, events_max=UNLIMITED_EVENTS
        )
        self.setup = setup
        self.records_state = True
        self.now_us = 0 if setup.is_timed else None
        self.in_flight: dict[int, Event] = {}
        self.messages: dict[int, Event] = {}
        self.states = {node: NodeState() for node in self._members}
        self.step_rows: list[int] = []
        """The index in ``trace`` at which each step begins."""
        self._time_us = 0  # orders the pending events, even if the nodes have no clock
        self._arrival_us: dict[int, int] = {}  # by message number
        self._free_at_us: dict[NodeId, int] = {}  # when each client may invoke its next operation
        self._cuts: frozenset[Ends] = frozenset()
        self._cuts_shown = self._cuts  # the cuts after the latest step that was taken
        self._counterparts: dict[int, int] = {}  # a recorded message's number -> its number in this run
        self._numbering = Numbering()
        self._is_replaying = False
        self._latest_step: Step
        for node, member in self._members.items():
            member.timer_bits = Stream(setup.seed, f"timers of {node}").bits
            member.calls = tuple(self._converted(call) for call, _ in setup.calls.get(node, ()))

    @property
    def now_ms(self) -> float:
        """Virtual time since the start, in milliseconds."""
        return self._time_us / 1000

    @property
    def has_cuts(self) -> bool:
        """Whether any link is cut."""
        return bool(self._cuts)

    # -- recorded steps -------------------------------------------------------------------------

    def follow(self, recorded: Step, original: Mapping[int, Event]) -> Step | None:
        """Replay a recorded step, or return None if it cannot happen in the current state.

        `original` maps the message numbers of the recorded run to their ``send`` events.
        """
        if recorded.cuts is not None:
            self._cuts = recorded.cuts
        event = self._translated(recorded.event, original)
        if event is None:
            return None
        self._advance(event.time_us or 0)
        self._is_replaying = True
        with self._step(recorded.detail):
            sent_before = self._sent
            if recorded.crash:
                self._members[event.node].crash_after = recorded.crash.id
            self._perform(event, recorded.detail)
            new_numbers = range(sent_before + 1, self._sent + 1)
            self._pair(recorded.sent, [self.messages[number] for number in new_numbers])
            for effect in recorded.effects:
                if effect.kind == "drop" and effect.id in self._counterparts:
                    self._drop(self._counterparts[effect.id])
        self._is_replaying = False
        return self._latest_step

    def _translated(self, event: Event, original: Mapping[int, Event]) -> Event | None:
        """Translate a recorded event to its counterpart in this run. Return None if it cannot happen now."""
        if event.kind == "net":
            return event
        member = self._members[event.node]
        if event.kind in ("deliver", "drop"):
            is_possible = member.up or event.kind == "drop"
            return self._translated_message(event, original) if is_possible else None

        if event.kind == "timer":
            event = event._replace(data=self._converted(event.data))
            is_possible = event.data in member.timers
        elif event.kind == "invoke":
            event = event._replace(data=self._converted(event.data))
            is_possible = member.up and not member.busy
        elif event.kind == "start":
            is_possible = not member.up
        else:
            is_possible = member.up
        return event if is_possible else None

    def _translated_message(self, event: Event, original: Mapping[int, Event]) -> Event | None:
        """Translate a recorded delivery or loss. Return None if this run has not sent such a message."""
        if event.id not in self._counterparts:
            return None
        sent = self.messages[self._counterparts[event.id]]
        original_message = original[event.id].data
        is_corrupted = event.data is not original_message and event.data != original_message
        message = self._converted(event.data) if is_corrupted else sent.data
        return event._replace(id=sent.id, data=message)

    def _converted(self, value: Any) -> Any:
        """Rebuild `value` with this program's message classes, which are new objects after an edit."""
        try:
            return value if type(value) is str else decode(encode(value), self.program.classes)
        except (ValueError, TypeError):
            return value

    def _pair(self, recorded: list[Event], sent: list[Event]) -> None:
        """Match a step's messages with the recorded ones by destination and type, in order."""
        for old in recorded:
            for new in sent:
                if new.peer == old.peer and type(new.data).__name__ == type(old.data).__name__:
                    self._counterparts[old.id] = new.id
                    sent.remove(new)
                    break

    # -- new steps ------------------------------------------------------------------------------

    def take(self, kind: Kind, node: NodeId = "", data: Any = None) -> Step:
        """Execute a new step. The caller must have checked that the step is possible.

        `data` is the message number for a delivery or drop, the name of a timer, or the disk ``Damage`` for a
        crash.
        """
        event = Event(None, kind, node, None, data)
        detail = None
        if kind in ("deliver", "drop"):
            sent = self.messages[data]
            event = Event(None, kind, sent.peer or "", sent.node, sent.data, sent.id)
        elif kind == "timer":
            self._advance(self._members[node].timers[data])
        elif kind == "invoke":
            client = self._members[node]
            event = event._replace(data=client.calls[client.waiting])
        elif kind == "crash":
            detail = data
        elif kind == "net":
            clocks = {name: (member.skew_us, member.drift_ppm) for name, member in self._members.items()}
            event = event._replace(data=network_change.heal())
            detail = (frozenset(), clocks)
        with self._step(detail):
            self._perform(event, detail)
        return self._latest_step

    def take_next(self) -> Step | None:
        """Execute the earliest pending step without injecting faults. Return None if nothing is pending."""
        earliest = min(self._pending(), key=itemgetter(0), default=None)
        if earliest is None:
            return None
        due_us, kind, node, data = earliest
        self._advance(due_us)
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

    def _advance(self, time_us: int) -> None:
        self._time_us = max(self._time_us, time_us)
        self.now_us = self._time_us if self.setup.is_timed else None

    @contextmanager
    def _step(self, detail: Any) -> Iterator[None]:
        """Build a ``Step`` from the events logged inside the block, and store it in ``_latest_step``."""
        first_row = len(self._rows)
        with redirect_stdout(io.StringIO()) as output:  # catch output that was not logged as an event
            yield
        event, *effects = map(event_of, self._rows[first_row:])
        for line in output.getvalue().splitlines():
            effects.append(Event(event.time_us, "print", event.node, data=line))

        step = Step(0, event, effects, detail)
        self._latest_step = step
        step.number = self._numbering.next(step)
        self.step_rows.append(first_row)
        if self._cuts != self._cuts_shown:
            step.cuts = self._cuts_shown = self._cuts
        if event.node and self.records_state:
            step.before = self.states[event.node]
            step.after = step.before if event.kind == "drop" else self.capture(event.node)

    def capture(self, id: NodeId) -> NodeState:
        """Take a snapshot of one node, and keep it in ``states``."""
        member = self._members[id]
        before = self.states[id]
        attributes, display = snapshot_of(member.handle, before.snapshot) if member.up else before.snapshot
        # Consecutive states share an unchanged storage.
        storage = before.storage if member.disk.fields == before.storage else dict(member.disk.fields)
        timers = dict(member.timers) if self.setup.is_timed else dict.fromkeys(member.timers)
        status = _status_of(member)
        self.states[id] = NodeState(status, attributes, storage, timers, self._next_call(member), display)
        return self.states[id]

    def _next_call(self, member: Member) -> Call | None:
        """Return the operation that a client could invoke now. ``member.waiting`` is its index."""
        is_free = member.up and not member.busy and member.waiting < len(member.calls)
        return member.calls[member.waiting] if is_free else None

    def _perform(self, event: Event, detail: Any) -> None:
        if event.kind == "net":
            self._log("net", "", event.data)
            self._cuts, clocks = detail
            for node, member in self._members.items():
                member.skew_us, member.drift_ppm = clocks.get(node, (0, 0))
        elif event.kind == "drop":
            self._drop(event.id, event.data)
        elif event.kind == "crash":
            self._crash(self._members[event.node], None, detail or "kept")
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

    def _may_invoke(self, member: Member, first: bool) -> None:
        gap_us = 0 if first else round(self.system.gap_ms * 1000)
        self._free_at_us[member.id] = self._time_us + gap_us

    def _lose_messages(self, is_lost: Callable[[Ends], bool]) -> None:
        if not self._is_replaying:  # during a replay, follow() drops the messages that were lost
            for number, sent in list(self.in_flight.items()):
                if is_lost((sent.node, sent.peer or "")):
                    self._drop(number)


def _status_of(member: Member) -> str:
    if member.paused:
        return "paused"
    return "up" if member.up else "down"
