"""Hidden checks for challenge 23.1."""

from __future__ import annotations

from functools import partial

from checks import run_scenario
from checks_a_leader_election import ORDERS, RANDOM_DELAYS, election, ring_system

from labkit import checks
from labkit.testing import Program


@checks("23.1", "rings of other sizes agree on a leader", points=2)
def rings_of_other_sizes(program: Program) -> None:
    for size, order in zip((4, 7, 13), ORDERS, strict=True):
        run_scenario(program, ring_system(size), partial(election, order=order), 16, RANDOM_DELAYS)
