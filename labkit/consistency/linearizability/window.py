"""Precompute which operations are in progress at each return, for the general linearizability search.

Completed operations are numbered in order of return. When the search reaches return i, it has linearized
operations 0 to i - 1. The candidates to come next are the *open* operations: those numbered i or higher that
were invoked before return i. For example:

    operation 0   |------|
    operation 1      |----------|
    operation 2             |------|

Operations 0 and 1 are open at return 0, and operations 1 and 2 are open at return 1.

The search uses a bit mask to record which open operations it has already linearized. Operations that overlap
in time get different bits, and a bit is reused once its operation has returned, so masks stay small in long
histories. Indeterminate writes get no bit and are tracked separately.
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Sequence
from heapq import heappop, heappush

from labkit.consistency.linearizability.steps import TransitionTable
from labkit.consistency.models import Model
from labkit.nodes.history import Operation


class OpenOperations:
    """One object's operations, indexed for the search.

    - `completed` lists the completed operations in order of return. For each of them, `bits` holds its mask
      bit, and `calls` its id in the transition table `steps`.
    - `indeterminate` lists the indeterminate writes in order of invocation, and `indeterminate_calls` their
      ids in the table.

    These lists have one entry per return:

    - `open_reads` and `open_writes`: the indexes in `completed` of the open operations.
    - `new_reads`: the indexes of the reads invoked since the previous return.
    - `indeterminate_invoked`: the number of indeterminate writes invoked so far.
    """

    def __init__(self, operations: Sequence[Operation], steps: TransitionTable) -> None:
        model = steps.model
        self.completed = sorted((op for op in operations if op.outcome == "ok"), key=_returned)
        self.calls = [steps.call_id(op) for op in self.completed]
        self.bits = _assign_bits(self.completed)

        self.indeterminate = [op for op in operations if op.outcome == "info" and not model.is_read(op)]
        self.indeterminate.sort(key=lambda op: op.invoked)
        self.indeterminate_calls = [steps.call_id(op) for op in self.indeterminate]

        self.open_reads: list[list[int]] = []
        self.open_writes: list[list[int]] = []
        self.new_reads: list[list[int]] = []
        self.indeterminate_invoked: list[int] = []
        self._index_returns(model)

    def _index_returns(self, model: Model) -> None:
        """Fill in the lists that have one entry per return."""
        completed = self.completed
        not_yet_invoked = deque(sorted(range(len(completed)), key=lambda index: completed[index].invoked))
        indeterminate_invocations = [op.invoked for op in self.indeterminate]
        reads: list[int] = []
        writes: list[int] = []

        for return_index, returned_at in enumerate(map(_returned, completed)):
            reads = [index for index in reads if index >= return_index]
            writes = [index for index in writes if index >= return_index]

            new_reads = []
            while not_yet_invoked and completed[not_yet_invoked[0]].invoked <= returned_at:
                index = not_yet_invoked.popleft()
                if model.is_read(completed[index]):
                    new_reads.append(index)
                else:
                    writes.append(index)
            reads += new_reads
            writes.sort()

            self.open_reads.append(reads)
            self.open_writes.append(writes)
            self.new_reads.append(new_reads)
            self.indeterminate_invoked.append(bisect_left(indeterminate_invocations, returned_at))


def _returned(operation: Operation) -> int:
    assert operation.returned is not None, f"{operation} is ok, but has no return"
    return operation.returned


def _assign_bits(completed: Sequence[Operation]) -> list[int]:
    """Give each operation the lowest bit that no overlapping operation uses (greedy interval coloring)."""
    events = sorted(
        [(op.invoked, True, index) for index, op in enumerate(completed)]
        + [(_returned(op), False, index) for index, op in enumerate(completed)]
    )

    free_bits: list[int] = []
    bits = [0] * len(completed)
    bits_used = 0
    for _, is_invocation, index in events:
        if not is_invocation:
            heappush(free_bits, bits[index])
        elif free_bits:
            bits[index] = heappop(free_bits)
        else:
            bits[index] = 1 << bits_used
            bits_used += 1
    return bits
