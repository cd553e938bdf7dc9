"""A step is faulty if the right program, in the same state, would have handled its event differently."""

import pytest

from grading.authoring.edits import apply_edits
from grading.authoring.faulty_steps import ComparedProgram, added_attributes
from labkit import System
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.runs.simulator.simulation import Simulation

RIGHT = """
from enum import Enum
from labkit import Node

class Phase(Enum):
    COUNTING = 1

class Total:
    def __init__(self, node):
        self.node, self.sum = node, 0

class Counter(Node):
    def on_start(self):
        self.phase, self.ticks, self.total = Phase.COUNTING, 0, Total(self)
        self.set_timer("tick", 10)

    def on_timer(self, name):
        self.ticks += 1
        self.drawn = self.random.random()
        if self.phase is Phase.COUNTING:
            self.total.sum += 1
        self.storage.save(sum=self.total.sum)
        self.set_timer("tick", 10)

    def facts(self):
        return [("phase", self.phase.name)]
"""


def faulty_steps(source, numbers=range(100)):
    wrong, right = (
        LocalProgram(Bundle(sections=(Section("counter.py", text),)).load().namespace)
        for text in (source, RIGHT)
    )
    compared = ComparedProgram(wrong, right, numbers, added_attributes(source, RIGHT))
    run = Simulation(compared, System.of(1, "Counter")).run(55)
    assert (run.events, run.violation) == (6, None)
    return compared.faulty


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        pytest.param(
            "sum += 1", "sum += 1 + (self.ticks == 2)", [3], id="not the steps that inherit the error"
        ),
        pytest.param("sum=self.total.sum", "sum=min(self.total.sum, 4)", [6], id="a different effect"),
        pytest.param("COUNTING, 0,", "COUNTING, 1,", [1], id="a different start"),
        pytest.param("sum += 1", "sum += 2 - 1", [], id="edited code that behaves the same"),
        pytest.param("self.ticks += 1", "self.ticks += 1; self.extra = self.ticks", [], id="bookkeeping"),
    ],
)
def test_the_faulty_steps_of_an_edit(old, new, expected):
    assert faulty_steps(apply_edits(RIGHT, [(old, new)])) == expected


def test_a_program_does_not_differ_from_itself():
    assert faulty_steps(RIGHT) == []


def test_only_the_given_steps_are_compared():
    assert faulty_steps(apply_edits(RIGHT, [("sum += 1", "sum += 2")]), {2, 5}) == [2, 5]
