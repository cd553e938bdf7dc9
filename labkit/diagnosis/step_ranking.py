"""Choose the steps (handler calls) of a failed run that a report shows, and order them by relevance.

No single clue explains every bug, so steps come from several *sources*: the failing operations, the faults,
the suspicious changes of state, and so on. Each source offers its best steps first, and gets a small quota in
turn. That way, a report that has room for only the top of the ranking still shows several kinds of clue.

The quotas are heuristics. ``python -m grading.authoring.excerpt_quality`` measures the effect of a change.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from labkit.diagnosis.failure_site import FailureSite
from labkit.diagnosis.fault_steps import STEPS_PER_FAULT
from labkit.diagnosis.operation_paths import from_both_ends
from labkit.diagnosis.run_step import RunStep, interleaved
from labkit.diagnosis.step_selection import StepSelection
from labkit.diagnosis.suspicion import Suspicion
from labkit.nodes.counterexample_summary import SHOWN
from labkit.state.diff import differences

EXCERPT_MAX = 25
"""The maximum number of steps that are chosen."""
DIAGRAM_STEPS = SHOWN
"""The report's diagram shows this many of them, from the top of the ranking."""
DIAGRAM_NODES_MAX = 7
"""A diagram with more nodes is unreadable."""
BEFORE_CYCLE_MAX = 6
"""The maximum number of steps that are chosen besides the cycle of a message storm."""
SIMILAR_MOVES_MAX = 3
"""The limit on similar steps in which a node gains or loses a value that the failure is about."""


class StepRanking:
    """Builds the list ``ranked``. ``Excerpt`` calls one of the two ``add_...`` methods, once.

    `headline_step` is the step that the report points to. `suspicion` scores steps as causes of the failure.
    """

    def __init__(self, failure: FailureSite, suspicion: Suspicion, headline_step: RunStep) -> None:
        self._failure = failure
        self._suspicion = suspicion
        self._headline_step = headline_step
        self._suspect_saves = _suspect_snapshot_saves(failure.steps)
        self._selection = StepSelection(suspicion.queue(), capacity=EXCERPT_MAX, accepts=self._fits)

    @property
    def ranked(self) -> list[RunStep]:
        """The steps chosen so far, most relevant first."""
        return self._selection.chosen

    def add_storm_steps(self, cycle: Sequence[RunStep]) -> None:
        """Explain a message storm: add one round of its `cycle`, then the steps that may have started it."""
        self._selection.chosen.extend(cycle)
        # Leave a place for each of the two other sources.
        self._selection.add(interleaved(map(_changes_about_peer, cycle)), quota=BEFORE_CYCLE_MAX - 2)
        self._selection.add(self._restarts(), quota=1)
        self._selection.add_suspicious(quota=len(cycle) + BEFORE_CYCLE_MAX - len(self.ranked))

    def add_failure_steps(self) -> None:
        """Explain any other failure. The steps of an earlier stage rank higher."""
        self._add_failure_itself()
        self._add_likeliest_causes()
        self._add_crash_recovery()
        self._add_lead_up()
        self._add_further_clues()
        self._add_context()

    def _add_failure_itself(self) -> None:
        conflict = self._failure.conflicting_steps()
        last_fault = self._failure.faults.affected_by_last_fault[:STEPS_PER_FAULT]
        self._selection.add([self._headline_step, *conflict, *last_fault], quota=4)

    def _add_likeliest_causes(self) -> None:
        self._selection.add(self._operation_steps(), quota=2)
        self._selection.add(self._value_moves(), quota=3, only_if=self._adds_variety)
        self._selection.add_suspicious(quota=3)
        self._selection.add(self._operation_steps(), quota=1)

    def _add_crash_recovery(self) -> None:
        self._selection.add(self._restarts(), quota=1)
        self._selection.add(reversed(self._suspect_saves), quota=1)

    def _add_lead_up(self) -> None:
        """Add the retries of a stalled run, or the chain of messages that violated an invariant."""
        self._selection.add(self._stalled_retries(), quota=2)
        if violation := self._failure.invariant_violation:
            self._selection.add(_without_silent_boots(violation.causes()), quota=3)

    def _add_further_clues(self) -> None:
        """Give the main sources a second turn, and the remaining places to suspicious steps."""
        self._selection.add_suspicious(quota=3)
        self._selection.add(self._failure.faults.affected_by_any_fault(), quota=2)
        self._selection.add(self._operation_steps(), quota=2)
        self._selection.add(self._value_moves(), quota=2, only_if=self._adds_variety)
        self._selection.add(self._stalled_retries(), quota=4)
        self._selection.add_suspicious(quota=EXCERPT_MAX)

    def _add_context(self) -> None:
        """Fill the diagram with the steps that led to the symptom, and add the rest of a very short run."""
        failure = self._failure
        self._selection.add(failure.last_symptom.causal_past(), quota=DIAGRAM_STEPS - len(self.ranked))
        boot_count = len(failure.run.system.members)
        if len(failure.steps) <= DIAGRAM_STEPS + boot_count:
            self._selection.add(_without_silent_boots(reversed(failure.steps)), quota=DIAGRAM_STEPS)

    def _fits(self, step: RunStep, chosen: Sequence[RunStep]) -> bool:
        """Whether `step` is informative, is new, and leaves the diagram readable."""
        # A background step is internal to a replicated log that the lab supplies.
        if step.is_background and step is not self._headline_step and step not in self._suspect_saves:
            return False
        if step.is_tick and not self._needs_tick(step):
            return False
        if step in chosen:
            return False
        is_in_diagram = len(chosen) < DIAGRAM_STEPS
        return not is_in_diagram or len(_nodes_in([*chosen, step])) <= DIAGRAM_NODES_MAX

    def _needs_tick(self, step: RunStep) -> bool:
        """Whether to show a *tick*: a periodic timer that only updates counters."""
        if self._failure.is_safety_failure:
            return step in self._failure.conflicting_steps()
        # One tick is enough to show that a stalled node is still running.
        return not any(chosen.is_tick for chosen in self.ranked)

    def _adds_variety(self, candidate: RunStep, chosen: Sequence[RunStep]) -> bool:
        """Whether few chosen steps resemble `candidate`. Many replicas gain a value in the same way."""

        def traits(step: RunStep) -> tuple[object, ...]:
            is_server = step.node in self._failure.servers
            loses_messages = bool(step.lost)
            return step.trigger, is_server, loses_messages, step.crash_after_effects

        similar = [step for step in chosen if traits(step) == traits(candidate)]
        return len(similar) < SIMILAR_MOVES_MAX

    # -- sources of steps, each with the most relevant step first -------------------------------

    def _operation_steps(self) -> Iterator[RunStep]:
        """Yield the steps that worked on the failing operations, beginning with their last and first."""
        return interleaved(map(from_both_ends, self._failure.operation_paths))

    def _value_moves(self) -> Iterable[RunStep]:
        """Return the steps in which a node gains or loses a value that the failure is about."""
        return self._failure.moves.by_relevance(self._failure.faults.main_step_of_last_fault)

    def _stalled_retries(self) -> Iterable[RunStep]:
        """If the run did not make progress, return what the servers kept doing instead."""
        return () if self._failure.is_safety_failure else self._suspicion.final_loop()

    def _restarts(self) -> list[RunStep]:
        """Return the restarts of the nodes involved, sorted by their relevance to the chosen steps."""
        last_chosen = max((step.number for step in self.ranked), default=len(self._failure.steps))
        nodes_involved = {step.node for step in self.ranked} | set(self._failure.subjects.nodes)
        nodes_with_losses = {step.node for step in self.ranked if step.lost}

        def distance(restart: RunStep) -> tuple[bool, bool, int]:
            lost_nothing = restart.node not in nodes_with_losses
            is_later = restart.number > last_chosen
            return lost_nothing, is_later, abs(last_chosen - restart.number)

        restarts = [step for step in self._failure.steps if step.is_restart and step.node in nodes_involved]
        return sorted(restarts, key=distance)


def _nodes_in(steps: Sequence[RunStep]) -> set[str]:
    """Return the nodes that a diagram of `steps` shows."""
    senders = {step.visible_event.peer for step in steps if step.visible_event.peer}
    return senders | {step.node for step in steps}


def _without_silent_boots(steps: Iterable[RunStep]) -> Iterator[RunStep]:
    """Skip each node's first boot, unless it sent a message that arrived."""
    return (step for step in steps if not step.is_first_boot or step.deliveries)


def _changes_about_peer(delivery: RunStep) -> Iterator[RunStep]:
    """Yield the steps that last changed what a message's receiver stores about its sender.

    For a message from n2, that may be the last change of ``next_index["n2"]``. If such a step handles a
    message, the step that sent the message follows.
    """
    sender = delivery.event.peer
    seen_paths = set[object]()
    step = delivery.previous
    while step and not step.is_first_boot:
        changes = differences(step.state_before, step.state_after)
        changed_paths = {change.path for change in changes if sender in change.path}
        if changed_paths - seen_paths:
            yield step
            if step.event.kind == "deliver" and step.cause:
                yield step.cause
        seen_paths |= changed_paths
        step = step.previous


def _suspect_snapshot_saves(steps: Iterable[RunStep]) -> list[RunStep]:
    """Return the steps that saved a snapshot that may be incomplete: a later restart changed the state."""
    latest_save: dict[str, RunStep] = {}
    suspect_saves = []
    for step in steps:
        if step.is_restart and step.node in latest_save and not step.keeps_state:
            suspect_saves.append(latest_save[step.node])
        if step.snapshot_save:
            latest_save[step.node] = step
    return suspect_saves
