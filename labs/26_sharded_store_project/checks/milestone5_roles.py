"""Milestone 5: scenarios that give every group every role, since any owner of a key may coordinate."""

from __future__ import annotations

from functools import partial
from itertools import permutations, product
from typing import Any

from given import GroupId, shard_of

from checks.driver import ADMIN, Driver
from checks.milestone5_steps import (
    BALANCE,
    HOP_MS,
    QUIET_MS,
    Steps,
    Stops,
    append_to_each,
    audit,
    complete,
    each,
    move_and_audit,
    owner_of,
    restart_from_snapshots,
    start,
    sweep_messages,
    transact,
)
from checks.slow_commits import TIMEOUT_MS


def overtake(driver: Driver, early: str, late: str, rival: str) -> None:
    """Try to write a key that c1's transaction has read, and a key that it has yet to read.

    The `rival` writes "both" in one transaction, or one after the other: with "appends", "puts" or
    "deposits" of a balance, or with transactions on "one shard" or "two shards" of a group. It may also
    append in these situations:

    - "after a reader": another transaction has read both keys, and has released its locks.
    - "after a restart": the first key's group has restarted from a snapshot.
    - "after a move": the first key's shard has been reassigned.
    - "after a timeout": it keeps trying until any timeout has expired.
    """
    if rival == "both":
        transact(driver, "c2", each("append", (early, late)))
        driver.wait(2 * HOP_MS)
        return
    if rival == "after a reader":
        transact(driver, "c3", each("get", (early, late)))
        driver.wait(2 * HOP_MS)
    elif rival == "after a restart":
        restart_from_snapshots(driver, owner_of(driver, early))
    elif rival == "after a move":
        driver.move(shard_of(early), owner_of(driver, late))
        driver.wait(QUIET_MS)
    for key in early, late:
        queue_write(driver, key, rival)
    driver.until(lambda: not driver.pending("c2"), TIMEOUT_MS if rival == "after a timeout" else QUIET_MS)


def queue_write(driver: Driver, key: str, rival: str) -> None:
    owner = owner_of(driver, key)
    if rival == "one shard":
        transact(driver, "c2", [("append", key)])
    elif rival == "two shards":
        transact(driver, "c2", each("append", (f"y{driver.shards_of(owner)[1]}", key)))
    elif rival == "deposits":
        driver.invoke("c2", "put", key, str(BALANCE))
    else:
        driver.invoke("c2", f"{'put' if rival == 'puts' else 'append'}@{driver.leader(owner)}", key)


def links_take_turns(driver: Driver, *, rival: str = "both") -> None:
    """A transaction's groups reach one of them at different times. In between, a rival writes in the others.

    The transaction only reads there, so its locks alone keep it from seeing half of that write.
    If the `rival` makes "deposits", the transaction reads by trying a transfer from an empty account.
    """
    keys = dict(zip(driver.groups, start(driver), strict=True))
    for (hub, early, late), f in product(permutations(driver.groups), ("get", "append")):
        steps: dict[GroupId, tuple[Any, ...]] = {group: ("get", key) for group, key in keys.items()}
        steps[hub] = f, keys[hub]
        if rival == "deposits":
            steps[early] = "transfer", keys[early], (keys[late], BALANCE)
            for key in keys.values():
                driver.call("put", key, "0")
        second_link = driver.drop((hub, late), (hub, late))
        transact(driver, "c1", list(steps.values()))
        driver.wait(2 * HOP_MS)
        driver.drop((hub, early), (hub, early))
        overtake(driver, keys[early], keys[late], rival)
        second_link.lift()
        driver.wait(QUIET_MS)
        driver.repair()
        complete(driver, when="after the links between its groups had failed in turn")
        if rival == "after a move":
            move_and_audit(driver, keys[early], early, list(keys.values()))
        driver.wait(QUIET_MS)
    driver.read_back()


def whole_balance(driver: Driver, *, is_covered: bool, restart: bool = False) -> None:
    """A link fails at each step of a transfer, whose result would differ if it were evaluated again.

    Either it empties its source, or it is refused and a rival then pays in. All groups may `restart`.
    """
    accounts = start(driver)

    def begin(steps: Steps, source: str) -> None:
        for account in accounts:
            balance = BALANCE if is_covered and account == source else 0
            driver.call("put", account, str(balance))
        transact(driver, "c1", steps)

    for source, target in permutations(accounts):
        steps = [("get", accounts[0]), ("transfer", source, (target, BALANCE))]
        for _ in sweep_messages(driver, partial(begin, steps, source), stops="link", most=6):
            if not is_covered:
                driver.invoke("c2", "put", source, str(BALANCE))
            if restart:
                restart_from_snapshots(driver)
            driver.wait(QUIET_MS)
            driver.repair()
            complete(driver, when="after a link between two groups failed during a transfer")
            transact(driver, ADMIN, each("get", accounts))
            complete(driver)


def request_at_each_owner(driver: Driver, *, first_asked: GroupId, stops: Stops) -> None:
    """A transaction's request goes to any owner, and a message is lost at each step. So are the replies.

    The retries reach the owner of the first key, which must not begin the transaction a second time.
    """
    keys = start(driver)

    def begin() -> None:
        driver.drop_replies("c1")
        driver.invoke("c1", f"txn@{driver.leader(first_asked)}", None, each("append", keys))

    for _ in sweep_messages(driver, begin, stops=stops, most=6):
        driver.wait(2 * QUIET_MS)
        append_to_each(driver, keys)
        driver.repair()
        when = f"after its request had reached {first_asked}, and then the owner of its first key"
        complete(driver, when=when)
        audit(driver, keys, when)
