"""Milestone 5, continued: what survives in a snapshot, under crashes and random faults."""

from __future__ import annotations

from functools import partial
from itertools import product

from given import ClientRequest, InstallSnapshot

from checks.driver import Driver, checks, drive, three_or_saved_one
from checks.election_invariants import FROM_LEADER
from checks.faults import random_faults
from checks.kept_votes import snapshot_after_vote
from checks.limits import TIMEOUT_MS
from checks.milestone4_service import OPERATIONS
from checks.milestone5_snapshots import (
    learn_commit_in_next_term,
    outgrow_log,
    require_restored,
    set_threshold,
)
from checks.sweeps import sweep_snapshots
from labkit.testing import Program

ATOMIC = "what is saved with a snapshot, whether that takes one save, and what on_start rebuilds from it"


def snapshot_of_an_earlier_term(driver: Driver) -> None:
    """A follower learns in a new term that an older entry is committed, takes a snapshot, and leads."""
    set_threshold(driver, 1)
    driver.require_progress()
    old = driver.require_leader()
    new, follower = driver.others(old)
    known = driver.monitor.committed.place
    learn_commit_in_next_term(driver, old, new, follower, known)
    driver.run.restart(old)
    driver.elect(follower)
    driver.require_progress([old, follower], "after two leaders failed")


def retry_after_snapshot(driver: Driver, *, installed: bool, restarted: bool, f: str = "append") -> None:
    """A client retries a command at a server that has it only in a restored snapshot."""
    set_threshold(driver, 2)
    driver.invoke("c2", "append")  # every server has an older session, which the snapshot must replace
    driver.require_progress()
    leader = driver.require_leader()
    behind = driver.others(leader)[0]
    if installed:
        driver.connect(driver.others(behind))
    replies = driver.run.drop(driver.next_reply("c2"), "ClientReply to c2")
    driver.invoke("c2", f)
    driver.reach("a reply is lost", lambda: replies.messages)
    retries = driver.drop("c2", kinds=ClientRequest)
    driver.call("append")
    outgrow_log(driver, 2)
    driver.run.heal()
    driver.require_leader()
    driver.until(lambda: behind in driver.monitor.restored or not installed, 1_000)
    if restarted:
        driver.reboot(*([behind] if installed else driver.servers))
    driver.call()
    if installed and (leader := driver.require_leader()) != behind:
        driver.until(lambda: driver.monitor.holds[behind] >= driver.monitor.committed, 1_000)
        driver.connect(driver.others(leader))
        driver.elect(behind)
        driver.run.crash(leader)  # or else it could answer the retry from its own sessions
    replies.lift()
    retries.lift()
    driver.finish("c2", when="when it retried a command that is only in a snapshot")
    driver.run.heal()
    driver.run.restart(leader)
    driver.call("get")
    driver.require_progress()
    require_restored(driver, [behind], "missed many entries" if installed else "restarted after many entries")


def crash_while_saving(driver: Driver, *, saves: int) -> None:
    """Servers crash between two saves of one handler, while they install and take snapshots."""
    set_threshold(driver, 2)
    for behind in driver.others(driver.require_leader())[:1] if len(driver.servers) > 1 else ():
        driver.run.crash(behind)
        outgrow_log(driver, 2)
        set_threshold(driver, 100)  # no later snapshot repairs a mistake
        driver.run.restart(behind)
        crash = driver.run.crash_between_saves(behind, saves)
        driver.until(lambda: crash.node or behind in driver.monitor.restored, 500)  # noqa: B023
        crash.lift()
        driver.run.restart(behind)
        driver.require_progress(when=f"after {behind} restarted")
        set_threshold(driver, 2)
    outgrow_log(driver, 2)
    for _ in range(5):
        crash = driver.run.crash_between_saves(None, saves)
        driver.invoke("c1", "append")
        driver.until(lambda: crash.node or not driver.pending("c1"), 600)  # noqa: B023
        crash.lift()
        if crash.node:
            driver.run.restart(crash.node)
    driver.require_progress(when="after the last crash")
    for _ in range(2):
        driver.reboot(*driver.servers)
        driver.call("get", "y", when="after all servers restarted")
    driver.require_progress(when="after all servers restarted")
    require_restored(driver, driver.servers, "restarted after many entries")


def last_copy_in_a_snapshot(driver: Driver, *, saves: int, on_leader: bool) -> None:
    """A server crashes between the saves of a snapshot, and then no running server can repair its log."""
    set_threshold(driver, 2)
    leader = driver.require_leader()
    follower, behind = driver.others(leader)
    survivor = leader if on_leader else follower
    driver.crash(behind)
    outgrow_log(driver, 2)
    crash = driver.run.crash_between_saves(survivor, saves)
    for _ in range(5):
        driver.invoke("c1", "append")
    driver.until(lambda: crash.node or not driver.pending("c1"), 1_000)
    crash.lift()
    driver.crash(leader, follower)
    driver.restart(survivor, behind)
    when = f"after {survivor} and {behind} restarted"
    driver.require_progress([survivor, behind], when)
    driver.call("get", when=when)


def crash_while_replacing_a_log(driver: Driver, *, saves: int, acknowledges: bool) -> None:
    """A server whose conflicting entries reach beyond a snapshot crashes between two saves as it installs it.

    An election then shows what its log holds: at once, or with `acknowledges` after its next acknowledgement.
    """
    set_threshold(driver, 2)
    driver.require_progress()
    behind, monitor = driver.require_leader(), driver.monitor
    driver.connect(driver.others(behind))
    driver.flood(behind, 20)
    outgrow_log(driver, 2)
    set_threshold(driver, 100)  # no later snapshot repairs a mistake
    lost = driver.drop(kinds=InstallSnapshot)
    driver.run.heal()
    driver.until(lambda: lost.messages, 1_000)
    lost.lift()
    held, crash = monitor.holds[behind], driver.run.crash_between_saves(behind, saves)
    driver.until(lambda: crash.node or monitor.holds[behind] > held, 1_000)
    crash.lift()
    driver.reboot(behind)
    if acknowledges:
        driver.until(lambda: monitor.holds[behind] > held, 1_000)
    silence = driver.drop(to=behind, kinds=FROM_LEADER)
    driver.wait(TIMEOUT_MS[1] + 50)
    silence.lift()
    driver.require_progress(when=f"after {behind} restarted")


def vote_after_replacing_a_log(driver: Driver) -> None:
    """A snapshot replaces a long conflicting log. That server then helps to commit an entry, and restarts.

    The leader fails, so only that server's vote protects the entry. Pre-Vote cannot hide what its log holds.
    """
    set_threshold(driver, 2)
    driver.require_progress()
    behind = driver.require_leader()
    driver.connect(driver.others(behind))
    driver.flood(behind, 30)
    outgrow_log(driver, 2)
    set_threshold(driver, 100)  # no later snapshot repairs a mistake
    driver.run.heal()
    driver.require_progress(when=f"after {behind} returned")
    leader = driver.require_leader()
    driver.reach("a server that has installed a snapshot is a follower", lambda: leader != behind, 0)
    driver.connect([leader, behind])
    driver.call("append")
    driver.run.crash(leader)
    driver.reboot(behind)
    driver.run.heal()
    driver.require_progress(driver.others(leader), f"after {leader} failed and {behind} restarted")
    driver.call("get")


def vote_before_catching_up(driver: Driver) -> None:
    """A server that needs a snapshot votes first. Installing that snapshot must leave its vote as it is."""
    voter, *others = driver.others()
    driver.crash(voter)
    set_threshold(driver, 1)
    outgrow_log(driver, 1)
    driver.require_progress(others)
    snapshot_after_vote(driver, voter)


@checks(
    "25.5",
    "data and sessions survive in snapshots, wherever a server crashes",
    points=3,
    source="section 7",
    look_at=ATOMIC,
)
def snapshot_recovery(program: Program) -> None:
    for installed, restarted in (False, True), (True, False), (True, True):
        scenario = partial(retry_after_snapshot, installed=installed, restarted=restarted)
        drive(program, 5, scenario, clients="c1 c2", runs=2)
    drive(program, 5, snapshot_of_an_earlier_term, runs=3)
    for saves in 1, 2, 3:
        drive(program, 5, partial(crash_while_saving, saves=saves), servers=(three_or_saved_one(), 3))
    for saves, acknowledges in (1, True), (2, True), (1, False), (2, False):
        scenario = partial(crash_while_replacing_a_log, saves=saves, acknowledges=acknowledges)
        drive(program, 5, scenario, clients="c1 o1", runs=2 if saves == 1 else 1)
    scenario = partial(retry_after_snapshot, installed=False, restarted=True, f="put")  # its result is None
    drive(program, 5, scenario, clients="c1 c2")
    drive(program, 5, vote_after_replacing_a_log, clients="c1 o1", runs=2)
    drive(program, 5, vote_before_catching_up)
    for saves, on_leader in product((1, 2), (True, False)):
        drive(program, 5, partial(last_copy_in_a_snapshot, saves=saves, on_leader=on_leader))


def faults_with_snapshots(driver: Driver, rounds: int = 8) -> None:
    threshold = driver.random.choice((1, 2, 3, 5))
    set_threshold(driver, threshold)
    outgrow_log(driver, threshold)
    random_faults(driver, rounds, restarts=driver.random.chance(0.7), operations=OPERATIONS)
    leader = driver.require_leader()
    driver.reboot(leader)
    driver.require_progress(when=f"after {leader} restarted")
    require_restored(driver, [leader], "restarted after many entries")


@checks(
    "25.5", "histories stay linearizable with snapshots under random faults", points=3, source="section 7"
)
def snapshots_under_faults(program: Program) -> None:
    drive(program, 5, faults_with_snapshots, servers=(3, 5), clients="c1 c2 c3 o1", runs=14)
    sweep_snapshots(program)
