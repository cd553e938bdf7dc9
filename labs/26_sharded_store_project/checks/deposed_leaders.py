"""Directed schedules in which a deposed leader has recent evidence that it still leads.

They apply to the controller and to a shard group. Each completes `write` at the new leader, and then sends
`read` to the old one. They need a group of three replicas, and the clients c1, c2 and c3.
"""

from __future__ import annotations

from collections.abc import Callable

from given import VR_TIMEOUT_MS, GroupId

from checks.driver import Driver
from checks.retries import Call
from labkit import NodeId

ROUND_TRIP_MS = 15
HEARTBEATS_MS = 220
"""Enough for a program's own periodic messages to be answered, too."""
WHEN = "while a deposed leader was reachable"

Schedule = Callable[[Driver, GroupId, Call, Call], None]


def addressed_to(server: NodeId, call: Call) -> Call:
    return f"{call[0]}@{server}", call[1], call[2]


def late_acknowledgements(driver: Driver, group: GroupId, write: Call, read: Call) -> None:
    """The backups' answers to a leader, for a write and then for a read, arrive after it has been replaced.

    They prove only that it led when it asked. One read reaches it just before them, and one just after.
    """
    for call in write, read:
        old = driver.leader(group)
        backups = [id for id in driver.members(group) if id != old]
        driver.call(*addressed_to(old, write))
        late = driver.run.hold(
            lambda source, to, _: source in backups and to == old,  # noqa: B023
            f"messages from the backups to {old}",
        )
        driver.invoke("c1", *addressed_to(old, call))
        driver.wait(HEARTBEATS_MS)
        late.lift()
        driver.depose(group)
        driver.call(*addressed_to(driver.leader(group), write), client="c2", when=WHEN)
        driver.invoke("c2", *addressed_to(old, read))
        driver.wait(ROUND_TRIP_MS)
        driver.run.heal()  # only for this instant, because a cut link would lose the held messages
        late.release()
        driver.wait(0)
        driver.partition(old, group)
        driver.invoke("c3", *addressed_to(old, read))
        driver.finish(when=WHEN)
        driver.repair()
        driver.wait(HEARTBEATS_MS)


def sudden_view_change(driver: Driver, group: GroupId, write: Call, read: Call) -> None:
    """A delayed vote replaces a leader right after it has committed, so no lease is short enough.

    Both backups time out, but do not hear each other. The successor then helps to commit one more write.
    """
    replicas, old = driver.members(group), driver.leader(group)
    successor, other = (replicas[(replicas.index(old) + step) % len(replicas)] for step in (1, 2))
    for client in driver.clients:
        driver.call(*read, client=client)
    driver.partition(old, group)
    votes = driver.run.hold(
        lambda source, to, _: {source, to} == {successor, other}, f"messages between {successor} and {other}"
    )
    driver.wait(VR_TIMEOUT_MS[1] + ROUND_TRIP_MS)
    votes.lift()
    driver.run.heal()
    driver.partition(other, group)
    driver.call(*addressed_to(old, write), when="although a majority of its group was connected")
    driver.run.heal()
    driver.partition(old, group)
    votes.release()
    driver.reach("a group changes its leader", lambda: driver.leader(group) != old)
    driver.wait(ROUND_TRIP_MS)
    driver.call(*addressed_to(driver.leader(group), write), client="c2", when=WHEN)
    driver.call(*addressed_to(old, read), client="c3", when=WHEN)


LEASE_SCHEDULES: tuple[Schedule, ...] = (late_acknowledgements, sudden_view_change)
