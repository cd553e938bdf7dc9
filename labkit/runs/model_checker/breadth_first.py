"""The model checker's breadth-first search over global states. ``search`` sets it up and reports its result.

A ``Space`` supplies the edges::

    search = Search(space, start)
    reached = search.run(states_max=10_000, goal=has_leader)
    if reached or search.violation:
        search.schedule()  # the steps that lead there

Suppose that two global states have the same local states, and that one has emitted {a} and the other {a, b}.
The second can do all that the first can, because it need never deliver b. It *subsumes* the first, which is
therefore not explored. With bit sets, ``x | y == x`` tests whether x includes y.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from math import inf
from typing import Any

from labkit.nodes.facts import Violation
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import NodeId
from labkit.runs.model_checker.member_graph import BitSet, Edge, LocalState
from labkit.runs.model_checker.states import GlobalState, Space

StatePredicate = Callable[[Mapping[NodeId, Mapping[str, Any]]], bool]
"""A predicate on a global state. It receives each node's and client's observable state, by id."""


SeenSets = dict[BitSet, int]
"""The ``emitted`` sets seen with one tuple of local states, each with its index in ``Search.states``."""

SEEN_SETS_MAX = 32
"""The size at which a ``SeenSets`` stops growing, since each new state scans one. It affects only speed."""


class Search:
    """One breadth-first search: its states in order of discovery, each with the edge from its parent.

    ``grading.schedules`` subclasses it, and overrides ``_add_successor`` and ``_register_unless_subsumed``.
    """

    def __init__(self, space: Space, start: GlobalState, path: tuple[ScheduleStep, ...] = ()) -> None:
        self.space = space
        self._path = path  # the steps that led to `start`
        self.states: list[GlobalState] = [start]
        self._parents = [-1]  # the index of each state's parent
        self._edges: list[Edge | None] = [None]  # the edge from that parent

        self._seen_by_locals: dict[tuple[LocalState, ...], SeenSets] = defaultdict(dict)
        self._subsumed: set[int] = set()  # the indexes of the states that need not be expanded

        # The results of ``run``
        self.violation: Violation | None = None
        self.end = 0  # the index of the state at which the search ended
        self.explored = 0  # the number of states, from the first, that have left the queue
        self.is_complete = False
        self.is_too_deep = False  # whether it stopped at its limit of depth
        self.edges_out_of_bounds = 0

    def run(
        self,
        states_max: int,
        goal: StatePredicate | None = None,
        only: Sequence[NodeId] = (),
        work_max: float = inf,
        depth_max: float = inf,
    ) -> bool:
        """Search for `goal` and return whether it was reached. Stop early at a violation or a limit.

        If `only` lists any members, only those take steps. `work_max` limits the number of handler calls
        plus their effects, and `depth_max` the number of steps from the start.
        """
        members = enumerate(self.space.members)
        active_members = [index for index, member in members if not only or member.id in only]
        if goal and goal(self._observable_states(0)):
            return True

        depth = 0
        next_level = 1  # the index of the first state that is one step deeper
        for index, state in enumerate(self.states):  # the list is the BFS queue: ``_expand`` appends to it
            if index == next_level:
                depth += 1
                next_level = len(self.states)
                if depth > depth_max:
                    self.is_too_deep = True
                    return False
            if index not in self._subsumed:
                should_stop = self._expand(index, state, active_members, goal)
                if should_stop:
                    return self.violation is None  # without a violation, it stopped at the goal
            self.explored = index + 1
            if len(self.states) >= states_max or self.space.work >= work_max:
                return False
        self.is_complete = True
        return False

    @property
    def has_moved(self) -> bool:
        """Whether the search has taken a step that changes a local state or a queue."""
        start, _ = self.states[0]
        return any(local_states != start for local_states, _ in self.states)

    def schedule(self) -> tuple[ScheduleStep, ...]:
        """Return the steps that led to the state at which the search ended."""
        return self.schedule_to(self.end)

    def schedule_to(self, index: int) -> tuple[ScheduleStep, ...]:
        """Return the steps that lead to ``states[index]``."""
        steps = []
        while (edge := self._edges[index]) is not None:
            steps.append(edge.step)
            index = self._parents[index]
        return self._path + tuple(reversed(steps))

    def _expand(  # noqa: C901
        self, index: int, state: GlobalState, active_members: list[int], goal: StatePredicate | None
    ) -> bool:
        """Explore the successors of a state. Return True if one is a violation or a goal.

        This is the model checker's inner loop, so its two stages are not separate functions.
        """
        local_states, emitted = state
        seen_by_locals = self._seen_by_locals

        # Collect the enabled edges. A loop, such as a heartbeat, leaves its member's state unchanged. If it
        # emits anything new, its successor subsumes this state, so only that successor is explored.
        enabled: list[tuple[int, list[Edge]]] = []
        for member_index in active_members:
            edges, loops = self.space.enabled_edges(member_index, local_states[member_index], emitted)
            for edge in loops:
                emitted_after = emitted | edge.emitted
                if emitted_after != emitted:
                    is_new = self._register_unless_subsumed(seen_by_locals[local_states], emitted_after)
                    if not is_new:
                        return False  # a known state subsumes both, so go on to the next state
                    return self._add_successor(index, edge, (local_states, emitted_after), goal)
            if edges:
                enabled.append((member_index, edges))

        # The low bits count the remaining restarts in unary, so with one fewer, 0b111 becomes 0b011.
        restarts = emitted & self.space.restart_mask
        after_restart = (emitted ^ restarts) | (restarts >> 1)

        # Follow each edge.
        for member_index, edges in enabled:
            draft = list(local_states)
            for edge in edges:
                if not edge.after.is_in_bounds:  # it exceeds a limit of the search, such as a maximum term
                    self.edges_out_of_bounds += 1
                    continue
                draft[member_index] = edge.after
                locals_after = tuple(draft)
                if edge.client_events:
                    locals_after = self.space.with_history(locals_after, edge)
                emitted_after = edge.emitted | (after_restart if edge.restarts_used else emitted)

                seen = seen_by_locals[locals_after]
                if emitted_after in seen and not edge.violation:
                    continue  # fast path: most revisited states are exact duplicates
                is_new = self._register_unless_subsumed(seen, emitted_after)
                if not is_new and not edge.violation:
                    continue
                should_stop = self._add_successor(index, edge, (locals_after, emitted_after), goal)
                if should_stop:
                    return True
        return False

    def _add_successor(self, index: int, edge: Edge, state: GlobalState, goal: StatePredicate | None) -> bool:
        """Add a successor of the state at `index`. Return whether the successor is a violation or a goal."""
        self.end = len(self.states)
        self.states.append(state)
        self._parents.append(index)
        self._edges.append(edge)
        if edge.violation or edge.facts:
            _, emitted_before = self.states[index]
            _, emitted_after = state
            new_facts = edge.facts & ~emitted_before
            self.violation = edge.violation or self.space.bits.contradiction(new_facts, emitted_after)
        if edge.client_events and self.violation is None:
            self.violation = self.space.history_in(state[0]).violation
        if self.space.has_conditions and self.violation is None:
            self.violation = self.space.violated_condition(state[0])

        if self.violation is not None:
            return True
        return goal is not None and goal(self._observable_states(self.end))

    def _register_unless_subsumed(self, seen: SeenSets, emitted: BitSet, /) -> bool:
        """Add `emitted` to `seen` and return True, unless a set in `seen` already includes it.

        The states that it subsumes are marked to be skipped. It is registered under the next free index of
        ``states``, so the caller must then fill that index with ``_add_successor``.
        """
        subsets = []
        for known in seen:
            union = known | emitted
            if union == known:
                return False
            if union == emitted:
                subsets.append(known)

        for known in subsets:
            self._subsumed.add(seen.pop(known))
        if len(seen) > SEEN_SETS_MAX:
            seen.popitem()
        seen[emitted] = len(self.states)
        return True

    def _observable_states(self, index: int) -> dict[NodeId, Mapping[str, Any]]:
        """Return the observable state of each node and client in the global state at `index`."""
        local_states, _ = self.states[index]
        return {
            member.id: local_states[member_index].view
            for member_index, member in enumerate(self.space.members)
        }
