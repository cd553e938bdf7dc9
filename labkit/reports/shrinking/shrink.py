"""Turn a long failing run into a short counterexample. The checks in ``testing`` call ``counterexample``.

If a run ends with two leaders, for example, the result keeps the timeouts and votes that elected them, and
loses the unrelated heartbeats. Each candidate is replayed, and is accepted if it violates the same invariant.

If a step's message no longer exists, a replay delivers another message of the same type. Requiring equal
messages would prevent most deletions: removing one election changes the term in every later message.

The result must not blame a fault that the original run did not have:

- Crashes can only be deleted.
- A message may be duplicated only if the original run duplicated one of the same type on the same link.
- If the original run had a clock, the result must be possible within that run's ranges of message delays and
  timeouts (``Experiment.pace``). If that run lost no message, none may be overdue at the end.

Finally, the steps are reordered, so that those that lead to the failure are read together. Suppose that n1
times out and sends a request, then n3 times out, and then n2 fails on the request. n3's timeout moves to the
front, which puts the request next to its delivery.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from math import inf
from typing import Any

from labkit.nodes.facts import Violation
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.inspection.tracebacks import origin
from labkit.nodes.trace import DATA, KIND, NODE, PEER
from labkit.reports.counterexample import Counterexample
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.shrinking.delta_debugging import ReplayBudget, delete_crashes_in_handlers, delete_steps
from labkit.runs.model_checker.lasso import LIVELOCK, LassoExperiment
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.schedules.timing_feasibility import fits
from labkit.runs.schedules.world import duplicates_of
from labkit.support.interpreter.garbage_collection import gc_disabled

STEPS_MAX = 5_000
"""The maximum number of steps to shrink. Longer schedules, usually from endless runs, would take hours."""
TIMED_STEPS_MAX = 400
"""The maximum number of steps to shrink if the timing of every candidate must be checked, which is slow."""
TIMED_RESULT_MAX = 60
"""A result of that slower shrinking is discarded if it has more steps than this."""
TAIL = 15
"""If a run cannot be shrunk, its counterexample shows this many of its last steps."""


def shrink(
    experiment: Experiment,
    schedule: Sequence[ScheduleStep],
    rule: str,
    cause: str | None = None,
    *,
    replayed_max: float = inf,
    needs_time: bool = False,
) -> list[ScheduleStep] | None:
    """Return the shortest schedule found that still violates `rule`.

    `rule` is the name of an invariant. If a handler raised an exception, `cause` can require the same one, as
    in "KeyError in raft.py, line 12" (the format of ``origin``). The search stops early once its candidates
    add up to `replayed_max` steps. `needs_time` says that the failure is a node's use of the time in a run
    without a clock.

    Return None if `schedule` has more than STEPS_MAX steps, if the failure does not occur without a clock, or
    if no short schedule satisfies the timing bounds in ``experiment.pace``.
    """
    if len(schedule) > STEPS_MAX:
        return None
    experiment = _limited_to_duplicates_of(experiment, schedule)

    reproduce = partial(_reproduce, experiment, rule, cause, needs_time)
    reproduce_ignoring_timing = partial(_reproduce, replace(experiment, pace=None), rule, cause, needs_time)

    shortest = reproduce_ignoring_timing(schedule)
    if shortest is None:
        return None
    budget = ReplayBudget(replayed_max)
    shortest = delete_steps(budget.limited(reproduce_ignoring_timing), shortest)
    shortest = delete_crashes_in_handlers(budget.limited(reproduce_ignoring_timing), shortest)
    if budget.is_spent and experiment.pace and len(shortest) > TIMED_RESULT_MAX:
        return None  # an excerpt of the timed run is easier to read

    # If the result is impossible under the original run's timing, start again within those bounds.
    if experiment.pace and reproduce(shortest) is None:
        if len(schedule) > TIMED_STEPS_MAX:
            return None
        shortest = delete_steps(budget.limited(reproduce), list(schedule))
        if not 0 < len(shortest) <= TIMED_RESULT_MAX:
            return None

    if budget.is_spent:  # the schedule may be too long to reorder
        return shortest
    easier_to_read = in_causal_order(experiment, shortest)
    return easier_to_read if reproduce(easier_to_read) == easier_to_read else shortest


@gc_disabled()  # garbage collection is wasted here: the replay's objects are freed on return
def _reproduce(
    experiment: Experiment,
    invariant: str,
    exception: str | None,
    needs_time: bool,
    schedule: Sequence[ScheduleStep],
) -> list[ScheduleStep] | None:
    """Replay `schedule`. Return the steps taken if it fails in the given way, and otherwise None."""
    world, taken, violation = experiment.replay(schedule)
    if violation is None or violation.rule != invariant:
        return None
    if violation.reads_clock != needs_time:  # as when the node fails only because a replay has no clock
        return None
    if exception is not None and exception != origin(violation.what):
        return None
    if experiment.pace is not None and not fits(world.trace, experiment.pace):
        return None
    return taken


def _limited_to_duplicates_of(experiment: Experiment, schedule: Sequence[ScheduleStep]) -> Experiment:
    """Return `experiment`, allowing only the duplicate deliveries in `schedule`. Keep any existing limit."""
    if experiment.duplicates is not None or len(schedule) > STEPS_MAX:
        return experiment
    world, _, _ = experiment.replay(schedule)
    return replace(experiment, duplicates=duplicates_of(world.trace))


def replay_steps(
    experiment: Experiment, schedule: Sequence[ScheduleStep]
) -> tuple[list[FormattedStep], Violation | None]:
    """Replay `schedule`, and annotate each step with its state changes, messages and output."""
    from labkit.reports.shrinking.annotated_replay import (
        annotated_replay,  # imported late: only a failure needs it
    )

    replay = annotated_replay(experiment, schedule)
    return replay.steps, replay.violation


def counterexample(
    experiment: Experiment,
    schedule: Sequence[ScheduleStep],
    violation: Violation,
    *,
    check: str,
    seed: object,
    replayed_max: float = inf,
) -> Counterexample:
    """Shrink and annotate `schedule`, and return it as a ``Counterexample``.

    If it cannot be shrunk, keep only an excerpt of TAIL steps. ``setup["kind"]`` is then "run", which means
    that only the whole run can be replayed. A livelock keeps all its steps: a search has found the shortest
    way to its cycle, and a part of the cycle would not repeat.
    """
    from labkit.reports.shrinking.annotated_replay import (  # imported late, as above
        AnnotatedReplay,
        annotated_replay,
    )

    experiment = _limited_to_duplicates_of(experiment, schedule)
    shrunk: Sequence[ScheduleStep] | None
    if isinstance(experiment, LassoExperiment) and violation.rule == LIVELOCK:
        shrunk = schedule
        cycle = {"cycle_start": experiment.cycle_start}
    else:
        cause = origin(violation.what)
        shrunk = shrink(
            experiment,
            schedule,
            violation.rule,
            cause,
            replayed_max=replayed_max,
            needs_time=violation.reads_clock,
        )
        cycle = {}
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
        setup=_setup(experiment, is_shrunk=shrunk is not None) | cycle,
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


# -- Reordering the remaining steps --------------------------------------------------------------------------


def in_causal_order(experiment: Experiment, schedule: list[ScheduleStep]) -> list[ScheduleStep]:
    """Move the last step, and those that happen before it, as far towards the end as possible.

    A step *happens before* the later steps of its node, and before the deliveries of its messages. The new
    order preserves this relation. Steps are identified by their indexes in the schedule.
    """
    predecessors = _predecessors(experiment, schedule)
    order: dict[int, None] = {}  # an ordered set

    def append_after_predecessors(index: int) -> None:
        if index not in order:
            for predecessor in predecessors[index]:
                append_after_predecessors(predecessor)
            order[index] = None

    past_of_failure = _causal_past(predecessors, len(schedule) - 1)
    other_steps = [index for index in range(len(schedule)) if index not in past_of_failure]
    for index in other_steps + sorted(past_of_failure):
        append_after_predecessors(index)
    return [schedule[index] for index in order]


def _predecessors(experiment: Experiment, schedule: list[ScheduleStep]) -> list[list[int]]:
    """List each step's happens-before predecessors: the node's previous step and the sending step."""
    world = experiment.world()  # a new run, to learn which step sends each message
    latest_step: dict[str, int] = {}
    sending_step: dict[tuple[str, str, object], int] = {}  # by (source, destination, message)
    predecessors: list[list[int]] = []
    for index, step in enumerate(schedule):
        first_row = len(world.trace)
        previous = latest_step.get(step.node)
        sender = sending_step.get((step.source or "", step.node, step.data))
        predecessors.append(sorted({earlier for earlier in (previous, sender) if earlier is not None}))

        world.perform(step)
        latest_step[step.node] = index
        for row in world.trace.rows[first_row:]:
            if row[KIND] == "send":
                sending_step.setdefault((row[NODE], row[PEER], row[DATA]), index)
    world.close()
    return predecessors


def _causal_past(predecessors: list[list[int]], index: int) -> set[int]:
    """Return the step at `index` and all steps that happen before it, as indexes."""
    past: set[int] = set()
    pending = [index] if index >= 0 else []
    while pending:
        current = pending.pop()
        if current not in past:
            past.add(current)
            pending += predecessors[current]
    return past
