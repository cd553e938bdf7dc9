"""Run a scenario in many seeded simulations, each with a virtual clock.

    def play(run):
        run.at(300, run.crash, "n1")
        run.run(1_000)

    scenarios(program, system, play, runs=50)

A failure raises ``CheckViolation``. A pass adds a line to the trial's evidence. Invariants are checked after
every event, on the facts that nodes state and that the `derive` functions extract from events.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence

from labkit.nodes.handles.program import Program
from labkit.nodes.plain_data.plain_text import counted
from labkit.nodes.system import System
from labkit.nodes.text.fault_names import fault_counts, plural
from labkit.runs.derived_facts import Derive
from labkit.runs.network import Link
from labkit.runs.schedules.experiment import Experiment, Judge
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.seeded_runs.experiments import (
    begin_experiment,
    numbers_to_run,
    seed_of_run,
    seeds_to_run,
)
from labkit.testing.seeded_runs.options import is_on_ray
from labkit.testing.seeded_runs.own_scenarios import OwnScenario
from labkit.testing.seeded_runs.timed import play_one
from labkit.testing.seeded_runs.timed_scenario import Play
from labkit.testing.verdicts.check_types import CheckViolation, NotExercised
from labkit.testing.verdicts.conditions import UserCondition, checked_invariant
from labkit.testing.verdicts.judges import checked_judge
from labkit.testing.verdicts.trials import trial

SIMULATED_RUNS = 50
REAL_RUNS = 3
"""The default numbers of runs, in the simulator and on real processes."""
RUNS_FACTOR_MAX = 4
"""``scenarios`` tries up to this many times its number of runs, until each needed fault has occurred."""


def scenarios(
    program: Program,
    system: System,
    play: Play | None = None,
    *,
    runs: int | None = None,
    link: Link | None = None,
    derive: Iterable[Derive] = (),
    judge: Judge | None = None,
    invariant: UserCondition | None = None,
    needs: Sequence[str] = (),
    reducible: bool = False,
    on: str = "here",
    seed: object = None,
    address: str | None = None,
) -> None:
    """Deterministic simulation testing: run `runs` (50) seeded simulations of `system`, driven by `play`.

    `play` injects faults and advances the run: ``play=lambda run: run.at(50, run.crash, "n1").run(2_000)``.
    It fails the run if it returns False, a ``Violation`` or a checker's failure. By default, a run lasts as
    long as in ``simulate``, or 2,000 ms in a lab's check. `link` configures the network: ``Link(loss=0.1)``.

    The first violation fails the check. The "hidden" budget halves `runs`, and "small" quarters it.

    `invariant` is tested after every event, as in ``model_check``. While a node is crashed,
    ``run.observe(id)`` is empty. `judge` tests only the finished run.

    `needs` lists the faults that must occur, by their names in ``Simulation.faults``. Runs are added until
    all have occurred, up to four times `runs`. If a fault never occurs, the verdict is "not exercised".

    Pass `reducible` if a correct program passes `play` with any subset of its faults. A failure can then
    be minimized further.

    With ``on="ray"``, your own test plays `runs` (3) runs on real processes, on the Ray cluster at `address`
    if you give one. Each call draws new faults, unless you pass the `seed` that a report names.
    """
    __tracebackhide__ = True  # hide this frame from pytest's tracebacks
    current = trial()
    is_real = is_on_ray(on, seed=seed, address=address)
    if is_real and not current.is_own_test:
        raise TypeError("a graded check must not depend on real time. Declare a ClusterTest instead")
    if is_real and (invariant or needs):
        name = "invariant" if invariant else "needs"
        raise TypeError(f'{name}= needs the simulator. Remove it or on="ray"; judge= and facts work on both')
    if runs is None:
        runs = REAL_RUNS if is_real else SIMULATED_RUNS
    experiment = Experiment(
        program, system, tuple(derive), checked_judge(judge), invariant=checked_invariant(invariant)
    )
    if not begin_experiment(current, experiment, is_timed=True):
        return

    if not current.is_own_test:
        _run_seeds(experiment, play or _for_two_seconds, runs, link, needs, reducible=reducible)
        return

    own = OwnScenario(play or (lambda run: run.run_workload()))
    try:
        if is_real and not current.replaying:  # a counterexample always replays in the simulator
            from labkit.testing.seeded_runs.real_runs import RealRuns  # imported late: it loads the cluster

            RealRuns(experiment, own.play, link, seed, address, reducible=reducible).test(runs)
        else:
            _run_seeds(experiment, own.play, runs, link, needs, reducible=reducible)
    except CheckViolation as failure:
        failure.what += own.note
        raise
    if not current.replaying:
        own.require_effects()


def _for_two_seconds(run: Simulation) -> None:
    run.run(2_000)


def _run_seeds(
    experiment: Experiment, play: Play, runs: int, link: Link | None, needs: Sequence[str], *, reducible: bool
) -> None:
    current = trial()
    run_count = current.count(runs)
    faults: Counter[str] = Counter()
    for seed in seeds_to_run(current, run_count):
        faults += play_one(current, experiment.seeded(seed), play, link, reducible=reducible).faults

    if current.replaying:
        needs = ()  # one run need not include every fault
    while missing := [name for name in needs if not faults[name]]:
        if run_count >= RUNS_FACTOR_MAX * runs:
            names = ", ".join(map(plural, missing))
            raise NotExercised(f"in {run_count} runs, these faults never occurred: {names}")
        extra = experiment.seeded(seed_of_run(current, run_count))
        faults += play_one(current, extra, play, link, reducible=reducible).faults
        run_count += 1
    current.evidence.append(_summary_of_runs(run_count, faults))


def _summary_of_runs(run_count: int, faults: Counter[str]) -> str:
    summary = f"{run_count} runs" if run_count > 1 else f"{run_count} run"
    if fault_list := fault_counts(faults):
        summary += f" with faults ({fault_list})"
    return summary


def numbered_scenarios(
    program: Program,
    system: System,
    play: Callable[[Simulation, int], None],
    numbers: Iterable[int],
    *,
    link: Link | None = None,
    judge: Judge | None = None,
) -> None:
    """Like ``scenarios``, but call ``play(run, number)`` once for each of the `numbers`, in any budget."""
    current = trial()
    experiment = Experiment(program, system, judge=checked_judge(judge))
    if not begin_experiment(current, experiment, is_timed=True):
        return

    run_count = 0
    faults = Counter[str]()
    for number in numbers_to_run(current, numbers):
        seeded = experiment.seeded(seed_of_run(current, number))
        faults += play_one(current, seeded, lambda run: play(run, number), link).faults  # noqa: B023
        run_count += 1
    fault_list = f" ({fault_counts(faults)})" if faults else ""
    current.evidence.append(f"a sweep of {counted(run_count, 'run')}{fault_list}")
