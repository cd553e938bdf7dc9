"""Lab 24: a fault for the sweeps, in which a restart is followed by the earlier incarnation's messages.

A server that mistakes itself for its earlier incarnation does harm only while another server is still in the
same old view, and only until it learns a newer view. So it gets the old messages one view at a time.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from given import VIEW_SERVICE

from checks.driver import Driver
from checks.phases import LEARN_MS, await_view, block_transfer, probe, reconnect
from labkit import NodeId
from labkit.testing import DATA, ID, KIND, NODE, PEER

Row = tuple[Any, ...]


def restart_among_old_messages(driver: Driver, target: NodeId) -> None:
    """Restart `target`. It gets the messages for its earlier incarnations, and the others get theirs."""
    views = _sends_by_view(driver)
    driver.run.partition([VIEW_SERVICE], [target])
    driver.reboot(target)
    for members, sends in views:
        driver.deliver_copies(_distinct([row for row in sends if row[PEER] == target]))
        if target in members and len(members) == 2:
            probe(driver)
            driver.wait(LEARN_MS)  # the other server of that view may retransmit
    reconnect(driver)
    if not driver.state.is_stuck():
        await_view(driver)
        block_transfer(driver)
    sent = [row for _, sends in views for row in sends if row[NODE] == target and row[PEER] in driver.servers]
    driver.deliver_copies(_distinct(sent))


def _sends_by_view(driver: Driver) -> list[tuple[list[NodeId], list[Row]]]:
    """Return each view's servers, and all that was sent while it was the view service's current view."""
    views: list[tuple[list[NodeId], list[Row]]] = [([], [])]
    for row in driver.run.trace.rows:
        if row[KIND] == "send":
            views[-1][1].append(row)
        elif row[KIND] == "save" and row[NODE] == VIEW_SERVICE and "view" in row[DATA]:
            view = row[DATA]["view"]
            views.append(([server.id for server in (view.primary, view.backup) if server], []))
    return views


def _distinct(sends: Sequence[Row]) -> list[int]:
    """Return the ids of these messages, without their retransmissions."""
    first: dict[Row, int] = {}
    for row in sends:
        first.setdefault((row[NODE], row[PEER], row[DATA]), row[ID])
    return list(first.values())
