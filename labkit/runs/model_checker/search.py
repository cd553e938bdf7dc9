"""Explicit-state model checking: try every order of events in a small system, looking for a violation.

The ``model_check`` of a lab's checks is built on ``search``, which can also be called directly::

    found = search(Experiment(program, System.of(3, "Raft")), Bounds(restarts=1))
    found.violation  # such as two leaders in one term, or None
    found.schedule  # the deliveries, timeouts and restarts that lead to it

As in DSLabs, deep bugs are reached in *stages*: search until a goal holds, such as "there is a leader", and
then start a new search from that state. ``stuck`` looks for a state from which a goal is unreachable.

A ``Space`` is the graph of states, and a ``Search`` traverses it breadth first. The network is modelled as
the set of all messages ever sent, which covers loss, delay, reordering and duplication. With FIFO links it is
a queue per link instead, which gives many more states.

The search checks facts (see ``nodes.facts``), the experiment's conditions and, given a judge, properties of
client histories such as linearizability. It uses neither symmetry nor partial-order reduction.
"""

from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from math import inf
from typing import Any

from labkit.nodes.facts import Violation
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import NodeId
from labkit.nodes.text.phrases import COMPLETE, INCOMPLETE
from labkit.runs.model_checker.breadth_first import Search, StatePredicate
from labkit.runs.model_checker.dead_ends import dead_ends
from labkit.runs.model_checker.fifo import FifoSearch, FifoSpace
from labkit.runs.model_checker.growth import Growth, fastest_growth
from labkit.runs.model_checker.member_graph import LocalState
from labkit.runs.model_checker.observed_state import HistoryNeeded
from labkit.runs.model_checker.operation_ids import with_ids_of_run
from labkit.runs.model_checker.states import GlobalState, Space, Within
from labkit.runs.schedules.experiment import Experiment, Judge
from labkit.support.interpreter.garbage_collection import gc_disabled

Goal = StatePredicate
"""A predicate on a global state. It receives each node's and client's observable state, by id."""

WORK_PER_STATE = 2
"""A search may spend this many handler calls and effects for each of its ``states_max``.

Without this limit, an endless exchange of replies would take minutes. Most searches use a tenth of the limit.
"""

UNDECIDED_MAX = 200
"""The size of the sample in ``Found.undecided``."""


@dataclass(frozen=True, slots=True)
class Stage:
    """A search stage that ends at `goal`. If `only` is not empty, only the listed nodes take steps."""

    goal: Goal
    only: tuple[NodeId, ...] = ()


@dataclass(frozen=True, slots=True)
class Bounds:
    """Limits for model checking: restarts, crashes inside handlers (``cuts``), and states.

    ``within(id, state)`` returns whether a node may enter `state`, for example to bound its term.
    A step is skipped if it sends on a FIFO link that already has ``queue_max`` messages in flight.
    """

    restarts: int = 0
    cuts: bool = False
    states_max: int = 200_000
    within: Within | None = None
    queue_max: int = 8


@dataclass(frozen=True, slots=True)
class Found:
    """The result of a search: a violation and its schedule, if any, and statistics.

    ``is_complete`` means that every state within the bounds was explored. ``bounded`` counts the transitions
    that were skipped because they exceeded ``within`` or ``queue_max``. ``handlers`` counts handler calls.
    """

    violation: Violation | None
    schedule: tuple[ScheduleStep, ...]
    states: int
    handlers: int
    is_complete: bool
    bounded: int = 0
    has_drawn: bool = field(default=False, repr=False)  # whether a node used ``self.random``
    has_facts: bool = field(default=False, repr=False)
    completed: int = field(default=0, repr=False)  # the number of operations that succeed in some state
    completed_calls: frozenset[tuple[NodeId, int]] = field(default=frozenset(), repr=False)  # see ``Space``
    has_moved: bool = field(default=True, repr=False)  # whether any step was within the bounds
    is_too_deep: bool = field(default=False, repr=False)  # whether it stopped at its limit of depth
    growth: Growth | None = field(default=None, repr=False)  # the likely reason why it is incomplete
    cycle_start: int | None = field(default=None, repr=False)  # in a livelock, the first index that repeats
    undecided: tuple[tuple[ScheduleStep, ...], ...] = field(default=(), repr=False)
    """Schedules that lead to dead ends in which the search cannot decide ``at_rest``; see ``dead_ends``."""

    def __str__(self) -> str:
        size = f"{self.states:,} states explored with {self.handlers:,} handler calls"
        if self.violation:
            outcome = "violation found"
        elif self.is_complete:
            outcome = COMPLETE
        else:
            outcome = INCOMPLETE
        beyond = f" ({self.bounded:,} transitions exceeded the bounds)" if self.bounded else ""
        return f"{size}, {outcome}{beyond}"


class PredicateError(LookupError):
    """A stage's goal or ``Bounds.within`` read a key or an index that a state does not have."""


def _named(predicate: Callable[..., bool], name: str) -> Callable[..., bool]:
    """Wrap a predicate, so that its KeyError is not mistaken for the LookupError of an unreachable goal."""

    def call(*arguments: Any) -> bool:
        try:
            return predicate(*arguments)
        except (KeyError, IndexError) as error:
            raise PredicateError(f"{name} raised {type(error).__name__}: {error}") from error

    return call


def _space(experiment: Experiment, bounds: Bounds, **options: Any) -> Space:
    create = partial(FifoSpace, queue_max=bounds.queue_max) if experiment.system.fifo else Space
    within = _named(bounds.within, "Bounds.within") if bounds.within else None
    return create(experiment, restarts=bounds.restarts, cuts=bounds.cuts, within=within, **options)


def _search_from(space: Space, start: GlobalState, path: tuple[ScheduleStep, ...] = ()) -> Search:
    """Prepare a search from the global state `start`, to which the steps in `path` have led."""
    if not isinstance(space, FifoSpace):
        return Search(space, start, path)
    return FifoSearch(space, start, path)


@gc_disabled()
def search(
    experiment: Experiment,
    bounds: Bounds | None = None,
    stages: Sequence[Stage] = (),
    *,
    judge: Judge | None = None,
    unique_ids: bool = False,
    depth_max: float = inf,
    finds_growth: bool = False,
) -> Found:
    """Explore every state within `bounds`, after reaching the goal of each stage in turn.

    `judge` checks each distinct history. ``experiment.judge`` is not used, as it may need a whole run.
    With a judge, ``at_rest`` or `unique_ids`, operations have distinct ids, and may end only once.
    `depth_max` applies to each stage. With `finds_growth`, an incomplete search sets ``Found.growth``.
    Raise NotComparable if a node's state cannot be compared, and LookupError if a goal is not reached.
    """
    bounds = bounds or Bounds()
    unique_ids = unique_ids or bool(experiment.at_rest)

    def run(*, keeps_history: bool) -> Found:
        space = _space(experiment, bounds, judge=judge, unique_ids=unique_ids, keeps_history=keeps_history)
        with closing(space):
            found = _search_in_stages(space, bounds, stages, depth_max)
            if finds_growth and not (found.is_complete or found.violation):
                snapshots = space.snapshots
                found = replace(found, growth=fastest_growth(snapshots[: len(space.members)], snapshots))
            return _with_ids_of_run(found, space) if unique_ids or judge else found

    with suppress(HistoryNeeded):  # histories multiply the states, and most conditions do not read one
        return run(keeps_history=False)
    return run(keeps_history=True)


def _with_ids_of_run(found: Found, space: Space) -> Found:
    def translated(schedule: Sequence[ScheduleStep]) -> tuple[ScheduleStep, ...]:
        return tuple(with_ids_of_run(space.members, schedule)) if schedule else ()

    return replace(
        found, schedule=translated(found.schedule), undecided=tuple(map(translated, found.undecided))
    )


def _search_in_stages(space: Space, bounds: Bounds, stages: Sequence[Stage], depth_max: float) -> Found:
    state, violation = space.start()
    if violation:
        return Found(violation, schedule=(), states=1, handlers=space.handlers, is_complete=False)

    work_max = WORK_PER_STATE * bounds.states_max
    totals = _Totals()
    path: tuple[ScheduleStep, ...] = ()
    for number, stage in enumerate(stages, 1):
        goal = _named(stage.goal, f"the goal of stage {number}")
        current = _search_from(space, state, path)
        reached = current.run(bounds.states_max - totals.states, goal, stage.only, work_max, depth_max)
        totals.add(current)
        if current.violation:
            return _result(current, totals)
        if not reached:
            raise LookupError(f"stage {number} did not reach its goal in {totals.states:,} states")
        state = current.states[current.end]
        path = current.schedule()

    current = _search_from(space, state, path)
    current.run(bounds.states_max - totals.states, work_max=work_max, depth_max=depth_max)
    totals.add(current)
    found = _result(current, totals)
    if space.at_rest and isinstance(current, FifoSearch) and not found.violation:
        return _with_dead_ends(found, current)
    return found


def _with_dead_ends(found: Found, finished: FifoSearch) -> Found:
    """Test ``at_rest`` where runs go on forever, and add a livelock or the undecided dead ends to `found`."""
    undecided = []
    for end in dead_ends(finished):
        if not end.is_fair:
            undecided.append(end.entry)
            continue
        violations = [finished.space.violated_at_rest(finished.states[index][0]) for index in end.transitions]
        if all(violations):
            path = finished.schedule_to(end.entry)
            schedule = (*path, *end.fair_cycle())
            return replace(found, violation=violations[0], schedule=schedule, cycle_start=len(path))
        if any(violations):
            undecided.append(end.entry)
    sample = undecided[:: len(undecided) // UNDECIDED_MAX + 1]
    return replace(found, undecided=tuple(map(finished.schedule_to, sample)))


@dataclass
class _Totals:
    """The statistics of the finished stages. Their states are not kept, to save memory."""

    states: int = 0
    edges_out_of_bounds: int = 0
    has_moved: bool = False

    def add(self, finished: Search) -> None:
        self.states += len(finished.states)
        self.edges_out_of_bounds += finished.edges_out_of_bounds
        self.has_moved |= finished.has_moved


def _result(last: Search, totals: _Totals) -> Found:
    """Combine the outcome of the last search with the statistics of all."""
    return Found(
        violation=last.violation,
        schedule=last.schedule() if last.violation else (),
        states=totals.states,
        handlers=last.space.handlers,
        is_complete=last.is_complete,
        bounded=totals.edges_out_of_bounds,
        has_drawn=last.space.has_drawn,
        has_facts=bool(last.space.bits.fact_mask),
        completed=len(last.space.ended["ok"]),
        completed_calls=frozenset().union(*last.space.ended.values()),
        has_moved=totals.has_moved,
        is_too_deep=last.is_too_deep,
    )


def stuck(
    experiment: Experiment, goal: Goal, bounds: Bounds | None = None, only: Sequence[NodeId] = ()
) -> tuple[ScheduleStep, ...] | None:
    """Find a dead state: one from which `goal` is unreachable even without further faults.

    Return the schedule that leads to it, or None. If `only` is given, only those nodes act after that state.
    This tests whether the goal depends on the other nodes.

    This is a liveness check for terminating protocols, and needs no fairness assumption. It searches for the
    goal from every reachable combination of local states, with an empty network (FIFO queues are kept). Raise
    LookupError if any of these searches exceeds ``bounds.states_max`` states, or finds a safety violation.
    """
    bounds = bounds or Bounds()
    with closing(_space(experiment, bounds)) as space:
        return _schedule_to_dead_state(space, goal, bounds, only)


def _schedule_to_dead_state(
    space: Space, goal: Goal, bounds: Bounds, only: Sequence[NodeId]
) -> tuple[ScheduleStep, ...] | None:
    start, violation = space.start()
    _require_safe(violation)
    reachable = _search_from(space, start)
    reachable.run(bounds.states_max)
    _require_complete(reachable, bounds)

    checked: set[tuple[LocalState, ...]] = set()
    for index, (local_states, emitted) in enumerate(reachable.states):
        if local_states in checked:
            continue
        checked.add(local_states)
        # `emitted` is a bit set. Clear its messages and remaining restarts, and keep only the nodes' earlier
        # claims (*facts*), against which invariants are checked.
        facts_only = emitted & space.bits.fact_mask
        onward = _search_from(space, (local_states, facts_only))
        reaches_goal = onward.run(bounds.states_max, goal, only)
        if not reaches_goal:
            _require_complete(onward, bounds)
            return reachable.schedule_to(index)
    return None


def _require_safe(violation: Violation | None) -> None:
    if violation:
        summary = violation.what.splitlines()[0]
        raise LookupError(f"the search ended at a safety violation: {summary}")


def _require_complete(finished: Search, bounds: Bounds) -> None:
    _require_safe(finished.violation)
    if not finished.is_complete:
        raise LookupError(f"more than {bounds.states_max:,} states: tighten the bounds, or raise states_max")
