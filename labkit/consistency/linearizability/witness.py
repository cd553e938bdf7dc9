"""A witness for a linearizable history: a linearization, computed lazily."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from typing import Any, overload

from labkit.nodes.history import Operation

Find = Callable[[], Sequence[Operation] | None]
"""A function that returns a linearization of one object's operations, or None if its budget runs out."""


class Witness(Sequence[Operation]):
    """A linearization of all operations. It is empty if the search exceeded its budget for any object.

    Linearizability is local (Herlihy and Wing, 1990, theorem 1). So each object is linearized separately,
    each operation gets its earliest possible linearization point, and the results are merged by those points.
    """

    def __init__(self, objects: Iterable[Find]) -> None:
        self._objects = list(objects)

    @cached_property
    def _order(self) -> list[Operation]:
        moments: list[tuple[tuple[int, int], Operation]] = []
        for find in self._objects:
            order = find()
            if order is None:
                return []
            moments += earliest(order)
        return [operation for _, operation in sorted(moments, key=lambda pair: pair[0])]

    @overload
    def __getitem__(self, place: int) -> Operation: ...
    @overload
    def __getitem__(self, place: slice) -> Sequence[Operation]: ...
    def __getitem__(self, place: Any) -> Any:
        return self._order[place]

    def __len__(self) -> int:
        return len(self._order)


def earliest(order: Iterable[Operation]) -> list[tuple[tuple[int, int], Operation]]:
    """Return (point, operation) pairs, with the earliest linearization points that respect `order`.

    The point (e, n) lies just after event number e of the history, and n orders the points that share an e.
    """
    moments, after = [], (-1, 0)
    for operation in order:
        after = (operation.invoked, 0) if operation.invoked > after[0] else (after[0], after[1] + 1)
        moments.append((after, operation))
    return moments
