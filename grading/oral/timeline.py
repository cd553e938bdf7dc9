"""Locate the steps (handler calls) of a failed run that an explanation for an examiner must mention.

``story`` builds a timeline for a student's program with one small change. With a removed save, it could be::

    step 12  n1 skips the save, with no ill effect     first_affected
    step 40  n1 skips the save of x=1                  decisive: it causes the failure
    step 75  n1 restarts
    step 90  n1 becomes the leader without x=1         violating: it violates an invariant
    step 99  c1 reads x, and gets nothing              witness: a client sees the *harm*

Some projects run on a *given log*, a replicated log that the lab provides: a node submits an *entry* in one
step, and each replica applies it in a later one.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from functools import cached_property

from grading.oral.cause import DecisiveStep
from grading.oral.harm import NO_PROGRESS
from grading.oral.results import has_states
from grading.oral.runs import HandlerCall, Observation
from grading.oral.wording import SheetWording
from labkit.diagnosis.run_step import Applied, RunStep
from labkit.diagnosis.step_recorder import Watched, steps_of
from labkit.nodes.facts import Violation
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.trace import ENDS, events_of

ENTRIES_MAX = 3
"""How many of its log entries the decisive step names."""
UNFINISHED_STEPS = 10
"""This many steps at the end of a run are too late for their consequences to be seen."""


class FailureTimeline:
    """The steps of a failed run. `violation` is the first one that the check saw in the same run."""

    def __init__(self, cause: DecisiveStep, violation: Violation | None) -> None:
        self.cause = cause
        self.harm = cause.run.harm
        self.simulation = cause.run.simulation
        """None for a test of one node."""
        self.background = cause.run.background()
        """Identifies a given log's internal messages and timers, if there is such a log."""
        self.wording = SheetWording(written=self.harm.value if self.harm else "")

        self.steps = _steps_of(cause.run)
        self.decisive = self.steps[cause.place]
        self.first_affected = self.steps[cause.first_place]
        self.invariant_violation = self._step_at(violation.at) if violation and violation.at else None
        self.witness = self._end_of(self.harm.witness) if self.harm else None

    @property
    def last(self) -> RunStep:
        """The step with which the explanation ends."""
        if self.witness:
            return self.witness
        if self.invariant_violation and not self.harm:
            return self.invariant_violation
        return self.steps[-1]

    @property
    def after_decisive(self) -> list[RunStep]:
        """The steps that follow the decisive one, up to and including ``last``."""
        return self.steps[self.cause.place + 1 : self.last.number]

    @cached_property
    def servers(self) -> Sequence[NodeId]:
        """The nodes that are not clients."""
        return self.simulation.system.node_ids if self.simulation else (self.decisive.node,)

    @property
    def unsaved(self) -> list[str]:
        """The names of the values that only the unchanged code saves in the decisive step."""
        return self.cause.contrast["unsaved"]

    @property
    def is_stalled(self) -> bool:
        """Whether the harm is that a client never gets a result."""
        return self.harm is not None and self.harm.kind == NO_PROGRESS

    @cached_property
    def outline(self) -> list[RunStep]:
        """The decisive step, then the steps that show the failure, the affected write, and a restart."""
        outline = [self.decisive]
        outline += _replying_step(self.witness)
        if self.invariant_violation and self.invariant_violation.number <= self.last.number:
            outline.append(self.invariant_violation)
        if self.harm:
            outline += _replying_step(self._end_of(self.harm.write))
        if self.unsaved:  # a missing save shows only after a restart
            restarts = [step for step in self.later_steps_of_node() if step.is_restart]
            outline += restarts[:1]
        outline += self.stalled_attempts()[:2]
        if not self.harm and not self.invariant_violation:
            outline.append(self.last)
        return outline

    @cached_property
    def outline_nodes(self) -> set[NodeId]:
        """The nodes that take the outline's steps."""
        return {step.node for step in self.outline}

    def later_steps_of_node(self) -> list[RunStep]:
        """Return the steps that the decisive step's node takes after it, up to the failure."""
        return [step for step in self.after_decisive if step.node == self.decisive.node]

    def steps_before(self, step: RunStep) -> list[RunStep]:
        """Return all nodes' steps before `step`."""
        return self.steps[: step.number - 1]  # step numbers start at 1

    def entries_of(self, step: RunStep) -> list[Applied]:
        """Return a step's log entries or, for the decisive step, a few that the changed code received."""
        if step is not self.decisive:
            return step.applied
        indexes = [index for index in self.cause.entries if index < len(step.applied)]
        # Prefer the entries that contain the affected write.
        indexes.sort(key=lambda index: not self.wording.occurrences_in(step.applied[index].entry))
        return [step.applied[index] for index in sorted(indexes[:ENTRIES_MAX])]

    def stalled_attempts(self) -> list[RunStep]:
        """In a stall, return the last reactions to the stuck client's messages, and the steps that follow.

        The client keeps retrying, so one example of each kind of reaction, from late in the run, is enough.
        """
        if self.harm is None or not self.is_stalled:
            return []
        client = self.harm.witness.client if self.harm.witness else ""
        last_quarter = self.steps[len(self.steps) * 3 // 4 : -UNFINISHED_STEPS]
        latest_by_kind = {_kind_of_reaction(step): step for step in last_quarter if step.event.peer == client}

        def is_uneventful(step: RunStep) -> bool:
            """Whether a step changes no state and loses no message."""
            return not changed_attributes(step) and not step.lost

        reactions = sorted(latest_by_kind.values(), key=is_uneventful)
        attempts = [application_of(step) for step in reactions]
        following = [step for step in descendants(attempts[:1]) if step.node in self.servers]
        return attempts + following[:2]

    def _step_at(self, trace_row: int) -> RunStep:
        """Return the step that contains the event at this index of the trace."""
        index = bisect_right(self.steps, trace_row, key=lambda step: step.row) - 1
        return self.steps[max(0, index)]

    def _end_of(self, operation: Operation | None) -> RunStep | None:
        """Return the client's step in which an operation ends."""
        if operation is None:
            return None
        for step in self.steps:
            if any(effect.kind in ENDS and effect.id == operation.id for effect in step.effects):
                return step
        return None


def changed_attributes(step: RunStep) -> frozenset[str]:
    """Return the attributes that a step changes, if the states before and after it were recorded."""
    return step.changed if has_states(step) else frozenset()


def application_of(step: RunStep) -> RunStep:
    """If a step only submits an entry to a given log, return the step that applies it; else the step."""
    effect_kinds = {effect.kind for effect in step.effects}
    only_submits = effect_kinds == {"submit"} and not changed_attributes(step)
    return step.deliveries[0] if only_submits and step.deliveries else step


def descendants(steps: Sequence[RunStep], depth: int = 3) -> Iterator[RunStep]:
    """Yield the steps that the messages of `steps` lead to within `depth` hops, breadth first."""
    for _ in range(depth):
        steps = [delivery for step in steps for delivery in step.deliveries]
        yield from steps


def _kind_of_reaction(step: RunStep) -> tuple[type, ...]:
    """Classify a step by the types of its input and of its effects."""
    effect_types = [type(effect.data) for effect in step.effects]
    return type(step.event.data), *effect_types


def _replying_step(end: RunStep | None) -> list[RunStep]:
    """Return the server's step, if any, that sent the reply with which an operation ended."""
    return [end.cause] if end and end.cause else []


def _steps_of(run: Observation) -> list[RunStep]:
    if run.simulation is None:
        return _steps_without_trace(run.calls)
    # ``steps_of`` expects the recorder that watched the run. Fill one with the calls recorded here.
    watched = Watched(run.simulation.program, with_states=True)
    watched.calls = [(call.effects, call.state) for call in run.calls]
    return steps_of(run.simulation.trace, watched)


def _steps_without_trace(calls: Sequence[HandlerCall]) -> list[RunStep]:
    """Build the steps of a test of one node, which has no trace."""
    steps = []
    latest: dict[NodeId, RunStep] = {}
    for index, call in enumerate(calls):
        node = call.event.node
        step = RunStep(
            number=index + 1,
            row=index,
            event=call.event,
            requested_effects=call.effects,
            state_after=call.state,
            previous=latest.get(node),
        )
        step.effects = events_of(call.effects, node)
        steps.append(step)
        latest[node] = step
    return steps
