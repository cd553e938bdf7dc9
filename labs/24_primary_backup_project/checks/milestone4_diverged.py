"""Lab 24, milestone 4: a server rejoins with state that the primary does not have.

Whichever server executes an operation first is ahead of the other for a moment. If it is removed then, the
next state transfer must erase the difference. A key or a session that the primary lacks is the hardest case,
because nothing in the transfer overwrites it.
"""

from __future__ import annotations

from checks.driver import AUDITOR, WRITERS, Driver
from checks.milestone2_backup import audit_before_retries
from checks.milestone3_new_backups import crash_on_acknowledgement
from checks.milestone4_fencing import suspect
from labkit import NodeId

REPLICATION_MS = 100
"""Enough for a request to reach the backup, even if the primary collects a batch first."""
SEQUELS = ("retries", "reads", "another write")
"""The clients' possible activities between the server's return and its promotion."""


def warm_up_without_c1(driver: Driver) -> None:
    """Like `warm_up`, but c1 has no session afterwards."""
    driver.recover()
    driver.load(1, WRITERS[1:])
    driver.expect_progress()


def diverge(driver: Driver, first: NodeId) -> None:
    """Start c1's first operation, on a new key, and an append of c2. Then keep both from retrying.

    A design with one operation in flight replicates only that of the `first` client.
    """
    for client in sorted(("c1", "c2"), key=lambda client: client != first):
        driver.invoke(client, "append", "new" if client == "c1" else "x")
        driver.wait(REPLICATION_MS)
    driver.mute("c1", "c2")


def remove_and_readmit(driver: Driver, leaver: NodeId, stayer: NodeId, misses_view: bool) -> None:
    """Remove `leaver` and make it the backup of `stayer`, which may miss the view in between.

    With two servers, `leaver` always misses that view. With three, it sees the spare take its place.
    """
    lost_views = driver.drop_views(stayer) if misses_view else None
    lost_pings = suspect(driver, leaver)
    driver.wait(200)  # the other servers ping in this time
    lost_pings.lift()
    if driver.state.view.backup is not None and driver.backup != leaver:
        driver.wait(200)
        suspect(driver, driver.backup)
    driver.reach("the server is made backup", lambda: driver.state.view.backup and driver.backup == leaver)
    number = driver.state.view.number
    driver.wait(15)  # replies with the previous view are still in flight
    if lost_views:
        lost_views.lift()
    driver.reach(
        "both servers learn of the view",
        lambda: min(driver.state.told[leaver], driver.state.told[stayer]) >= number,
    )


def take_over(driver: Driver, sequel: str) -> None:
    """Promote the server that has returned, once it is the backup and the clients have run the `sequel`."""
    driver.reach_settled()
    if sequel == "retries":
        driver.recover()
    else:
        if sequel == "another write":
            driver.invoke("c3", "append", "new")
        driver.audit()
        driver.reach_idle("c3", AUDITOR)
    driver.fail_over()
    driver.wait(20)
    audit_before_retries(driver)


def rejoin_diverged(driver: Driver, role: str, first: NodeId, misses_view: bool, sequel: str) -> None:
    """The server in this `role` is not heard, leaves, returns as backup, and takes over.

    A primary that `misses_view` is never without a backup, so it cannot finish its pending operations alone.
    """
    warm_up_without_c1(driver)
    leaver, stayer = (driver.primary, driver.backup) if role == "primary" else (driver.backup, driver.primary)
    lost = driver.drop_link(leaver, stayer)
    diverge(driver, first)
    remove_and_readmit(driver, leaver, stayer, misses_view)
    lost.lift()
    take_over(driver, sequel)


def rejoin_under_spare(driver: Driver, first: NodeId, sequel: str) -> None:
    """A backup that is ahead returns to a primary that has never seen its last operations."""
    warm_up_without_c1(driver)
    driver.drop_link(driver.backup, driver.primary)
    diverge(driver, first)
    lost_pings = suspect(driver, driver.backup)
    crash = crash_on_acknowledgement(driver)
    driver.reach("the primary crashes right after it acknowledges", lambda: crash.node)
    lost_pings.lift()
    take_over(driver, sequel)
