"""A request that never gets a response counts against the brokers' latency."""

import runpy
from math import inf

import pytest

from labkit import Simulation, System
from labkit.nodes.handles.program import LocalProgram
from tests.labs.loaded_labs import lab_of


@pytest.mark.slow
def test_a_blocked_producer_does_not_look_fast() -> None:
    lab = lab_of("13")
    names = lab.program(lab.submitted(), ()).load().namespace
    nodes = dict.fromkeys(("b1", "b2", "b3"), "Broker") | {"ctrl": "Controller"}
    system = System.of(nodes, client="Producer", workload={"c1": [("produce", "all", "x")]})
    run = Simulation(LocalProgram(names), system)
    run.at(1, run.crash, "b2").at(1, run.crash, "b3").run(1_000)
    assert names["outcome"](run)["longest wait in ms"] == 1_000
    assert runpy.run_path(str(lab.lab.folder / "measurements.py"))["median_latency_ms"](run) == inf
