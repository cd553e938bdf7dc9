"""The given code of the core labs declares what reports show. A mistake there would go unnoticed."""

import pytest

from grading.content.course import ROOT, open_lab
from labkit import Node
from labkit.cluster.recording import load_recording
from labkit.figures.replica_sources import replica_of
from labkit.nodes.capture.node_state import snapshot_of
from labkit.nodes.handles.program import LocalProgram
from labkit.support.state.values import MISSING

CORE_LABS = [*(f"{number:02}" for number in range(14)), "27"]
IDS = ("n1", "n2", "n3")


@pytest.mark.slow
@pytest.mark.parametrize("id", CORE_LABS)
def test_every_declared_field_exists_after_the_boot(id):
    lab = open_lab(id)
    program = LocalProgram(lab.program((), lab.exercises).load().namespace)
    roles = [
        name for name, one in program.namespace.items() if isinstance(one, type) and issubclass(one, Node)
    ]
    declared, problems = 0, []
    for role in roles:
        handle = program.handle(role, "n1", IDS, IDS, "")
        if any(effect[0] in ("error", "unwritten") for effect in handle.start({}, 1, 0)):
            continue  # this class needs particular peers or saved values
        state = snapshot_of(handle)
        fields = state.display.fields.values()
        declared += len(fields)
        problems += [f"{role}: {state.display.error}"] if state.display.error else []
        problems += [f"{role} has no {field.name}" for field in fields if state.read(field) is MISSING]
    assert declared
    assert problems == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "count"),
    [("00_*/recorded/crew", 2), ("09_*/recorded/diverged", 1)],
)
def test_a_recording_knows_its_leaders(name, count):
    """Lab 00's recording ends in a split brain."""
    (path,) = (ROOT / "labs").glob(f"{name}.json")
    recording = load_recording(path)
    replicas = [replica_of(recording, id, recording.observe(id)) for id in recording.system.node_ids]
    assert sum(replica.display.leads for replica in replicas) == count
