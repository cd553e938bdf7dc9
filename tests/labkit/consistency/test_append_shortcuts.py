"""The shortcuts for appends agree with brute force, and decide histories that the plain search cannot."""

import os
from dataclasses import replace
from random import Random

import pytest

from labkit import History, check_linearizable
from labkit.consistency.formats.warnings import type_hint
from labkit.consistency.linearizability.attempts import find_order
from labkit.consistency.linearizability.lengths import has_impossible_length
from labkit.consistency.linearizability.unread import merging_unread
from labkit.consistency.models import KeyValue, KeyValueWithLengths
from tests.testkit import brute_force
from tests.testkit.checker_workloads import GET, calls, histories, just, of, unique, weakened

HISTORIES = int(os.environ.get("LABKIT_HISTORIES", "60"))
APPEND = of("append", "a", "b", "ab", "")
WORKLOADS = {
    "repeated": calls(GET, APPEND, APPEND, of("put", "a", "")),
    "every operation": calls(GET, APPEND, APPEND, just("delete"), of("cas", [None, "a"], ["ab", "b"])),
    "only appends": of("append", "aa", "bbb"),
    "unique": calls(GET, unique("append", "{};")),
}


@pytest.mark.slow
@pytest.mark.parametrize("workload", WORKLOADS)
@pytest.mark.parametrize("model", [KeyValue(), KeyValue(""), KeyValueWithLengths(), KeyValueWithLengths("a")])
def test_the_shortcuts_agree_with_brute_force(model, workload):
    merged_count = impossible_count = 0
    has_lengths = isinstance(model, KeyValueWithLengths)
    for history in histories(model, WORKLOADS[workload], HISTORIES):
        operations = list(history)
        truth = brute_force.linearizable(history, model)
        judgement = check_linearizable(history, model)
        assert judgement.verdict == ("ok" if truth else "violation")
        if not truth:
            assert not brute_force.linearizable(weakened(history, judgement.violation.core, model), model)

        merged = merging_unread(model, operations, model.initial)
        merged_count += merged is not model
        assert find_order(operations, merged, model.initial, 10**6).legal is truth
        if has_lengths and has_impossible_length(operations, model.initial):
            impossible_count += 1
            assert not truth
    assert merged_count > HISTORIES / 2
    if has_lengths and workload != "every operation":  # the rule does not apply after a cas
        assert impossible_count


@pytest.mark.parametrize(("model", "number"), [(KeyValue(), 0), (KeyValueWithLengths(), 2)])
def test_a_read_of_a_number_does_not_match_an_unread_string(model, number):
    history = History()
    for f, value, result in [("append", "a", 1), ("append", "a", 2), ("get", None, number)]:
        history.ok(history.invoke("c1", f, "x", value).id, result)
    assert check_linearizable(history, model).verdict == "violation"


def correct_history(model, draw, length, clients):
    options = {"length": length, "clients": clients, "unanswered": 0, "wrong": 0}
    return list(brute_force.small_history(Random(0), model, draw, **options))


def test_concurrent_appends_of_repeated_values_need_few_states():
    append = of("append", *"abcdefgh")
    operations = correct_history(KeyValue(), calls(GET, append, append), length=200, clients=8)
    assert find_order(operations, KeyValue(), None, 10_000).legal is None
    judgement = check_linearizable(operations, KeyValue(), budget=10_000)
    assert judgement
    assert judgement.nodes > 0
    assert len(judgement.witness) == len(operations)


@pytest.mark.slow
def test_a_stale_read_among_repeated_appends_with_lengths_has_a_short_counterexample():
    model = KeyValueWithLengths()
    operations = correct_history(model, calls(GET, of("append", "a;", "bb;", "c;")), length=100, clients=1)
    reads = [op for op in operations if op.f == "get"]
    operations[operations.index(reads[-1])] = replace(reads[-1], result=reads[-10].result)
    assert len(check_linearizable(operations, model).violation.core) == 2


@pytest.mark.slow
@pytest.mark.parametrize("error", [-4, 1])
@pytest.mark.parametrize(("length", "position"), [(201, 0), (201, 100), (201, 200), (3000, 2500)])
@pytest.mark.parametrize("draw", [unique("append", "{};"), of("append", "aa", "bbb")])
def test_a_wrong_length_among_many_appends_has_a_short_counterexample(draw, length, position, error):
    operations = correct_history(KeyValueWithLengths(), draw, length, clients=1)
    right = operations[position]
    operations[position] = replace(right, result=right.result + error)
    violation = check_linearizable(operations, KeyValueWithLengths()).violation
    assert violation.stuck.id == right.id
    assert len(violation.core) <= 2
    assert violation.sentence.endswith(f"the length would be {right.result}")


@pytest.mark.slow
def test_a_wrong_length_after_some_puts_needs_only_those_and_two_appends():
    def draw(_, number):
        return "append" if number % 50 else "put", f"{number};"

    operations = correct_history(KeyValueWithLengths(), draw, length=200, clients=1)
    operations[-1] = replace(operations[-1], result=operations[-2].result)
    core = check_linearizable(operations, KeyValueWithLengths()).violation.core
    assert [op.f for op in core] == ["put"] * 4 + ["append"] * 2


@pytest.mark.slow
def test_a_wrong_length_in_a_short_history_with_many_puts_is_shrunk_fully():
    model, append = KeyValueWithLengths(), unique("append", "{};")
    draw = calls(GET, append, append, unique("put", "p{};"))
    options = {"length": 100, "clients": 5, "unanswered": 0, "wrong": 0}
    operations = list(brute_force.small_history(Random(1), model, draw, **options))
    right = [op for op in operations if op.f == "append"][-8]
    operations[operations.index(right)] = replace(right, result=right.result + 1)
    assert len(check_linearizable(operations, model).violation.core) == 2


def test_a_length_is_not_mistaken_for_a_read_of_the_appended_digit():
    history = History()
    history.ok(history.invoke("c1", "append", "x", "1").id, 1)
    assert type_hint(history) == ""
    history.ok(history.invoke("c1", "get", "x").id, 1)
    assert '"1" was written, but 1 was read' in type_hint(history)
