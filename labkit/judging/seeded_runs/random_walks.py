"""Test a system on random *walks*: runs without a clock, in which any pending event may come next.

A failure raises ``CheckViolation`` with a shrunk schedule. A pass adds a line such as "300 random schedules"
to the trial's evidence.
"""

from __future__ import annotations

from collections.abc import Iterable

from labkit.judging.seeded_runs.experiments import begin_experiment, seeds_to_run
from labkit.judging.seeded_runs.schedule_failure import fail
from labkit.judging.verdicts.judges import checked_judge
from labkit.judging.verdicts.trials import Trial, trial
from labkit.nodes.plain_data.plain_text import counted
from labkit.nodes.program import Program
from labkit.nodes.system import System
from labkit.runs.derived_facts import Derive
from labkit.runs.schedules.experiment import Experiment, Judge
from labkit.runs.schedules.explorer import Walk, random_walk


def walks(
    program: Program,
    system: System,
    *,
    count: int = 300,
    limits: Walk | None = None,
    derive: Iterable[Derive] = (),
    judge: Judge | None = None,
) -> None:
    """Randomized testing: run `count` random schedules without a clock. A violation fails the check.

    Any pending timer may fire next, so a protocol whose safety depends on timing fails.
    A schedule has at most 60 steps, and no faults but delays. To change that, pass
    ``limits=Walk(steps_max=200, restarts=1, duplicates=True)``.
    The check's budget scales `count`, as in `scenarios`.
    """
    if limits and not isinstance(limits, Walk):
        raise TypeError(f"expected limits=Walk(...), but got {limits!r}")
    current = trial()
    experiment = Experiment(program, system, tuple(derive), checked_judge(judge))
    run_walks(current, experiment, limits or Walk(), current.count(count))


def run_walks(current: Trial, experiment: Experiment, limits: Walk, count: int) -> None:
    """Run `count` random schedules as one experiment."""
    # A check may have several experiments. A replay, for example, skips all but the one that failed.
    if not begin_experiment(current, experiment):
        return
    events = 0
    for seed in seeds_to_run(current, count):
        world, schedule = random_walk(experiment, seed, limits)
        violation = experiment.verdict(world)
        current.note_coverage(world)
        world.close()
        events += len(schedule)
        if violation:
            fail(current, experiment.seeded(seed), violation, schedule)
    kind = "random schedule" if limits.demotions is None else "priority-based schedule"
    current.evidence.append(f"{counted(count, kind)} ({events:,} events)")
