"""Record the steps of a timed run, with their causal links and the node's state after each step.

Runs are deterministic, so states are recorded only when a failed run is repeated.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Any

from labkit.nodes.counterexample import Step
from labkit.nodes.handle import Handle
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect
from labkit.nodes.node_state import snapshot_of
from labkit.nodes.program import Program
from labkit.nodes.steps import steps_in
from labkit.nodes.trace import EFFECTS, Event, Trace
from labkit.state.declaration import Snapshot
from labkit.state.diff import changed_keys, differences

State = Mapping[str, Any]


class Watched:
    """Wraps a program to record each handler call's effects and, if `with_states`, the node's attributes."""

    def __init__(self, program: Program, *, with_states: bool) -> None:
        self._program, self.classes, self.with_states = program, program.classes, with_states
        self.calls: list[tuple[list[Effect], Snapshot]] = []
        self.final: dict[NodeId, Snapshot] = {}

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> Handle:
        """Return the node's handle, wrapped so that its handler calls are recorded."""
        return _Recorder(self._program.handle(role, id, peers, system, seed), id, self)

    def call(self, function: str, *given: Any) -> Any:
        """Call the named top-level function of the program, without recording it."""
        return self._program.call(function, *given)


class _Recorder:
    def __init__(self, handle: Handle, id: NodeId, watched: Watched) -> None:
        self._handle, self._id, self._watched = handle, id, watched
        self._has_started = False

    def start(self, storage: Mapping[str, Any], incarnation: int, now_us: int | None) -> list[Effect]:
        self._has_started = True
        return self._record(self._handle.start(storage, incarnation, now_us))

    def deliver(self, source: NodeId, message: Any, now_us: int | None) -> list[Effect]:
        return self._record(self._handle.deliver(source, message, now_us))

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        return self._record(self._handle.fire(timer, now_us))

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        return self._record(self._handle.invoke(operation, now_us))

    def close(self) -> None:
        if self._has_started and not self._watched.with_states:
            self._watched.final[self._id] = snapshot_of(self._handle)
        self._handle.close()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._handle, name)  # methods that only inspect the node are not recorded

    def _record(self, effects: list[Effect]) -> list[Effect]:
        state, final = Snapshot(), self._watched.final
        if self._watched.with_states:
            state = final[self._id] = snapshot_of(self._handle, final.get(self._id))
        self._watched.calls.append((effects, state))
        return effects


@dataclass(eq=False, slots=True)
class RunStep:
    """One handler call. `number` counts from 1, and `row` is its index in the trace.

    `cause` is the step that sent the message or set the timer that triggered this step, and `previous` is the
    same node's preceding step. `intended` lists all effects (sends, saves, ...) that the handler returned; if
    the node crashed in this step, only the first `cut` effects were applied. `state` is the node's
    state after the step, or is empty unless it `has_state`. `deliveries` and `timeouts` are the
    steps that this step caused. `lost` lists the drop events of messages that were sent in this step and
    never arrived. `only_counts` marks a periodic timer that does nothing but change numbers, as a tick does.
    """

    number: int
    row: int
    event: Event
    intended: list[Effect]
    state: Snapshot
    cause: RunStep | None = None
    previous: RunStep | None = None
    effects: list[Event] = field(default_factory=list)
    deliveries: list[RunStep] = field(default_factory=list)
    timeouts: list[RunStep] = field(default_factory=list)
    lost: list[Event] = field(default_factory=list)
    is_duplicate: bool = False
    only_counts: bool = False
    cut: int | None = None
    leaders_before: tuple[NodeId, ...] = ()
    leaders_after: tuple[NodeId, ...] = ()
    has_state: bool = False

    @property
    def call(self) -> Step:
        """The handler call, as a step of a counterexample."""
        event = self.event
        is_first_boot = event.kind == "start" and not self.is_restart
        return Step(event.kind, event.node, event.peer, () if is_first_boot else event.data, self.cut)

    @property
    def message_id(self) -> int:
        """The id of the message that the step delivers, or 0."""
        return self.event.id if self.event.kind == "deliver" else 0

    @property
    def at_ms(self) -> float:
        """The step's time, to a tenth of a millisecond."""
        return round((self.event.time_us or 0) / 1000, 1)

    @property
    def node(self) -> NodeId:
        """The node that took this step."""
        return self.event.node

    @property
    def state_before(self) -> Snapshot:
        """The node's state before the step or, if the step is a restart, before the crash."""
        return self.previous.state if self.previous else Snapshot()

    @property
    def before(self) -> State:
        """The attributes in ``state_before``."""
        return self.state_before.attributes

    @property
    def after(self) -> State:
        """The attributes in ``state``."""
        return self.state.attributes

    @property
    def keeps_state(self) -> bool:
        """Whether the step leaves the node's attributes as they were."""
        return not changed_keys(self.before, self.after)

    @property
    def is_restart(self) -> bool:
        """Whether this step restarts the node after a crash."""
        return self.event.kind == "start" and self.event.id > 1

    @property
    def changes_state(self) -> bool:
        """Whether this step changed an attribute or wrote to stable storage. Counting ticks is no change."""
        if self.only_counts:
            return False
        return not self.keeps_state or any(effect.kind == "save" for effect in self.effects)

    @property
    def changed(self) -> frozenset[str]:
        """The names of the attributes that this step changed."""
        before = self.before
        return frozenset(name for name in changed_keys(before, self.after) if name in self.after)

    def causes(self) -> Iterator[RunStep]:
        """Yield this step, its cause, the cause of that step, and so on."""
        step: RunStep | None = self
        while step is not None:
            yield step
            step = step.cause

    def causal_past(self) -> Iterator[RunStep]:
        """Yield this step, then the steps that precede it in Lamport's happens-before order, breadth first.

        An earlier step is included only if it changed state, sent a message that was lost, or was a restart.
        """
        reached, seen = [self], {self}
        for step in reached:
            if step is self or (step.previous and (step.changes_state or step.lost or step.is_restart)):
                yield step
            previous = step.previous
            while previous and previous not in seen and not (previous.changes_state or previous.is_restart):
                seen.add(previous)
                previous = previous.previous
            for earlier in (step.cause, previous):
                if earlier and earlier not in seen:
                    seen.add(earlier)
                    reached.append(earlier)


def interleaved(lists: Iterable[Iterable[RunStep]]) -> Iterator[RunStep]:
    """Yield the first step of each list, then the second step of each list, and so on."""
    return (step for row in zip_longest(*lists) for step in row if step is not None)


def steps_of(trace: Trace, watched: Watched) -> list[RunStep]:
    """Build the steps of a run from its trace and the handler calls that `watched` recorded."""
    steps = linked_steps(trace, len(watched.calls))  # the last handler may not have returned
    for step, (intended, state) in zip(steps, watched.calls, strict=False):
        step.intended = intended
        step.state = state
        step.has_state = watched.with_states
        step.only_counts = _only_counts(step)
    _add_leaders(steps, trace)
    return steps


def linked_steps(trace: Trace, count: int | None = None) -> list[RunStep]:
    """Return the first `count` handler calls of a simulation with their causes and losses, but no states."""
    calls = [call for call in steps_in(trace) if call.runs_handler][:count]
    unknown = Snapshot()
    links = _Links()
    steps = []
    for number, call in enumerate(calls, 1):
        effects = [event for event in call.effects if event.kind in EFFECTS]
        step = RunStep(number, call.row, call.event, [], unknown, effects=effects, cut=call.cut)
        links.add(step)
        steps.append(step)
    for drop in trace.of_kind("drop"):
        links.add_loss(drop)
    return steps


class _Links:
    """Links each step to its node's previous step, and to the step that caused it."""

    def __init__(self) -> None:
        self._latest: dict[NodeId, RunStep] = {}
        self._senders: dict[int, RunStep] = {}
        self._timer_setters: dict[tuple[NodeId, Any], RunStep] = {}
        self._delivered: set[int] = set()

    def add(self, step: RunStep) -> None:
        event = step.event
        step.previous = self._latest.get(event.node)
        self._latest[event.node] = step
        if event.kind == "deliver":
            step.cause = self._senders[event.id]
            step.cause.deliveries.append(step)
            step.is_duplicate = event.id in self._delivered
            self._delivered.add(event.id)
        elif event.kind == "timer":
            step.cause = self._timer_setters[event.node, event.data]
            step.cause.timeouts.append(step)
        for effect in step.effects:
            if effect.kind == "send":
                self._senders[effect.id] = step
            elif effect.kind == "set_timer":
                self._timer_setters[event.node, effect.data[0]] = step

    def add_loss(self, drop: Event) -> None:
        """Note a lost message, unless a copy of it arrived."""
        if drop.id in self._senders and drop.id not in self._delivered:
            self._senders[drop.id].lost.append(drop)


def _only_counts(step: RunStep) -> bool:
    if step.event.kind != "timer" or step.cut is not None or len(step.effects) != 1:
        return False
    repeats = step.effects[0].kind == "set_timer" and step.effects[0].data[0] == step.event.data
    return repeats and all(
        {type(change.old), type(change.new)} <= {int, float}
        for change in differences(step.state_before, step.state)
    )


def _add_leaders(steps: list[RunStep], trace: Trace) -> None:
    by_row = {step.row: step for step in steps}
    leaders: tuple[NodeId, ...] = ()
    for row, (_, kind, node, *_) in enumerate(trace.rows):
        step, before = by_row.get(row), leaders
        if step or kind == "crash":
            others = tuple(id for id in leaders if id != node)
            leaders = (*others, node) if step and step.state.display.leads else others
        if step:
            step.leaders_before, step.leaders_after = before, leaders
