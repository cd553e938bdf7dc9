"""An incomplete search names the attribute that grows, and its advice makes the search end."""

import re
from dataclasses import dataclass

import pytest

from labkit import Bounds, Node, message, model_check
from labkit.testing.seeded_runs import search_fallback
from labkit.testing.verdicts.check_types import Undecided


@pytest.fixture(autouse=True)
def few_schedules(monkeypatch):
    monkeypatch.setattr(search_fallback, "SCHEDULES", 1)


@message
class Ballot:
    node: str
    round: int


@dataclass
class Persistent:
    term: int


class Idle(Node):
    """It has none of the other node's attributes."""


def growing(value_after, name="value"):
    """Return a node whose attribute `name` has this value after n timeouts, and whose count is in storage."""

    class Growing(Node):
        def on_start(self):
            self.flags = frozenset()  # it has many combinations, but never more than three items
            setattr(self, name, value_after(0))
            for timer in ("grow", "a", "b", "c"):
                self.set_timer(timer, 1)

        def on_timer(self, timer):
            if timer == "grow":
                self.storage.save(count=self.storage.get("count", 0) + 1)
                setattr(self, name, value_after(self.storage.get("count")))
            else:
                self.flags ^= {timer}
            self.set_timer(timer, 1)

    return Growing


def search(role, within=None, states_max=150, **options):
    bounds = Bounds(within=within, states_max=states_max, **options)
    return model_check({"n1": role, "n2": Idle}, bounds=bounds, invariant=lambda run: True)


def advice(*arguments, **options):
    with pytest.raises(Undecided) as raised:
        search(*arguments, **options)
    return str(raised.value)


def suggested_within(text):
    return eval(re.search(r"(?m)^within=(.*)$", text)[1])


@pytest.mark.parametrize(
    "value_after",
    [
        lambda n: n,
        lambda n: 100 + 10 * n,
        lambda n: -n,
        lambda n: n / 2,
        lambda n: ["entry"] * n,
        lambda n: "x" * n,
        lambda n: set(range(n)),
        lambda n: (n, "n1") if n else None,
        lambda n: Ballot("n1", n) if n else None,
        lambda n: Persistent(n),
        lambda n: [0, n],
        lambda n: {"n1": 0, "n2": n},
        lambda n: {"x": ["version"] * n},
        lambda n: {"x": (n, "n1")} if n else {},
    ],
    ids=lambda value_after: repr(value_after(2)),
)
def test_the_suggested_bound_completes_the_search(value_after):
    role = growing(value_after)
    text = advice(role)
    assert "reached its limit (states_max=150). The attribute value has the most distinct values" in text
    within = suggested_within(text)
    assert [within("n1", {"value": value_after(n)}) for n in range(4)] == [True, True, True, False]
    assert search(role, within)


def test_a_private_attribute_is_named():
    role = growing(lambda n: n, "_round")
    assert search(role, suggested_within(advice(role)))


def test_an_attribute_that_is_already_bounded_gives_way_to_the_next():
    class Twice(growing(lambda n: n)):
        def on_timer(self, timer):
            super().on_timer(timer)
            self.log = (*getattr(self, "log", ()), 0)

    text = advice(Twice, lambda id, state: state.get("value", 0) <= 2, states_max=400)
    assert 'to your within:\nlen(state.get("log") or ()) <= 2' in text


def test_no_bound_is_suggested_that_would_raise_for_some_value():
    text = advice(growing(lambda n: n if n % 2 else "even"))
    assert "attribute value" not in text


def test_without_a_growing_attribute_the_advice_is_a_smaller_system():
    text = advice(growing(lambda n: 0), states_max=3)
    assert "within=" not in text
    assert "use fewer nodes or operations, or raise states_max" in text
