"""Decide whether the chains of a register's values can be linearized.

The modules `chains` and `appends` build the chains.

A linearization must list a chain's first write, then the reads of that value, then the next write, and so on.
No other operation can come in between, since it would need or write a different value. So the history is
linearizable if and only if:

1. Within each chain, that order agrees with real time.
2. The chains, each taken as a whole, can be put in an order that agrees with real time.

`_zone_of` checks the first condition, and `check_chains` the second, in O(n log n). Both use the *zones* of
Gibbons and Korach ("Testing shared memories", 1997), extended from single values to chains. A chain's zone is
the interval between its first return and its last invocation:

- If write(1) returns at time 2 and a read of 1 is invoked at time 7, the chain occupies the register for the
  whole time from 2 to 7. Such a zone, in which the return comes first, is *forward*.
- If write(5) runs from time 3 to 4 and is never read, it can take effect at any one instant from 3 to 4. Such
  a zone is *backward*. This one lies inside the forward zone above, which is a violation.
"""

from bisect import bisect_left
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import pairwise
from operator import attrgetter

from labkit.nodes.history import Operation

# The imaginary write of the initial value, which precedes every real operation.
BEFORE_ALL = Operation(id=-1, client="", process="", f="initial", outcome="ok", invoked=-1, returned=-1)
NEVER = float("inf")  # the return time of an operation without a response


class ChainConflict(Exception):
    """Raised with operations that cannot be linearized."""

    def __init__(self, *operations: Operation) -> None:
        self.operations = [op for op in operations if op is not BEFORE_ALL]


class Value:
    """One written value, as a link of a chain: it replaced `previous`, and was replaced by `next`.

    Only two reads of the value matter: `first_read` returned first, and `last_read` was invoked last. Only
    the module `appends` sets `revealed_by`, the read that showed an appended value's position in the chain.
    """

    __slots__ = ("first_read", "last_read", "next", "previous", "revealed_by", "writer")

    def __init__(self, writer: Operation) -> None:
        self.writer = writer
        self.previous: Value | None = None
        self.next: Value | None = None
        self.first_read: Operation | None = None
        self.last_read: Operation | None = None
        self.revealed_by: Operation | None = None

    def link_after(self, previous: Value) -> None:
        """Record that this value directly replaced `previous`. A value can be replaced only once."""
        if previous.next is not None:
            raise ChainConflict(self.writer, previous.next.writer, previous.writer)
        self.previous = previous
        previous.next = self

    def add_read(self, read: Operation) -> None:
        """Record a read of this value, updating `first_read` and `last_read` as needed."""
        if self.first_read is None or read.returned < self.first_read.returned:  # type: ignore[operator]
            self.first_read = read
        if self.last_read is None or read.invoked > self.last_read.invoked:
            self.last_read = read

    @property
    def took_effect(self) -> bool:
        """Whether the write is known to have taken effect."""
        return self.writer.outcome == "ok" or bool(self.first_read or self.next)


def check_chains(values: Iterable[Value]) -> None:
    """Raise `ChainConflict` unless these values' writes and reads can be linearized.

    Chain A must precede chain B if A's first return is before B's last invocation, and this relation must
    have no cycle. Two chains form a cycle if and only if their forward zones overlap, or one's backward zone
    lies inside the other's forward zone. Longer cycles need no test: their chain with the earliest first
    return must precede all the others, so it forms a cycle of two with its own predecessor.
    """
    forward: list[_Zone] = []
    backward: list[_Zone] = []
    for value in values:
        if value.previous is None and value.took_effect:
            zone = _zone_of(value)
            if zone.first_return < zone.last_invocation:
                forward.append(zone)
            else:
                backward.append(zone)

    forward.sort(key=attrgetter("first_return"))
    _check_no_overlap(forward)
    _check_none_inside(backward, forward)


@dataclass(slots=True)
class _Zone:
    """The zone of the chain that starts at the value `head`."""

    head: Value
    first: Operation  # the chain's first operation to return
    last: Operation  # its last operation to be invoked
    first_return: float
    last_invocation: int

    def evidence(self) -> list[Operation]:
        """Return the operations that define the zone, for use in a counterexample."""
        return [self.first, *_evidence(self.head, self.last)]


def _zone_of(head: Value) -> _Zone:
    """Return a chain's zone. Raise `ChainConflict` if the chain's order contradicts real time."""
    # Walk the chain in its required order: a write, its reads, the next write, and so on. Check each
    # against the latest invocation so far, then let it update `first` and `last`.
    first = last = head.writer
    value: Value | None = head
    while value is not None:
        write = value.writer
        if _return_position(write) < last.invoked:
            raise ChainConflict(*_evidence(value, write), *_evidence(head, last))
        if _return_position(write) < _return_position(first):
            first = write
        if write.invoked > last.invoked:
            last = write

        if value.first_read is not None and value.last_read is not None:
            if _return_position(value.first_read) < last.invoked:
                raise ChainConflict(value.first_read, *_evidence(value, last))
            if _return_position(value.first_read) < _return_position(first):
                first = value.first_read
            if value.last_read.invoked > last.invoked:
                last = value.last_read
        value = value.next

    return _Zone(head, first, last, _return_position(first), last.invoked)


def _check_no_overlap(forward: list[_Zone]) -> None:
    """Check that no two of the sorted forward zones overlap."""
    for earlier, later in pairwise(forward):
        if later.first_return < earlier.last_invocation:
            raise ChainConflict(*earlier.evidence(), *later.evidence())


def _check_none_inside(backward: list[_Zone], forward: list[_Zone]) -> None:
    """Check that no backward zone lies inside one of the sorted, disjoint forward zones."""
    starts = [zone.first_return for zone in forward]
    for inner in backward:
        started_earlier = bisect_left(starts, inner.last_invocation)
        if started_earlier == 0:
            continue
        outer = forward[started_earlier - 1]
        if inner.first_return < outer.last_invocation:
            raise ChainConflict(*outer.evidence(), *inner.evidence())


def _return_position(operation: Operation) -> float:
    return NEVER if operation.returned is None else operation.returned


def _evidence(value: Value, operation: Operation) -> list[Operation]:
    """Return `operation`, the write of `value`, and any read that revealed the value's chain position."""
    operations = [operation, value.writer]
    if value.revealed_by is not None:
        operations.append(value.revealed_by)
    return operations
