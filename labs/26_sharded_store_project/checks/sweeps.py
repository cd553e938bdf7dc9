"""The runs in `phases`, with a late message, a restart or an outage at each moment in turn.

These sweeps combine a fault with a history of several moves or transactions. Those in the `milestone*` files
cover one move or transaction, with faults that need to know the log and the store.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from given import CONTROLLER, SHARDS, GroupId

from checks.driver import ADMIN, Driver, drive
from checks.milestone3_handover import NEW, OLD, probe, require_arrival, write_at_owner
from checks.milestone5_steps import HOP_MS, QUIET_MS, audit, complete
from checks.phases import (
    CONFLICTS,
    KEY,
    MIGRATION,
    MOVING_LOCKS,
    NEW_LEADERS,
    OTHER_KEYS,
    PARTIAL_ABORT,
    SHARD,
)
from labkit import Link
from labkit.testing import Case, Phase, Program, Sweep, SweepRun

STEADY = Link(delay_ms=(2, 2))
OUTAGE_MS = 4_000
WHEN = "after all faults had ended"
CLIENTS = "c1 c2 c3 c4"


def recover(driver: Driver) -> None:
    """End the faults, and let every group join, since the fault may have interrupted the first phase."""
    driver.repair()
    driver.finish(ADMIN, when=WHEN)
    if absent := [group for group in driver.groups if group not in driver.config.groups]:
        driver.join(*absent)


def move_again(driver: Driver, _target: GroupId) -> None:
    """Probe both groups, and require that the shard arrives, is served, and can move once more."""
    driver.wait(HOP_MS)
    probe(driver, KEY, driver.leader(NEW), driver.leader(OLD))
    recover(driver)
    require_arrival(driver, WHEN)
    driver.finish(when=WHEN)
    driver.move(SHARD, OLD if driver.config.shards[SHARD] == NEW else NEW)
    write_at_owner(driver, KEY, when=f"after the next move, {WHEN}")
    driver.call("get", KEY, when=WHEN)


def audit_before_retries(driver: Driver, _target: GroupId) -> None:
    """Require that no lock remains while some clients are still stopped, and then that their retries end."""
    keys = [KEY, *OTHER_KEYS.values()]
    driver.wait(HOP_MS)
    recover(driver)
    audit(driver, keys, WHEN)
    for client in driver.clients:
        driver.run.resume(client)
    complete(driver, when=WHEN)
    audit(driver, keys, WHEN)


def reconfigure_while_cut_off(run: SweepRun) -> None:
    """Move a shard that no transaction uses, while the target's messages to the other groups are lost."""
    driver, shard = run.driver, SHARDS - 1
    assert isinstance(driver, Driver)
    lost = driver.drop(run.case.target, [group for group in driver.groups if group != run.case.target])
    driver.move(shard, OLD if driver.config.shards[shard] == NEW else NEW)
    driver.wait(2 * QUIET_MS)
    lost.lift()


def migration_sweep(phases: Sequence[Phase], targets: Sequence[GroupId] = (OLD, NEW)) -> Sweep:
    return Sweep(phases, targets, [move_again], outage_ms=OUTAGE_MS)


def transaction_sweep(phases: Sequence[Phase]) -> Sweep:
    return Sweep(phases, list(OTHER_KEYS), [audit_before_retries], outage_ms=OUTAGE_MS)


def sweep_old_migration_messages(program: Program) -> None:
    sweep = migration_sweep(MIGRATION).late_kinds().late_after_restarts()
    drive(program, sweep, clients=CLIENTS, link=STEADY)


def sweep_migration_links(program: Program) -> None:
    sweep = migration_sweep(MIGRATION[:5], (OLD, NEW, CONTROLLER)).held_links().outages()
    drive(program, sweep, clients=CLIENTS, link=STEADY)


def sweep_new_leaders(program: Program) -> None:
    drive(program, migration_sweep(NEW_LEADERS).late_messages(), groups=(3, 1), clients=CLIENTS, link=STEADY)


def sweep_old_commit_messages(program: Program) -> None:
    drive(program, transaction_sweep(CONFLICTS).late_kinds(), groups=(1, 1, 1), clients=CLIENTS, link=STEADY)


def sweep_commit_restarts(program: Program) -> None:
    drive(
        program, transaction_sweep(CONFLICTS[:4]).restarts(), groups=(1, 1, 1), clients=CLIENTS, link=STEADY
    )


def sweep_moving_locks(program: Program) -> None:
    sweep = transaction_sweep(MOVING_LOCKS).late_messages().held_links().combinations(20)
    drive(program, sweep, groups=(1, 1, 1), clients=CLIENTS, link=STEADY)


def sweep_aborts_across_configurations(program: Program) -> None:
    sweep, last = transaction_sweep(PARTIAL_ABORT), len(PARTIAL_ABORT) - 1
    cases = [Case(reconfigure_while_cut_off, id, last, audit_before_retries, "step") for id in sweep.targets]
    drive(program, replace(sweep, cases=tuple(cases)), groups=(1, 1, 1), clients=CLIENTS, link=STEADY)
