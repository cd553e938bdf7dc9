"""``portfolio``: test a whole system with random walks, model checking and timed simulations at once.

    portfolio(program, system, small=Small(small_system))

Its budget counts events, so verdicts never depend on the machine. A pass is not a proof.

A failure raises ``CheckViolation``. A pass adds a line to the trial's evidence. Invariants are checked after
every event, on the facts that nodes state and that the `derive` functions extract from events.

One ``Experiment`` serves several batches of runs. ``begin_experiment`` numbers each batch, and returns
whether to run it: a replay runs only the batch that failed.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from labkit.loading.mistakes import nondeterminism
from labkit.nodes.handles.program import LocalProgram, Program
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain_text import counted
from labkit.nodes.system import System
from labkit.nodes.text.fault_names import plural
from labkit.runs.derived_facts import Derive
from labkit.runs.model_checker.frozen import NotComparable
from labkit.runs.model_checker.search import Bounds, Stage, search
from labkit.runs.random_stream import Stream
from labkit.runs.schedules.experiment import Experiment, Judge
from labkit.runs.schedules.explorer import SHORT, Walk
from labkit.runs.simulator.nemesis import LINKS, NODES, Target, busiest, on_leaders, recovers, swarm
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.model_checking import SKIPPED_IN_GRADER
from labkit.testing.seeded_runs.experiments import begin_experiment, seed_of_run, seeds_to_run
from labkit.testing.seeded_runs.random_walks import run_walks
from labkit.testing.seeded_runs.schedule_failure import fail
from labkit.testing.seeded_runs.timed import play_one
from labkit.testing.seeded_runs.timed_scenario import Play
from labkit.testing.verdicts.assertions import expect
from labkit.testing.verdicts.evidence import search_skipped, searched
from labkit.testing.verdicts.judges import checked_judge
from labkit.testing.verdicts.trials import Trial, trial

EVENTS = 800_000
"""The default event budget of ``portfolio``. It lasts about ten CPU seconds."""

SETUP_EVENTS = 150
"""The cost of starting a run, counted in events."""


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

    In these limits, ``cuts`` are crashes inside a handler: a walk has a maximum number of them, and a search
    either allows them or not.
    """

    system: System
    walk: Walk = field(default_factory=lambda: Walk(restarts=2, cuts=1, duplicates=True))
    bounds: Bounds = field(default_factory=lambda: Bounds(restarts=1, cuts=True))
    """The bounds of the first, exhaustive search."""
    stages: tuple[Stage, ...] = ()
    """The goals of an optional second search, which goes from one to the next to reach deeper states."""
    staged: Bounds = field(default_factory=Bounds)
    """The bounds of the second search."""


def portfolio(
    program: Program,
    system: System,
    *,
    small: Small | None = None,
    derive: Iterable[Derive] = (),
    judge: Judge | None = None,
    liveness: Liveness | None = None,
    kinds: Sequence[str] = LINKS + NODES,  # link faults such as "partition", and node faults such as "crash"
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
    judge = checked_judge(judge)
    timed = Experiment(program, system, derivations, judge)
    earlier_evidence_count = len(current.evidence)

    leader_faults = _scenario(partial(on_leaders, target=target), until_ms, liveness)
    mixed_faults = _scenario(partial(swarm, kinds=kinds, target=target), until_ms, liveness)
    total_events = current.count(events)  # scaled to the check's budget: a quarter for "small", say
    for fraction in ROUNDS:
        del current.evidence[earlier_evidence_count:]  # report only the last round
        round_events = round(total_events * fraction)
        if small is not None:
            untimed = Experiment(program, small.system, derivations, judge)
            if fraction == ROUNDS[-1]:
                _model_check(current, untimed, small, total_events * MODEL_CHECKING_PERCENT // 100)
            _run_walks(current, untimed, small.walk, round_events)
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


def _scenario(
    schedule_faults: Callable[[Simulation, float], object], until_ms: float, liveness: Liveness | None
) -> Play:
    """Return a scenario that injects faults until `until_ms`, and then requires `liveness`."""

    def play(run: Simulation) -> None:
        schedule_faults(run, until_ms)
        run.run(until_ms)
        if liveness is not None:
            expect_recovery(run, liveness)

    return play


def _run_walks(current: Trial, experiment: Experiment, uniform: Walk, round_events: int) -> None:
    """Run a round's uniform walks, and then its priority-based ones."""
    by_priority = replace(uniform, demotions=2)  # PCT, with two priority changes
    typical_steps = max(1, (uniform.steps_max or SHORT.steps) // 2)
    for limits, percent in (uniform, UNIFORM_WALKS_PERCENT), (by_priority, PRIORITY_WALKS_PERCENT):
        events = round_events * percent // 100
        run_walks(current, experiment, limits, count=events // typical_steps + 1)


def _model_check(current: Trial, experiment: Experiment, small: Small, states: int) -> None:
    """Model-check `small`, first exhaustively and then in stages.

    A search is skipped if node states cannot be compared, or if a stage's goal is unreachable.
    """
    if not isinstance(experiment.program, LocalProgram):
        current.evidence.append(SKIPPED_IN_GRADER)
        return
    if not begin_experiment(current, experiment):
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
    # The runs are reducible: a correct program passes with any subset of their random faults.
    events_per_run, faults = play_one(current, experiment.seeded(first_seed), play, link=None, reducible=True)
    runs = 1 if current.replaying else max(1, events // (events_per_run + SETUP_EVENTS))
    for seed in seeds_to_run(current, runs):
        if seed != first_seed:
            faults += play_one(current, experiment.seeded(seed), play, link=None, reducible=True).faults
    kinds = ", ".join(map(plural, sorted(faults)))
    current.evidence.append(f"{counted(runs, 'timed run')} {name} ({sum(faults.values()):,} faults: {kinds})")


@dataclass(frozen=True, slots=True)
class Liveness:
    """A liveness property: ``goal``, described by ``what``, must hold within ``within_ms`` after faults end.

    In some runs, up to ``down`` nodes stay down permanently.
    """

    what: str
    goal: Callable[[Simulation], bool]
    within_ms: float = 6_000
    down: int = 0


def expect_recovery(run: Simulation, liveness: Liveness) -> None:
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
