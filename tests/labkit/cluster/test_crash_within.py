"""``crash_within`` counts the same effects on a cluster as in the simulator."""

from pathlib import Path

import pytest

from labkit.cluster import Cluster
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.system import System
from labkit.runs.simulator.simulation import Simulation
from tests.testkit.cluster_runs import wait

BUNDLE = Bundle(sections=(Section("given.py", Path(__file__).with_name("every_effect.py").read_text()),))
ENDS = {"complete": "ok", "fail": "fail", "give_up": "info"}


def last_handler(run):
    """Return the kinds of the events of c1's last handler, and the number of effects before its crash."""
    events = [event for event in run.trace if event.node == "c1"]
    first = max(place for place, event in enumerate(events) if event.kind == "invoke")
    return [event.kind for event in events[first + 1 :]], events[-1].id


@pytest.mark.slow
def test_every_crash_point_leaves_the_same_effects_as_in_the_simulator():
    system = System.of(1, "Server", client="Busy", workload={"c1": []})
    program = LocalProgram(BUNDLE.load().namespace)
    cases = [*(("complete", count) for count in range(9)), ("fail", 6), ("give_up", 6)]
    with Cluster(BUNDLE, system, launcher="subprocess") as cluster:
        for end, count in cases:
            run = Simulation(program, system).run(1)
            for one in run, cluster:
                one.crash_within("c1", count)
                one.invoke("c1", end)
            run.run(2)
            wait(
                cluster,
                lambda: (
                    not cluster.is_up("c1") and cluster.trace.of_kind("crash", "start")[-1].kind == "crash"
                ),
            )
            kinds, applied = last_handler(cluster)
            assert (kinds, applied) == last_handler(run)
            effects = ["send", "save", "sync", "set_timer", "cancel_timer", ENDS[end], "fact"][:count]
            assert [kind for kind in kinds if kind != "print"] == [*effects, "crash"]
            assert applied == len(effects)
            cluster.restart("c1")
