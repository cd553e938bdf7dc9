"""Counterexample minimization: delete steps from a schedule as long as it violates the same invariant.

This is delta debugging (Zeller & Hildebrandt 2002) on untimed schedules. It deletes chunks from the end
backwards, from halves down to single steps. If a step's message no longer exists, a replay delivers another
message of the same type (see ``world``). Requiring equal messages would prevent most deletions: removing one
election changes the term in every later message. The result is short, but not necessarily the shortest.

Shrinking adds no fault. Crashes can only be deleted, and a message may be duplicated only if the original run
duplicated a message of the same type on the same link. If the original run was timed and lost no message, the
result must not leave a message undelivered for longer than its link's maximum delay.

A *schedule* is a list of steps: deliveries, timeouts, client invocations and restarts. ``annotated_replay``
describes the steps of the result for the report.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from labkit.nodes.counterexample import Counterexample, FormattedStep, Step
from labkit.nodes.facts import Violation
from labkit.nodes.garbage_collection import without_collection
from labkit.nodes.handle import origin
from labkit.nodes.trace import DATA, KIND, NODE, PEER
from labkit.runs.annotated_replay import AnnotatedReplay, annotated_replay
from labkit.runs.duplicates import duplicates_of
from labkit.runs.explorer import Experiment
from labkit.runs.timing_feasibility import fits

REPLAYS_MAX = 3_000
STEPS_MAX = 5_000
"""The maximum number of steps to shrink. Longer schedules, usually from endless runs, would take hours."""
TIMED_MAX = 400
TIMED_RESULT_MAX = 60
"""The maximum numbers of steps in the input and in the result of a second shrinking attempt.

If the first result violates the original run's timing bounds, a second attempt shrinks within those bounds.
"""
TAIL = 15
"""The number of steps to show if a run cannot be shrunk."""
FIRST_BATCH_SIZE = 4
"""The number of client operations that shrinking first tries to delete at once."""


@dataclass(frozen=True)
class _Goal:
    """The test that a candidate schedule must pass: it violates `rule`, with the same exception `cause`.

    A failure caused by reading the clock in an untimed replay does not count.
    """

    experiment: Experiment
    rule: str
    cause: str | None

    @without_collection()  # garbage collection is wasted here: the replay's objects are freed on return
    def attempt(self, schedule: Sequence[Step]) -> list[Step] | None:
        """Replay `schedule`. Return the steps taken if the failure is reproduced, otherwise None."""
        world, taken, violation = self.experiment.replay(schedule)
        if violation is None or violation.rule != self.rule or violation.reads_clock:
            return None
        if self.cause not in (None, origin(violation.what)):
            return None
        pace = self.experiment.pace
        return taken if pace is None or fits(world.trace, pace) else None


def shrink(
    experiment: Experiment, schedule: Sequence[Step], rule: str, cause: str | None = None
) -> list[Step] | None:
    """Return the shortest schedule found that still violates `rule`.

    Return None if `schedule` has more than STEPS_MAX steps, if the failure depends on timing and does not
    reproduce untimed, or if no short schedule satisfies the timing bounds in ``experiment.pace``. If `cause`
    is given, the failure must also be the same exception at the same line, as formatted by ``origin``.
    """
    if len(schedule) > STEPS_MAX:
        return None
    experiment = _limited_to_duplicates_of(experiment, schedule)

    untimed = _Goal(replace(experiment, pace=None), rule, cause)
    best = untimed.attempt(schedule)
    if best is None:
        return None
    best = _without_cuts(untimed, _shortest(untimed, best))

    # If the result is impossible under the original run's timing, start again within those bounds.
    timed = _Goal(experiment, rule, cause)
    if experiment.pace and timed.attempt(best) is None:
        if len(schedule) > TIMED_MAX:
            return None
        best = _shortest(timed, list(schedule))
        if not 0 < len(best) <= TIMED_RESULT_MAX:
            return None
    return _in_causal_order(timed, best)


def _limited_to_duplicates_of(experiment: Experiment, schedule: Sequence[Step]) -> Experiment:
    """Return `experiment`, allowing only the duplicate deliveries in `schedule`. Keep any existing limit."""
    if experiment.duplicates is not None or len(schedule) > STEPS_MAX:
        return experiment
    world, _, _ = experiment.replay(schedule)
    return replace(experiment, duplicates=duplicates_of(world.trace))


def _shortest(goal: _Goal, best: list[Step]) -> list[Step]:
    """Delete client operations, then ever smaller chunks of steps, within about REPLAYS_MAX replays."""
    best = _without_operations(goal, best)
    replays = 0
    size = max(1, len(best) // 2)
    needed: set[tuple[int, int]] = set()
    while replays < REPLAYS_MAX:
        shorter, used = _one_pass(goal, best, size, needed)
        replays += used
        if len(shorter) == len(best) and size == 1:
            break
        best = shorter
        size = max(1, min(size // 2, len(shorter) // 2))
    return best


def _one_pass(
    goal: _Goal, best: list[Step], size: int, needed: set[tuple[int, int]]
) -> tuple[list[Step], int]:
    """Try deleting each chunk of `size` steps, last first. Return the result and the number of attempts.

    `needed` records the (start, end) of each chunk that cannot be deleted, so that it is not tried again.
    """
    end = len(best)
    replays = 0
    while end > 0:
        start = max(0, end - size)
        shorter = None if (start, end) in needed else goal.attempt(best[:start] + best[end:])
        needed.add((start, end))
        replays += 1
        if shorter is not None and len(shorter) < len(best):
            best = shorter
            start = min(start, len(shorter))
            needed.clear()
        end = start
    return best, replays


def _without_operations(goal: _Goal, best: list[Step]) -> list[Step]:
    """Delete unneeded client operations, and with them the steps that they cause.

    Work backwards in batches that double after a success and halve after a failure. This leaves the same
    operations as deleting them one by one.
    """
    end = len(_invocation_indexes(best))
    size = FIRST_BATCH_SIZE
    while end > 0:
        batch = set(_invocation_indexes(best)[max(0, end - size) : end])
        candidate = [step for index, step in enumerate(best) if index not in batch]
        shorter = goal.attempt(candidate)
        if shorter is not None:
            best = shorter
            end -= size
            size *= 2
        elif size > 1:
            size //= 2
        else:
            end -= 1
    return best


def _invocation_indexes(schedule: list[Step]) -> list[int]:
    return [index for index, step in enumerate(schedule) if step.kind == "invoke"]


def _without_cuts(goal: _Goal, best: list[Step]) -> list[Step]:
    """Remove each mid-handler crash (a *cut*) if the failure still occurs without that crash."""
    for index, step in enumerate(best):
        if step.cut is not None:
            candidate = [*best[:index], replace(step, cut=None), *best[index + 1 :]]
            taken = goal.attempt(candidate)
            if taken is not None and len(taken) == len(best):
                best = taken
    return best


def _in_causal_order(goal: _Goal, best: list[Step]) -> list[Step]:
    """Reorder the steps for readability, so that the last step's causal past comes as late as possible.

    Keep the original order if the new one does not reproduce the failure.
    """
    causes = _causes(goal.experiment, best)
    order: list[int] = []

    def visit(index: int) -> None:
        if index not in order:
            for cause in causes[index]:
                visit(cause)
            order.append(index)

    past_of_failure = _causal_past(causes, len(best) - 1)
    for index in range(len(best)):
        if index not in past_of_failure:
            visit(index)
    for index in sorted(past_of_failure):
        visit(index)
    ordered = [best[index] for index in order]
    return ordered if goal.attempt(ordered) == ordered else best


def _causes(experiment: Experiment, schedule: list[Step]) -> list[list[int]]:
    """List each step's happens-before predecessors: the node's previous step and the sending step."""
    world = experiment.world()
    latest_step: dict[str, int] = {}
    sending_step: dict[tuple[str, str, object], int] = {}
    predecessors: list[list[int]] = []
    for index, step in enumerate(schedule):
        first_row = len(world.trace)
        causes = {latest_step.get(step.node), sending_step.get((step.source or "", step.node, step.data))}
        predecessors.append(sorted(cause for cause in causes if cause is not None))

        world.perform(step)
        latest_step[step.node] = index
        for row in world.trace.rows[first_row:]:
            if row[KIND] == "send":
                sending_step.setdefault((row[NODE], row[PEER], row[DATA]), index)
    world.close()
    return predecessors


def _causal_past(causes: list[list[int]], index: int) -> set[int]:
    """Return the step at `index` and all steps that happen before it, as indexes."""
    past: set[int] = set()
    pending = [index] if index >= 0 else []
    while pending:
        current = pending.pop()
        if current not in past:
            past.add(current)
            pending += causes[current]
    return past


def replay_steps(
    experiment: Experiment, schedule: Sequence[Step]
) -> tuple[list[FormattedStep], Violation | None]:
    """Replay `schedule`, and annotate each step with its state changes, messages and output."""
    replay = annotated_replay(experiment, schedule)
    return replay.steps, replay.violation


def counterexample(
    experiment: Experiment, schedule: Sequence[Step], violation: Violation, *, check: str, seed: object
) -> Counterexample:
    """Shrink and annotate `schedule`, and return it as a ``Counterexample``.

    If it cannot be shrunk, keep only an excerpt of TAIL steps. ``setup["kind"]`` is then "run", which means
    that only the whole run can be replayed.
    """
    experiment = _limited_to_duplicates_of(experiment, schedule)
    shrunk = shrink(experiment, schedule, violation.rule, origin(violation.what))
    if shrunk is None:
        excerpt = [FormattedStep(step) for step in schedule[-TAIL:]]
        replay = AnnotatedReplay(excerpt, violation=None, replicas=None)
    else:
        replay = annotated_replay(experiment, shrunk)

    return Counterexample(
        check=check,
        rule=violation.rule,
        what=(replay.violation or violation).what,
        steps=tuple(replay.steps),
        events=len(schedule),
        seed=str(seed),
        setup=_setup(experiment, is_shrunk=shrunk is not None),
        replicas=replay.replicas,
    )


def _setup(experiment: Experiment, *, is_shrunk: bool) -> dict[str, Any]:
    """Encode what a replay of the counterexample needs to know about the experiment, as JSON values."""
    setup = dict(experiment.system.encoded())
    setup["kind"] = "schedule" if is_shrunk else "run"
    if experiment.pace:
        setup["pace"] = list(experiment.pace)
    if is_shrunk:
        setup["duplicates"] = [list(row) for row in experiment.duplicates or ()]
    return setup


# Released names.
retell = replay_steps
