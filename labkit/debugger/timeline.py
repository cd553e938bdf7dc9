"""All steps of one run or branch, indexed by node and by message."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from dataclasses import InitVar, dataclass, field
from functools import cached_property
from itertools import chain
from typing import Any

from labkit.debugger.stepper import Setup
from labkit.debugger.steps import DebuggerError, NodeState, Step
from labkit.diagnosis.excerpt_steps import timing_notes
from labkit.diagnosis.step_recorder import annotate, linked_steps
from labkit.nodes.background import Background, background_of
from labkit.nodes.facts import Violation
from labkit.nodes.history import History
from labkit.nodes.message import NodeId
from labkit.nodes.trace import HANDLERS, Event, Trace
from labkit.runs.runtime import Ends
from labkit.state.conflicts import Evidence, Moment, evidence_for
from labkit.state.values import MISSING, Path, is_unchanged, lookup

MessageKey = tuple[NodeId | None, int]
"""A message's sender and number. In a real cluster, each sender numbers its own messages."""


@dataclass(eq=False)
class Timeline:
    """A finished sequence of steps. Methods address a step by its index in ``steps``.

    If the run cannot be re-executed, ``setup`` is None and ``note`` gives the reason.
    ``failed_at`` is the index of the step that violated an invariant. It is None if the violation was found
    only at the end of the run.
    """

    nodes: tuple[NodeId, ...]
    steps: list[Step]
    history: History
    setup: Setup | None = None
    violation: Violation | None = None
    failed_at: int | None = None
    note: str = ""
    sends: dict[MessageKey, tuple[int, Event]] = field(init=False, default_factory=dict)
    arrivals: dict[MessageKey, tuple[tuple[int, Event], ...]] = field(init=False, default_factory=dict)
    """The deliveries and losses of each message."""
    prefix: InitVar[Timeline | None] = None
    """A timeline that is a prefix of this one. Its lookup tables are copied instead of being rebuilt."""
    rows: Sequence[int] = ()
    """Where each step begins in the trace of ``violation``, unless that is the original trace."""

    def __post_init__(self, prefix: Timeline | None) -> None:
        if not self.steps:
            raise DebuggerError("this run has no steps yet; advance it first, as in run.run(1_000)")
        self._by_node: dict[NodeId, list[int]] = {id: [] for id in ("", *self.nodes)}
        self._by_number: dict[str, int] = {"0": 0}  # a report calls the boot step 0
        self._cuts: list[tuple[int, frozenset[Ends]]] = list(prefix._cuts) if prefix else []
        first = len(prefix.steps) if prefix else 0
        if prefix:
            self._by_node = {id: list(indexes) for id, indexes in prefix._by_node.items()}
            self._by_number = dict(prefix._by_number)
            self.sends, self.arrivals = dict(prefix.sends), dict(prefix.arrivals)
        self.background: Background | None = _background(prefix, self.steps[first:])
        for index, step in enumerate(self.steps[first:], first):
            step.background = self.background
            self._by_number[str(step.number)] = index
            self._by_node.setdefault(step.node, []).append(index)
            if step.cuts is not None:
                self._cuts.append((index, step.cuts))
            for event in step.events:
                if event.kind == "send":
                    self.sends[event.node, event.id] = index, event
                elif event.kind in ("deliver", "drop"):
                    key = event.peer, event.id
                    self.arrivals[key] = (*self.arrivals.get(key, ()), (index, event))

    @property
    def trace(self) -> Trace:
        """The events of all steps."""
        return Trace(self.nodes, [event for step in self.steps for event in step.events])

    @cached_property
    def servers(self) -> Sequence[NodeId]:
        """The servers. If the system is unknown, these are the nodes that ran and invoked no operation."""
        if self.setup:
            return self.setup.system.node_ids
        clients = {step.node for step in self.steps if step.event.kind == "invoke"}
        return [id for id in self.nodes if id not in clients and self.of_node(id)]

    @cached_property
    def evidence(self) -> Evidence:
        """The values that violate the invariant, and the steps at which they were set."""
        rows = self.rows or [step.row for step in self.steps]
        steps = (
            (step, row) for step, row in zip(self.steps, rows, strict=False) if step.event.kind in HANDLERS
        )
        moments = (Moment(step.number, row, step.node, step.after.snapshot) for step, row in steps)
        return evidence_for(self.violation.marks if self.violation else (), moments)

    def index(self, number: int | str) -> int:
        """Return the index in ``steps`` of the step numbered `number`."""
        found = self._by_number.get(str(number).strip().replace(",", ""))
        if found is None:
            first, last = self.steps[0].number, self.steps[-1].number
            raise DebuggerError(f"there is no step {number!r}; this run has steps {first} to {last}")
        return found

    def index_of_event(self, row: int) -> int:
        """Return the index of the step that contains the event at index `row` of the original trace."""
        return max(0, bisect_right(self.steps, row, key=lambda step: step.row) - 1)

    def cuts(self, index: int) -> frozenset[Ends]:
        """Return the links that are down after step `index`. The set is empty if cuts were not recorded."""
        count = bisect_right(self._cuts, index, key=lambda change: change[0])
        return self._cuts[count - 1][1] if count else frozenset()

    def nodes_near(self, steps: Iterable[Step], limit: int) -> list[NodeId]:
        """Choose the nodes to display for `steps`.

        If the run has at most `limit` nodes, choose them all. Otherwise, choose the nodes involved in
        `steps`. If the run has at most `limit` servers, every server is included.
        """
        servers = self.setup.system.node_ids if self.setup else ()
        wanted = {id for step in steps for event in step.events for id in (event.node, event.peer)}
        wanted.update(servers if len(servers) <= limit else ())
        return [id for id in self.nodes if id in wanted or len(self.nodes) <= limit]

    def notes_on(self, step: Step) -> list[str]:
        """Say whether the entries that a step applies came late, or came twice."""
        return self._entry_notes.get(step.number, [])

    @cached_property
    def _entry_notes(self) -> dict[int | str, list[str]]:
        if not (self.background and self.setup and self.setup.is_timed):
            return {}
        steps = linked_steps(self.trace)
        annotate(steps, self.trace)
        return {step.number: list(timing_notes(step, len(step.applied))) for step in steps if step.applied}

    def of_node(self, node: NodeId) -> list[int]:
        """Return the indexes of the steps that happened at `node`."""
        if node not in self.nodes:
            raise DebuggerError(f"there is no node {node!r}; the nodes are {', '.join(self.nodes)}")
        return self._by_node[node]

    def state(self, node: NodeId, index: int) -> NodeState:
        """Return the state of `node` after the step at `index`."""
        own = self.of_node(node)
        count = bisect_right(own, index)
        return self.steps[own[count - 1]].after if count else NodeState()

    def in_flight(self, index: int) -> list[Event]:
        """Return the ``send`` events of the messages that are in flight after the step at `index`."""
        arrivals = self.arrivals
        return [
            event
            for key, (sent, event) in self.sends.items()
            if sent <= index and (key not in arrivals or arrivals[key][0][0] > index)
        ]

    def changes_of(self, node: NodeId, path: Path, *, storage: bool) -> list[int]:
        """Return the indexes of the steps that changed the value at `path` in attributes or storage."""
        found, last, seen = [], MISSING, None
        for index in self.of_node(node):
            after = self.steps[index].after
            fields = after.storage if storage else after.attributes
            if fields is None or fields is seen:
                continue
            seen, value = fields, lookup(fields, path)
            if not is_unchanged(value, last):
                found.append(index)
            last = value
        return found


def numbered_sends(steps: Iterable[Step]) -> dict[int, Any]:
    """Return the ``send`` events of a simulated run, keyed by message number."""
    return {event.id: event for step in steps for event in step.sent}


def _background(prefix: Timeline | None, new_steps: Sequence[Step]) -> Background | None:
    if prefix and prefix.background:
        return prefix.background
    return background_of(chain.from_iterable(step.events for step in new_steps))
