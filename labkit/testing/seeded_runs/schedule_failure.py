"""Fail a check with a shrunk schedule, and replay a saved schedule on the current code.

In a replay, the check fails again if the steps still lead to a violation. Otherwise ``NoLongerFails`` makes
it pass.
"""

from collections.abc import Sequence
from dataclasses import replace
from math import inf
from typing import NoReturn

from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import Unwritten
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.reports.counterexample import Counterexample
from labkit.reports.shrinking.shrink import counterexample
from labkit.runs.model_checker.lasso import with_cycle
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.schedules.timing_feasibility import Pace, fits
from labkit.runs.schedules.world import World, saved_duplicates
from labkit.testing.verdicts.assertions import failure_of
from labkit.testing.verdicts.check_types import NoLongerFails
from labkit.testing.verdicts.replayed import Replayed
from labkit.testing.verdicts.trials import Trial

LATER_REPLAYED_MAX = 10_000
"""The number of steps to replay for shrinking a failure that the report does not explain.

Replaying that failure shrinks it fully.
"""
OWN_REPLAYED_MAX = 100_000
OWN_REPLAYS_MAX = 25
"""Shrinking a failure of a learner's own test may replay that many steps, and this many whole schedules.

If the failure needs most steps of a long run, shrinking it fully would take quadratic time.
"""


def replay_budget(current: Trial, schedule: Sequence[ScheduleStep]) -> float:
    """Return the number of steps to replay for shrinking the failure that the report explains."""
    return OWN_REPLAYED_MAX + OWN_REPLAYS_MAX * len(schedule) if current.is_own_test else inf


def fail(
    current: Trial, experiment: Experiment, violation: Violation, schedule: Sequence[ScheduleStep]
) -> NoReturn:
    """Fail the check with the shortest schedule found."""
    fail_early(current, violation)
    raise failure_of(violation, shrunk_counterexample(current, experiment, violation, schedule))


def fail_early(current: Trial, violation: Violation) -> None:
    """End the check now if its result needs no counterexample."""
    if violation.is_unwritten:  # the run needs an exercise that has no answer yet
        raise Unwritten(violation.what)
    if not current.explains:  # only the check's status is wanted
        raise failure_of(violation)


def shrunk_counterexample(
    current: Trial, experiment: Experiment, violation: Violation, schedule: Sequence[ScheduleStep]
) -> Counterexample:
    """Shrink a failing schedule, and label it so that a replay finds its check and experiment."""
    example = counterexample(
        experiment,
        schedule,
        violation,
        check=current.check.exercise,
        seed=experiment.seed,
        replayed_max=replay_budget(current, schedule) if current.minimizes else LATER_REPLAYED_MAX,
    )
    label = {"name": current.check.name, "experiment": current.experiments}
    return replace(example, setup={**label, **example.setup})


def replay_schedule(current: Trial, experiment: Experiment, saved: Counterexample, *, is_timed: bool) -> None:
    """Run a saved schedule, and end the check by raising its result.

    The run is left in ``current.replayed`` for the debugger.

    `is_timed` says that the schedule was extracted from a run with a clock. The result can then be
    inconclusive. In that case this returns, and the caller repeats the timed run from its seed.
    """
    saved_pace = saved.setup.get("pace")  # the timed run's timing bounds, and whether it was lossless
    pace = Pace(*saved_pace) if saved_pace else None
    may_have_lost_messages = pace is not None and not pace.lossless
    experiment = replace(
        with_cycle(experiment, saved.cycle_start),
        seed=saved.seed,
        pace=pace,
        duplicates=saved_duplicates(saved.setup),
        gaps=may_have_lost_messages,  # lets a FIFO link skip the lost ones
    )
    world, steps_taken, violation = experiment.replay(saved.schedule)
    current.replayed = Replayed.of_schedule(experiment, saved.schedule)
    if violation is None:
        raise NoLongerFails
    if not is_timed or _is_conclusive(violation, saved, world, pace):
        fail(current, experiment, violation, steps_taken)


def _is_conclusive(violation: Violation, saved: Counterexample, world: World, pace: Pace | None) -> bool:
    """Whether to fail the check on `violation`, which was found by replaying a timed run without a clock.

    A violation that differs from the saved one may be the same bug with a different error message. It may
    also be a false positive: the replay has no clock and ends early, but a check expects a complete run.
    """
    if violation.reads_clock:  # a handler raised only because this replay has no ``now_ms``
        return False
    if violation.is_unwritten:  # a handler needs an exercise that has no answer yet, with or without a clock
        return True
    if violation.rule == saved.rule or violation.what == saved.what:
        return True
    # A different violation counts if a step caused it, and the steps are possible within the timing bounds.
    occurred_in_step = world.violation is not None  # otherwise, the check's test of the finished run found it
    return occurred_in_step and pace is not None and fits(world.trace, pace)
