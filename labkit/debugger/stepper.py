"""Execute a program one step at a time, and record each node's state.

There are three ways to choose the next step:

    stepper.replay(recorded_step, sends)  # repeat a step of a recording
    stepper.take("crash", "n1")           # do what the user asks
    stepper.take_next()                   # do whatever is due next

Nodes are deterministic, so replaying the recorded events at the recorded times recreates their states.

A ``ManualRuntime`` holds the nodes, the network and the clock. This module chooses its events, and turns
the resulting trace into ``Step`` records.
"""

import io
from collections.abc import Mapping
from contextlib import redirect_stdout
from operator import itemgetter
from typing import Any

from labkit.debugger.client_calls import available_call
from labkit.debugger.manual_runtime import ManualRuntime
from labkit.debugger.numbering import Numbering
from labkit.debugger.run_setup import Setup
from labkit.debugger.steps import FaultDetail, NetworkSettings, NodeState, Step
from labkit.nodes.capture.node_state import snapshot_of
from labkit.nodes.events import Kind
from labkit.nodes.handles.program import Program
from labkit.nodes.message import NodeId, decode, encode
from labkit.nodes.system import Call
from labkit.nodes.text import network_change
from labkit.nodes.text.network_change import LinkEnds
from labkit.nodes.trace import Event, event_of
from labkit.runs.member import Member


class Stepper:
    """Executes the program in `setup` step by step, from before its nodes boot."""

    def __init__(self, setup: Setup) -> None:
        self.setup = setup
        self._translator = EventTranslator(setup.program)  # adapts recorded events to edited code
        calls = {node: self._calls_of(node) for node, _ in setup.system.members}
        self.runtime = ManualRuntime(setup, calls)

        # The steps so far
        self.states = {node: NodeState() for node in self.runtime.members}  # each node's latest snapshot
        self.step_rows: list[int] = []  # the index in the trace at which each step begins
        self._numbering = Numbering()
        self._cuts_after_last_step = self.runtime.cut_links

    def _calls_of(self, node: NodeId) -> tuple[Call, ...]:
        return tuple(self._translator.convert(call) for call, _ in self.setup.calls.get(node, ()))

    # -- recorded steps -------------------------------------------------------------------------

    def replay(self, recorded: Step, sends: Mapping[int, Event], *, with_state: bool = True) -> Step | None:
        """Repeat a recorded step, or return None if it cannot happen in the current state.

        `sends` maps the recording's message numbers to their ``send`` events. Pass ``with_state=False`` to
        save the time of taking a snapshot of the node.
        """
        # A step lists the cut links only if they have changed since the previous step.
        if recorded.cuts is not None:
            self.runtime.cut_links = recorded.cuts
        event = self._translator.translate(recorded.event, sends)
        if event is None or not self.runtime.can_happen(event):
            return None
        self._prepare_for(recorded)

        first_row = len(self.runtime.trace.rows)
        sent_before = len(self.runtime.messages)
        self.runtime.drops_automatically = False  # only the recording decides which messages are lost
        with redirect_stdout(io.StringIO()) as output:
            self.runtime.perform(event, recorded.detail)
            self._translator.pair_messages(recorded.sent, self._sends_after(sent_before))
            self._repeat_losses(recorded)
        self.runtime.drops_automatically = True
        return self._finish_step(first_row, output.getvalue(), recorded.detail, with_state=with_state)

    def repeat(self, recorded: Step) -> list[Event] | None:
        """Repeat a step of unedited code, and return its effects, or None if it cannot happen.

        This is faster than ``replay``, because it builds no ``Step`` and loses no messages. The stepper
        cannot take new steps afterwards.
        """
        event = recorded.event
        if not self.runtime.can_happen(event):
            return None
        self._prepare_for(recorded)
        rows = self.runtime.trace.rows
        first_effect = len(rows) + 1
        self.runtime.drops_automatically = False
        with redirect_stdout(io.StringIO()) as output:
            self.runtime.perform(event, recorded.detail)
        return [*map(event_of, rows[first_effect:]), *_print_events(event, output.getvalue())]

    def _prepare_for(self, recorded: Step) -> None:
        self.runtime.advance_clock(recorded.event.time_us or 0)
        if crash := recorded.crash:
            self.runtime.members[recorded.node].crash_after = crash.id  # the number of effects before it

    def _sends_after(self, last_number: int) -> list[Event]:
        messages = self.runtime.messages  # numbered from 1
        return [messages[number] for number in range(last_number + 1, len(messages) + 1)]

    def _repeat_losses(self, recorded: Step) -> None:
        """Drop this run's counterparts of the messages that were lost in a recorded step."""
        counterparts = self._translator.counterparts
        for effect in recorded.effects:
            if effect.kind == "drop" and effect.id in counterparts:
                self.runtime.drop(counterparts[effect.id].id)

    # -- new steps ------------------------------------------------------------------------------

    def take(self, kind: Kind, node: NodeId = "", data: Any = None) -> Step:
        """Execute a new step. The caller must have checked that the step is possible.

        `data` is the message number for a delivery or drop, the name of a timer, or the disk ``Damage`` for a
        crash. The kind "net" heals all links.
        """
        event = self._new_event(kind, node, data)
        detail: FaultDetail = None
        if kind == "timer":
            due_us = self.runtime.members[node].timers[data]
            self.runtime.advance_clock(due_us)
        elif kind == "crash":
            detail = data
        elif kind == "net":
            detail = self._healed_network()

        first_row = len(self.runtime.trace.rows)
        with redirect_stdout(io.StringIO()) as output:
            self.runtime.perform(event, detail)
        return self._finish_step(first_row, output.getvalue(), detail, with_state=True)

    def take_next(self) -> Step | None:
        """Execute the earliest pending step without injecting faults. Return None if nothing is pending."""
        earliest = min(self.runtime.pending(), key=itemgetter(0), default=None)
        if earliest is None:
            return None
        due_us, kind, node, data = earliest
        self.runtime.advance_clock(due_us)
        return self.take(kind, node, data)

    def _new_event(self, kind: Kind, node: NodeId, data: Any) -> Event:
        if kind in ("deliver", "drop"):
            sent = self.runtime.messages[data]
            return Event(
                time_us=None, kind=kind, node=sent.peer or "", peer=sent.node, data=sent.data, id=sent.id
            )
        if kind == "invoke":
            client = self.runtime.members[node]
            data = client.calls[client.waiting]  # its next operation
        elif kind == "net":
            data = network_change.heal()
        return Event(time_us=None, kind=kind, node=node, peer=None, data=data)

    def _healed_network(self) -> NetworkSettings:
        no_cuts = frozenset[LinkEnds]()
        clocks = {name: (member.skew_us, member.drift_ppm) for name, member in self.runtime.members.items()}
        return no_cuts, clocks

    # -- recording the results ------------------------------------------------------------------

    def _finish_step(self, first_row: int, output: str, detail: FaultDetail, *, with_state: bool) -> Step:
        """Record the events from `first_row` on as a step. `output` was printed, but not logged as events."""
        event, *effects = map(event_of, self.runtime.trace.rows[first_row:])
        effects += _print_events(event, output)

        step = Step(number=0, event=event, effects=effects, detail=detail)
        step.number = self._numbering.next(step)
        self.step_rows.append(first_row)
        if self.runtime.cut_links != self._cuts_after_last_step:
            step.cuts = self._cuts_after_last_step = self.runtime.cut_links
        if event.node and with_state:
            step.before = self.states[event.node]
            step.after = step.before if event.kind == "drop" else self.update_state(event.node)
        return step

    def update_state(self, node: NodeId, *, with_attributes: bool = True) -> NodeState:
        """Take a snapshot of one node, optionally without its attributes, and keep it in ``states``."""
        member = self.runtime.members[node]
        before = self.states[node]
        attributes, display = before.attributes, before.display
        if with_attributes:
            previous = before.snapshot
            attributes, display = snapshot_of(member.handle, previous) if member.up else previous
        # Consecutive states share an unchanged storage.
        storage = before.storage if member.disk.fields == before.storage else dict(member.disk.fields)
        timers = dict(member.timers) if self.setup.is_timed else dict.fromkeys(member.timers)
        status = _status_of(member)
        self.states[node] = NodeState(status, attributes, storage, timers, available_call(member), display)
        return self.states[node]


def _print_events(event: Event, output: str) -> list[Event]:
    return [Event(event.time_us, "print", event.node, data=line) for line in output.splitlines()]


def _status_of(member: Member) -> str:
    if member.paused:
        return "paused"
    return "up" if member.up else "down"


class EventTranslator:
    """Translates the events of a recording to those of one new run of `program`.

    Messages are numbered in the order in which they are sent. If the edited code sends one more message early
    on, the recorded "deliver #7" must become "deliver #8". Message #8 is then the *counterpart* of #7.
    """

    def __init__(self, program: Program) -> None:
        self._program = program
        self.counterparts: dict[int, Event] = {}
        """Maps a recorded message's number to the ``send`` event of its counterpart."""

    def pair_messages(self, recorded_sends: list[Event], new_sends: list[Event]) -> None:
        """Match the messages of one step in both runs by destination and class name, in order."""
        unmatched = list(new_sends)
        for old in recorded_sends:
            for new in unmatched:
                if new.peer == old.peer and type(new.data).__name__ == type(old.data).__name__:
                    self.counterparts[old.id] = new
                    unmatched.remove(new)
                    break

    def translate(self, event: Event, recorded_sends: Mapping[int, Event]) -> Event | None:
        """Return a recorded event as it would occur in the new run, or None if its message was not sent.

        `recorded_sends` maps the recording's message numbers to their ``send`` events.
        """
        if event.kind in ("timer", "invoke"):
            return event._replace(data=self.convert(event.data))
        if event.kind not in ("deliver", "drop"):
            return event
        if event.id not in self.counterparts:
            return None

        counterpart = self.counterparts[event.id]
        as_sent = recorded_sends[event.id].data
        # If the network corrupted the recorded message, the same corrupted message arrives again.
        is_corrupted = event.data is not as_sent and event.data != as_sent
        message = self.convert(event.data) if is_corrupted else counterpart.data
        return event._replace(id=counterpart.id, data=message)

    def convert(self, value: Any) -> Any:
        """Rebuild `value` with this program's message classes, which are new objects after an edit.

        A value that does not fit those classes is returned unchanged.
        """
        try:
            return value if type(value) is str else decode(encode(value), self._program.classes)
        except ValueError, TypeError:
            return value
