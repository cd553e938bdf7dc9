"""Hidden checks for lab 26, milestone 5: the public scenarios with other groups, roles and transactions."""

from __future__ import annotations

from functools import partial

from checks.driver import checks, drive
from checks.milestone5_basics import (
    FIVE_CLIENTS,
    FOUR_CLIENTS,
    blocked_neighbor,
    busy_bank,
    interrupted,
    lock_cycles,
    one_at_a_time,
)
from checks.milestone5_conflicts import conflict
from checks.milestone5_messages import long_outage, old_messages, one_late_message, stale_messages
from checks.milestone5_recovery import lagging_successor, new_leader_at_each_entry, restart_at_each_entry
from checks.milestone5_with_migration import everything_at_once, move_at_each_message, retry_after_moves

from labkit.testing import Program

THREE = (1, 1, 1)


@checks("26.5", "isolation and progress with other transactions and groups", points=1)
def other_transactions(program: Program) -> None:
    drive(program, one_at_a_time, groups=(1,) * 5)
    for transaction, rivals in ("write the last", "write skew"), ("get", "write two"), ("put", "get"):
        scenario = partial(interrupted, transaction=transaction, rivals=rivals, first=2)
        drive(program, scenario, groups=THREE, clients=FOUR_CLIENTS)
    drive(program, lock_cycles, groups=(1, 3, 1, 1), clients=FIVE_CLIENTS)
    drive(program, busy_bank, groups=(3, 1), clients=FIVE_CLIENTS)
    drive(program, partial(blocked_neighbor, down="g2"), groups=THREE, clients="c1 c2")


@checks("26.5", "two-phase commit with faults in other roles", points=2)
def other_commits(program: Program) -> None:
    drive(program, partial(one_late_message, client_stops=True, f="get", first=1))
    drive(program, partial(long_outage, duration_ms=21_000), clients="c1 c2 c3")
    drive(program, partial(stale_messages, earlier="c1"), groups=THREE, clients=FOUR_CLIENTS)
    drive(program, partial(conflict, first=1, most=6), groups=(1,) * 4, clients="c1 c2 c3")
    drive(program, partial(restart_at_each_entry, from_snapshot=True, only="g2"), clients="c1 c2 c3")
    drive(program, partial(lagging_successor, group="g1"), groups=(3, 1, 1), clients=FOUR_CLIENTS)
    drive(program, partial(old_messages, age_ms=1_000), groups=THREE)
    drive(program, partial(new_leader_at_each_entry, groups=("g1",), fault="late crash"), groups=(3, 1, 1))


@checks("26.5", "transactions with other moves and random faults", points=2)
def other_moving_transactions(program: Program) -> None:
    drive(program, partial(retry_after_moves, first=0), groups=THREE, clients="c1 c2")
    for moved, to, f in (0, "g2", "append"), (1, "g1", "append"), (1, "g3", "get"):
        drive(program, partial(move_at_each_message, moved=moved, to=to, f=f), groups=THREE, clients="c1 c2")
    drive(program, partial(everything_at_once, rounds=8), groups=(1,) * 4, clients=FOUR_CLIENTS, runs=3)
    drive(program, partial(everything_at_once, rounds=8, moves=False), groups=(3, 3), clients=FOUR_CLIENTS)
