"""Fast linearizability check for counters that are always incremented by the same amount, in O(n log n).

A read of such a counter reveals how many adds took effect before it, but not which ones. The check therefore
numbers the increments 1, 2, 3 and so on, calls each of them a *slot*, and tries to assign an add to each.

For example, suppose that a read of 0 was invoked at time 3, and a read of 1 returned at time 8. The first
increment must have happened in between, so the *window* of slot 1 is from 3 to 8. An add that ran from 5 to 9
overlaps the window, and *fits* the slot. An add that ran from 9 to 10 does not.

The history is linearizable if and only if no window closes before it opens, and the adds can be matched to
distinct slots that they fit, such that:

1. Every slot up to the highest count that was read has an add.
2. Every completed add has a slot. Spare slots above the highest count take the adds that no read saw. An add
   without a response needs no slot, because it may never have happened.

The two conditions are tested separately: if each is satisfied by some matching, then a single matching
satisfies both (the Mendelsohn-Dulmage theorem, 1958). Both tests go through the slots in order, and give each
slot the fitting add that will run out of slots soonest. This is optimal, because each add fits a consecutive
range of slots (Glover, "Maximum matching in a convex bipartite graph", 1967).

A matching may put two adds in the wrong real-time order. That is harmless: the adds have the same effect, and
a higher slot's window never opens or closes earlier than a lower slot's, so the two can swap slots.

The helpers report a violation by raising `ChainConflict` with its operations.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Sequence
from heapq import heappop, heappush
from itertools import accumulate
from typing import Any

from labkit.consistency.linearizability.chains import NotApplicable
from labkit.consistency.linearizability.zones import NEVER, ChainConflict
from labkit.nodes.history import Operation

Candidate = tuple[int, int, Operation]
"""An add as a heap entry: (the last slot that it fits, its id as a tie-breaker, the add)."""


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
        slots = _Slots(counted_reads, len(adds))
        _check_windows(slots)

        adds_by_first_slot = _group_by_first_slot(adds, slots)
        _check_observed_slots_get_adds(adds_by_first_slot, slots)
        _check_completed_adds_get_slots(adds_by_first_slot, slots)
    except ChainConflict as contradiction:
        return contradiction.operations
    return []


def _common_amount(adds: list[Operation]) -> int:
    """Return the amount of every add. Raise `NotApplicable` unless it is one nonzero integer."""
    amount: int = adds[0].value if adds else 1
    if any(type(op.value) is not int or op.value != amount for op in adds) or amount == 0:
        raise NotApplicable
    return amount


def _observed_adds(read: Operation, amount: int, initial: int, add_count: int) -> int:
    """Return the number of adds that the read saw. Raise `ChainConflict` if no number explains its result."""
    if type(read.result) not in (int, float) or (read.result - initial) % amount:
        raise ChainConflict(read)
    count = int((read.result - initial) // amount)
    if not 0 <= count <= add_count:
        raise ChainConflict(read)
    return count


class _Slots:
    """The slots, numbered from 1 to `total`. Slot k must take effect between `opens[k]` and `closes[k]`.

    `counted_reads` pairs each read with its count, the number of adds that it saw.
    """

    def __init__(self, counted_reads: list[tuple[int, Operation]], add_count: int) -> None:
        self._counted_reads = counted_reads
        self.highest_observed = max((count for count, _ in counted_reads), default=0)
        self.total = self.highest_observed + add_count  # enough spare slots for every add

        # A read with count k took effect after slot k and before slot k + 1. Since k may be 0 or `total`,
        # the lists have an extra entry at each end.
        opens = [-1.0] * (self.total + 2)  # before the history began
        closes = [NEVER] * (self.total + 2)  # infinity
        for count, read in counted_reads:
            closes[count] = min(closes[count], _return_position(read))
            opens[count + 1] = max(opens[count + 1], read.invoked)

        # No window opens before that of a lower slot, or closes after that of a higher slot.
        self.opens = list(accumulate(opens, max))
        self.closes = list(accumulate(reversed(closes), min))
        self.closes.reverse()

    def bounding_reads(self, slot: int) -> list[Operation]:
        """Return the read that opens the slot's window and the read that closes it, where they exist."""
        before = [read for count, read in self._counted_reads if count < slot]
        after = [read for count, read in self._counted_reads if count >= slot]
        last_invoked = sorted(before, key=lambda read: read.invoked)[-1:]
        first_returned = sorted(after, key=_return_position)[:1]
        return last_invoked + first_returned


def _check_windows(slots: _Slots) -> None:
    """Check that no window closes before it opens, as when a read of 0 starts after a read of 1 returned."""
    for slot in range(1, slots.highest_observed + 1):
        if slots.closes[slot] < slots.opens[slot]:
            raise ChainConflict(*slots.bounding_reads(slot))


def _group_by_first_slot(adds: list[Operation], slots: _Slots) -> dict[int, list[Candidate]]:
    """Find the range of slots that each add fits, and group the adds by the start of that range.

    An add fits the slots that close after its invocation and open before its return.
    """
    adds_by_first_slot: dict[int, list[Candidate]] = defaultdict(list)
    for add in adds:
        first_slot = bisect_right(slots.closes, add.invoked, lo=1)
        last_slot = bisect_left(slots.opens, _return_position(add), lo=1, hi=slots.total + 1) - 1
        adds_by_first_slot[first_slot].append((last_slot, add.id, add))
    return adds_by_first_slot


def _check_observed_slots_get_adds(adds_by_first_slot: dict[int, list[Candidate]], slots: _Slots) -> None:
    """Check condition 1: an add explains every increment that a read saw."""
    unmatched: list[Candidate] = []
    for slot in range(1, slots.highest_observed + 1):
        for candidate in adds_by_first_slot.get(slot, ()):
            heappush(unmatched, candidate)

        is_filled = False
        while unmatched and not is_filled:
            last_slot, _, _ = heappop(unmatched)
            is_filled = last_slot >= slot  # otherwise the add returned too early, and is discarded
        if not is_filled:
            raise ChainConflict(*slots.bounding_reads(slot))


def _check_completed_adds_get_slots(adds_by_first_slot: dict[int, list[Candidate]], slots: _Slots) -> None:
    """Check condition 2: no acknowledged add was lost."""
    unmatched: list[Candidate] = []
    for slot in range(1, slots.total + 1):
        for candidate in adds_by_first_slot.get(slot, ()):
            _, _, add = candidate
            if add.outcome == "ok":
                heappush(unmatched, candidate)

        if unmatched:
            last_slot, _, add = heappop(unmatched)
            if last_slot < slot:  # no slot that it fits is left
                raise ChainConflict(add, *slots.bounding_reads(slot))


def _return_position(operation: Operation) -> float:
    return NEVER if operation.returned is None else operation.returned
