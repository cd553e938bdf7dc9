"""Milestone 3: the handover of a shard survives slow commits, old messages, restarts and failovers."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from given import CONTROLLER, GroupId

from checks.delayed_messages import same_move_again
from checks.driver import ADMIN, Driver, checks, drive
from checks.lost_entries import WHEN, lead_again, strand_leader
from checks.milestone3_handover import (
    CLIENTS,
    COMMIT_MS,
    NEW,
    OLD,
    SNAPSHOT_WAIT_MS,
    Archive,
    Handover,
    no_transfers,
    probe,
    read_at_owners,
    require_arrival,
    write_at_owner,
)
from checks.milestone3_lagging import backlog
from checks.milestone3_membership import bare_majorities
from checks.milestone3_sweep_steps import (
    HEAD_START_MS,
    commit_slowly,
    crash_leader,
    depose_leader,
    drive_sweeps,
    early_return,
    new_owner_leaves,
    next_configuration,
    replay,
    restart_from_snapshot,
    restart_group,
    restore_and_lead,
    step_sweep,
)
from checks.slow_commits import Call, sweep_slow_commits, sweep_timeouts
from checks.sweeps import sweep_new_leaders, sweep_old_migration_messages
from checks.unchanged_writes import WRITES, unchanged_at_old_owner
from labkit.testing import Program

LONG_UPTIME_MS = 20_000


def tour_with_duplicates(driver: Driver, route: Sequence[GroupId]) -> None:
    """A shard tours three groups. All old messages arrive again while it is in transit, and once it is there.

    By then its owner has restarted or has a new leader, so only replicated state can tell that they are old.
    """
    archive = Archive(driver)
    driver.join(*driver.groups)
    shard, when = driver.shards_of("g1")[0], "after duplicates of old messages arrived"
    key = f"x{shard}"
    for group in route:
        driver.call("append", key, when=when)
        with no_transfers(driver):
            driver.move(shard, group)
            driver.wait(HEAD_START_MS)
        archive.replay()
        with no_transfers(driver):
            driver.wait(COMMIT_MS)
            probe(driver, key, driver.leader(group))
        driver.finish(when=when)
        write_at_owner(driver, key, when=when)
        driver.wait(SNAPSHOT_WAIT_MS)
        if len(driver.members(group)) > 1:
            driver.crash(driver.leader(group))
        else:
            driver.reboot(group)
        driver.call("append", key, when=when)
        archive.replay()
        driver.wait(COMMIT_MS)
        driver.call("get", key, when=when)
        driver.repair()


def slow_migration(driver: Driver, *, group: GroupId, route: Sequence[GroupId] = ()) -> None:
    """Commands reach both owners during a slow commit of `group`, at each of its steps and timeouts.

    `route` has further owners, which are assigned at once. Then entries of several moves share the log.
    """
    handover = Handover(driver)

    def start() -> None:
        handover.start()
        for owner in route:
            driver.invoke(ADMIN, "move", handover.shard, owner)

    def commands() -> list[Call]:
        owners = driver.leader(OLD), driver.leader(NEW)
        return [(f"append@{leader}", handover.key, None) for leader in (*owners, *owners[::-1])]

    sweep_slow_commits(driver, group, start, commands, handover.complete_and_return)
    if group != CONTROLLER and not route:
        sweep_timeouts(driver, group, handover.start, handover.complete_and_return)


def restart_after_long_uptime(driver: Driver) -> None:
    """A counter that restarts from zero must not make a server's new messages look like old ones."""
    driver.join("g1")
    driver.call("append", "x0")
    for restarted, f in (driver.groups, "join"), ([CONTROLLER], "leave"):
        driver.settle()
        driver.wait(LONG_UPTIME_MS)
        driver.reboot(*restarted)
        driver.admin(f, None, ("g2" if f == "join" else "g1",))
        require_arrival(driver, f"after {' and '.join(restarted)} restarted, and then a {f.title()}")
    read_at_owners(driver)


@checks(
    "26.3",
    "only one group serves a shard at each step of a migration",
    points=2,
    look_at="whether apply() itself checks that the shard has arrived, and has not been given up since",
)
def one_owner_at_a_time(program: Program) -> None:
    drive_sweeps(program, commit_slowly, 3)
    for fault in next_configuration, early_return:
        drive_sweeps(program, fault, 1)
    drive(program, partial(step_sweep, group=NEW, fault=new_owner_leaves), groups=(1, 1, 1), clients=CLIENTS)
    for group, sizes in (OLD, (3, 1)), (NEW, (1, 3)):
        drive(program, partial(slow_migration, group=group), groups=sizes, clients=CLIENTS)
    drive(program, partial(slow_migration, group=CONTROLLER), controller=3, clients=CLIENTS)
    for group, sizes in (OLD, (3, 1)), (NEW, (1, 3)):
        drive(program, partial(slow_migration, group=group, route=(OLD, NEW)), groups=sizes, clients=CLIENTS)
    for call in WRITES:
        drive(program, partial(unchanged_at_old_owner, call=call))


@checks(
    "26.3",
    "duplicates of old messages are harmless, even after a shard has come back",
    points=2,
    look_at="whether each message names its configuration, and whether apply() compares that with the state",
)
def stale_migration_messages(program: Program) -> None:
    drive_sweeps(program, replay, 1)
    drive(program, partial(step_sweep, group=NEW, fault=replay, by_leave=True), clients=CLIENTS)
    route = "g2", "g3", "g2", "g1", "g3", "g1", "g2"
    drive(program, partial(tour_with_duplicates, route=route), groups=(1, 3, 1), clients=CLIENTS)
    sweep_old_migration_messages(program)
    drive(program, same_move_again)


@checks(
    "26.3",
    "a migration survives a restart or a snapshot at any step",
    points=2,
    look_at="whether the snapshot has the state of unfinished moves, and what resumes them after restore()",
)
def restarts_during_migration(program: Program) -> None:
    for fault in restart_from_snapshot, restart_group:
        drive_sweeps(program, fault, 1)
    drive_sweeps(program, restart_from_snapshot, 1, partial(step_sweep, by_leave=True))
    drive_sweeps(program, partial(restart_from_snapshot, may_send=True), 1, partial(step_sweep, lags=True))
    drive(program, partial(step_sweep, group=CONTROLLER, fault=restart_from_snapshot), clients=CLIENTS)
    drive(program, restart_after_long_uptime)
    drive_sweeps(program, restore_and_lead, 3)
    drive(program, partial(backlog, route=("g2", "g3"), retired="g3", restart=True), groups=(1, 1, 1))


def lost_migration_entries(driver: Driver, group: GroupId) -> None:
    """The other group's first messages about a move reach a leader that cannot commit them."""
    handover = Handover(driver)
    with no_transfers(driver):
        handover.start()
        driver.wait(2 * HEAD_START_MS)
    strand_leader(driver, group)
    with no_transfers(driver):
        lead_again(driver, group)
    handover.complete_and_return(WHEN)


@checks(
    "26.3",
    "a migration survives a change of leader at any step",
    points=2,
    look_at="what a leader sends before a commit, what only the leader knows, and which replicas it asks",
)
def failover_during_migration(program: Program) -> None:
    drive(program, bare_majorities, groups=(3, 3), controller=3)
    for fault in depose_leader, crash_leader:
        drive_sweeps(program, fault, 3)
    drive(program, partial(step_sweep, group=CONTROLLER, fault=crash_leader), controller=3, clients=CLIENTS)
    for group, sizes in (OLD, (3, 1)), (NEW, (1, 3)):
        drive(program, partial(lost_migration_entries, group=group), groups=sizes, clients=CLIENTS)
    sweep_new_leaders(program)
