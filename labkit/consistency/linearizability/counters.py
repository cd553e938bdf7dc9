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
from collections import deque
from collections.abc import Sequence
from heapq import heappop, heappush
from itertools import accumulate
from typing import Any

from labkit.consistency.linearizability.chains import NEVER, Contradiction, NotApplicable
from labkit.nodes.history import Operation

Span = tuple[int, int, int, Operation]
"""The slots that an add fits: (first slot, last slot, the add's id as a tie-breaker, the add)."""


def conflict(operations: Sequence[Operation], initial: Any) -> list[Operation]:
    """Return conflicting operations, or [] if the counter is linearizable.

    Raises `NotApplicable` unless the counter is an integer and all adds have the same nonzero integer amount.
    """
    adds = [op for op in operations if op.f == "add"]
    reads = [op for op in operations if op.f == "read"]
    amount = _common_amount(adds)
    if type(initial) is not int:
        raise NotApplicable

    try:
        counted_reads = [(_observed_adds(op, amount, initial, len(adds)), op) for op in reads]
        _match_adds(adds, _Slots(counted_reads, len(adds)))
    except Contradiction as contradiction:
        return contradiction.operations
    return []


def _common_amount(adds: list[Operation]) -> int:
    """Return the amount of every add. Raise `NotApplicable` unless it is one nonzero integer."""
    amount: int = adds[0].value if adds else 1
    if any(type(op.value) is not int or op.value != amount for op in adds) or amount == 0:
        raise NotApplicable
    return amount


def _observed_adds(read: Operation, amount: int, initial: int, add_count: int) -> int:
    """Return the number of adds that this read observed."""
    if type(read.result) not in (int, float) or (read.result - initial) % amount:
        raise Contradiction(read)
    count = int((read.result - initial) // amount)
    if not 0 <= count <= add_count:
        raise Contradiction(read)
    return count


class _Slots:
    """The time window of each slot: slot k, from 1 to `total`, lies between `opens[k]` and `closes[k]`.

    `counted_reads` pairs each read with the number of adds that it observed, and `observed` is the highest
    such number. The constructor raises `Contradiction` if a window closes before it opens.
    """

    def __init__(self, counted_reads: list[tuple[int, Operation]], add_count: int) -> None:
        self.counted = counted_reads
        self.observed = max((count for count, _ in counted_reads), default=0)
        self.total = self.observed + add_count

        # A read bounds the slots on either side of its count, so the lists need a spare entry at each end.
        opens = [-1.0] * (self.total + 2)
        closes = [NEVER] * (self.total + 2)
        for count, op in counted_reads:
            opens[count + 1] = max(opens[count + 1], op.invoked)
            closes[count] = min(closes[count], _return_position(op))

        # No window opens before that of a lower slot, or closes after that of a higher slot.
        self.opens = list(accumulate(opens, max))
        self.closes = list(accumulate(closes[::-1], min))[::-1]
        for slot in range(1, self.observed + 1):
            if self.closes[slot] < self.opens[slot]:
                raise Contradiction(*self.reads_at(slot))

    def span(self, add: Operation) -> Span:
        first = bisect_right(self.closes, add.invoked, 1)
        last = bisect_left(self.opens, _return_position(add), 1, self.total + 1) - 1
        return first, last, add.id, add

    def reads_at(self, slot: int) -> list[Operation]:
        """Return the reads that bound the window of slot `slot`."""
        before = [op for count, op in self.counted if count < slot]
        after = [op for count, op in self.counted if count >= slot]
        opening_read = sorted(before, key=lambda op: op.invoked)[-1:]
        closing_read = sorted(after, key=_return_position)[:1]
        return opening_read + closing_read


def _match_adds(adds: list[Operation], slots: _Slots) -> None:
    """Raise `Contradiction` unless all observed slots and all completed adds can be matched."""
    spans = sorted(map(slots.span, adds))
    _fill_slots(spans, slots, slots.observed, every_slot=True)
    completed = [span for span in spans if span[-1].outcome == "ok"]
    _fill_slots(completed, slots, slots.total, every_slot=False)


def _fill_slots(spans: list[Span], slots: _Slots, last_slot: int, *, every_slot: bool) -> None:
    """Fill slots 1 to `last_slot` in order, each with the unused add whose range of slots ends first.

    `spans` must be sorted. If `every_slot` is true, raise `Contradiction` if a slot gets no add. Otherwise,
    raise it if an add gets no slot.
    """
    upcoming = deque(spans)
    waiting: list[tuple[int, int, Operation]] = []  # a heap of the adds whose range has begun, by its end
    for slot in range(1, last_slot + 1):
        while upcoming:
            first, last, add_id, add = upcoming[0]
            if first > slot:
                break
            upcoming.popleft()
            heappush(waiting, (last, add_id, add))

        while waiting:
            last, _, add = heappop(waiting)
            if last >= slot:
                break  # this add fills the slot
            if not every_slot:
                raise Contradiction(add, *slots.reads_at(slot))
        else:  # no add fits the slot
            if every_slot:
                raise Contradiction(*slots.reads_at(slot))
            if not upcoming:
                return


def _return_position(operation: Operation) -> float:
    return NEVER if operation.returned is None else operation.returned
