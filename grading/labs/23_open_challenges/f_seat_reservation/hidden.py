"""Hidden checks for challenge 23.6."""

from __future__ import annotations

from checks import FIVE_NODES, crash_for, drive, random_for, run_scenario
from checks_f_seat_reservation import INTERVAL_MS, buy, expect_sell_out, seat_system

from labkit import Link, Simulation, checks
from labkit.testing import Program


@checks("23.6", "every seat is sold once when all nodes restart again and again", points=2)
def all_nodes_restart(program: Program) -> None:
    def play(run: Simulation) -> None:
        rng = random_for(run)
        for at_ms in range(200, 3_000, 300):
            for node in FIVE_NODES:
                crash_for(run, node, at_ms + rng.uniform(0, 50), 5)
        drive(run, rng, 3_100, INTERVAL_MS, buy)
        expect_sell_out(run, rng)

    link = Link(delay_ms=(5, 15), duplication=0.3, tail=0.1, tail_ms=600)
    run_scenario(program, seat_system(), play, runs=4, link=link)
