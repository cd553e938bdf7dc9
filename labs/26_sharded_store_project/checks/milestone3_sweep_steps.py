"""Sweeps in which a fault strikes a group after each of its steps in a migration, whatever the steps are."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from given import CONTROLLER, VR_HEARTBEAT_MS, ApplyReport, ClientReply, GroupId, VRPrepareOk, group_of

from checks.driver import ADMIN, Driver, drive
from checks.milestone3_handover import (
    CLIENTS,
    COMMIT_MS,
    NEW,
    OLD,
    SNAPSHOT_WAIT_MS,
    Archive,
    Handover,
    cut_off,
    no_transfers,
    probe,
    require_arrival,
)
from labkit import NodeId
from labkit.testing import Program

STEPS_MAX = 10
QUIET_MS = 450
"""A migration counts as over if the group takes no step for this long after the shard's installation."""
HEAD_START_MS = 250
CATCH_UP_MS = VR_HEARTBEAT_MS + 50

Fault = Callable[[Handover, GroupId], str]
"""Injects a fault in a group, and describes it. It leaves the system healthy, if one replica short."""


class Steps:
    """Counts the events in which a group's leader appends or applies a new entry, or sends a new message."""

    def __init__(self, driver: Driver, group: GroupId) -> None:
        self._rows, self._leader = driver.run.trace.rows, driver.leader(group)
        self._others = frozenset(driver.members([other for other in driver.groups if other != group]))
        self._row, self._count = len(self._rows), 0
        self._seen: set[tuple[str, Any]] = set()
        self.last = "just as a migration was requested"

    def count(self) -> int:
        """Return the number of steps so far. Call this after every event."""
        action = ""
        for _, kind, node, peer, data, _ in self._rows[self._row :]:
            if node != self._leader:
                continue
            if kind == "fact" and type(data[1]) is ApplyReport and self._is_new(kind, data[1].entry):
                action = f"applied log entry {data[1].index}"
            elif (
                kind == "save"
                and list(data) == ["vr_entries"]
                and self._is_new(kind, data["vr_entries"][-1:])
            ):
                action = action or "submitted a log entry"
            elif kind == "send" and peer in self._others and self._is_new(kind, data):
                action = action or f"sent {type(data).__name__} to {group_of(peer)}"
        self._row = len(self._rows)
        if action:
            self._count += 1
            self.last = f"during a migration, when {self._leader} had just {action}"
        return self._count

    def _is_new(self, kind: str, content: Any) -> bool:
        """Duplicates are not steps. They would use up STEPS_MAX before the end of the migration."""
        is_new = (kind, content) not in self._seen
        self._seen.add((kind, content))
        return is_new


def run_to_step(handover: Handover, group: GroupId, step: int, last_to_learn: GroupId) -> str:
    """Start a move, and run until `group` has taken this many steps. Describe the last, or return ""."""
    driver = handover.driver
    handover.start()
    steps = Steps(driver, group)
    if last_to_learn:
        delay = driver.drop(CONTROLLER, last_to_learn)
        driver.until(lambda: steps.count() >= step, HEAD_START_MS)
        delay.lift()
    driver.until(lambda: steps.count() >= step or handover.is_installed(), 3_000)
    return steps.last if driver.until(lambda: steps.count() >= step, QUIET_MS) else ""


def sweep_steps(handover: Handover, group: GroupId, fault: Fault, *, lags: bool = False) -> None:
    """Repeat a move, with the fault after 0, 1, 2, ... steps of `group`, until it has no more steps.

    If the group `lags`, the other one learns of each move first. Otherwise a new owner learns first, so that
    its steps come in the same order every time.
    """
    driver, last_to_learn = handover.driver, group if lags else OLD if group == NEW else ""
    if fault is replay:
        handover.archive = Archive(driver)
    for step in range(STEPS_MAX + 1):
        if fault is restore_and_lead:
            driver.partition(successor(driver, group), group)
            handover.is_faulty = True
        if not (moment := run_to_step(handover, group, step, last_to_learn)):
            handover.complete("after a move")
            return
        handover.complete_and_return(f"after {fault(handover, group)} {moment}")


def successor(driver: Driver, group: GroupId) -> NodeId:
    """Return the primary of the group's next view."""
    replicas = driver.members(group)
    return replicas[(replicas.index(driver.leader(group)) + 1) % len(replicas)]


def replace_leader(handover: Handover, group: GroupId) -> NodeId:
    """Crash the group's leader, wait for the next one, and return the old one."""
    driver = handover.driver
    old = driver.leader(group)
    driver.crash(old)
    handover.is_faulty = True
    driver.reach("a group changes its leader", lambda: driver.leader(group) != old)
    driver.wait(COMMIT_MS)
    return old


# -- the faults ------------------------------------------------------------------------------------


def crash_leader(handover: Handover, group: GroupId) -> str:
    """The leader's last messages are lost, and its successor has applied the same entries as a backup."""
    with cut_off(handover.driver, group):
        handover.driver.wait(CATCH_UP_MS)
        old = replace_leader(handover, group)
        handover.probe()
    return f"{old} crashed"


def depose_leader(handover: Handover, group: GroupId) -> str:
    """The leader's uncommitted entries are lost, but other groups receive whatever it sends them."""
    driver = handover.driver
    with cut_off(driver, group, may_send=True):
        old = driver.depose(group)
        handover.is_faulty = True
        driver.wait(COMMIT_MS)
        handover.probe()
    return f"{old} was cut off from its group"


def restart_group(handover: Handover, group: GroupId) -> str:
    """The group applies its latest entries again, and does not hear from the other groups for a while."""
    with cut_off(handover.driver, group, may_send=True):
        handover.driver.reboot(group)
        handover.driver.wait(HEAD_START_MS)
        handover.probe()
    return f"all of {group} restarted"


def restart_from_snapshot(handover: Handover, group: GroupId, may_send: bool = False) -> str:
    """The group forgets all that its snapshot lacks. With `may_send`, others have acted on its promises."""
    driver = handover.driver
    with cut_off(driver, group, may_send=may_send):
        driver.wait(SNAPSHOT_WAIT_MS)
        driver.reboot(group)
        driver.wait(COMMIT_MS)
        handover.probe()
    return f"all of {group} took a snapshot and restarted"


def restore_and_lead(handover: Handover, group: GroupId) -> str:
    """A replica that has missed the move so far gets a snapshot, and then becomes the leader."""
    driver = handover.driver
    with cut_off(driver, group):
        driver.wait(SNAPSHOT_WAIT_MS)
        driver.run.heal()
        driver.wait(CATCH_UP_MS)
        replace_leader(handover, group)
        handover.probe()
    return f"{driver.leader(group)} restored a snapshot and took over"


def commit_slowly(handover: Handover, group: GroupId) -> str:
    """Commands and retransmissions queue up in the log, so the state changes between submit and apply.

    The entry in flight commits first, and those behind it much later. The old owner's replies are lost, so
    the commands that it executes last are retried at the new owner.
    """
    driver = handover.driver
    replicas = driver.members(group)

    def is_acknowledgement(source: NodeId, _destination: NodeId, message: Any) -> bool:
        return type(message) is VRPrepareOk and source in replicas

    def is_for_first_entry(source: NodeId, destination: NodeId, message: Any) -> bool:
        is_first = not first.messages or message == first.messages[0][2]
        return is_first and is_acknowledgement(source, destination, message)

    first = driver.run.hold(is_for_first_entry, f"the next commit in {group}")
    later = driver.run.hold(is_acknowledgement, f"later commits in {group}")
    replies = driver.drop(OLD, driver.clients, kinds=ClientReply)
    handover.probe()
    driver.wait(200)
    later.lift()
    first.release()
    driver.wait(0)
    still_later = driver.run.hold(is_acknowledgement, f"later commits in {group}")
    driver.wait(HEAD_START_MS)
    still_later.release()
    later.release()
    driver.wait(HEAD_START_MS)
    replies.lift()
    return f"the log of {group} was slow to commit"


def replay(handover: Handover, group: GroupId) -> str:
    """The current messages are lost, and duplicates of all earlier ones arrive instead."""
    driver = handover.driver
    with cut_off(driver, group):
        driver.wait(COMMIT_MS)
    if handover.archive is not None:
        handover.archive.replay()
    with cut_off(driver, group):
        driver.wait(COMMIT_MS)
        handover.probe()
    return "duplicates of old messages arrived"


def next_configuration(handover: Handover, _group: GroupId) -> str:
    """The two groups cannot talk, and either may go on to a configuration that moves nothing."""
    driver = handover.driver
    with no_transfers(driver):
        driver.finish(ADMIN)
        for _ in range(2):
            driver.move(handover.shard, NEW)
        driver.wait(QUIET_MS)
        handover.probe()
    return f"{OLD} and {NEW} were disconnected for two more configurations"


def early_return(handover: Handover, _group: GroupId) -> str:
    """The shard is assigned back while the old owner may still have a copy, which is stale by then."""
    driver = handover.driver
    with no_transfers(driver):
        driver.wait(HEAD_START_MS)
        handover.probe()
        driver.invoke(ADMIN, "move", handover.shard, OLD)
        driver.wait(QUIET_MS)
        handover.probe()
    return f"{OLD} and {NEW} were disconnected until the shard was assigned back"


def new_owner_leaves(handover: Handover, _group: GroupId) -> str:
    """The old owner is cut off from the new one, which passes the shard on to g3 and leaves."""
    driver = handover.driver
    rules = driver.drop(OLD, NEW), driver.drop(NEW, OLD)
    driver.finish(ADMIN)
    driver.move(handover.shard, "g3")
    driver.leave(NEW)
    driver.wait(QUIET_MS)
    probe(driver, handover.key, driver.leader("g3"), driver.leader(OLD))
    for rule in rules:
        rule.lift()
    what = f"{OLD} and {NEW} were disconnected until {NEW} had left"
    require_arrival(driver, f"after {what}")
    if handover.on_complete is not None:
        handover.on_complete(f"after {what}")
    driver.join(NEW)
    return what


def step_sweep(
    driver: Driver, group: GroupId, fault: Fault, by_leave: bool = False, lags: bool = False
) -> None:
    sweep_steps(Handover(driver, by_leave=by_leave), group, fault, lags=lags)


def drive_sweeps(
    program: Program, fault: Fault, replicas: int, scenario: Callable[..., None] = step_sweep
) -> None:
    """Sweep the old owner's steps and then the new owner's. The other group has one replica."""
    for group, sizes in (OLD, (replicas, 1)), (NEW, (1, replicas)):
        drive(program, partial(scenario, group=group, fault=fault), groups=sizes, clients=CLIENTS)
