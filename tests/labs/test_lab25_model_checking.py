"""The model checker accepts lab 25's programs, whose state machine refers to its node."""

import pytest

from grading.authoring.programs import bundle_of, designs, open_project
from labkit import Bounds, System
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.runs.model_checker.search import search
from labkit.runs.schedules.experiment import Experiment

LAB = open_project("25")
pytestmark = pytest.mark.slow


def explored(source, nodes, **options):
    program = LocalProgram(bundle_of(LAB, Section("raft.py", source)).load().namespace)
    system = System.of(
        nodes, "Raft", client="KVClient", workload={"c1": [("put", "snapshot_threshold", "1")]}
    )
    return search(Experiment(program, system, **options), Bounds(restarts=1, states_max=1000))


@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.parametrize("design", designs(LAB))
def test_a_right_program_passes_unless_it_reads_the_clock(design, nodes):
    source = designs(LAB)[design].read_text()
    found = explored(source, nodes)
    if found.violation:
        assert "now_ms" in source
        assert "without a clock" in found.violation.what
    else:
        assert found.states > 10


def test_a_restored_state_machine_reports_through_the_restored_node():
    source = designs(LAB)["reference"].read_text()
    line = "        command = self.entry_at(index).command\n"
    faulty = source.replace(line, line + "        StateMachine(self).skip(1, None)\n")
    assert "state machine report" in str(explored(faulty, 1).violation)
