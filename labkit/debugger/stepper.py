"""A runtime that executes one step at a time, either replayed from a recording or chosen by the user.

Nodes are deterministic, so giving them the recorded events at the recorded times recreates their states.
"""

from __future__ import annotations

import io
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, redirect_stdout
from dataclasses import dataclass, field
from typing import Any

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


@dataclass(frozen=True)
class Setup:
    """The program and invariants of a run, and the settings that are needed to continue it.

    ``calls`` maps each client to its (operation, earliest invocation time in microseconds) pairs.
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
    calls: Mapping[NodeId, tuple[tuple[Call, int], ...]] = field(default_factory=dict)
    delays_us: Mapping[Ends, int] = field(default_factory=dict)
    unchecked: str = ""
    is_hidden: bool = False


class Stepper(Runtime):
    """Executes `setup` step by step from boot. ``in_flight`` maps message numbers to ``send`` events."""

    def __init__(self, setup: Setup) -> None:
        super().__init__(
            setup.program, setup.system, seed=setup.seed, derive=setup.derive, events_max=1 << 62
        )
        self.setup, self.records_state = setup, True
        self.now_us = 0 if setup.is_timed else None
        self.in_flight: dict[int, Event] = {}
        self.messages: dict[int, Event] = {}
        self.states = {id: NodeState() for id in self._members}
        self.step_rows: list[int] = []
        """The index in ``trace`` at which each step begins."""
        self._time_us = 0  # orders the pending events, even if the nodes have no clock
        self._arrivals: dict[int, int] = {}
        self._free_at: dict[NodeId, int] = {}
        self._cuts: frozenset[Ends] = frozenset()
        self._cuts_shown = self._cuts  # the cuts after the latest step that was taken
        self._counterparts: dict[int, int] = {}
        self._numbering = Numbering()
        self._is_following = False
        self._taken: Step
        for id, member in self._members.items():
            member.timer_bits = Stream(setup.seed, f"timers of {id}").bits
            member.calls = tuple(self._converted(call) for call, _ in setup.calls.get(id, ()))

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
        self._is_following = True
        with self._step(recorded.detail):
            first = self._sent
            if recorded.crash:
                self._members[event.node].crash_after = recorded.crash.id
            self._perform(event, recorded.detail)
            self._pair(recorded.sent, [self.messages[n] for n in range(first + 1, self._sent + 1)])
            for lost in recorded.effects:
                if lost.kind == "drop" and lost.id in self._counterparts:
                    self._drop(self._counterparts[lost.id])
        self._is_following = False
        return self._taken

    def _translated(self, event: Event, original: Mapping[int, Event]) -> Event | None:
        """Translate a recorded event to its counterpart in this run. Return None if it cannot happen now."""
        if event.kind == "net":
            return event
        member = self._members[event.node]
        if event.kind in ("deliver", "drop"):
            sent = self.messages.get(self._counterparts.get(event.id, 0))
            if sent is None or not (member.up or event.kind == "drop"):
                return None
            is_corrupted = event.data is not original[event.id].data and event.data != original[event.id].data
            return event._replace(id=sent.id, data=self._converted(event.data) if is_corrupted else sent.data)
        if event.kind in ("timer", "invoke"):
            data = self._converted(event.data)
            is_possible = data in member.timers if event.kind == "timer" else member.up and not member.busy
            return event._replace(data=data) if is_possible else None
        return event if member.up != (event.kind == "start") else None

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
        event, detail = Event(None, kind, node, None, data), None
        if kind in ("deliver", "drop"):
            sent = self.messages[data]
            event = Event(None, kind, sent.peer or "", sent.node, sent.data, sent.id)
        elif kind == "timer":
            self._advance(self._members[node].timers[data])
        elif kind == "invoke":
            event = event._replace(data=self._members[node].calls[self._members[node].waiting])
        elif kind == "crash":
            detail = data
        elif kind == "net":
            clocks = {id: (member.skew_us, member.drift_ppm) for id, member in self._members.items()}
            event, detail = event._replace(data=network_change.heal()), (frozenset(), clocks)
        with self._step(detail):
            self._perform(event, detail)
        return self._taken

    def take_next(self) -> Step | None:
        """Execute the earliest pending step without injecting faults. Return None if nothing is pending."""
        due = min(self._pending(), key=lambda pending: pending[0], default=None)
        if due is None:
            return None
        self._advance(due[0])
        return self.take(*due[1:])

    def _pending(self) -> Iterator[tuple[int, Kind, NodeId, Any]]:
        for number, sent in self.in_flight.items():
            member = self._members[sent.peer or ""]
            is_lost = not member.up or (sent.node, sent.peer) in self._cuts
            if not member.paused:
                yield self._arrivals[number], "drop" if is_lost else "deliver", "", number
        for id, member in self._members.items():
            if member.up and not member.paused:
                yield from ((due, "timer", id, name) for name, due in member.timers.items())
                if self._next_call(member):
                    planned = self.setup.calls.get(id, ())[member.waiting :]
                    yield max(self._free_at.get(id, 0), planned[0][1] if planned else 0), "invoke", id, None

    # -- the engine -----------------------------------------------------------------------------

    def _advance(self, time_us: int) -> None:
        self._time_us = max(self._time_us, time_us)
        self.now_us = self._time_us if self.setup.is_timed else None

    @contextmanager
    def _step(self, detail: Any) -> Iterator[None]:
        """Build a ``Step`` from the events logged inside the block, and store it in ``_taken``."""
        first = len(self._rows)
        with redirect_stdout(io.StringIO()) as output:  # catch output that was not logged as an event
            yield
        event, *effects = map(event_of, self._rows[first:])
        effects += [
            Event(event.time_us, "print", event.node, None, t) for t in output.getvalue().splitlines()
        ]
        self._taken = step = Step(0, event, effects, detail)
        step.number = self._numbering.next(step)
        self.step_rows.append(first)
        if self._cuts != self._cuts_shown:
            step.cuts = self._cuts_shown = self._cuts
        if event.node and self.records_state:
            step.before = self.states[event.node]
            step.after = step.before if event.kind == "drop" else self.capture(event.node)

    def capture(self, id: NodeId) -> NodeState:
        """Take a snapshot of one node, and keep it in ``states``."""
        member, before = self._members[id], self.states[id]
        attributes, display = snapshot_of(member.handle, before.snapshot) if member.up else before.snapshot
        storage = before.storage if member.disk.fields == before.storage else dict(member.disk.fields)
        timers = dict(member.timers) if self.setup.is_timed else dict.fromkeys(member.timers)
        status = "paused" if member.paused else "up" if member.up else "down"
        self.states[id] = NodeState(status, attributes, storage, timers, self._next_call(member), display)
        return self.states[id]

    def _next_call(self, member: Member) -> Call | None:
        is_free = member.up and not member.busy and member.waiting < len(member.calls)
        return member.calls[member.waiting] if is_free else None

    def _perform(self, event: Event, detail: Any) -> None:
        if event.kind == "net":
            self._log("net", "", event.data)
            self._cuts, clocks = detail
            for id, member in self._members.items():
                member.skew_us, member.drift_ppm = clocks.get(id, (0, 0))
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
            if event.data not in member.calls[member.waiting :]:
                member.calls = (*member.calls[: member.waiting], event.data, *member.calls[member.waiting :])
            # Jump to this operation, since a rerun on edited code may have skipped earlier ones.
            member.waiting = member.calls.index(event.data, member.waiting)
            self._invoke(member)

    def _drop(self, number: int, content: Any = None) -> None:
        self.in_flight.pop(number, None)
        sent = self.messages[number]
        self._log("drop", sent.peer or "", content or sent.data, sent.node, number)

    def _send(self, source: NodeId, destination: NodeId, message: Any) -> None:
        self._sent = number = self._sent + 1
        self._log("send", source, message, destination, number)
        self.in_flight[number] = self.messages[number] = event_of(self._rows[-1])
        delay_us = self.setup.delays_us.get((source, destination), DEFAULT_DELAY_US)
        self._arrivals[number] = self._time_us + delay_us
        if (source, destination) in self._cuts and not self._is_following:
            self._drop(number)

    def _set_timer(self, member: Member, name: Any, least_us: int, most_us: int) -> None:
        after_us = least_us + (member.timer_bits(53) * (most_us - least_us + 1) >> 53)  # as in Simulation
        member.timers[name] = self._time_us + after_us * 1_000_000 // (1_000_000 + member.drift_ppm)
        self._log("set_timer", member.id, (name, least_us, most_us))

    def _may_invoke(self, member: Member, first: bool) -> None:
        self._free_at[member.id] = self._time_us + (0 if first else round(self.system.gap_ms * 1000))

    def _lose_messages(self, is_lost: Callable[[Ends], bool]) -> None:
        if not self._is_following:  # during a replay, follow() drops the messages that were lost
            for number, sent in list(self.in_flight.items()):
                if is_lost((sent.node, sent.peer or "")):
                    self._drop(number)
