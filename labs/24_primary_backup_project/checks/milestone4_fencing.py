"""Lab 24, milestone 4: deposed primaries, and messages from old views."""

from __future__ import annotations

from functools import partial
from itertools import product
from typing import Any

from given import ViewReply

from checks.driver import WRITERS, Driver, checks, run_scenario
from checks.milestone2_backup import audit_before_retries, warm_up
from checks.milestone3_new_backups import CAUSES, crash_on_acknowledgement, replace_server
from checks.milestone4_delayed import sweep_delayed_messages
from checks.sweeps import sweep_earlier_incarnations, sweep_old_messages
from checks.unchanged_writes import UNCHANGING, unchanged_write_at_deposed_primary
from labkit import NodeId
from labkit.testing import Program, Rule

with_partitions = partial(run_scenario, milestone=4)
BELIEVERS = WRITERS[:3]
"""The clients that still believe in a deposed primary."""
ISOLATIONS = ("view service", "all servers", "pause", "slow clock", "fast clock", "restart")
MOMENTS = ("before the view", "before the transfer", "after the transfer", "during an operation")
UNCONFIRMED = "while the backup's answers are lost"
"""A further moment: the backup has an operation, and the primary does not know that yet."""


def suspect(driver: Driver, id: NodeId) -> Rule:
    """Lose the pings of the primary or the backup until the view changes. The caller lifts the rule."""
    rule = driver.drop_pings(id)
    driver.reach_view(after=driver.state.view.number)
    return rule


def change_clock_speed(driver: Driver, id: NodeId, speed: float) -> None:
    """Change the speed of a clock that has been exact so far, without making it jump."""
    driver.run.set_clock(id, skew_ms=driver.run.now_ms * (1 - speed), drift_ppm=round((speed - 1) * 1e6))


def is_view_without_backup(_source: NodeId, _destination: NodeId, message: Any) -> bool:
    return isinstance(message, ViewReply) and message.view.backup is None


def deposed_primary(driver: Driver, isolation: str, is_quiet: bool) -> None:
    """Replace the primary without telling it or some clients, and let those use it after a newer write.

    If it `is_quiet`, no write is pending there when the first reads arrive.
    """
    warm_up(driver)
    run, old, successor = driver.run, driver.primary, driver.backup
    driver.drop_views(old, *BELIEVERS)
    if is_quiet:
        driver.drop_link("c4", old)
    if isolation in ("all servers", "slow clock", "fast clock"):
        driver.drop(
            where=lambda *sent: driver.between_replicas(*sent) and old in sent[:2],
            what=f"{old}'s replication",
        )
    if isolation == "pause":
        run.pause(old)
    elif "clock" in isolation:
        change_clock_speed(driver, old, 0.01 if isolation == "slow clock" else 8)
    suspect(driver, old)
    driver.invoke("c4", "append", "x")
    driver.invoke("c4", "put", "y")
    driver.reach_idle("c4")
    if isolation == "restart":  # the former backup now knows no view at all
        driver.reach_settled()
        driver.drop_views(successor)
        run.crash(successor)
        run.restart(successor)
    driver.invoke("c1", "get", "x")
    driver.invoke("c3", "get", "y")
    driver.wait(15)
    run.resume(old)
    driver.wait(0, 60)
    driver.invoke("c2", "append", "x")
    driver.wait(350, 700)
    if "clock" in isolation:
        run.crash(old)  # its timers still run at the wrong speed
    driver.recover()
    driver.fail_over()


def late_confirmation(driver: Driver) -> None:
    """A deposed primary gets new reads, and then the backup's answers to what it sent before them."""
    warm_up(driver)
    old, successor = driver.primary, driver.backup
    late = driver.hold(where=lambda a, b, _: (a, b) == (successor, old), what=f"{successor} → {old}")
    driver.drop_views(old, *BELIEVERS)
    driver.drop_link("c4", old)
    driver.invoke("c1", driver.random.choice(("get", "append")), "x")
    suspect(driver, old)
    driver.invoke("c4", "append", "x")
    driver.reach_idle("c4")
    driver.invoke("c2", "get", "x")
    driver.wait(15, 60)
    driver.replay(late)
    driver.invoke("c1", "get", "x")
    driver.wait(150)


def stale_views(driver: Driver) -> None:
    """A view without a backup reaches its primary again, after that primary has been replaced."""
    first, second = driver.servers[:2]
    driver.run.crash_within(second, 0)
    copies = driver.hold(where=is_view_without_backup, what="views without a backup", copy=True)
    driver.reach_settled()
    warm_up(driver)
    driver.run.restart(second)
    driver.reach("the new backup is acknowledged", lambda: driver.state.can_fail_over())
    warm_up(driver)
    driver.drop_views(*BELIEVERS)
    suspect(driver, first)
    driver.invoke("c4", "append", "x")
    driver.reach_idle("c4")
    driver.replay(copies)
    driver.invoke("c1", "get", "x")
    driver.invoke("c2", "append", "x")
    driver.wait(250)


def replay_through(driver: Driver, recording: Rule, lost: Rule) -> Rule:
    """Deliver old messages although the link to the backup is down. Return its new rule."""
    lost.lift()
    driver.replay(recording)
    driver.wait(0)
    return driver.drop_link(driver.primary, driver.backup)


def replay_in_new_view(
    driver: Driver, moment: str, recording: Rule, lost: Rule, lost_views: Rule | None
) -> None:
    """Deliver `recording` at some `moment` of a view that has just started, and then fail over.

    `lost` has kept the state transfer from the backup so far, and `lost_views`, if given, the view.
    """
    primary, backup = driver.primary, driver.backup
    if moment == "before the transfer":
        crash = crash_on_acknowledgement(driver)
        lost = replay_through(driver, recording, lost)
        driver.wait(150)
        if crash.node is None:
            lost.lift()
        driver.reach("the primary crashes right after it acknowledges", lambda: crash.node)
    else:
        lost.lift()
        if lost_views:
            driver.wait(150)
            driver.replay(recording)
            driver.wait(15)
            lost_views.lift()
        driver.reach_settled()
        if moment == "after the transfer":
            driver.replay(recording)
            driver.wait(0, 30)
        elif moment == "during an operation":
            lost = driver.drop_link(primary, backup)
        elif moment == UNCONFIRMED:
            driver.recover()  # or else the answer to a later retry could confirm everything
            lost = driver.drop_link(backup, primary)
        for client in WRITERS[2:]:
            driver.invoke(client, "append", "x")
        driver.wait(50)
        if moment == "during an operation":
            replay_through(driver, recording, lost)
        elif moment == UNCONFIRMED:
            lost.lift()
            driver.replay(recording)
            driver.wait(0)
            driver.drop_link(backup, primary)  # an answer to an old message could repair its damage
            driver.wait(30)
            driver.recover()  # a failover would hide an operation that is stuck
        driver.wait(50, 150)
        driver.fail_over()
    driver.wait(20)
    audit_before_retries(driver)


def same_pair_again(driver: Driver, moment: str, replayed: str) -> None:
    """The backup is removed and returns. At some `moment`, messages from the first view arrive."""
    recordings = {
        id: driver.hold(
            where=lambda *m, id=id: driver.between_replicas(*m) and m[0] == id,
            what=f"{id}'s messages",
            copy=True,
        )
        for id in driver.servers
    }
    driver.reach_settled()
    driver.load(driver.random.between(1, 4))
    driver.expect_progress()
    driver.calm()
    primary, backup = driver.primary, driver.backup
    held = driver.hold(where=driver.between_replicas, what="messages between replicas")
    recording = {"primary": recordings[primary], "backup": recordings[backup], "undelivered": held}[replayed]
    driver.invoke("c1", "append", "x")
    driver.wait(40)
    driver.mute("c1")
    lost_pings = suspect(driver, backup)
    if replayed != "undelivered" or driver.random.chance(0.5):
        driver.invoke("c2", "append", "x")
    driver.wait(150, 250)
    held.lift()
    lost = driver.drop_link(primary, backup)
    lost_views = driver.drop_views(backup) if moment == "before the view" else None
    lost_pings.lift()
    driver.reach("the backup returns", lambda: driver.state.view.backup is not None)
    driver.wait(120)
    replay_in_new_view(driver, moment, recording, lost, lost_views)


def previous_view(driver: Driver, moment: str, cause: str) -> None:
    """A server is replaced. At some `moment` of the very next view, the old pair's messages arrive again."""
    recording = driver.hold(where=driver.between_replicas, what="messages between replicas", copy=True)
    driver.reach_settled()
    driver.load(driver.random.between(1, 2))
    driver.expect_progress()
    recording.lift()
    driver.invoke("c1", "append", "x")  # the recording alone must not bring a new backup up to date
    driver.expect_progress()
    replace_server(driver, cause)
    lost = driver.drop_link(driver.primary, driver.backup)
    lost_views = driver.drop_views(driver.backup) if moment == "before the view" else None
    driver.wait(180)  # both servers ping in this time
    replay_in_new_view(driver, moment, recording, lost, lost_views)


@checks(
    "24.4",
    "a deposed primary completes no operation",
    points=7,
    source='Budhiraja, Marzullo, Schneider and Toueg, "The Primary-Backup Approach" (1993)',
    look_at="how a primary knows that it is still the primary when it answers, even if it only reads",
)
def no_split_brain(program: Program) -> None:
    for isolation, is_quiet in product(ISOLATIONS, (True, False)):
        with_partitions(program, deposed_primary, isolation, is_quiet, servers=3, runs=3)
    with_partitions(program, deposed_primary, "view service", True, servers=2, runs=3)
    with_partitions(program, late_confirmation, servers=2, runs=6)
    for f, servers in product(UNCHANGING, (2, 3)):
        with_partitions(program, unchanged_write_at_deposed_primary, f, servers=servers, runs=1)


@checks(
    "24.4",
    "messages from old views are harmless",
    points=6,
    look_at="how each handler recognizes a duplicate, or a message of an earlier view or incarnation",
)
def old_messages(program: Program) -> None:
    with_partitions(program, stale_views, servers=2, runs=6)
    for moment, replayed in product(MOMENTS, ("primary", "backup", "undelivered")):
        with_partitions(program, same_pair_again, moment, replayed, servers=2, runs=4)
    for moment, cause in product(MOMENTS, CAUSES):
        with_partitions(
            program, previous_view, moment, cause, servers=2 if "restarts" in cause else 3, runs=2
        )
    for replayed in "primary", "backup":
        with_partitions(program, same_pair_again, UNCONFIRMED, replayed, servers=2, runs=4)
    sweep_old_messages(program)
    sweep_earlier_incarnations(program)
    sweep_delayed_messages(program)
