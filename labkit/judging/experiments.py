"""Decide which of a check's runs this process executes, and with which seeds, for ``randomized_testing``.

An *experiment* is one batch of runs, such as a call of ``walks``. A check's experiments are numbered from 1,
and run 7 of the second one has a seed like "public/2/7". All runs are executed, except in two situations:

- The check is split over parallel tasks. Each task then executes its *share* of the runs.
- The check *replays* a saved counterexample. Only the run that found it is then repeated.

The parameter `current` is always the state of the running check.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextvars import ContextVar
from dataclasses import replace

from labkit.judging.replayed import Replayed
from labkit.judging.timed import fail
from labkit.judging.verdict import NoLongerFails, Trial
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.facts import Violation
from labkit.runs.duplicates import saved_duplicates
from labkit.runs.explorer import Experiment
from labkit.runs.timing_feasibility import Pace, fits
from labkit.runs.world import World

Share = tuple[int, int, Mapping[str, int]]
"""A partition of the seeds (see ``parallel``), as (its index, number of partitions, known failures).

The last item maps a check's name to its failing experiment, so that later experiments can be skipped.
"""

share: ContextVar[Share] = ContextVar("share", default=(0, 1, {}))
"""The seed partition that this process runs. By default, it contains all seeds."""


def seeds_to_run(current: Trial, count: int) -> Iterable[str]:
    """Return this process's share of an experiment's `count` seeds or, in a replay, only the saved seed."""
    if current.replaying:
        return [current.replaying.seed]
    share_index, share_count, _ = share.get()
    return (seed_of_run(current, number) for number in range(share_index, count, share_count))


def seed_of_run(current: Trial, number: int) -> str:
    if current.replaying is not None:
        return current.replaying.seed
    return f"{current.seed}/{current.experiments}/{number}"


def begin_experiment(current: Trial, experiment: Experiment, *, is_timed: bool = False) -> bool:
    """Number the next experiment and return whether to run it. In a replay, also run the saved schedule."""
    current.experiments += 1
    saved = current.replaying
    if saved is None:
        _, _, known_failures = share.get()
        failing_experiment = known_failures.get(current.check.name)
        return failing_experiment is None or current.experiments <= failing_experiment

    if saved.setup.get("experiment") != current.experiments:
        return False
    if saved.setup.get("kind") != "run":  # a timed run is repeated from its seed instead
        _replay_schedule(current, experiment, saved, is_timed=is_timed)
    return True


def _replay_schedule(
    current: Trial, experiment: Experiment, saved: Counterexample, *, is_timed: bool
) -> None:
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
    also be a false positive: the replay has no clock and ends early, but `judge` expects a complete run.
    """
    if violation.reads_clock:
        return False
    if violation.is_unwritten or violation.rule == saved.rule or violation.what == saved.what:
        return True
    # Another invariant was violated. That counts if the steps are possible within the timing bounds.
    return world.violation is not None and pace is not None and fits(world.trace, pace)
