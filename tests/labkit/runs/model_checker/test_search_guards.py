"""The search's guards against hidden state, incomparable state and unbounded message growth."""

import random
import weakref

import pytest
from packaging.version import Version, parse

from labkit import Node, System, message
from labkit.nodes.facts import RAISED
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.runs.model_checker.actor import may_use_random
from labkit.runs.model_checker.breadth_first import Search
from labkit.runs.model_checker.frozen import NotComparable, freeze, thaw
from labkit.runs.model_checker.search import Bounds, Stage, search, stuck
from labkit.runs.model_checker.states import REPEATABLE, Space
from labkit.runs.schedules.experiment import Experiment


@message
class Ping:
    number: int


COUNTER = [0]


class Leaks(Node):
    """Keeps a counter in a global, which all nodes share and the search cannot see."""

    def on_start(self):
        self.seen = 0
        self.set_timer("t", 1)

    def on_timer(self, name):
        COUNTER[0] += 1
        self.seen = COUNTER[0]


class Divides(Leaks):
    def on_timer(self, name):
        self.seen = 1 // 0


class Hides(Leaks):
    def on_timer(self, name):
        self.seen = (x for x in range(3))


class Rolls(Leaks):
    def on_timer(self, name):
        self.seen = self.random.choice((1, 2, 3, 4, 5, 6))
        self.set_timer("t", 1)


class RollsSix(Rolls):
    def on_timer(self, name):
        super().on_timer(name)
        assert self.seen != 6, "a six"


def search_one(role, **bounds):
    return search(
        Experiment(LocalProgram({role.__name__: role, "Ping": Ping}), System.of(1, role.__name__)),
        Bounds(**bounds),
    )


def test_a_handler_that_uses_hidden_state_is_caught_by_running_it_twice():
    found = search_one(Leaks)
    assert found.violation.rule == REPEATABLE
    assert "not deterministic: from the same state, the step `n1's timer 't' fires`" in found.violation.what
    assert "seen" in found.violation.what


class LeaksLate(Leaks):
    """Uses hidden state only after 100 timer events."""

    def on_timer(self, name):
        self.count = getattr(self, "count", 0) + 1
        self.set_timer("t", 10)
        if self.count > 100:
            super().on_timer(name)


def test_later_steps_of_the_same_kind_are_occasionally_run_twice():
    found = search_one(LeaksLate, states_max=1_000)
    assert found.violation.rule == REPEATABLE
    assert found.states > 100


class Chats(Node):
    """Replies to each message with a growing number of new messages."""

    def on_start(self):
        self.heard = ()
        self.broadcast(Ping(0))

    def on_message(self, source, message):
        self.heard += (message.number,)
        for number in range(len(self.heard) * 20):
            self.send(source, Ping(message.number + number))


def test_a_search_terminates_when_nodes_send_unboundedly_many_messages():
    one = Experiment(LocalProgram({"Chats": Chats, "Ping": Ping}), System.of(2, "Chats"))
    found = search(one, Bounds(states_max=2_000))
    assert not found.is_complete
    assert found.states < 2_000
    assert found.handlers < 500


def test_an_exception_is_a_violation_with_its_schedule():
    found = search_one(Divides)
    assert found.violation.rule == RAISED
    assert found.schedule == (ScheduleStep("timer", "n1", None, "t"),)


def test_an_incomparable_attribute_is_rejected_by_name():
    with pytest.raises(NotComparable, match="seen holds a generator"):
        search_one(Hides)


def test_a_nodes_random_generator_is_part_of_its_state():
    one = Experiment(LocalProgram({"Rolls": Rolls}), System.of(1, "Rolls"))
    found = search(one, Bounds(states_max=50))
    assert found.violation is None
    assert found.states >= 50


def test_a_run_that_uses_random_numbers_replays_identically():
    one = Experiment(LocalProgram({"RollsSix": RollsSix}), System.of(1, "RollsSix"))
    found = search(one, Bounds(states_max=50))
    world, _, again = one.replay(found.schedule)
    assert again.rule == RAISED
    assert world.events == len(found.schedule) + 1  # the boot
    assert "a six" in again.what


def test_freezing_and_thawing_gives_equal_attributes():
    from collections import Counter, defaultdict, deque

    attributes = {
        "list": [1, [2, (3, [4])]], "dict": {"b": [1], "a": {2}}, "deque": deque([1, 2], maxlen=3),
        "default": defaultdict(list, {"x": [1]}), "counter": Counter("aab"), "message": Ping(3), "none": None,
    }  # fmt: skip
    frozen = freeze(attributes, object())
    hash(frozen)
    again = thaw(frozen)
    assert again == attributes
    assert again["deque"].maxlen == 3
    again["default"]["y"].append(1)
    assert again["list"] is not attributes["list"]
    assert list(again["dict"]) == ["b", "a"]


def test_an_aliased_list_is_restored_as_one_list():
    shared = [1]
    restored = thaw(freeze({"a": shared, "b": shared}, object()))
    assert restored["a"] is restored["b"] is not shared


def test_an_object_is_restored_with_its_setstate():
    generator = random.Random(1)
    restored = thaw(freeze({"generator": generator}, owner=None))
    assert restored["generator"].random() == generator.random()


def test_a_search_for_dead_states_closes_its_space(monkeypatch):
    closed = []
    monkeypatch.setattr(Space, "close", lambda space: closed.append(space))
    with pytest.raises(LookupError):
        stuck(Experiment(Divides, System.of(1, "Divides")), goal=bool)
    assert len(closed) == 1


def test_a_finished_stage_is_freed(monkeypatch):
    alive = weakref.WeakSet()
    counts = []

    def run(self, *_arguments, **_options):
        alive.add(self)
        counts.append(len(alive))
        return True

    monkeypatch.setattr(Search, "run", run)
    search(Experiment(Rolls, System.of(1, "Rolls")), stages=[Stage(bool), Stage(bool)])
    assert counts == [1, 1, 1]


def draw(node):
    return node.random.random()


DRAWS = {"uniform": draw}


class DrawsThroughATable(Node):
    def on_start(self):
        self.choice = DRAWS["uniform"](self)


class CallsAnInstalledPackage(Node):
    def on_start(self):
        self.choice = parse(self)


@pytest.mark.parametrize(
    ("role", "expected"), [(Leaks, False), (DrawsThroughATable, True), (CallsAnInstalledPackage, True)]
)
def test_incarnations_are_merged_only_if_a_node_cannot_draw_random_numbers(role, expected):
    assert may_use_random(role) == expected


def test_code_that_is_not_read_may_use_random():
    class UsesAnInstalledClass(Node):
        def on_start(self):
            self.choice = Version(self)

    namespace = {"Node": Node, "__name__": "__main__"}
    exec("class Typed(Node):\n    def on_start(self): self.random.random()", namespace)
    assert may_use_random(UsesAnInstalledClass)
    assert may_use_random(namespace["Typed"])
