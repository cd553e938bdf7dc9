"""Find a short cycle in a graph of transactions' dependencies, to report as an isolation anomaly.

>>> from labkit.consistency.dependency_graph import transaction_graph
>>> edges = [Dependency(1, -1, "rw"), Dependency(-1, 2, "via"), Dependency(2, 1, "wr")]
>>> [(edge.before, edge.kind, edge.after) for edge in find_cycle(transaction_graph(edges))]
[(1, 'rw', 2), (2, 'wr', 1)]

Node -1 is a hub. The ``via`` edges out of it do not count towards a cycle's length, and are merged with the
preceding edge.
"""

from collections import deque
from graphlib import CycleError, TopologicalSorter
from itertools import chain

from labkit.consistency.cycles import Dependency, EdgePath
from labkit.consistency.dependency_graph import Graph

MIN_CYCLE_LENGTH = 2
SHORTENING_STEPS = 200_000
"""Once a cycle is known, the search for a shorter one stops after following about this many edges."""


def find_cycle(graph: Graph) -> EdgePath:
    """Return a cycle, or () if there is none.

    The cycle has minimal length unless the search reaches the `SHORTENING_STEPS` limit.
    """
    on_cycle = _find_node_on_cycle(graph)
    if on_cycle is None:
        return ()

    shortest: EdgePath = ()
    length_to_beat = len(graph) + 1
    steps = 0
    # Starting at `on_cycle` guarantees a result before the limit. Other nodes may lie on shorter cycles.
    for start in chain([on_cycle], graph):
        cycle, edges_followed = _cycle_through(graph, start, length_to_beat)
        steps += edges_followed
        if cycle:
            shortest = cycle
            length_to_beat = len(cycle)
        if len(shortest) == MIN_CYCLE_LENGTH or steps > SHORTENING_STEPS:
            break

    # Rotate the cycle so that it starts at its lowest-numbered transaction.
    transactions = [edge.before for edge in shortest]
    first = transactions.index(min(transactions))
    return shortest[first:] + shortest[:first]


def _find_node_on_cycle(graph: Graph) -> int | None:
    sorter = TopologicalSorter[int]()
    for node, edges in graph.items():
        successors = [successor for successor, _ in edges]
        sorter.add(node, *successors)
    try:
        sorter.prepare()
    except CycleError as error:
        cycle: list[int] = error.args[1]
        return cycle[0]
    return None


def _cycle_through(graph: Graph, start: int, shorter_than: int) -> tuple[EdgePath, int]:
    """Return the shortest cycle through `start`, and the number of edges examined.

    The cycle is () if none has fewer than `shorter_than` dependencies. This is a 0-1 breadth-first search:
    an edge has length 0 if it leaves a hub or is None. The graph for snapshot isolation has a start node and
    a commit node per transaction, and None is the edge between them.
    """
    parents: dict[int, tuple[int, Dependency | None]] = {}
    # Each entry is (length of the path, parent, node, edge from the parent to the node).
    queue: deque[tuple[int, int | None, int, Dependency | None]] = deque([(0, None, start, None)])
    edges_followed = 0
    while queue:
        length, parent, node, incoming = queue.popleft()
        if node in parents:
            continue
        if length >= shorter_than:
            break
        if parent is not None:
            parents[node] = parent, incoming
            if node == start:
                return _rebuild_cycle(parents, start), edges_followed

        edges_followed += len(graph[node])
        for successor, edge in graph[node]:
            if edge is None or edge.kind == "via":
                queue.appendleft((length, node, successor, edge))
            else:
                queue.append((length + 1, node, successor, edge))
    return (), edges_followed


def _rebuild_cycle(parents: dict[int, tuple[int, Dependency | None]], start: int) -> EdgePath:
    """Rebuild the cycle from the search's parent pointers, merging each path through hubs into one edge."""
    path: list[Dependency] = []
    node = start
    while True:
        node, edge = parents[node]
        if edge is not None:
            path.append(edge)
        if node == start:
            break
    path.reverse()

    # Start at an edge that leaves a transaction, so that each "via" edge has an earlier edge to extend.
    first = next(index for index, edge in enumerate(path) if edge.kind != "via")
    cycle: list[Dependency] = []
    for edge in path[first:] + path[:first]:
        if edge.kind == "via":
            cycle[-1] = cycle[-1]._replace(after=edge.after, value=edge.value)
        else:
            cycle.append(edge)
    return tuple(cycle)
