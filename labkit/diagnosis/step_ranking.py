"""Choose the steps (handler calls) of a failed run that a report shows, and order them by relevance.

No single clue explains every bug, so steps come from several *sources*: the failing operations, the faults,
the suspicious changes of state, and so on. Each source offers its best steps first, and gets a small quota in
turn. That way, a report that has room for only the top of the ranking still shows several kinds of clue.

The quotas are heuristics. ``python -m grading.authoring.excerpt_quality`` measures the effect of a change.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from labkit.diagnosis.failure_site import FailureSite
from labkit.diagnosis.operation_paths import from_both_ends
from labkit.diagnosis.run_step import RunStep, interleaved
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

    `focus` is the step that the report points to. `suspicion` scores steps as causes of the failure.
    """

    def __init__(self, failure: FailureSite, suspicion: Suspicion, focus: RunStep) -> None:
        self._failure = failure
        self._suspicion = suspicion
        self._focus = focus
        self._snapshots = _restored_snapshots(failure.steps)
        self.ranked: list[RunStep] = []
        # This iterator is shared, so each quota continues where the previous one stopped.
        self._suspicious = suspicion.ranked(self.ranked)

    def add_storm_steps(self, cycle: Sequence[RunStep]) -> None:
        """Explain a message storm: add one round of its `cycle`, then the steps that may have started it."""
        self.ranked.extend(cycle)
        # Leave a place for each of the two other sources.
        self._add(interleaved(map(_changes_about_peer, cycle)), quota=BEFORE_CYCLE_MAX - 2)
        self._add(self._restarts(), quota=1)
        self._add(self._suspicious, quota=len(cycle) + BEFORE_CYCLE_MAX - len(self.ranked))

    def add_failure_steps(self) -> None:
        """Explain any other failure."""
        self._add_best_clues()
        self._add_further_clues()
        self._add_context()

    def _add_best_clues(self) -> None:
        """Add the failure itself, and the best few steps of each source."""
        failure = self._failure
        self._add([self._focus, *failure.conflicting_steps(), *failure.faults.around_last[:2]], quota=4)
        self._add(self._operation_steps(), quota=2)
        self._add(self._varied_moves(), quota=3)
        self._add(self._suspicious, quota=3)
        self._add(self._operation_steps(), quota=1)
        self._add(self._restarts(), quota=1)
        self._add(reversed(self._snapshots), quota=1)
        self._add(self._final_loop(), quota=2)
        if failure.violating_step:
            self._add(_without_silent_boots(failure.violating_step.causes()), quota=3)

    def _add_further_clues(self) -> None:
        """Give the main sources a second turn, and the remaining places to suspicious steps."""
        self._add(self._suspicious, quota=3)
        self._add(self._failure.faults.around_all(), quota=2)
        self._add(self._operation_steps(), quota=2)
        self._add(self._varied_moves(), quota=2)
        self._add(self._final_loop(), quota=4)
        self._add(self._suspicious, quota=EXCERPT_MAX)

    def _add_context(self) -> None:
        """Fill the diagram with the steps that led to the symptom, and add the rest of a very short run."""
        failure = self._failure
        self._add(failure.symptom.causal_past(), quota=DIAGRAM_STEPS - len(self.ranked))
        boot_count = len(failure.run.system.members)
        if len(failure.steps) <= DIAGRAM_STEPS + boot_count:
            self._add(_without_silent_boots(reversed(failure.steps)), quota=DIAGRAM_STEPS)

    def _add(self, steps: Iterable[RunStep], quota: int) -> None:
        """Append up to `quota` more of `steps` to ``ranked``."""
        quota = max(0, min(quota, EXCERPT_MAX - len(self.ranked)))
        for step in islice(filter(self._fits, steps), quota):
            self.ranked.append(step)  # one by one, because a source may look at the steps chosen so far

    def _fits(self, step: RunStep) -> bool:
        """Whether `step` is informative, is new, and leaves the diagram readable."""
        # A background step is internal to a replicated log that the lab supplies.
        if step.is_background and step is not self._focus and step not in self._snapshots:
            return False
        if step.is_tick and not self._needs_tick(step):
            return False
        if step in self.ranked:
            return False
        is_in_diagram = len(self.ranked) < DIAGRAM_STEPS
        return not is_in_diagram or len(_nodes_in([*self.ranked, step])) <= DIAGRAM_NODES_MAX

    def _needs_tick(self, step: RunStep) -> bool:
        """Whether to show a *tick*: a periodic timer that only updates counters."""
        if self._failure.is_unsafe:
            return step in self._failure.conflicting_steps()
        # One tick is enough to show that a stalled node is still running.
        return not any(chosen.is_tick for chosen in self.ranked)

    # -- sources of steps, each with the most relevant step first -------------------------------

    def _operation_steps(self) -> Iterator[RunStep]:
        """Yield the steps that worked on the failing operations, beginning with their last and first."""
        return interleaved(map(from_both_ends, self._failure.operation_paths))

    def _varied_moves(self) -> Iterator[RunStep]:
        """Yield the *moves*: the steps in which a node gains or loses a value that the failure is about.

        Many replicas make the same move, so skip one once SIMILAR_MOVES_MAX chosen steps have its traits.
        """

        def traits(step: RunStep) -> tuple[object, ...]:
            is_server = step.node in self._failure.servers
            loses_messages = bool(step.lost)
            effects_before_crash = step.cut
            return step.trigger, is_server, loses_messages, effects_before_crash

        for move in self._failure.moves.by_relevance(self._failure.faults.at_last):
            chosen_traits = [traits(step) for step in self.ranked]
            if chosen_traits.count(traits(move)) < SIMILAR_MOVES_MAX:
                yield move

    def _final_loop(self) -> Iterable[RunStep]:
        """If the run did not make progress, return what the servers kept doing instead."""
        return () if self._failure.is_unsafe else self._suspicion.final_loop()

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
    senders = {step.input.peer for step in steps if step.input.peer}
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
        changes = differences(step.state_before, step.state)
        changed_paths = {change.path for change in changes if sender in change.path}
        if changed_paths - seen_paths:
            yield step
            if step.event.kind == "deliver" and step.cause:
                yield step.cause
        seen_paths |= changed_paths
        step = step.previous


def _restored_snapshots(steps: Iterable[RunStep]) -> list[RunStep]:
    """Return the steps that saved a snapshot that may be incomplete: a later restart changed the state."""
    latest: dict[str, RunStep] = {}
    restored = []
    for step in steps:
        if step.is_restart and step.node in latest and not step.keeps_state:
            restored.append(latest[step.node])
        if step.snapshot:
            latest[step.node] = step
    return restored
