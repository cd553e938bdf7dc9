"""Shrink a linearizability violation to a minimal counterexample, and explain it.

Shrinking uses delta debugging (Zeller and Hildebrandt, "Simplifying and isolating failure-inducing input",
2002). It cannot simply delete a write: the reads of that value would become a new, false violation. Instead
it *weakens* operations. A weakened read is dropped. A weakened write loses its response and becomes
indeterminate: it may take effect at any time after its invocation, or never. Weakening never makes a
linearizable history invalid, so a violation that remains is real. In a queue, a value's enqueue and dequeue
are dropped together, which does not affect the order of the other values.

The operations that were not weakened are the *core*. Unless shrinking reached one of its limits, the core is
minimal: weakening any one more operation makes the history linearizable.

The *culprit* is the operation to blame: the history is linearizable until just before that operation's
response, but not once that response is included. In a minimal core, the culprit is the operation that returns
last.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from labkit.consistency.linearizability.attempts import find_order
from labkit.consistency.linearizability.judgement import Contradiction, described, shortened
from labkit.consistency.linearizability.reasons import reason
from labkit.consistency.linearizability.search import Outcome
from labkit.consistency.models import Model, Queue, canonical
from labkit.nodes.history import Operation
from labkit.nodes.plain import counted

WORK = 2_000_000  # the budget for shrinking: the total number of operations in all the candidates checked
NODE = 20  # each search node is charged to WORK as this many operations
LAST_LOOK = 20_000  # search nodes allowed for ordering the core
MOST_DOUBTS = 60  # the maximum number of weakened operations to test individually for relevance
MOST_FAILURES = 150  # stop shrinking after this many failed removals in a row
Wrong = Callable[[Sequence[Operation]], tuple[bool, int]]  # returns (is a violation, search nodes used)


def prove(
    operations: Sequence[Operation],
    suspects: Sequence[Operation],
    model: Model,
    key: Any,
    wrong: Wrong,
) -> Contradiction:
    """Build a counterexample from one object's operations, which are known not to be linearizable.

    Shrinking starts from `suspects`. `wrong` tests whether a candidate is still a violation.
    """
    shrinking = _Shrinking(operations, model, wrong)
    core = shrinking.core(suspects)
    possible, finding = shrinking.culprit(core)
    why = reason(finding.stuck, core, operations, model) if finding.stuck else ""
    return Contradiction(
        sentence=_sentence(key, finding.stuck, finding.states, core, why),
        core=core,
        possible=possible,
        order=finding.order,
        stuck=finding.stuck,
        states=finding.states,
        key=key,
        judged=len(operations),
        remark=_minimal_value(finding.states),
    )


def _sentence(
    key: Any, stuck: Operation | None, states: Sequence[Any], core: Sequence[Operation], why: str
) -> str:
    where = "" if key is None else f"key {shortened(key)}: "
    if stuck is None:
        return f"not linearizable: {where}there is no valid order for {counted(len(core), 'operation')}"
    headline = f"not linearizable: {where}{described(stuck)} by {stuck.process} cannot be ordered"
    if why:
        return f"{headline}; {why}"
    if len(core) == 1 or not states:  # states computed without the weakened writes would mislead
        return f"{headline}; no order of the other operations explains it"
    return headline + _minimal_value(states)


def _minimal_value(states: Sequence[Any]) -> str:
    values = " or ".join(shortened(state) for state in states[:4])
    more = f" or one of {len(states) - 4} others" if len(states) > 4 else ""
    return f"; in the minimal counterexample, the value would be {values}{more}"


class _Shrinking:
    """Shrinks one violation.

    `answered` lists the completed operations in order of return. `weak` maps the id of each write to its
    weakened form. For a queue, `units` maps an operation's id to all the operations on the same value.
    """

    def __init__(self, operations: Sequence[Operation], model: Model, wrong: Wrong) -> None:
        self.model = model
        self.wrong = wrong
        self.work = WORK
        self.answered = sorted((op for op in operations if op.outcome == "ok"), key=_return)
        self.units = _values(operations) if type(model) is Queue and not model.initial else {}
        self.weak = {
            op.id: op if op.outcome == "info" else unanswered(op)
            for op in operations
            if not model.is_read(op) and op.id not in self.units
        }

    def core(self, suspects: Sequence[Operation]) -> list[Operation]:
        """Return a small set of completed operations that is a violation even if all others are weakened."""
        known = {op.id for op in self.answered}
        core = [op for op in {op.id: op for op in suspects}.values() if op.id in known]
        if not self._wrong_with(core):
            core = self._recent()
        core = minimal(core, self._wrong_with, lambda: self.work > 0)
        return sorted(self._whole(core), key=lambda op: op.invoked)

    def _whole(self, core: Sequence[Operation]) -> list[Operation]:
        """Return `core`, extended for a queue with the matching enqueue or dequeue of each operation."""
        whole = {other.id: other for op in core for other in self.units.get(op.id, [op])}
        return list(whole.values())

    def culprit(self, core: Sequence[Operation]) -> tuple[list[Operation], Outcome]:
        """Return the weakened operations worth showing, and the result of the search that finds the culprit.

        If there are too many weakened operations to show, only the culprit is returned, without an order or
        states.
        """
        last, kept = max(core, key=_return), {op.id for op in core}
        weak = [op for op in self.weak.values() if op.id not in kept and op.invoked < _return(last)]
        mentioned = {part for op in core for part in _parts(op)}
        possible = [op for op in weak if op.value is not None and not mentioned.isdisjoint(_parts(op))]
        if len(possible) > MOST_DOUBTS:
            return [], Outcome(False, 0, stuck=last)
        # If the search fails before `last`, add the weakened writes that let the search get further.
        if self._search([*core, *possible]).stuck is not last:
            furthest = self._search([*core, *weak])
            if furthest.legal is None:
                return [], Outcome(False, 0, stuck=last)
            needed = {op.id for op in (*possible, *furthest.order)}
            possible = [op for op in weak if op.id in needed]
        possible = self._observed(core, possible)
        finding = self._search([*core, *possible])
        return (possible, finding) if finding.stuck else ([], Outcome(False, 0, stuck=last))

    def _observed(self, core: Sequence[Operation], possible: list[Operation]) -> list[Operation]:
        """Keep a weakened operation only if it affects the culprit or the possible preceding states.

        This only improves the explanation: the core is a violation with or without those operations.
        """
        before = self._stuck(core, possible)
        for op in list(possible)[:MOST_DOUBTS] if before[0] else ():
            fewer = [other for other in possible if other is not op]
            if self._stuck(core, fewer) == before:
                possible = fewer
        return possible

    def _stuck(self, core: Sequence[Operation], possible: Sequence[Operation]) -> tuple[Any, ...]:
        """Return the operation that cannot be linearized, and the states possible at that point."""
        finding = self._search([*core, *possible], 1000)
        return finding.stuck, {canonical(state) for state in finding.states}

    def _search(self, operations: Sequence[Operation], budget: int = LAST_LOOK) -> Outcome:
        return find_order(operations, self.model, self.model.initial_for(self.answered[0].key), budget)

    def _wrong_with(self, core: Sequence[Operation]) -> bool:
        """Whether the violation remains when all operations outside `core` are weakened.

        Return False if the shrinking budget is exhausted.
        """
        kept = self._whole(core)
        ids = {op.id for op in kept}
        end = max((_return(op) for op in kept), default=-1)
        others = [op for op in self.weak.values() if op.id not in ids and op.invoked < end]
        self.work -= len(kept) + len(others)
        if not kept or self.work <= 0:
            return False
        wrong, nodes = self.wrong([*kept, *others])
        self.work -= NODE * nodes
        return wrong

    def _recent(self) -> list[Operation]:
        """Find the shortest violating prefix by bisection, and return a short violating suffix of it."""
        low, high = 0, len(self.answered)
        while low + 1 < high and self.work > 0:
            middle = (low + high) // 2
            if self._wrong_with(self.answered[:middle]):
                high = middle
            else:
                low = middle
        size = 2
        while size < high and not self._wrong_with(self.answered[high - size : high]):
            size *= 2
        return self.answered[max(0, high - size) : high]


def minimal(
    core: list[Operation], wrong: Callable[[list[Operation]], bool], go_on: Callable[[], bool] = lambda: True
) -> list[Operation]:
    """Shrink `core` by delta debugging, keeping each removal after which `wrong` still returns True.

    The chunks to remove are halved down to single operations. Stop early if `go_on` returns False.
    """
    chunk, failures = len(core) // 2 or 1, 0
    while True:
        start = 0
        while start < len(core) and go_on() and failures < MOST_FAILURES:
            rest = core[:start] + core[start + chunk :]
            if rest and wrong(rest):
                core, failures = rest, 0
            else:
                start, failures = start + chunk, failures + 1
        if chunk == 1 or not go_on():
            return core
        chunk //= 2


def _values(operations: Sequence[Operation]) -> dict[int, list[Operation]]:
    """Map the id of each queue operation that has a value to all operations on that value.

    Return {} if a value was enqueued twice, because its dequeues are then ambiguous.
    """
    units: dict[Any, list[Operation]] = {}
    enqueued: set[Any] = set()
    for op in operations:
        value = canonical(op.value if op.f == "enqueue" else op.result)
        if value is None or value == "":
            continue
        if op.f == "enqueue":
            if value in enqueued:
                return {}
            enqueued.add(value)
        units.setdefault(value, []).append(op)
    return {op.id: unit for unit in units.values() for op in unit}


def _return(operation: Operation) -> float:
    return float("inf") if operation.returned is None else operation.returned


def unanswered(operation: Operation) -> Operation:
    """Return an indeterminate copy of `operation`, which may take effect after its invocation or never."""
    return replace(operation, outcome="info", returned=None, result=None)


def _parts(operation: Operation) -> Iterator[Any]:
    """Yield the operation's argument and result, and their elements if they are collections."""
    for value in (operation.value, operation.result):
        if value is not None:
            yield canonical(value)
        if isinstance(value, list | tuple | set | frozenset):
            yield from map(canonical, value)
