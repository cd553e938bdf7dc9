"""The linearizability checker against brute force, and its explanation of a violation."""

import os
from random import Random
from typing import Any

import pytest

from labkit.consistency.linearizability import check_linearizable
from labkit.consistency.linearizability.attempts import find_order
from labkit.consistency.linearizability.judgement import timeline
from labkit.consistency.models import (
    ANYTHING,
    ILLEGAL,
    Counter,
    Model,
    Queue,
    Register,
)
from labkit.nodes.history import History, Operation
from tests.testkit import brute_force
from tests.testkit.checker_workloads import WORKLOADS, histories, weakened

HISTORIES = int(os.environ.get("LABKIT_HISTORIES", "400"))  # per workload; use 20,000 for a thorough run


@pytest.mark.slow
@pytest.mark.parametrize("workload", WORKLOADS)
def test_verdicts_agree_with_brute_force(workload: str) -> None:
    model, draw = WORKLOADS[workload]
    seen = set()
    for history in histories(model, draw, HISTORIES):
        truth = brute_force.linearizable(history, model)
        judgement = check_linearizable(list(history), model)  # a list has a verdict even without a success
        assert judgement.verdict == ("ok" if truth else "violation"), history.to_lines()
        seen.add(truth)
    assert seen == {True, False}


@pytest.mark.slow
@pytest.mark.parametrize("workload", WORKLOADS)
def test_the_general_search_agrees_with_the_specialized_algorithms(workload: str) -> None:
    model, draw = WORKLOADS[workload]
    for history in histories(model, draw, HISTORIES // 2):
        counted = [op for op in history if op.outcome != "fail"]
        finding = find_order(counted, model, model.initial_for(None), 10**6)
        assert finding.legal is bool(check_linearizable(list(history), model))
        if finding.legal:
            assert explains(finding.order, model, counted)


def explains(order: Any, model: Model, operations: list[Operation]) -> bool:
    """Check that the order respects real time, contains every completed operation, and is legal."""
    place = {op.id: i for i, op in enumerate(order)}
    assert place.keys() >= {op.id for op in operations if op.outcome == "ok"}
    for one in order:
        for two in order:
            if brute_force.real_time(one, two):
                assert place[one.id] < place[two.id]
    state = model.initial_for(None)
    for op in order:
        state = brute_force.after(op, state, model)
        assert state is not ILLEGAL
    return True


@pytest.mark.slow
def test_the_witness_is_one_linearization_across_all_keys() -> None:
    model, draw = WORKLOADS["register"]
    legal = 0
    for history in histories(model, draw, HISTORIES, keys=("x", "y")):
        order = check_linearizable(history, model).witness
        if order is None:
            continue
        legal += len({op.key for op in order}) == 2
        place = {op.id: i for i, op in enumerate(order)}
        pairs = ((one, two) for one in order for two in order if brute_force.real_time(one, two))
        assert all(place[one.id] < place[two.id] for one, two in pairs)
        for key in ("x", "y"):
            operations = [op for op in history if op.key == key and op.outcome != "fail"]
            assert explains([op for op in order if op.key == key], model, operations)
    assert legal > 20


@pytest.mark.slow
@pytest.mark.parametrize("workload", WORKLOADS)
def test_a_core_is_a_minimal_violation(workload: str) -> None:
    """The core violates linearizability with all other operations weakened, but not if one of its
    own is too.
    """
    model, draw = WORKLOADS[workload]
    cores = 0
    for history in histories(model, draw, HISTORIES // 4):
        violation = check_linearizable(history, model).violation
        if violation is None:
            continue
        cores += 1
        core = [op for op in violation.core if op.outcome == "ok"]
        assert not brute_force.linearizable(weakened(history, core, model), model)
        if not isinstance(model, Queue):  # for a queue, a value is omitted entirely
            for op in core:
                fewer = [other for other in core if other is not op]
                assert brute_force.linearizable(weakened(history, fewer, model), model)
    assert cores


def test_keys_are_checked_independently_and_null_is_an_ordinary_key() -> None:
    model, draw = WORKLOADS["register"]
    keys = (None, "x", 1, True)
    answers = set()
    for history in histories(model, draw, 60, keys=("x", None)):
        truth = brute_force.linearizable(history, model)
        has_success = any(operation.outcome == "ok" for operation in history)
        expected = ("ok" if truth else "violation") if has_success else "unknown"
        assert check_linearizable(history, model).verdict == expected
        answers.add(truth)
    assert answers == {True, False}
    history = History()
    for number, key in enumerate(keys):
        add_completed(history, "c", "write", number, key=key)
    for number, key in enumerate(keys):
        add_completed(history, "c", "read", None, number, key=key)
    assert check_linearizable(history, Register())


def add_completed(
    history: History, client: str, f: str, value: Any = None, result: Any = None, key: Any = None
) -> Operation:
    """Add an operation with no other event between its invocation and its response."""
    operation = history.invoke(client, f, key, value)
    history.ok(operation.id, result)
    return operation


def stale_read() -> History:
    history = History()
    add_completed(history, "c1", "write", 1)
    slow = history.invoke("c3", "write", None, 7)
    add_completed(history, "c1", "write", 2)
    add_completed(history, "c2", "read", None, 1)
    history.info(slow.id)
    for number in range(10, 20):
        add_completed(history, "c1", "write", number)
    return history


def test_a_violation_shows_the_blamed_operation_and_the_longest_valid_order() -> None:
    violation = check_linearizable(stale_read(), Register()).violation
    assert violation is not None
    assert [str(op) for op in violation.core] == [
        "c1: write(1) -> None",
        "c1: write(2) -> None",
        "c2: read() -> 1",
    ]
    assert str(violation) == (
        "not linearizable: read() = 1 by c2 cannot be ordered; "
        "in the minimal counterexample, the value would be 2\n"
        "\n"
        "c1  |- write(1) |\n"
        "c1                |- write(2) |\n"
        "c2                              |- read() = 1 |   <-- cannot be ordered\n"
        "\n"
        "longest valid order: write(1) by c1, then write(2) by c1\n"
        "cannot come next: read() = 1 by c2\n"
        "Not shown: 11 operations outside the counterexample."
    )


def test_a_violation_explains_a_completed_write_that_it_draws_without_a_response() -> None:
    history = History()
    add_completed(history, "c1", "write", 1)
    add_completed(history, "c2", "read", None, 1)
    add_completed(history, "c2", "read", None, None)
    violation = check_linearizable(history, Register()).violation
    assert [op.f for op in violation.possible] == ["write"]
    assert "A write may be drawn without its response" in str(violation)


def test_a_read_of_an_unwritten_value_is_not_compared_with_the_initial_value() -> None:
    history = History()
    history.ok(history.invoke("c1", "write", None, 1).id)
    history.ok(history.invoke("c2", "read").id, 7)
    assert check_linearizable(history, Register()).reason == (
        "not linearizable: read() = 7 by c2 cannot be ordered; no order of the other operations explains it"
    )


def test_a_pending_operation_is_drawn_open_ended() -> None:
    history = History()
    history.invoke("c1", "write", None, 5)
    add_completed(history, "c2", "read", None, 5)
    assert timeline(history.operations) == "c1  |- write(5) ------>\nc2    |- read() = 5 |"


def test_a_pending_write_may_take_effect_late_but_a_failed_one_never_does() -> None:
    history = History()
    lost = history.invoke("c1", "write", None, 1)
    add_completed(history, "c2", "read", None, None)
    add_completed(history, "c2", "read", None, 1)
    assert check_linearizable(history, Register())
    history.fail(lost.id)
    assert check_linearizable(history, Register()).verdict == "violation"


def test_a_failed_compare_and_set_is_an_observation() -> None:
    history = History()
    add_completed(history, "c1", "write", 1)
    add_completed(history, "c2", "cas", [1, 2], False)
    assert check_linearizable(history, Register()).verdict == "violation"


def test_a_custom_model_takes_only_a_few_lines() -> None:
    class Bank(Model):
        initial = 100
        reads = frozenset({"balance"})

        def apply(self, state: Any, f: str, value: Any) -> Any:
            if f == "balance":
                return state, state
            return ILLEGAL if value > state else (state - value, ANYTHING)

    history = History()
    add_completed(history, "a", "withdraw", 60)
    add_completed(history, "b", "balance", None, 40)
    assert check_linearizable(history, Bank())
    add_completed(history, "b", "withdraw", 60)
    assert check_linearizable(history, Bank()).verdict == "violation"


def test_a_model_that_declares_a_write_as_a_read_is_an_error() -> None:
    class Wrong(Counter):
        reads = frozenset({"read", "add"})

    history = History()
    add_completed(history, "a", "add", 1)
    with pytest.raises(ValueError, match="Wrong lists 'add' as a read, but it changed the state from 0 to 1"):
        check_linearizable(history, Wrong())


def concurrent_adds(clients: int, rounds: int) -> History:
    """All clients concurrently add different amounts, so only the general search applies."""
    history = History()
    for _ in range(rounds):
        ops = [history.invoke(f"c{c}", "add", "hard", c + 1) for c in range(clients)]
        for op in ops:
            history.ok(op.id)
    return history


def test_the_budget_counts_nodes_and_running_out_is_unknown() -> None:
    judgement = check_linearizable(concurrent_adds(14, 6), Counter(), budget=20)
    assert judgement.verdict == "unknown"
    assert not judgement
    assert judgement.nodes == 20
    assert "Raise the budget" in judgement.reason
    assert check_linearizable(concurrent_adds(14, 6), Counter())


def test_a_hard_key_does_not_hide_an_easy_violation() -> None:
    history = concurrent_adds(14, 6)
    add_completed(history, "c0", "read", None, 5, key="easy")
    assert check_linearizable(history, Counter(), budget=20).verdict == "violation"


@pytest.mark.parametrize(("unanswered", "wrong"), [(0.0, False), (0.05, True), (0.2, True)])
def test_many_clients_on_unique_values_need_no_search(unanswered: float, wrong: bool) -> None:
    random = Random(7)
    for name in (
        "register, unique",
        "queue, unique",
        "log, unique",
        "set, unique",
        "counter by -2",
    ):
        model, draw = WORKLOADS[name]
        history = brute_force.small_history(
            random,
            model,
            draw,
            length=400,
            clients=25,
            unanswered=unanswered,
            wrong=0.3 if wrong else 0,
        )
        judgement = check_linearizable(history, model)
        assert judgement.verdict == ("violation" if wrong else "ok")
        assert judgement.nodes == 0
