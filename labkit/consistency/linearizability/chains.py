"""Fast linearizability check for registers with unique written values, including compare-and-set (cas).

Because each value is written once, a read identifies the write that it saw, and a successful cas identifies
the value that it replaced. A *chain* is a sequence of values in which each directly replaced the one before.
For example, write(1), cas(1, 2) and cas(2, 3) form the chain 1, 2, 3. The module `appends` builds chains from
appends in the same way.

A linearization must list a chain's first write, then the reads of that value, then the next write, and so on.
No other operation can come in between, since it would need or write a different value. So the history is
linearizable if and only if:

1. Within each chain, that order agrees with real time.
2. The chains, each taken as a whole, can be put in an order that agrees with real time.

`_Zone` checks the first condition, and `check_chains` the second, in O(n log n). Both use the *zones* of
Gibbons and Korach ("Testing shared memories", 1997), extended from single values to chains. A chain's zone is
the interval between its first return and its last invocation:

- If write(1) returns at time 2 and a read of 1 is invoked at time 7, the chain occupies the register for the
  whole time from 2 to 7. Such a zone, in which the return comes first, is *forward*.
- If write(5) runs from time 3 to 4 and is never read, it can take effect at any one instant from 3 to 4. Such
  a zone is *backward*. This one lies inside the forward zone above, which is a violation.

A write with an unknown outcome is ignored unless its value was observed. Duplicate values and deletes raise
`NotApplicable`. An unsuccessful cas also raises `NotApplicable`, unless the other operations already contain
a violation.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from itertools import pairwise
from operator import attrgetter
from typing import Any

from labkit.consistency.models import canonical
from labkit.nodes.history import Operation

READS = frozenset({"read", "get"})
WRITES = frozenset({"write", "put"})
# The imaginary write of the initial value, which precedes every real operation.
BEFORE_ALL = Operation(id=-1, client="", process="", f="initial", outcome="ok", invoked=-1, returned=-1)
NEVER = float("inf")  # the return time of an operation without a response


class NotApplicable(Exception):
    """The specialized algorithm does not apply to this history, for example because values repeat."""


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


class _Zone:
    """The zone of the chain that starts at the value `head`.

    `first` is the chain's first operation to return, at the time `first_return`. `last` is its last operation
    to be invoked, at the time `last_invocation`.

    The constructor raises `ChainConflict` if the chain's order contradicts real time: an operation returned
    before the invocation of one that must precede it.
    """

    __slots__ = ("first", "first_return", "head", "last", "last_invocation")

    def __init__(self, head: Value) -> None:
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

        self.head = head
        self.first = first
        self.last = last
        self.first_return = _return_position(first)
        self.last_invocation = last.invoked

    def evidence(self) -> list[Operation]:
        """Return the operations that define the zone, for use in a counterexample."""
        return [self.first, *_evidence(self.head, self.last)]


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
            zone = _Zone(value)
            if zone.first_return < zone.last_invocation:
                forward.append(zone)
            else:
                backward.append(zone)

    forward.sort(key=attrgetter("first_return"))
    _check_no_overlap(forward)
    _check_none_inside(backward, forward)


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


def conflict(operations: Sequence[Operation], initial: Any) -> list[Operation]:
    """Return conflicting operations, or [] if the reads, writes and cas operations are linearizable."""
    try:
        values = {canonical(initial): Value(BEFORE_ALL)}
        has_unsuccessful_cas = _add_writers(values, operations)
        _add_reads(values, operations)
        _link_cas_values(values)
        check_chains(values.values())
    except ChainConflict as contradiction:
        return contradiction.operations
    if has_unsuccessful_cas:
        raise NotApplicable
    return []


def _add_writers(values: dict[Any, Value], operations: Sequence[Operation]) -> bool:
    """Add a `Value` for each write or cas. Skip any unsuccessful cas, and return whether there was one."""
    has_unsuccessful_cas = False
    for op in operations:
        if op.f in READS:
            continue
        if op.f == "cas" and op.outcome == "ok" and op.result is False:
            has_unsuccessful_cas = True
            continue
        if op.f not in WRITES and op.f != "cas":
            raise NotApplicable
        written = canonical(op.value[1] if op.f == "cas" else op.value)
        if written in values:
            raise NotApplicable
        values[written] = Value(op)
    return has_unsuccessful_cas


def _add_reads(values: dict[Any, Value], operations: Sequence[Operation]) -> None:
    for op in operations:
        if op.f in READS:
            value = values.get(canonical(op.result))
            if value is None:
                raise ChainConflict(op)
            value.add_read(op)


def _link_cas_values(values: dict[Any, Value]) -> None:
    """For each cas that took effect, link its new value to its expected value. Reject cycles."""
    cas_values = [value for value in values.values() if value.writer.f == "cas" and value.took_effect]
    for value in cas_values:  # the list grows during the loop
        expected = value.writer.value[0]
        previous = values.get(canonical(expected))
        if previous is None:
            raise ChainConflict(value.writer)
        if previous.writer.f == "cas" and not previous.took_effect:
            cas_values.append(previous)  # its value was replaced, so that cas took effect too
        value.link_after(previous)

    if _has_cycle(cas_values):
        raise ChainConflict(*(value.writer for value in cas_values))


def _has_cycle(values: list[Value]) -> bool:
    """Whether following `previous` leads from one of the values back to itself."""
    unchecked = set(values)
    while unchecked:
        start = value = unchecked.pop()
        while value.previous in unchecked:
            value = value.previous
            unchecked.remove(value)
        if value.previous is start:
            return True
    return False
