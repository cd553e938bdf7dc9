"""Scenarios about the state that a server keeps when its role changes. Several milestones use them."""

from __future__ import annotations

from given import ClientRequest, RequestVote, RequestVoteReply

from checks.driver import Driver
from checks.election_invariants import FROM_LEADER, RAFT_MESSAGES, TO_LEADER
from checks.faults import Faults
from checks.limits import TIMEOUT_MS, TIMEOUT_SLACK_MS
from labkit import NodeId, expect
from labkit.testing import TIME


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


def refused_candidate(driver: Driver) -> None:
    """A server hears nothing but the RequestVotes of a candidate with a fast clock and a shorter log.

    Two more servers grant that candidate's pre-votes, so its term keeps rising in every design.
    """
    driver.require_progress()
    run, monitor, leader = driver.run, driver.monitor, driver.require_leader()
    voter, stale, *helpers = driver.others(leader)
    shared = monitor.committed
    rules = [driver.drop(to=[stale, *helpers], kinds=RequestVote)]
    driver.connect([leader, voter], [stale, *helpers])
    driver.flood(leader, 1)
    driver.reach("only one follower has the last entry", lambda: monitor.holds[voter] > shared, 100)
    run.crash(leader)
    driver.wait(12)
    rules += [
        driver.drop(voter),
        driver.drop(helpers, voter),
        driver.drop(stale, voter, where=lambda _s, _d, message: not isinstance(message, RequestVote)),
    ]
    run.heal()
    driver.set_clock_rate(stale, 6)
    term = monitor.term[leader]
    driver.reach(
        "a server with a shorter log starts several elections", lambda: monitor.term[stale] > term + 1
    )
    start, heard = len(run.trace), monitor.heard[voter]
    limit_ms = 2 * (TIMEOUT_MS[1] + TIMEOUT_SLACK_MS)  # a candidate that steps down may start one new timeout

    def has_campaigned() -> bool:
        """Whether it has sent a RequestVote, or a message of its own, which may be a pre-vote."""
        return any(
            (kind, node) == ("send", voter)
            and to in driver.servers
            and not isinstance(message, RequestVoteReply)
            for _, kind, node, to, message, _ in run.trace.rows[start:]
        )

    driver.wait(limit_ms)
    has_voted = any(
        id == voter != candidate and when > term for (id, when), candidate in monitor.votes.items()
    )
    expect(
        has_campaigned() or has_voted or monitor.heard[voter] != heard,
        f"{voter} heard no leader and granted no vote for {limit_ms:,} ms, but started no election or "
        f"pre-vote, while {stale} kept asking for votes with an outdated log",
        "a refused RequestVote must not restart the election timer, even if its term is higher",
        about=[voter, stale],
    )
    for rule in rules:
        rule.lift()
    driver.set_clock_rate(stale, 1)
    driver.require_progress(driver.others(leader), "after the last fault")


def elect_with_normal_timers(driver: Driver, id: NodeId) -> int:
    """Like `Driver.elect`, but the winner's first CheckQuorum timer is not shortened. Return its term."""
    monitor, last = driver.monitor, max(driver.monitor.leaders)

    def has_won() -> bool:
        return max(monitor.leaders) > last

    rivals = driver.drop(driver.others(id), kinds=RequestVote)
    for _ in range(10):
        term = monitor.term[id]
        driver.set_clock_rate(id, 3)
        driver.until(lambda: monitor.term[id] > term, TIMEOUT_MS[1])  # noqa: B023
        driver.set_clock_rate(id, 1)
        if driver.until(has_won, 80):
            break
    driver.reach("a chosen server wins an election", has_won)
    rivals.lift()
    return max(monitor.leaders)


def rejected_heartbeats(driver: Driver) -> None:
    """All followers lack a new leader's last entry. They keep rejecting its requests, and it hears no reply.

    Their logs are equal, so they would grant each other's pre-votes if their timers expired.
    """
    driver.require_progress()
    run, monitor, old = driver.run, driver.monitor, driver.require_leader()
    heir, *followers = driver.others(old)
    shared = monitor.committed
    driver.connect([old, heir], followers)
    driver.flood(old, 1)
    driver.reach("only one follower has the last entry", lambda: monitor.holds[heir] > shared, 100)
    run.crash(old)
    driver.wait(12)
    replies = driver.drop(kinds=TO_LEADER)
    run.heal()
    term = elect_with_normal_timers(driver, heir)
    driver.wait(TIMEOUT_SLACK_MS)  # a server that timed out before the first heartbeat has now said so
    if max(monitor.term.values()) == term:
        driver.until(lambda: max(monitor.term.values()) > term, TIMEOUT_MS[1] + 100)
        for id in followers:
            heard_term, row = monitor.heard[id]
            if heard_term == term and (id, term + 1) in monitor.candidates:
                waited_ms = run.now_ms - run.trace.rows[row][TIME] / 1000
                expect(
                    waited_ms >= TIMEOUT_MS[0] - TIMEOUT_SLACK_MS,
                    f"{id} started an election only {waited_ms:.0f} ms after it heard from {heir}, "
                    f"the leader of its term; the shortest election timeout is {TIMEOUT_MS[0]} ms",
                    "whether an AppendEntries that fails the consistency check restarts the election timer",
                    about=[id, heir],
                )
    replies.lift()
    driver.require_progress([heir, *followers], "after the last fault")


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
