"""Hidden checks for lab 27b: other request sequences, timings and fault schedules."""

from __future__ import annotations

from checks.b_caching.lease_driver import READERS, ROLES, run_case
from checks.b_caching.lease_model import random_operations
from checks.b_caching.look_aside import RandomCacheRequests
from checks.b_caching.read_leases import late_acknowledgement, unreachable_holder, write_near_expiry
from checks.b_caching.system import try_look_aside, try_read_leases
from given_b_database import DATABASE

from labkit import checks, model_based_test, seeded_random
from labkit.testing import Program


@checks("27.4", "the requirements hold for further random requests", points=3)
def cache_handles_more_requests(program: Program) -> None:
    model_based_test(program, RandomCacheRequests, nodes=40, longest=50)


@checks("27.5", "leases are correct with other timings", points=3)
def read_leases_with_other_timings(program: Program) -> None:
    random = seeded_random()
    for term_ms in ROLES:
        holder = random.choice(READERS)
        run_case(program, unreachable_holder, holder, random.randrange(50), term_ms=term_ms, ahead=holder)
        run_case(program, late_acknowledgement, "restart", term_ms=term_ms, ahead=DATABASE)
        for restarts in (False, True):
            run_case(
                program, write_near_expiry, random.uniform(0, 0.9), restarts, term_ms=term_ms, fast=DATABASE
            )
    run_case(program, random_operations, random.getrandbits(32), ahead=random.choice((DATABASE, *READERS)))


@checks("27.C", "both designs are correct under further fault schedules", points=2)
def caches_under_more_faults(program: Program) -> None:
    try_look_aside(program, 4)
    try_read_leases(program, 8)
