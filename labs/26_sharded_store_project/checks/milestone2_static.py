"""Milestone 2: a linearizable store whose shards stay where configuration 1 puts them."""

from __future__ import annotations

from functools import partial
from typing import Any

from given import CONTROLLER, SHARDS, GroupId

from checks.deposed_leaders import LEASE_SCHEDULES, Schedule
from checks.driver import ADMIN, Driver, checks, drive
from checks.faults import expect_fast, expect_idle, queue_operations, random_faults
from checks.limits import ATTRIBUTE_GROWTH_BYTES, IDLE_MS, PROGRESS_MS, STORAGE_GROWTH_BYTES, text_of
from checks.lost_entries import retry_lost_command
from checks.milestone1_controller import DUPLICATING, SESSIONS
from checks.retries import EVENTS, SNAPSHOT_DUE_MS, Call, old_requests, retry_after
from checks.slow_commits import await_step, commit_behind
from checks.unchanged_writes import (
    EMPTY_APPEND,
    PUT,
    WRITES,
    duplicate_of_unchanged,
    retry_of_unchanged,
    unchanged_at_deposed_leader,
)
from labkit import NodeId, expect
from labkit.testing import Program


def one_key(driver: Driver) -> None:
    """One client writes a key, and reads it at its owner and at the other group."""
    driver.join("g1", "g2")
    key = driver.key_of("g1")
    for f in "get", "put", "append", "get", "get@g2a":
        driver.call(f, key)


def all_shards(driver: Driver) -> None:
    """Clients start before configuration 1. The last group never joins."""
    driver.invoke("c1", "append", "x0")
    driver.invoke("c2", "put@g1a", "x9")
    driver.wait(150)
    driver.join(*driver.groups[:-1])
    driver.finish()
    for shard in range(SHARDS):
        for f in "get", "append":
            driver.invoke("c1", f, f"y{shard}")
        driver.invoke("c2", "append", f"y{SHARDS - 1 - shard}")
    driver.invoke("c2", "put", "empty", "")
    driver.finish()
    for owner in driver.config.groups:
        for group in driver.groups:
            for f in "get", "append":
                driver.call(f"{f}@{driver.leader(group)}", driver.key_of(owner, "y"))
    driver.read_back()


@checks("26.2", "each group serves its own shards, and no others", points=3, source="26.2.1 to 26.2.3")
def static_shards(program: Program) -> None:
    drive(program, all_shards, groups=(1, 3, 1), clients="c1 c2")
    drive(program, one_key)


def lost_write_replies(driver: Driver, *, event: str) -> None:
    """Another client writes the key before the retry, so that a second execution would show."""
    driver.join("g1")
    driver.call("append", "x1")
    for f in "append", "put":
        retry_after(driver, "g1", event, (f, "x1", None), lambda: driver.call("append", "x1", client="c2"))
        driver.call("get", "x1")


def late_writes(driver: Driver) -> None:
    """c1's commands alternate between groups and shards, so each sees gaps in the sequence numbers."""
    driver.join("g1", "g2")
    key, neighbor = (f"x{shard}" for shard in driver.shards_of("g1")[:2])
    calls: list[Call] = [("put", key, None), ("append", driver.key_of("g2"), None), ("get", key, None)]
    calls += [("append", neighbor, None), ("append", key, None), ("append", key, None)]
    old_requests(driver, "g1", calls, lambda: driver.call("append", key, client="c2"))
    driver.read_back()


def concurrent_operations(driver: Driver) -> None:
    driver.join(*driver.groups)
    queue_operations(driver, ("x0", "x9"), each=6)
    driver.finish()
    driver.read_back()


@checks("26.2", "a retried command takes effect once", points=3, source="26.2.1", look_at=SESSIONS)
def store_exactly_once(program: Program) -> None:
    drive(program, concurrent_operations, clients="c1 c2 c3", link=DUPLICATING)
    drive(program, late_writes, clients="c1 c2")
    for event in EVENTS:
        drive(program, partial(lost_write_replies, event=event), groups=(3,), clients="c1 c2")
    drive(program, partial(duplicate_of_unchanged, call=PUT), groups=(1,))
    drive(program, partial(retry_of_unchanged, call=EMPTY_APPEND), groups=(1,))


def deposed_server(driver: Driver) -> None:
    """The old leader has missed a put, and gets a read and a write."""
    driver.join("g1")
    for client in driver.clients:
        driver.call("append", "x1", client=client)
    old = driver.depose("g1")
    driver.call(f"put@{driver.leader('g1')}", "x1")
    driver.invoke("c2", f"get@{old}", "x1")
    driver.invoke("c3", f"put@{old}", "y1")
    driver.finish(when="although a majority of its group was connected")
    driver.repair()
    driver.wait(150)
    driver.read_back()


def get_under_lease(driver: Driver, *, schedule: Schedule) -> None:
    driver.join("g1")
    schedule(driver, "g1", ("append", "x1", None), ("get", "x1", None))
    driver.read_back()


@checks(
    "26.2",
    "a deposed leader completes no operation",
    points=1,
    source="26.2.1",
    look_at="answers that bypass the log: neither is_leader nor a lease proves that a replica is up to date",
)
def stale_server(program: Program) -> None:
    drive(program, deposed_server, groups=(3,), clients="c1 c2 c3")
    for schedule in LEASE_SCHEDULES:
        drive(program, partial(get_under_lease, schedule=schedule), groups=(3,), clients="c1 c2 c3")


def late_configuration(driver: Driver, *, obstacle: str) -> None:
    """The groups are down during the Join, and then their first attempts to learn of it fail."""
    driver.crash(*driver.groups)
    if obstacle == "deposed":
        driver.depose(CONTROLLER)
    else:
        driver.crash(obstacle)
    driver.admin("join", None, tuple(driver.groups), when="while the shard groups were down")
    lost = driver.drop(CONTROLLER, driver.groups)
    driver.restart(*driver.groups)
    driver.wait(250)
    driver.crash("g1a")
    lost.lift()
    for group in driver.groups:
        driver.call("append", driver.key_of(group), when="although every group had a connected majority")


def dead_groups(driver: Driver) -> None:
    """Each group in turn is the only one that runs, while c2 waits for another one."""
    driver.join(*driver.groups)
    for group in driver.groups:
        driver.call("append", driver.key_of(group))
    driver.settle()
    for group in driver.groups:
        others = [other for other in driver.groups if other != group]
        driver.crash(CONTROLLER, *others)
        driver.invoke("c2", f"append@{group}a", driver.key_of(others[0]))
        when = f"although {group} was available, and needs neither the controller nor another group"
        driver.call("append", driver.key_of(group), within_ms=PROGRESS_MS, when=when)
        driver.wait(SNAPSHOT_DUE_MS)
        driver.reboot(group)
        for shard in driver.shards_of(group):
            driver.call("append", f"x{shard}", within_ms=PROGRESS_MS, when=f"after a restart, {when}")
        driver.repair()
        driver.finish()
    driver.read_back()


@checks(
    "26.2",
    "a failure affects only the shards of its own group",
    points=2,
    source="26.2.3 and 26.2.4",
    look_at="whether every leader asks every controller replica, and whether the configuration is replicated",
)
def independent_groups(program: Program) -> None:
    for obstacle in "ctla", "deposed":
        drive(program, partial(late_configuration, obstacle=obstacle), groups=(3, 1), controller=3)
    drive(program, dead_groups, clients="c1 c2")


def latency_and_idle_cost(driver: Driver) -> None:
    driver.join(*driver.groups)
    driver.call("put", "x1")
    driver.settle()
    for group in driver.groups:
        for f in "put", "get", "append", "get":
            operation = driver.call(f"{f}@{driver.leader(group)}", driver.key_of(group))
            expect_fast(operation, "at the leader, without faults")
    driver.wait(IDLE_MS)
    expect_idle(driver)


def measured_state(driver: Driver, server: NodeId) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return storage and attributes. The log bounds its own entries, whose number keeps changing."""
    stored = {name: value for name, value in driver.monitor.storage[server].items() if name != "vr_entries"}
    return stored, driver.attributes(server)


def repeated_workload(driver: Driver, *, each: int) -> None:
    driver.join("g1")
    states = []
    for repetition in range(2):
        for client in driver.clients:
            for number in range(each):
                value = None if number % 3 == 2 else f"{client}.{repetition}.{number:03}"
                driver.invoke(client, "put" if value else "get", f"{client}x{number % 4}", value)
        driver.finish()
        driver.wait(IDLE_MS)
        states.append({server: measured_state(driver, server) for server in driver.members("g1")})
    limits = {"storage": STORAGE_GROWTH_BYTES, "attributes": ATTRIBUTE_GROWTH_BYTES}
    for server in driver.members("g1"):
        for (what, limit), old, new in zip(limits.items(), states[0][server], states[1][server], strict=True):
            before, after = (len(text_of(tuple(fields.values()))) for fields in (old, new))
            growth = {name: len(text_of(new[name])) - len(text_of(old.get(name))) for name in new}
            expect(
                after - before <= limit,
                f"bounded state: when the clients repeated {each * len(driver.clients)} operations, "
                f"the {what} of {server} grew from {before:,} to {after:,} bytes, by over {limit:,}; "
                f"`{max(growth, key=growth.__getitem__, default=None)}` grew the most",
                "what a server keeps for each operation: a client needs only its last result",
            )


@checks(
    "26.2", "operations are fast, state is bounded, and idling is cheap", points=1, source="26.2.5 to 26.2.7"
)
def static_costs(program: Program) -> None:
    drive(program, latency_and_idle_cost, groups=(3, 1))
    drive(program, partial(repeated_workload, each=90), groups=(1,), clients="c1 c2")


def operations_under_faults(driver: Driver, *, rounds: int) -> None:
    driver.invoke(ADMIN, "join", None, tuple(driver.groups))
    random_faults(driver, lambda: queue_operations(driver, ("x0", "y0", "x5", "x9"), each=7), rounds)
    driver.finish(when="after all faults were repaired")
    driver.read_back()


def slow_first_join(driver: Driver, *, group: GroupId, step: int) -> None:
    """Appends and further copies of configuration 1 enter the log while a commit of `group` is slow."""
    driver.invoke(ADMIN, "join", None, ("g1",))
    await_step(driver, group, step)
    commit_behind(driver, group, [("append@g1a", "x0", None)] * 4)
    driver.finish(when=f"after the log of {group} was slow to commit during the first Join")
    driver.call("append", "x0")
    driver.read_back()


def lost_append(driver: Driver) -> None:
    driver.join("g1")
    driver.call("append", "x1")
    retry_lost_command(driver, "g1", ("append", "x1", None))
    driver.read_back()


@checks("26.2", "the store is linearizable under random faults", points=2, source="26.2.1 and 26.2.3")
def store_under_faults(program: Program) -> None:
    scenario = partial(operations_under_faults, rounds=7)
    drive(program, scenario, groups=(3, 1), clients="c1 c2 c3", runs=4)
    for group, steps in ("g1", 7), (CONTROLLER, 3):
        for step in range(steps):
            scenario = partial(slow_first_join, group=group, step=step)
            drive(program, scenario, groups=(3,), controller=3, clients="c1 c2 c3 c4 c5 c6")
    drive(program, lost_append, groups=(3,))
    for call in WRITES:
        drive(program, partial(unchanged_at_deposed_leader, call=call), groups=(3,))
