"""Fast linearizability check for FIFO queues with unique values, in O(n log n).

Henzinger, Sezgin and Vafeiadis ("Aspect-oriented linearizability proofs", 2013) show that a queue history in
which every operation has a response is linearizable unless it contains one of these patterns:

- A value is dequeued twice, before its enqueue was invoked, or without being enqueued.
- x is enqueued strictly before y, but y is dequeued strictly before x, or y is dequeued and x never is.
  ("Strictly before" means that one operation returns before the other is invoked.)
- A dequeue returns empty, although the queue must be non-empty throughout the operation: at every instant,
  there is a value whose enqueue has returned and whose dequeue has not been invoked.

To use this result, each operation without a response is first given the outcome that is most favorable to the
history. An enqueue without a response is dropped unless its value was dequeued. A dequeue without a response
may have removed any *leftover* value, one that no completed dequeue returned. The first of these dequeues to
be invoked gets the leftover value whose enqueue returned first, the second dequeue gets the next value, and
so on. If this assignment shows one of the patterns, so does every other assignment:

- Removing a leftover value is never worse than leaving it, so it is best to use all these dequeues.
- Leftover values are removed oldest first, so they cannot violate FIFO order among themselves.
- A value must leave before the values enqueued after it, so older values have earlier deadlines. Serving the
  earliest deadline first meets all deadlines if any assignment does.
- Whenever the queue is certainly non-empty under this assignment, it is also non-empty under every other
  assignment.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Any

from labkit.consistency.linearizability.chains import NEVER, Contradiction, NotApplicable
from labkit.consistency.models import canonical
from labkit.nodes.history import Operation


@dataclass(slots=True)
class Item:
    """A value in the queue, with its operations and their times.

    The enqueue returned at `entered`. The dequeue was invoked at `out` and returned at `gone`. The time of an
    event that did not happen is `NEVER` (infinity).
    """

    enqueue: Operation
    entered: float
    dequeue: Operation | None = None
    out: float = NEVER
    gone: float = NEVER

    @property
    def operations(self) -> list[Operation]:
        return [self.enqueue] + ([self.dequeue] if self.dequeue else [])


def conflict(operations: Sequence[Operation], initial: tuple[Any, ...]) -> list[Operation]:
    """Return conflicting operations, or [] if the queue is linearizable."""
    items = _items(operations, initial)
    try:
        empties = _take(items, operations)
        present = [item for item in items.values() if item.dequeue or item.enqueue.outcome == "ok"]
        _assign_leftovers(present, operations)
        _check_order(present)
        _check_empty(present, empties)
    except Contradiction as contradiction:
        return contradiction.operations
    return []


def _items(operations: Sequence[Operation], initial: tuple[Any, ...]) -> dict[Any, Item]:
    items: dict[Any, Item] = {}
    first = -len(initial)
    before = [
        Operation(-1, "", "", "enqueue", value=value, outcome="ok", invoked=first + i, returned=first + i)
        for i, value in enumerate(initial)
    ]
    for op in [*before, *(op for op in operations if op.f == "enqueue")]:
        value = canonical(op.value)
        if value in items:
            raise NotApplicable
        items[value] = Item(op, NEVER if op.returned is None else op.returned)
    return items


def _take(items: dict[Any, Item], operations: Sequence[Operation]) -> list[Operation]:
    """Match each completed dequeue to its value, and return the dequeues that found the queue empty."""
    empties = []
    for op in operations:
        if op.f != "dequeue" or op.outcome != "ok":
            continue
        if op.result is None or op.result == "":
            empties.append(op)
            continue
        item = items.get(canonical(op.result))
        if item is None:
            raise Contradiction(op)
        if item.dequeue or op.returned < item.enqueue.invoked:  # type: ignore[operator]
            raise Contradiction(op, *item.operations)
        item.dequeue, item.out, item.gone = op, op.invoked, op.returned  # type: ignore[assignment]
    return empties


def _assign_leftovers(present: list[Item], operations: Sequence[Operation]) -> None:
    """Assign the leftover values, oldest first, to the dequeues that have no response."""
    left = sorted((item for item in present if not item.dequeue), key=lambda item: item.entered)
    takers = sorted(op.invoked for op in operations if op.f == "dequeue" and op.outcome == "info")
    for item, invoked in zip(left, takers, strict=False):
        item.out = invoked


def _check_order(present: list[Item]) -> None:
    """Check that no value is dequeued before one that was enqueued strictly earlier.

    Each value is compared with just one of the earlier values: the one whose dequeue starts last.
    """
    entered = sorted(present, key=lambda item: item.entered)
    times = [item.entered for item in entered]
    slowest = list(accumulate(entered, _slower))
    for item in present:
        earlier = bisect_right(times, item.enqueue.invoked)
        if earlier and slowest[earlier - 1].out > item.gone:
            raise Contradiction(*slowest[earlier - 1].operations, *item.operations)


def _slower(one: Item, other: Item) -> Item:
    return other if other.out > one.out else one


def _check_empty(present: list[Item], empties: list[Operation]) -> None:
    """Check that the queue could have been empty at some point during each dequeue that returned empty."""
    inside = sorted((item for item in present if item.entered < item.out), key=lambda i: i.entered)
    covers: list[tuple[float, float]] = []
    for item in inside:
        if covers and item.entered < covers[-1][1]:
            covers[-1] = covers[-1][0], max(covers[-1][1], item.out)
        else:
            covers.append((item.entered, item.out))
    starts = [start for start, _ in covers]
    for op in empties:
        at = bisect_right(starts, op.invoked) - 1
        if at >= 0 and covers[at][1] > op.returned:  # type: ignore[operator]
            spans = [i for i in inside if i.out > op.invoked and i.entered < op.returned]  # type: ignore[operator]
            raise Contradiction(op, *(o for item in spans for o in item.operations))
