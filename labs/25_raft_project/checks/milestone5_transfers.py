"""Milestone 5, continued: snapshot transfers that are interrupted, overtaken or made by a later leader."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from itertools import product

from given import ClientRequest, InstallSnapshot

from checks.driver import Driver, checks, drive
from checks.election_invariants import FROM_LEADER
from checks.limits import PROGRESS_MS
from checks.milestone2_replication import FAST
from checks.milestone3_persistence import crash_on_acknowledgement
from checks.milestone5_snapshots import (
    learn_commit_in_next_term,
    outgrow_log,
    require_restored,
    set_threshold,
)
from checks.phases import HEARTBEAT_MS
from checks.uptime import MajorityUptime
from labkit import NodeId, expect
from labkit.testing import Program, Rule

KEYS = "abcdefgh"


def change_every_key(driver: Driver) -> None:
    """Make every part of the next snapshot differ from the last one, however a design splits it."""
    for key in KEYS:
        driver.invoke("c1", "append", key)
    driver.finish("c1")


def leave_behind(driver: Driver, threshold: int) -> NodeId:
    """Crash a follower, and commit so many entries that it will need a snapshot. Return that follower."""
    set_threshold(driver, threshold)
    behind = driver.others(driver.require_leader())[0]
    driver.run.crash(behind)
    change_every_key(driver)
    return behind


def interrupted_transfer(driver: Driver, *, delivered: int, then: str) -> None:
    """A transfer stalls after `delivered` messages, and resumes when the leader has a newer snapshot.

    `then` says what else happens meanwhile: "nothing", "restart" of the follower, or "failover".
    """
    driver.invoke("c2", "append")
    driver.finish("c2")
    behind = leave_behind(driver, 2)
    leader = driver.require_leader(driver.others(behind))
    arrived = driver.hold(to=behind, kinds=InstallSnapshot, copy=True)
    driver.set_clock_rate(behind, 0.1)  # it must not start an election while it hears nothing
    driver.run.restart(behind)
    driver.reach("a snapshot transfer starts", lambda: arrived.messages)
    driver.until(lambda: len(arrived.messages) >= delivered, 30)
    arrived.lift()
    stalled = [driver.drop(behind), driver.drop(to=behind)]
    retry = driver.hold("c2", kinds=ClientRequest, copy=True)
    driver.invoke("c2", "append")
    driver.finish("c2")
    retry.lift()
    change_every_key(driver)
    set_threshold(driver, 100)  # no later snapshot repairs a mistake
    if then != "nothing":
        driver.reboot(behind if then == "restart" else leader)
    for rule in stalled:
        rule.lift()
    driver.set_clock_rate(behind, 1)
    driver.require_progress(when=f"after {behind} returned")
    arrived.release()
    driver.require_progress(when="after old snapshots arrived again")
    require_restored(driver, [behind], "missed many entries")
    retry.release()  # shows whether the snapshot had the right sessions
    driver.require_progress(when="after a late duplicate")


def complementary_parts(driver: Driver, *, first_part: bool, again: bool = False) -> None:
    """A follower gets only some parts of one snapshot, and then only the other parts of a later one.

    The earlier parts are those at offset 0 if `first_part`, or else the rest. With `again`, they also arrive
    during the later transfer. In the end the follower leads, and gets the retry of a write that only the
    later snapshot contains.
    """

    def lose_parts(*, at_offset_0: bool) -> Rule:
        return driver.drop(
            to=behind, kinds=InstallSnapshot, where=lambda *sent: (not sent[2].offset) == at_offset_0
        )

    driver.call("append", client="c2")
    behind = leave_behind(driver, 2)
    lost = lose_parts(at_offset_0=not first_part)
    arrived = driver.hold(to=behind, kinds=InstallSnapshot, copy=True)
    driver.set_clock_rate(behind, 0.1)  # it must not start an election while it hears nothing
    driver.run.restart(behind)
    driver.reach("a snapshot transfer starts", lambda: lost.messages or arrived.messages)
    driver.wait(12)
    stalled = [lost, arrived, driver.drop(behind), driver.drop(to=behind)]
    unanswered = [driver.run.drop(driver.next_reply("c2"), "ClientReply to c2")]
    driver.invoke("c2", driver.random.choice(("append", "put")))
    driver.reach("a reply is lost", lambda: unanswered[0].messages)
    unanswered.append(driver.drop("c2", kinds=ClientRequest))
    change_every_key(driver)
    set_threshold(driver, 100)  # no later snapshot repairs a mistake
    for rule in stalled:
        rule.lift()
    lost = lose_parts(at_offset_0=first_part)
    driver.set_clock_rate(behind, 1)
    driver.wait(120)
    if again:
        lost.lift()
        driver.deliver_again(arrived, 0)
        lost = lose_parts(at_offset_0=first_part)
        driver.wait(120)
    lost.lift()
    driver.reach("a follower catches up", lambda: driver.monitor.holds[behind] >= driver.monitor.committed)
    if (leader := driver.require_leader()) != behind:
        driver.run.crash(leader)
        driver.elect(behind)
    for rule in unanswered:
        rule.lift()
    driver.finish("c2", when="when it retried a command that is only in a snapshot")
    driver.run.restart(leader)
    driver.require_progress(when=f"after {behind} returned")


def unreliable_transfer(driver: Driver) -> None:
    """The messages of a transfer are duplicated, and some are lost."""
    behind = leave_behind(driver, 2)
    set_threshold(driver, 100)
    driver.run.set_link(loss=0.2, duplication=0.5)
    driver.run.restart(behind)
    driver.until(lambda: behind in driver.monitor.restored, 1_000)
    driver.run.set_link(loss=0, duplication=0)
    driver.require_progress(when=f"after {behind} returned")
    require_restored(driver, [behind], "missed many entries")


def older_snapshot_after_restart(driver: Driver) -> None:
    """A follower installs a snapshot and restarts at once. The next messages that it gets are older ones."""
    behind = leave_behind(driver, 2)
    late = driver.hold(to=behind, kinds=InstallSnapshot)
    driver.set_clock_rate(behind, 0.1)
    driver.run.restart(behind)
    driver.reach("a snapshot transfer starts", lambda: late.messages)
    outgrow_log(driver, 2)
    late.lift()
    in_flight = driver.drop(to=behind, kinds=FROM_LEADER)
    driver.wait(12)
    in_flight.lift()
    driver.set_clock_rate(behind, 1)
    crash = crash_on_acknowledgement(driver, behind, driver.monitor.holds[behind].place)
    driver.reach("a follower crashes right after it acknowledges a snapshot", lambda: crash.node)
    driver.run.restart(behind)
    late.release()
    driver.require_progress(when=f"after {behind} restarted")
    require_restored(driver, [behind], "missed many entries")


def apply_two_terms_in_a_row(driver: Driver, old: NodeId, new: NodeId, follower: NodeId) -> None:
    """Let `follower` apply an entry of `old` that makes a snapshot due, and right after it one of `new`.

    Its clock is slow for the first entry, so the second one overtakes any work that waits for a timer.
    Both leaders end up crashed.
    """
    driver.set_clock_rate(follower, 0.1)
    driver.wait(HEARTBEAT_MS)
    earlier, later = driver.hold(old, follower), driver.hold(new, follower)
    set_threshold(driver, len(KEYS))  # the log is longer, but the next entries cause no second snapshot
    due = driver.monitor.committed.place
    driver.wait(HEARTBEAT_MS)
    driver.reboot(old)
    driver.elect(new)
    driver.call()
    driver.wait(HEARTBEAT_MS)
    earlier.release()
    driver.until(lambda: driver.monitor.last_applied[follower] >= due, 3 * HEARTBEAT_MS)
    driver.set_clock_rate(follower, 1)
    later.release()
    driver.wait(3 * HEARTBEAT_MS)
    driver.crash(old, new)


def snapshot_from_a_later_leader(driver: Driver, *, overtaken: bool = False) -> None:
    """A follower takes a snapshot of an earlier term's entry. Two leaders later, it sends that snapshot.

    If the snapshot is `overtaken`, the follower applies an entry of the next term while it may be writing it.
    """
    behind, monitor = leave_behind(driver, 100 if overtaken else 1), driver.monitor
    driver.require_progress(driver.others(behind))
    old, known = driver.require_leader(driver.others(behind)), monitor.committed.place
    new, follower, _ = driver.others(old, behind)
    if overtaken:
        apply_two_terms_in_a_row(driver, old, new, follower)
    else:
        learn_commit_in_next_term(driver, old, new, follower, known)
    driver.run.restart(behind)
    driver.elect(follower)
    driver.until(lambda: behind in monitor.restored, 500)
    driver.require_progress(driver.others(old, new), "after two leaders failed")
    if not overtaken:  # a log may hold twice the threshold, so no snapshot may have been needed
        require_restored(driver, [behind], "missed many entries")


def catch_up(driver: Driver, group: Sequence[NodeId]) -> None:
    """Like `Driver.require_progress`, but without waiting for other clients than c1."""
    when = "after a server that needs a snapshot returned"
    driver.call("put", "z", when=when)
    driver.require_applied(group, when, while_leader_stays=True)


def sender_leads_again(driver: Driver, *, finished: bool, installs: bool) -> None:
    """A leader sends a snapshot, gets a newer one as a follower, and then leads again and must send that.

    It never restarts. Its first transfer is `finished` or stalls, and it `installs` the newer snapshot or
    takes it itself. In the end the receiver leads, and gets the retry of a write that only the newer
    snapshot contains.
    """
    driver.call("append", client="c2")
    behind, monitor = leave_behind(driver, 2), driver.monitor
    group = driver.others(behind)
    sender = driver.require_leader(group)
    rest = driver.others(sender, behind)
    arrived = driver.watch(sender, behind, kinds=InstallSnapshot)
    driver.restart(behind)
    driver.reach("a snapshot transfer starts", lambda: arrived.messages)
    if finished:
        driver.until(lambda: monitor.holds[behind] >= monitor.committed, 500)
    driver.crash(behind)

    driver.connect(rest)
    driver.require_leader(rest, after="the leader was cut off")
    if not installs:
        driver.run.heal()
        driver.require_leader(group, after=f"{sender} returned")
    unanswered = [driver.run.drop(driver.next_reply("c2"), "ClientReply to c2")]
    driver.invoke("c2", "append")
    driver.reach("a reply is lost", lambda: unanswered[0].messages)
    unanswered.append(driver.drop("c2", kinds=ClientRequest))
    change_every_key(driver)
    set_threshold(driver, 100)  # no later snapshot repairs a mistake
    driver.run.heal()
    catch_up(driver, group)

    for heir in sender, behind:
        if (leader := driver.require_leader(group)) != heir:
            driver.crash(leader)
            driver.elect(heir)
        driver.restart(*driver.servers)
        group = driver.servers
        catch_up(driver, group)
    for rule in unanswered:
        rule.lift()
    driver.finish("c2", when="when it retried a command that is only in a snapshot")


def snapshots_of_a_deposed_leader(driver: Driver) -> None:
    """Duplicates of a deposed leader's snapshots keep reaching both other servers, which need an election."""
    set_threshold(driver, 2)
    old = driver.require_leader()
    group = sorted(driver.others(old))
    late = driver.hold(old, kinds=InstallSnapshot, copy=True)
    for id in group:
        driver.run.crash(id)
        change_every_key(driver)
        driver.run.restart(id)
        driver.require_progress(when=f"after {id} returned")
    late.lift()
    driver.reach("both followers get a snapshot", lambda: {to for _, to, _ in late.messages} == set(group), 0)
    driver.run.crash(old)
    driver.wait(12)
    driver.require_progress(group, f"after {old} failed")
    driver.reboot(*group)
    driver.wait(12)
    row, end_ms = len(driver.run.trace), driver.run.now_ms + PROGRESS_MS
    while driver.run.now_ms < end_ms:
        late = driver.deliver_again(late, 100)
        if driver.leader_of(group, row):
            return
    uptime = MajorityUptime(driver.run, row)
    driver.reach("a majority stays connected", lambda: uptime.is_healthy(group, despite=[old]), 0)
    expect(
        any(driver.monitor.heard[id][1] >= row for id in group),  # a leader that did not last also counts
        f"{', '.join(group)} are a connected majority, but they elected no leader in {PROGRESS_MS:,} ms, "
        f"while duplicates of InstallSnapshot from the deposed {old} kept arriving",
        "whether an InstallSnapshot from an older term restarts the election timeout",
        about=group,
    )


@checks(
    "25.5",
    "an interrupted or overtaken transfer still installs the right snapshot",
    points=2,
    source="figure 13",
    look_at="which snapshot a message belongs to, its last index and term, and what a restart keeps of it",
)
def snapshot_transfers(program: Program) -> None:
    for delivered, then in (1, "nothing"), (2, "nothing"), (1, "restart"), (2, "failover"):
        drive(
            program, 5, partial(interrupted_transfer, delivered=delivered, then=then), clients="c1 c2", runs=2
        )
    drive(program, 5, older_snapshot_after_restart, runs=3)
    drive(program, 5, snapshot_from_a_later_leader, servers=(5,), runs=3)
    drive(program, 5, unreliable_transfer, runs=4)
    for first_part in True, False:
        drive(program, 5, partial(complementary_parts, first_part=first_part), clients="c1 c2", runs=2)
    drive(program, 5, snapshots_of_a_deposed_leader, runs=2)
    for finished, installs in product((True, False), repeat=2):
        scenario = partial(sender_leads_again, finished=finished, installs=installs)
        drive(program, 5, scenario, servers=(5,), clients="c1 c2", runs=2, link=FAST)
    for first_part in True, False:
        scenario = partial(complementary_parts, first_part=first_part, again=True)
        drive(program, 5, scenario, clients="c1 c2", runs=2)
    drive(program, 5, partial(snapshot_from_a_later_leader, overtaken=True), servers=(5,), runs=2, link=FAST)
