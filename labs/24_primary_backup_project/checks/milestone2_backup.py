"""Lab 24, milestone 2: the backup can take over at any moment, and replication is cheap."""

from __future__ import annotations

from functools import partial
from itertools import product

from given import Reply, Request

from checks.driver import AUDITOR, LATE_MS, RECOVERY_MS, WRITERS, Driver, checks, run_scenario
from checks.limits import busy_figures, expect_within_limits, idle_figures, memory_figures
from checks.unchanged_writes import duplicate_of_unchanged_put, unchanged_put_across_failover
from labkit.testing import Program

on_two_servers = partial(run_scenario, milestone=2, servers=2)


def warm_up(driver: Driver) -> None:
    """Wait for an acknowledged view, and let every client learn it."""
    driver.recover()
    driver.load(1)
    driver.invoke(AUDITOR, "get", "x")
    driver.expect_progress()


def audit_before_retries(driver: Driver) -> None:
    """Read the keys while the other clients are cut off, since their retries could hide a lost write."""
    driver.calm()
    driver.mute(*WRITERS)
    driver.audit()
    driver.reach_idle(AUDITOR)


def crash_under_load(driver: Driver, role: str) -> None:
    """Crash a server at a random time, in the middle of a handler or between two."""
    warm_up(driver)
    driver.load(6)
    driver.wait(0, 90)
    victim = getattr(driver, role)
    if driver.random.chance(0.5):
        driver.crash_after_sending(victim, lambda *_: driver.random.chance(0.5))
        driver.until(lambda: not driver.run.is_up(victim), 200)
    driver.run.crash(victim)


def crash_after_reply(driver: Driver) -> None:
    """Crash the primary right after a reply, and lose what it had in flight to the backup."""
    warm_up(driver)
    driver.load(5)
    driver.wait(0, 60)
    primary, backup = driver.primary, driver.backup
    driver.crash_after_sending(primary, lambda _, to, m: driver.state.is_awaited(to, m))
    replies = driver.state.replies
    driver.reach("a server replies", lambda: driver.state.replies > replies)
    driver.run.crash(primary)  # in some designs, the backup replies
    driver.drop_link(primary, backup)
    driver.wait(20)
    audit_before_retries(driver)


def unreachable_backup(driver: Driver, outage_ms: int) -> None:
    """The backup stops receiving, while its messages and copies of earlier ones still reach the primary."""
    warm_up(driver)
    primary, backup = driver.primary, driver.backup
    copies = driver.hold(
        where=lambda a, b, _: (a, b) == (backup, primary), what=f"{backup} → {primary}", copy=True
    )
    driver.load(4, WRITERS[1:])
    driver.wait(10, 60)
    driver.drop_link(primary, backup)
    driver.invoke("c1", "append", "x")
    driver.wait(15)
    driver.invoke(AUDITOR, "get", "x")
    driver.wait(15)
    driver.replay(copies)
    driver.wait(outage_ms)
    driver.fail_over()
    driver.wait(20)
    audit_before_retries(driver)


def backup_with_gaps(driver: Driver) -> None:
    """The backup receives only some of the operations in progress, and then takes over."""
    warm_up(driver)
    driver.load(4)
    driver.wait(0, 40)
    driver.drop_some(driver.primary, driver.backup)
    driver.wait(30, 250)
    driver.fail_over()
    driver.wait(20)
    audit_before_retries(driver)


def retry_after_crash(driver: Driver, role: str) -> None:
    """Replies are lost, a server crashes, and the clients retry at the survivor."""
    warm_up(driver)
    copies = driver.hold(where=lambda _a, _b, m: isinstance(m, Request), what="requests", copy=True)
    driver.load(2)
    driver.strand("c1")
    driver.wait(0, driver.random.choice((30, 300)))
    if driver.random.chance(0.5):
        driver.replay(copies)
    driver.load(2, WRITERS[1:])
    driver.drop_link(driver.backup, driver.primary)
    driver.wait(30, 250)
    driver.run.crash(getattr(driver, role))


def put_retried_after_crash(driver: Driver, role: str) -> None:
    """A put needs a session entry too, although its result is None."""
    warm_up(driver)
    driver.strand_put("c1", "c2")
    driver.run.crash(getattr(driver, role))


def lossy_replication(driver: Driver, role: str, loss: float = 0.15) -> None:
    warm_up(driver)
    driver.degrade(loss)
    driver.load(8)
    driver.wait(200, 1_200)
    if driver.random.chance(0.4):
        driver.recover()
        driver.load(1)
    driver.run.crash(getattr(driver, role))
    driver.wait(0, 700)


def outage_then_repair(driver: Driver) -> None:
    """Lose one direction between the replicas for a while. Replication must resume without a view change."""
    warm_up(driver)
    for ends in (driver.primary, driver.backup), (driver.backup, driver.primary):
        driver.load(3)
        driver.wait(0, 30)
        driver.drop_link(*ends)
        driver.wait(50, 1_200)
        driver.recover()
    driver.fail_over()


def abandoned_operations(driver: Driver) -> None:
    """Clients give up while the replicas cannot talk, so the primary has several requests from each."""
    warm_up(driver)
    driver.load(4)
    driver.wait(0, 30)
    driver.drop_link(*driver.random.choice((driver.servers, driver.servers[::-1])))
    driver.wait(1_050, 2_300)
    driver.recover()
    driver.wait(RECOVERY_MS)
    driver.expect_replies(2)
    driver.fail_over()
    driver.recover()


def abandoned_request_overtaken(driver: Driver) -> None:
    """An abandoned request arrives while its client's next one is in progress. That one is then retried."""
    warm_up(driver)
    held = driver.hold(where=lambda a, _, m: a == "c1" and isinstance(m, Request), what="requests from c1")
    driver.invoke("c1", "append", "x")
    driver.wait(1_020)
    held.lift()
    lost = driver.drop_link(driver.primary, driver.backup)
    driver.drop(where=lambda _, b, m: b == "c1" and isinstance(m, Reply), what="replies to c1")
    driver.invoke("c1", "append", "x")
    driver.wait(30)
    driver.replay(held)
    driver.wait(20)
    lost.lift()
    driver.wait(350)


def replayed_messages(driver: Driver) -> None:
    """Deliver copies of early messages of this view after later operations."""
    copies = driver.hold(
        where=lambda *sent: driver.between_replicas(*sent) and driver.random.chance(0.7),
        what="some messages between replicas",
        copy=True,
    )
    driver.reach_settled()
    driver.load(driver.random.between(1, 3))
    driver.expect_progress()
    copies.lift()
    driver.load(3)
    driver.wait(20, driver.random.choice((60, 400)))
    driver.replay(copies)
    driver.load(driver.random.below(2))
    driver.recover()
    driver.fail_over()


def late_operation(driver: Driver, distance: int, fault: str) -> None:
    """One operation's messages reach the backup after `distance` later operations, just before a failover.

    No other message follows them, since it could repair the damage.
    """
    warm_up(driver)
    link = driver.primary, driver.backup
    late = driver.hold(where=lambda a, b, _: (a, b) == link, what=" → ".join(link), copy=fault != "delay")
    driver.invoke("c2" if fault == "delay" else "c1", driver.random.choice(("append", "put")), "x")
    if fault == "delay":
        driver.until(lambda: late.messages, LATE_MS)
    else:
        driver.expect_progress()
    driver.calm()
    is_retried = fault == "duplicate and retry"  # shows whether the session table went back
    for _ in range(distance - is_retried):
        driver.invoke("c1", "append", "x")
    driver.expect_progress()
    if is_retried:
        driver.strand("c1")
    driver.replay(late)
    driver.wait(0, 20)
    driver.fail_over()


def stale_confirmation(driver: Driver, is_repaired: bool) -> None:
    """An operation's messages are lost, and the backup's answers to an earlier one arrive again.

    Each step waits for a message, so that the schedule also fits designs that batch or confirm late.
    """
    warm_up(driver)
    primary, backup = driver.primary, driver.backup
    copies = driver.hold(
        where=lambda a, b, _: (a, b) == (backup, primary), what=f"{backup} → {primary}", copy=True
    )
    driver.invoke("c1", "append", "x")
    driver.expect_progress()
    driver.wait(100)
    lost = driver.drop_link(primary, backup)
    driver.invoke("c2", "append", "x")
    driver.wait(15)
    driver.until(lambda: lost.messages, LATE_MS)
    driver.replay(copies)
    driver.wait(15, 60)
    if is_repaired:
        driver.recover()
    driver.fail_over()
    driver.wait(20)
    audit_before_retries(driver)


def costs(driver: Driver) -> None:
    driver.recover()
    expect_within_limits(busy_figures(driver))
    expect_within_limits(idle_figures(driver))
    driver.fail_over()  # sending nothing is cheap, but does not replicate


def replicated_long_workload(driver: Driver) -> None:
    driver.recover()
    expect_within_limits(memory_figures(driver))
    driver.fail_over()


def long_workload_after_a_crash(driver: Driver, role: str) -> None:
    """The survivor must not keep a log for a server that is gone."""
    warm_up(driver)
    driver.run.crash(getattr(driver, role))
    driver.recover()
    expect_within_limits(memory_figures(driver))


@checks(
    "24.2",
    "the store survives the crash of either server",
    points=5,
    source='Alsberg and Day, "A Principle for Resilient Sharing of Distributed Resources" (1976)',
    look_at="what happens to the operations in progress when the view changes",
)
def survives_a_crash(program: Program) -> None:
    for role in "primary", "backup":
        on_two_servers(program, crash_under_load, role, runs=18)


@checks(
    "24.2",
    "a client never sees a result that the backup could lose",
    points=6,
    look_at="what the primary knows about the backup when it replies: to a write, a read or a retry",
)
def replies_only_when_replicated(program: Program) -> None:
    on_two_servers(program, crash_after_reply, runs=18)
    on_two_servers(program, unreachable_backup, 150, runs=24)
    on_two_servers(program, backup_with_gaps, runs=15)
    on_two_servers(program, unreachable_backup, 8_000, runs=1)


@checks(
    "24.2",
    "a retry after a failover is not executed again",
    points=5,
    look_at="how the surviving server recognizes a request that was executed before the crash",
)
def exactly_once_across_failover(program: Program) -> None:
    on_two_servers(program, retry_after_crash, "primary", runs=18)
    on_two_servers(program, retry_after_crash, "backup", runs=12)
    for role in "primary", "backup":
        on_two_servers(program, put_retried_after_crash, role, runs=1)
    on_two_servers(program, duplicate_of_unchanged_put, runs=1)
    on_two_servers(program, unchanged_put_across_failover, runs=2)


@checks(
    "24.2",
    "the replicas agree, although their messages are lost, duplicated and reordered",
    points=6,
    look_at="the order in which the backup executes operations, and what it does with a duplicate or a gap",
)
def unreliable_replication(program: Program) -> None:
    on_two_servers(program, outage_then_repair, runs=12)
    on_two_servers(program, abandoned_operations, runs=6, client="ImpatientClient")
    on_two_servers(program, abandoned_request_overtaken, runs=3, client="ImpatientClient")
    on_two_servers(program, replayed_messages, runs=18)
    on_two_servers(program, lossy_replication, "primary", runs=30)
    on_two_servers(program, lossy_replication, "backup", runs=6)
    for distance, fault in product((1, 2, 3), ("duplicate", "delay", "duplicate and retry")):
        on_two_servers(program, late_operation, distance, fault, runs=2)
    for is_repaired in False, True:
        on_two_servers(program, stale_confirmation, is_repaired, runs=2)


@checks(
    "24.2",
    "replication stays within the limits on latency, messages and memory",
    points=4,
    look_at="what is sent although the backup has it, which timers an operation waits for, and what is kept",
)
def replication_costs(program: Program) -> None:
    on_two_servers(program, costs, runs=1)
    on_two_servers(program, replicated_long_workload, runs=1)
    on_two_servers(program, long_workload_after_a_crash, "backup", runs=1)
    on_two_servers(program, long_workload_after_a_crash, "primary", runs=1)
