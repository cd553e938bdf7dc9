"""Two-phase commit announces a decision once, and repeats it only on request."""

import pytest

from labkit import Link, Simulation, System
from labkit.nodes.handles.program import LocalProgram
from tests.labs.loaded_labs import lab_of


@pytest.mark.slow
@pytest.mark.parametrize("coordinator", ["Coordinator", "ClockCoordinator"])
@pytest.mark.parametrize("lost", [[], ["s2"]])
def test_only_a_lost_decision_is_sent_again(coordinator: str, lost: list[str]) -> None:
    lab = lab_of("12")
    program = LocalProgram(lab.program(lab.submitted(), ()).load().namespace)
    nodes = {"k1": coordinator, "s1": "Participant", "s2": "Participant"}
    work = {"c1": [("txn", None, (("append", "ana", -1), ("append", "ben", 1)))]}
    run = Simulation(program, System.of(nodes, client="Payer", workload=work), link=Link(delay_ms=(5, 5)))
    for shard in lost:
        run.at(12, run.cut, "k1", shard).at(50, run.heal)
    sends = run.run(1_000).trace.of_kind("send")
    recipients = [event.peer for event in sends if type(event.data).__name__ == "Decision"]
    assert recipients == ["c1", "s1", "s2", *lost]
