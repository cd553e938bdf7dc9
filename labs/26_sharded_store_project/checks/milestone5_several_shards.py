"""Milestone 5: a move separates the shards that a transaction uses, or takes other shards along.

A group may treat a transaction's keys, or the shards of one handover, as a unit. But each shard needs its own
locks and results when it moves.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from given import GroupId, shard_of

from checks.delayed_messages import one_of_each_kind
from checks.driver import Driver
from checks.milestone5_steps import (
    HOP_MS,
    QUIET_MS,
    append_to_each,
    audit,
    complete,
    each,
    keys_of,
    move_and_audit,
    owner_of,
    start,
    stopped,
    sweep_messages,
    transact,
)
from labkit.testing import ID


def two_keys_each(driver: Driver, owners: Sequence[GroupId]) -> list[str]:
    """Return two keys of each owner, all in different shards."""
    return [f"x{shard}" for group in owners for shard in driver.shards_of(group)[:2]]


def split_at_each_message(driver: Driver, *, moved: int) -> None:
    """A transaction on four shards of g1 and g2 is stuck at each early step. One shard moves to g3."""
    start(driver)
    keys = two_keys_each(driver, ("g1", "g2"))
    key, home = keys[moved], owner_of(driver, keys[moved])
    begin = partial(transact, driver, "c1", each("append", keys))
    for _ in sweep_messages(driver, begin, stops="link", most=4):
        with stopped(driver):
            driver.move(shard_of(key), "g3")
            driver.wait(2 * QUIET_MS)
            driver.invoke("c2", "append@g3a", key)
            driver.wait(4 * HOP_MS)
        driver.repair()
        complete(driver, when=f"after shard {shard_of(key)} was reassigned to g3 during a transaction")
        move_and_audit(driver, key, home, keys)


def retry_after_split(driver: Driver, *, owners: Sequence[GroupId], to: GroupId) -> None:
    """A reply is lost, and one shard moves before the retry, to a group that may now coordinate."""
    start(driver)
    keys = two_keys_each(driver, owners)
    for key in keys:
        home = owner_of(driver, key)
        replies = driver.drop_replies("c1")
        transact(driver, "c1", each("append", keys))
        driver.reach("a transaction's reply is lost", lambda: replies.messages)  # noqa: B023
        with stopped(driver):
            replies.lift()
            driver.move(shard_of(key), to)
            driver.wait(QUIET_MS)
            audit(driver, keys, "after a move")
        complete(driver, when=f"when it was retried after shard {shard_of(key)} had moved to {to}")
        move_and_audit(driver, key, home, keys)


def shards_meet_and_part(driver: Driver, *, moved: int) -> None:
    """A transaction is stuck at each early step, and a move gives one group both of its keys.

    That group restarts, so it may begin again and commit alone. When the shard has returned and the keys
    have newer values, the messages of the first attempt arrive.
    """
    keys = start(driver)
    shard, home, other = shard_of(keys[moved]), driver.groups[moved], driver.groups[1 - moved]
    since = 0

    def begin() -> None:
        nonlocal since
        since = len(driver.run.trace)
        transact(driver, "c1", each("append", keys))

    for _ in sweep_messages(driver, begin, stops="repeats", most=4):
        old = one_of_each_kind(driver, since, driver.groups)
        driver.move(shard, other)
        driver.until(lambda: shard in driver.monitor.holdings[other], 2 * QUIET_MS)
        driver.reboot(other)
        driver.repair()
        complete(driver, when="after a move had brought its keys together in one group")
        move_and_audit(driver, keys[moved], home, keys)
        for late in old:
            driver.deliver_copies([late[ID]])
            driver.wait(2 * QUIET_MS)
            audit(driver, keys, "after a shard had left and returned, and an old message arrived")


def leave_with_one_lock(driver: Driver, *, group: GroupId) -> None:
    """A group leaves while a transaction is stuck. All its shards must move, but its second may be locked."""
    keys = start(driver)

    def begin() -> None:
        keys[:] = keys_of(driver, nth=1)
        transact(driver, "c1", each("append", keys))

    when = f"after {group} had left during a transaction on one of its shards"
    for _ in sweep_messages(driver, begin, stops="repeats", most=4):
        driver.leave(group)
        driver.wait(2 * QUIET_MS)
        append_to_each(driver, keys)
        driver.repair()
        complete(driver, when=when)
        audit(driver, keys, when)
        driver.join(group)
        driver.wait(2 * QUIET_MS)
        driver.invoke("c1", "query")
        audit(driver, keys, f"after {group} had joined again")
