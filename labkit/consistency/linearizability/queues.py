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

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import accumulate
from typing import Any

from labkit.consistency.linearizability.chains import NotApplicable
from labkit.consistency.linearizability.zones import NEVER, ChainConflict
from labkit.consistency.models import canonical
from labkit.nodes.history import Operation


@dataclass(slots=True)
class QueuedValue:
    """A value in the queue, with its operations and their times.

    An operation starts at its invocation and ends at its return. The time of an event that did not happen is
    `NEVER` (infinity).
    """

    enqueue: Operation
    enqueue_end: float
    dequeue: Operation | None = None
    dequeue_start: float = NEVER
    dequeue_end: float = NEVER

    @property
    def operations(self) -> list[Operation]:
        if self.dequeue is None:
            return [self.enqueue]
        return [self.enqueue, self.dequeue]


def conflict(operations: Sequence[Operation], initial: tuple[Any, ...]) -> list[Operation]:
    """Return conflicting operations, or [] if the queue is linearizable.

    An operation's `outcome` is "ok" if it completed, or "info" if it has no response. Raise `NotApplicable`
    if the values are not unique.
    """
    items = _items_by_value(operations, initial)
    try:
        empty_dequeues = _match_dequeues(items, operations)
        enqueued = [item for item in items.values() if item.dequeue or item.enqueue.outcome == "ok"]
        _assign_leftovers(enqueued, operations)
        _check_order(enqueued)
        _check_empty(enqueued, empty_dequeues)
    except ChainConflict as contradiction:  # a step above found one of the patterns
        return contradiction.operations
    return []


def _items_by_value(operations: Sequence[Operation], initial: tuple[Any, ...]) -> dict[Any, QueuedValue]:
    """Create an item for each enqueued value. Raise `NotApplicable` if a value is enqueued twice."""
    # The initial values count as enqueued one by one, before the history began.
    enqueues = [
        Operation(
            id=-1,
            client="",
            process="",
            f="enqueue",
            value=value,
            outcome="ok",
            invoked=position,
            returned=position,
        )
        for position, value in enumerate(initial, start=-len(initial))
    ]
    enqueues += [op for op in operations if op.f == "enqueue"]

    items: dict[Any, QueuedValue] = {}
    for op in enqueues:
        value = canonical(op.value)
        if value in items:
            raise NotApplicable
        items[value] = QueuedValue(op, NEVER if op.returned is None else op.returned)
    return items


def _match_dequeues(items: dict[Any, QueuedValue], operations: Sequence[Operation]) -> list[Operation]:
    """Match each completed dequeue to its value, and return the dequeues that found the queue empty."""
    empty_dequeues = []
    for op in operations:
        if op.f != "dequeue" or op.outcome != "ok":
            continue
        if op.result is None or op.result == "":
            empty_dequeues.append(op)
            continue

        item = items.get(canonical(op.result))
        if item is None:
            raise ChainConflict(op)
        assert op.returned is not None
        if item.dequeue or op.returned < item.enqueue.invoked:
            raise ChainConflict(op, *item.operations)
        item.dequeue = op
        item.dequeue_start = op.invoked
        item.dequeue_end = op.returned
    return empty_dequeues


def _assign_leftovers(enqueued: list[QueuedValue], operations: Sequence[Operation]) -> None:
    """Assign the leftover values, oldest first, to the dequeues that have no response."""
    leftovers = sorted((item for item in enqueued if not item.dequeue), key=lambda item: item.enqueue_end)
    invocations = sorted(op.invoked for op in operations if op.f == "dequeue" and op.outcome == "info")
    for item, invoked in zip(leftovers, invocations, strict=False):
        item.dequeue_start = invoked


def _check_order(enqueued: list[QueuedValue]) -> None:
    """Check that no value is dequeued before one that was enqueued strictly earlier.

    Each value is compared with just one of the earlier values: the one whose dequeue starts last.
    """
    by_enqueue = sorted(enqueued, key=lambda item: item.enqueue_end)
    enqueue_ends = [item.enqueue_end for item in by_enqueue]
    last_to_leave = list(accumulate(by_enqueue, _later_to_leave))  # for each prefix of `by_enqueue`

    for item in enqueued:
        earlier_count = bisect_right(enqueue_ends, item.enqueue.invoked)
        if earlier_count == 0:
            continue
        earlier = last_to_leave[earlier_count - 1]
        if earlier.dequeue_start > item.dequeue_end:
            raise ChainConflict(*earlier.operations, *item.operations)


def _later_to_leave(item: QueuedValue, other: QueuedValue) -> QueuedValue:
    return other if other.dequeue_start > item.dequeue_start else item


def _check_empty(enqueued: list[QueuedValue], empty_dequeues: list[Operation]) -> None:
    """Check that the queue could have been empty at some point during each dequeue that returned empty."""
    # These values were certainly in the queue for a while: from `enqueue_end` to `dequeue_start`.
    stored = [item for item in enqueued if item.enqueue_end < item.dequeue_start]
    stored.sort(key=lambda item: item.enqueue_end)
    starts, ends = _non_empty_periods(stored)

    for dequeue in empty_dequeues:
        assert dequeue.returned is not None
        period = bisect_right(starts, dequeue.invoked) - 1
        was_never_empty = period >= 0 and ends[period] > dequeue.returned
        if was_never_empty:
            evidence = []
            for item in stored:
                if item.dequeue_start > dequeue.invoked and item.enqueue_end < dequeue.returned:
                    evidence += item.operations
            raise ChainConflict(dequeue, *evidence)


def _non_empty_periods(stored: list[QueuedValue]) -> tuple[list[float], list[float]]:
    """Merge the sorted items' overlapping stays in the queue. Return the periods' starts and their ends."""
    starts: list[float] = []
    ends: list[float] = []
    for item in stored:
        if ends and item.enqueue_end < ends[-1]:
            ends[-1] = max(ends[-1], item.dequeue_start)
        else:
            starts.append(item.enqueue_end)
            ends.append(item.dequeue_start)
    return starts, ends
