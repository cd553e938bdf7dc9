"""A report's list of faults says when each fault really ended."""

from types import SimpleNamespace

from labkit.nodes.system import System
from labkit.reports.diagnosis.fault_list import fault_lines
from labkit.runs.simulator.scripted import ScriptedSimulation
from tests.testkit.cluster_programs import Beat


def test_a_fault_lasts_until_its_own_links_are_healed():
    run = ScriptedSimulation(Beat, System.of(3, "Beat"))
    run.at(10, run.cut, "n1", "n2").at(20, run.heal, "n3").at(30, run.heal, "n2").run(40)
    rule = run.drop(lambda *_: False, "votes")
    run.at(50, rule.lift).at(60, run.isolate, "n1").at(70, run.heal, "n2").run(80)
    assert fault_lines(run, SimpleNamespace(steps=[])) == [
        "10 ms: partition n1 ✗ n2, until 30 ms",
        "40 ms: dropping votes, until 50 ms",
        "60 ms: partition n1 | n2 n3",
    ]


def test_links_that_a_scenario_cuts_through_the_network_are_listed():
    run = ScriptedSimulation(Beat, System.of(3, "Beat"))
    assert fault_lines(run.run(10), SimpleNamespace(steps=[])) == ["no crash, partition or lost message"]
    for other in ("n1", "n3"):
        run.network.cut("n2", other)
        run.network.cut(other, "n2")
    run.run(20).network.partition(["n2"], ["n1", "n3"])  # this cuts no further link
    run.run(30).network.cut("n1", "n3")
    run.run(40).network.heal("n2")
    assert fault_lines(run.run(50), SimpleNamespace(steps=[])) == [
        "10 ms: partition n2 | n1 n3, until 40 ms",
        "30 ms: partition n1 ✗ n3",
    ]
