"""Dependencies between transactions, and dependency cycles. Identifiers call a cycle a `circle`.

A dependency says that transaction T1 must be serialized before transaction T2 (Adya 1999, chapter 3). ``ww``:
T2 overwrote T1's write. ``wr``: T2 read T1's write. ``rw`` (an anti-dependency): T1 did not see T2's write.
``time``: T1 completed before T2 was invoked.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from graphlib import CycleError, TopologicalSorter
from heapq import heappop, heappush
from itertools import count, pairwise
from typing import Any, NamedTuple

WORDS = {
    "ww": "T{after} appended {value!r} to {key} after T{before}",
    "wr": "T{after} read T{before}'s {value!r} in {key}",
    "rw": "T{before} did not see T{after}'s {value!r} in {key}",
    "time": "T{before} completed before T{after} started",
}


class Dependency(NamedTuple):
    """An edge: transaction `before` must be ordered before `after`, because of `value` in the list `key`."""

    before: int
    after: int
    kind: str
    key: Any = None
    value: Any = None

    def __str__(self) -> str:
        return WORDS[self.kind].format(**self._asdict())


class UnreadAppend(Dependency):
    """A ``ww`` edge to an append that no read contains. Its place in the order is only inferred."""

    def __str__(self) -> str:
        missing = f"T{self.after}'s {self.value!r} is missing from a read of {self.key}"
        return f"{missing} that has T{self.before}'s append, so it came later or was lost"


Way = tuple[Dependency, ...]  # a path or cycle, as its edges in order


def shortest_circle(edges: Iterable[Dependency], *, apart: bool = False) -> Way:
    """Return a shortest cycle, or () if there is none.

    With `apart`, only cycles without two adjacent ``rw`` edges count. These are exactly the cycles that
    snapshot isolation forbids (Cerone and Gotsman 2016, theorem 10).
    """
    ways, missed = defaultdict[int, list[Way]](list), defaultdict[int, list[Dependency]](list)
    for edge in edges:
        if apart and edge.kind == "rw":
            missed[edge.before].append(edge)
        else:
            ways[edge.before].append((edge,))
    # With `apart`, an rw edge is usable only as the second half of a two-edge step that starts with another
    # kind of edge. Two rw edges can then never be adjacent.
    for known in ways.values():
        known += [(*way, edge) for way in known for edge in missed[way[-1].after]]
    try:
        TopologicalSorter({at: {way[-1].after for way in known} for at, known in ways.items()}).prepare()
    except CycleError:
        return _shortest(ways)
    return ()


def _shortest(ways: Mapping[int, list[Way]]) -> Way:
    """Find a shortest cycle by running Dijkstra's algorithm from each transaction back to itself.

    Each search stops when its paths are as long as the shortest cycle found so far.
    """
    best: Way = ()
    for start in list(ways):
        turn, seen = count(), set[int]()
        queue: list[tuple[int, int, int, Way]] = [(0, next(turn), start, ())]
        while queue:
            length, _, at, way = heappop(queue)
            if best and length >= len(best):
                break
            if way and at == start:
                best = way
                break
            if at not in seen:
                seen |= {at} if way else set()
                for step in ways.get(at, ()):
                    heappush(queue, (length + len(step), next(turn), step[-1].after, way + step))
    return best


def anomaly_of(circle: Way) -> str:
    """Return the cycle's anomaly name, as used by Adya and Elle. Real-time edges do not affect the name."""
    kinds = [edge.kind for edge in circle]
    if "rw" not in kinds:
        return "G1c" if "wr" in kinds else "G0"
    if kinds.count("rw") == 1:
        return "G-single"
    next_to = any(one == two == "rw" for one, two in pairwise([*kinds, kinds[0]]))
    return "G2" if next_to else "G-nonadjacent"
