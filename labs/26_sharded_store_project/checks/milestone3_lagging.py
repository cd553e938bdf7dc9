"""Milestone 3: later configurations send a shard onward while one of its moves is still stuck."""

from __future__ import annotations

from collections.abc import Sequence

from given import CONTROLLER, GroupId

from checks.driver import ADMIN, Driver
from checks.milestone3_handover import NEW, OLD, SNAPSHOT_WAIT_MS, probe, require_arrival, write_at_owner

ROUND_MS = 250
"""Enough for a group to learn of a configuration and to act on it."""

DETOURS: list[tuple[tuple[GroupId, GroupId], Sequence[GroupId]]] = [
    ((OLD, NEW), ("g1", "g3")),
    ((OLD, NEW), ("g3", "g1", "g2")),
    ((OLD, NEW), ("g1", "g2", "g3")),
    ((OLD, CONTROLLER), ("g3", "g1", "g3")),
    ((NEW, CONTROLLER), ("g1", "g3", "g2")),
]
"""Two groups that cannot communicate, and the owners that follow OLD and NEW."""


def _begin(driver: Driver) -> int:
    driver.join(*driver.groups)
    shard = driver.shards_of(OLD)[0]
    driver.call("append", f"x{shard}")
    return shard


def detour(driver: Driver, cut: tuple[GroupId, GroupId], route: Sequence[GroupId]) -> None:
    """A link fails just as NEW installs a shard, so OLD may still have its copy. Each later owner writes."""
    shard = _begin(driver)
    key = f"x{shard}"
    driver.invoke(ADMIN, "move", shard, NEW)
    driver.reach("a shard arrives", lambda: shard in driver.monitor.holdings[NEW], driver.settling_ms)
    driver.partition(*cut)
    probe(driver, key, driver.leader(NEW))
    for group in route:
        driver.move(shard, group)
        driver.wait(ROUND_MS)
        probe(driver, key, driver.leader(group))
    driver.repair()
    when = f"after shard {shard} was reassigned several times while {' and '.join(cut)} were disconnected"
    require_arrival(driver, when)
    driver.finish(when=when)
    write_at_owner(driver, key, when=when)
    driver.call("get", key, when=when)


def backlog(driver: Driver, route: Sequence[GroupId], retired: GroupId, restart: bool = False) -> None:
    """A shard cannot leave OLD during a whole route. No unfinished move may outlast the settling time.

    One that does shows when a group of the route is shut down, and the shard visits the others again.
    With `restart`, the groups restart from snapshots that were taken while the moves were waiting.
    """
    shard = _begin(driver)
    driver.partition(OLD, [CONTROLLER, *driver.groups])
    for group in route:
        driver.move(shard, group)
    driver.wait(ROUND_MS)
    if restart:
        driver.wait(SNAPSHOT_WAIT_MS)
        driver.reboot(CONTROLLER, *driver.groups)
    driver.repair()
    require_arrival(driver, f"after {OLD} came back, having missed {len(route)} moves of shard {shard}")
    driver.leave(retired)
    driver.settle()
    driver.crash(retired)
    when = f"after the groups had caught up, and {retired} had left and was shut down"
    for group in driver.config.groups:
        driver.move(shard, group)
        require_arrival(driver, when)
        write_at_owner(driver, f"x{shard}", when=when)
    driver.call("get", f"x{shard}", when=when)
