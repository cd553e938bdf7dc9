"""Find the runs that never come to rest, in the states of a finished search on FIFO links.

A *dead end* is a bottom strongly connected component of the graph of configurations: a run can get from each
of its states to every other, and no step within the bounds leaves it. Restarts do not count as steps here,
because a protocol must not need a crash to make progress. Every run can reach a dead end or a state of rest.

A dead end is *fair* if each edge that the bounds skip in one of its states is taken in another. A retry
timer, for example, is skipped only while its link is full. A real run can stay in a fair dead end forever,
although it delivers every message and fires every timer. If ``at_rest`` fails in all its states, that run is
a *livelock*. A cycle that has an exit, such as two proposers that keep pre-empting each other, is none.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.runs.model_checker.fifo import FifoSearch
from labkit.runs.model_checker.member_graph import Edge

Transition = tuple[Edge, int | None]
"""An edge, and the index of the state that it leads to. That is None if the bounds skip the edge."""


class DeadEnd(NamedTuple):
    """The transitions of each state of a dead end, by the state's index in ``Search.states``."""

    transitions: dict[int, list[Transition]]

    @property
    def entry(self) -> int:
        """The state that the fewest steps lead to."""
        return min(self.transitions)

    @property
    def is_fair(self) -> bool:
        """Whether each edge that is skipped in one state is taken in another."""
        transitions = [transition for outgoing in self.transitions.values() for transition in outgoing]
        taken = {edge for edge, target in transitions if target is not None}
        return all(edge in taken for edge, _ in transitions)

    def fair_cycle(self) -> list[ScheduleStep]:
        """Return steps that lead from ``entry`` back to it, and include each step that they make possible.

        The dead end must be fair.
        """
        entry = current = self.entry
        cycle: list[ScheduleStep] = []
        taken: set[ScheduleStep] = set()
        owed = {edge.step for edge, _ in self.transitions[entry]}
        while owed or current != entry:
            path = self._shortest_path(current, lambda step, end: step in owed if owed else end == entry)
            for step, current in path:
                cycle.append(step)
                taken.add(step)
                owed.discard(step)
                owed.update(edge.step for edge, _ in self.transitions[current] if edge.step not in taken)
        return cycle

    def _shortest_path(
        self, start: int, is_last: Callable[[ScheduleStep, int], bool]
    ) -> list[tuple[ScheduleStep, int]]:
        """Return the (step, next state) pairs from `start` up to the nearest one that satisfies `is_last`."""
        parents: dict[int, tuple[int, ScheduleStep] | None] = {start: None}
        queue = deque([start])
        while True:
            state = queue.popleft()
            for edge, target in self.transitions[state]:
                if target is None:
                    continue
                if is_last(edge.step, target):
                    path = [(edge.step, target)]
                    while parent := parents[state]:
                        previous, step = parent
                        path.append((step, state))
                        state = previous
                    return path[::-1]
                if target not in parents:
                    parents[target] = state, edge.step
                    queue.append(target)


def dead_ends(finished: FifoSearch) -> Iterator[DeadEnd]:
    """Yield the dead ends whose states have all been explored, nearest first. States of rest are omitted."""
    start, _ = finished.states[0]
    indexes = finished.first_indexes | {start: 0}
    members = range(len(finished.space.members))

    def transitions(index: int) -> Iterator[Transition]:
        configuration, _ = finished.states[index]
        for edge, after in finished.space.successors(configuration, members, may_restart=False):
            yield edge, None if after is None else indexes[after]

    def successors(index: int) -> Iterator[int]:
        return (target for _, target in transitions(index) if target is not None)

    unexplored = {indexes[configuration] for configuration, _ in finished.states[finished.explored :]}
    deepest_first = reversed(indexes.values())  # most states then have a successor that is already done
    for component in sorted(bottom_components(deepest_first, successors, unexplored), key=min):
        end = DeadEnd({index: list(transitions(index)) for index in component})
        if end.transitions[end.entry]:
            yield end


def bottom_components(
    vertices: Iterable[int], successors: Callable[[int], Iterator[int]], exits: Iterable[int] = ()
) -> Iterator[list[int]]:
    """Yield the strongly connected components that no edge leaves, and that have no vertex among `exits`.

    >>> graph = {0: [1, 3], 1: [2], 2: [1], 3: [0]}
    >>> list(bottom_components(graph, lambda vertex: iter(graph[vertex])))
    [[1, 2]]

    This is Tarjan's algorithm, except that each depth-first search ends with its first component, or when it
    meets an earlier search. All its other vertices can reach that point, so they are in no bottom component.
    """
    done = set(exits)
    for root in vertices:
        if root in done:
            continue
        numbers = {root: 0}  # the order of the visits
        lowest = [0]  # by number: the lowest number that the vertex is known to reach
        path = [(0, successors(root))]
        while True:
            number, remaining = path[-1]
            successor = next(remaining, None)
            if successor is None:
                if lowest[number] == number:
                    yield list(numbers)[number:]
                    break
                path.pop()
                parent, _ = path[-1]
                lowest[parent] = min(lowest[parent], lowest[number])
            elif successor in done:
                break
            elif successor in numbers:
                lowest[number] = min(lowest[number], numbers[successor])
            else:
                numbers[successor] = len(lowest)
                lowest.append(numbers[successor])
                path.append((numbers[successor], successors(successor)))
        done.update(numbers)
