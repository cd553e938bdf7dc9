"""Lab 05's regularity checker agrees with a brute-force search over the orderings of small histories."""

import random
from itertools import permutations

import pytest

from labkit.course.files.lab import load_lab
from labkit.loading.bundle import Bundle
from labkit.nodes.history import History

pytestmark = pytest.mark.lab("05")

VALUES = (None, "v0", "v1", "v2", "v3")
"""The values that a read may return. Some are written only later, and some are never written."""


@pytest.fixture(scope="module")
def irregular():
    lab = load_lab("05")
    return lab.load_checks_modules(Bundle(lab.given_source).load().given)["checks"].irregular


def random_history(draw):
    """Return a random history of up to four writes and two reads, each by its own client. Some never
    complete.
    """
    history, open_ones = History(), []
    calls = [("write", value) for value in VALUES[1 : draw.randint(2, 5)]] + [("read", None)] * draw.randint(
        1, 2
    )
    draw.shuffle(calls)
    while calls or open_ones:
        if calls and draw.random() < 0.5:
            f, value = calls.pop()
            open_ones.append(history.invoke(f"c{len(history)}", f, value=value))
        elif open_ones:
            op = open_ones.pop(draw.randrange(len(open_ones)))
            match draw.choice(["ok"] * 6 + ["info", "fail"]):
                case "ok":
                    history.ok(op.id, draw.choice(VALUES) if op.f == "read" else None)
                case "info":
                    history.info(op.id)
                case "fail":
                    history.fail(op.id)
    return history


def is_regular_read(read, writes):
    """Apply the definition: in some ordering of the read and the writes, the read returns the latest write.

    An incomplete write may be omitted. The ordering must respect real-time order.
    """
    sure = [op for op in writes if op.outcome == "ok"]
    maybe = [op for op in writes if op.outcome == "info"]
    return any(
        _explains(order, read)
        for chosen in range(1 << len(maybe))
        for order in permutations([*sure, *(op for n, op in enumerate(maybe) if chosen >> n & 1), read])
    )


def _explains(order, read):
    later = {
        (one.id, two.id)
        for one in order
        for two in order
        if two.returned is not None and two.returned < one.invoked
    }
    in_time = not any(
        (order[i].id, order[j].id) in later for i in range(len(order)) for j in range(i, len(order))
    )
    place = order.index(read)
    return in_time and read.result == (order[place - 1].value if place else None)


def test_the_checker_agrees_with_the_definition_on_small_histories(irregular):
    draw, verdicts = random.Random("regular 1"), {True: 0, False: 0}
    for _ in range(1_500):
        history = random_history(draw)
        writes = [op for op in history if op.f == "write" and op.outcome != "fail"]
        answered = [op for op in history if op.f == "read" and op.outcome == "ok"]
        regular = all(is_regular_read(read, writes) for read in answered)
        assert (irregular(history) is None) == regular, history.to_lines()
        verdicts[regular] += 1
    assert min(verdicts.values()) > 150


def test_the_first_irregular_read_is_reported_with_a_reason(irregular):
    history = History()
    history.ok(history.invoke("c1", "write", value="new").id)
    history.ok(history.invoke("c2", "read").id, None)
    read, why = irregular(history)
    assert read.client == "c2"
    assert "had already completed" in why
