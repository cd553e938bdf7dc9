"""Derive the order of writes that the four session guarantees require of one session.

The checker in ``sessions`` uses these edges. For example, a session writes x = 1, and then reads x = 2.
"Read your writes" (RYW) requires that the write of 1 is older than the write of 2, which gives the edge
``(write of 1, write of 2, "RYW", the read)``.
"""

from __future__ import annotations

from typing import Any

from labkit.consistency.models import canonical
from labkit.nodes.history import Operation

# An edge: (older write, newer write or None for the initial value, guarantee, operation that requires it).
Precedence = tuple[Operation, Operation | None, str, Operation]


class SessionEdges:
    """Follows one session. Call `of_read` or `of_write` for each of its operations, in order.

    If `writes_are_ordered` (by monotonic writes), the edges that follow by transitivity are omitted.
    """

    def __init__(self, *, writes_are_ordered: bool) -> None:
        self._writes_are_ordered = writes_are_ordered
        self._writes_by_key: dict[Any, list[Operation]] = {}  # for read your writes (RYW)
        self._last_observed_by_key: dict[Any, Operation] = {}  # for monotonic reads (MR)
        self._last_write: Operation | None = None  # for monotonic writes (MW)
        self._observed_writes: list[Operation] = []  # for writes follow reads (WFR)

    def of_read(self, read: Operation, observed: Operation | None) -> list[Precedence]:
        """Return the edges for a read that returned the write `observed`, or the initial value (None)."""
        key = canonical(read.key)
        edges: list[Precedence] = [(own, observed, "RYW", read) for own in self._writes_by_key.get(key, ())]
        if key in self._last_observed_by_key:
            edges.append((self._last_observed_by_key[key], observed, "MR", read))

        if observed is not None:
            self._last_observed_by_key[key] = observed
            self._observed_writes.append(observed)
        return edges

    def of_write(self, write: Operation) -> list[Precedence]:
        """Return the edges that put a write after the writes that the session has made or read."""
        edges: list[Precedence] = []
        if self._last_write is not None:
            edges.append((self._last_write, write, "MW", write))
        for observed in self._observed_writes:
            edges.append((observed, write, "WFR", write))

        writes_to_key = self._writes_by_key.setdefault(canonical(write.key), [])
        if self._writes_are_ordered:
            self._observed_writes.clear()
            writes_to_key.clear()
        self._last_write = write
        writes_to_key.append(write)
        return edges
