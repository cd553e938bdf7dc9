"""Hidden checks for challenge 23.5."""

from __future__ import annotations

from checks import run_scenario
from checks_e_set_reconciliation import SET_LINK, SET_SYSTEM, Replicas, random_sets

from labkit import Simulation, checks
from labkit.testing import Program


@checks("23.5", "sets are reconciled when one contains the other", points=2)
def one_sided_differences(program: Program) -> None:
    def play(run: Simulation) -> None:
        replicas = Replicas(run)
        for count in 1, 2, 30, 300:
            replicas.reconcile(*random_sets(replicas.rng, 20, count, 0))
            replicas.reconcile(*random_sets(replicas.rng, 20, 0, count))

    run_scenario(program, SET_SYSTEM, play, runs=4, link=SET_LINK)
