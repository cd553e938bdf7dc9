"""Randomized testing of whole systems: run many schedules, and shrink the first one that fails.

A lab's check calls one of these functions on the learner's program. Each raises ``CheckViolation`` if a run
fails, and otherwise adds a line such as "50 runs" to the *evidence* that a passing check shows.

    scenarios(program, system, play)  # *timed* runs: simulations with a virtual clock, scripted by play(run)
    walks(program, system)            # *untimed* runs: any pending message or timer may come next
    portfolio(program, system, small=Small(small_system))  # both kinds, and model checking

Invariants are checked after every event, and the `derive` functions extract further facts for them from the
events. `judge` examines each finished run, for example for linearizability. Budgets count runs and events, so
verdicts never depend on the machine. A pass is not a proof.

Each batch of runs is an *experiment*. ``begin_experiment`` and ``seeds_to_run`` skip runs if the check only
replays a saved failure, or if this process has only a *share* of a check that runs in parallel.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from labkit.judging.evidence import search_skipped, searched
from labkit.judging.experiments import begin_experiment, seed_of_run, seeds_to_run
from labkit.judging.experiments import share as share
from labkit.judging.timed import Play, fail, play_one
from labkit.judging.verdict import NotExercised, Trial, expect, trial
from labkit.mistakes import nondeterminism
from labkit.nodes.message import NodeId
from labkit.nodes.plain import counted
from labkit.nodes.program import LocalProgram, Program
from labkit.nodes.system import System
from labkit.runs.explorer import Experiment, Judge, Walk, random_walk
from labkit.runs.fault_names import fault_counts, plural
from labkit.runs.frozen import NotComparable
from labkit.runs.nemesis import LINKS, NODES, Target, busiest, on_leaders, recovers, swarm
from labkit.runs.network import Link, Stream
from labkit.runs.runtime import Derive
from labkit.runs.search import Bounds, Stage, search
from labkit.runs.simulation import Simulation

EVENTS = 800_000
"""The default event budget of ``portfolio``. It lasts about ten CPU seconds."""

SETUP_EVENTS = 150
"""The cost of starting a run, counted in events."""

RUNS_FACTOR_MAX = 4
"""``scenarios`` tries up to this many times its number of runs, until each needed fault has occurred."""

ROUNDS = (0.025, 0.1, 0.875)
"""Each round's fraction of the budget. Short rounds come first, so that easy bugs are found quickly."""

# Each test method's percentage of a round's events.
MODEL_CHECKING_PERCENT = 35  # it runs once, so this is a percentage of the whole budget
UNIFORM_WALKS_PERCENT = 10
PRIORITY_WALKS_PERCENT = 5
LEADER_FAULTS_PERCENT = 20  # timed runs with faults that target leaders
MIXED_FAULTS_PERCENT = 30  # timed runs with a random subset of the fault types


@dataclass(frozen=True, slots=True)
class Small:
    """A system that is small enough for random walks and model checking, with the limits for each.

    The model checker first explores everything within ``bounds``. If there are ``stages``, it then searches
    for each stage's goal in turn, within the bounds ``staged``. This reaches deeper states.
    """

    system: System
    walk: Walk = field(default_factory=lambda: Walk(restarts=2, cuts=1, duplicates=True))
    bounds: Bounds = field(default_factory=lambda: Bounds(restarts=1, cuts=True))
    stages: tuple[Stage, ...] = ()
    staged: Bounds = field(default_factory=Bounds)


@dataclass(frozen=True, slots=True)
class Liveness:
    """A liveness property: ``goal``, described by ``what``, must hold within ``within_ms`` after faults end.

    In some runs, up to ``down`` nodes stay down permanently.
    """

    what: str
    goal: Callable[[Simulation], bool]
    within_ms: float = 6_000
    down: int = 0


def scenarios(
    program: Program,
    system: System,
    play: Play,
    *,
    runs: int = 50,
    link: Link | None = None,
    derive: Iterable[Derive] = (),
    judge: Judge | None = None,
    needs: Sequence[str] = (),
    reducible: bool = False,
) -> None:
    """Deterministic simulation testing: run `runs` seeded simulations of `system`, each driven by `play`.

    The first violation fails the check.

    `needs` lists the faults that must occur, by their names in ``Simulation.faults``. Runs are added until
    all have occurred, up to four times `runs`. If a fault never occurs, the verdict is "not exercised".

    Pass `reducible` if a correct program passes `play` with any subset of its faults. A failure can then
    be minimized further.
    """
    current = trial()
    experiment = Experiment(program, system, tuple(derive), judge)
    if not begin_experiment(current, experiment, is_timed=True):
        return

    run_count = current.count(runs)
    faults: Counter[str] = Counter()
    for seed in seeds_to_run(current, run_count):
        faults += play_one(current, experiment.seeded(seed), play, link, reducible=reducible).faults

    _, share_count, _ = share.get()
    if current.replaying or share_count > 1:
        needs = ()  # a replay or a subset of the seeds need not include every fault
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
    experiment = Experiment(program, system, judge=judge)
    if not begin_experiment(current, experiment, is_timed=True):
        return

    share_index, share_count, _ = share.get()
    numbers = (number for number in numbers if number % share_count == share_index)
    if current.replaying:
        _, _, saved_number = current.replaying.seed.rpartition("/")
        numbers = [int(saved_number)]

    run_count = 0
    faults = Counter[str]()
    for number in numbers:
        seeded = experiment.seeded(seed_of_run(current, number))
        faults += play_one(current, seeded, lambda run: play(run, number), link).faults  # noqa: B023
        run_count += 1
    fault_list = f" ({fault_counts(faults)})" if faults else ""
    current.evidence.append(f"a sweep of {counted(run_count, 'run')}{fault_list}")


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
    """
    current = trial()
    experiment = Experiment(program, system, tuple(derive), judge)
    _run_walks(current, experiment, limits or Walk(), current.count(count))


def portfolio(
    program: Program,
    system: System,
    *,
    small: Small | None = None,
    derive: Iterable[Derive] = (),
    judge: Judge | None = None,
    liveness: Liveness | None = None,
    kinds: Sequence[str] = LINKS + NODES,
    target: Target = busiest,
    until_ms: float = 1_500,
    events: int = EVENTS,
) -> None:
    """Test `system` with every method, in rounds of increasing length, for about `events` events in total.

    If given, `small` is tested with uniform random walks, priority-based walks (PCT, Burckhardt et al. 2010)
    and, before the last round, model checking. `system` is tested in timed runs, both with faults that target
    leaders and with a random subset of the fault types in `kinds` (swarm testing, Groce et al. 2012).
    """
    current = trial()
    derivations = tuple(derive)
    if isinstance(program, LocalProgram):
        _note_unobservable_nondeterminism(program, system)
    timed = Experiment(program, system, derivations, judge)
    earlier_evidence = len(current.evidence)

    def scenario_with(schedule_faults: Callable[..., object]) -> Play:
        def play(run: Simulation) -> None:
            schedule_faults(run, until_ms, target=target)
            run.run(until_ms)
            if liveness is not None:
                _expect_recovery(run, liveness)

        return play

    leader_faults = scenario_with(on_leaders)
    mixed_faults = scenario_with(partial(swarm, kinds=kinds))
    total_events = current.count(events)
    for fraction in ROUNDS:
        del current.evidence[earlier_evidence:]  # report only the last round
        round_events = round(total_events * fraction)
        if small is not None:
            untimed = Experiment(program, small.system, derivations, judge)
            if fraction == ROUNDS[-1] and isinstance(program, LocalProgram):
                _model_check(current, untimed, small, total_events * MODEL_CHECKING_PERCENT // 100)
            by_priority = replace(small.walk, demotions=2)  # PCT, with two priority changes
            _run_walks_for_events(current, untimed, small.walk, round_events * UNIFORM_WALKS_PERCENT // 100)
            _run_walks_for_events(current, untimed, by_priority, round_events * PRIORITY_WALKS_PERCENT // 100)
        _run_timed(
            current, timed, leader_faults, "targeting leaders", round_events * LEADER_FAULTS_PERCENT // 100
        )
        _run_timed(
            current, timed, mixed_faults, "with mixed faults", round_events * MIXED_FAULTS_PERCENT // 100
        )


def _note_unobservable_nondeterminism(program: LocalProgram, system: System) -> None:
    """Record the first lint finding that running the program would not reveal, such as a thread."""
    for finding in program.findings(role for _, role in system.members):
        if not finding.is_observable:
            nondeterminism.observed.setdefault(nondeterminism.OTHER, str(finding))


def _expect_recovery(run: Simulation, liveness: Liveness) -> None:
    """End the faults, leave some random nodes down, and fail unless the liveness goal is met in time."""
    rng = Stream(run.seed, "who stays down")
    nodes = run.system.node_ids
    down: list[NodeId] = []
    if liveness.down:
        candidates = rng.some(nodes)
        down = candidates[: rng.below(liveness.down + 1)]
    up = [node_id for node_id in nodes if node_id not in down]

    has_recovered = recovers(run, lambda: liveness.goal(run), liveness.within_ms, only=up)
    situation = f"{', '.join(down)} stayed down" if down else "all nodes were back up"
    expect(
        has_recovered,
        f"{liveness.what}: not within {liveness.within_ms:g} ms of the last fault ({situation})",
    )


def _run_walks_for_events(current: Trial, experiment: Experiment, limits: Walk, events: int) -> None:
    """Run random schedules for about `events` events."""
    typical_steps = max(1, limits.steps_max // 2)
    _run_walks(current, experiment, limits, events // typical_steps + 1)


def _run_walks(current: Trial, experiment: Experiment, limits: Walk, count: int) -> None:
    """Run `count` random schedules as one experiment."""
    if not begin_experiment(current, experiment):
        return
    events = 0
    for seed in seeds_to_run(current, count):
        world, schedule = random_walk(experiment, seed, limits)
        violation = experiment.verdict(world)
        world.close()
        events += len(schedule)
        if violation:
            fail(current, experiment.seeded(seed), violation, schedule)
    kind = "random schedule" if limits.demotions is None else "priority-based schedule"
    current.evidence.append(f"{counted(count, kind)} ({events:,} events)")


def _model_check(current: Trial, experiment: Experiment, small: Small, states: int) -> None:
    """Model-check `small`, first exhaustively and then in stages.

    A search is skipped if node states cannot be compared, or if a stage's goal is unreachable.
    """
    if not begin_experiment(current, experiment):
        return
    share_index, share_count, _ = share.get()
    if current.experiments % share_count != share_index:  # a search has no seeds, so one share runs all of it
        return

    phases: list[tuple[Bounds, tuple[Stage, ...]]] = [(small.bounds, ())]
    if small.stages:
        phases.append((small.staged, small.stages))
    for bounds, stages in phases:
        bounded = replace(bounds, states_max=min(bounds.states_max, states // len(phases)))
        try:
            result = search(experiment, bounded, stages)
        except (NotComparable, LookupError) as reason:
            current.evidence.append(search_skipped(reason))
            continue
        if result.violation:
            fail(current, experiment, result.violation, result.schedule)
        current.evidence.append(searched(result))


def _run_timed(current: Trial, experiment: Experiment, play: Play, name: str, events: int) -> None:
    """Run timed simulations for about `events` events. The first run's length determines the run count."""
    if not begin_experiment(current, experiment, is_timed=True):
        return
    first_seed = seed_of_run(current, 0)
    events_per_run, faults = play_one(current, experiment.seeded(first_seed), play, link=None, reducible=True)
    runs = 1 if current.replaying else max(1, events // (events_per_run + SETUP_EVENTS))
    for seed in seeds_to_run(current, runs):
        if seed != first_seed:
            faults += play_one(current, experiment.seeded(seed), play, link=None, reducible=True).faults
    kinds = ", ".join(map(plural, sorted(faults)))
    current.evidence.append(f"{counted(runs, 'timed run')} {name} ({sum(faults.values()):,} faults: {kinds})")
