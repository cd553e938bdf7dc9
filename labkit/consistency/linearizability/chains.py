"""Fast linearizability check for registers with unique written values, including compare-and-set (cas).

Because each value is written once, a read identifies the write that it saw, and a successful cas identifies
the value that it replaced. For example, write(1), cas(1, 2) and cas(2, 3) form the chain 1, 2, 3. The module
`appends` builds chains from appends in the same way.

This module builds the chains, and `zones.check_chains` decides whether they agree with real time.

A write with an unknown outcome is ignored unless its value was observed. Duplicate values and deletes raise
`NotApplicable`. An unsuccessful cas also raises `NotApplicable`, unless the other operations already contain
a violation.
"""

from collections import deque
from collections.abc import Sequence
from typing import Any

from labkit.consistency.linearizability.zones import BEFORE_ALL, ChainConflict, Value, check_chains
from labkit.consistency.models import canonical
from labkit.nodes.history import Operation

READS = frozenset({"read", "get"})
WRITES = frozenset({"write", "put"})


class NotApplicable(Exception):
    """The specialized algorithm does not apply to this history, for example because values repeat."""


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
    to_link = deque(value for value in values.values() if value.writer.f == "cas" and value.took_effect)
    linked = []
    while to_link:
        value = to_link.popleft()
        expected = value.writer.value[0]
        previous = values.get(canonical(expected))
        if previous is None:
            raise ChainConflict(value.writer)
        if previous.writer.f == "cas" and not previous.took_effect:
            to_link.append(previous)  # only this link reveals that the earlier cas took effect too
        value.link_after(previous)
        linked.append(value)

    if _has_cycle(linked):
        raise ChainConflict(*(value.writer for value in linked))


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
