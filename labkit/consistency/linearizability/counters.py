"""Fast linearizability check for counters that are always incremented by the same amount, such as 1.

A read of such a counter reveals how many adds took effect before it, but not which ones. The check therefore
numbers the increments 1, 2, 3 and so on, calls each of them a *slot*, and tries to assign an add to each
slot.

The reads limit when a slot can take effect. Slot k comes after every read that counted fewer than k adds, and
before every read that counted k or more. So the slot's *window* opens at the last invocation of a read of the
first kind, and closes at the first return of a read of the second kind. An add *fits* a slot if it was in
progress at some time in that window. For example, if a read of 0 was invoked at time 3 and a read of 1
returned at time 8, then slot 1 needs an add that was in progress at some time between 3 and 8.

The history is linearizable if and only if no window closes before it opens, and the adds can be matched to
distinct slots that they fit, such that:

1. Every slot up to the highest count that was read has an add.
2. Every completed add has a slot. Spare slots above the highest count take the adds that no read saw. An add
   with an unknown outcome may stay unmatched, because it may never have happened.

Such a matching may put two adds in the wrong real-time order. That is harmless: the adds have the same
effect, and a higher slot's window never opens or closes earlier than a lower slot's. The two adds can
therefore swap slots.

The two conditions are tested separately. If each is satisfied by some matching, then a single matching
satisfies both (the Mendelsohn-Dulmage theorem, 1958). Since each add fits a consecutive range of slots, each
test is earliest-deadline-first scheduling: go through the slots in order. Among the unused adds that fit a
slot, choose the add whose range ends first (Glover, "Maximum matching in a convex bipartite graph", 1967).
The cost is O(n log n).
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from heapq import heappop, heappush
from itertools import accumulate
from typing import Any

from labkit.consistency.linearizability.chains import NEVER, Contradiction, NotApplicable
from labkit.nodes.history import Operation


def conflict(operations: Sequence[Operation], initial: Any) -> list[Operation]:
    """Return conflicting operations, or [] if the counter is linearizable.

    Raises `NotApplicable` unless the counter is an integer and all adds have the same nonzero integer amount.
    """
    adds = [op for op in operations if op.f == "add"]
    reads = [op for op in operations if op.f == "read"]
    amount = adds[0].value if adds else 1
    if any(type(op.value) is not int or op.value != amount for op in adds):
        raise NotApplicable
    if amount == 0 or type(initial) is not int:
        raise NotApplicable
    try:
        counted = [(_count(op, amount, initial, len(adds)), op) for op in reads]
        _match_adds(adds, _Slots(counted, len(adds)))
    except Contradiction as contradiction:
        return contradiction.operations
    return []


def _count(read: Operation, amount: int, initial: int, most: int) -> int:
    """Return the number of adds that this read observed."""
    if type(read.result) not in (int, float) or (read.result - initial) % amount:
        raise Contradiction(read)
    count = int((read.result - initial) // amount)
    if not 0 <= count <= most:
        raise Contradiction(read)
    return count


class _Slots:
    """The time window of each slot: slot k, from 1 to `all`, lies between `floors[k]` and `ceilings[k]`.

    `counted` pairs each read with the number of adds that it observed, and `needed` is the highest such
    number. The constructor raises `Contradiction` if a window closes before it opens.
    """

    def __init__(self, counted: list[tuple[int, Operation]], adds: int) -> None:
        self.counted = counted
        self.needed = max((count for count, _ in counted), default=0)
        self.all = self.needed + adds
        floors, ceilings = [-1.0] * (self.all + 2), [NEVER] * (self.all + 2)
        for count, op in counted:
            floors[count + 1] = max(floors[count + 1], op.invoked)
            ceilings[count] = min(ceilings[count], _return(op))
        self.floors = list(accumulate(floors, max))
        self.ceilings = list(accumulate(ceilings[::-1], min))[::-1]
        for k in range(1, self.needed + 1):
            if self.ceilings[k] < self.floors[k]:
                raise Contradiction(*self.reads_at(k))

    def span(self, add: Operation) -> tuple[int, int]:
        """Return the first and the last slot that this add fits."""
        first = bisect_right(self.ceilings, add.invoked, 1)
        return first, bisect_left(self.floors, _return(add), 1, self.all + 1) - 1

    def reads_at(self, k: int) -> list[Operation]:
        """Return the reads that bound the window of slot `k`."""
        before = [op for count, op in self.counted if count < k]
        after = [op for count, op in self.counted if count >= k]
        return sorted(before, key=lambda op: op.invoked)[-1:] + sorted(after, key=_return)[:1]


def _match_adds(adds: list[Operation], slots: _Slots) -> None:
    """Raise `Contradiction` unless all observed slots and all completed adds can be matched."""
    spans = sorted((*slots.span(op), op.id, op) for op in adds)
    _fill_slots(spans, slots, slots.needed, every_slot=True)
    completed = [span for span in spans if span[-1].outcome == "ok"]
    _fill_slots(completed, slots, slots.all, every_slot=False)


def _fill_slots(spans: list[Any], slots: _Slots, last: int, *, every_slot: bool) -> None:
    """Fill slots 1 to `last` in order, each with the unused add whose range of slots ends first.

    `spans` is a sorted list of (first slot, last slot, id, add). If `every_slot` is true, raise
    `Contradiction` if a slot gets no add. Otherwise, raise it if an add gets no slot.
    """
    waiting: list[Any] = []
    arriving = iter(spans)
    arrival = next(arriving, None)
    for k in range(1, last + 1):
        while arrival is not None and arrival[0] <= k:
            heappush(waiting, arrival[1:])
            arrival = next(arriving, None)
        while waiting and waiting[0][0] < k:
            late = heappop(waiting)[-1]
            if not every_slot:
                raise Contradiction(late, *slots.reads_at(k))
        if waiting:
            heappop(waiting)
        elif every_slot:
            raise Contradiction(*slots.reads_at(k))
        elif arrival is None:
            return


def _return(operation: Operation) -> float:
    return NEVER if operation.returned is None else operation.returned
