"""Bounded model checking: explore every event interleaving in a small system, and fail on a violation.

The search is in ``runs.model_checker.search``. This module reports its result to the trial.

To replay a saved counterexample, the whole check is called again, and it may call ``model_check`` several
times. The call that found the counterexample then runs the saved steps instead of searching.
"""

import random
from collections.abc import Iterable, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from math import inf

from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import LocalProgram, Program, Unwritten
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.node import Node
from labkit.nodes.system import System
from labkit.reports.counterexample import Counterexample
from labkit.reports.shrinking.shrink import counterexample
from labkit.runs.derived_facts import Derive
from labkit.runs.model_checker.frozen import NotComparable
from labkit.runs.model_checker.lasso import with_cycle
from labkit.runs.model_checker.search import Bounds, Found, PredicateError, Stage, search
from labkit.runs.model_checker.states import REPEATABLE
from labkit.runs.schedules.continuation import settle
from labkit.runs.schedules.experiment import Experiment, Judge
from labkit.runs.schedules.explorer import Walk, random_walk
from labkit.runs.schedules.world import saved_duplicates
from labkit.support.interpreter import simulated_time
from labkit.testing.seeded_runs.experiments import begin_experiment, seeds_to_run
from labkit.testing.seeded_runs.schedule_failure import fail, replay_budget
from labkit.testing.seeded_runs.search_fallback import try_random_schedules
from labkit.testing.verdicts.assertions import failure_of
from labkit.testing.verdicts.check_types import CheckViolation, Undecided
from labkit.testing.verdicts.conditions import (
    UserCondition,
    checked_at_rest,
    checked_invariant,
    note_unsettled,
)
from labkit.testing.verdicts.evidence import NO_LONGER_FAILS, search_skipped, searched
from labkit.testing.verdicts.judges import checked_judge
from labkit.testing.verdicts.replayed import Replayed
from labkit.testing.verdicts.trials import trial

SKIPPED_IN_GRADER = search_skipped(NotComparable("the grader runs each node in a separate process"))
SEED = "all orders"
"""The placeholder seed of a counterexample that model checking found."""
OTHER_SEEDS = 8
"""If nodes use ``self.random``, a search with a judge or a condition also tries this many other seeds."""
DEPTH_MAX = 2_000
"""The limit of an own test without ``Bounds.within``. Memory can grow with the square of the depth."""
SHORT_QUEUE = 2
"""The ``queue_max`` that an incomplete search recommends."""
SAMPLING_ADVICE = "Test this protocol with walks or, for a random timeout, call set_timer(name, least, most)"


def model_check(
    program: Program | type[Node],
    system: System,
    bounds: Bounds | None = None,
    about: str = "",
    *,
    judge: Judge | None = None,
    invariant: UserCondition | None = None,
    at_rest: UserCondition | None = None,
    derive: Iterable[Derive] = (),
    stages: Sequence[Stage] = (),
    unreached: str | None = "",  # "" reports that the search was skipped, and why
) -> None:
    """Model-check `system`: fail if any order of events within `bounds` violates an invariant.

    Messages may be lost, reordered and duplicated; with `fifo`, they are only delayed. There is no clock, so
    any pending timer may fire next. ``bounds=Bounds(restarts=1)`` adds a crash. Start with two or three
    operations and no retries: a search is incomplete if it reaches ``Bounds.states_max``, and it cannot
    enumerate the choices of ``self.random``.

    `judge` sees only ``run.history``, for every prefix of every run, so it must test a safety property.
    It may rely on the results, and on which operations returned before another began.

    `invariant` is a condition on every state, as in ``lambda run: run.observe("n1")["balance"] >= 0``.
    True holds, and False, a ``Violation`` or a failed assertion fails. It never sees a crashed node,
    because a crash and its restart are one step.

    `at_rest` is such a condition on the states in which no message is in flight, no timer is pending and no
    operation can start. It may also read ``run.history`` as `judge` does, and needs `fifo`. It finds
    deadlock and divergence. It also finds livelock: a run fails if it gets into states that it can never
    leave, and `at_rest` is false in all of them. Endless heartbeats pass if it keeps holding.

    In your own test, a search without ``Bounds.within`` also stops at depth 2,000, and one that reaches a
    limit continues with up to 1,200 random schedules.

    The report lists the size of the search under the label `about`. With `stages`, the search proceeds
    from one goal to the next. If a goal is unreachable, the report shows the text `unreached`. Pass
    ``unreached=None`` to fail the check instead.

    The search is skipped if the nodes' states cannot be compared, or if the nodes run in other processes (as
    in grading). Other checks must therefore cover the same property.
    """
    if isinstance(program, type):
        program = LocalProgram.of(program)
    current = trial()
    if not isinstance(program, LocalProgram):
        current.evidence.append(SKIPPED_IN_GRADER)
        return
    experiment = Experiment(program, system, tuple(derive), checked_judge(judge))
    experiment = replace(experiment, invariant=checked_invariant(invariant), at_rest=checked_at_rest(at_rest))
    current.experiment = experiment
    if at_rest and not system.fifo:
        raise TypeError(
            "at_rest needs fifo=True in model_check. Other links may lose or repeat any message at any time, "
            "so the search cannot tell when a run is at rest. For links that reorder messages, use walks"
        )
    bounds = bounds or Bounds()
    if not isinstance(bounds, Bounds):
        raise TypeError(f"expected Bounds(...), but got {bounds!r}. Pass client= and workload= by name")
    if current.is_own_test and bounds.cuts and not bounds.restarts:
        raise ValueError("cuts=True crashes no node while restarts is 0. Use Bounds(restarts=1, cuts=True)")

    saved = current.replaying
    if saved and _was_found_in(system, saved):
        _replay(experiment, saved)
        return
    if saved and _lacks_check_name(saved):
        # The caller is replaying it on each check to see which one found it. A search could fail this check
        # for an unrelated bug.
        return
    # There is nothing to replay, or another part of this check will replay it, so search as usual.
    _search(experiment, bounds, stages, about, unreached)


def _search(
    experiment: Experiment, bounds: Bounds, stages: Sequence[Stage], about: str, unreached: str | None
) -> None:
    """Fail the check at a violation. Otherwise, record how much the search has shown."""
    current = trial()
    has_test = bool(experiment.judge or experiment.invariant or experiment.at_rest)
    random_state = random.getstate()
    times_kept = simulated_time.settings.times_kept
    try:
        result = _explore(experiment, bounds, stages)
    except NotComparable as reason:
        current.caveats.append(search_skipped(reason))
        current.evidence.append(search_skipped(reason))
        return
    except LookupError as reason:
        is_failed_lookup = isinstance(reason, KeyError | IndexError)
        if is_failed_lookup and has_test:  # a mistake in the judge or in a condition
            raise
        # A stage's goal is unreachable. This deliberately includes PredicateError: goals such as
        # ``views["n1"]["promised"]`` read attributes that a correct answer need not expose.
        must_reach_goals = unreached is None
        if must_reach_goals:
            raise CheckViolation(f"the scenario cannot make progress: {reason}") from reason
        current.caveats.append(search_skipped(reason))
        was_searched = not is_failed_lookup and not isinstance(reason, PredicateError)
        current.evidence.append(unreached if unreached and was_searched else search_skipped(reason))
        return
    if result.violation:
        _fail(*_confirmed(experiment, result))

    current.completed = result.completed
    current.completed_calls = set(result.completed_calls)
    current.has_facts = result.has_facts
    current.needs_operations = experiment.judge is not None
    _note_limits(result, bounds, experiment.system)
    _continue_undecided(experiment, result)
    has_reached_limit = not result.is_complete
    has_used_random_module = random.getstate() != random_state
    if result.has_drawn or has_used_random_module:
        source = "self.random" if result.has_drawn else "the random module"
        current.caveats.append(f"the choices of {source} were sampled, not enumerated. {SAMPLING_ADVICE}")
        if has_test:
            result = replace(result, is_complete=False)
    if has_test and result.has_drawn:
        _search_other_seeds(experiment, bounds, stages)
    current.evidence.append(searched(result, about))

    # A search tests each step for a dependence on the time. Only a whole run shows one through attributes.
    has_kept_time = simulated_time.settings.times_kept > times_kept
    if current.is_own_test and (has_reached_limit or has_kept_time):
        try_random_schedules(current, experiment, bounds, is_complete=not has_reached_limit)
    elif current.is_own_test:
        # A search has no state for a shared object, so it may skip the steps that modify one. A run does not.
        world, _ = random_walk(Experiment(experiment.program, experiment.system), SEED, Walk())
        world.close()


def _continue_undecided(experiment: Experiment, found: Found) -> None:
    """Run on from the dead ends in which the search could not decide ``at_rest``, beyond its bounds."""
    for number, path in enumerate(found.undecided):
        assert experiment.at_rest is not None
        with closing(experiment.world()) as world:
            schedule = [taken for step in path if (taken := world.perform(step))]
            has_settled = settle(world, schedule, experiment.at_rest, seed=number)
        trial().note_coverage(world)
        if world.violation:
            _fail(experiment, schedule, world.violation)
        if not has_settled:
            note_unsettled(schedule)
            return


def _explore(experiment: Experiment, bounds: Bounds, stages: Sequence[Stage]) -> Found:
    current = trial()
    return search(
        experiment,
        bounds,
        stages,
        judge=experiment.judge,
        unique_ids=current.is_own_test,
        depth_max=DEPTH_MAX if current.is_own_test and not bounds.within else inf,
        finds_growth=current.is_own_test,
    )


def _note_limits(result: Found, bounds: Bounds, system: System) -> None:
    """Record how the bounds have cut a search short."""
    current = trial()
    if not result.is_complete:
        current.caveats.append(_advice_at_limit(result, bounds, system))
    if result.bounded and not result.has_moved:
        current.caveats.append("the bounds allow no step: see what Bounds.within returns")


def _advice_at_limit(result: Found, bounds: Bounds, system: System) -> str:
    """Say which limit a search has reached, and how to make it end."""
    limit = f"depth {DEPTH_MAX:,}" if result.is_too_deep else f"states_max={bounds.states_max:,}"
    lines = [f"the search reached its limit ({limit})."]
    if growth := result.growth:
        lines[0] += f" The attribute {growth.attribute} has the most distinct values. To bound it,"
        if bounds.within:
            lines += ["add this condition to your within:", growth.condition]
        else:
            lines += [
                "add this argument to your Bounds(...):",
                f"within=lambda id, state: {growth.condition}",
            ]
    if system.fifo and bounds.queue_max > SHORT_QUEUE:
        lines.append(f"If heartbeats or retries fill the links, add queue_max={SHORT_QUEUE} to your Bounds.")
    larger_limit = "pass any within, which lifts this limit" if result.is_too_deep else "raise states_max"
    lines.append(f"If no value can grow forever, use fewer nodes or operations, or {larger_limit}.")
    return "\n".join(lines)


def _search_other_seeds(experiment: Experiment, bounds: Bounds, stages: Sequence[Stage]) -> None:
    """Look for a violation under other random choices. These searches share one budget of states."""
    current = trial()
    if not begin_experiment(current, experiment):
        return
    share = replace(bounds, states_max=bounds.states_max // OTHER_SEEDS)
    for seeded in map(experiment.seeded, seeds_to_run(current, OTHER_SEEDS)):
        with suppress(LookupError, NotComparable):  # the result is already reported as incomplete
            found = _explore(seeded, share, stages)
            if found.violation:
                failing, schedule, violation = _confirmed(seeded, found)
                fail(current, failing, violation, schedule)


def _confirmed(experiment: Experiment, found: Found) -> tuple[Experiment, Sequence[ScheduleStep], Violation]:
    """Replay a violation, and return the failure to report. Raise Undecided if it may be a false alarm.

    Labs' searches without a judge or ``at_rest`` are not replayed.
    """
    assert found.violation is not None
    reports_replay = trial().is_own_test or experiment.at_rest
    if found.violation.rule == REPEATABLE or not (reports_replay or experiment.judge):
        return experiment, found.schedule, found.violation

    experiment = with_cycle(experiment, found.cycle_start)
    _, steps_taken, violation = experiment.replay(found.schedule)
    if violation is None:
        raise Undecided(
            f"the search found a violation that did not occur in a replay: {found.violation.claim}\n"
            "A search needs deterministic handlers, and gives operation.id other values than a run does."
        )
    if reports_replay:  # it may end at an earlier violation, or describe this one better
        return experiment, steps_taken, violation
    return experiment, found.schedule, found.violation


def _was_found_in(system: System, saved: Counterexample) -> bool:
    """Whether model checking of this system found the counterexample."""
    if saved.seed != SEED:
        return False
    return all(saved.setup.get(key) == value for key, value in system.encoded().items())


def _lacks_check_name(saved: Counterexample) -> bool:
    """Whether model checking found the counterexample, but its file does not name the check."""
    return saved.seed == SEED and "name" not in saved.setup


def _replay(experiment: Experiment, saved: Counterexample) -> None:
    """Run the steps of a saved counterexample, and fail the check if they still violate an invariant."""
    experiment = replace(with_cycle(experiment, saved.cycle_start), duplicates=saved_duplicates(saved.setup))
    _, steps_taken, violation = experiment.replay(saved.schedule)
    trial().replayed = Replayed.of_schedule(experiment, saved.schedule)
    if violation and violation.is_unwritten:  # the run needs an exercise that has no answer yet
        raise Unwritten(violation.what)
    if violation:
        _fail(experiment, steps_taken, violation)
    trial().evidence[:] = [NO_LONGER_FAILS]


def _fail(experiment: Experiment, schedule: Sequence[ScheduleStep], violation: Violation) -> None:
    """Fail the check, with a shrunk counterexample unless only its status is wanted."""
    wants_counterexample = trial().explains
    if not wants_counterexample:
        raise failure_of(violation)
    budget = replay_budget(trial(), schedule)
    shrunk = counterexample(
        experiment, schedule, violation, check=trial().check.exercise, seed=SEED, replayed_max=budget
    )
    raise failure_of(violation, shrunk)
