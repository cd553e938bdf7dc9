"""Decide which of a check's runs to execute, and with which seeds.

Each batch of runs, such as a call of ``walks``, counts as one experiment. They are numbered from 1, and run 7
of the second one has a seed like "public/2/7". If the check *replays* a saved counterexample, only the run
that found it is repeated.

Numbers follow the order of the calls in the check's source, even if ``Check.order`` runs them in another.
"""

from collections.abc import Iterable
from contextlib import suppress
from typing import NoReturn

from labkit.nodes.handles.program import Program
from labkit.reports.counterexample import Counterexample
from labkit.runs.schedules.experiment import Experiment
from labkit.testing.seeded_runs.schedule_failure import replay_schedule
from labkit.testing.verdicts.check_types import NoLongerFails, Undecided
from labkit.testing.verdicts.trials import Trial


def call_check(current: Trial, program: Program) -> None:
    """Call the check's function. If it has an ``order``, the first call only lists its experiments."""
    saved = current.replaying
    if saved and "experiment" in saved.setup and "nodes" in saved.setup:
        _replay(current, program, saved)
    current.check.function(program)
    for rank in sorted(set(current.ranks.values())):
        current.running_rank = rank
        current.experiments = 0
        current.check.function(program)


def _replay(current: Trial, program: Program, saved: Counterexample) -> NoReturn:
    """Repeat a saved run, and raise its result. It cannot pass if its experiment is gone or has changed."""
    with suppress(NoLongerFails):
        current.check.function(program)
    system = current.replayed.experiment.system.encoded() if current.replayed else {}
    if any(system.get(members) != saved.setup.get(members) for members in ("nodes", "clients")):
        raise Undecided(
            "the check has changed since this counterexample was saved, and no longer includes its run. "
            "Run the check again to find out whether your code passes"
        )
    raise NoLongerFails


def seeds_to_run(current: Trial, count: int) -> Iterable[str]:
    """Return an experiment's `count` seeds or, in a replay, only the saved seed."""
    if current.replaying:
        return [current.replaying.seed]
    return (seed_of_run(current, number) for number in range(count))


def numbers_to_run(current: Trial, numbers: Iterable[int]) -> Iterable[int]:
    """Like ``seeds_to_run``, for runs with the given numbers. Each number is read only when it is needed."""
    if current.replaying:
        _, _, saved_number = current.replaying.seed.rpartition("/")
        return [int(saved_number)]
    return numbers


def seed_of_run(current: Trial, number: int) -> str:
    if current.replaying is not None:
        return current.replaying.seed
    return f"{current.seed}/{current.experiments}/{number}"


def begin_experiment(current: Trial, experiment: Experiment, *, is_timed: bool = False) -> bool:
    """Number the next experiment and return whether to run it.

    In a replay, only the experiment that found the counterexample runs. If the counterexample is a schedule
    (steps without times), it is replayed here, which normally ends the check by raising its result.
    """
    current.experiments += 1
    current.experiment = experiment
    saved = current.replaying
    if saved is None:
        if order := current.check.order:
            rank = current.ranks[current.experiments] = order(len(experiment.system.nodes))
            return rank == current.running_rank
        return True

    if saved.setup.get("experiment") != current.experiments:
        return False
    if saved.setup.get("kind") != "run":  # a timed run is repeated from its seed instead
        replay_schedule(current, experiment, saved, is_timed=is_timed)
    return True
