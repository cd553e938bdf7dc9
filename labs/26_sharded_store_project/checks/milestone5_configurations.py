"""Milestone 5: a new configuration arrives between or during a transaction's attempts. Its keys do not move.

A group may end its attempts when the configuration changes, and may number them from the start again.
"""

from __future__ import annotations

from itertools import permutations

from given import GroupId

from checks.delayed_messages import deliver_at_each_step, one_of_each_kind
from checks.driver import Driver
from checks.milestone5_attempts import continue_with
from checks.milestone5_steps import (
    HOP_MS,
    QUIET_MS,
    audit,
    complete,
    each,
    separate,
    start,
    stopped,
    sweep_messages,
    transact,
    try_to_append,
)
from checks.slow_commits import TIMEOUT_MS


def next_configuration(driver: Driver) -> None:
    """Assign a shard to its own group, and give the groups time to fetch that configuration."""
    driver.move(driver.shards_of("g3")[0], "g3")
    driver.wait(2 * QUIET_MS)


def attempt_in_next_configuration(driver: Driver, *, nth: int) -> None:
    """A link fails at each early step, and a new configuration may end the attempt.

    The `nth` kind of message of that attempt arrives during the next one.
    """
    keys = start(driver)[:2]
    owners = driver.groups[:2]
    since = 0

    def begin() -> None:
        nonlocal since
        since = len(driver.run.trace)
        transact(driver, "c1", each("append", keys))

    for stuck in sweep_messages(driver, begin, stops="link", groups=owners, most=3):
        with stopped(driver):
            next_configuration(driver)
            stuck.lift()
            driver.wait(2 * QUIET_MS)
        old = one_of_each_kind(driver, since, owners)
        if nth < len(old):
            continue_with(driver, old[nth], keys)
        complete(driver, when="after a new configuration arrived during a transaction")
    audit(driver, keys)


def configurations_during_later_attempt(driver: Driver, *, source: GroupId, to: GroupId) -> None:
    """A link fails for `TIMEOUT_MS`, which may end an attempt.

    At each later step, a new configuration and the oldest message arrive, and rivals write if they can.
    """
    keys = start(driver)[:2]
    since = len(driver.run.trace)
    lost = driver.drop(source, to)
    transact(driver, "c1", each("append", keys))
    driver.wait(TIMEOUT_MS)
    lost.lift()

    def disturb() -> None:
        next_configuration(driver)
        try_to_append(driver, keys)

    when = "after a link between two groups was repaired"
    if old := one_of_each_kind(driver, since, (source, to)):
        when = deliver_at_each_step(driver, old[0], meanwhile=disturb) + " between new configurations"
    complete(driver, when=when)
    audit(driver, keys, when)


def rival_between_attempts(driver: Driver, *, rivalry_ms: int) -> None:
    """A transaction's groups are cut off from each other, and a rival may take a key between its attempts.

    Both clients stop, and a new configuration may end both transactions. No lock may remain.
    """
    keys = dict(zip(driver.groups, start(driver), strict=True))
    when = "after two transactions had competed for a key during a partition"
    for shared, first, second in permutations(driver.groups):
        driver.drop(first, shared)  # a prepare can reach `first`, but its vote is lost
        transact(driver, "c1", each("append", (keys[shared], keys[first])))
        driver.wait(2 * HOP_MS)
        driver.drop(shared, (first, second))  # so is an abort, and a vote on the rival's prepare
        transact(driver, "c2", each("append", (keys[second], keys[shared])))
        driver.wait(rivalry_ms)
        with stopped(driver, "c1"), stopped(driver, "c2"):
            separate(driver)
            driver.wait(QUIET_MS)
            next_configuration(driver)
            driver.repair()
            audit(driver, list(keys.values()), f"{when}, and their clients had stopped")
        complete(driver, when=when)
        driver.wait(QUIET_MS)
    driver.read_back()
