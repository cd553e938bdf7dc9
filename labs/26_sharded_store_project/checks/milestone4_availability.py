"""Milestone 4: a migration, even a stuck one, affects only the shards that it moves."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from itertools import product

from given import CONTROLLER, SHARDS, GroupId

from checks.driver import ADMIN, Driver, checks, drive
from checks.faults import expect_fast
from checks.limits import PROGRESS_MS
from checks.milestone3_handover import (
    CLIENTS,
    NEW,
    OLD,
    SNAPSHOT_WAIT_MS,
    Handover,
    no_transfers,
    read_at_owners,
    require_arrival,
    write_every_shard,
)
from checks.milestone3_membership import PARTIAL_MIGRATIONS, Change, request
from checks.milestone3_sweep_steps import sweep_steps
from labkit.testing import Program

NOTICE_MS = 1_000
"""Long enough for a group to learn of a configuration, and to get stuck in it."""


def unmoved_shards(driver: Driver, group: GroupId) -> list[int]:
    """Return the shards that `group` has owned in every configuration."""
    configs = driver.monitor.configs[1:]
    return [shard for shard in range(SHARDS) if all(one.shards[shard] == group for one in configs)]


def use_shards(driver: Driver, shards: Sequence[int], within_ms: float, when: str) -> None:
    for shard in shards:
        driver.invoke("c2", "append", f"x{shard}")
    for shard in shards[:1]:
        driver.invoke("c2", "get", f"x{shard}")
    driver.finish("c2", within_ms=within_ms, when=when)


def lose_partner(handover: Handover, group: GroupId) -> str:
    """The other group fails. Then come another configuration, a restart, and the controller's failure."""
    driver, partner = handover.driver, NEW if group == OLD else OLD
    driver.crash(partner)
    driver.finish(ADMIN)
    shards = unmoved_shards(driver, group)
    when = f"although its shard stays at {group}, while {partner} was down in the middle of a move"
    driver.wait(NOTICE_MS)
    driver.invoke("c3", f"append@{driver.leader(group)}", handover.key)  # it must not hold up the others
    use_shards(driver, shards, PROGRESS_MS, when)
    driver.move(shards[0], group)
    driver.wait(NOTICE_MS / 4)
    use_shards(driver, shards[:1], PROGRESS_MS, f"{when}, and there was a further configuration")
    driver.crash(CONTROLLER)
    driver.reboot(group)
    use_shards(driver, shards[:1], PROGRESS_MS, f"{when}, so was the controller, and {group} had restarted")
    driver.repair()
    return f"{partner} crashed"


def stuck_migration(driver: Driver, group: GroupId) -> None:
    handover = Handover(driver)
    driver.settle()
    sweep_steps(handover, group, lose_partner)


@checks(
    "26.4",
    "shards that stay are served while a migration is stuck",
    points=3,
    look_at="whether a group decides for each shard, not for all at once, if it can serve a command",
)
def unaffected_shards(program: Program) -> None:
    for group in OLD, NEW:
        drive(program, partial(stuck_migration, group=group), clients=CLIENTS)


def busy_during_changes(driver: Driver, changes: Sequence[Change]) -> None:
    """Until each change is over, c1 and c2 use shards that stay at g1 and g2, and c3 those that move."""
    driver.join("g1", "g2")
    write_every_shard(driver)
    driver.settle()
    clients = {"c1": "g1", "c2": "g2"}
    for client, group in clients.items():
        driver.call("get", driver.key_of(group), client=client)
    for change in changes:
        before = driver.config.shards
        request(driver, change)
        moving = [shard for shard in range(SHARDS) if before[shard] != driver.config.shards[shard]]
        start_ms = last_change_ms = driver.run.now_ms
        seen, moved = len(driver.monitor.changes), False
        while driver.run.now_ms < min(start_ms + 3_000, last_change_ms + (300 if moved else 3_000)):
            busy = [client for client, group in clients.items() if unmoved_shards(driver, group)]
            for client in busy:
                key = f"x{driver.random.choice(unmoved_shards(driver, clients[client]))}"
                f = driver.random.choice(("get", "put"))
                driver.invoke(client, f"{f}@{driver.leader(clients[client])}", key)
            if not driver.pending("c3"):
                driver.invoke("c3", "get", f"x{driver.random.choice(moving)}")
            driver.wait(10)
            driver.finish(*clients, within_ms=PROGRESS_MS, when="although its shard did not move")
            for client in busy:
                expect_fast(driver.operations(client)[-1], "during the migration of other shards")
            if any(one.kind == "install" for _, one in driver.monitor.changes[seen:]):
                last_change_ms, moved = driver.run.now_ms, True
            seen = len(driver.monitor.changes)
    require_arrival(driver)


@checks(
    "26.4",
    "a migration does not slow down the shards that stay",
    points=2,
    look_at="whether any command is refused or queued because another shard is moving",
)
def latency_during_migration(program: Program) -> None:
    changes = [("join", ("g3",)), ("leave", ("g3",)), ("move", ("g1", "g2"))]
    drive(program, partial(busy_during_changes, changes=changes), groups=(1, 3, 1), clients="c1 c2 c3")


def partial_migration(
    driver: Driver, members: Sequence[GroupId], change: Change, down: GroupId, restart: bool = False
) -> None:
    """One group is down during the first change after a settled configuration. All other moves complete.

    With `restart`, the first messages of those moves are lost, and the running groups restart.
    """
    driver.join(*members)
    write_every_shard(driver)
    driver.settle()
    before = driver.config.shards
    driver.crash(down)
    running = [group for group in driver.groups if group != down]
    with no_transfers(driver):
        request(driver, change)
        if restart:
            driver.wait(SNAPSHOT_WAIT_MS)
            driver.reboot(*running)
    driver.call("query", client="c2")
    for shard, (old, new) in enumerate(zip(before, driver.config.shards, strict=True)):
        if old != new and down not in (old, new):
            when = f"while {down} was down, although shard {shard} moves from {old} to {new}"
            use_shards(driver, [shard], driver.settling_ms, when)
            if restart:
                driver.wait(SNAPSHOT_WAIT_MS)
                driver.reboot(str(new))
                use_shards(driver, [shard], driver.settling_ms, f"{when}, which has restarted since")
    for group in running:
        when = f"while {down} was down, although its shard stays at {group}"
        use_shards(driver, unmoved_shards(driver, group)[:1], PROGRESS_MS, when)
    driver.repair()
    require_arrival(driver, f"after {down} restarted")
    read_at_owners(driver)


@checks(
    "26.4",
    "a move completes while other moves of its configuration are stuck",
    points=3,
    look_at="whether each move is sent, retried and completed on its own, and served as soon as it arrives",
)
def independent_moves(program: Program) -> None:
    for members, change, groups in PARTIAL_MIGRATIONS:
        for down, restart in product(groups, (False, True)):
            scenario = partial(partial_migration, members=members, change=change, down=down, restart=restart)
            drive(program, scenario, groups=(1, 1, 1), clients="c1 c2")
