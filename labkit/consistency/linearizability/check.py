"""The entry point of the linearizability checker: split a history by key, and pick each key's algorithm."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Any

from labkit.consistency.linearizability import appends, chains, counters, queues, sets
from labkit.consistency.linearizability.attempts import find_order
from labkit.consistency.linearizability.chains import NotApplicable
from labkit.consistency.linearizability.explanation import prove
from labkit.consistency.linearizability.judgement import Judgement, needs_complete_run
from labkit.consistency.linearizability.witness import Witness
from labkit.consistency.models import Counter, GrowSet, KeyValue, Log, Model, Queue, Register, canonical
from labkit.nodes.history import Operation
from labkit.nodes.plain import counted

BUDGET = 1_000_000
"""The default limit on the search, after which the verdict is "unknown"."""
TO_SHOW = 20_000  # search nodes allowed for finding a linearization of one key to show to the user
# Keys are searched in rounds, so that one expensive key cannot exhaust the budget and hide a violation on
# another key. Each key gets about FIRST_TRY search nodes in the first round, and GROWTH times as many in each
# subsequent round.
FIRST_TRY = 1_000
GROWTH = 8
RECHECK = 2_000  # search nodes allowed for each check while shrinking a counterexample


@needs_complete_run
def check_linearizable(history: Iterable[Operation], model: Model, budget: int = BUDGET) -> Judgement:
    """Check that every operation appears to take effect at one instant between its request and response.

    `model` is the sequential specification, such as `Register()`. The result's `verdict` is "ok",
    "violation" or "unknown", and the result is truthy only for "ok". The verdict is "unknown" if the
    search would need more than `budget` states for the whole history.
    """
    objects = [_Object(operations, model) for operations in _by_key(history, model)]
    count = sum(len(each.operations) for each in objects)
    hard: list[_Object] = []
    for each in objects:
        found = each.special(each.operations)
        if found:
            return each.violation(found, 0)
        if found is None:
            hard.append(each)
    judgement = _search_all(hard, count, budget)
    return replace(judgement, witness=Witness(each.order for each in objects)) if judgement else judgement


def _search_all(objects: list[_Object], count: int, budget: int) -> Judgement:
    """Search the keys round-robin with a growing node limit, so that cheap keys are decided first."""
    nodes, limit = 0, FIRST_TRY
    while objects:
        hard = []
        for each in objects:
            allowed = min(limit + len(each.operations), budget - nodes)
            finding = find_order(each.operations, each.model, each.initial, allowed)
            nodes += finding.nodes
            if finding.legal is False and finding.stuck is not None:
                return each.violation([finding.stuck], nodes)
            if finding.legal is None:
                hard.append(each)
        if hard and nodes >= budget:
            reason = (
                f"the search ran out of budget after {nodes} states, with {counted(len(hard), 'key')} "
                "undecided. Raise the budget, use fewer clients per key, or write unique values."
            )
            return Judgement("unknown", reason, nodes=nodes)
        objects, limit = hard, limit * GROWTH
    return Judgement("ok", f"linearizable: {counted(count, 'operation')}", nodes=nodes)


def _by_key(history: Iterable[Operation], model: Model) -> Iterable[list[Operation]]:
    """Group the operations by key, omitting failed operations and reads without a response."""
    groups: dict[Any, list[Operation]] = {}
    for op in history:
        if op.outcome == "ok" or (op.outcome == "info" and not model.is_read(op)):
            groups.setdefault(canonical(op.key) if model.per_key else None, []).append(op)
    return groups.values()


class _Object:
    """The operations on one key, with the methods that check them."""

    def __init__(self, operations: list[Operation], model: Model) -> None:
        self.operations = operations
        self.model = model
        self.key = operations[0].key if model.per_key else None
        self.initial = model.initial_for(self.key)

    def special(self, operations: Sequence[Operation]) -> list[Operation] | None:
        """Return conflicting operations, [] if linearizable, or None if no specialized algorithm applies."""
        conflict = _special_algorithm(self.model, operations)
        if conflict is None:
            return None
        try:
            return conflict(operations, self.initial)
        except NotApplicable:
            return None

    def wrong(self, operations: Sequence[Operation]) -> tuple[bool, int]:
        """Return (whether `operations` are certainly not linearizable, number of search nodes used)."""
        found = self.special(operations)
        if found is not None:
            return bool(found), 0
        finding = find_order(operations, self.model, self.initial, RECHECK)
        return finding.legal is False, finding.nodes

    def order(self) -> Sequence[Operation] | None:
        """Return a linearization, or None if the search exceeds its budget."""
        finding = find_order(self.operations, self.model, self.initial, TO_SHOW)
        return finding.order if finding.legal else None

    def violation(self, suspects: Sequence[Operation], nodes: int) -> Judgement:
        violation = prove(self.operations, suspects, self.model, self.key, self.wrong)
        return Judgement("violation", violation.sentence, violation, nodes=nodes)


Conflict = Callable[[Sequence[Operation], Any], list[Operation]]


def _special_algorithm(model: Model, operations: Sequence[Operation]) -> Conflict | None:
    """Return the fast algorithm for `model`, or None if there is none.

    The model's type must match exactly, because a subclass may change the semantics of the operations.
    """
    special: dict[type[Model], Conflict] = {
        Register: chains.conflict,
        KeyValue: chains.conflict,
        Log: appends.conflict_of_log,
        Queue: queues.conflict,
        GrowSet: sets.conflict,
        Counter: counters.conflict,
    }
    if type(model) is KeyValue and any(op.f == "append" for op in operations):
        return appends.conflict_of_strings
    return special.get(type(model))
