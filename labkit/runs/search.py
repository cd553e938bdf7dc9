"""Explicit-state model checking: a bounded breadth-first search over all interleavings of a small system.

The network is modelled as the set of all messages ever sent, which covers loss, delay, reordering and
duplication. The search uses subsumption: it skips a state if an earlier state has the same local states and
at least the same messages. This is sound because messages may be lost. As in DSLabs, deep bugs are reached in
stages: search until a goal holds, then start a new search from that state.

With FIFO links the network is a queue per link instead (``fifo``). This gives many more states.

The search checks invariants (see ``nodes.facts``), but not properties of client histories such as
linearizability. It uses neither symmetry nor partial-order reduction.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from math import inf
from typing import Any

from labkit.nodes.counterexample import Step
from labkit.nodes.facts import Violation
from labkit.nodes.garbage_collection import without_collection
from labkit.nodes.message import NodeId
from labkit.runs import fifo
from labkit.runs.explorer import Experiment
from labkit.runs.fifo import FifoSpace
from labkit.runs.states import Edge, Global, Local, Space, Within

Goal = Callable[[Mapping[NodeId, Mapping[str, Any]]], bool]
"""A predicate on a global state. It receives each node's and client's observable state, by id."""

COVERS_MAX = 32
"""The limit on message sets stored for subsumption per tuple of local states. It affects only speed."""

WORK_MAX = 2
"""A search stops once its handler calls and their effects (sends, saves, ...) total WORK_MAX * states_max.

Without this limit, an endless exchange of replies would take minutes. Most searches use a tenth of the limit.
"""

COMPLETE, INCOMPLETE = "search complete within the bounds", "search incomplete"


@dataclass(frozen=True, slots=True)
class Stage:
    """A search stage that ends at `goal`. If `only` is not empty, only the listed nodes take steps."""

    goal: Goal
    only: tuple[NodeId, ...] = ()


@dataclass(frozen=True, slots=True)
class Bounds:
    """Limits for model checking: restarts, crashes inside handlers (``cuts``), and states.

    ``within(id, state)`` returns whether a node may enter `state`, for example to bound its term.
    ``queue_max`` limits the messages in flight on one FIFO link.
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
    that were skipped because they exceeded ``within`` or ``queue_max``.
    """

    violation: Violation | None
    schedule: tuple[Step, ...]
    states: int
    handlers: int
    is_complete: bool
    bounded: int = 0

    def __str__(self) -> str:
        size = f"{self.states:,} states explored with {self.handlers:,} handler calls"
        end = COMPLETE if self.is_complete else INCOMPLETE
        end = "violation found" if self.violation else end
        beyond = f" ({self.bounded:,} transitions exceeded the bounds)" if self.bounded else ""
        return f"{size}, {end}{beyond}"


class Search:
    """One breadth-first search: its states in order of discovery, each with the edge from its parent."""

    def __init__(self, space: Space, start: Global, path: tuple[Step, ...] = ()) -> None:
        self.space, self._path = space, path
        self.states: list[Global] = [start]
        self._parents: list[tuple[int, Edge | None]] = [(-1, None)]
        self._covers: dict[tuple[Local, ...], dict[int, int]] = defaultdict(dict)
        self._covered: set[int] = set()
        self.violation: Violation | None = None
        self.end = 0
        self.is_complete = False
        self.bounded = 0

    def run(
        self, states_max: int, goal: Goal | None = None, only: Sequence[NodeId] = (), work_max: float = inf
    ) -> bool:
        """Search for `goal` and return whether it was reached. Stop early at a violation or a limit."""
        places = [p for p, m in enumerate(self.space.members) if not only or m.id in only]
        if goal and goal(self._views(0)):
            return True
        for index, here in enumerate(self.states):  # the list is the BFS queue: ``_expand`` appends to it
            if index not in self._covered and self._expand(index, here, places, goal):
                return self.violation is None
            if len(self.states) >= states_max or self.space.work >= work_max:
                return False
        self.is_complete = True
        return False

    def schedule(self) -> tuple[Step, ...]:
        """Return the steps that led to the state at which the search ended."""
        steps, index = [], self.end
        while self._parents[index][1] is not None:
            index, edge = self._parents[index]
            assert edge is not None
            steps.append(edge.step)
        return self._path + tuple(reversed(steps))

    def _expand(self, index: int, here: Global, places: list[int], goal: Goal | None) -> bool:
        """Explore the successors of a state. Return whether the search should stop."""
        (locals_, emitted), options, covers = here, self.space.options, self._covers
        ways: list[tuple[int, list[Edge]]] = []
        for place in places:
            edges, loops = options(place, locals_[place], emitted)
            for edge in loops:
                if (
                    edge.emitted | emitted != emitted
                ):  # expand only this successor, which subsumes the current state
                    larger = emitted | edge.emitted
                    is_new = self._is_new(covers[locals_], larger)
                    return is_new and self._reach(index, edge, (locals_, larger), goal)
            if edges:
                ways.append((place, edges))
        left = emitted & self.space.restarts
        spent = emitted ^ left | left >> 1  # use up one restart: the low bits count them in unary
        for place, edges in ways:
            changed = list(locals_)
            for edge in edges:
                if not edge.after.is_within:
                    self.bounded += 1
                    continue
                changed[place] = edge.after
                after = tuple(changed)
                now = edge.emitted | (spent if edge.cost else emitted)
                seen = covers[after]
                if now in seen and not edge.broken:
                    continue  # fast path: most revisited states are exact duplicates
                if (self._is_new(seen, now) or edge.broken) and self._reach(index, edge, (after, now), goal):
                    return True
        return False

    def _reach(self, index: int, edge: Edge, state: Global, goal: Goal | None) -> bool:
        """Add a successor of the state at `index`. Return whether the successor is a violation or a goal."""
        self.end = len(self.states)
        self.states.append(state)
        self._parents.append((index, edge))
        if edge.broken or edge.facts:
            known = self.states[index][1]
            self.violation = edge.broken or self.space.clash(edge.facts & ~known, state[1])
        return self.violation is not None or (goal is not None and goal(self._views(self.end)))

    def _is_new(self, covers: dict[int, int], emitted: int) -> bool:
        """Add the message set `emitted` to `covers` and return True, unless a set in `covers` subsumes it.

        `covers` maps each message set seen with the same local states to the index of its global state.
        """
        smaller = []
        for known in covers:
            both = known | emitted
            if both == known:
                return False
            if both == emitted:
                smaller.append(known)
        for known in smaller:
            self._covered.add(covers.pop(known))
        if len(covers) > COVERS_MAX:
            covers.popitem()
        covers[emitted] = len(self.states)
        return True

    def _views(self, index: int) -> dict[NodeId, Mapping[str, Any]]:
        locals_ = self.states[index][0]
        return {member.id: locals_[place].view for place, member in enumerate(self.space.members)}


class FifoSearch(Search):
    """The search for FIFO links. The queues are the last element of each tuple of local states."""

    space: FifoSpace
    queue_max = 0

    def _expand(self, index: int, here: Global, places: list[int], goal: Goal | None) -> bool:
        locals_, emitted = here
        queues: Any = locals_[-1]
        left = emitted & self.space.restarts
        for place in places:
            for edge, sent in self.space.moves(place, locals_[place], queues):
                if edge.cost and not left:
                    continue
                now_queued: Any = fifo.after(queues, edge.step, sent)
                if not edge.after.is_within or any(len(queue) > self.queue_max for _, queue in now_queued):
                    self.bounded += 1
                    continue
                now = edge.emitted | (emitted ^ left | left >> 1 if edge.cost else emitted)
                state = (*locals_[:place], edge.after, *locals_[place + 1 : -1], now_queued), now
                is_new = self._is_new(self._covers[state[0]], now)
                if (is_new or edge.broken) and self._reach(index, edge, state, goal):
                    return True
        return False


def _space(experiment: Experiment, bounds: Bounds) -> Space:
    kind = FifoSpace if experiment.system.fifo else Space
    return kind(experiment, restarts=bounds.restarts, cuts=bounds.cuts, within=bounds.within)


def _search_from(space: Space, start: Global, bounds: Bounds, path: tuple[Step, ...] = ()) -> Search:
    if not isinstance(space, FifoSpace):
        return Search(space, start, path)
    bounded = FifoSearch(space, start, path)
    bounded.queue_max = bounds.queue_max
    return bounded


@without_collection()
def search(experiment: Experiment, bounds: Bounds | None = None, stages: Sequence[Stage] = ()) -> Found:
    """Explore every state within `bounds`, after reaching the goal of each stage in turn.

    Raise NotComparable if a node's state cannot be compared, and LookupError if a goal is not reached.
    """
    bounds = bounds or Bounds()
    with closing(_space(experiment, bounds)) as space:
        return _search_in_stages(space, bounds, stages)


def _search_in_stages(space: Space, bounds: Bounds, stages: Sequence[Stage]) -> Found:
    state, broken = space.start()
    if broken:
        return Found(broken, (), 1, space.handlers, False)
    seen, bounded = 0, 0
    path: tuple[Step, ...] = ()
    for stage in [*stages, Stage(lambda _: False)]:
        one = _search_from(space, state, bounds, path)
        goal = stage.goal if stage in stages else None
        reached = one.run(bounds.states_max - seen, goal, stage.only, WORK_MAX * bounds.states_max)
        seen, bounded = seen + len(one.states), bounded + one.bounded
        if one.violation or not reached:
            break
        state, path = one.states[one.end], one.schedule()
    if stage in stages and not one.violation:
        raise LookupError(f"stage {stages.index(stage) + 1} did not reach its goal in {seen:,} states")
    schedule = one.schedule() if one.violation else ()
    return Found(one.violation, schedule, seen, space.handlers, one.is_complete, bounded)


def stuck(
    experiment: Experiment, goal: Goal, bounds: Bounds | None = None, only: Sequence[NodeId] = ()
) -> tuple[Step, ...] | None:
    """Find a dead state: one from which `goal` is unreachable even without further faults.

    Return the schedule that leads to it, or None. If `only` is given, only those nodes act after that state.
    This tests whether the goal depends on the other nodes.

    This is a liveness check for terminating protocols, and needs no fairness assumption. It searches for the
    goal from every reachable combination of local states, with an empty network (FIFO queues are kept). Raise
    LookupError if any of these searches exceeds ``bounds.states_max`` states, or finds a safety violation.
    """
    bounds = bounds or Bounds()
    space = _space(experiment, bounds)
    reach = _search_from(space, space.start()[0], bounds)
    reach.run(bounds.states_max)
    _require_complete(reach, bounds)
    asked: set[tuple[Local, ...]] = set()
    for index, (locals_, emitted) in enumerate(reach.states):
        if locals_ not in asked:
            asked.add(locals_)
            onward = _search_from(space, (locals_, emitted & space.facts), bounds)
            if not onward.run(bounds.states_max, goal, only):
                _require_complete(onward, bounds)
                reach.end = index
                return reach.schedule()
    return None


def _require_complete(one: Search, bounds: Bounds) -> None:
    if one.violation:
        raise LookupError(f"the search ended at a safety violation: {one.violation.what.splitlines()[0]}")
    if not one.is_complete:
        raise LookupError(f"more than {bounds.states_max:,} states: tighten the bounds, or raise states_max")
