"""The debugger's cursor: navigate and search a recorded run, and inspect node state at any step."""

import re
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from typing import Any, Self

from labkit.debugger.steps import DebuggerError, Step
from labkit.debugger.timeline import Timeline
from labkit.nodes.capture.node_state import RULES
from labkit.nodes.facts import Violation
from labkit.nodes.history import History
from labkit.nodes.message import NodeId
from labkit.nodes.trace import Event, Trace
from labkit.support.state.replica_rows import Replica
from labkit.support.state.tables import ValueOrigin
from labkit.support.state.text import text
from labkit.support.state.values import snapshot

Number = int | str
"""A step's number, such as 120, or "120a" for a fault between steps 120 and 121."""

MAX_LISTED = 40
TARGET_PROPERTIES = {"fault": "is_fault", "loss": "is_loss", "print": "printed", "protocol": "is_protocol"}
"""For each target of ``forward``, the property of ``Step`` that is true where the cursor stops."""
TARGET_NAMES = {"loss": "lost message", "protocol": "step of your protocol"}


class Lines[T](list[T]):
    """A list that displays one item per line."""

    def __repr__(self) -> str:
        lines = [repr(item) for item in self[:MAX_LISTED]]
        more = [f"… and {len(self) - MAX_LISTED:,} more"] if len(self) > MAX_LISTED else []
        return "\n".join(lines + more) or "(none)"


class Cursor:
    """A position in a run. It shows node state after the current step. Navigation methods return `self`."""

    def __init__(self, timeline: Timeline, position: int) -> None:
        self.timeline = timeline
        self.position = position

    # -- the whole run --------------------------------------------------------------------------

    @property
    def steps(self) -> Lines[Step]:
        """All steps of this run or branch."""
        return Lines(self.timeline.steps)

    @property
    def trace(self) -> Trace:
        """The trace of all events in this run or branch."""
        return self.timeline.trace

    @property
    def history(self) -> History:
        """The clients' operations."""
        return self.timeline.history

    @property
    def violation(self) -> Violation | None:
        """The invariant violation in this run or branch, or None if there is none."""
        return self.timeline.violation

    @property
    def origins(self) -> Lines[ValueOrigin]:
        """The steps at which the values that violate the invariant were set. ``goto`` takes each of them."""
        return Lines(self.timeline.evidence.origins)

    @property
    def faults(self) -> Lines[Step]:
        """The steps that are faults: crashes, restarts, pauses and network changes."""
        return Lines(step for step in self.timeline.steps if step.is_fault)

    @property
    def prints(self) -> list[tuple[Number, NodeId, str]]:
        """All lines that handlers printed, as (step number, node, text) tuples."""
        return [(step.number, step.node, line) for step in self.timeline.steps for line in step.printed]

    def print_steps(self, node: NodeId | None = None) -> None:
        """Print every step with its changes and effects, or only the steps of `node`."""
        timeline = self.timeline
        if node is not None and node not in timeline.nodes:
            raise DebuggerError(f"this run has no node {node!r}; it has {', '.join(timeline.nodes)}")
        for step in timeline.steps:
            if node in (None, step.node):
                print(repr(step), *timeline.notes_on(step), *step.details(), sep="\n    ")

    def search(self, query: object) -> Lines[Step]:
        """The steps whose message, changes, effects or output contain `query`, ignoring case.

        A number does not match part of a longer number: ``search(19)`` does not find 119.
        """
        return Lines(self.timeline.steps[index] for index in self.matches(query))

    def matches(self, query: object) -> list[int]:
        """The indexes of the steps that ``search`` finds."""
        pattern = search_pattern(query)
        return [index for index, step in enumerate(self.timeline.steps) if pattern.search(step.full_text)]

    def changes(self, node: NodeId, field: str, *keys: Any, storage: bool = False) -> Lines[Step]:
        """Return the steps that changed attribute `field` of `node`, or the nested entry at `keys`."""
        return Lines(self.timeline.steps[index] for index in self._changes(node, (field, *keys), storage))

    # -- one step -------------------------------------------------------------------------------

    @property
    def step(self) -> Step:
        """The current step."""
        return self.timeline.steps[self.position]

    def state(self, node: NodeId, step: Number | Step | None = None) -> dict[str, Any]:
        """Return a copy of the attributes of `node` after `step` (by default, the current step).

        The result is empty if the node is down or has not started.
        """
        state = self.timeline.state(node, self._index(step))
        if state.status in ("down", "not started"):
            return {}
        if state.attributes is None:
            raise DebuggerError(f"The attributes of {node} are unknown. {self.timeline.note}")
        return dict(snapshot(state.attributes, rules=RULES))

    def storage(self, node: NodeId, step: Number | Step | None = None) -> dict[str, Any]:
        """Return a copy of the storage of `node` after `step` (by default, the current step)."""
        return dict(self.timeline.state(node, self._index(step)).storage)

    def replicas(self) -> dict[NodeId, Replica]:
        """Return the servers' state after the current step, for ``compare_replicas``."""
        replicas = {}
        for server in self.timeline.servers:
            state = self.timeline.state(server, self.position)
            before = self.step.before.snapshot if server == self.step.node else None
            replicas[server] = Replica.of(state.snapshot, state.storage, state.status, before)
        return replicas

    @property
    def in_flight(self) -> list[Event]:
        """The ``send`` events of the messages that are in flight after the current step."""
        return self.timeline.in_flight(self.position)

    # -- moving ---------------------------------------------------------------------------------

    def goto(self, step: Number | Step | ValueOrigin) -> Self:
        """Go to `step`, which is a step number, or an item of ``steps``, ``search`` or ``origins``."""
        self.position = self.timeline.index(_number(step))
        return self

    def forward(self, to: str = "step") -> Self:
        """Go to the next "step", "fault", "loss" or "print", or to the next step of a node such as "n1"."""
        return self.move(self.stops(to), direction=1, name=self.name_of(to))

    def back(self, to: str = "step") -> Self:
        """Go to the previous step that matches `to`, which takes the same values as in ``forward``."""
        return self.move(self.stops(to), direction=-1, name=self.name_of(to))

    def move(self, stops: Sequence[int], direction: int, name: str) -> Self:
        """Go to the next (`direction` > 0) or previous step among `stops`, a sorted list of step indexes.

        Raise DebuggerError if there is no such step. `name` describes the target in the error message.
        """
        if direction > 0:
            stop_index = bisect_right(stops, self.position)
        else:
            stop_index = bisect_left(stops, self.position) - 1
        if not 0 <= stop_index < len(stops):
            side = "after" if direction > 0 else "before"
            raise DebuggerError(f"there is no {name} {side} step {self.step.number}")
        self.position = stops[stop_index]
        return self

    def to_send(self) -> Self:
        """Go from the delivery or loss of a message to the step that sent it."""
        event = self.step.event
        if event.kind not in ("deliver", "drop"):
            raise DebuggerError(f"step {self.step.number} is not the delivery or loss of a message")
        if (event.peer, event.id) not in self.timeline.sends:
            raise DebuggerError("no recorded step sent this message")
        self.position = self.timeline.sends[event.peer, event.id].step_index
        return self

    def to_delivery(self, message: int) -> Self:
        """Go to the step that delivers or loses a message.

        `message` is the id of a message that was sent in the current step.
        """
        if all(sent.id != message for sent in self.step.sent):
            raise DebuggerError(f"step {self.step.number} did not send message #{message}")
        arrivals = self.timeline.arrivals.get((self.step.node, message))
        if not arrivals:
            raise DebuggerError(f"message #{message} is still in flight when the run ends")
        deliveries = (arrival for arrival in arrivals if arrival.event.kind == "deliver")
        self.position = next(deliveries, arrivals[0]).step_index
        return self

    def last_change(self, node: NodeId, field: str, *keys: Any, storage: bool = False) -> Self:
        """Go back to the last step that changed attribute `field` of `node`, or its entry at `keys`.

        ``last_change("n1", "votes", "n2")`` tracks ``self.votes["n2"]``. With `storage`, `field` names a
        value in the node's storage instead. Repeat the call to go further back.
        """
        subscripts = "".join(f"[{text(key)}]" for key in keys)
        name = f"change of {node}'s {field}{subscripts}"
        path = (field, *keys)
        latest = next(self.timeline.changes_before(self.position, node, path, storage=storage), None)
        stops = self._changes(node, path, storage) if latest is None else [latest]
        return self.move(stops, direction=-1, name=name)

    def _changes(self, node: NodeId, path: tuple[Any, ...], storage: bool) -> list[int]:
        """Return the indexes of the steps that changed the value at `path`. Raise if its field is unknown."""
        indexes = self.timeline.changes_of(node, path, storage=storage)
        if indexes or self.timeline.changes_of(node, path[:1], storage=storage):
            return indexes

        if storage:
            kind = "saved value"
            fields = list(self.storage(node))
        else:
            kind = "attribute"
            # Read the attributes from the timeline, because self.state() is empty for a crashed node.
            fields = list(self.timeline.state(node, self.position).attributes or self.state(node))
        names = ", ".join(fields) or "none"
        raise DebuggerError(f"{node} has no {kind} {path[0]!r}; it has {names}")

    def _index(self, step: Number | Step | None) -> int:
        return self.position if step is None else self.timeline.index(_number(step))

    def name_of(self, to: str) -> str:
        """Describe the target of ``forward(to)`` for an error message, as in "lost message"."""
        if to in self.timeline.nodes:
            return f"step of {to}"
        return TARGET_NAMES.get(to, to)

    def stops(self, to: str) -> Sequence[int]:
        """The indexes of the steps that ``forward(to)`` stops at."""
        steps = self.timeline.steps
        if to in self.timeline.nodes:
            return self.timeline.of_node(to)
        if to == "step":
            return range(len(steps))
        if to not in TARGET_PROPERTIES:
            nodes = ", ".join(self.timeline.nodes)
            raise DebuggerError(
                f'cannot move to {to!r}; use "step", "fault", "loss", "print" or one of {nodes}'
            )
        return [index for index, step in enumerate(steps) if getattr(step, TARGET_PROPERTIES[to])]


def _number(step: Number | Step | ValueOrigin) -> Number:
    if isinstance(step, ValueOrigin):
        return step.step
    return step.number if isinstance(step, Step) else step


def search_pattern(query: object) -> re.Pattern[str]:
    """Compile a search query. Numbers do not match inside longer numbers or message ids such as #19."""
    wanted = query if isinstance(query, str) else text(query, limit=1_000)
    if not wanted.strip():
        raise DebuggerError("the search text is empty")
    # "19" matches in "term=19" and "is 19.", but not in "119", "n19", "#19", "0.19", "190" or "19.5".
    start = r"(?<![\w#])(?<!\d\.)" if wanted[0].isdigit() else ""
    end = r"(?!\.?\d)" if wanted[-1].isdigit() else ""
    return re.compile(start + re.escape(wanted) + end, re.IGNORECASE)
