"""PBFT counts the votes and replies of replicas, and ignores those of clients."""

import pytest

from labkit import node_harness
from labkit.nodes.handles.program import LocalProgram
from tests.labs.loaded_labs import lab_of

each_sender = pytest.mark.parametrize(("sender", "counts"), [("n3", True), ("c2", False)])


@pytest.fixture(scope="module")
def names() -> dict:
    lab = lab_of("11")
    return lab.program(lab.submitted(), ()).load().namespace


@each_sender
@pytest.mark.parametrize(
    ("kind", "tally"),
    [("Prepare", "votes"), ("Commit", "votes"), ("Checkpoint", "marks"), ("ViewChange", "changes")],
)
def test_only_replicas_vote(names: dict, kind: str, tally: str, sender: str, counts: bool) -> None:
    fields = {"Checkpoint": (10, "x"), "ViewChange": (1, names["BEGINNING"], ())}.get(kind, (0, 1, "x"))
    signatures = [] if kind == "Commit" else [names["Seal"](sender, names["digest"](fields))]
    node = node_harness(LocalProgram(names), "TidyReplica", "n2", peers=("n1", "n3", "n4"), clients=["c2"])
    node.deliver(sender, names[kind](*fields, *signatures))
    assert bool(node.observe()[tally]) == counts


@each_sender
def test_only_replicas_confirm_a_result(names: dict, sender: str, counts: bool) -> None:
    client = node_harness(LocalProgram(names), "Asker", "c1", peers=("n1", "n2", "n3", "n4"), clients=["c2"])
    operation = client.invoke("write", None, "x")
    for source in ("n1", sender):
        client.deliver(source, names["Reply"](1, 7))
    assert client.outcome(operation) == (("ok", 7) if counts else None)
