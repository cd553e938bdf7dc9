"""``Step``: one event with its effects and its node's state, as a user of the debugger inspects it.

>>> before = NodeState("up", attributes={"term": 2})
>>> after = NodeState("up", attributes={"term": 3})
>>> step = Step(7, Event(1_500, "timer", "n1", data="election"), before=before, after=after)
>>> list(step.details())
['term: 2 → 3']

A given log's background is hidden by default.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import Any, NamedTuple

from labkit.nodes.message import NodeId
from labkit.nodes.system import Call
from labkit.nodes.text.network_change import LinkEnds
from labkit.nodes.text.wording import CRASHES_IN_HANDLER, Wording, background_left_out
from labkit.nodes.trace import FAULTS, Event
from labkit.reports.background import Background, Foreground, without_repeated_input
from labkit.runs.disk import Damage
from labkit.support.state.declaration import Display, Snapshot
from labkit.support.state.diff import differences
from labkit.support.state.state_change import StateChange
from labkit.support.state.text import UNLIMITED, brief, text

NetworkSettings = tuple[frozenset[LinkEnds], Mapping[NodeId, tuple[int, int]]]
"""The links that are cut, and the (skew, drift) of each node's clock."""
FaultDetail = Damage | NetworkSettings | None
"""The data for replaying a fault: a crash's damage to the disk, or the settings after a network change."""


class DebuggerError(ValueError):
    """Raised when a debugger command cannot be carried out."""


class NodeState(NamedTuple):
    """A node's state at one step. ``attributes`` is None if unknown, as in a real cluster's trace.

    A crashed node retains its last attributes here, so that the restart step can show the lost state.
    ``timers`` maps each pending timer to its due time in microseconds, if the run has a clock.
    """

    status: str = "not started"
    attributes: Mapping[str, Any] | None = None
    storage: Mapping[str, Any] = {}
    timers: Mapping[Any, int | None] = {}
    next_call: Call | None = None
    display: Display = Display()

    @property
    def snapshot(self) -> Snapshot:
        """The node's attributes, with the hints from its ``__display__`` method on how to show them."""
        return Snapshot({} if self.attributes is None else self.attributes, self.display)

    @property
    def leads(self) -> bool:
        """Whether the node is running, and has declared that it leads."""
        return self.status != "down" and self.display.leads


LazyState = NodeState | Callable[[], NodeState]
"""A state, or a function that computes it."""


class _LazyField[T]:
    """A dataclass field that may be assigned a function, which computes its value on first use."""

    def __init__(self, default: T) -> None:
        self._default = default

    def __set_name__(self, _owner: type, name: str) -> None:
        self._name = f"_{name}"

    def __set__(self, step: Step, value: T | Callable[[], T]) -> None:
        setattr(step, self._name, value)

    def __get__(self, step: Step | None, _owner: type) -> T:
        if step is None:  # ``dataclass`` asks for the default
            return self._default
        stored = getattr(step, self._name)
        value: T = stored() if callable(stored) else stored
        setattr(step, self._name, value)
        return value


class StepResults(NamedTuple):
    """The results of a step. `hidden_count` counts a given log's changes and effects that are left out."""

    changes: Sequence[StateChange]
    storage_changes: Sequence[StateChange]
    effects: Sequence[Event]
    hidden_count: int


@dataclass(repr=False)
class Step:
    """An `event` with its `effects`, and the state of its node `before` and `after` it."""

    number: int | str
    """Such as 120 for a handler call, or "120a" for a fault after it."""
    event: Event
    effects: list[Event] = field(default_factory=list)
    detail: FaultDetail = None
    row: int = 0
    """The event's index in the original trace."""
    before: _LazyField[NodeState] = _LazyField(NodeState())
    after: _LazyField[NodeState] = _LazyField(NodeState())
    cuts: frozenset[LinkEnds] | None = None
    """The links that are cut after this step, if it or a preceding ``network.heal`` may have changed them."""
    background: Background | None = field(default=None, compare=False)
    """If the run uses a given log, this tells the log's own events and state from the student's."""

    @property
    def node(self) -> NodeId:
        """The node at which the step happened, or "" for a network change."""
        return self.event.node

    @property
    def time_ms(self) -> float | None:
        """The step's time, or None if the run has no clock."""
        return None if self.event.time_us is None else self.event.time_us / 1000

    @property
    def events(self) -> list[Event]:
        """The event and its effects."""
        return [self.event, *self.effects]

    @property
    def sent(self) -> list[Event]:
        """The step's ``send`` events."""
        return [event for event in self.effects if event.kind == "send"]

    @property
    def printed(self) -> list[str]:
        """The handler's output."""
        return [event.data for event in self.effects if event.kind == "print"]

    @property
    def changes(self) -> list[StateChange]:
        """The step's changes to its node's attributes."""
        before, after = self.before, self.after
        if after.attributes is None or (before.attributes is None and before.status == "up"):
            return []
        return differences(before.snapshot, after.snapshot)

    @property
    def storage_changes(self) -> list[StateChange]:
        """The step's changes to its node's storage."""
        before = Snapshot(self.before.storage, self.before.display)
        after = Snapshot(self.after.storage, self.after.display)
        return differences(before, after)

    @property
    def crash(self) -> Event | None:
        """The crash that interrupted the step's handler, if there was one."""
        for event in self.effects:
            if event.kind == "crash":
                return event
        return None

    @property
    def is_restart(self) -> bool:
        """Whether the node boots after a crash. The id of a ``start`` event counts the node's boots."""
        return self.event.kind == "start" and self.event.id > 1

    @property
    def is_fault(self) -> bool:
        """Whether the step is a crash, a restart, a pause, a resumption or a network change."""
        return self.is_restart or self.event.kind in FAULTS or self.crash is not None

    @property
    def is_loss(self) -> bool:
        """Whether a message was lost in this step."""
        return any(event.kind == "drop" for event in self.events)

    # -- without the background of a given log --------------------------------------------------

    @property
    def foreground(self) -> Foreground:
        """The step without a given log's own events.

        Its ``input`` is the step's event, or an "apply" event if the step applies log entries.
        """
        if self.background is None:
            return Foreground(self.event, self.effects, hidden=0)
        return self.background.foreground(self.event, self.effects)

    @property
    def is_protocol(self) -> bool:
        """Whether the step is more than a given log's own work."""
        if self.background and self.background.owns(self.event):
            return bool(self.foreground.effects)
        return True

    def results(self, *, with_background: bool = False) -> StepResults:
        """Return the step's changes and effects, by default without those of a given log."""
        changes = self.changes
        storage_changes = self.storage_changes
        background = self.background
        if background is None or with_background:
            return StepResults(changes, storage_changes, self.effects, hidden_count=0)
        attributes = self.after.snapshot.attributes
        shown_changes = [change for change in changes if not background.owns_path(attributes, change.path)]
        shown_storage_changes = [
            change for change in storage_changes if not background.owns_name(change.path[0])
        ]
        event, effects, hidden_count = self.foreground
        hidden_count += len(changes) - len(shown_changes)
        return StepResults(
            shown_changes, shown_storage_changes, without_repeated_input(event, effects), hidden_count
        )

    # -- as text --------------------------------------------------------------------------------

    def title(self, limit: int | None = None) -> str:
        """Describe the event in one line.

        The event's message is truncated to `limit` characters, or summarized if `limit` is None.
        """
        wording = Wording(message=brief, value=text) if limit is None else _wording(limit)
        title = wording.sentence(self.foreground.input)
        if self.crash:
            title += CRASHES_IN_HANDLER
        drops = (effect for effect in self.effects if effect.kind == "drop")
        lost = dict.fromkeys(f"{type(drop.data).__name__} to {drop.node}" for drop in drops)
        return f"{title} (lost: {', '.join(lost)})" if lost else title

    def describe_effect(self, event: Event, limit: int = 200) -> str:
        """Describe one of the step's effects in a single line."""
        return _wording(limit).numbered_effect(event)

    def details(self, limit: int = 200, *, with_background: bool = False) -> Iterator[str]:
        """Yield one line of text for each of the step's ``results``."""
        results = self.results(with_background=with_background)
        yield from (change.describe(limit) for change in results.changes)
        yield from (f"storage {change.describe(limit)}" for change in results.storage_changes)
        yield from (self.describe_effect(event, limit) for event in results.effects)
        if results.hidden_count:
            yield background_left_out(results.hidden_count)

    @cached_property
    def full_text(self) -> str:
        """The text that ``search`` matches against: the title and all details, unabridged."""
        lines = [self.title(UNLIMITED), *self.details(UNLIMITED, with_background=True)]
        title_hides_event = self.foreground.input is not self.event
        if title_hides_event:
            lines.insert(1, _wording(UNLIMITED).sentence(self.event))
        return "\n".join(lines)

    def __repr__(self) -> str:
        when = "" if self.time_ms is None else f" at {self.time_ms:,.1f} ms"
        return f"step {self.number}{when}: {self.title()}"


def _wording(limit: int) -> Wording:
    formatted = partial(text, limit=limit)
    return Wording(message=formatted, value=formatted)
