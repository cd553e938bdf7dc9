"""The model checker agrees with replays about random numbers, and claims no dead state without proof."""

import pytest

from labkit import Node, System, message
from labkit.runs.model_checker.search import Bounds, search, stuck
from labkit.runs.schedules.experiment import Experiment


class Draws(Node):
    """Draws a new id in each incarnation, and raises if it differs from the stored one."""

    def on_start(self):
        drawn = self.draw()
        if self.storage.get("id", drawn) != drawn:
            raise ValueError(drawn)
        self.storage.save(id=drawn)


class Directly(Draws):
    def draw(self):
        return self.random.random()


class InAGenerator(Draws):
    def draw(self):
        return sum(self.random.random() for _ in range(2))


class InAProperty(Draws):
    @property
    def fresh(self):
        return self.random.random()

    def draw(self):
        return self.fresh


def fresh_id(node):
    return node.random.random()


class InAFunction(Draws):
    def draw(self):
        return fresh_id(self)


class Ids:
    def next(self, node):
        return fresh_id(node)


class InAnotherClass(Draws):
    def draw(self):
        return Ids().next(self)


def decorated(method):
    return lambda self: method(self)


class InADecoratedMethod(Draws):
    @decorated
    def draw(self):
        return self.random.random()


@pytest.mark.parametrize("seed", [0, "another"])
@pytest.mark.parametrize(
    "role", [Directly, InAGenerator, InAProperty, InAFunction, InAnotherClass, InADecoratedMethod]
)
def test_a_counterexample_replays_with_the_same_random_numbers(role, seed):
    experiment = Experiment(role, System.of(1, role.__name__), seed=seed)
    found = search(experiment, Bounds(restarts=1))
    assert found.violation is not None
    assert experiment.replay(found.schedule)[2].what == found.violation.what


@message
class Part:
    number: int


class Resends(Node):
    """n2 needs five parts in order. n1 sends all at first, and has a timer for resending each."""

    def on_start(self):
        self.flag, self.received = False, 0
        for number in range(5) if self.id == "n1" else ():
            self.on_timer(number)

    def on_timer(self, number):
        self.flag = not self.flag
        self.send("n2", Part(number))
        self.set_timer(number, 10)

    def on_message(self, source, part):
        self.received += part.number == self.received


def test_a_search_for_the_goal_that_hits_its_limit_proves_no_dead_state():
    def has_all(views):
        return views["n2"]["received"] == 5

    experiment = Experiment(Resends, System.of(2, "Resends"))
    assert stuck(experiment, has_all) is None
    assert search(experiment).states < 20  # only the searches from an empty network are larger
    with pytest.raises(LookupError, match="more than 20 states"):
        stuck(experiment, has_all, Bounds(states_max=20))


def test_a_violation_is_not_reported_as_too_many_states():
    with pytest.raises(LookupError, match="ValueError"):
        stuck(Experiment(Directly, System.of(1, "Directly")), lambda _: True, Bounds(restarts=1))


class NeverStarts(Node):
    def on_start(self):
        raise ValueError("no configuration")


def test_a_violation_at_the_start_is_not_taken_for_a_live_system():
    with pytest.raises(LookupError, match="no configuration"):
        stuck(Experiment(NeverStarts, System.of(1, "NeverStarts")), lambda _: True)
