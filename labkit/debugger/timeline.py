"""All steps of one run, indexed by node and by message, so that the debugger can jump between them.

For example, ``timeline.state("n1", timeline.index(120))`` is n1's state after step 120.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain
from typing import NamedTuple

from labkit.debugger.run_setup import Setup
from labkit.debugger.steps import DebuggerError, NodeState, Step
from labkit.nodes.facts import Violation
from labkit.nodes.history import History
from labkit.nodes.message import NodeId
from labkit.nodes.text.network_change import LinkEnds
from labkit.nodes.trace import HANDLERS, Event, Trace
from labkit.reports.background import Background, background_of
from labkit.reports.recording.given_log import hide_given_log
from labkit.reports.recording.linking import linked_steps, mark_late
from labkit.reports.recording.step_notes import timing_notes
from labkit.support.state.conflicts import ConflictEvidence, LazyMoment, evidence_for
from labkit.support.state.values import MISSING, Path, is_unchanged, lookup

MessageKey = tuple[NodeId | None, int]
"""A message's sender and number. In a real cluster, each sender numbers its own messages."""


class Timeline:
    """A finished sequence of steps. Methods address a step by its index in ``steps``.

    If the run cannot be re-executed, ``setup`` is None and ``note`` gives the reason.
    ``failed_at`` is the index of the step that violated an invariant. It is None if the violation was found
    only at the end of the run.

    `prefix` and `rows` are only for a run that the debugger has re-executed, as after dropping a message:

    - `prefix` is a timeline that `steps` extends. Its lookup tables are reused.
    - `rows` has each step's row in the re-executed run, to which `violation` refers.

    `is_judged` says that a judge or an ``at_rest`` condition has tested the final state, and
    `is_at_rest` that the latter applied.
    """

    def __init__(
        self,
        nodes: tuple[NodeId, ...],
        steps: list[Step],
        history: History,
        setup: Setup | None = None,
        violation: Violation | None = None,
        failed_at: int | None = None,
        note: str = "",
        prefix: Timeline | None = None,
        rows: Sequence[int] = (),
        *,
        is_judged: bool = False,
        is_at_rest: bool = False,
    ) -> None:
        if not steps:
            raise DebuggerError("this run has no steps yet; advance it first, as in run.run(1_000)")
        self.nodes = nodes
        self.steps = steps
        self.history = history
        self.setup = setup
        self.violation = violation
        self.failed_at = failed_at
        self.note = note
        self.rows = rows
        self._is_judged = is_judged
        self.is_at_rest = is_at_rest

        known = prefix._lookup if prefix else StepLookup()
        new_steps = steps[known.count :]
        self._lookup: StepLookup = known.extended(new_steps)
        self.sends = self._lookup.sends
        self.arrivals = self._lookup.arrivals
        """Each message's sending, and its deliveries and losses, by (sender, message number)."""

        self.background: Background | None = _background(prefix, new_steps)
        """If the run uses a replicated log that the lab supplies, this identifies the log's own events."""
        for step in new_steps:  # a step needs it to describe itself without those events
            step.background = self.background

    @property
    def trace(self) -> Trace:
        """The events of all steps, joined into one trace."""
        return Trace(self.nodes, [event for step in self.steps for event in step.events])

    @cached_property
    def checks_invariants(self) -> bool:
        """Whether the run can be re-executed, and has a check's invariants or the nodes' own facts."""
        if self.setup is None:
            return False
        return bool(
            self._is_judged or self.setup.invariant or self.setup.derive or self.trace.of_kind("fact")
        )

    @cached_property
    def servers(self) -> Sequence[NodeId]:
        """The servers. If the system is unknown, these are the nodes that ran and invoked no operation."""
        if self.setup:
            return self.setup.system.node_ids
        clients = {step.node for step in self.steps if step.event.kind == "invoke"}
        return [node for node in self.nodes if node not in clients and self.of_node(node)]

    @cached_property
    def evidence(self) -> ConflictEvidence:
        """The values that violate the invariant, and the steps at which they were set."""
        rows = self.rows or [step.row for step in self.steps]
        handler_steps = (
            (step, row) for step, row in zip(self.steps, rows, strict=False) if step.event.kind in HANDLERS
        )
        moments = (_moment_after(step, row) for step, row in handler_steps)
        offending_values = self.violation.marks if self.violation else ()
        return evidence_for(offending_values, moments)

    def index(self, number: int | str) -> int:
        """Return the index in ``steps`` of the step numbered `number`."""
        index = self._lookup.by_number.get(str(number).strip().replace(",", ""))
        if index is None:
            first = self.steps[0].number
            last = self.steps[-1].number
            raise DebuggerError(f"there is no step {number!r}; this run has steps {first} to {last}")
        return index

    def index_of_event(self, row: int) -> int:
        """Return the index of the step that contains the event at index `row` of the recorded run."""
        return max(0, bisect_right(self.steps, row, key=lambda step: step.row) - 1)

    def cuts(self, index: int) -> frozenset[LinkEnds]:
        """Return the links that are down after step `index`. The set is empty if cuts were not recorded."""
        changes = self._lookup.cut_changes
        count = bisect_right(changes, index, key=lambda change: change.step_index)
        return changes[count - 1].links if count else frozenset()

    def notes_on(self, step: Step) -> list[str]:
        """If the lab supplies a replicated log, say whether the entries in `step` came late or twice."""
        return self._entry_notes.get(step.number, [])

    @cached_property
    def _entry_notes(self) -> dict[int | str, list[str]]:
        """The notes by step number. They come from the failure report's analysis, which uses ``RunStep``."""
        if not (self.background and self.setup and self.setup.is_timed):
            return {}
        run_steps = linked_steps(self.trace)
        mark_late(run_steps)
        if background := background_of(self.trace):
            # Besides hiding the log's events, this lists each step's log entries in ``applied``, and links
            # them to their submissions. The notes need those links, but no node states.
            hide_given_log(run_steps, background)
        return {
            step.number: list(timing_notes(step, limit=len(step.applied)))
            for step in run_steps
            if step.applied
        }

    def of_node(self, node: NodeId) -> list[int]:
        """Return the indexes of the steps that happened at `node`."""
        if node not in self.nodes:
            raise DebuggerError(f"there is no node {node!r}; the nodes are {', '.join(self.nodes)}")
        return self._lookup.by_node.get(node, [])

    def state(self, node: NodeId, index: int) -> NodeState:
        """Return the state of `node` after the step at `index`."""
        indexes = self.of_node(node)
        count = bisect_right(indexes, index)
        return self.steps[indexes[count - 1]].after if count else NodeState()

    def in_flight(self, index: int) -> list[Event]:
        """Return the ``send`` events of the messages that are in flight after the step at `index`."""
        in_flight = []
        for key, send in self.sends.items():
            if send.step_index > index:
                continue
            arrivals = self.arrivals.get(key)
            if not arrivals or arrivals[0].step_index > index:
                in_flight.append(send.event)
        return in_flight

    def changes_of(self, node: NodeId, path: Path, *, storage: bool) -> list[int]:
        """Return the indexes of the steps that changed the value at `path` in attributes or storage."""
        return sorted(self.changes_before(len(self.steps), node, path, storage=storage))

    def changes_before(self, end: int, node: NodeId, path: Path, *, storage: bool) -> Iterator[int]:
        """Like ``changes_of``, but go backwards from before index `end`, and read states only on demand."""
        indexes = self.of_node(node)
        later_index = None
        later_value = MISSING
        for index in reversed(indexes[: bisect_left(indexes, end)]):
            after = self.steps[index].after
            fields = after.storage if storage else after.attributes
            if fields is None:
                continue
            value = lookup(fields, path)
            if later_index is not None and not is_unchanged(later_value, value):
                yield later_index
            later_index, later_value = index, value
        if later_index is not None and later_value is not MISSING:
            yield later_index


def numbered_sends(steps: Iterable[Step]) -> dict[int, Event]:
    """Return the ``send`` events of a simulated run, keyed by message number."""
    return {event.id: event for step in steps for event in step.sent}


def _moment_after(step: Step, row: int) -> LazyMoment:
    return LazyMoment(step.number, row, step.node, lambda: step.after.snapshot)


def _background(prefix: Timeline | None, new_steps: Sequence[Step]) -> Background | None:
    if prefix and prefix.background:
        return prefix.background
    return background_of(chain.from_iterable(step.events for step in new_steps))


class LocatedEvent(NamedTuple):
    """An `event`, and the index of the step that contains it."""

    step_index: int
    event: Event


class _CutsChange(NamedTuple):
    """The `links` that are cut from the step at `step_index` on."""

    step_index: int
    links: frozenset[LinkEnds]


@dataclass
class StepLookup:
    """Lookup tables for the first `count` steps of a run. Every table leads to a step's index."""

    count: int = 0
    by_node: dict[NodeId, list[int]] = field(default_factory=dict)
    by_number: dict[str, int] = field(default_factory=lambda: {"0": 0})
    """By the label that the user sees, such as "120a". A report calls the boot step 0."""
    cut_changes: list[_CutsChange] = field(default_factory=list)
    sends: dict[MessageKey, LocatedEvent] = field(default_factory=dict)
    arrivals: dict[MessageKey, tuple[LocatedEvent, ...]] = field(default_factory=dict)
    """The deliveries and losses of each message."""

    def extended(self, steps: Iterable[Step]) -> StepLookup:
        """Return new tables that also cover these further `steps`."""
        tables = StepLookup(
            count=self.count,
            by_node={node: list(indexes) for node, indexes in self.by_node.items()},
            by_number=dict(self.by_number),
            cut_changes=list(self.cut_changes),
            sends=dict(self.sends),
            arrivals=dict(self.arrivals),
        )
        for step in steps:
            tables._add(step)
        return tables

    def _add(self, step: Step) -> None:
        index = self.count
        self.count += 1
        self.by_number[str(step.number)] = index
        self.by_node.setdefault(step.node, []).append(index)
        if step.cuts is not None:
            self.cut_changes.append(_CutsChange(index, step.cuts))

        for event in step.events:
            if event.kind == "send":
                self.sends[event.node, event.id] = LocatedEvent(index, event)
            elif event.kind in ("deliver", "drop"):
                key = event.peer, event.id
                earlier = self.arrivals.get(key, ())
                self.arrivals[key] = (*earlier, LocatedEvent(index, event))
