"""Milestone 5: two-phase commit across restarts, snapshots and leader changes."""

from __future__ import annotations

from functools import partial
from itertools import product

from given import GroupId

from checks.deposed_leaders import LEASE_SCHEDULES, Schedule
from checks.driver import Driver, checks, drive
from checks.limits import PROGRESS_MS
from checks.lost_entries import WHEN, lead_again, strand_leader
from checks.milestone5_messages import old_read
from checks.milestone5_roles import links_take_turns, whole_balance
from checks.milestone5_steps import (
    HOP_MS,
    QUIET_MS,
    RIVALS,
    SNAPSHOT_TAKEN_MS,
    append_to_each,
    audit,
    complete,
    each,
    keys_of,
    record,
    replay,
    replay_and_audit,
    restart_from_snapshots,
    run_entries,
    separate,
    start,
    stopped,
    sweep_entries,
    sweep_messages,
    transact,
)
from checks.slow_commits import TIMEOUT_MS
from checks.sweeps import sweep_commit_restarts
from checks.unchanged_writes import UNCHANGING_TRANSACTIONS, unchanged_at_deposed_leader
from labkit import NodeId
from labkit.testing import Program, Rule


def await_successor(driver: Driver, group: GroupId, leader: NodeId) -> None:
    driver.reach("a group changes its leader", lambda: driver.leader(group) != leader)


def restart_at_each_entry(
    driver: Driver, *, from_snapshot: bool, only: GroupId | None = None, rivals_transact: bool = False
) -> None:
    """All groups, or `only` one, restart after each log entry of a transaction whose client has stopped."""
    keys = start(driver, settle=True)
    groups, steps = [only] if only else driver.groups, each("append", keys)
    when = "after a restart during a transaction whose client has stopped"
    for _ in sweep_entries(driver, partial(transact, driver, "c1", steps)):
        with stopped(driver):
            separate(driver)
            driver.wait(SNAPSHOT_TAKEN_MS if from_snapshot else 0)
            driver.reboot(*groups)
            if rivals_transact:
                for client in driver.clients[1:]:
                    transact(driver, client, each("append", keys_of(driver, f"{client}-", 1)))
                driver.wait(2 * HOP_MS)
            else:
                append_to_each(driver, keys)
            driver.repair()
            complete(driver, *driver.clients[1:], when=when)
            audit(driver, keys, when)
        complete(driver, when="when its client retried it after a restart")
    copies = record(driver, "c1", steps)
    audit(driver, keys)
    restart_from_snapshots(driver, *groups)
    driver.wait(2 * HOP_MS)
    replay_and_audit(
        driver, copies, keys, "after a restart, when a finished transaction's message arrived again"
    )
    driver.read_back()


def duplicates_after_restart(driver: Driver) -> None:
    """A link fails at each step of a transaction, and rivals write its keys if they can.

    Then all groups restart from snapshots, and the transaction's messages so far arrive again.
    """
    keys = start(driver)
    copies: list[Rule] = []

    def begin() -> None:
        copies[:] = [driver.hold(driver.groups, driver.groups, copy=True)]
        transact(driver, "c1", each("append", keys))

    when = "after a restart, when the messages of an unfinished transaction arrived again"
    for _ in sweep_messages(driver, begin, stops="link"):
        driver.wait(2 * HOP_MS)
        copies[0].lift()
        append_to_each(driver, keys)
        restart_from_snapshots(driver)
        replay(driver, copies)
        driver.repair()
        complete(driver, when=when)
        audit(driver, keys, when)


def lagging_successor(driver: Driver, *, group: GroupId) -> None:
    """A backup misses the end of one transaction and the start of the next, gets a snapshot, and leads."""
    keys, later = start(driver), keys_of(driver, "y", 1)
    replicas = driver.members(group)
    when = "after a replica that had restored a snapshot became the leader"
    for k in sweep_entries(driver, partial(transact, driver, "c1", each("append", keys))):
        leader = driver.leader(group)
        successor = replicas[(replicas.index(leader) + 1) % len(replicas)]
        driver.partition(successor)
        complete(driver)
        driver.wait(2 * HOP_MS)
        transact(driver, "c1", each("append", later))
        run_entries(driver, k)
        with stopped(driver):
            cut = separate(driver)
            driver.wait(SNAPSHOT_TAKEN_MS)
            driver.run.heal()
            driver.wait(QUIET_MS)
            driver.crash(leader)
            await_successor(driver, group, leader)
            append_to_each(driver, later)
            driver.wait(QUIET_MS)
            cut.lift()
            complete(driver, *RIVALS[: len(keys)], when=when)
            audit(driver, keys + later, when)
        driver.repair()
        complete(driver, when=when)


@checks(
    "26.5",
    "locks, votes and decisions survive restarts and snapshots",
    points=2,
    source="26.5.2 and 26.5.4",
    look_at="whether snapshot() and restore() cover all state of two-phase commit, and what resumes it",
)
def commit_recovery(program: Program) -> None:
    drive(
        program, partial(restart_at_each_entry, from_snapshot=True), groups=(1, 1, 1), clients="c1 c2 c3 c4"
    )
    for only in "g1", "g2":
        drive(program, partial(restart_at_each_entry, from_snapshot=False, only=only), clients="c1 c2 c3")
    scenario = partial(restart_at_each_entry, from_snapshot=True, rivals_transact=True)
    drive(program, scenario, clients="c1 c2 c3 c4")
    for group, sizes in ("g1", (3, 1)), ("g2", (1, 3)):
        drive(program, partial(lagging_successor, group=group), groups=sizes, clients="c1 c2 c3")
    drive(program, duplicates_after_restart, clients="c1 c2 c3")
    drive(program, partial(old_read, restart=True))
    sweep_commit_restarts(program)
    drive(program, partial(whole_balance, is_covered=True, restart=True))
    drive(program, partial(links_take_turns, rival="after a restart"), groups=(1, 1, 1), clients="c1 c2")


def new_leader_at_each_entry(driver: Driver, *, groups: tuple[GroupId, ...], fault: str) -> None:
    """After each log entry of a transaction whose client has stopped, these groups lose their leaders.

    - "crash": the leaders crash before their backups know that the entry is committed.
    - "late crash": the transaction is stuck until the backups have applied the entry. Then they crash.
    - "depose": they still hear from the other groups, but cannot commit what they tell them.
    - "deafen": they can send to the other groups, but hear nothing, so any timeout of theirs expires.
    """
    keys = start(driver, settle=True)
    when = f"after {' and '.join(groups)} changed leaders during a transaction"

    def begin() -> None:
        driver.invoke("c1", f"txn@{driver.leader('g1')}", None, each("append", keys))
        driver.wait(0.5)

    for _ in sweep_entries(driver, begin, first=0 if fault == "depose" else 1):
        old = {driver.leader(group): group for group in groups}
        with stopped(driver):
            if fault == "late crash":
                cut = separate(driver)
                driver.wait(QUIET_MS)
                cut.lift()
            for leader, group in old.items():
                if fault.endswith("crash"):
                    driver.crash(leader)
                else:
                    driver.partition(leader, group)
                if fault == "deafen":
                    driver.drop(to=leader)
            for leader, group in old.items():
                await_successor(driver, group, leader)
            audit(driver, keys, f"{when} whose client has stopped")
            driver.wait(PROGRESS_MS if fault == "deafen" else 0)
        complete(driver, when=when)
        driver.repair()
    driver.read_back()


def read_at_deposed_leader(driver: Driver) -> None:
    """A deposed leader gets transactions that only read, after its successor has committed a write."""
    x, y = start(driver)[:2]
    for keys in (x,), (x, y), (y, x):
        audit(driver, (x, y))
        driver.wait(QUIET_MS)
        old = driver.depose("g1")
        driver.wait(HOP_MS)
        driver.call(f"append@{driver.leader('g1')}", x, client="c2")
        driver.invoke("c1", f"txn@{old}" if keys[0] == x else "txn", None, each("get", keys))
        complete(driver, when="while a deposed leader was reachable")
        driver.repair()


def transaction_under_lease(driver: Driver, *, schedule: Schedule, size: int) -> None:
    """The read is a transaction in `size` groups, of which g1 changes its leader."""
    keys = start(driver)[:size]
    schedule(driver, "g1", ("append", keys[0], None), ("txn", None, each("get", keys)))
    audit(driver, keys)


def messages_await_successor(driver: Driver, *, group: GroupId) -> None:
    """After each log entry of a transaction, a leader crashes and its uncommitted entries are lost.

    The messages for its group are delayed, and are the first thing that its successor gets.
    """
    keys = start(driver)
    when = f"after {group} changed leaders during a transaction, and its successor got delayed messages"

    def begin() -> None:
        driver.invoke("c1", f"txn@{driver.leader('g1')}", None, each("append", keys))
        driver.wait(0.5)

    for _ in sweep_entries(driver, begin):
        leader = driver.leader(group)
        with stopped(driver):
            delayed = driver.hold([other for other in driver.groups if other != group], group)
            driver.partition(leader, group)
            driver.crash(leader)
            await_successor(driver, group, leader)
            driver.wait(HOP_MS)
            delayed.release()
            audit(driver, keys, when)
        complete(driver, when=when)
        driver.repair()
    driver.read_back()


def former_leader_resumes(driver: Driver, *, group: GroupId, after_ms: int = QUIET_MS) -> None:
    """A leader is paused and replaced. It resumes at each step of a transaction that it knows nothing of.

    It still believes that it leads, and gets the messages that the other groups have sent to it. The step
    has been stuck for `after_ms` by then.
    """
    keys = start(driver)
    paused: list[NodeId] = []

    def begin() -> None:
        paused.append(driver.leader(group))
        driver.run.pause(paused[-1])
        driver.partition(paused[-1], group)
        await_successor(driver, group, paused[-1])
        driver.wait(HOP_MS)
        driver.invoke("c1", f"txn@{driver.leader('g1')}", None, each("append", keys))

    for _ in sweep_messages(driver, begin, stops="repeats"):
        driver.wait(after_ms)
        driver.run.resume(paused.pop())
        driver.wait(QUIET_MS)
        driver.repair()
        when = f"after a former leader of {group} resumed during a transaction"
        complete(driver, when=when)
        audit(driver, keys, when)


def lost_commit_entries(driver: Driver, *, group: GroupId) -> None:
    """Each message of a transaction in turn reaches a leader that cannot commit it."""
    keys = start(driver)
    for cut in sweep_messages(driver, partial(transact, driver, "c1", each("append", keys)), stops="link"):
        cut.lift()
        strand_leader(driver, group)
        separate(driver)
        lead_again(driver, group)
        driver.repair()
        complete(driver, when=WHEN)
        audit(driver, keys, WHEN)


@checks(
    "26.5",
    "a new leader finishes the transactions of the old one",
    points=2,
    source="26.5.1, 26.5.2 and 26.5.4",
    look_at="whether each vote and decision is committed before it is sent, and who sends it again, to whom",
)
def commit_failover(program: Program) -> None:
    for fault in "crash", "late crash":
        drive(program, partial(new_leader_at_each_entry, groups=("g1", "g2"), fault=fault), groups=(3, 3))
    for fault in "depose", "deafen":
        for group, sizes in ("g1", (3, 1)), ("g2", (1, 3)):
            drive(program, partial(new_leader_at_each_entry, groups=(group,), fault=fault), groups=sizes)
    drive(program, read_at_deposed_leader, groups=(3, 1), clients="c1 c2")
    for scenario in messages_await_successor, former_leader_resumes:
        for group, sizes in ("g1", (3, 1)), ("g2", (1, 3)):
            drive(program, partial(scenario, group=group), groups=sizes)
    for schedule, size in product(LEASE_SCHEDULES, (1, 2)):
        reading = partial(transaction_under_lease, schedule=schedule, size=size)
        drive(program, reading, groups=(3, 1), clients="c1 c2 c3")
    for group, sizes in ("g1", (3, 1)), ("g2", (1, 3)):
        drive(program, partial(lost_commit_entries, group=group), groups=sizes)
    for call in UNCHANGING_TRANSACTIONS:
        drive(program, partial(unchanged_at_deposed_leader, call=call), groups=(3,))
    for group, sizes in ("g1", (3, 1)), ("g2", (1, 3)):
        drive(program, partial(former_leader_resumes, group=group, after_ms=TIMEOUT_MS), groups=sizes)
