"""Lab 24, shared by all checks: linearizability of a run's history, explained in the store's terms.

The kit's ``linearizable`` gives the same verdict, but takes many seconds to shrink a long series of appends.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence

from given import Reply, StoreModel

from labkit import Operation, Violation
from labkit.consistency import BUDGET, described, find_order, shortened, timeline
from labkit.testing import Mark, Runtime, Undecided

RULE = "property 1.1: the store is linearizable, and exactly-once"
UNIQUE_VALUE = re.compile(r"\d+;")
"""The values that a scenario writes only once."""


def judge_history(run: Runtime) -> Violation | None:
    """Return a violation if the operations on some key have no linearization."""
    for key, all_operations in run.history.by_key().items():
        operations = [op for op in all_operations if op.outcome == "ok" or op.f != "get"]
        found = find_order(operations, StoreModel(), None, BUDGET)
        if found.legal is None:
            raise Undecided(f"the search for an order of the operations on key {key!r} ran out of budget")
        if found.stuck is not None:
            return _violation(run, found.stuck, found.states, operations)
    return None


def _violation(
    run: Runtime, wrong: Operation, states: Sequence[str | None], operations: list[Operation]
) -> Violation:
    """Describe the first operation that cannot be ordered. Before it, the key has one of `states`."""
    earlier = [op for op in operations if op.f != "get" and op.returned and op.returned < wrong.invoked]
    cause, writes = _cause(wrong, earlier, operations)
    results = dict.fromkeys(shortened(StoreModel().apply(state, wrong.f, wrong.value)[1]) for state in states)
    expected = " or ".join(list(results)[:3]) + (" or similar" if len(results) > 3 else "")
    if shortened(wrong.result) in results:  # the difference is not visible in the result
        expected = "a result that is consistent with the other operations"
    related = writes or earlier[-1:]
    what = (
        f"not linearizable: key {wrong.key!r}: {described(wrong)} by {wrong.client}; expected {expected}. "
        f"{cause}\n\n{timeline([*related, wrong], wrong)}"
    )
    remarks = () if writes else (f". {cause.removesuffix('.')}",)  # without a write, the cause is a guess
    answers = [mark for operation in (*writes, wrong) for mark in _answers_to(run, operation)]
    return Violation(RULE, what, about=(wrong, *related, *answers), safety=True, remarks=remarks)


def _answers_to(run: Runtime, operation: Operation) -> list[Mark]:
    """Name the step that first answered an operation, and the first that answered it with another result."""
    client = operation.client
    sequence = sum(op.client == client and op.invoked <= operation.invoked for op in run.history)
    call = f"{client}'s get" if operation.f == "get" else f"the {operation.f} of {shortened(operation.value)}"
    marks: dict[object, Mark] = {}
    for row, (_, kind, node, peer, data, _) in enumerate(run.trace.rows):
        if kind == "send" and peer == client and isinstance(data, Reply) and data.sequence == sequence:
            claim = f"{node} answered {call} with {shortened(data.result)}"
            marks.setdefault(data.result, Mark(node, row=row, claim=claim))
    return list(marks.values())[:2]


def _cause(
    wrong: Operation, earlier: list[Operation], operations: list[Operation]
) -> tuple[str, list[Operation]]:
    """Name the write that a get shows twice or not at all, or that an append missed, if there is one."""
    has_no_put = all(op.f != "put" for op in operations)
    if wrong.f != "get":
        appends = [op for op in operations if op.f == "append" and op.outcome == "ok" and op.id != wrong.id]
        rivals = [op for op in appends if op.result == wrong.result]
        if rivals and has_no_put:
            return f"{rivals[0].client}'s append of {rivals[0].value!r} returned the same length.", rivals[:1]
        return "An append returns the new length, so a write was lost, repeated or reordered.", []
    seen = Counter(UNIQUE_VALUE.findall(str(wrong.result)))
    if repeated := [op for op in operations if op.f != "get" and seen[op.value] > 1]:
        return f"The {repeated[0].f} of {repeated[0].value!r} took effect twice.", repeated[:1]
    missing = [op for op in earlier if UNIQUE_VALUE.fullmatch(op.value) and not seen[op.value]]
    if missing and has_no_put:
        return f"The append of {missing[0].value!r} had completed, but is missing.", missing[:1]
    return "The read is stale, or a write was lost, repeated or reordered.", []
