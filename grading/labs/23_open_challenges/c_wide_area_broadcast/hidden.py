"""Hidden checks for challenge 23.3."""

from __future__ import annotations

from checks import crash_for, partition_for, run_scenario, wait
from checks_c_wide_area_broadcast import BROADCAST_SYSTEM, HOMES, NODES, WIDE_AREA, Broadcasts, nodes_in
from given_c_wide_area_broadcast import DATACENTERS

from labkit import Simulation, checks
from labkit.testing import Program


@checks("23.3", "values reach nodes that were down or partitioned for 4 s", points=2)
def long_outage(program: Program) -> None:
    def play(run: Simulation) -> None:
        broadcasts = Broadcasts(run)
        rng, start = broadcasts.rng, run.now_ms
        broadcasts.lose_messages()
        partition_for(run, nodes_in(rng.choice(DATACENTERS)), start, 4_000)
        for node in rng.sample([node for node in NODES if node not in HOMES], 4):
            crash_for(run, node, start, 4_000)
        broadcasts.write(400, 200)
        wait(run, 3_600)
        broadcasts.expect_delivery()

    run_scenario(program, BROADCAST_SYSTEM, play, runs=2, link=WIDE_AREA)
