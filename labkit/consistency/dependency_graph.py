"""Build the dependency graph of a history's transactions, in which the isolation checker looks for cycles.

In write skew, two transactions each miss the other's write. Serializability forbids that cycle, and snapshot
isolation allows it, so each level has its own graph:

>>> from labkit.consistency.cycle_search import find_cycle
>>> write_skew = [Dependency(1, 2, "rw"), Dependency(2, 1, "rw")]
>>> len(find_cycle(transaction_graph(write_skew)))  # serializability
2
>>> find_cycle(start_commit_graph(write_skew))  # snapshot isolation
()

A reported cycle omits the hubs: ``T1 -rw-> hub -via-> T2`` becomes ``T1 -rw-> T2``.
"""

from collections.abc import Iterable

from labkit.consistency.cycles import Dependency

Graph = dict[int, list[tuple[int, Dependency | None]]]
"""Maps every node to its edges, as (successor, dependency). A start-to-commit edge has no dependency."""


def transaction_graph(edges: Iterable[Dependency]) -> Graph:
    """Build the dependency graph with one node per transaction."""
    graph: Graph = {}
    for edge in edges:
        graph.setdefault(edge.before, []).append((edge.after, edge))
        graph.setdefault(edge.after, [])
    return graph


def start_commit_graph(edges: Iterable[Dependency]) -> Graph:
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
        if edge.kind in ("rw", "via"):  # here, a "via" edge is the second half of an "rw" edge
            target += 1  # the edge arrives at the commit
        graph[source].append((target, edge))
    return graph
