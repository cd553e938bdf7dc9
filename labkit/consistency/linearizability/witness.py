"""A witness for a linearizable history: a linearization, computed lazily.

A *linearization* is a legal order of the operations in which each takes effect at one instant between its
invocation and its return: its *linearization point*. The history's *events* are these invocations and
returns, numbered in order.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from typing import overload

from labkit.nodes.history import Operation

Linearize = Callable[[], Sequence[Operation] | None]
"""A function that returns a linearization of one object's operations, or None if its budget runs out."""
LinearizationPoint = tuple[int, int]
"""(event, rank): just after that event of the history. The rank orders the points that share an event."""


class Witness(Sequence[Operation]):
    """A linearization of all operations. It is empty if the search exceeded its budget for any object.

    Linearizability is local (Herlihy and Wing, 1990, theorem 1). So each object is linearized separately,
    each operation gets its earliest possible linearization point, and the results are merged by those points.
    """

    def __init__(self, linearizers: Iterable[Linearize]) -> None:
        self._linearizers = list(linearizers)

    @cached_property
    def _order(self) -> list[Operation]:
        points: list[tuple[LinearizationPoint, Operation]] = []
        for linearize in self._linearizers:
            order = linearize()
            if order is None:
                return []
            points += earliest(order)
        return [operation for _, operation in sorted(points, key=lambda pair: pair[0])]

    @overload
    def __getitem__(self, index: int) -> Operation: ...
    @overload
    def __getitem__(self, index: slice) -> Sequence[Operation]: ...
    def __getitem__(self, index: int | slice) -> Operation | Sequence[Operation]:
        return self._order[index]

    def __len__(self) -> int:
        return len(self._order)


def earliest(order: Iterable[Operation]) -> list[tuple[LinearizationPoint, Operation]]:
    """Return (point, operation) pairs, with the earliest linearization points that respect `order`."""
    points = []
    event = -1
    rank = 0
    for operation in order:
        if operation.invoked > event:
            event = operation.invoked
            rank = 0
        else:
            rank += 1
        points.append(((event, rank), operation))
    return points
