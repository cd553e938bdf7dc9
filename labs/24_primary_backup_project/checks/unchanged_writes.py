"""Lab 24: writes that seem to change nothing, and still need the backup and a session entry.

These schedules are short, because repeated values slow down the search for a linearization.
"""

from __future__ import annotations

from given import Reply, Request

from checks.driver import AUDITOR, LATE_MS, Driver

VALUE = "same"
UNCHANGING = {"put": VALUE, "append": ""}
"""The argument with which each kind of write leaves `VALUE` as it is."""


def complete(driver: Driver, client: str, f: str, key: str, value: str | None = None) -> None:
    driver.invoke(client, f, key, value)
    driver.expect_progress()


def duplicate_of_unchanged_put(driver: Driver) -> None:
    """A put of the current value arrives again after a newer write, and must not take effect.

    Its client then sends the same command as a new operation, which must.
    """
    driver.recover()
    complete(driver, "c2", "put", "x", VALUE)
    copies = driver.hold("c1", kinds=Request, copy=True)
    complete(driver, "c1", "put", "x", VALUE)
    copies.lift()
    complete(driver, "c2", "append", "x")
    driver.replay(copies)
    complete(driver, AUDITOR, "get", "x")
    complete(driver, "c1", "put", "x", VALUE)


def unchanged_put_across_failover(driver: Driver) -> None:
    """A put of the current value completes late, after its retry has set out for the next primary.

    That retry arrives after a newer write. Only the former backup's session table can recognize it.
    """
    driver.recover()
    complete(driver, "c2", "put", "x", VALUE)
    complete(driver, "c2", "append", "empty", "")  # this creates the key
    replies = driver.hold(to="c1", kinds=Reply)
    retries = driver.hold("c1", driver.backup, kinds=Request)
    driver.invoke("c1", "put", "x", VALUE)
    driver.reach("a reply is delayed", lambda: replies.messages)
    driver.fail_over()
    driver.reach("a client retries at the new primary", lambda: retries.messages)
    driver.replay(replies)
    driver.recover()
    complete(driver, "c2", "append", "x")
    driver.replay(retries)


def unchanged_write_at_deposed_primary(driver: Driver, f: str) -> None:
    """An idle, deposed primary gets a write that changes nothing in its own, outdated store."""
    driver.recover()
    complete(driver, "c1", "put", "x", VALUE)
    old = driver.primary
    driver.drop_views(old, "c1")
    driver.drop_link("c2", old)
    driver.drop_pings(old)
    driver.reach_view(after=driver.state.view.number)
    driver.invoke("c2", "append", "x")
    driver.reach_idle("c2")
    driver.invoke("c1", f, "x", UNCHANGING[f])
    driver.wait(LATE_MS)
