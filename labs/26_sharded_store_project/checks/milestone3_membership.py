"""Milestone 3: groups join and leave, and the shards follow the configurations."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from given import CONTROLLER, GroupId

from checks.driver import ADMIN, Driver, checks, drive
from checks.faults import expect_fast, expect_idle, queue_operations
from checks.limits import PROGRESS_MS
from checks.milestone3_handover import (
    CLIENTS,
    expect_arrived,
    probe,
    read_at_owners,
    require_arrival,
    write_at_owner,
    write_every_shard,
)
from checks.milestone3_lagging import DETOURS, ROUND_MS, backlog, detour
from labkit.testing import Program

Change = tuple[str, Sequence[GroupId]]
"""A "join" or "leave" with its groups, or a "move" with the old and the new owner."""

PARTIAL_MIGRATIONS: list[tuple[Sequence[GroupId], Change, Sequence[GroupId]]] = [
    (("g1", "g2"), ("join", ("g3",)), ("g1", "g2")),
    (("g1", "g2", "g3"), ("leave", ("g1",)), ("g2", "g3")),
    (("g1", "g2", "g3"), ("move", ("g1", "g2")), ("g3",)),
    (("g1",), ("join", ("g2", "g3")), ("g2", "g3")),
    (("g1", "g2", "g3"), ("leave", ("g1", "g2")), ("g1", "g2")),
]
"""The members, a change, and the groups that are down in turn, so that no order of moves avoids them."""

LATE_STARTS: list[tuple[GroupId, Sequence[Change]]] = [
    ("g2", [("move", ("g1", "g2"))]),
    ("g2", [("move", ("g2", "g1"))]),
    ("g2", [("move", ("g1", "g2")), ("leave", ("g2",))]),
    ("g3", [("join", ("g3",))]),
]
"""A group that has never heard from the controller, and the changes that follow the Join of g1 and g2."""


def request(driver: Driver, change: Change) -> None:
    f, groups = change
    if f == "move":
        driver.move(driver.shards_of(groups[0])[0], groups[1])
    else:
        driver.admin(f, None, tuple(groups))


def one_key_moves(driver: Driver) -> None:
    """The shard of the only key moves to the other group, and back."""
    driver.join("g1", "g2")
    shard, key = driver.shards_of("g1")[0], driver.key_of("g1")
    driver.call("append", key)
    for group in "g2", "g1":
        driver.move(shard, group)
        when = f"after Move({shard}, {group})"
        driver.call("query", when=when)
        driver.call("get", key, when=when)
        driver.call("append", key, when=when)
    driver.read_back()


def join_and_leave(driver: Driver) -> None:
    """The groups join one by one and leave in the same order. Then the first one returns."""
    first, *others = driver.groups
    driver.join(first)
    write_every_shard(driver)
    changes = [("join", group) for group in others] + [("leave", group) for group in driver.groups[:-1]]
    for f, group in *changes, ("join", first):
        driver.admin(f, None, (group,))
        write_every_shard(driver, f"after {f.title()}({group})")
    read_at_owners(driver)


def unusual_changes(driver: Driver) -> None:
    """Empty shards move, a Move changes nothing, a member loses all its shards, and groups swap shards."""
    driver.join("g1", "g2")
    driver.join("g3")
    require_arrival(driver, "after a Join that moves empty shards")
    write_every_shard(driver)
    driver.move(driver.shards_of("g1")[0], "g1")
    for shard in driver.shards_of("g2"):
        driver.move(shard, "g1")
    write_every_shard(driver, "after a member lost all of its shards")
    one, other = driver.shards_of("g1")[0], driver.shards_of("g3")[0]
    driver.move(one, "g3")
    driver.move(other, "g1")
    driver.leave("g2")
    write_every_shard(driver, "after two groups swapped shards, and a group without shards left")
    driver.join("g2")
    driver.leave("g1", "g3")
    read_at_owners(driver)


def many_groups(driver: Driver) -> None:
    """Several groups join or leave at once, and at times there are more members than shards."""
    driver.join("g1")
    write_every_shard(driver)
    driver.join(*driver.groups[1:])
    write_every_shard(driver)
    driver.leave(*sorted({str(owner) for owner in driver.config.shards[::2]}))
    read_at_owners(driver)


@checks(
    "26.3",
    "values follow their shards through joins, leaves and moves",
    points=3,
    look_at="what a group does with each shard that it gains or loses, also when it is not a member",
)
def joins_and_leaves(program: Program) -> None:
    drive(program, join_and_leave, groups=(1, 3, 1))
    drive(program, unusual_changes, groups=(1, 1, 1))
    drive(program, many_groups, groups=(1,) * 12)
    drive(program, one_key_moves)
    drive(program, join_and_leave)


def owner_alone(driver: Driver) -> None:
    """The shards move while no client asks for them. Afterwards each owner serves them on its own."""
    driver.join("g1")
    write_every_shard(driver)
    driver.join("g2")
    driver.leave("g1")
    write_every_shard(driver)
    driver.join("g1", "g3")
    driver.move(driver.shards_of("g2")[0], "g3")
    driver.settle()
    expect_arrived(driver, "in a settled configuration without requests")
    driver.call("query")
    for group in driver.groups:
        driver.crash(CONTROLLER, *driver.groups)
        driver.restart(group)
        for shard in driver.shards_of(group):
            when = f"in a settled configuration, while only its owner {group} was running"
            driver.call("append", f"x{shard}", within_ms=PROGRESS_MS, when=when)
    driver.repair()
    for group in "g1", "g3":
        probe(driver, driver.key_of(group), driver.leader("g2"))
        driver.finish()


def cost_after_moves(driver: Driver, rounds: int = 6) -> None:
    """Many migrations leave no retransmissions, timers or detours behind."""
    driver.join("g1")
    write_every_shard(driver)
    for _ in range(rounds):
        driver.join("g2")
        require_arrival(driver)
        driver.leave("g2")
        require_arrival(driver)
    driver.join("g2")
    driver.settle()
    expect_idle(driver)
    driver.call("query")
    for group in driver.groups:
        driver.call("get", driver.key_of(group))
        for f in "append", "get":
            expect_fast(driver.call(f, driver.key_of(group)), "in a settled configuration")


def retired_groups(driver: Driver) -> None:
    """Groups that have left, and one that never joined, are shut down for good."""
    driver.join("g1")
    write_every_shard(driver)
    driver.join("g2")
    driver.leave("g1")
    driver.settle()
    driver.crash("g1", "g4")
    when = "after the non-members g1 and g4 were shut down"
    driver.join("g3")
    write_every_shard(driver, when)
    driver.reboot("g2", "g3")
    driver.leave("g2")
    driver.settle()
    expect_arrived(driver, f"in a settled configuration, {when}")
    driver.crash("g2")
    driver.read_back(when="after every group except the only member was shut down")


@checks(
    "26.3",
    "in a settled configuration, the owners have their shards and need no other group",
    points=3,
    look_at="what starts a migration, when it ends, and which groups it waits for",
)
def shards_really_move(program: Program) -> None:
    drive(program, owner_alone, groups=(1, 1, 1), clients="c1 c2 c3 c4")
    drive(program, cost_after_moves)
    drive(program, retired_groups, groups=(1, 1, 1, 1))


def missed_changes(driver: Driver, absent: GroupId, how: str) -> None:
    """A shard visits every group twice while one group is down, or cannot reach the controller."""
    if how == "is down from the start":
        driver.crash(absent)
    driver.join("g1", "g2")
    shard = driver.shards_of("g1")[0]
    key = f"x{shard}"
    if how != "is down from the start":
        driver.call("append", key)
        if how == "is down":
            driver.crash(absent)
        else:
            driver.partition(absent, CONTROLLER)
    driver.move(shard, "g2")
    driver.join("g3")
    for group in "g1", "g3", "g2", "g1", "g2":
        driver.wait(150)
        probe(driver, key, driver.leader(str(driver.config.shards[shard])), driver.leader(absent))
        driver.move(shard, group)
    driver.leave("g1")
    driver.repair()
    when = f"after {absent} came back, having missed {driver.config.number - 1} configurations"
    require_arrival(driver, when)
    driver.finish(when=when)
    driver.join("g1")
    write_every_shard(driver, when)
    driver.call("get", key)


def one_group_is_late(driver: Driver, members: Sequence[GroupId], change: Change, down: GroupId) -> None:
    """Some moves of a configuration can complete, while the others and the next configuration must wait."""
    driver.join(*members)
    write_every_shard(driver)
    before = driver.config.shards
    driver.crash(down)
    request(driver, change)
    moves = zip(before, driver.config.shards, strict=True)
    stuck = [shard for shard, (old, new) in enumerate(moves) if old != new and down in (old, new)]
    running = [group for group in driver.groups if group != down]
    driver.wait(600)
    for shard in stuck[:1]:
        probe(driver, f"x{shard}", *map(driver.leader, running))
        driver.move(shard, driver.config.groups[0])
    driver.wait(600)
    driver.repair()
    when = f"after {down} came back, having missed a change that involved several groups"
    require_arrival(driver, when)
    driver.finish(when=when)
    read_at_owners(driver, when=when)


def late_start(driver: Driver, absent: GroupId, changes: Sequence[Change]) -> None:
    """A group cannot reach the controller from the start, so its first news comes from another group.

    It must still create the shards that it owns in configuration 1, and no others.
    """
    driver.partition(absent, CONTROLLER)
    driver.join("g1", "g2")
    key = driver.key_of("g1")
    driver.wait(ROUND_MS)
    probe(driver, key, driver.leader("g1"))
    for change in changes:
        request(driver, change)
        driver.wait(2 * ROUND_MS)
    probe(driver, key, driver.leader(absent))
    driver.repair()
    when = f"after {absent} first reached the controller, in configuration {driver.config.number}"
    require_arrival(driver, when)
    driver.finish(when=when)
    write_every_shard(driver, when)
    driver.call("get", key, when=when)


def burst_of_changes(driver: Driver, changes: int = 18) -> None:
    """Configurations follow each other much faster than shards can move."""
    driver.join(*driver.groups)
    write_every_shard(driver)
    for number in range(changes):
        group = driver.groups[number // 2 % len(driver.groups)]
        driver.invoke(ADMIN, "join" if number % 2 else "leave", None, (group,))
    queue_operations(driver, list(driver.keys), each=6)
    driver.finish(when=f"after {changes} changes in quick succession")
    require_arrival(driver)
    read_at_owners(driver)


@checks(
    "26.3",
    "groups catch up with configurations that they missed",
    points=3,
    look_at="when a group adopts the next configuration, and what it does with a message from a later one",
)
def missed_configurations(program: Program) -> None:
    cases = [("g1", "is down from the start"), ("g1", "is cut off"), ("g2", "is cut off"), ("g3", "is down")]
    for absent, how in cases:
        drive(program, partial(missed_changes, absent=absent, how=how), groups=(1, 1, 1), clients=CLIENTS)
    for members, change, groups in PARTIAL_MIGRATIONS:
        for down in groups:
            scenario = partial(one_group_is_late, members=members, change=change, down=down)
            drive(program, scenario, groups=(1, 1, 1), clients=CLIENTS)
    drive(program, burst_of_changes, groups=(1, 1, 1), clients="c1 c2")
    for cut, route in DETOURS:
        drive(program, partial(detour, cut=cut, route=route), groups=(1, 1, 1), clients=CLIENTS)
    for route in ("g2", "g3", "g2", "g1"), ("g2", "g1", "g3", "g1", "g2"):
        drive(program, partial(backlog, route=route, retired="g3"), groups=(1, 1, 1))
    for absent, changes in LATE_STARTS:
        drive(program, partial(late_start, absent=absent, changes=changes), groups=(1, 1, 1), clients=CLIENTS)


def bare_majorities(driver: Driver, letters: str = "abc") -> None:
    """In every group, each replica in turn is down or cut off from its group while a shard moves."""
    driver.join("g1", "g2")
    shard = driver.shards_of("g1")[0]
    driver.call("append", f"x{shard}")
    for turn, letter in enumerate(letters):
        for group in CONTROLLER, *driver.groups:
            if turn % 2:
                driver.crash(f"{group}{letter}")
            else:
                driver.partition(f"{group}{letter}", group)
        when = f"while replica {letter} of every group was {'down' if turn % 2 else 'cut off from its group'}"
        driver.admin("move", shard, "g1" if turn % 2 else "g2", when)
        write_at_owner(driver, f"x{shard}", when=when)
        driver.repair()
        driver.wait(150)
    driver.reboot(CONTROLLER, *driver.groups)
    driver.leave(str(driver.config.shards[shard]))
    read_at_owners(driver, when="after all servers restarted")
