"""Shrink a linearizability violation to a minimal counterexample, and explain it, for `check_linearizable`.

For example, a long history with one stale read may shrink to three consecutive operations: write(1), write(2)
and read() = 1. These three are the *core*. The read is the *culprit*: the history is linearizable until just
before its response. In a minimal core, the culprit is the operation that returns last.

Shrinking uses delta debugging (Zeller and Hildebrandt, "Simplifying and isolating failure-inducing input",
2002). It cannot simply delete a write: the reads of that value would become a new, false violation. Instead
it *weakens* the operations outside the core:

- A read is dropped.
- A write loses its response (outcome "info"), so it may take effect any time after its invocation, or never.
- In a queue, a value's enqueue and dequeue are dropped together, which does not affect the other values.

Weakening never makes a linearizable history invalid, so a violation that remains is real. Unless shrinking
reached one of its limits, weakening any one more operation makes the history linearizable.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from labkit.consistency.linearizability.attempts import find_order
from labkit.consistency.linearizability.judgement import Contradiction, described, shortened
from labkit.consistency.linearizability.reasons import reason
from labkit.consistency.linearizability.search import SearchOutcome
from labkit.consistency.models import Model, Queue, canonical
from labkit.nodes.history import Operation
from labkit.nodes.plain import counted

# Limits on finding the core. Reaching one may leave the core larger than necessary.
BUDGET = 2_000_000  # the total number of operations in all the candidates checked
NODE_COST = 20  # each search node is charged to BUDGET as this many operations
MAX_FAILURES = 150  # failed removals in a row

# Limits on explaining the core. Reaching one makes the explanation less precise.
CULPRIT_BUDGET = 20_000  # search nodes for ordering the core
MAX_WEAKENED = 60  # weakened operations that are tested individually for relevance
RELEVANCE_BUDGET = 1_000  # search nodes for each of those tests
MAX_STATES_LISTED = 4

ViolationTest = Callable[[Sequence[Operation]], tuple[bool, int]]
"""Returns (whether the operations are certainly not linearizable, number of search nodes used)."""


def build_counterexample(
    operations: Sequence[Operation],
    suspects: Sequence[Operation],
    model: Model,
    key: Any,
    is_violation: ViolationTest,
) -> Contradiction:
    """Build a counterexample from one object's operations, which are known not to be linearizable.

    Shrinking starts from `suspects`. `is_violation` tests whether a candidate is still a violation.
    """
    shrinking = _Shrinking(operations, model, is_violation)
    core = shrinking.find_core(suspects)
    relevant, outcome = shrinking.find_culprit(core)
    explanation = reason(outcome.stuck, core, operations, model) if outcome.stuck else ""
    return Contradiction(
        sentence=_sentence(key, outcome.stuck, outcome.states, core, explanation),
        core=core,
        possible=relevant,
        order=outcome.order,
        stuck=outcome.stuck,
        states=outcome.states,
        key=key,
        judged=len(operations),
        remark=_possible_values(outcome.states),
    )


def _sentence(
    key: Any, culprit: Operation | None, states: Sequence[Any], core: Sequence[Operation], explanation: str
) -> str:
    where = "" if key is None else f"key {shortened(key)}: "
    if culprit is None:
        return f"not linearizable: {where}there is no valid order for {counted(len(core), 'operation')}"

    headline = f"not linearizable: {where}{described(culprit)} by {culprit.process} cannot be ordered"
    if explanation:
        return f"{headline}; {explanation}"
    if len(core) == 1 or not states:  # states computed without the weakened writes would mislead
        return f"{headline}; no order of the other operations explains it"
    return headline + _possible_values(states)


def _possible_values(states: Sequence[Any]) -> str:
    values = " or ".join(shortened(state) for state in states[:MAX_STATES_LISTED])
    unlisted = len(states) - MAX_STATES_LISTED
    if unlisted > 0:
        values += f" or one of {unlisted} others"
    return f"; in the minimal counterexample, the value would be {values}"


class _Shrinking:
    """Shrinks one violation.

    `completed` lists the completed operations in order of return. `weakened` maps the id of each write to its
    weakened form. For a queue, `partners` maps an operation's id to all the operations on the same value.
    """

    def __init__(self, operations: Sequence[Operation], model: Model, is_violation: ViolationTest) -> None:
        self.model = model
        self.test_violation = is_violation
        self.budget_left = BUDGET
        self.completed = sorted((op for op in operations if op.outcome == "ok"), key=_return_position)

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
            core = self._violating_window()
        core = delta_debug(core, self._try_candidate, lambda: self.budget_left > 0)
        return sorted(self._with_partners(core), key=lambda op: op.invoked)

    def _with_partners(self, core: Sequence[Operation]) -> list[Operation]:
        """Return `core`, extended for a queue with the matching enqueue or dequeue of each operation."""
        by_id = {}
        for op in core:
            for partner in self.partners.get(op.id, [op]):
                by_id[partner.id] = partner
        return list(by_id.values())

    def find_culprit(self, core: Sequence[Operation]) -> tuple[list[Operation], SearchOutcome]:
        """Return the weakened writes worth showing, and the failed search for an order of them and the core.

        A write is worth showing if it helps to explain the core, for example because a read saw its value.
        In the search's outcome, `stuck` is the culprit, `order` is the longest legal order, and `states`
        lists the object's possible values at that point. If there are too many writes to show, or the search
        runs out of budget, only the culprit is reported.
        """
        last = max(core, key=_return_position)
        culprit_only = SearchOutcome(legal=False, nodes=0, stuck=last)
        weakened = self._weakened_outside(core)
        relevant = _sharing_values_with(core, weakened)
        if len(relevant) > MAX_WEAKENED:
            return [], culprit_only

        # If the search fails before `last`, add the weakened writes that let the search get further.
        if self._search([*core, *relevant]).stuck is not last:
            furthest = self._search([*core, *weakened])
            if furthest.legal is None:
                return [], culprit_only
            needed_ids = {op.id for op in (*relevant, *furthest.order)}
            relevant = [op for op in weakened if op.id in needed_ids]

        relevant = self._without_irrelevant(core, relevant)
        outcome = self._search([*core, *relevant])
        if outcome.stuck is None:
            return [], culprit_only
        return relevant, outcome

    def _weakened_outside(self, core: Sequence[Operation]) -> list[Operation]:
        """Return the weakened form of each write outside `core` that was invoked before the core ended."""
        core_ids = {op.id for op in core}
        end = max(map(_return_position, core), default=-1)
        return [op for op in self.weakened.values() if op.id not in core_ids and op.invoked < end]

    def _without_irrelevant(self, core: Sequence[Operation], relevant: list[Operation]) -> list[Operation]:
        """Keep a weakened operation only if it affects the culprit or the possible preceding states.

        This only improves the explanation: the core is a violation with or without those operations.
        """
        culprit, states = self._dead_end(core, relevant)
        if culprit is None:
            return relevant
        for op in relevant[:MAX_WEAKENED]:
            fewer = [other for other in relevant if other is not op]
            if self._dead_end(core, fewer) == (culprit, states):
                relevant = fewer
        return relevant

    def _dead_end(
        self, core: Sequence[Operation], relevant: Sequence[Operation]
    ) -> tuple[Operation | None, set[Any]]:
        """Return the operation that cannot be linearized, and the states possible at that point."""
        outcome = self._search([*core, *relevant], RELEVANCE_BUDGET)
        return outcome.stuck, {canonical(state) for state in outcome.states}

    def _search(self, operations: Sequence[Operation], budget: int = CULPRIT_BUDGET) -> SearchOutcome:
        key = self.completed[0].key  # all operations are on the same object
        return find_order(operations, self.model, self.model.initial_for(key), budget)

    def _try_candidate(self, core: Sequence[Operation]) -> bool:
        """Test whether `core` is a violation with all other operations weakened, and charge the budget.

        Return False if the budget is exhausted, so that the caller keeps its larger, confirmed core.
        """
        core = self._with_partners(core)
        weakened = self._weakened_outside(core)
        self.budget_left -= len(core) + len(weakened)
        if not core or self.budget_left <= 0:
            return False
        is_violation, nodes = self.test_violation([*core, *weakened])
        self.budget_left -= NODE_COST * nodes
        return is_violation

    def _violating_window(self) -> list[Operation]:
        """Find the shortest violating prefix by bisection, and return a short violating suffix of it."""
        # The prefix of length `high` is always a violation.
        low = 0
        high = len(self.completed)
        while low + 1 < high and self.budget_left > 0:
            middle = (low + high) // 2
            if self._try_candidate(self.completed[:middle]):
                high = middle
            else:
                low = middle

        size = 2
        while size < high and not self._try_candidate(self.completed[high - size : high]):
            size *= 2
        return self.completed[max(0, high - size) : high]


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


def _return_position(operation: Operation) -> float:
    return float("inf") if operation.returned is None else operation.returned


def without_response(operation: Operation) -> Operation:
    """Return an indeterminate copy of `operation`, which may take effect after its invocation or never."""
    return replace(operation, outcome="info", returned=None, result=None)


def _sharing_values_with(core: Sequence[Operation], writes: list[Operation]) -> list[Operation]:
    """Return the `writes` whose values occur in the arguments or results of `core`."""
    mentioned = {value for op in core for value in _mentioned_values(op)}
    return [op for op in writes if op.value is not None and not mentioned.isdisjoint(_mentioned_values(op))]


def _mentioned_values(operation: Operation) -> Iterator[Any]:
    """Yield the operation's argument and result, and their elements if they are collections."""
    for value in (operation.value, operation.result):
        if value is not None:
            yield canonical(value)
        if isinstance(value, list | tuple | set | frozenset):
            yield from map(canonical, value)
