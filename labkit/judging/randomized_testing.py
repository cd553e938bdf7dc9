"""Randomized testing of whole systems: run many schedules, and shrink the first one that fails.

``scenarios`` runs one timed simulation per seed, ``walks`` runs untimed random schedules, and ``portfolio``
combines both with model checking. All three look for violations and exceptions after every event, and call
`judge` when a run ends. Budgets count runs and events, so verdicts never depend on the machine. A pass is
evidence, not proof. An *experiment* is one batch of runs; a check numbers its experiments for replay.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from functools import partial

from labkit.judging.evidence import search_skipped, searched
from labkit.judging.replayed import Replayed
from labkit.judging.timed import Play, fail, play_one
from labkit.judging.verdict import NoLongerFails, NotExercised, Trial, expect, trial
from labkit.mistakes import nondeterminism
from labkit.nodes.counterexample import Counterexample
from labkit.nodes.facts import Violation
from labkit.nodes.message import NodeId
from labkit.nodes.plain import counted
from labkit.nodes.program import LocalProgram, Program
from labkit.nodes.system import System
from labkit.runs.duplicates import saved_duplicates
from labkit.runs.explorer import Experiment, Judge, Walk, random_walk
from labkit.runs.fault_names import fault_counts, plural
from labkit.runs.frozen import NotComparable
from labkit.runs.nemesis import LINKS, NODES, Target, busiest, on_leaders, recovers, swarm
from labkit.runs.network import Link, Stream
from labkit.runs.runtime import Derive
from labkit.runs.search import Bounds, Stage, search
from labkit.runs.simulation import Simulation
from labkit.runs.timing_feasibility import Pace, fits
from labkit.runs.world import World

Share = tuple[int, int, Mapping[str, int]]
"""A partition of the seeds (see ``parallel``), as (its index, number of partitions, known failures).

The last item maps a check's name to its failing experiment, so that later experiments can be skipped.
"""

share: ContextVar[Share] = ContextVar("share", default=(0, 1, {}))
"""The seed partition that this process runs. By default, it contains all seeds."""

EVENTS, SETUP = 800_000, 150
"""The default event budget of ``portfolio`` (about ten CPU seconds), and a run's startup cost in events."""

ROUNDS = (0.025, 0.1, 0.875)
"""Each round's fraction of the budget. Short rounds come first, so that easy bugs are found quickly."""

SEARCHED, WALKED, BY_PRIORITY, ON_LEADERS, SWARMED = 35, 10, 5, 20, 30
"""Each test method's percentage of a round's events. SEARCHED (model checking) applies to the total."""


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
    current, experiment = trial(), Experiment(program, system, tuple(derive), judge)
    if _skips(current, experiment, is_timed=True):
        return
    faults: Counter[str] = Counter()
    for seed in _seeds(current, played := current.count(runs)):
        faults += play_one(current, experiment.seeded(seed), play, link, reducible=reducible).faults
    if current.replaying or share.get()[1] > 1:
        needs = ()  # a replay or a subset of the seeds need not include every fault
    while missing := [name for name in needs if not faults[name]]:
        if played >= 4 * runs:
            names = ", ".join(map(plural, missing))
            raise NotExercised(f"in {played} runs, these faults never occurred: {names}")
        extra = experiment.seeded(_seed(current, played))
        faults += play_one(current, extra, play, link, reducible=reducible).faults
        played += 1
    hurt = fault_counts(faults)
    current.evidence.append(f"{played} run{'s' * (played > 1)}" + (f" with faults ({hurt})" if hurt else ""))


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
    current, experiment = trial(), Experiment(program, system, (), judge)
    if _skips(current, experiment, is_timed=True):
        return
    part, parts, _ = share.get()
    numbers = (number for number in numbers if number % parts == part)
    if current.replaying:
        numbers = [int(current.replaying.seed.rpartition("/")[2])]
    played, faults = 0, Counter[str]()
    for number in numbers:
        seeded = experiment.seeded(_seed(current, number))
        faults += play_one(current, seeded, lambda run: play(run, number), link).faults  # noqa: B023
        played += 1
    listed = f" ({fault_counts(faults)})" if faults else ""
    current.evidence.append(f"a sweep of {counted(played, 'run')}{listed}")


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
    current, experiment = trial(), Experiment(program, system, tuple(derive), judge)
    _walk(current, experiment, limits or Walk(), current.count(count))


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
    current, rules = trial(), (tuple(derive), judge)
    if isinstance(program, LocalProgram):
        for finding in program.findings(role for _, role in system.members):
            if not finding.is_observable:
                nondeterminism.observed.setdefault(nondeterminism.OTHER, str(finding))
    timed, known = Experiment(program, system, *rules), len(current.evidence)

    def under(attack: Callable[..., object]) -> Play:
        def play(run: Simulation) -> None:
            attack(run, until_ms, target=target)
            run.run(until_ms)
            if liveness is not None:
                _expect_recovery(run, liveness)

        return play

    for part in ROUNDS:
        del current.evidence[known:]  # report only the last round
        played = round(current.count(events) * part)
        if small is not None:
            untimed = Experiment(program, small.system, *rules)
            if part == ROUNDS[-1] and isinstance(program, LocalProgram):
                states = current.count(events) * SEARCHED // 100
                _search(current, untimed, small, states)
            steps = max(1, small.walk.steps_max // 2)
            _walk(current, untimed, small.walk, played * WALKED // 100 // steps + 1)
            by_priority = replace(small.walk, demotions=2)
            _walk(current, untimed, by_priority, played * BY_PRIORITY // 100 // steps + 1)
        _timed_runs(current, timed, under(on_leaders), "targeting leaders", played * ON_LEADERS // 100)
        mixed = under(partial(swarm, kinds=kinds))
        _timed_runs(current, timed, mixed, "with mixed faults", played * SWARMED // 100)


def _expect_recovery(run: Simulation, liveness: Liveness) -> None:
    rng = Stream(run.seed, "who stays down")
    nodes = run.system.node_ids
    down = rng.some(nodes)[: rng.below(liveness.down + 1)] if liveness.down else []
    only: list[NodeId] = [id for id in nodes if id not in down]
    met = recovers(run, lambda: liveness.goal(run), liveness.within_ms, only=only)
    named = f"{', '.join(down)} stayed down" if down else "all nodes were back up"
    expect(met, f"{liveness.what}: not within {liveness.within_ms:g} ms of the last fault ({named})")


def _walk(current: Trial, experiment: Experiment, limits: Walk, count: int) -> None:
    if _skips(current, experiment):
        return
    events = 0
    for seed in _seeds(current, count):
        world, taken = random_walk(experiment, seed, limits)
        violation = experiment.verdict(world)
        world.close()
        events += len(taken)
        if violation:
            fail(current, experiment.seeded(seed), violation, taken)
    kind = "random schedule" if limits.demotions is None else "priority-based schedule"
    current.evidence.append(f"{counted(count, kind)} ({events:,} events)")


def _search(current: Trial, experiment: Experiment, small: Small, states: int) -> None:
    """Model-check `small`, first exhaustively and then in stages.

    A search is skipped if node states cannot be compared, or if a stage's goal is unreachable.
    """
    number, shares, _ = share.get()
    if _skips(current, experiment) or current.experiments % shares != number:
        return
    phases = [(small.bounds, ())] + ([(small.staged, small.stages)] if small.stages else [])
    for bounds, stages in phases:
        bounded = replace(bounds, states_max=min(bounds.states_max, states // len(phases)))
        try:
            found = search(experiment, bounded, stages)
        except (NotComparable, LookupError) as reason:
            current.evidence.append(search_skipped(reason))
            continue
        if found.violation:
            fail(current, experiment, found.violation, found.schedule)
        current.evidence.append(searched(found))


def _timed_runs(current: Trial, experiment: Experiment, play: Play, name: str, events: int) -> None:
    """Run timed simulations for about `events` events. The first run's length determines the run count."""
    if _skips(current, experiment, is_timed=True):
        return
    first = _seed(current, 0)
    length, faults = play_one(current, experiment.seeded(first), play, None, reducible=True)
    runs = 1 if current.replaying else max(1, events // (length + SETUP))
    for seed in _seeds(current, runs):
        if seed != first:
            faults += play_one(current, experiment.seeded(seed), play, None, reducible=True).faults
    kinds = ", ".join(map(plural, sorted(faults)))
    current.evidence.append(f"{counted(runs, 'timed run')} {name} ({sum(faults.values()):,} faults: {kinds})")


def _seeds(current: Trial, count: int) -> Iterable[str]:
    first, step = (0, 1) if current.replaying else share.get()[:2]
    return (_seed(current, number) for number in range(first, 1 if current.replaying else count, step))


def _seed(current: Trial, number: int) -> str:
    if current.replaying is not None:
        return current.replaying.seed
    return f"{current.seed}/{current.experiments}/{number}"


def _skips(current: Trial, experiment: Experiment, *, is_timed: bool = False) -> bool:
    """Number the next experiment and return whether to skip it. In a replay, also run the saved schedule."""
    current.experiments += 1
    replaying = current.replaying
    if replaying is None:
        return current.experiments > share.get()[2].get(current.check.name, current.experiments)
    if replaying.setup.get("experiment") != current.experiments:
        return True
    if replaying.setup.get("kind") == "run":
        return False
    pace = replaying.setup.get("pace")
    experiment = replace(experiment, seed=replaying.seed, pace=Pace(*pace) if pace else None)
    gaps = experiment.pace is not None and not experiment.pace.lossless
    experiment = replace(experiment, duplicates=saved_duplicates(replaying.setup), gaps=gaps)
    world, taken, violation = experiment.replay(replaying.schedule)
    current.replayed = Replayed.of_schedule(experiment, replaying.schedule)
    if violation is None:
        raise NoLongerFails
    if is_timed and not _holds_with_time(violation, replaying, world, experiment.pace):
        return False  # inconclusive: repeat the timed run with the saved seed
    fail(current, experiment, violation, taken)
    return True


def _holds_with_time(violation: Violation, saved: Counterexample, world: World, pace: Pace | None) -> bool:
    """Whether to fail the check on `violation`, which was found by replaying a timed run without a clock.

    A violation that differs from the saved one may be the same bug with a different error message. It may
    also be a false positive: the replay has no clock and ends early, but `judge` expects a complete run.
    """
    if violation.reads_clock:
        return False
    if violation.is_unwritten or violation.rule == saved.rule or violation.what == saved.what:
        return True
    return world.violation is not None and pace is not None and fits(world.trace, pace)
