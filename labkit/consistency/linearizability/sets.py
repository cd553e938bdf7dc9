"""Fast linearizability check for grow-only sets. The same element may be added more than once.

The set only grows, so when the reads are sorted by size, each must contain the previous one. That fixes most
of the order, as a sequence of *layers*. For example, reads of {a} and {a, b, c} give five layers:

1. the adds of a
2. the reads of {a}
3. the adds of b and c
4. the reads of {a, b, c}
5. the adds of elements that were never read

Operations within a layer commute. A read must precede all later layers, and so must one add of each element.
We choose the add that was invoked first; the element's other adds change nothing and may come later. Call the
reads and these first adds *required*.

The history is linearizable if and only if two conditions hold. First, every element that was read was added
or initially present. Second, each operation returned after all required operations of earlier layers were
invoked. To see that this is sufficient, linearize each operation as soon as both it and all required
operations of earlier layers have been invoked. That instant respects the order of the layers, and is before
the operation's return.

Apart from sorting, the cost is one pass over the values read.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Any

from labkit.consistency.linearizability.zones import NEVER, ChainConflict
from labkit.consistency.models import GrowSet, canonical
from labkit.nodes.history import Operation

# A layer is a pair: (its required operations, all of its operations).
Layer = tuple[list[Operation], list[Operation]]


def conflict(operations: Sequence[Operation], initial: frozenset[Any]) -> list[Operation]:
    """Return conflicting operations, or [] if the set is linearizable."""
    latest_required: Operation | None = None  # the required operation invoked last in the layers so far
    try:
        for required, layer in _layers(operations, initial):
            if latest_required is not None and layer:
                first_returned = min(layer, key=_return_position)
                if _return_position(first_returned) < latest_required.invoked:
                    raise ChainConflict(first_returned, latest_required)

            candidates = required if latest_required is None else [*required, latest_required]
            latest_required = max(candidates, key=_invoked, default=None)
    except ChainConflict as contradiction:
        return contradiction.operations
    return []


def _layers(operations: Sequence[Operation], initial: frozenset[Any]) -> Iterator[Layer]:
    """Yield the layers in order.

    Raise `ChainConflict` if a read lacks an element of an earlier layer or contains an element that was never
    added.
    """
    adds = _adds_by_element(operations)
    previous_members = initial
    previous_reads: list[Operation] = []
    for members, group in groupby(_reads_by_size(operations), key=lambda read: read[0]):
        reads = [op for _, op in group]
        if not previous_members <= members:
            raise ChainConflict(*previous_reads[:1], reads[0])

        first_adds = []
        all_adds = []
        for element in members - previous_members:
            if element not in adds:
                raise ChainConflict(reads[0])
            first_adds.append(adds[element][0])
            all_adds += adds[element]

        yield first_adds, all_adds
        yield reads, reads
        previous_members = members
        previous_reads = reads

    never_read = adds.keys() - previous_members
    yield [], [op for element in never_read for op in adds[element]]


def _adds_by_element(operations: Sequence[Operation]) -> dict[Any, list[Operation]]:
    """Map each element to its adds, in order of invocation."""
    adds: dict[Any, list[Operation]] = {}
    for op in sorted(operations, key=_invoked):
        if op.f == "add":
            adds.setdefault(canonical(op.value), []).append(op)
    return adds


def _reads_by_size(operations: Sequence[Operation]) -> list[tuple[frozenset[Any], Operation]]:
    """Return (members, read) for each read, sorted by size."""
    reads = []
    for op in operations:
        if op.f == "read":
            members = GrowSet().seen("read", op.result)
            if not isinstance(members, frozenset):  # the result is not a collection, or has duplicates
                raise ChainConflict(op)
            reads.append((members, op))
    return sorted(reads, key=lambda read: len(read[0]))


def _invoked(operation: Operation) -> int:
    return operation.invoked


def _return_position(operation: Operation) -> float:
    return NEVER if operation.returned is None else operation.returned
