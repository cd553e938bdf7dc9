"""``RunStep``: a step of a run, with its causal links and the node's state.

Suppose that n1 sends a Ping in step 4, and n2 handles it in step 7. Then step 4 is the ``cause`` of step 7,
which is one of its ``deliveries``. The Ping is step 7's ``event``, and n2's reply is among its ``effects``.
"""

import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labkit.nodes.events import Effect
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain import is_message
from labkit.nodes.trace import Event
from labkit.support.state.declaration import Snapshot
from labkit.support.state.diff import differences
from labkit.support.state.state_change import changed_keys
from labkit.support.state.values import fields_of

State = Mapping[str, Any]
"""A node's attributes, by name."""

UNKNOWN_STATE = Snapshot()
SEARCHED_FIELDS_MAX = 4
"""How many of a value's first fields are searched for nested messages."""


class Applied(NamedTuple):
    """An `entry` that a given log applies."""

    entry: Any
    submitted: RunStep | None
    """The step that submitted the entry, if known."""
    earlier: RunStep | None
    """The step in which the same group applied an equal entry at a lower index, if there is one."""
    keeps_state: bool = False
    """Whether the entry is known to have left the node's attributes as they were."""


@dataclass(eq=False, repr=False, slots=True)
class RunStep:
    """One handler call: its `event`, its `requested_effects`, and the node's state before and after it.

    The recorder sets the fields up to `previous`. The others come from the run's trace (see ``linking``), so
    a unit test's step has only its storage besides.
    """

    number: int
    """The position among the run's steps, counted from 1."""
    event: Event
    """The input: a message, a timer, a client operation or a boot."""
    requested_effects: list[Effect]
    """All effects (sends, saves, ...) that the handler returned, even those that a crash prevented."""
    state_after: Snapshot = UNKNOWN_STATE
    """A copy of the node's attributes, without its stable storage. Empty unless the step `has_state`."""
    has_state: bool = False
    """Whether `state_after` was recorded in this run."""
    previous: RunStep | None = None
    """The same node's preceding step."""

    row: int = 0
    """The index of `event` in the trace."""
    effects: list[Event] = field(default_factory=list)
    """The effects that took place, as the trace has them."""
    storage_before: State = field(default_factory=dict)
    """The node's stable storage. A timed run leaves it empty, because it has too many steps for copies."""
    is_tick: bool = False
    """Whether this is a *tick*: a periodic timer that does nothing but change numbers."""
    leaders_before: tuple[NodeId, ...] = ()
    leaders_after: tuple[NodeId, ...] = ()
    """The running nodes that call themselves leader, before and after the step."""

    # The causal links
    cause: RunStep | None = None
    """The step that sent the message, or set the timer, that triggered this step."""
    deliveries: list[RunStep] = field(default_factory=list)
    """The steps that received this step's messages."""
    timeouts: list[RunStep] = field(default_factory=list)
    """The steps in which this step's timers fired."""

    # The faults
    is_restart: bool = field(init=False)
    """Whether this step restarts the node after a crash."""
    lost: list[Event] = field(default_factory=list)
    """The drop events of the messages that were sent in this step and never arrived."""
    is_duplicate: bool = False
    """Whether the step's message has been delivered before."""
    is_late: bool = False
    """Whether the step's message took much longer than most."""
    crash_after_effects: int | None = None
    """If the node crashed in this step, the number of effects that took place."""
    effects_lost_in_crash: Sequence[Event] = ()

    # On a given log, the fields above leave out its background, and an entry's submission is the cause of its
    # application.
    visible_event: Event = field(init=False)
    """The `event` or, if the step applies entries, an "apply" event."""
    applied: list[Applied] = field(default_factory=list)
    entry_states: Sequence[Snapshot] = ()
    """For a node in this process, its state after each entry that it applied, if that was recorded."""
    background_effect_count: int = 0
    is_background: bool = False
    """Whether the step consists of nothing but background."""
    snapshot_save: Event | None = None
    """The save of the student's state, if the log compacts itself or installs another replica's snapshot."""

    def __post_init__(self) -> None:
        self.visible_event = self.event
        self.is_restart = self.event.kind == "start" and self.event.id > 1  # its id counts the boots

    def __repr__(self) -> str:
        return f"step {self.number}: {self.schedule_step}"

    # -- the input ------------------------------------------------------------------------------

    @property
    def node(self) -> NodeId:
        return self.event.node

    @property
    def time_us(self) -> int:
        return self.event.time_us or 0

    @property
    def at_ms(self) -> float:
        """The step's time, to a tenth of a millisecond."""
        return round(self.time_us / 1000, 1)

    @property
    def message_id(self) -> int:
        """The id of the message that the step delivers, or 0."""
        return self.event.id if self.event.kind == "deliver" else 0

    @property
    def trigger(self) -> str:
        """The kind of the step's input without its values, such as "Ping" or "(timer election)"."""
        if self.visible_event.kind == "apply":
            return f"(apply {shape_of(self.main_entries[-1].entry)})"
        return kind_of(self.visible_event)

    @property
    def is_first_boot(self) -> bool:
        """Whether this is its node's first step."""
        return self.previous is None

    @property
    def is_blank_boot(self) -> bool:
        """Whether the node is created with empty storage. The report of a unit test omits such a step."""
        return self.is_first_boot and not self.is_restart and not self.storage_before

    @property
    def schedule_step(self) -> ScheduleStep:
        """The handler call, as a step of a counterexample."""
        event = self.event
        is_first_boot = event.kind == "start" and not self.is_restart
        data = tuple(sorted(self.storage_before.items())) if is_first_boot else event.data
        return ScheduleStep(event.kind, event.node, event.peer, data, self.crash_after_effects)

    def causal_chain(self) -> Iterator[RunStep]:
        """Yield this step, its cause, the cause of that step, and so on."""
        step: RunStep | None = self
        while step is not None:
            yield step
            step = step.cause

    # -- the results ----------------------------------------------------------------------------

    @property
    def counted_effects(self) -> list[Effect]:
        """The requested effects that ``crash_after_effects`` counts, which are all but the prints."""
        return [effect for effect in self.requested_effects if effect[0] != "print"]

    @property
    def completed_effects(self) -> list[Effect]:
        """The ``counted_effects`` that took place. Unlike ``effects``, they need no trace."""
        return self.counted_effects[: self.crash_after_effects]

    @property
    def state_before(self) -> Snapshot:
        """The node's state before the step or, if the step is a restart, before the crash.

        If only one of the two states was recorded, the step seems to change nothing.
        """
        if self.previous is None:
            return UNKNOWN_STATE
        return self.previous.state_after if self.has_changes_recorded else self.state_after

    @property
    def has_changes_recorded(self) -> bool:
        """Whether the states before and after the step are both known."""
        return self.has_state and (self.previous is None or self.previous.has_state)

    @property
    def storage_after(self) -> dict[str, Any]:
        """The `storage_before`, with the saves that took place."""
        storage = dict(self.storage_before)
        for effect in self.completed_effects:
            if effect[0] == "save":
                storage.update(effect[1])
        return storage

    @property
    def attributes_before(self) -> State:
        """The attributes in ``state_before``."""
        return self.state_before.attributes

    @property
    def attributes_after(self) -> State:
        """The attributes in ``state_after``."""
        return self.state_after.attributes

    @property
    def keeps_attributes(self) -> bool:
        """Whether the step leaves the node's attributes as they were."""
        return not changed_keys(self.attributes_before, self.attributes_after)

    @property
    def changed(self) -> frozenset[str]:
        """The names of the attributes that this step changed."""
        names = changed_keys(self.attributes_before, self.attributes_after)
        return frozenset(name for name in names if name in self.attributes_after)

    @property
    def changes_only_numbers(self) -> bool:
        """Whether every change to the attributes replaces a number by another."""
        changes = differences(self.state_before, self.state_after)
        return all({type(change.old), type(change.new)} <= {int, float} for change in changes)

    @property
    def changes_state(self) -> bool:
        """Whether this step changed an attribute or wrote to stable storage.

        Unlike ``keeps_attributes`` and ``changed``, this includes storage and ignores ticks.
        """
        if self.is_tick:
            return False
        return not self.keeps_attributes or any(effect.kind == "save" for effect in self.effects)

    @property
    def crashes(self) -> bool:
        """Whether the node crashed in this step."""
        return self.crash_after_effects is not None

    def sets_timer(self, name: Any) -> bool:
        """Whether this step sets the timer called `name`."""
        settings = (effect.data for effect in self.effects if effect.kind == "set_timer")
        return any(timer == name for timer, *_delays in settings)

    # -- the entries of a given log -------------------------------------------------------------

    @property
    def main_entries(self) -> list[Applied]:
        """The applied entries that may have changed the state or, if none did, all of them."""
        return [applied for applied in self.applied if not applied.keeps_state] or self.applied

    @property
    def arrivals(self) -> list[RunStep]:
        """The steps that submitted the ``main_entries``, or just this step if it applies no entries."""
        if not self.applied:
            return [self]
        return [applied.submitted for applied in self.main_entries if applied.submitted]

    @property
    def only_submits(self) -> bool:
        """Whether the step does nothing but submit entries to a given log."""
        return {effect.kind for effect in self.effects} == {"submit"} and self.keeps_attributes

    def is_replica_of(self, other: RunStep) -> bool:
        """Whether this is the `other` step, or applies the same submitted entries with the same changes."""
        is_same_entry = bool(self.applied) and self.arrivals == other.arrivals and bool(other.applied)
        return self is other or (is_same_entry and self.changed == other.changed)


def in_order(steps: Iterable[RunStep]) -> list[RunStep]:
    """Sort steps into the order in which they ran."""
    return sorted(steps, key=lambda step: step.number)


def step_at_row(steps: Sequence[RunStep], row: int) -> RunStep:
    """Return the last of a run's `steps` that began at or before index `row` of the trace."""
    count = bisect_right(steps, row, key=lambda step: step.row)
    return steps[max(0, count - 1)]


def kind_of(event: Event) -> str:
    """Return the kind of a message, a timer's name without arguments, or the event's kind.

    For example, the delivery of ``Ping(7)`` is "Ping", and the timer ``("retry", 3)`` is "(timer retry)".
    """
    match event.kind:
        case "deliver" | "send":
            return type(event.data).__name__
        case "timer":
            return f"(timer {_tag(event.data)})"
    return f"({event.kind})"


def shape_of(value: Any) -> str:
    """Name the kind of a message or a log entry. Messages inside it are named too, as in "Forward Put".

    >>> shape_of(("commit", 7))
    'commit'
    """
    if is_message(value):
        name = type(value).__name__
        parts = list(fields_of(value).values())
    else:
        parts = list(value) if isinstance(value, tuple) else [value]
        name = _tag(value)
    contents = [type(part).__name__ for part in parts[:SEARCHED_FIELDS_MAX] if is_message(part)]
    return " ".join([name, *contents])


def _tag(value: Any) -> str:
    """Return a timer's name or a tuple's first item, without numbers: ("retry3", 7) gives "retry"."""
    first = value[0] if type(value) is tuple and value else value
    return re.sub(r"[0-9]+", "", first) if type(first) is str else type(first).__name__
