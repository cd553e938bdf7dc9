"""Displaying a node's state never changes a run or a verdict, and never crashes a report."""

import sys
from collections import OrderedDict, UserDict, defaultdict, deque
from enum import Enum, Flag

import pytest

from labkit import Node, Simulation, System, compare_replicas, debug, expect, node_harness, scenarios
from labkit.debugger.view import ViewState
from labkit.figures.replicas import html
from labkit.nodes.capture.node_state import snapshot_of
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.trace import Trace
from labkit.support.state.text import readable
from labkit.support.state.values import snapshot
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check

ESCAPE = "<script>\x1b[2J"


def fail(*_):
    raise RuntimeError("broken")


class Raising:
    __repr__ = __eq__ = __getattr__ = fail
    __hash__ = None
    size = property(fail)


class Disguised:
    __class__ = property(fail)


class Colliding:
    __eq__ = fail

    def __hash__(self):
        return 1


class Loud:
    def __repr__(self):
        return ESCAPE


class Slotted:
    __slots__ = ("set", "unset")

    def __init__(self, value):
        self.set = value


Colour = Enum("Colour", {"RED": ESCAPE, "BLUE": (1, [2])})
Bits = Flag("Bits", "A B")


def nested(wrap, levels):
    value = ()
    for _ in range(levels):
        value = wrap(value)
    return value


def cyclic(n):
    value = [n]
    value.append({"self": value})
    return value


UNTIDY = {
    "cyclic": cyclic,
    "huge": lambda n: (list(range(3_000 + n)), "x" * 100_000, 10**5_000 + n),
    "deep list": lambda n: nested(lambda inner: [inner, n], 2_000),
    "deep key": lambda n: {nested(lambda inner: (inner, n), 150): n},
    "raising": lambda n: [Raising(), {"a": Raising()}, n],
    "disguised": lambda n: [Disguised(), n],
    "colliding member": lambda n: {Colliding()},
    "colliding key": lambda n: {Colliding(): n},
    "control characters": lambda n: [Loud(), Colour.RED, ESCAPE] * n,
    "slots and enums": lambda n: Slotted([Colour.BLUE, Bits(n % 4)]),
    "collections": lambda n: deque([defaultdict(list, a=[n]), UserDict(a=n), {(n, "a"), ("b", None)}]),
    "mixed keys": lambda n: {1: float("nan"), "1": b"\xff" * 99, None: bytearray(n), (n,): 1j, 1.5: "\ud800"},
}


def holding(make):
    class Server(Node):
        def on_start(self):
            self.ticks, self.value = 0, make(0)
            self.set_timer("tick", 1)

        def on_timer(self, name):
            self.ticks += 1
            self.value = make(self.ticks + int(self.id[1]))
            self.set_timer("tick", 1)

    return Server


def in_a_unit_test(program):
    node_harness(program, "Server").fire("tick")
    expect(False, "no")


def in_a_timed_run(program):
    def play(run):
        run.run(3)
        expect(False, "no")

    scenarios(program, System.of(2, "Server"), play, runs=1)


@pytest.mark.parametrize("make", UNTIDY.values(), ids=UNTIDY)
@pytest.mark.parametrize("check", [in_a_unit_test, in_a_timed_run])
def test_a_report_survives_untidy_state(make, check):
    found = run_check(Check("1.1", "title", check), LocalProgram.of(holding(make))).counterexample
    assert found.what.endswith("no")
    assert "\x1b" not in found.text()
    assert "ticks" in found.replicas.text()
    assert "<script" not in html(found.replicas)


@pytest.mark.parametrize("make", UNTIDY.values(), ids=UNTIDY)
def test_the_debugger_survives_untidy_state(make):
    debugger = debug(Simulation(holding(make), System.of(2, "Server")).run(3))
    view = ViewState(lambda: debugger)
    view.apply({"name": "open"})
    assert "ticks" in str(view.look())
    assert debugger.search("ticks")
    assert "ticks" in repr(compare_replicas(debugger))


def test_a_key_that_is_nested_beyond_the_recursion_limit_can_be_formatted():
    assert readable(snapshot({nested(lambda inner: (inner, 1), 1_200)}), 30) == "{(… 1 more, 1)}"


class Counting(Node):
    def on_start(self):
        self.ticks, self.votes, self.log, self.box = 0, defaultdict(set), [1], Slotted({"a": []})
        self.set_timer("tick", 1)

    def on_timer(self, name):
        self.ticks += 1
        self.set_timer("tick", 1 + self.random.randrange(3))

    def on_message(self, source, message):
        pass

    @property
    def has_votes(self):
        return bool(self.votes[self.ticks])

    def __display__(self, show):
        super().__display__(show)
        show.log("log", commit_index=len(self.log))
        show.field("no such field")
        show.leads(not self.has_votes)


@pytest.mark.parametrize(
    "meddle",
    [
        lambda node: setattr(node, "ticks", 99),
        lambda node: node.log.append(2),
        lambda node: node.box.set["a"].append(2),
        lambda node: node.random.random(),
        lambda node: node.storage.save(shown=True),
        lambda node: node.on_timer("tick"),
        lambda node: sys.exit(),
    ],
)
def test_a_declaration_cannot_change_its_node(meddle):
    class Server(Counting):
        def __display__(self, show):
            super().__display__(show)
            meddle(self)

    plain, shown = (Simulation(Server, System.of(1, "Server"), seed=1) for _ in range(2))
    shown.track_leaders()
    plain.run(20)
    shown.run(20)
    display = snapshot_of(shown.handle("n1")).display
    assert (display.leads, display.fields["log"].commit_index) == (True, 1)
    assert shown.trace.digest() == plain.trace.digest()
    assert shown.handle("n1").attributes() == plain.handle("n1").attributes()
    assert shown.handle("n1").node.storage.get("shown") is None


def test_a_snapshot_does_not_reorder_a_cache():
    class Cache(OrderedDict):
        def __getitem__(self, key):
            self.move_to_end(key)
            return super().__getitem__(key)

    cache = Cache(a=1, b=2)
    assert snapshot(cache) == {"a": 1, "b": 2}
    assert list(cache) == ["a", "b"]


def test_the_end_of_a_trace_keeps_its_leaders():
    trace = Trace(["n1", "n2"], [()] * 10)
    trace.leadership = [(1, "n1", True), (2, "n1", False), (3, "n2", True), (8, "n2", False)]
    assert trace.last(4).leadership == [(0, "n2", True), (2, "n2", False)]
