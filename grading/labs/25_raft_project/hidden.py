"""Hidden checks for lab 25: the public scenarios with other cluster sizes, logs and networks."""

from __future__ import annotations

from functools import partial

from checks.driver import checks, drive, three_or_saved_one
from checks.faults import random_faults
from checks.milestone1_election import changing_majorities, deaf_old_leader
from checks.milestone1_votes import late_votes
from checks.milestone2_replication import FAST, WRITES, failing_leaders, log_repair, shrinking_majority
from checks.milestone2_safety import figure_8, longer_but_older
from checks.milestone3_persistence import crash_each_leader, restart_everything
from checks.milestone4_service import OPERATIONS, duplicate_in_the_log, lost_reply, read_at_deposed_leader
from checks.milestone5_snapshots import lagging_follower
from checks.milestone5_survival import faults_with_snapshots, retry_after_snapshot

from labkit import seeded_random
from labkit.testing import Program


@checks("25.1", "elections in other clusters and under other faults", points=2)
def other_elections(program: Program) -> None:
    drive(program, 1, changing_majorities, servers=(5,))
    drive(program, 1, late_votes, servers=(4, 7))
    drive(program, 1, deaf_old_leader, servers=(7,))
    drive(program, 1, partial(random_faults, rounds=8, restarts=False), servers=(4, 7), runs=4)


@checks("25.2", "replication in other clusters and with other logs", points=3)
def other_logs(program: Program) -> None:
    random = seeded_random()
    for scenario in shrinking_majority, failing_leaders, longer_but_older:
        drive(program, 2, scenario, servers=(random.choice((4, 5, 7)),), clients="c1 o1")
    shared, conflicting, missing = (random.randint(1, 60) for _ in range(3))
    repair = partial(log_repair, shared=shared, conflicting=conflicting, missing=missing)
    drive(program, 2, repair, servers=(5,), clients="c1 o1", link=FAST)
    drive(program, 2, partial(figure_8, entries=random.randint(2, 40)), servers=(5,), clients="c1 o1")
    faults = partial(random_faults, rounds=8, restarts=False, operations=WRITES)
    drive(program, 2, faults, servers=(4, 7), clients="c1 c2 o1", runs=4)


@checks("25.3", "restarts in other clusters and under other faults", points=3)
def other_restarts(program: Program) -> None:
    for scenario in restart_everything, crash_each_leader:
        drive(program, 3, scenario, servers=(4, 7), clients="c1 o1")
    faults = partial(random_faults, rounds=8, restarts=True, operations=WRITES)
    drive(program, 3, faults, servers=(4, 7), clients="c1 c2 o1", runs=4)


@checks("25.4", "the service in other clusters and under other faults", points=3)
def other_histories(program: Program) -> None:
    drive(program, 4, partial(lost_reply, then="failover"), servers=(5,), clients="c1 c2")
    drive(program, 4, duplicate_in_the_log, servers=(4, 5))
    drive(program, 4, read_at_deposed_leader, servers=(4, 7), clients="c1 p1 p2 p3")
    faults = partial(random_faults, rounds=8, restarts=True, operations=OPERATIONS)
    drive(program, 4, faults, servers=(three_or_saved_one(), 4), clients="c1 c2 c3 p1", runs=4)


@checks("25.5", "snapshots in other clusters and under other faults", points=3)
def other_snapshots(program: Program) -> None:
    for then in "nothing", "restart, election":
        drive(program, 5, partial(lagging_follower, divergent=True, then=then), servers=(5,), clients="c1 o1")
    drive(
        program,
        5,
        partial(retry_after_snapshot, installed=True, restarted=False),
        servers=(5,),
        clients="c1 c2",
    )
    drive(program, 5, faults_with_snapshots, servers=(4, 7), clients="c1 c2 c3 o1", runs=4)
