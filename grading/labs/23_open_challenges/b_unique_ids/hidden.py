"""Hidden checks for challenge 23.2."""

from __future__ import annotations

from checks import FIVE_NODES, connect_clients, crash_for, drive, random_for, run_scenario, system_of
from checks_b_unique_ids import ID_LINK, MAX_SKEW_MS, expect_valid_ids, generate, jump_clock

from labkit import Simulation, checks
from labkit.testing import Program


@checks("23.2", "IDs are valid under frequent clock jumps and crashes", points=2)
def frequent_clock_jumps(program: Program) -> None:
    def play(run: Simulation) -> None:
        rng = random_for(run)
        connect_clients(run)
        for at_ms in range(0, 2_500, 50):
            jump_clock(run, rng.choice(FIVE_NODES), at_ms, rng.uniform(0, MAX_SKEW_MS))
        for at_ms in range(500, 2_500, 250):
            crash_for(run, rng.choice(FIVE_NODES), at_ms, rng.uniform(1, 200))
        drive(run, rng, 3_000, 50, generate)
        expect_valid_ids(run)

    system = system_of(FIVE_NODES, "IdNode", "RetryingClient", FIVE_NODES * 2)
    run_scenario(program, system, play, runs=4, link=ID_LINK)
