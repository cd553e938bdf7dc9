"""Lab 24: short runs through each phase of the protocol, for the sweeps in `sweeps`.

A phase requires nothing and limits its waits, because a sweep's fault may keep it from its goal. Many end in
a delicate state: with a write that the backup lacks, an unfinished state transfer, or a deposed primary.
"""

from __future__ import annotations

from given import PING_MS, VIEW_SERVICE

from checks.driver import WRITERS, Driver
from labkit import NodeId
from labkit.testing import long_pause

ROUND_MS = 30
"""Enough for a request to reach the backup, and for the answers to return."""
LEARN_MS = PING_MS * 3 // 2 + 10
"""Within this time, every server pings and gets the current view."""
VIEW_MS = 800
"""Enough to suspect a server, or to transfer the state."""


def ask(driver: Driver, client: NodeId, f: str, key: str = "x") -> None:
    """Invoke an operation, and give it time to complete."""
    driver.invoke(client, f, key)
    driver.until(lambda: not driver.pending(client), 3 * PING_MS)


def probe(driver: Driver) -> None:
    """Let each idle client read at the server that it takes for the primary."""
    for client in WRITERS:
        if not driver.pending(client):
            driver.invoke(client, "get", "x")
    driver.wait(ROUND_MS)


def reconnect(driver: Driver) -> None:
    """Restore all links but those from c3, whose retries could hide the loss of its write."""
    driver.run.heal()
    for id in driver.servers:
        driver.run.cut("c3", id)


def await_view(driver: Driver) -> None:
    number = driver.state.view.number
    driver.until(lambda: driver.state.view.number > number, VIEW_MS)


def block_transfer(driver: Driver) -> None:
    """Let the servers learn the current view, while its backup hears nothing from its primary."""
    if driver.state.view.backup is not None:
        driver.run.cut(driver.primary, driver.backup)
    driver.wait(LEARN_MS)


def reboot_safely(driver: Driver, id: NodeId) -> None:
    """Restart a server, unless that could leave the system stuck. The view changes at its first ping."""
    if driver.state.can_fail_over():
        driver.reboot(id)
        await_view(driver)


def forwarding(driver: Driver) -> None:
    driver.until(lambda: driver.state.is_settled(), VIEW_MS)
    for client in "c2", "c3", "c4":
        driver.invoke(client, "append", "x")
    ask(driver, "c1", "put", "y")
    ask(driver, "c1", "get")
    driver.wait(ROUND_MS)


def unreplicated_write(driver: Driver) -> None:
    """The backup misses an append, which its client does not retry."""
    driver.run.cut(driver.primary, driver.backup)
    driver.invoke("c3", "append", "x")
    driver.wait(ROUND_MS)
    for id in driver.servers:
        driver.run.cut("c3", id)


def primary_is_deposed(driver: Driver) -> None:
    """The backup takes over. The old primary and c2 do not learn of that."""
    driver.run.partition([VIEW_SERVICE], [driver.primary, "c2"])
    await_view(driver)
    block_transfer(driver)


def backup_is_removed(driver: Driver) -> None:
    """The backup loses contact with the view service. An idle server replaces it, if there is one."""
    reconnect(driver)
    driver.run.partition([VIEW_SERVICE], [driver.backup])
    await_view(driver)
    block_transfer(driver)


def successor_serves(driver: Driver) -> None:
    """The state transfer ends, and a write completes. Then c2 reads at the old primary."""
    driver.run.heal(driver.primary)
    for id in driver.servers:
        driver.run.cut("c3", id)
    driver.until(lambda: driver.state.is_acknowledged, VIEW_MS)
    ask(driver, "c1", "append")
    driver.invoke("c2", "get", "x")
    driver.wait(ROUND_MS)


def old_primary_returns(driver: Driver) -> None:
    """It becomes the backup. If another server has that role, a restart of that server makes room."""
    reconnect(driver)
    if driver.state.view.backup is None:
        await_view(driver)
    else:
        driver.wait(LEARN_MS)
        reboot_safely(driver, driver.backup)
    block_transfer(driver)


def transfer_ends(driver: Driver) -> None:
    reconnect(driver)
    driver.until(lambda: driver.state.is_settled(), VIEW_MS)
    ask(driver, "c1", "append")
    ask(driver, "c1", "append", "y")


def unconfirmed_write(driver: Driver) -> None:
    """The backup has an append, but the primary does not learn that."""
    driver.run.cut(driver.backup, driver.primary)
    driver.invoke("c4", "append", "x")
    driver.wait(ROUND_MS)


def primary_restarts(driver: Driver) -> None:
    reboot_safely(driver, driver.primary)
    reconnect(driver)
    block_transfer(driver)


def backup_restarts(driver: Driver) -> None:
    reboot_safely(driver, driver.backup)
    block_transfer(driver)


def more_writes(driver: Driver) -> None:
    transfer_ends(driver)
    ask(driver, "c2", "put", "z")
    ask(driver, "c1", "append")


CRASHES = [
    forwarding,
    unreplicated_write,
    backup_restarts,
    transfer_ends,
    unconfirmed_write,
    primary_restarts,
    transfer_ends,
]
"""These use only the faults of milestone 3."""
PARTITIONS = [
    forwarding,
    unreplicated_write,
    primary_is_deposed,
    successor_serves,
    old_primary_returns,
    transfer_ends,
    unconfirmed_write,
    primary_restarts,
    more_writes,
]
ROTATION = [forwarding, backup_is_removed, transfer_ends, primary_is_deposed, successor_serves]
"""With three servers, the first backup later follows another primary."""
OLD_AGE = [forwarding, more_writes, long_pause]
