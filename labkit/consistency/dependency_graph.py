"""Find cycles in the dependency graph of a history's transactions, for the isolation checker.

An edge says that transaction T1 must precede transaction T2: T2 overwrote (``ww``) or read (``wr``) T1's
write, or T1 did not see T2's write (``rw``). In write skew, two transactions each miss the other's write.
Serializability forbids that cycle, and snapshot isolation allows it, so each level has its own graph:

>>> write_skew = [Dependency(1, 2, "rw"), Dependency(2, 1, "rw")]
>>> len(find_cycle(transaction_graph(write_skew)))  # serializability
2
>>> find_cycle(event_graph(write_skew))  # snapshot isolation
()

The edges may pass through a *hub*, an extra node with a negative number, so that m readers that all missed n
appends need m + n edges instead of m * n. Edges out of a hub have the kind ``via``. In a reported cycle,
``T1 -rw-> hub -via-> T2`` becomes ``T1 -rw-> T2``.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from graphlib import CycleError, TopologicalSorter
from itertools import chain

from labkit.consistency.cycles import Dependency, EdgePath

Graph = dict[int, list[tuple[int, Dependency | None]]]
"""Maps every node to its edges, as (successor, dependency). A start-to-commit edge has no dependency."""

MIN_CYCLE_LENGTH = 2

SHORTENING_STEPS = 200_000
"""Once a cycle is known, the search for a shorter one stops after following about this many edges."""


def transaction_graph(edges: Iterable[Dependency]) -> Graph:
    """Build the dependency graph with one node per transaction."""
    graph: Graph = {}
    for edge in edges:
        graph.setdefault(edge.before, []).append((edge.after, edge))
        graph.setdefault(edge.after, [])
    return graph


def event_graph(edges: Iterable[Dependency]) -> Graph:
    """Build the dependency graph with a start node and a commit node per transaction.

    A ``ww`` or ``wr`` edge means that the first transaction commits before the second starts. An ``rw`` edge
    means only that the first starts before the second commits. Transaction T starts at node 2T, and commits
    at node 2T + 1.

    Since an ``rw`` edge leads from a start to a commit, no cycle has two adjacent ``rw`` edges. The cycles
    are therefore exactly those that snapshot isolation forbids (Cerone and Gotsman 2016, theorem 10).
    """
    graph: Graph = {}
    for edge in edges:
        for transaction in (edge.before, edge.after):
            start = 2 * transaction
            if start not in graph:
                commit = start + 1
                graph[start] = [(commit, None)]
                graph[commit] = []

        source = 2 * edge.before
        if edge.kind != "rw":
            source += 1  # the edge leaves from the commit
        target = 2 * edge.after
        if edge.kind in ("rw", "via"):
            target += 1  # the edge arrives at the commit
        graph[source].append((target, edge))
    return graph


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
    an edge has length 0 if it leaves a hub or leads from a transaction's start to its commit.
    """
    parents: dict[int, tuple[int, Dependency | None]] = {}
    # Each entry is (length of the path, parent, node, edge from the parent to the node).
    queue: deque[tuple[int, int, int, Dependency | None]] = deque()
    node = start
    length = 0
    edges_followed = 0
    while True:
        edges_followed += len(graph[node])
        for successor, edge in graph[node]:
            if edge is None or edge.kind == "via":
                queue.appendleft((length, node, successor, edge))
            else:
                queue.append((length + 1, node, successor, edge))

        # Move on to the nearest node that has not been reached yet.
        while True:
            if not queue:
                return (), edges_followed
            length, parent, node, edge = queue.popleft()
            if node not in parents:
                break
        if length >= shorter_than:
            return (), edges_followed

        parents[node] = parent, edge
        if node == start:
            return _rebuild_cycle(parents, start), edges_followed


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


def components(graph: Graph) -> dict[int, int]:
    """Map each node to a representative of its strongly connected component (Kosaraju's algorithm)."""
    predecessors = defaultdict[int, list[int]](list)
    for node, edges in graph.items():
        for successor, _ in edges:
            predecessors[successor].append(node)

    component: dict[int, int] = {}
    for root in reversed(list(_postorder(graph))):
        stack = [root]
        while stack:
            node = stack.pop()
            if node not in component:
                component[node] = root
                stack += predecessors[node]
    return component


def _postorder(graph: Graph) -> Iterator[int]:
    seen: set[int] = set()
    # Each entry is (node, whether its successors have been visited).
    stack = [(node, False) for node in graph]
    while stack:
        node, is_finished = stack.pop()
        if is_finished:
            yield node
        elif node not in seen:
            seen.add(node)
            stack.append((node, True))
            stack += [(successor, False) for successor, _ in graph[node]]
