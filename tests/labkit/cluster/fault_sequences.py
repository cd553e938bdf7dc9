"""Inject a seeded sequence of faults into a simulation and a cluster, and compare the probes delivered.

To run many: ``python -m tests.labkit.cluster.fault_sequences LAUNCHER FIRST_SEED COUNT``.
"""

import asyncio
import random
import sys
from contextlib import suppress

from labkit import Cluster, Simulation, System
from labkit.nodes.handles.program import LocalProgram
from tests.testkit import probes

SYSTEM = System.of(3, "Prober", client="Trigger", workload={"c1": []})
NODES = SYSTEM.node_ids
KINDS = ("crash", "restart", "restart", "pause", "pause", "resume", "cut", "partition", "heal")
REPAIRS = [("heal",), *((repair, node) for repair in ("resume", "restart") for node in NODES)]


def random_faults(seed, count=16):
    """Return faults in any order, including those that have no effect, such as resuming a running node."""
    chance, faults = random.Random(seed), []
    for kind in chance.choices(KINDS, k=count):
        one, two, three = chance.sample(NODES, 3)
        arguments = {
            "cut": (one, two),
            "partition": chance.choice([((one,), (two,)), ((one,), (two, three))]),
            "heal": chance.choice([(), (one,)]),
        }
        faults.append((kind, *arguments.get(kind, (one,))))
    return faults


def delivered(run):
    events = run.trace.of_kind("deliver")
    return sorted((e.data.number, e.peer, e.node) for e in events if type(e.data).__name__ == "Probe")


def compare(faults, launcher):
    """After each fault, let every running node probe its peers. Return the probes that were delivered."""
    simulation = Simulation(LocalProgram(vars(probes)), SYSTEM)
    simulation.run(1)  # this starts the nodes
    with Cluster(probes.Prober, SYSTEM, launcher=launcher) as cluster:
        for number, (kind, *arguments) in enumerate([*faults, *REPAIRS]):
            for run in (simulation, cluster):
                getattr(run, kind)(*arguments)
                running = tuple(node for node in NODES if run.is_up(node) and not run.is_paused(node))
                run.invoke("c1", "probe", number, running)
            simulation.run(simulation.now_ms + 1000)
            expected = delivered(simulation)

            def has_settled(number=number, expected=expected):
                is_sent = sum(op.outcome == "ok" for op in cluster.history) > number
                return is_sent and set(expected) <= set(delivered(cluster))

            with suppress(TimeoutError):
                asyncio.run(cluster.until(has_settled, 60))
            differences = set(delivered(cluster)) ^ set(expected)
            assert (cluster.violation, simulation.violation) == (None, None)
            assert delivered(cluster) == expected, f"step {number} of {faults}: {differences}"
            assert has_settled()
        return expected


if __name__ == "__main__":
    launcher, first, count = sys.argv[1], *map(int, sys.argv[2:])
    for seed in range(first, first + count):
        print(f"seed {seed}: {len(compare(random_faults(seed), launcher))} probes agree", flush=True)
