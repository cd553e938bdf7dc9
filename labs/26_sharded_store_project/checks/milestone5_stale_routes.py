"""Milestone 5: a group routes the messages of two-phase commit by an outdated configuration."""

from __future__ import annotations

from functools import partial
from itertools import product

from given import CONTROLLER, SHARDS, GroupId, shard_of

from checks.driver import Driver
from checks.milestone5_steps import (
    HOP_MS,
    QUIET_MS,
    audit,
    complete,
    each,
    keys_of,
    move_and_audit,
    rotated,
    run_entries,
    start,
    stopped,
    sweep_messages,
    transact,
)


def half_finished_move(driver: Driver, *, moved: int) -> None:
    """At each step of a transaction in g1 and g2, one of its shards moves to g3, if its locks let it.

    The old owner does not hear that the shard has arrived, and the other group does not hear of the move.
    So the transaction continues at a group that may still have an outdated copy.
    """
    keys = start(driver)[:2]
    shard, owner, stale = shard_of(keys[moved]), driver.groups[moved], driver.groups[1 - moved]
    begin = partial(transact, driver, "c1", each("append", keys))
    for stuck in sweep_messages(driver, begin, stops="link", groups=("g1", "g2")):
        driver.partition(stale, CONTROLLER)
        driver.move(shard, "g3")
        driver.until(lambda: shard in driver.monitor.holdings["g3"], 2 * QUIET_MS)
        driver.partition(owner, ("g3", CONTROLLER))
        stuck.lift()
        driver.wait(2 * QUIET_MS)
        driver.repair()
        when = "after a transaction continued during a move of one of its shards"
        complete(driver, when=when)
        audit(driver, keys, when)
        move_and_audit(driver, keys[moved], owner, keys)


def rejoin_with_old_configuration(driver: Driver, *, descending: bool) -> None:
    """g1 leaves, and then another group leaves and is shut down. g1 rejoins, but hears of it late.

    Transactions use three shards: one that has stayed, one of the group that is gone, and one that g1 gains.
    They are in ascending or `descending` order, since a design may lock them in either.
    """
    start(driver)
    first, *middle, last = sorted(range(SHARDS), reverse=descending)
    owners = driver.leave("g1").shards
    survivor = owners[first]
    orphan = next(shard for shard in middle if owners[shard] != survivor)
    driver.leave(owners[orphan])
    driver.settle()
    driver.crash(owners[orphan])
    news = driver.drop(CONTROLLER, "g1")
    driver.join("g1")
    for shard, group in (first, survivor), (orphan, survivor), (last, "g1"):
        driver.move(shard, group)
    driver.wait(2 * QUIET_MS)
    keys = [f"x{shard}" for shard in (first, orphan, last)]
    for number, client in enumerate(driver.clients):
        driver.call("query", client=client)
        transact(driver, client, each("append", rotated(keys, number)))
        driver.wait(4 * HOP_MS)
    news.lift()
    when = f"after g1 rejoined, while {owners[orphan]}, which had left, was shut down"
    complete(driver, when=when)
    audit(driver, keys, when)


def missed_move(driver: Driver, *, bystander: GroupId, to: GroupId) -> None:
    """A group is cut off, or down, while a shard moves between two others. Then transactions need both."""
    keys = start(driver)
    own, moved = keys[driver.groups.index(bystander)], keys[1]
    for fault, group in (driver.partition, to), (driver.crash, "g2"):
        audit(driver, (own, moved))
        driver.wait(QUIET_MS)
        fault(bystander)
        driver.move(shard_of(moved), group)
        driver.wait(4 * QUIET_MS)
        driver.repair()
        for order in (own, moved), (moved, own):
            audit(driver, order, f"after {bystander} had missed a move between two other groups")


def old_configuration(driver: Driver) -> None:
    """Duplicates of the controller's first messages arrive after a move. They must not become the route."""
    copies = driver.hold(CONTROLLER, driver.groups, copy=True)
    keys = start(driver)
    copies.lift()
    move_and_audit(driver, keys[1], "g3", keys)
    driver.wait(4 * QUIET_MS)
    copies.release()
    driver.wait(2 * HOP_MS)
    for first in range(len(keys)):
        audit(driver, rotated(keys, first), "after duplicates of the controller's old messages arrived")


def transaction_before_configuration(driver: Driver, *, first: int) -> None:
    """g2 cannot reach the controller from the start, so its first news is a transaction on one of its keys.

    The transaction's `first` key is in g1 or g2. It runs in configuration 2, after a move from g3 to g1.
    """
    driver.partition("g2", CONTROLLER)
    driver.join(*driver.groups)
    driver.move(driver.shards_of("g3")[0], "g1")
    driver.wait(2 * QUIET_MS)
    transact(driver, "c1", each("append", rotated(keys_of(driver)[:2], first)))
    driver.wait(2 * QUIET_MS)
    driver.repair()
    when = "after a group that had never reached the controller was asked to take part in a transaction"
    complete(driver, when=when)
    audit(driver, keys_of(driver), when)


def move_during_first_steps(driver: Driver, *, news_is_late: bool = False) -> None:
    """g1 gets a transaction, and just after it the news that its first key moves. Its client then stops.

    Messages from the other groups, such as a request for the shard, arrive after each log entry in turn.
    If the `news_is_late`, it arrives with them.
    """
    keys = start(driver)[:2]
    for size, entries in product((1, 2), range(1, 5)):
        driver.wait(2 * QUIET_MS)
        news, others = driver.hold(CONTROLLER, "g1"), driver.hold(("g2", "g3"), "g1")
        driver.move(shard_of(keys[0]), "g3")
        driver.wait(2 * QUIET_MS)
        request = driver.hold("c1", "g1")
        transact(driver, "c1", each("append", keys[:size]))
        with stopped(driver):
            driver.wait(6)
            request.release()
            driver.wait(0.3)
            if not news_is_late:
                news.release()
            run_entries(driver, entries)
            news.release()
            others.release()
            driver.wait(2 * QUIET_MS)
        complete(driver, when="when it was retried after its first key had moved")
        move_and_audit(driver, keys[0], "g1", keys)
