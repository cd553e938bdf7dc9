"""Lab 24, milestone 4: what a gap in one view's replication leaves behind for a later view.

Many designs number their messages from 1 in each view. A buffered operation or a recorded acknowledgement
from an earlier view then does no harm until the new view reaches its number, so the scenario goes that far.
"""

from __future__ import annotations

from checks.driver import WRITERS, Driver
from checks.milestone2_backup import audit_before_retries, warm_up
from checks.milestone4_fencing import suspect
from labkit import NodeId
from labkit.testing import Rule


def leave_gap(driver: Driver, source: NodeId, destination: NodeId) -> None:
    """On one link, lose the messages of one operation, deliver those of the next ones, and lose the rest."""
    lost = driver.drop_link(source, destination)
    driver.invoke("c1", "append", "x")
    driver.wait(22, 30)
    lost.lift()
    driver.drop(where=lambda *sent: sent in lost.messages, what="retransmissions of the lost messages")
    for client in WRITERS[1:]:
        driver.invoke(client, "append", "x")
    driver.wait(22, 30)
    driver.drop_link(source, destination)


def append_until_early_reply(driver: Driver, count: int) -> None:
    """Hold back each append's replication until the next one has started. Stop if the latest completes."""
    link = driver.primary, driver.backup

    def hold_briefly() -> Rule:
        held = driver.hold(where=lambda a, b, _: (a, b) == link, what=" → ".join(link))
        driver.wait(25)
        held.lift()
        return held

    previous: list[Rule] = []
    for number in range(count):
        driver.invoke(WRITERS[number % len(WRITERS)], "append", "x")
        latest = hold_briefly()
        for held in previous:
            held.release()
        driver.wait(0)
        previous = [latest, hold_briefly()]
        if not driver.state.pending:
            return
    driver.recover()


def rejoin_after_gap(driver: Driver, role: str, lost_from: str) -> None:
    """After a gap, the two servers lose their roles and regain them. The new view outlasts the old one."""
    warm_up(driver)
    pair = driver.primary, driver.backup
    leave_gap(driver, *(pair if lost_from == "primary" else pair[::-1]))
    operations = driver.state.invoked
    suspect(driver, getattr(driver, role))
    driver.wait(150)  # the primary learns of the view before the link is repaired, so the gap stays
    driver.recover()
    if role == "primary":
        suspect(driver, driver.primary)
        driver.recover()
    append_until_early_reply(driver, operations + 4)
    driver.fail_over()
    driver.wait(20)
    audit_before_retries(driver)
