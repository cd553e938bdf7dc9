"""Commands that seem to change nothing, and still need the log, a session entry, the shard and its locks.

These schedules are short, because repeated values slow down the search for a serial order.
"""

from __future__ import annotations

from collections.abc import Sequence

from given import CONTROLLER, ClientRequest, shard_of

from checks.deposed_leaders import WHEN, addressed_to
from checks.driver import ADMIN, Driver
from checks.milestone5_steps import HOP_MS, QUIET_MS, complete, each, start, stopped, sweep_messages, transact
from checks.retries import Call

KEY = "x1"
VALUE = "0"
NEWER = "100"
PUT: Call = ("put", KEY, VALUE)
EMPTY_APPEND: Call = ("append", KEY, "")
WRITES: tuple[Call, ...] = (PUT, EMPTY_APPEND)
"""These change nothing while `KEY` has `VALUE`. Their effect or their result differs once it has `NEWER`."""
UNCOVERED_TRANSFER = ("transfer", KEY, ("y1", 1))
UNCHANGING_TRANSACTIONS: tuple[Call, ...] = tuple(
    ("txn", None, [step]) for step in (*WRITES, UNCOVERED_TRANSFER)
)


def invalid_at_deposed_controller(driver: Driver) -> None:
    """A Join and a Leave are invalid in a deposed leader's latest configuration, but not in the real one."""
    driver.join("g1", "g2")
    old = driver.depose(CONTROLLER)
    driver.admin(f"join@{driver.leader(CONTROLLER)}", None, ("g3",))
    driver.leave("g1")
    driver.invoke("c1", f"join@{old}", None, ("g1",))
    driver.invoke("c2", f"leave@{old}", None, ("g3",))
    driver.finish(when=WHEN)
    driver.admin("query")


def unchanged_at_deposed_leader(driver: Driver, *, call: Call) -> None:
    """An idle, deposed leader gets a write that changes nothing in its own, outdated store."""
    driver.join("g1")
    driver.call(*PUT)
    old = driver.depose("g1")
    driver.call(f"put@{driver.leader('g1')}", KEY, NEWER, client=ADMIN, when=WHEN)
    driver.call(*addressed_to(old, call), when=WHEN)
    driver.read_back(when=WHEN)


def unchanged_at_old_owner(driver: Driver, *, call: Call) -> None:
    """The old owner hears nothing once the shard has arrived, and gets a write that matches its copy."""
    driver.join("g1")
    driver.call(*PUT)
    driver.join("g2")
    driver.leave("g1")
    driver.reach("a shard reaches its new owner", lambda: shard_of(KEY) in driver.monitor.holdings["g2"])
    driver.drop([CONTROLLER, "g2"], "g1")
    driver.invoke(ADMIN, "put", KEY, NEWER)
    driver.until(lambda: not driver.pending(ADMIN), QUIET_MS)
    driver.invoke("c1", *addressed_to("g1a", call))
    driver.wait(2 * HOP_MS)
    driver.repair()
    complete(driver)
    driver.read_back()


def duplicate_of_unchanged(driver: Driver, *, call: Call) -> None:
    """A write that changed nothing arrives again after a newer one, and then as a new command."""
    driver.join("g1")
    driver.call(*PUT, client=ADMIN)
    copies = driver.hold("c1", "g1", kinds=ClientRequest, copy=True)
    driver.call(*call)
    driver.call("put", KEY, NEWER, client=ADMIN)
    copies.release()
    driver.read_back(ADMIN)
    driver.call(*call)
    driver.read_back()


def retry_of_unchanged(driver: Driver, *, call: Call, moves: bool = False) -> None:
    """The reply to a write that changed nothing is lost, and the retry arrives after a newer write.

    If the shard `moves` before that write, the retry reaches its new owner.
    """
    driver.join("g1")
    driver.call(*PUT, client=ADMIN)
    lost = driver.drop_replies("c1")
    driver.invoke("c1", *call)
    driver.reach("a reply is lost", lambda: lost.messages)
    if moves:
        with stopped(driver):
            driver.join("g2")
            driver.leave("g1")
            driver.invoke(ADMIN, "put", KEY, NEWER)
            complete(driver, ADMIN, when="after a move")
    else:
        driver.call("put", KEY, NEWER, client=ADMIN)
    lost.lift()
    driver.finish()


def reset(driver: Driver, keys: Sequence[str]) -> None:
    """Read `keys`, so that the history shows a lost write, and give each of them `VALUE`."""
    puts = [("put", key, VALUE) for key in keys]
    transact(driver, ADMIN, [*each("get", keys), *puts])
    complete(driver)


def finish_round(driver: Driver, keys: Sequence[str]) -> None:
    driver.wait(4 * HOP_MS)
    driver.repair()
    complete(driver, when="after a link between two groups was repaired")
    reset(driver, keys)


def unchanged_on_locked_key(driver: Driver, *, f: str, in_transaction: bool) -> None:
    """At each step of a transaction, clients read one of its keys, and write to the other.

    `f` is "put", of the key's old value, or "append", of an empty string.
    """
    value = VALUE if f == "put" else ""
    keys = start(driver)
    reset(driver, keys)
    for _ in sweep_messages(driver, lambda: transact(driver, "c1", each("append", keys)), stops="link"):
        for client, read, written in zip(("c2", "c3"), keys, reversed(keys), strict=True):
            driver.invoke(client, "get", read)
            if in_transaction:
                driver.invoke(client, "txn", None, [(f, written, value)])
            else:
                driver.invoke(client, f, written, value)
        finish_round(driver, keys)


def partly_unchanged_transaction(driver: Driver) -> None:
    """A transaction changes only the last of its three keys. At each step, other clients append to them."""
    keys = start(driver)
    *unchanged, last = keys
    steps = [*(("put", key, VALUE) for key in unchanged), ("append", last)]
    reset(driver, keys)
    for _ in sweep_messages(driver, lambda: transact(driver, "c1", steps), stops="link"):
        driver.wait(HOP_MS)
        for client, key in zip(("c2", "c3"), unchanged, strict=True):
            driver.invoke(client, "append", key)
            driver.invoke(client, "append", last)
        finish_round(driver, keys)
