"""A violation blames the right operation, and its explanation stays short."""

import os
from dataclasses import replace

import pytest

from labkit.consistency.linearizability import check_linearizable
from labkit.consistency.models import ILLEGAL, Counter, GrowSet, Lock, Log
from labkit.nodes.history import History
from tests.testkit import brute_force
from tests.testkit.checker_workloads import WORKLOADS, histories

HISTORIES = int(os.environ.get("LABKIT_HISTORIES", "400"))


def can_reach(operations, model, moment):
    """Brute force: does some valid order contain every operation that returned by `moment`?"""

    def search(state, left):
        if all(op.returned is None or op.returned > moment for op in left):
            return True
        for op in left:
            if not any(brute_force.real_time(other, op) for other in left):
                after = brute_force.after(op, state, model)
                if after is not ILLEGAL and search(after, [other for other in left if other is not op]):
                    return True
        return False

    started = [op for op in operations if op.outcome != "fail" and op.invoked < moment]
    return search(model.initial_for(None), started)


@pytest.mark.slow
@pytest.mark.parametrize("workload", WORKLOADS)
def test_the_violation_occurs_exactly_at_the_response_of_the_blamed_operation(workload):
    model, draw = WORKLOADS[workload]
    violations = 0
    for history in histories(model, draw, HISTORIES):
        if violation := check_linearizable(history, model).violation:
            violations += 1
            moment, shown = violation.stuck.returned, [*violation.core, *violation.possible]
            assert not can_reach(history, model, moment), f"{violation}\n{history.to_lines()}"
            assert can_reach(shown, model, moment - 1), f"{violation}\n{history.to_lines()}"
    assert violations >= 20


def sequential(*calls):
    history = History()
    for client, f, value, result in calls:
        history.ok(history.invoke(client, f, None, value).id, result)
    return history


def test_a_lock_held_twice_blames_the_second_acquire():
    steps = [("a", "acquire"), ("a", "release"), ("a", "acquire"), ("b", "acquire")]
    violation = check_linearizable(sequential(*((*step, None, None) for step in steps)), Lock()).violation
    assert violation.stuck.id == 3
    assert violation.sentence.endswith("by b cannot be ordered; the lock is already held")


@pytest.mark.parametrize(("model", "f"), [(GrowSet(), "add"), (Log(), "append")])
@pytest.mark.parametrize(
    ("read", "reason"),
    [
        ([n for n in range(1000) if n != 150], "it lacks 150, although {f}(150) by a had already completed"),
        ([*range(1000), 5000], "it contains 5000, which had not been added"),
        ([*range(1000), 7], "it contains 7 too many times"),
    ],
)
def test_one_wrong_element_of_a_thousand_is_named_in_a_few_lines(model, f, read, reason):
    history = sequential(*(("a", f, n, None) for n in range(1000)), ("b", "read", None, read))
    text = str(check_linearizable(history, model))
    assert text.splitlines()[0].endswith(reason.format(f=f))
    assert len(text.splitlines()) <= 8
    assert len(text) < 500


def test_a_long_counterexample_shows_its_last_operations():
    history = sequential(*(("a", "add", 1, None) for _ in range(30)), ("b", "read", None, 29))
    violation = check_linearizable(history, Counter()).violation
    assert [op.id for op in violation.shown] == list(range(19, 31))
    assert "Not shown: 19 other operations of the counterexample." in str(violation)
    assert replace(violation, core=violation.core[-3:]).shown == list(violation.core[-3:])
