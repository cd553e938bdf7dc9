"""Hidden checks for challenge 23.7."""

from __future__ import annotations

from checks import FIVE_NODES, run_scenario
from checks_g_geo_replication import GEO_SYSTEM, OUTAGE_MS, Regions

from labkit import Simulation, checks
from labkit.testing import Program


@checks("23.7", "contended keys are linearizable under a random sequence of outages", points=2)
def outages_under_contention(program: Program) -> None:
    def play(run: Simulation) -> None:
        regions = Regions(run, keys=2, write_fraction=0.25)
        rng = regions.rng
        for _ in range(6):
            regions.work(rng.choice((300, 1_200)))
            duration_ms = rng.choice((100, 600, OUTAGE_MS))
            regions.outage(
                rng.choice(("crash", "partition")), rng.choice(FIVE_NODES), run.now_ms, duration_ms
            )
            regions.work(duration_ms)
        regions.expect_correct()

    run_scenario(program, GEO_SYSTEM, play, runs=4)
