"""Find cycles in the dependency graph of a history's transactions.

An edge says that transaction T1 must precede transaction T2: T2 overwrote (``ww``) or read (``wr``) T1's
write, or T1 did not see T2's write (``rw``).

If m readers all missed the same n appends, connecting them directly would take m * n edges. To keep the graph
linear in the size of the history, these dependencies pass through a *hub*, an extra node with a negative
number. The m edges into the hub have the dependency's kind, and the n edges out of it have the kind ``via``.
A reported cycle has no hubs.

Snapshot isolation forbids the cycles in which no two ``rw`` edges are adjacent (Cerone and Gotsman 2016,
theorem 10). To find only those cycles, `event_graph` splits each transaction T into its start (node 2T) and
its commit (node 2T + 1). An ``rw`` edge leads from a start to a commit, so two ``rw`` edges can never be
adjacent.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from graphlib import CycleError, TopologicalSorter
from itertools import chain

from labkit.consistency.cycles import Dependency, Way

Graph = dict[int, list[tuple[int, Dependency | None]]]
"""The successors of each node, with the reason for each edge. Every node is a key."""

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
    means only that the first starts before the second commits.
    """
    graph: Graph = {}
    for edge in edges:
        for number in (edge.before, edge.after):
            if 2 * number not in graph:
                graph[2 * number], graph[2 * number + 1] = [(2 * number + 1, None)], []
        source = 2 * edge.before + (edge.kind != "rw")
        graph[source].append((2 * edge.after + (edge.kind in ("rw", "via")), edge))
    return graph


def find_cycle(graph: Graph) -> Way:
    """Return a cycle, or () if there is none.

    The cycle has minimal length unless the search reaches the `SHORTENING_STEPS` limit.
    """
    try:
        TopologicalSorter({node: [to for to, _ in edges] for node, edges in graph.items()}).prepare()
    except CycleError as error:
        on_cycle = error.args[1][0]
    else:
        return ()
    best: Way = ()
    steps = 0
    for start in chain([on_cycle], graph):
        cycle, followed = _cycle_through(graph, start, len(best) or len(graph) + 1)
        best, steps = cycle or best, steps + followed
        if len(best) == 2 or steps > SHORTENING_STEPS:
            break
    first = min(range(len(best)), key=lambda place: best[place].before)
    return best[first:] + best[:first]


def _cycle_through(graph: Graph, start: int, shorter_than: int) -> tuple[Way, int]:
    """Return the shortest cycle through `start`, and the number of edges examined.

    The cycle is () if none has fewer than `shorter_than` dependencies. This is a 0-1 breadth-first search:
    an edge has length 0 if it leaves a hub or leads from a transaction's start to its commit.
    """
    parents: dict[int, tuple[int, Dependency | None]] = {}
    queue: deque[tuple[int, int, int, Dependency | None]] = deque()
    node, length, followed = start, 0, 0
    while True:
        followed += len(graph[node])
        for to, edge in graph[node]:
            if edge is None or edge.kind == "via":
                queue.appendleft((length, node, to, edge))
            else:
                queue.append((length + 1, node, to, edge))
        while queue and queue[0][2] in parents:
            queue.popleft()
        if not queue or queue[0][0] >= shorter_than:
            return (), followed
        length, parent, node, edge = queue.popleft()
        parents[node] = parent, edge
        if node == start:
            return _without_hubs(parents, start), followed


def _without_hubs(parents: dict[int, tuple[int, Dependency | None]], start: int) -> Way:
    """Rebuild the cycle from the search's parent pointers, merging each path through hubs into one edge."""
    path: list[Dependency] = []
    node = start
    while True:
        node, edge = parents[node]
        path += [edge] if edge else []
        if node == start:
            break
    path.reverse()
    first = next(place for place, edge in enumerate(path) if edge.kind != "via")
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
        for to, _ in edges:
            predecessors[to].append(node)
    component: dict[int, int] = {}
    for root in reversed(list(_postorder(graph))):
        stack = [root]
        while stack:
            if (node := stack.pop()) not in component:
                component[node] = root
                stack += predecessors[node]
    return component


def _postorder(graph: Graph) -> Iterator[int]:
    seen: set[int] = set()
    stack = [(node, False) for node in graph]
    while stack:
        node, is_finished = stack.pop()
        if is_finished:
            yield node
        elif node not in seen:
            seen.add(node)
            stack += [(node, True), *((to, False) for to, _ in graph[node])]
