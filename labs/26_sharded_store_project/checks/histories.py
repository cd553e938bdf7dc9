"""Judges of the store's history: linearizability, and strict serializability if it has transactions."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from given import Command, Step, Transaction, command_for, evaluate

from checks.append_steps import steps_of_append, wrong_appends
from checks.limits import ADMIN_OPERATIONS, kind_of
from labkit import History, Model, Operation, Violation, check_isolation, linearizable
from labkit.consistency import BUDGET, find_order
from labkit.testing import Undecided, subjects_of


class KeyModel(Model):
    """One key of the store."""

    reads = frozenset({"get"})

    def apply(self, state: Any, f: str, value: Any) -> Any:
        result, writes = evaluate(Command("", 0, f, "key", value), {"key": state})
        return writes.get("key", state), result


class StoreModel(Model):
    """The whole store, as sorted (key, value) pairs. Linearizability of it is strict serializability."""

    initial = ()
    per_key = False

    def apply(self, state: Any, f: str, value: Any) -> Any:
        data = dict(state)
        command = _command_of(Operation(0, "", "", "txn", None, value))
        result, writes = evaluate(command, {key: data.get(key) for key in command.keys})
        return tuple(sorted((data | writes).items())) if writes else state, result

    def is_read(self, operation: Operation) -> bool:
        return all(step[0] == "get" for step in operation.value)


def store_operations(history: Iterable[Operation]) -> list[Operation]:
    """Return the gets, puts, appends and transactions of a history, without the servers that they name."""
    return [replace(one, f=kind_of(one.f)) for one in history if kind_of(one.f) not in ADMIN_OPERATIONS]


def as_transactions(history: Iterable[Operation]) -> list[Operation]:
    """Return the store's operations, with each single-key operation as a transaction of one step."""
    return [
        one
        if one.f == "txn"
        else replace(one, f="txn", key=None, value=((one.f, one.key, one.value),), result=(one.result,))
        for one in store_operations(history)
    ]


def as_list_appends(history: Iterable[Operation]) -> list[Operation]:
    """Return a history for `check_isolation`: the steps on keys that are used as lists.

    Such a key has only gets and appends, and each appended value is a unique word followed by a space.
    """
    operations = as_transactions(history)
    steps = [step for one in operations for step in _command_of(one).steps]
    appends = Counter(
        (step.key, step.value) for step in steps if isinstance(step, Step) and step.f == "append"
    )
    others = {key for (key, value), count in appends.items() if count > 1 or not _is_word(value)}
    for step in steps:
        if not isinstance(step, Step):
            others |= {step.source, step.target}
        elif step.f == "put":
            others.add(step.key)

    def converted(operation: Operation, results: Iterable[Any]) -> tuple[Any, ...]:
        return tuple(
            ("append", step.key, str(step.value).strip())
            if step.f == "append"
            else ("r", step.key, tuple(str(result or "").split()))
            for step, result in zip(_command_of(operation).steps, results, strict=True)
            if isinstance(step, Step) and step.key not in others
        )

    return [
        replace(
            one,
            value=converted(one, [None] * len(one.value)),
            result=converted(one, one.result) if one.outcome == "ok" else None,
        )
        for one in operations
    ]


_judge_keys = linearizable(
    KeyModel(), "the history is linearizable", of=lambda run: History(store_operations(run.history))
)


def _judge_whole_store(run: Any) -> Violation | None:
    """Search for a serial order. This skips the kit's minimal counterexample, which is too slow here."""
    model = StoreModel()
    operations = [
        one for one in as_transactions(run.history) if one.outcome == "ok" or not model.is_read(one)
    ]
    found = find_order(operations, model, model.initial, BUDGET)
    if found.legal is None:
        raise Undecided(f"the search for a serial order ran out of budget after {found.nodes:,} states")
    if found.legal:
        return None
    stuck = [one for one in run.history if found.stuck is not None and one.id == found.stuck.id]
    what = "no serial order of the operations respects real time and explains their results"
    what += "".join(f"; the first result that cannot be explained is that of {one}" for one in stuck)
    return Violation("strict serializability", what, about=tuple(stuck), safety=True)


def judge_store(run: Any) -> Violation | None:
    """Judge a run's history. If an append was lost or repeated, the violation names its steps."""
    violation = _judge_history(run)
    if violation is None:
        return None
    involved = as_transactions(one for one in violation.about if isinstance(one, Operation))
    keys = {step[1] for one in involved for step in one.value}
    for key, word in wrong_appends(as_list_appends(run.history)):
        if key in keys or not keys:
            return replace(violation, about=(*violation.about, *steps_of_append(run.trace.rows, key, word)))
    return violation


def _judge_history(run: Any) -> Violation | None:
    """The isolation checker comes first, because it names the anomaly."""
    if not any(kind_of(operation.f) == "txn" for operation in run.history):
        return _judge_keys(run)
    judgement = check_isolation(as_list_appends(run.history), "strict serializable")
    if judgement.verdict == "unknown":
        raise Undecided(judgement.reason)
    if not judgement:
        return Violation("strict serializability", str(judgement), about=subjects_of(judgement), safety=True)
    return _judge_whole_store(run)


def _command_of(operation: Operation) -> Transaction:
    command: Transaction = command_for(operation.client, 0, operation)
    return command


def _is_word(value: str | None) -> bool:
    return value is not None and value.split() == [value[:-1]] and value.endswith(" ")
