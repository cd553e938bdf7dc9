"""Test a system on random *walks*: runs without a clock, in which any pending event may come next.

A failure raises ``CheckViolation`` with a shrunk schedule. A pass adds a line such as "300 random schedules"
to the trial's evidence.
"""

from collections.abc import Iterable
from dataclasses import replace
from math import inf
from typing import Any

from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import Program
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.plain_data.plain_text import counted
from labkit.nodes.system import System
from labkit.runs.derived_facts import Derive
from labkit.runs.schedules.continuation import continuation, settle
from labkit.runs.schedules.experiment import Experiment, Judge
from labkit.runs.schedules.explorer import Length, Walk, length_for_workload, random_walk, varied_walk
from labkit.runs.schedules.world import World
from labkit.testing.seeded_runs.experiments import begin_experiment, seeds_to_run
from labkit.testing.seeded_runs.schedule_failure import fail
from labkit.testing.verdicts.conditions import (
    UserCondition,
    checked_at_rest,
    checked_invariant,
    note_unsettled,
)
from labkit.testing.verdicts.judges import checked_judge
from labkit.testing.verdicts.trials import Trial, trial

NODE_STATE = ("observe", "handle", "storage")
"""The methods of a run that read a node's current state."""


def walks(
    program: Program,
    system: System,
    *,
    count: int = 300,
    limits: Walk | None = None,
    derive: Iterable[Derive] = (),
    judge: Judge | None = None,
    invariant: UserCondition | None = None,
    at_rest: UserCondition | None = None,
) -> None:
    """Randomized testing: run `count` random schedules without a clock. A violation fails the check.

    Any pending timer may fire next, so a protocol whose safety depends on timing fails.
    A schedule has no faults but delays, unless you pass ``limits=Walk(restarts=2, duplicates=True)``.
    In your own test, the schedules vary in length, timers and order, and short ones come first.
    The check's budget scales `count`, as in `scenarios`.

    `invariant` and `at_rest` are those of ``model_check``, but `at_rest` does not need `fifo`.
    With `at_rest`, each schedule continues beyond its limits, without faults, until it is at rest or the
    condition keeps holding. If neither happens, the result is inconclusive.
    `judge` tests the history or the trace of each schedule. Only the conditions may read the nodes' state.
    """
    if limits and not isinstance(limits, Walk):
        raise TypeError(f"expected limits=Walk(...), but got {limits!r}")
    current = trial()
    judge = checked_judge(judge)
    if judge and current.is_own_test:
        judge = _without_node_state(judge)
    experiment = Experiment(program, system, tuple(derive), judge)
    experiment = replace(experiment, invariant=checked_invariant(invariant), at_rest=checked_at_rest(at_rest))
    needed = length_for_workload(experiment) if current.is_own_test else None
    run_walks(current, experiment, limits or Walk(), current.count(count), needed)


def run_walks(
    current: Trial, experiment: Experiment, limits: Walk, count: int, needed: Length | None = None
) -> None:
    """Run `count` random schedules as one experiment. They vary if the length `needed` is given."""
    # A check may have several experiments. A replay, for example, skips all but the one that failed.
    if not begin_experiment(current, experiment):
        return
    events = 0
    rested = 0  # the number of schedules that ended at rest, if there is a condition for that
    has_pending_events = False
    unsettled: list[ScheduleStep] = []
    for number, seed in enumerate(seeds_to_run(current, count)):
        if needed:
            world, schedule = varied_walk(experiment, seed, limits, needed, number, count)
        else:
            world, schedule = random_walk(experiment, seed, limits)
        if experiment.at_rest and not unsettled:
            has_settled = settle(world, schedule, experiment.at_rest, seed)
            unsettled = [] if has_settled else schedule
        violation = experiment.verdict(world)
        is_own_judgement = current.is_own_test and not world.violation  # by the judge, at the walk's end
        if violation and is_own_judgement and not violation.safety:
            _fail_unless_cut_off(current, experiment.seeded(seed), world, schedule, violation)
        elif violation:
            world.close()
            fail(current, experiment.seeded(seed), violation, schedule)
        current.note_coverage(world)
        has_pending_events = has_pending_events or bool(world.options())
        world.close()
        events += len(schedule)
        rested += world.has_rested
    if has_pending_events and not events:
        current.caveats.append("the limits allow no step: raise steps_max or timers in limits=Walk(...)")
    if unsettled:
        note_unsettled(unsettled)
    kind = "random schedule" if limits.demotions is None else "priority-based schedule"
    summary = f"{counted(count, kind)} ({events:,} events)"
    current.evidence.append(f"{summary}, of which {rested:,} came to rest" if rested else summary)


def _fail_unless_cut_off(
    current: Trial, experiment: Experiment, world: World, schedule: list[ScheduleStep], violation: Violation
) -> None:
    """Handle the `violation` of a judge that may test liveness: finish the run, and ask the judge again."""
    events_of_walk = world.events
    further_steps = list(continuation(world, experiment.seed))
    final_violation = experiment.verdict(world)
    if final_violation is None:
        return
    world.close()
    if world.violation:
        fail(current, experiment, world.violation, schedule + further_steps)
    if world.is_at_rest:
        fail(current, _without_early_stops(experiment, inf), final_violation, schedule + further_steps)
    fail(current, _without_early_stops(experiment, events_of_walk), violation, schedule)


def _without_early_stops(experiment: Experiment, events_min: float) -> Experiment:
    """Let the judge reject a shorter run only if that is at rest. Any other would fail a test of liveness."""

    def judge(run: Any) -> Violation | None:
        return experiment.verdict(run) if run.is_at_rest or run.events >= events_min else None

    return replace(experiment, judge=judge)


def _without_node_state(judge: Judge) -> Judge:
    """Wrap a judge, so that it cannot pass a protocol by looking at one arbitrary state of each walk."""

    def restricted(run: Any) -> Violation | None:
        record: Any = _RunRecord(run)
        return judge(record)

    return restricted


class _RunRecord:
    """A run without the methods in NODE_STATE."""

    def __init__(self, run: World) -> None:
        self._run = run

    def __repr__(self) -> str:
        return "run"

    def __getattr__(self, name: str) -> Any:
        if name in NODE_STATE:
            raise TypeError(
                f"a judge of walks cannot call run.{name}, because it sees the nodes only at a walk's end. "
                "To test their state, pass invariant= (for every state) or at_rest= (for the end of a run)"
            )
        return getattr(self._run, name)
