"""The rules that name the harm in a history."""

import pytest

from grading.oral.changes.harm import DUPLICATE, LOST_WRITE, MISSED_WRITE, STALE_READ, no_progress, wrong_read
from labkit import History
from labkit.consistency.models import KeyValue
from labkit.testing.rules import linearizable


def append(value):
    return "append", "x", value, 1


def get(result):
    return "get", "x", None, result


def put(value):
    return "put", "x", value, None


@pytest.mark.parametrize(
    ("operations", "kind"),
    [
        ([append("1;"), append("11;"), get("1;11;")], None),
        ([append("+"), append("+"), get("++")], None),
        ([append("a"), put("b"), get("b")], None),
        ([put(1), get(1)], None),
        ([append("a"), ("txn", None, (("transfer", "y", ("x", 1)),), (True,)), get("1")], None),
        ([append("1;"), append("11;"), get("1;11;11;")], DUPLICATE),
        ([append("a"), get(None), get(None)], LOST_WRITE),
        ([put("a"), put("b"), get("a"), get("b")], STALE_READ),
        ([append("a"), get(None)], MISSED_WRITE),
        ([append("a"), get(None), put("b"), get("b")], MISSED_WRITE),
        ([append("1;"), get(None), append("11;"), get("11;")], MISSED_WRITE),
        ([("append@n1", "x", "a", 1), ("txn", None, (("get", "x", None),), ("aa",))], DUPLICATE),
    ],
)
def test_a_sequential_history(operations, kind):
    harm = harm_in(*operations)
    assert (harm and harm.kind) == kind


def harm_in(*operations):
    history = History()
    for f, key, value, result in operations:
        history.ok(history.invoke("c1", f, key, value).id, result)
    return wrong_read(history)


def test_a_lost_write_in_a_long_transaction_is_not_abbreviated():
    steps = tuple(("append", key, f"a value for {key};") for key in "abcxdef")
    assert repr(steps) in harm_in(("txn", None, steps, ()), get(None)).text


def test_a_long_result_shows_each_copy_of_a_repeated_write():
    harm = harm_in(append("twice;"), get("twice;".join(["-" * 200] * 3)))
    assert harm.text.count("-twice;-") == 2


def test_the_claim_about_a_wrong_result_has_no_value_from_a_minimized_history():
    history = History()
    for f, value, result in ("append", "a", None), ("append", "b", None), ("get", None, "ba"):
        history.ok(history.invoke("c1", f, "x", value).id, result)
    violation = linearizable(KeyValue(), "a rule", of=lambda _: history)(None)
    assert "would be" in violation.what
    assert violation.claim.endswith("cannot be ordered")


def test_a_read_may_miss_a_concurrent_write():
    history = History()
    write, read = history.invoke("c1", "append", "x", "a"), history.invoke("c2", "get", "x")
    history.ok(write.id, 1)
    history.ok(read.id, None)
    assert wrong_read(history) is None


def test_a_stall_is_timed_from_the_last_fault_and_not_from_the_invocation():
    operation = History().invoke("c1", "get", "x", time_us=1_000_000)
    assert no_progress(operation, 11_000_000, 5_000, ()).text == (
        "c1's get('x'), invoked at 1,000 ms, has no result at 11,000 ms, "
        "after 5,000 ms of a reliable network with all servers up."
    )


def test_an_abandoned_put_may_overwrite_a_later_write():
    history = History()
    history.info(history.invoke("c1", "put", "x", "old").id)
    history.ok(history.invoke("c2", "append", "x", "a").id, 1)
    history.ok(history.invoke("c2", "get", "x").id, "old")
    assert wrong_read(history) is None
