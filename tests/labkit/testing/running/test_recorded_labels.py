"""The recording that replaces a cluster has the lab's current message labels."""

import sys
from pathlib import Path
from types import SimpleNamespace

from labkit import Node
from labkit.figures.diagrams.spacetime import spacetime
from labkit.testing.running.start_cluster import start_cluster


def test_a_recorded_cluster_has_the_current_labels(monkeypatch):
    class Query:
        __label__ = "a new label"

    monkeypatch.chdir(Path(__file__).parents[4] / "labs" / "05_quorums")
    monkeypatch.setenv("LABKIT_CLUSTER", "recorded")
    monkeypatch.setitem(sys.modules, "given", SimpleNamespace(Query=Query))
    arrows = spacetime(start_cluster(Node, recorded="handoff")).scene.arrows
    assert {arrow.label for arrow in arrows if arrow.type == "Query"} == {"a new label"}
