"""Find a shortest cycle among the dependencies of transactions, for the checks of lab 12c."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from graphlib import CycleError, TopologicalSorter
from heapq import heappop, heappush
from itertools import count
from math import inf

from labkit.consistency import Dependency

EdgePath = tuple[Dependency, ...]  # a path or cycle, as its edges in order


def shortest_cycle(edges: Iterable[Dependency], *, apart: bool = False) -> EdgePath:
    """Return a shortest cycle, or () if there is none.

    With `apart`, only cycles without two adjacent ``rw`` edges count. These are exactly the cycles that
    snapshot isolation forbids (Cerone and Gotsman 2016, theorem 10).
    """
    hops = _hops_by_start(edges, apart=apart)
    if not _has_cycle(hops):
        return ()

    shortest: EdgePath = ()
    for start in hops:
        limit = len(shortest) if shortest else inf
        if cycle := _cycle_through(start, hops, shorter_than=limit):
            shortest = cycle
    return shortest


def _hops_by_start(edges: Iterable[Dependency], *, apart: bool) -> dict[int, list[EdgePath]]:
    """Map each transaction to its *hops*: the paths that the search may follow from it in one step.

    A hop is normally a single edge. With `apart`, an ``rw`` edge is usable only as the second half of a hop
    that starts with another kind of edge. Two ``rw`` edges can then never be adjacent.
    """
    hops: dict[int, list[EdgePath]] = defaultdict(list)
    rw_edges: dict[int, list[Dependency]] = defaultdict(list)
    for edge in edges:
        if apart and edge.kind == "rw":
            rw_edges[edge.before].append(edge)
        else:
            hops[edge.before].append((edge,))

    for outgoing in hops.values():
        for (edge,) in outgoing.copy():
            for rw_edge in rw_edges[edge.after]:
                outgoing.append((edge, rw_edge))
    return hops


def _has_cycle(hops: Mapping[int, list[EdgePath]]) -> bool:
    successors = {}
    for transaction, outgoing in hops.items():
        successors[transaction] = {hop[-1].after for hop in outgoing}
    try:
        TopologicalSorter(successors).prepare()
    except CycleError:
        return True
    return False


def _cycle_through(start: int, hops: Mapping[int, list[EdgePath]], shorter_than: float) -> EdgePath:
    """Return the shortest cycle through `start` (Dijkstra's algorithm), or () if none is short enough."""
    tie_breaker = count()
    visited: set[int] = set()
    # Each entry is (length of the path, tie-breaker, transaction at its end, path).
    heap: list[tuple[int, int, int, EdgePath]] = [(0, next(tie_breaker), start, ())]
    while heap:
        length, _, transaction, path = heappop(heap)
        if length >= shorter_than:
            break
        if path and transaction == start:
            return path
        if transaction in visited:
            continue

        visited.add(transaction)
        for hop in hops.get(transaction, ()):
            heappush(heap, (length + len(hop), next(tie_breaker), hop[-1].after, path + hop))
    return ()
