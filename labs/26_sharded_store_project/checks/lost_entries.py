"""Directed schedules in which a leader's entries are lost in a view change, and it later leads again.

It does not restart in between, so it still has its unreplicated attributes. The group needs three replicas.
"""

from __future__ import annotations

from given import GroupId

from checks.driver import Driver
from checks.retries import Call

RETRY_MS = 220
"""Enough for one round of retries, and too short for a view change."""
WHEN = "after a leader lost its uncommitted entries in a view change, and later became the leader again"


def strand_leader(driver: Driver, group: GroupId) -> None:
    """Cut a leader off from its backups, and let it submit entries that will never commit."""
    driver.partition(driver.leader(group), group)
    driver.wait(RETRY_MS)


def lead_again(driver: Driver, group: GroupId) -> None:
    """Replace the group's leader until it is the same replica again. This heals all partitions."""
    first = driver.leader(group)
    for _ in driver.members(group):
        driver.depose(group)
        driver.run.heal()
        driver.wait(RETRY_MS)
        if driver.leader(group) == first:
            break
    driver.reach("a deposed leader leads again", lambda: driver.leader(group) == first, 0)


def retry_lost_command(driver: Driver, group: GroupId, call: Call) -> None:
    """Only the leader that loses c1's command gets it, and gets its retry when it leads again."""
    leader = driver.leader(group)
    driver.drop("c1", [id for id in driver.members(group) if id != leader])
    driver.invoke("c1", f"{call[0]}@{leader}", *call[1:])
    strand_leader(driver, group)
    driver.drop("c1", group)
    lead_again(driver, group)
    driver.repair()
    driver.finish("c1", when=WHEN)
