"""A history records the order of clients' invocations and responses, and each operation's outcome."""

import json
from enum import Enum

import pytest

from labkit import message
from labkit.nodes.history import History


class Vote(Enum):
    YES = 1


@message
class Ballot:
    number: int
    vote: Vote


def test_an_operation_runs_from_its_invocation_to_its_response():
    history = History()
    put = history.invoke("c1", "put", "x", 1, time_us=10)
    history.ok(put.id, None, time_us=30)
    (done,) = history
    assert (done.outcome, done.invoked, done.returned, done.returned_us) == ("ok", 1, 2, 30)


def test_an_operation_without_a_response_has_an_unknown_outcome():
    history = History()
    history.invoke("c1", "put", "x", 1)
    assert [(op.outcome, op.returned) for op in history] == [("info", None)]


def test_after_an_unknown_outcome_the_client_continues_as_a_new_process():
    history = History()
    first = history.invoke("c1", "put", "x", 1)
    history.info(first.id)
    history.fail(history.invoke("c1", "put", "x", 2).id)
    assert [op.process for op in history] == ["c1", "c1/2"]
    assert list(history.by_process()) == ["c1", "c1/2"]


@pytest.mark.parametrize("again", ["ok", "fail", "info"])
def test_an_operation_cannot_end_twice(again):
    history = History()
    id = history.invoke("c1", "get", "x").id
    history.ok(id, 1)
    with pytest.raises(ValueError, match="already ended; end each operation only once"):
        getattr(history, again)(id)


def test_an_operation_with_an_unknown_outcome_cannot_complete_later():
    history = History()
    id = history.invoke("c1", "get", "x").id
    history.info(id)
    with pytest.raises(ValueError, match="already ended"):
        history.ok(id, 1)


def test_ending_an_operation_that_was_never_invoked_is_an_error():
    with pytest.raises(ValueError, match="operation 3 was never invoked"):
        History().ok(3)


def test_keys_come_in_order_of_first_use():
    history = History()
    for key in ("b", "a", "b"):
        history.invoke("c1", "get", key)
    assert {key: len(ops) for key, ops in history.by_key().items()} == {"b": 2, "a": 1}


def test_to_lines_writes_one_event_per_line_in_order():
    history = History()
    one, two = history.invoke("c1", "put", "x", 1), history.invoke("c2", "get", "x")
    history.ok(two.id, 1)
    history.fail(one.id)
    events = [json.loads(line) for line in history.to_lines().splitlines()]
    assert [(e["process"], e["type"], e["value"]) for e in events] == [
        ("c1", "invoke", 1), ("c2", "invoke", None), ("c2", "ok", 1), ("c1", "fail", 1),
    ]  # fmt: skip


@pytest.mark.parametrize(
    ("value", "exported"),
    [
        (b"ba", [98, 97]),
        (frozenset({10, 9}), [9, 10]),
        (frozenset({None, 1}), [1, None]),
        (Ballot(2, Vote.YES), ["Ballot", 2, ["Vote", 1]]),
    ],
)
def test_to_lines_exports_plain_data_that_has_no_json_type(value, exported):
    history = History()
    history.invoke("c1", "put", "x", value)
    assert json.loads(history.to_lines())["value"] == exported


def test_the_data_frame_has_one_row_per_operation():
    history = History()
    history.ok(history.invoke("c1", "put", "x", 1, time_us=1000).id, time_us=3500)
    frame = history.to_frame()
    assert list(frame.returned_ms - frame.invoked_ms) == [2.5]


def test_the_data_frame_keeps_integers_exact():
    history = History()
    for number in (None, 7, 2**60 + 1):
        history.ok(history.invoke("c1", "cas", number, number).id, number)
    frame = history.to_frame()
    for name in ("key", "value", "result"):
        assert [repr(cell) for cell in frame[name]] == ["None", "7", str(2**60 + 1)]


def queued_history():
    """Three requests arrive at 1 ms. One starts at once, one starts at 4 ms, and one never starts."""
    history = History()
    for value in "abc":
        history.arrive("c1", "put", "x", value, time_us=1000)
    for value, start_us in (("a", 1000), ("b", 4000)):
        put = history.invoke("c1", "put", "x", value, time_us=start_us, has_arrived=True)
        assert put.latency_us is None
        history.ok(put.id, time_us=start_us + 2000)
    return history


def test_latency_counts_the_wait_for_the_client():
    times = [(op.arrived_us, op.requested_us, op.invoked_us, op.latency_us) for op in queued_history()]
    assert times == [(None, 1000, 1000, 2000), (1000, 1000, 4000, 5000)]


def test_a_request_that_never_started_is_measured_but_not_checked():
    history = queued_history()
    assert [(op.value, op.arrived_us, op.invoked_us) for op in history.waiting] == [("c", 1000, None)]
    assert [op.value for op in history] == ["a", "b"]
    assert '"c"' not in history.to_lines()
    frame = history.to_frame()
    assert list(frame.outcome) == ["ok", "ok", "waiting"]
    assert list(frame.arrived_ms) == [1, 1, 1]
    assert list(frame.latency_ms.dropna()) == [2, 5]
