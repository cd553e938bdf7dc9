"""Scenarios about the state that a server keeps when its role changes. Several milestones use them."""

from __future__ import annotations

from given import ClientRequest, RequestVote

from checks.driver import Driver
from checks.election_invariants import FROM_LEADER, RAFT_MESSAGES, TO_LEADER
from checks.faults import Faults
from checks.limits import TIMEOUT_MS
from labkit import expect


def deaf_pre_candidate(driver: Driver) -> None:
    """A server with a fast clock hears nothing, and only its pre-votes reach the others."""
    deaf, *others = driver.others()
    driver.set_clock_rate(deaf, 6)
    driver.run.drop(
        lambda source, to, message: to == deaf or (source == deaf and type(message) in RAFT_MESSAGES),
        f"messages to {deaf}, and all but pre-votes from it",
    )
    driver.require_leader(
        others, after=f"the start, while {deaf} could send pre-votes but hear nothing", despite=[deaf]
    )


def late_pre_votes(driver: Driver) -> None:
    """A follower hears from its leader again, just before the answers to its pre-vote arrive."""
    leader, monitor = driver.require_leader(), driver.monitor
    follower, term = driver.others(leader)[0], monitor.term[leader]
    heartbeats = driver.hold(leader, kinds=FROM_LEADER)
    driver.until(lambda: any(to == follower for _, to, _ in heartbeats.messages), 100)
    driver.set_clock_rate(leader, 0.1)
    answers = driver.run.hold(
        lambda source, to, message: (
            to == follower and source in driver.servers and type(message) not in RAFT_MESSAGES
        ),
        f"pre-votes and their answers to {follower}",
    )
    driver.until(lambda: max(monitor.term.values()) > term, 2 * TIMEOUT_MS[1] + 100)
    row = len(driver.run.trace)
    heartbeats.release()
    driver.wait(1)
    is_following = monitor.heard[follower] >= (term, row) and max(monitor.term.values()) == term
    answers.release()
    driver.wait(20)
    expect(
        not (is_following and (follower, term + 1) in monitor.candidates),
        f"{follower} started an election within 21 ms after it heard from {leader}, the leader of its term",
        "whether a server abandons its pre-vote when it hears from the leader",
        about=[follower, leader],
    )
    driver.set_clock_rate(leader, 1)
    driver.require_leader(after="the last fault")


def only_the_deposed_can_win(driver: Driver, *, by_reply: bool) -> None:
    """A leader learns of a higher term from a server with a shorter log, and must then campaign itself."""
    driver.require_progress()
    old, monitor = driver.require_leader(), driver.monitor
    others, term = driver.others(old), monitor.term[old]
    driver.connect(others)
    driver.flood(old, 2)
    silence = driver.drop(kinds=FROM_LEADER)
    driver.reach("a new leader is elected but not heard", lambda: max(monitor.leaders) > term)
    new = monitor.leaders[max(monitor.leaders)]
    driver.run.crash(new)
    driver.wait(12)
    if by_reply:
        silence.lift()
    driver.run.heal()
    driver.until(lambda: monitor.term[old] > term, 600)
    silence.lift()
    driver.require_progress(driver.others(new), f"after {old} was deposed and {new} failed")


def bare_majority_after_faults(driver: Driver, *, restarts: bool) -> None:
    """After random faults, only a bare majority is left, so a single stuck server stops it."""
    driver.call()
    faults = Faults(driver, restarts=restarts)
    faults.play(3, lambda: driver.invoke("o1", f"put@{faults.leader()}", "y"))
    faults.end()
    group = driver.others()[: driver.monitor.majority]
    driver.connect(group)
    driver.require_progress(group, "after the last fault")


def overtaken_write(driver: Driver, *, failover: bool) -> None:
    """An abandoned write arrives while its client's next write is in the log, but not yet applied."""
    driver.require_progress()
    leader = driver.require_leader()
    heir = driver.others(leader)[0] if failover else leader
    late = driver.hold("o1", kinds=ClientRequest)
    driver.invoke("o1", f"append@{heir}")
    driver.wait(15)
    late.lift()
    acknowledgements = driver.hold(kinds=TO_LEADER)
    driver.invoke("o1", f"append@{leader}")
    driver.wait(90)
    if failover:
        driver.run.crash(leader)
        driver.elect(heir)
    late.release()
    driver.wait(30)
    acknowledgements.release()
    driver.run.restart(leader)
    driver.require_progress()
    driver.call("get")


def read_in_a_second_term(driver: Driver) -> None:
    """Messages from a leader's first term arrive in its second. They must not confirm its later reads."""
    driver.call()
    leader = driver.require_leader()
    others = driver.others(leader)
    copies = driver.run.hold(
        lambda source, to, message: (
            {source, to} <= set(driver.servers)
            and leader in (source, to)
            and not isinstance(message, RequestVote)
        ),
        f"messages between {leader} and its followers",
        copy=True,
    )
    for _ in range(12):
        driver.call("get")
    driver.wait(300)
    copies.lift()
    driver.reboot(leader)
    driver.elect(leader)
    driver.call()
    copies.release()
    driver.wait(22)
    driver.set_clock_rate(leader, 0.1)
    driver.connect(others)
    elsewhere = driver.drop("c1", leader, kinds=ClientRequest)
    driver.call("append", when="on the other side of a partition")
    elsewhere.lift()
    driver.invoke("p1", f"get@{leader}")
    driver.wait(120)
    driver.set_clock_rate(leader, 1)
    driver.run.heal()
    driver.require_progress(when="after the last fault")
