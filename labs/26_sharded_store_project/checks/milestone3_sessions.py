"""Milestone 3: a command takes effect exactly once, wherever its retries and duplicates arrive."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from given import ClientRequest, GroupId

from checks.driver import Driver, checks, drive
from checks.milestone3_handover import (
    COMMIT_MS,
    SNAPSHOT_WAIT_MS,
    lose_reply,
    no_transfers,
    read_at_owners,
    require_arrival,
    retry,
    write_at_owner,
)
from labkit.testing import Program


def retry_at_later_owner(driver: Driver, route: Sequence[GroupId], restart: bool = False) -> None:
    """g1 executes an append and a put, whose clients retry them after the shard has followed `route`.

    Every group has an older session of c1, and none but g1 has heard of c2.
    """
    driver.join(*driver.groups)
    shard = driver.shards_of("g1")[0]
    appended, replaced = f"x{shard}", f"y{shard}"
    for group in driver.groups:
        driver.call("append", driver.key_of(group))
    lose_reply(driver, "c1", "append", appended)
    lose_reply(driver, "c2", "put", replaced)
    driver.call("get", replaced, client="c3")
    driver.call("put", replaced, client="c3")
    for group in route:
        driver.move(shard, group)
        write_at_owner(driver, appended, "c3")
    if restart:
        driver.wait(SNAPSHOT_WAIT_MS)
        driver.reboot(*driver.groups)
    for client in "c1", "c2":
        retry(driver, client)
    driver.finish(when="when it was retried at a later owner")
    read_at_owners(driver)


def retry_in_transit(driver: Driver) -> None:
    """A retry reaches the new owner before the shard and its sessions do. So does a new command."""
    driver.join(*driver.groups)
    shard = driver.shards_of("g1")[0]
    for group in "g2", "g1":
        lose_reply(driver, "c1", "append", f"x{shard}")
        with no_transfers(driver):
            driver.move(shard, group)
            driver.wait(250)
            replies = driver.drop([other for other in driver.groups if other != group], "c1")
            retry(driver, "c1")
            driver.invoke("c2", "append", f"x{shard}")
            driver.wait(600)
        replies.lift()
        driver.finish(when="when it was retried while its shard was in transit")
    read_at_owners(driver)


def retry_while_others_move(driver: Driver) -> None:
    """The shard of an unanswered write stays, while others arrive with older sessions, or leave."""
    driver.join(*driver.groups)
    staying, leaving = driver.shards_of("g2")[:2]
    for shard, to in (driver.shards_of("g1")[0], "g2"), (leaving, "g1"):
        driver.call("append", f"x{shard}")
        lose_reply(driver, "c1", "append", f"x{staying}")
        driver.move(shard, to)
        write_at_owner(driver, f"x{shard}", "c2")
        driver.wait(SNAPSHOT_WAIT_MS)
        retry(driver, "c1")
        driver.finish(when="when it was retried after another shard moved")
    read_at_owners(driver)


def merging_sessions(driver: Driver) -> None:
    """g3 takes over from two groups at once. Each has the newest session of one client, and an older one."""
    driver.join("g1", "g2")
    keys = driver.key_of("g1"), driver.key_of("g2")
    for client, (earlier, last) in ("c1", keys), ("c2", keys[::-1]):
        driver.call("append", earlier, client=client)
        lose_reply(driver, client, "append", last)
    driver.join("g3")
    driver.leave("g1", "g2")
    read_at_owners(driver, "c3")
    require_arrival(driver)
    for client in "c1", "c2":
        retry(driver, client)
    driver.finish(when="when it was retried at a later owner")
    read_at_owners(driver)


def old_requests(driver: Driver) -> None:
    """Requests that were sent to g2 too early arrive when it owns the shard, long after they completed.

    Their clients have gone on with a write to that shard, a read of it, and a write to another group.
    """
    driver.join(*driver.groups)
    shard, elsewhere = driver.shards_of("g1")[0], driver.key_of("g3")
    key = f"x{shard}"
    early = driver.hold(driver.clients, "g2", kinds=ClientRequest)
    for client, f, next_key in ("c1", "append", key), ("c2", "get", key), ("c3", "append", elsewhere):
        driver.call(f"append@{driver.leader('g2')}", key, client=client)
        driver.call(f, next_key, client=client)
    early.lift()
    copies = driver.hold(driver.clients, "g1", kinds=ClientRequest, copy=True)
    driver.call("append", key)
    copies.lift()
    for group, late in ("g2", early), ("g1", copies):
        driver.move(shard, group)
        write_at_owner(driver, key, "c4")
        late.release()
        driver.wait(COMMIT_MS)
        driver.call("get", key, client="c4")
        driver.call("append", key)


@checks(
    "26.3",
    "a write that is retried after its shard has moved takes effect once",
    points=4,
    look_at="which sessions move with a shard, and how the new owner combines them with its own",
)
def exactly_once_across_moves(program: Program) -> None:
    scenarios: list[Callable[[Driver], None]] = [
        partial(retry_at_later_owner, route=("g2",)),
        partial(retry_at_later_owner, route=("g2", "g1")),
        partial(retry_at_later_owner, route=("g2", "g3", "g1", "g2", "g3"), restart=True),
        retry_in_transit,
        retry_while_others_move,
        merging_sessions,
        old_requests,
    ]
    for scenario in scenarios:
        drive(program, scenario, groups=(1, 1, 1), clients="c1 c2 c3 c4")
