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

Chain A must precede chain B if A's first return is before B's last invocation. Condition 2 says that this
relation has no cycle. It is enough to look for cycles of two chains. In a longer cycle, the chain with the
earliest first return must precede all the others, including its own predecessor.

Such pairs are found with the zones of Gibbons and Korach ("Testing shared memories", 1997), extended from
single values to chains. A chain's *zone* is the interval between its first return and its last invocation.
The zone is *forward* if the return comes first: the chain then occupies the register for the whole zone.
Otherwise it is *backward*: the whole chain can take effect at any one instant of the zone. Two chains must
each precede the other if and only if their forward zones overlap, or one chain's backward zone lies inside
the other's forward zone. Sorting the zones decides this in O(n log n).

A write with an unknown outcome is ignored unless its value was observed. Duplicate values and deletes raise
`NotApplicable`. An unsuccessful cas also raises `NotApplicable`, unless the other operations already contain
a violation.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Any

from labkit.consistency.models import canonical
from labkit.nodes.history import Operation

READS = frozenset({"read", "get"})
WRITES = frozenset({"write", "put"})
# The imaginary write of the initial value, which precedes every real operation.
BEFORE_ALL = Operation(-1, "", "", "initial", outcome="ok", invoked=-1, returned=-1)
NEVER = float("inf")  # the return time of an operation without a response


class NotApplicable(Exception):
    """The specialized algorithm does not apply to this history, for example because values repeat."""


class Contradiction(Exception):
    """Raised with operations that cannot be linearized. Not the same class as `judgement.Contradiction`."""

    def __init__(self, *operations: Operation) -> None:
        self.operations = [op for op in operations if op is not BEFORE_ALL]


class Value:
    """One written value, as a link of a chain: it replaced `parent`, and was replaced by `child`.

    Only two reads of the value matter: `first_read` returned first, and `last_read` was invoked last. For an
    appended value, `proof` is the read that revealed its position in the chain.
    """

    __slots__ = ("child", "first_read", "last_read", "parent", "proof", "writer")

    def __init__(self, writer: Operation) -> None:
        self.writer = writer
        self.parent: Value | None = None
        self.child: Value | None = None
        self.first_read: Operation | None = None
        self.last_read: Operation | None = None
        self.proof: Operation | None = None

    def follow(self, parent: Value) -> None:
        """Record that this value directly replaced `parent`. A value can be replaced only once."""
        if parent.child is not None:
            raise Contradiction(self.writer, parent.child.writer, parent.writer)
        self.parent, parent.child = parent, self

    def read_by(self, read: Operation) -> None:
        """Record a read of this value, updating `first_read` and `last_read` as needed."""
        if self.first_read is None or read.returned < self.first_read.returned:  # type: ignore[operator]
            self.first_read = read
        if self.last_read is None or read.invoked > self.last_read.invoked:
            self.last_read = read

    @property
    def happened(self) -> bool:
        """Whether the write is known to have taken effect."""
        return self.writer.outcome == "ok" or bool(self.first_read or self.child)


def check_chains(values: Iterable[Value]) -> None:
    """Raise `Contradiction` unless these values' writes and reads can be linearized."""
    # The forward zones and the backward (`other`) zones. Each is (time of the first return, time of the last
    # invocation, the operation that returned first, the one invoked last, the chain's first value).
    forward: list[tuple[float, float, Operation, Operation, Value]] = []
    other: list[tuple[float, float, Operation, Operation, Value]] = []
    for value in values:
        if value.parent is None and value.happened:
            first, last = _ends(value)
            start, end = _return(first), last.invoked
            (forward if start < end else other).append((start, end, first, last, value))
    forward.sort(key=lambda block: block[0])
    for one, two in pairwise(forward):
        if two[0] < one[1]:
            raise Contradiction(*_proof(one), *_proof(two))
    starts = [block[0] for block in forward]
    for two in other:
        one = forward[bisect_left(starts, two[1]) - 1] if forward else two
        if one[0] < two[1] and two[0] < one[1]:
            raise Contradiction(*_proof(one), *_proof(two))


def _ends(value: Value) -> tuple[Operation, Operation]:
    """Return the first operation to return and the last to be invoked, in the chain that starts at `value`.

    Raises `Contradiction` if the chain's order contradicts real time: an operation returned before the
    invocation of one that must precede it.
    """
    first = last = value.writer
    link: Value | None = value
    while link is not None:
        writer, read = link.writer, link.first_read
        if _return(writer) < last.invoked:
            raise Contradiction(*_evidence(link, writer), *_evidence(value, last))
        first, last = _earlier(first, writer), _later(last, writer)
        if read is not None:
            if _return(read) < last.invoked:
                raise Contradiction(read, *_evidence(link, last))
            first, last = _earlier(first, read), _later(last, link.last_read or read)
        link = link.child
    return first, last


def _return(operation: Operation) -> float:
    return NEVER if operation.returned is None else operation.returned


def _earlier(one: Operation, other: Operation) -> Operation:
    return other if _return(other) < _return(one) else one


def _later(one: Operation, other: Operation) -> Operation:
    return other if other.invoked > one.invoked else one


def _evidence(value: Value, operation: Operation) -> list[Operation]:
    """Return `operation`, the write of `value`, and any read that revealed the value's chain position."""
    return [operation, value.writer] + ([value.proof] if value.proof else [])


def _proof(block: tuple[float, float, Operation, Operation, Value]) -> list[Operation]:
    """Return the operations that define a zone, for use in a counterexample."""
    return [block[2], *_evidence(block[4], block[3])]


def conflict(operations: Sequence[Operation], initial: Any) -> list[Operation]:
    """Return conflicting operations, or [] if the reads, writes and cas operations are linearizable."""
    try:
        values = {canonical(initial): Value(BEFORE_ALL)}
        refused = _add_writers(values, operations)
        _add_reads(values, operations)
        _link(values)
        check_chains(values.values())
    except Contradiction as contradiction:
        return contradiction.operations
    if refused:
        raise NotApplicable
    return []


def _add_writers(values: dict[Any, Value], operations: Sequence[Operation]) -> bool:
    """Add a `Value` for each write or cas. Skip any unsuccessful cas, and return whether there was one."""
    refused = False
    for op in operations:
        if op.f in READS:
            continue
        if op.f == "cas" and op.outcome == "ok" and op.result is False:
            refused = True
            continue
        if op.f not in WRITES and op.f != "cas":
            raise NotApplicable
        written = canonical(op.value[1] if op.f == "cas" else op.value)
        if written in values:
            raise NotApplicable
        values[written] = Value(op)
    return refused


def _add_reads(values: dict[Any, Value], operations: Sequence[Operation]) -> None:
    for op in operations:
        if op.f in READS:
            value = values.get(canonical(op.result))
            if value is None:
                raise Contradiction(op)
            value.read_by(op)


def _link(values: dict[Any, Value]) -> None:
    """For each cas that took effect, link its new value to its expected value. Reject cycles."""
    todo = [v for v in values.values() if v.writer.f == "cas" and v.happened]
    for value in todo:
        parent = values.get(canonical(value.writer.value[0]))
        if parent is None:
            raise Contradiction(value.writer)
        if parent.writer.f == "cas" and not parent.happened:
            todo.append(parent)
        value.follow(parent)
    unchecked = set(todo)
    while unchecked:
        start = value = unchecked.pop()
        while value.parent in unchecked:
            value = value.parent
            unchecked.remove(value)
        if value.parent is start:
            raise Contradiction(*(v.writer for v in todo))
