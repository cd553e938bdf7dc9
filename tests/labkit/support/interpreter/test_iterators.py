"""A count or a cycle can be copied at any position, so a node that has one can be model checked."""

import copy
import itertools
import pickle
from fractions import Fraction

import pytest

from labkit import Node, System
from labkit.nodes.handles.program import LocalProgram
from labkit.runs.model_checker.frozen import freeze, thaw
from labkit.runs.model_checker.search import Bounds, search
from labkit.runs.schedules.experiment import Experiment

ITERATORS = {
    "count": itertools.count,
    "count with a step": lambda: itertools.count(-1.5, 2),
    "cycle of a list": lambda: itertools.cycle(["n1", "n2", "n3"]),
    "cycle of a range": lambda: itertools.cycle(range(3)),
    "cycle of a dict": lambda: itertools.cycle({"a": 1, "b": 2}),
    "empty cycle": lambda: itertools.cycle(()),
}
COPIERS = {
    "deepcopy": copy.deepcopy,
    "pickle": lambda value: pickle.loads(pickle.dumps(value)),
    "freeze": lambda value: thaw(freeze({"a": value}, owner=object()))["a"],
}


def take(iterator, count):
    return list(itertools.islice(iterator, count))


@pytest.mark.parametrize("copier", COPIERS.values(), ids=COPIERS)
@pytest.mark.parametrize("make", ITERATORS.values(), ids=ITERATORS)
def test_the_copy_and_the_original_continue_from_the_same_position(make, copier):
    for position in range(8):
        original = make()
        take(original, position)
        copied = copier(copier(original))
        assert take(copied, 7) == take(original, 7) == take(make(), position + 7)[position:]


@pytest.mark.parametrize("iterator", [itertools.cycle(itertools.count()), itertools.count(Fraction(1, 2))])
def test_an_iterator_whose_position_is_unknown_is_refused(iterator):
    with pytest.raises(TypeError, match="cannot copy"):
        copy.deepcopy(iterator)


class Counts(Node):
    def on_start(self):
        self.ids, self.turns, self.last = itertools.count(), itertools.cycle("ab"), None
        self.set_timer("next", 10)

    def on_timer(self, name):
        self.last = next(self.ids), next(self.turns)
        assert self.last != (1, "b")
        self.set_timer("next", 10)


def test_model_checking_finds_a_bug_in_a_node_with_both():
    found = search(Experiment(LocalProgram({"Counts": Counts}), System.of(1, "Counts")), Bounds())
    assert (found.violation is not None, len(found.schedule)) == (True, 2)
