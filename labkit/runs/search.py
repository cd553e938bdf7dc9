"""Explicit-state model checking: a bounded breadth-first search over all interleavings of a small system.

The network is modelled as the set of all messages ever sent, which covers loss, delay, reordering and
duplication. The search uses subsumption: it skips a state if an earlier state has the same local states and
at least the same messages. This is sound because messages may be lost. As in DSLabs, deep bugs are reached in
stages: search until a goal holds, then start a new search from that state.

A global state is a pair: the local state of each node and client, and ``emitted``, an int that is the bit set
of the sent messages, asserted facts and remaining restarts. ``states`` computes the transitions (*edges*). A
*place* is the index of a node or client among the local states.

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

COMPLETE = "search complete within the bounds"
INCOMPLETE = "search incomplete"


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
        if self.violation:
            outcome = "violation found"
        elif self.is_complete:
            outcome = COMPLETE
        else:
            outcome = INCOMPLETE
        beyond = f" ({self.bounded:,} transitions exceeded the bounds)" if self.bounded else ""
        return f"{size}, {outcome}{beyond}"


class Search:
    """One breadth-first search: its states in order of discovery, each with the edge from its parent."""

    def __init__(self, space: Space, start: Global, path: tuple[Step, ...] = ()) -> None:
        self.space = space
        self._path = path  # the steps that led to `start`
        self.states: list[Global] = [start]
        self._parents: list[tuple[int, Edge | None]] = [(-1, None)]  # parallel to ``states``

        self._covers: dict[tuple[Local, ...], dict[int, int]] = defaultdict(dict)  # see ``_is_new``
        self._subsumed: set[int] = set()  # the indexes of the states that need not be expanded

        self.violation: Violation | None = None
        self.end = 0  # the index of the state at which the search ended
        self.is_complete = False
        self.bounded = 0  # the number of transitions that exceeded the bounds

    def run(
        self, states_max: int, goal: Goal | None = None, only: Sequence[NodeId] = (), work_max: float = inf
    ) -> bool:
        """Search for `goal` and return whether it was reached. Stop early at a violation or a limit."""
        places = [place for place, member in enumerate(self.space.members) if not only or member.id in only]
        if goal and goal(self._views(0)):
            return True

        for index, state in enumerate(self.states):  # the list is the BFS queue: ``_expand`` appends to it
            if index not in self._subsumed and self._expand(index, state, places, goal):
                return self.violation is None
            if len(self.states) >= states_max or self.space.work >= work_max:
                return False
        self.is_complete = True
        return False

    def schedule(self) -> tuple[Step, ...]:
        """Return the steps that led to the state at which the search ended."""
        steps = []
        parent, edge = self._parents[self.end]
        while edge is not None:
            steps.append(edge.step)
            parent, edge = self._parents[parent]
        return self._path + tuple(reversed(steps))

    def _expand(self, index: int, state: Global, places: list[int], goal: Goal | None) -> bool:
        """Explore the successors of a state. Return whether the search should stop.

        This is the model checker's inner loop, so its two stages are not separate functions.
        """
        local_states, emitted = state
        covers = self._covers

        # Collect the enabled edges. If a self-loop emits anything new, its successor subsumes this state,
        # so only that successor is explored.
        enabled: list[tuple[int, list[Edge]]] = []
        for place in places:
            edges, loops = self.space.options(place, local_states[place], emitted)
            for edge in loops:
                emitted_after = emitted | edge.emitted
                if emitted_after != emitted:
                    is_new = self._is_new(covers[local_states], emitted_after)
                    return is_new and self._reach(index, edge, (local_states, emitted_after), goal)
            if edges:
                enabled.append((place, edges))

        # The low bits count the remaining restarts in unary, so shifting them uses one up.
        restarts = emitted & self.space.restarts
        after_restart = (emitted ^ restarts) | (restarts >> 1)

        # Follow each edge.
        for place, edges in enabled:
            draft = list(local_states)
            for edge in edges:
                if not edge.after.is_within:
                    self.bounded += 1
                    continue
                draft[place] = edge.after
                locals_after = tuple(draft)
                emitted_after = edge.emitted | (after_restart if edge.cost else emitted)

                seen = covers[locals_after]
                if emitted_after in seen and not edge.violation:
                    continue  # fast path: most revisited states are exact duplicates
                should_add = self._is_new(seen, emitted_after) or edge.violation
                if should_add and self._reach(index, edge, (locals_after, emitted_after), goal):
                    return True
        return False

    def _reach(self, index: int, edge: Edge, state: Global, goal: Goal | None) -> bool:
        """Add a successor of the state at `index`. Return whether the successor is a violation or a goal."""
        self.end = len(self.states)
        self.states.append(state)
        self._parents.append((index, edge))
        if edge.violation or edge.facts:
            _, emitted_before = self.states[index]
            _, emitted_after = state
            new_facts = edge.facts & ~emitted_before
            self.violation = edge.violation or self.space.clash(new_facts, emitted_after)

        if self.violation is not None:
            return True
        return goal is not None and goal(self._views(self.end))

    def _is_new(self, covers: dict[int, int], emitted: int) -> bool:
        """Add the message set `emitted` to `covers` and return True, unless a set in `covers` subsumes it.

        `covers` maps each message set seen with the same local states to the index of its global state.
        """
        subsets = []
        for known in covers:
            union = known | emitted
            if union == known:
                return False
            if union == emitted:
                subsets.append(known)

        for known in subsets:
            self._subsumed.add(covers.pop(known))
        if len(covers) > COVERS_MAX:
            covers.popitem()
        covers[emitted] = len(self.states)
        return True

    def _views(self, index: int) -> dict[NodeId, Mapping[str, Any]]:
        """Return the observable state of each node and client in the global state at `index`."""
        local_states, _ = self.states[index]
        return {member.id: local_states[place].view for place, member in enumerate(self.space.members)}


class FifoSearch(Search):
    """The search for FIFO links. The queues are the last element of each tuple of local states."""

    space: FifoSpace
    queue_max = 0

    def _expand(self, index: int, state: Global, places: list[int], goal: Goal | None) -> bool:
        local_states, emitted = state
        queues: Any = local_states[-1]
        restarts = emitted & self.space.restarts
        after_restart = (emitted ^ restarts) | (restarts >> 1)  # as in ``Search._expand``

        for place in places:
            for edge, sent in self.space.moves(place, local_states[place], queues):
                if edge.cost and not restarts:
                    continue
                queues_after: Any = fifo.after(queues, edge.step, sent)
                if not edge.after.is_within or any(len(queue) > self.queue_max for _, queue in queues_after):
                    self.bounded += 1
                    continue

                locals_after = (
                    *local_states[:place],
                    edge.after,
                    *local_states[place + 1 : -1],
                    queues_after,
                )
                emitted_after = edge.emitted | (after_restart if edge.cost else emitted)
                should_add = self._is_new(self._covers[locals_after], emitted_after) or edge.violation
                if should_add and self._reach(index, edge, (locals_after, emitted_after), goal):
                    return True
        return False


def _space(experiment: Experiment, bounds: Bounds) -> Space:
    space_class = FifoSpace if experiment.system.fifo else Space
    return space_class(experiment, restarts=bounds.restarts, cuts=bounds.cuts, within=bounds.within)


def _search_from(space: Space, start: Global, bounds: Bounds, path: tuple[Step, ...] = ()) -> Search:
    if not isinstance(space, FifoSpace):
        return Search(space, start, path)
    fifo_search = FifoSearch(space, start, path)
    fifo_search.queue_max = bounds.queue_max
    return fifo_search


@without_collection()
def search(experiment: Experiment, bounds: Bounds | None = None, stages: Sequence[Stage] = ()) -> Found:
    """Explore every state within `bounds`, after reaching the goal of each stage in turn.

    Raise NotComparable if a node's state cannot be compared, and LookupError if a goal is not reached.
    """
    bounds = bounds or Bounds()
    with closing(_space(experiment, bounds)) as space:
        return _search_in_stages(space, bounds, stages)


def _search_in_stages(space: Space, bounds: Bounds, stages: Sequence[Stage]) -> Found:
    state, violation = space.start()
    if violation:
        return Found(violation, schedule=(), states=1, handlers=space.handlers, is_complete=False)

    explored = 0
    bounded = 0
    path: tuple[Step, ...] = ()
    exhaustive = Stage(lambda _: False)  # the last stage has no goal, so it explores everything
    for stage in [*stages, exhaustive]:
        current = _search_from(space, state, bounds, path)
        goal = None if stage is exhaustive else stage.goal
        reached = current.run(bounds.states_max - explored, goal, stage.only, WORK_MAX * bounds.states_max)
        explored += len(current.states)
        bounded += current.bounded
        if current.violation or not reached:
            break
        state = current.states[current.end]
        path = current.schedule()

    if stage is not exhaustive and not current.violation:
        number = stages.index(stage) + 1
        raise LookupError(f"stage {number} did not reach its goal in {explored:,} states")
    schedule = current.schedule() if current.violation else ()
    return Found(current.violation, schedule, explored, space.handlers, current.is_complete, bounded)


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
    start, _ = space.start()
    reachable = _search_from(space, start, bounds)
    reachable.run(bounds.states_max)
    _require_complete(reachable, bounds)

    checked: set[tuple[Local, ...]] = set()
    for index, (local_states, emitted) in enumerate(reachable.states):
        if local_states in checked:
            continue
        checked.add(local_states)
        facts_only = emitted & space.facts  # no messages, and no restarts left
        onward = _search_from(space, (local_states, facts_only), bounds)
        if not onward.run(bounds.states_max, goal, only):
            _require_complete(onward, bounds)
            reachable.end = index
            return reachable.schedule()
    return None


def _require_complete(finished: Search, bounds: Bounds) -> None:
    if finished.violation:
        summary = finished.violation.what.splitlines()[0]
        raise LookupError(f"the search ended at a safety violation: {summary}")
    if not finished.is_complete:
        raise LookupError(f"more than {bounds.states_max:,} states: tighten the bounds, or raise states_max")
