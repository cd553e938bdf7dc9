"""A node's random numbers are the same on every supported Python."""

import random
from decimal import Decimal
from fractions import Fraction

import pytest

from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.node import NodeRandom

DRAWS = {
    "randint(200, 400)": [367, 377, 359],
    "randint(200, 200 * 2.0)": [367, 377, 359],
    "randint(Fraction(200), Decimal(400))": [367, 377, 359],
    "randrange(100.0)": [83, 88, 79],
    "randrange(0.0, 100.0, 5.0)": [95, 60, 35],
    "randrange(100, step=1)": [83, 88, 79],
    "choice(range(100))": [83, 88, 79],
    "sample(range(3), 2, counts=[1, 0, 5])[0]": [2, 2, 2],
    "choices(range(100), k=2)[1]": [69, 91, 38],
    "uniform(1, 2)": [1.6530425, 1.6922628, 1.6242898],
    "expovariate()": [1.0585531, 1.178509, 0.9789373],
    "binomialvariate()": [0, 0, 0],
}
"""The first three results of each call with the seed "s" in release eff5112a, on a Python that accepts it."""


def program_random():
    """Return the module that ``import random`` gives to a learner's program."""
    return Bundle("", (Section("cell 1", "import random"),)).load().namespace["random"]


@pytest.mark.parametrize(("call", "expected"), DRAWS.items())
def test_a_call_gives_the_released_draws(call, expected):
    names = {"generator": NodeRandom("s"), "Decimal": Decimal, "Fraction": Fraction}
    assert [eval(f"generator.{call}", names) for _ in expected] == pytest.approx(expected)


@pytest.mark.parametrize("number", [2.5, float("inf"), float("nan"), "3", Fraction(5, 2)])
@pytest.mark.parametrize("call", ["randint(1, x)", "randint(x, 9)", "randrange(x)", "randrange(1, 9, x)"])
def test_a_number_that_is_not_whole_is_refused_with_a_remedy(call, number):
    with pytest.raises(TypeError, match=r"need whole numbers, not .*\. Round it, or use uniform"):
        eval(f"generator.{call}", {"generator": NodeRandom("s"), "x": number})


def test_an_empty_sample_needs_no_positive_count():
    assert NodeRandom("s").sample([], 0, counts=[]) == NodeRandom("s").sample("a", 0, counts=[0]) == []
    with pytest.raises(ValueError, match="larger than population"):
        NodeRandom("s").sample("a", 1, counts=[0])


def test_a_programs_own_generators_accept_the_same_calls():
    module, expected = program_random(), random.Random(1).randint(200, 400)
    assert module.Random(1).randint(200, 400.0) == expected
    assert (module.randint(7.0, 7.0), module.randrange(1.0), module.binomialvariate(3, 1)) == (7, 0, 3)
    assert isinstance(NodeRandom("s"), module.Random)


def test_binomialvariate_counts_the_successful_trials():
    trials = NodeRandom("s")
    assert NodeRandom("s").binomialvariate(1000, 0.3) == sum(trials.random() < 0.3 for _ in range(1000))
