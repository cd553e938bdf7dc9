"""Milestone 5: a slow commit at each step of a transaction, and at each of its timeouts."""

from __future__ import annotations

from given import GroupId

from checks.driver import Driver
from checks.milestone5_steps import QUIET_MS, audit, complete, each, owner_of, start
from checks.slow_commits import Call, sweep_slow_commits, sweep_timeouts


def slow_transaction(driver: Driver, *, group: GroupId) -> None:
    """Retries, retransmissions and rival operations enter the log of `group` behind each of its entries."""
    keys = start(driver, settle=True)
    own = next(key for key in keys if owner_of(driver, key) == group)

    def begin() -> None:
        driver.wait(QUIET_MS)
        driver.invoke("c1", f"txn@{driver.leader('g1')}", None, each("append", keys))

    def rivals() -> list[Call]:
        leader = driver.leader(group)
        return [
            (f"append@{leader}", own, None),
            ("txn", None, each("append", keys[::-1])),
            ("txn", None, each("append", keys)),
            (f"get@{leader}", own, None),
        ]

    def finish(when: str) -> None:
        complete(driver, when=when)
        audit(driver, keys, when)

    sweep_slow_commits(driver, group, begin, rivals, finish)
    sweep_timeouts(driver, group, begin, finish)
