"""Precompute which operations are in progress at each return, for the general linearizability search.

Completed operations are numbered in order of return. When the search reaches return i, it has linearized
operations 0 to i - 1. The candidates to come next are the *open* operations: those numbered i or higher that
were invoked before return i.

The search uses a bit mask to record which open operations it has already linearized. Operations that overlap
in time get different bits, and a bit is reused once its operation has returned, so masks stay small in long
histories. Indeterminate writes (those without a response) get no bit and are tracked separately.
"""

from __future__ import annotations

from collections.abc import Sequence
from heapq import heappop, heappush

from labkit.consistency.linearizability.steps import Steps
from labkit.nodes.history import Operation


class Window:
    """One object's operations, indexed for the search.

    `done` lists the completed operations in order of return, and `bits` holds their mask bits. `maybe` lists
    the indeterminate writes in order of invocation. For each operation in these two lists, `calls` or
    `maybe_calls` gives its id in the transition table `steps`.
    """

    def __init__(self, operations: Sequence[Operation], steps: Steps) -> None:
        model = steps.model
        self.done = sorted((op for op in operations if op.outcome == "ok"), key=_returned)
        self.maybe = [op for op in operations if op.outcome == "info" and not model.is_read(op)]
        self.maybe.sort(key=lambda op: op.invoked)
        self.calls = [steps.call_id(op) for op in self.done]
        self.maybe_calls = [steps.call_id(op) for op in self.maybe]
        self.bits = _bits(self.done)
        self._walk(steps)

    def _walk(self, steps: Steps) -> None:
        """Fill in `reads`, `writers`, `new_reads` and `ready`, which have one entry per return.

        They hold the open reads, the open writes, the reads invoked since the previous return, and the number
        of indeterminate writes invoked so far.
        """
        is_read = [steps.model.is_read(op) for op in self.done]
        arrivals = sorted(range(len(self.done)), key=lambda j: self.done[j].invoked)
        self.reads: list[list[int]] = []
        self.writers: list[list[int]] = []
        self.new_reads: list[list[int]] = []
        self.ready: list[int] = []
        reads: list[int] = []
        writers: list[int] = []
        next_arrival = next_maybe = 0
        for i, operation in enumerate(self.done):
            reads = [j for j in reads if j >= i]
            writers = [j for j in writers if j >= i]
            fresh: list[int] = []
            while next_arrival < len(arrivals):
                j = arrivals[next_arrival]
                if self.done[j].invoked > _returned(operation):
                    break
                (fresh if is_read[j] else writers).append(j)
                next_arrival += 1
            while next_maybe < len(self.maybe) and self.maybe[next_maybe].invoked < _returned(operation):
                next_maybe += 1
            reads += fresh
            writers.sort()
            self.reads.append(reads)
            self.writers.append(writers)
            self.new_reads.append(fresh)
            self.ready.append(next_maybe)


def _returned(operation: Operation) -> int:
    assert operation.returned is not None, f"{operation} is ok, but has no return"
    return operation.returned


def _bits(done: Sequence[Operation]) -> list[int]:
    """Give each operation the lowest bit that no overlapping operation uses (greedy interval coloring)."""
    events = sorted(
        [(op.invoked, True, j) for j, op in enumerate(done)]
        + [(_returned(op), False, j) for j, op in enumerate(done)]
    )
    free: list[int] = []
    bits = [0] * len(done)
    used = 0
    for _, begins, j in events:
        if not begins:
            heappush(free, bits[j])
        elif free:
            bits[j] = heappop(free)
        else:
            bits[j] = 1 << used
            used += 1
    return bits
