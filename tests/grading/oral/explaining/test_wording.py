"""The words of an examiner's sheet for values and faults."""

import pytest

from grading.oral.explaining.faults import is_fault, is_repair
from grading.oral.explaining.wording import SheetWording
from labkit import Node, System
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.text.network_change import NetworkChange, cut, heal, set_clock
from labkit.nodes.trace import Event
from labkit.runs.simulator.scripted import ScriptedSimulation

PADDING = "0;" * 100


def test_a_shortened_value_still_names_the_affected_write():
    wording = SheetWording("1;")
    assert wording.value({"x": f"{PADDING}1;{PADDING}"}).endswith(" [with '1;']")
    assert wording.value(f"{PADDING}1;{PADDING}1;").endswith(" [with '1;' 2 times]")
    assert wording.value("0;1;") == "'0;1;'"
    assert "with" not in wording.value(f"{PADDING}11;{PADDING}")


@pytest.mark.parametrize(
    ("change", "is_listed"),
    [
        (set_clock("n1", 200, 5_000), False),
        (set_clock("n1", 0, 0), False),
        (NetworkChange("any text", "copy"), False),
        (NetworkChange("any text", "end copy"), False),
        (cut("clock", "copying"), True),
        (heal(), True),
    ],
)
def test_clock_changes_and_copies_are_not_listed_as_faults(change, is_listed):
    assert is_fault(Event(0, "net", "", None, change)) == is_listed


def test_a_run_that_follows_a_script_tells_copies_and_repairs_from_faults():
    class Idle(Node):
        pass

    program = LocalProgram.of(Idle)
    system = System.of(2, "Idle")
    run = ScriptedSimulation(program, system)
    run.hold(lambda *_: True, "pings", copy=True).release()
    run.drop(lambda *_: True, "pings").lift()
    again = ScriptedSimulation(program, system)
    again.follow(run.script(), program.classes)
    faults = [(event.data, is_repair(event)) for event in again.trace if is_fault(event)]
    assert faults == [("dropping pings", False), ("no longer dropping pings", True)]
