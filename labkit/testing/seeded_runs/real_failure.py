"""Turn a safety violation on real processes into a counterexample.

The run's handler calls are repeated without a clock, in their real order, and are then shrunk like a random
walk. A real process can be delayed for any time, so the result need not fit the run's timing.
"""

from bisect import bisect_left
from contextlib import suppress
from dataclasses import replace
from functools import partial
from textwrap import wrap
from typing import NoReturn

from labkit.nodes.facts import RAISED, STORM, Violation
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.history import Operation
from labkit.nodes.inspection.tracebacks import origin
from labkit.nodes.text.exception_text import read_exception
from labkit.nodes.trace import HANDLERS, Trace
from labkit.reports.shrinking.delta_debugging import ReplayBudget, delete_steps
from labkit.reports.shrinking.shrink import STEPS_MAX
from labkit.runs.schedules.experiment import Experiment, schedule_of
from labkit.runs.schedules.timing_feasibility import Pace
from labkit.runs.schedules.world import duplicates_of
from labkit.support.state.text import cut
from labkit.testing.seeded_runs.schedule_failure import fail_early, shrunk_counterexample
from labkit.testing.verdicts.assertions import failure_of
from labkit.testing.verdicts.check_types import CheckViolation, Requirement
from labkit.testing.verdicts.trials import Trial

ANY_PACE = Pace(least_us=0, most_us=10**12, early_us=0, late_us=10**12)
"""Timing bounds that every schedule fits. They tell a replay that a FIFO link may have lost messages."""
LONG_REPLAYS_MAX = 30
"""A schedule that is too long to shrink may be replayed this many times, to delete enough of it."""
EXCERPT_EVENTS = 6
EXCERPT_COLUMNS = 90

READS_CLOCK = (
    "your program reads its clock{}, and a replay has only the order of the events. "
    'Without on="ray", a failure comes with a counterexample'
)
TOO_LONG = "it is too long; shorten the scenario"
DOES_NOT_RECUR = (
    "the same order of events does not fail without real processes. The program may use unseeded "
    "randomness or shared state, or the test may depend on time or on the scenario's own assertions"
)


def fail_with_counterexample(
    current: Trial, experiment: Experiment, trace: Trace, violation: Violation
) -> NoReturn:
    """Fail the check for `violation`, which occurred in the run of `experiment` that left `trace`."""
    fail_early(current, violation)
    schedule = schedule_of(trace)
    untimed = _as_played(experiment, trace, schedule)
    violation = _as_replayed(untimed, violation, schedule)
    reproduce = partial(_reproduce, untimed, violation)
    failing = reproduce(schedule)
    if failing is None:
        raise _without_replay(trace, violation, _why_not_reproduced(untimed, schedule))

    length = bisect_left(range(len(failing)), True, key=lambda end: reproduce(failing[:end]) is not None)
    shortest = failing[:length]
    if length > STEPS_MAX:
        shortest = delete_steps(ReplayBudget(LONG_REPLAYS_MAX * length).limited(reproduce), shortest)

    example = shrunk_counterexample(current, untimed, violation, shortest)
    if example.setup["kind"] != "schedule":
        raise _without_replay(trace, violation, TOO_LONG)
    setup = {**example.setup, "pace": list(ANY_PACE)}
    raise failure_of(violation, replace(example, setup=setup, events=len(schedule)))


def _as_played(experiment: Experiment, trace: Trace, schedule: list[ScheduleStep]) -> Experiment:
    """Return `experiment` with the run's duplicates and operations, which a scenario may have added."""
    workload = tuple(
        (client, tuple(step.data for step in schedule if step.kind == "invoke" and step.node == client))
        for client in experiment.system.client_ids
    )
    system = replace(experiment.system, workload=workload)
    return replace(experiment, system=system, duplicates=duplicates_of(trace), gaps=True)


def _as_replayed(experiment: Experiment, violation: Violation, schedule: list[ScheduleStep]) -> Violation:
    """Return the safety violation that a replay shows first, if it is not `violation`.

    In a replay, handlers do not overlap, and a node that crashes inside one restarts at once. The same bug
    may then violate another invariant first.
    """
    with suppress(Exception):  # the judge needs times, or a complete run
        _, _, found = experiment.replay(schedule)
        if found and found.safety and found.rule != violation.rule:
            return found
    return violation


def _reproduce(
    experiment: Experiment, violation: Violation, schedule: list[ScheduleStep]
) -> list[ScheduleStep] | None:
    """Replay `schedule`. Return the steps taken if it fails like `violation`, and otherwise None."""
    try:
        _, taken, found = experiment.replay(schedule)
    except Exception:  # the judge needs times, or a complete run
        return None
    is_same = found and (found.rule, origin(found.what)) == (violation.rule, origin(violation.what))
    return taken if found and is_same and not found.reads_clock else None


def _why_not_reproduced(experiment: Experiment, schedule: list[ScheduleStep]) -> str:
    _, _, stop = replace(experiment, judge=None).replay(schedule)
    if stop and stop.reads_clock:
        frames = read_exception(stop.what).frames[-1:]
        return READS_CLOCK.format("".join(f" in {file}, line {line}" for file, line in frames))
    return TOO_LONG if stop and stop.rule == STORM else DOES_NOT_RECUR


def _without_replay(trace: Trace, violation: Violation, reason: str) -> CheckViolation:
    """Return the failure with the part of the run that shows it, and the `reason` why it has no replay."""
    lines = [violation.what]
    lists_operations = any(isinstance(subject, Operation) for subject in violation.about)
    if not lists_operations:
        before = Trace(trace.nodes, trace.rows[: violation.at + 1]) if violation.at else trace
        events = before.of_kind(*HANDLERS, "crash")[-EXCERPT_EVENTS:]
        lines += ["The last events:", *(cut(str(event).strip(), EXCERPT_COLUMNS) for event in events)]
    lines += wrap(f"This run cannot be replayed, because {reason}.", EXCERPT_COLUMNS)

    failure = failure_of(replace(violation, what="\n".join(lines)))
    if failure.rule is None and violation.rule not in (RAISED, STORM):
        failure.rule = Requirement(violation.rule)
    return failure
