"""The checks of exercise 29.1, in the order of work that the notebook suggests.

Agreement under all faults is worth more than the three checks that a safe design can fail by stalling. It
repeats the schedules without crashes, so a design that violates agreement in any schedule loses those points.
It ends with the search, which takes longest, and so runs only for a design that passes all other schedules.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from functools import partial
from random import Random

from checks import timed_scenarios as timed
from checks.plans import Plan, choose_plan, choose_rare_plan
from checks.safety import SafetyMonitor, first_violation
from checks.saved_faults import saved_faults
from checks.search import Search
from checks.turns import Scheduler, Turn
from labkit import Link, Requirement, System, checks, drive
from labkit.testing import Experiment, Program, begin_experiment, fail, gc_disabled, numbers_to_run, trial

LINK = Link(delay_ms=(1, 10))
SIZES = (3, 4, 5)
SCHEDULES_WITHOUT_CRASHES = {choose_plan: {3: 460, 4: 100, 5: 200}, choose_rare_plan: {3: 60, 5: 60}}
SCHEDULES_WITH_CRASHES = {choose_plan: {3: 1_150, 4: 60, 5: 240}, choose_rare_plan: {3: 150}}
"""The numbers of schedules, by the function that chooses them and the number of servers."""
SEARCH_REQUESTS = {False: {3: 40_000, 4: 30_000, 5: 20_000}, True: {3: 130_000, 4: 10_000, 5: 20_000}}
"""The search's budgets, by whether servers crash and by their number."""
ERAS_RUNS = {3: 140, 4: 20, 5: 20}
EXPERIMENTS_RESERVED = 10
"""In the checks of termination, saved counterexamples use the numbers up to this for other scenarios."""


def undivided(runs: int) -> int:
    """Undo the grader's halving of a number of runs, so that it repeats exactly those of the notebook."""
    return runs if trial().budget == "public" else 2 * runs


def run_scenario(
    program: Program,
    scenario: Callable[[timed.ConsensusDriver], None],
    runs: int,
    sizes: tuple[int, ...] = SIZES,
) -> None:
    """Run a timed scenario for each number of servers."""
    for size in sizes:
        idle_clients = {f"c{number}": () for number in range(1, size + 1)}
        system = System.of(size, "Peer", client="Asker", workload=idle_clients)
        drive(
            program,
            system,
            scenario,
            runs=undivided(runs),
            link=LINK,
            monitor=SafetyMonitor,
            driver=timed.ConsensusDriver,
        )


def hops_without_faults(experiment: Experiment) -> int:
    """Return the length of the longest chain of messages in a turn that reaches every server."""
    world = experiment.world()
    hops = Scheduler(world, Random(0)).perform(Turn("n1", (frozenset(experiment.system.node_ids),)))
    world.close()
    return hops


def system_with_proposals(size: int) -> System:
    workload = {f"c{number}": [("propose", None, timed.NAMES[number - 1])] for number in range(1, size + 1)}
    return System.of(size, "Peer", client="Asker", workload=workload)


def run_schedules(
    program: Program, choose: Callable[..., Plan], size: int, count: int, *, has_crashes: bool
) -> None:
    """Run `count` schedules without a clock, and fail at the first that violates agreement or validity."""
    system = system_with_proposals(size)
    experiment = Experiment(program, system, judge=first_violation)
    current = trial()
    if not begin_experiment(current, experiment):
        return

    usual_hops = hops_without_faults(experiment)
    for number in numbers_to_run(current, range(current.count(undivided(count)))):
        # The seed does not depend on the check, so that two checks can run the same schedule.
        seed = f"{current.seed}/{'crashes' if has_crashes else 'delays'}-{size}/{number}"
        rng = Random(seed)
        world = experiment.seeded(seed).world()
        scheduler = Scheduler(world, rng)
        for turn in choose(system.node_ids, rng, has_crashes=has_crashes, usual_hops=usual_hops):
            scheduler.perform(turn)
        violation = experiment.verdict(world)
        world.close()
        if violation:
            fail(current, experiment.seeded(seed), violation, scheduler.schedule)


def expect_safety(program: Program, *, has_crashes: bool) -> None:
    """Run the schedules for all numbers of servers."""
    schedules = SCHEDULES_WITH_CRASHES if has_crashes else SCHEDULES_WITHOUT_CRASHES
    total = 0
    for choose, counts in schedules.items():
        for size, count in counts.items():
            run_schedules(program, choose, size, count, has_crashes=has_crashes)
            total += trial().count(undivided(count))
    trial().evidence.append(f"{total:,} schedules {'with' if has_crashes else 'without'} crashes")


def run_search(program: Program, size: int, requests: int, *, has_crashes: bool) -> None:
    """Repeat each schedule that the search suspects in a real run, and fail at the first violation."""
    current = trial()
    experiment = Experiment(program, system_with_proposals(size), judge=first_violation)
    if not begin_experiment(current, experiment):
        return

    for number in numbers_to_run(current, [0]):
        seed = f"{current.seed}/search-{'crashes' if has_crashes else 'delays'}-{size}/{number}"
        search = Search(program, experiment.system, seed, has_crashes=has_crashes)
        with gc_disabled(), closing(search):  # collecting would take a third of the time, and free nothing
            for suspect in search.suspects(current.count(undivided(requests))):
                _, schedule, violation = experiment.seeded(seed).replay(suspect)
                if violation:
                    fail(current, experiment.seeded(seed), violation, schedule)


def expect_safety_in_search(program: Program) -> None:
    """Search without and with crashes, for all numbers of servers."""
    total = 0
    for has_crashes, budgets in SEARCH_REQUESTS.items():
        for size, requests in budgets.items():
            run_search(program, size, requests, has_crashes=has_crashes)
            total += trial().count(undivided(requests))
    trial().evidence.append(f"a search with a budget of {total:,} calls of the servers")


def expect_termination(program: Program, *, has_crashes: bool) -> None:
    """Run `eras` for all numbers of servers, or replay a counterexample of a reserved experiment."""
    current = trial()
    saved = current.replaying
    if saved and saved.setup["experiment"] <= EXPERIMENTS_RESERVED and "script" in saved.setup:
        current.experiments = saved.setup["experiment"] - 1
        run_scenario(program, partial(saved_faults, saved=saved), runs=1, sizes=(len(saved.setup["nodes"]),))
        return

    current.experiments = EXPERIMENTS_RESERVED
    for size, runs in ERAS_RUNS.items():
        run_scenario(program, partial(timed.eras, has_crashes=has_crashes), runs, sizes=(size,))


@Requirement("without faults, each client in turn gets the decision")
def expect_any_decision(program: Program) -> None:
    """Fail a design that is safe only because it does not answer."""
    run_scenario(program, timed.one_client_at_a_time, runs=2)


@checks("29.1", "without faults, each client in turn gets the decision", points=2, fixed_seed=True)
def decides_without_faults(program: Program) -> None:
    run_scenario(program, timed.one_client_at_a_time, runs=8)


@checks("29.1", "without faults, competing clients get the same decision", points=1, fixed_seed=True)
def decides_among_competitors(program: Program) -> None:
    run_scenario(program, timed.competing_clients, runs=16)


@checks("29.1", "agreement holds if messages are lost, duplicated or late", points=2, fixed_seed=True)
def agrees_despite_lost_messages(program: Program) -> None:
    expect_any_decision(program)
    expect_safety(program, has_crashes=False)


@checks("29.1", "termination: a connected majority decides once losses end", points=3, fixed_seed=True)
def terminates_after_lost_messages(program: Program) -> None:
    expect_termination(program, has_crashes=False)


@checks(
    "29.1",
    "agreement holds if servers also crash and restart",
    points=9,
    fixed_seed=True,
    not_shown="that agreement holds in every schedule",
)
def agrees_despite_crashes(program: Program) -> None:
    expect_any_decision(program)
    expect_safety(program, has_crashes=True)
    expect_safety(program, has_crashes=False)
    expect_safety_in_search(program)


@checks("29.1", "termination: a running majority decides after crashes", points=3, fixed_seed=True)
def terminates_after_crashes(program: Program) -> None:
    expect_termination(program, has_crashes=True)
