"""Shrink a linearizability violation to its core.

For example, a long history with one stale read may shrink to write(1), write(2) and read() = 1.

Shrinking uses delta debugging (Zeller and Hildebrandt, "Simplifying and isolating failure-inducing input",
2002). It cannot simply delete a write: the reads of that value would become a new, false violation. Instead
it *weakens* the operations outside the core:

- A read is dropped.
- A write loses its response (outcome "info"), so it may take effect any time after its invocation, or never.
- In a queue, a value's enqueue and dequeue are dropped together, which does not affect the other values.

Weakening never makes a linearizable history invalid, so a violation that remains is real. Unless shrinking
reached one of its limits, weakening any one more operation makes the history linearizable.
"""

from bisect import bisect_right
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

from labkit.consistency.models import KeyValueWithLengths, Model, Queue, canonical
from labkit.nodes.history import Operation

# Limits on finding the core. Reaching one may leave the core larger than necessary.
BUDGET = 2_000_000  # the total number of operations in all the candidates checked
NODE_COST = 20  # each search node is charged to BUDGET as this many operations
MAX_FAILURES = 150  # failed removals in a row

NEARBY = 16  # the number of returns after the last suspect within which a violation is expected to end

ViolationTest = Callable[[Sequence[Operation]], tuple[bool, int]]
"""Returns (whether the operations are certainly not linearizable, number of search nodes used)."""


class ViolationShrinker:
    """Shrinks one violation.

    `completed` lists the completed operations in order of return. `weakened` maps the id of each write to its
    weakened form. For a queue, `partners` maps an operation's id to all the operations on the same value.
    """

    def __init__(self, operations: Sequence[Operation], model: Model, is_violation: ViolationTest) -> None:
        self.model = model
        self.test_violation = is_violation
        self.budget_left = BUDGET
        self.completed = sorted((op for op in operations if op.outcome == "ok"), key=return_position)

        self.partners: dict[int, list[Operation]] = {}
        if type(model) is Queue and not model.initial:
            self.partners = _queue_partners(operations)

        self.weakened: dict[int, Operation] = {}
        for op in operations:
            if not model.is_read(op) and op.id not in self.partners:
                self.weakened[op.id] = op if op.outcome == "info" else without_response(op)

    def find_core(self, suspects: Sequence[Operation]) -> list[Operation]:
        """Return a small set of completed operations that is a violation even if all others are weakened."""
        completed_ids = {op.id for op in self.completed}
        suspects_by_id = {op.id: op for op in suspects}
        core = [op for op in suspects_by_id.values() if op.id in completed_ids]
        if not self._try_candidate(core):
            core = self._violating_window(core)
        core = delta_debug(core, self._try_candidate, lambda: self.budget_left > 0)
        return sorted(self._with_partners(core), key=lambda op: op.invoked)

    def _with_partners(self, core: Sequence[Operation]) -> list[Operation]:
        """Return `core`, extended for a queue with the matching enqueue or dequeue of each operation."""
        by_id = {}
        for op in core:
            for partner in self.partners.get(op.id, [op]):
                by_id[partner.id] = partner
        return list(by_id.values())

    def weakened_outside(self, core: Sequence[Operation]) -> list[Operation]:
        """Return the weakened form of each write outside `core` that was invoked before the core ended."""
        core_ids = {op.id for op in core}
        end = max(map(return_position, core), default=-1)
        return [op for op in self.weakened.values() if op.id not in core_ids and op.invoked < end]

    def _try_candidate(self, core: Sequence[Operation]) -> bool:
        """Test whether `core` is a violation with all other operations weakened, and charge the budget.

        Return False if the budget is exhausted, so that the caller keeps its larger, confirmed core.
        """
        core = self._with_partners(core)
        weakened = self.weakened_outside(core)
        self.budget_left -= len(core) + len(weakened)
        if not core or self.budget_left <= 0:
            return False
        is_violation, nodes = self.test_violation([*core, *weakened])
        self.budget_left -= NODE_COST * nodes
        return is_violation

    def _violating_window(self, suspects: Sequence[Operation]) -> list[Operation]:
        """Find the shortest violating prefix by bisection, and return a short violating suffix of it."""
        # That prefix usually ends with the last suspect, or soon after it.
        last_return = max(map(return_position, suspects), default=0)
        end = bisect_right(self.completed, last_return, key=return_position)
        guesses = (end, end - 1, end + NEARBY)

        # The prefix of length `high` is always a violation.
        low = 0
        high = len(self.completed)
        while low + 1 < high and self.budget_left > 0:
            middle = next((guess for guess in guesses if low < guess < high), (low + high) // 2)
            if self._try_candidate(self.completed[:middle]):
                high = middle
            else:
                low = middle

        size = 2
        while size < high and not self._try_candidate(self._window(high - size, high)):
            size *= 2
        return self._window(max(0, high - size), high)

    def _window(self, start: int, end: int) -> list[Operation]:
        """Return a slice of `completed`. If it ends with a length, add the earlier puts and deletes.

        Without its response, any of those could take effect late, and explain almost any length.
        """
        window = self.completed[start:end]
        if type(self.model) is KeyValueWithLengths and window[-1].f == "append":
            return [op for op in self.completed[:start] if op.f in ("put", "delete")] + window
        return window


def delta_debug(
    core: list[Operation],
    is_violation: Callable[[list[Operation]], bool],
    has_budget: Callable[[], bool] = lambda: True,
) -> list[Operation]:
    """Shrink `core` by delta debugging, keeping each removal after which `is_violation` still returns True.

    The chunks to remove are halved down to single operations. Stop early if `has_budget` returns False.
    """
    chunk = max(1, len(core) // 2)
    failures = 0
    while True:
        start = 0
        while start < len(core) and has_budget() and failures < MAX_FAILURES:
            rest = core[:start] + core[start + chunk :]
            if rest and is_violation(rest):
                core = rest
                failures = 0
            else:
                start += chunk
                failures += 1
        if chunk == 1 or not has_budget():
            return core
        chunk //= 2


def _queue_partners(operations: Sequence[Operation]) -> dict[int, list[Operation]]:
    """Map the id of each queue operation that has a value to all operations on that value.

    Return {} if a value was enqueued twice, because its dequeues are then ambiguous.
    """
    by_value: dict[Any, list[Operation]] = {}
    enqueued: set[Any] = set()
    for op in operations:
        value = canonical(op.value if op.f == "enqueue" else op.result)
        if value is None or value == "":  # a dequeue that returned no value
            continue
        if op.f == "enqueue":
            if value in enqueued:
                return {}
            enqueued.add(value)
        by_value.setdefault(value, []).append(op)
    return {op.id: partners for partners in by_value.values() for op in partners}


def return_position(operation: Operation) -> float:
    return float("inf") if operation.returned is None else operation.returned


def without_response(operation: Operation) -> Operation:
    """Return an indeterminate copy of `operation`, which may take effect after its invocation or never."""
    return replace(operation, outcome="info", returned=None, result=None)
