"""Replay a saved counterexample's steps on the learner's current code, and end the check with the result.

The check fails again if the steps still lead to a violation. Otherwise ``NoLongerFails`` makes it pass.
"""

from __future__ import annotations

from dataclasses import replace

from labkit.judging.check_types import NoLongerFails
from labkit.judging.replayed import Replayed
from labkit.judging.schedule_failure import fail
from labkit.judging.trials import Trial
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.facts import Violation
from labkit.runs.duplicates import saved_duplicates
from labkit.runs.experiment import Experiment
from labkit.runs.timing_feasibility import Pace, fits
from labkit.runs.world import World


def replay_schedule(current: Trial, experiment: Experiment, saved: Counterexample, *, is_timed: bool) -> None:
    """Run a saved *schedule*, a list of steps without times, and end the check by raising its result.

    `is_timed` says that the schedule was extracted from a run with a clock. The result can then be
    inconclusive. In that case this returns, and the caller repeats the timed run from its seed.
    """
    saved_pace = saved.setup.get("pace")  # the timed run's bounds on message delays and timers
    pace = Pace(*saved_pace) if saved_pace else None
    experiment = replace(
        experiment,
        seed=saved.seed,
        pace=pace,
        duplicates=saved_duplicates(saved.setup),
        gaps=pace is not None and not pace.lossless,  # whether a FIFO link may skip messages
    )
    world, steps_taken, violation = experiment.replay(saved.schedule)
    current.replayed = Replayed.of_schedule(experiment, saved.schedule)
    if violation is None:
        raise NoLongerFails
    if not is_timed or _holds_with_time(violation, saved, world, pace):
        fail(current, experiment, violation, steps_taken)


def _holds_with_time(violation: Violation, saved: Counterexample, world: World, pace: Pace | None) -> bool:
    """Whether to fail the check on `violation`, which was found by replaying a timed run without a clock.

    A violation that differs from the saved one may be the same bug with a different error message. It may
    also be a false positive: the replay has no clock and ends early, but a check expects a complete run.
    """
    if violation.reads_clock:  # a handler raised only because this replay has no ``now_ms``
        return False
    if violation.is_unwritten or violation.rule == saved.rule or violation.what == saved.what:
        return True
    # Another invariant was violated. That counts if the steps are possible within the timing bounds.
    return world.violation is not None and pace is not None and fits(world.trace, pace)
