"""Sequential, causal, PRAM, session, staleness and convergence checkers against their definitions."""

import os
from collections.abc import Callable
from dataclasses import replace
from itertools import product
from random import Random
from typing import Any

import pytest

from labkit.consistency import (
    check_bounded_staleness,
    check_causal,
    check_convergence,
    check_pram,
    check_sequential,
    check_sessions,
    check_strong_convergence,
    staleness,
)
from labkit.consistency.models import Counter, Register
from labkit.nodes.history import History
from tests.testkit import reference_consistency

HISTORIES = int(os.environ.get("LABKIT_HISTORIES", "400"))  # per level; use 20,000 for a thorough run


@pytest.mark.parametrize(
    ("check", "holds"),
    [pytest.param(*level[1:], id=level[0]) for level in reference_consistency.LEVELS],
)
def test_verdicts_agree_with_the_definition(
    check: Callable[[History], Any], holds: Callable[[History], bool]
) -> None:
    random = Random(11)
    for _ in range(HISTORIES):
        history = reference_consistency.small_sessions(random)
        truth = holds(history)
        assert check(history).verdict == ("ok" if truth else "violation"), history.to_lines()


@pytest.mark.parametrize(
    ("check", "holds"),
    [pytest.param(*level[1:], id=level[0]) for level in reference_consistency.LEVELS],
)
def test_an_unanswered_write_follows_all_earlier_operations_of_its_process(check, holds):
    beginnings = [
        [("p", "write", "x", 1), ("p", "read", "x", 1)],
        [("p", "write", "x", 1), ("p", "read", "y", None), ("p", "read", "x", 1)],
        [("p", "write", "x", 1), ("p", "write", "y", 3), ("p", "read", "y", 3)],
        [("r", "write", "x", 1), ("p", "read", "x", 1)],
    ]
    for beginning, reader, results in product(beginnings, "pq", product([None, 1, 2], repeat=2)):
        history = history_of(*beginning)
        history.info(history.invoke("p", "write", "x", 2).id)
        for result in results:
            history.ok(history.invoke(reader, "read", "x").id, result)
        assert check(history).verdict == ("ok" if holds(history) else "violation"), history.to_lines()


@pytest.mark.slow
def test_verdicts_on_repeated_values_agree_with_the_definition() -> None:
    """The search prunes orders when a value is written only once. Here most values are written repeatedly."""

    def few(value: Any) -> Any:
        return value and (value % 4 or None)

    random, met = Random(12), set()
    for _ in range(HISTORIES):
        drawn = reference_consistency.small_sessions(random)
        history = [replace(op, value=few(op.value), result=few(op.result)) for op in drawn]
        truth = reference_consistency.is_sequential(history)
        met.add(truth)
        assert check_sequential(history, Register()).verdict == ("ok" if truth else "violation"), history
    assert met == {True, False}


def test_a_long_single_copy_history_is_decided_quickly() -> None:
    """With unique values, the search keeps each value until its last read, which prunes most orders."""
    for seed in range(4):
        random, held, steps = Random(seed), {}, []
        for number in range(100):
            client, key = f"p{random.randrange(5)}", random.choice("xy")
            writes = random.random() < 0.5
            held[key] = number if writes else held.get(key)
            steps.append((client, "write" if writes else "read", key, held[key]))
        steps.sort(key=lambda step: step[0])  # group by process, as if each saw only stale values
        judgement = check_sequential(history_of(*steps), Register())
        assert judgement
        assert judgement.nodes < 1_000


def history_of(*steps: tuple[str, str, str, Any]) -> History:
    """Build a sequential history from (client, f, key, value written or read) tuples."""
    history = History()
    for number, (client, f, key, value) in enumerate(steps):
        time_us = number * 10_000
        op = history.invoke(client, f, key, value if f == "write" else None, time_us=time_us)
        history.ok(op.id, None if f == "write" else value, time_us=time_us + 1_000)
    return history


def test_a_stale_read_of_another_process_is_sequential_but_not_linearizable() -> None:
    history = history_of(("p", "write", "x", 1), ("q", "read", "x", None))
    assert check_sequential(history, Register())


def test_sequential_consistency_is_not_local() -> None:
    """Each key alone is sequentially consistent, but the two together are not (Dekker's algorithm)."""
    history = history_of(
        ("p", "write", "x", 1),
        ("q", "write", "y", 1),
        ("p", "read", "y", None),
        ("q", "read", "x", None),
    )
    judgement = check_sequential(history, Register())
    assert judgement.verdict == "violation"
    assert check_causal(history)
    assert len(judgement.violation.core) == 4
    for key in "xy":
        assert check_sequential([op for op in history if op.key == key], Register())


def test_sequential_consistency_takes_any_model() -> None:
    history = History()
    for client, f, value, result in (
        ("p", "add", 1, None),
        ("p", "read", None, 2),
        ("q", "add", 1, None),
    ):
        history.ok(history.invoke(client, f, None, value).id, result)
    assert check_sequential(history, Counter())
    history.ok(history.invoke("p", "read").id, 1)
    assert check_sequential(history, Counter()).verdict == "violation"


def test_seeing_an_effect_before_its_cause_violates_causal_consistency_but_not_pram() -> None:
    history = history_of(
        ("p", "write", "question", 1),
        ("q", "read", "question", 1),
        ("q", "write", "answer", 2),
        ("r", "read", "answer", 2),
        ("r", "read", "question", None),
    )
    judgement = check_causal(history)
    assert judgement.reason == (
        "not causally consistent: read() = None on 'question' by r returned the initial value, "
        "but write(1) on 'question' by p precedes it"
    )
    assert check_pram(history)


def test_replicas_may_disagree_about_concurrent_writes_unless_they_converge() -> None:
    history = history_of(
        ("p", "write", "x", 1),
        ("q", "write", "x", 2),
        ("r", "read", "x", 1),
        ("s", "read", "x", 2),
        ("r", "read", "x", 2),
        ("s", "read", "x", 1),
    )
    assert check_causal(history)
    judgement = check_causal(history, converging=True)
    assert judgement.verdict == "violation"
    assert "the required order has a cycle" in judgement.reason
    assert {op.f for op in judgement.violation.core} == {"write"}


@pytest.mark.parametrize(
    ("guarantee", "words", "steps"),
    [
        ("RYW", "read your writes", [("p", "write", "x", 1), ("p", "read", "x", None)]),
        (
            "MR",
            "monotonic reads",
            [("p", "write", "x", 1), ("q", "read", "x", 1), ("q", "read", "x", None)],
        ),
        (
            "MW",
            "monotonic writes",
            [
                ("p", "write", "x", 1),
                ("p", "write", "x", 2),
                ("q", "read", "x", 2),
                ("q", "read", "x", 1),
            ],
        ),
        (
            "WFR",
            "writes follow reads",
            [
                ("p", "write", "x", 1),
                ("q", "read", "x", 1),
                ("q", "write", "x", 2),
                ("r", "read", "x", 2),
                ("r", "read", "x", 1),
            ],
        ),
    ],
)
def test_a_violated_session_guarantee_is_named(guarantee: str, words: str, steps: Any) -> None:
    judgement = check_sessions(history_of(*steps))
    assert judgement.verdict == "violation"
    assert words in judgement.reason
    others = [name for name in ("RYW", "MR", "MW", "WFR") if name != guarantee]
    assert check_sessions(history_of(*steps), others)


def test_a_process_starts_a_new_session_after_a_write_with_an_unknown_outcome() -> None:
    history = History()
    history.info(history.invoke("p", "write", "x", 1).id)
    history.ok(history.invoke("p", "read", "x").id, None)
    assert check_sessions(history)


def test_an_unknown_guarantee_is_rejected() -> None:
    with pytest.raises(ValueError, match="unknown session guarantee 'RMW'"):
        check_sessions(History(), ["RMW"])


def test_duplicate_written_values_give_an_unknown_verdict() -> None:
    history = history_of(("p", "write", "x", 1), ("q", "write", "x", 1))
    for check in (check_causal, check_pram, check_sessions, check_bounded_staleness):
        judgement = check(history)
        assert judgement.verdict == "unknown"
        assert "a unique value" in judgement.reason


def test_reading_a_value_that_was_never_written_violates_every_guarantee() -> None:
    history = history_of(("p", "write", "x", 1), ("q", "read", "x", 7))
    for check in (check_causal, check_pram, check_sessions, check_bounded_staleness):
        judgement = check(history)
        assert judgement.verdict == "violation"
        assert "returned a value that was never written" in judgement.reason


def test_unsupported_operations_and_missing_times_give_no_verdict() -> None:
    assert "neither a read nor a write" in check_causal(history_of(("p", "add", "x", 1))).reason
    history = History()
    for value in (1, 2):
        history.ok(history.invoke("p", "write", "x", value).id)
    history.ok(history.invoke("q", "read", "x").id, 1)
    judgement = check_bounded_staleness(history, ms=5)
    assert judgement.verdict == "unknown"
    assert "record the history with time_us" in judgement.reason


def test_staleness_counts_the_writes_that_definitely_intervened() -> None:
    history = history_of(
        ("p", "write", "x", 1),
        ("p", "write", "x", 2),
        ("p", "write", "x", 3),
        ("q", "read", "x", 1),
    )
    (measured,) = staleness(history)
    assert (measured.versions, measured.ms) == (2, 19.0)
    assert check_bounded_staleness(history, versions=2, ms=19)
    assert "2 versions behind" in check_bounded_staleness(history, versions=1).reason
    assert "stale by 19 ms" in check_bounded_staleness(history, ms=18.5).reason


def test_a_concurrent_write_does_not_make_a_read_stale() -> None:
    history = History()
    history.ok(history.invoke("p", "write", "x", 1).id)
    slow = history.invoke("p", "write", "x", 2)
    history.ok(history.invoke("q", "read", "x").id, 1)
    history.ok(slow.id)
    assert check_bounded_staleness(history, versions=0, ms=0)


def test_replicas_converge_if_all_hold_one_of_the_expected_states() -> None:
    assert check_convergence({"n1": {"a": 1}, "n2": {"a": 1}}, [{"a": 1}, {"a": 2}])
    lost = check_convergence({"n1": set(), "n2": set()}, [{"a"}])
    assert "expected {'a'}" in lost.reason
    apart = check_convergence({"n1": [1, 2], "n2": [2, 1]})
    assert apart.reason == "not converged: n1 holds [1, 2], but n2 holds [2, 1]"


def test_strong_convergence_compares_replicas_with_the_same_updates() -> None:
    assert check_strong_convergence([("n1", ["a"], 1), ("n2", ["a", "b"], 2), ("n1", ["b", "a"], 2)])
    assert not check_strong_convergence([("n1", ["a", "b"], 1), ("n2", ["b", "a"], 2)])
