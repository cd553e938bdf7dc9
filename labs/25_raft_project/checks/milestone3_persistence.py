"""Milestone 3: persistence. Servers crash and restart, also inside handlers."""

from __future__ import annotations

from functools import partial
from typing import Any

from given import AppendEntries, ClientRequest, RequestVote, RequestVoteReply

from checks.driver import Driver, checks, drive, three_or_saved_one
from checks.election_invariants import FROM_LEADER, RAFT_MESSAGES, TO_LEADER
from checks.faults import random_faults
from checks.leader_changes import bare_majority_after_faults
from checks.limits import TIMEOUT_MS
from checks.milestone2_replication import FAST, WRITES
from checks.milestone2_safety import LONG, figure_8
from checks.phases import HEARTBEAT_MS
from checks.sweeps import sweep_restarts
from labkit import NodeId
from labkit.testing import Program

SAVE_FIRST = "whether every change of the term, the vote and the log is saved before the next send"


def is_vote(_source: NodeId, _destination: NodeId, message: Any) -> bool:
    return isinstance(message, RequestVoteReply) and message.vote_granted


def restart_everything(driver: Driver) -> None:
    """Restart all servers at once, then one after another, then all right after a reply to the client."""
    driver.require_progress()
    driver.reboot(*driver.servers)
    driver.require_progress(when="after all servers restarted")
    for id in driver.others()[:3]:
        driver.invoke("c1", "append")
        driver.wait(driver.random.between(0, 20))
        driver.reboot(id)
        driver.finish("c1", when=f"after {id} restarted")
    crash = driver.run.crash_after_sending(None, driver.next_reply("c1"))
    driver.call("append")
    crash.lift()
    driver.reboot(*driver.servers)
    driver.require_progress(when="after all servers restarted")


@checks(
    "25.3",
    "committed commands survive restarts of all servers",
    points=3,
    source="figure 2",
    look_at=SAVE_FIRST,
)
def restarts(program: Program) -> None:
    drive(program, 3, restart_everything, servers=(1, 3, 5), runs=2)
    faults = partial(random_faults, rounds=8, restarts=True, operations=WRITES)
    drive(program, 3, faults, servers=(1,), clients="c1 c2", runs=2)


class DelayedRequest:
    """Holds back a candidate's RequestVote of one term for one voter."""

    def __init__(self, driver: Driver, candidate: NodeId, voter: NodeId, term: int) -> None:
        self.driver, self.candidate, self.voter, self.term = driver, candidate, voter, term
        self.rule = self._hold(copy=False)

    def selects(self, source: NodeId, to: NodeId, message: Any) -> bool:
        is_on_link = (source, to) == (self.candidate, self.voter)
        return is_on_link and isinstance(message, RequestVote) and message.term == self.term

    def deliver(self, after: DelayedRequest | None = None) -> None:
        """Deliver duplicates until the voter answers or campaigns. Its clock may be five times too slow.

        A server may ignore candidates for one election timeout after it starts. A refusal may look the same,
        so the request `after` precedes every duplicate, whether or not it gets a reply.
        """
        rows, step_ms = self.driver.run.trace.rows, 25
        for _ in range(5 * TIMEOUT_MS[1] // step_ms):
            start = len(rows)
            if after:
                after._deliver_once(1)
            self._deliver_once(step_ms)
            sent = [
                (to, data)
                for _, kind, node, to, data, _ in rows[start:]
                if (kind, node) == ("send", self.voter)
            ]
            if not self.rule.messages or any(self._settles(to, message) for to, message in sent):
                return

    def _deliver_once(self, wait_ms: float) -> None:
        held, self.rule = self.rule, self._hold(copy=True)
        held.release()
        self.driver.wait(wait_ms)
        self.rule.lift()

    def _settles(self, to: NodeId, message: Any) -> bool:
        """Whether this message from the voter answers the request, or shows that the voter campaigns."""
        is_answer = (
            isinstance(message, RequestVoteReply) and to == self.candidate and message.term >= self.term
        )
        return is_answer or isinstance(message, RequestVote)

    def _hold(self, *, copy: bool) -> Any:
        what = f"RequestVote from {self.candidate} to {self.voter}"
        return self.driver.run.hold(self.selects, what, copy=copy)


def vote_then_crash(driver: Driver, *, knows_term: bool = False, torn: bool = False) -> None:
    """A voter crashes right after granting its vote, and then hears from a rival of the same term.

    With `knows_term`, it has first refused a candidate with an outdated log, so only its vote changes.
    With `torn`, it crashes later instead, between two saves for the next term.
    """
    driver.require_progress()
    leader = driver.require_leader()
    stale, first, second, voter = driver.others(leader)
    driver.connect([leader, first, second, voter])
    driver.require_progress([leader, first, second, voter])
    term = driver.monitor.term[leader] + 1
    driver.run.heal()
    driver.run.partition([stale], [first], [second])
    driver.run.partition([stale], [leader])
    requests = {id: DelayedRequest(driver, id, voter, term) for id in (stale, first, second)}
    next_term = driver.run.hold(
        lambda _, to, message: isinstance(message, RequestVote) and to == voter and message.term > term,
        f"later RequestVotes to {voter}",
    )
    others = driver.run.drop(
        lambda _, to, message: isinstance(message, RequestVote) and to != voter,
        f"RequestVote to all but {voter}",
    )
    for id in leader, voter:
        driver.set_clock_rate(id, 0.2)
    driver.reboot(leader, voter)
    driver.reach(
        "two servers are candidates in the same term",
        lambda: requests[first].rule.messages and requests[second].rule.messages,
    )
    if knows_term:
        driver.until(lambda: requests[stale].rule.messages, 200)
    if torn:
        requests[first].deliver()
        crash = driver.run.crash_between_saves(voter)
        driver.until(lambda: next_term.messages or crash.node, 600)
        next_term.release()
        driver.wait(1)
        crash.lift()
    else:
        crash = driver.run.crash_after_sending(voter, is_vote)
        requests[first].deliver(after=requests[stale] if knows_term else None)
        driver.reach("a voter crashes right after its vote", lambda: crash.node, 300)
    driver.run.restart(voter)
    requests[second].deliver()
    for rule in others, next_term, requests[stale].rule:
        rule.lift()
    for id in leader, voter:
        driver.set_clock_rate(id, 1)
    driver.run.heal()
    driver.require_progress(when="after the last fault")


def campaign_then_crash(driver: Driver) -> None:
    """A candidate crashes right after its first RequestVote, and then hears from a rival of the same term."""
    rival, candidate, bystander = driver.others()
    driver.set_clock_rate(bystander, 0.25)
    request = DelayedRequest(driver, rival, candidate, 1)
    requests = driver.run.hold(
        lambda source, to, message: (
            isinstance(message, RequestVote) and not request.selects(source, to, message)
        ),
        "other RequestVotes",
    )
    crash = driver.run.crash_after_sending(
        candidate, lambda _s, _d, message: isinstance(message, RequestVote)
    )
    others = driver.run.drop(
        lambda source, to, message: (
            {source, to} == {rival, candidate} and not isinstance(message, RequestVote)
        ),
        f"other messages between {rival} and {candidate}",
    )
    driver.reach("a candidate crashes right after it asks for a vote", lambda: crash.node)
    driver.set_clock_rate(candidate, 0.25)
    driver.run.restart(candidate)
    driver.reach(
        "a rival asks it for its vote",
        lambda: request.rule.messages or any(m[:2] == (rival, candidate) for m in requests.messages),
    )
    request.deliver()
    requests.release()
    driver.wait(30)
    others.lift()
    for id in bystander, candidate:
        driver.set_clock_rate(id, 1)
    driver.require_progress(when="after the last fault")


def new_term_then_crash(driver: Driver) -> None:
    """A follower learns a new term without voting, replies, crashes, and hears from the old leader."""
    driver.require_progress()
    old = driver.require_leader()
    follower, *rest = driver.others(old)
    term = driver.monitor.term[old]
    driver.connect([old, follower], rest)
    driver.require_leader(rest, after="the leader was cut off")
    late = driver.hold(old, follower, kinds=AppendEntries, copy=True)
    driver.wait(80)
    late.lift()
    driver.run.heal()
    driver.run.partition([old], [follower, *rest])
    crash = driver.run.crash_after_sending(
        follower, lambda _s, _d, message: type(message) in RAFT_MESSAGES and message.term > term
    )
    driver.reach("a follower crashes right after it sends a new term", lambda: crash.node)
    driver.connect([old, follower], rest)
    driver.run.restart(follower)
    late.release()
    driver.wait(30)
    driver.run.heal()
    driver.require_progress(when="after the last fault")


def term_from_reply_then_crash(driver: Driver) -> None:
    """A deposed leader learns the new term from a reply, sends it, crashes, and hears its predecessor."""
    first = driver.require_leader()
    oldest = driver.hold(first, kinds=AppendEntries, copy=True)
    driver.wait(90)
    oldest.lift()
    driver.connect(driver.others(first))
    second = driver.require_leader(driver.others(first), after="the leader was cut off")
    term = driver.monitor.term[second]
    requests = driver.hold(second, kinds=AppendEntries, copy=True)
    driver.wait(90)
    requests.lift()
    driver.connect(driver.others(second))
    driver.require_leader(driver.others(second), after="the next leader was cut off")
    crash = driver.run.crash_after_sending(
        second, lambda _s, _d, message: type(message) in RAFT_MESSAGES and message.term > term
    )
    only_replies = driver.drop(
        to=second, where=lambda *sent: not isinstance(sent[2], TO_LEADER), what=f"requests to {second}"
    )
    driver.run.heal()
    requests.release()  # with CheckQuorum, it has stopped sending
    driver.wait(40)
    only_replies.lift()
    driver.reach("a deposed leader crashes right after it sends a new term", lambda: crash.node)
    only_oldest = driver.drop(
        to=second, where=lambda *sent: sent not in oldest.messages, what=f"new messages to {second}"
    )
    driver.run.restart(second)
    oldest.release()
    driver.wait(30)
    only_oldest.lift()
    driver.require_progress(when="after the last fault")


@checks(
    "25.3",
    "a restarted server remembers its term and its vote",
    points=4,
    source="figure 2",
    look_at=SAVE_FIRST,
)
def durable_votes(program: Program) -> None:
    for knows_term, torn in (False, False), (True, False), (False, True):
        drive(program, 3, partial(vote_then_crash, knows_term=knows_term, torn=torn), servers=(5,), runs=2)
    drive(program, 3, campaign_then_crash, runs=2)
    drive(program, 3, new_term_then_crash, servers=(5,), runs=2)
    drive(program, 3, term_from_reply_then_crash, runs=3)


def crash_on_acknowledgement(driver: Driver, follower: NodeId, beyond: int) -> Any:
    return driver.run.crash_after_sending(
        follower,
        lambda _s, _d, message: (
            isinstance(message, TO_LEADER)
            and getattr(message, "success", True)
            and message.match_index > beyond
        ),
    )


def deliver_in_a_burst(driver: Driver, leader: NodeId, follower: NodeId) -> None:
    """Hold the leader's messages until after its next heartbeat, and then deliver each of them twice."""
    held = driver.hold(leader, follower)
    driver.wait(HEARTBEAT_MS + 10)
    driver.deliver_again(held, 0).release()


def speed_up_after_sending(driver: Driver, leader: NodeId) -> None:
    """Restore a slow leader's clock when it sends a new entry, so that only the pending timers are late."""
    known = len(driver.monitor.commands)
    driver.until(lambda: len(driver.monitor.commands) > known, TIMEOUT_MS[0])
    driver.set_clock_rate(leader, 1)


def one_copy_left(driver: Driver, *, on_leader: bool, slow: bool = False) -> None:
    """Two of three servers commit a command and crash at once. One of them returns and meets the third.

    With `slow`, that server has a slow clock, so messages overtake any save that waits for a timer.
    """
    driver.require_progress()
    leader = driver.require_leader()
    follower, behind = driver.others(leader)
    driver.connect([leader, follower])
    crashes = [
        crash_on_acknowledgement(driver, follower, driver.monitor.committed.place),
        driver.run.crash_after_sending(leader, driver.next_reply("c1")),
    ]
    survivor = leader if on_leader else follower
    driver.invoke("c1", "append")
    if slow:
        driver.set_clock_rate(survivor, 0.1)
        if on_leader:
            speed_up_after_sending(driver, leader)
        else:
            deliver_in_a_burst(driver, leader, follower)
    driver.reach(
        "both holders of an entry crash right after they send", lambda: all(one.node for one in crashes)
    )
    driver.set_clock_rate(survivor, 1)
    driver.run.restart(survivor)
    driver.run.heal()
    driver.require_progress([survivor, behind], f"after {survivor} restarted")


def slow_leader_in_a_second_term(driver: Driver, *, commits: int, stays_slow: bool) -> None:
    """A former leader, whose log has shrunk, wins with a slow clock. It crashes after `commits` commits.

    It has only one follower, so it must have saved whatever it commits, including any no-op. Unless its clock
    `stays_slow`, later entries overtake the save of its first one.
    """
    driver.require_progress()
    old, monitor = driver.require_leader(), driver.monitor
    driver.connect(others := driver.others(old))
    driver.flood(old, 12)
    driver.require_progress(others, "on the other side of a partition")
    driver.run.heal()
    driver.require_progress(when=f"after {old} returned")
    leader = driver.require_leader()
    driver.reach("a deposed leader is a follower", lambda: leader != old, 0)
    (follower,) = driver.others(old, leader)
    driver.crash(leader)
    rivals = driver.drop(follower, kinds=RequestVote)
    votes = driver.hold(follower, old, where=is_vote, what=f"votes for {old}")
    driver.set_clock_rate(old, 3)
    driver.reach("a chosen server gets a vote", lambda: votes.messages)
    driver.set_clock_rate(old, 0.1)
    votes.release()
    known = monitor.committed
    driver.invoke("o1", f"put@{old}", "y")
    if not stays_slow:
        speed_up_after_sending(driver, old)
    for _ in range(12):
        driver.invoke("o1", f"put@{old}", "y")
        if driver.until(lambda: monitor.committed > known, 30):  # noqa: B023
            known, commits = monitor.committed, commits - 1
        if not commits:
            break
    driver.crash(old, follower)
    rivals.lift()
    driver.set_clock_rate(old, 1)
    driver.restart(old, leader)
    driver.require_progress([old, leader], f"after {old} restarted")


def overwrite_then_crash(driver: Driver, *, extra: int) -> None:
    """A deposed leader's entries are replaced by as many new ones, or by fewer, and it crashes at once."""
    driver.require_progress()
    old, shared = driver.require_leader(), driver.monitor.committed.place
    others = driver.others(old)
    driver.connect(others)
    driver.flood(old, 3 + extra)
    unasked = driver.drop(to=old, kinds=ClientRequest)
    new = driver.require_leader(others, after="the leader was cut off")
    driver.call()
    if driver.monitor.committed.place < shared + 2:
        driver.call()
    driver.connect()
    driver.flood(new, 1)  # the third server will lack this entry
    crash = crash_on_acknowledgement(driver, old, shared + 2)
    driver.connect([old, new])
    driver.reach("a follower crashes right after it replaces entries", lambda: crash.node)
    driver.run.crash(new)
    driver.wait(12)
    driver.run.restart(old)
    driver.run.heal()
    unasked.lift()
    driver.require_progress(driver.others(new), f"after {old} restarted")


def short_overwrite_then_crash(driver: Driver, *, stale: int, fresh: int, saves: int = 0) -> None:
    """A deposed leader replaces `stale` entries with the first `fresh` ones of a new term, and crashes.

    With `saves`, it also crashes and restarts before that, if one handler saves more often than this.
    """
    driver.require_progress()
    old, monitor = driver.require_leader(), driver.monitor
    others, known = driver.others(old), max(monitor.leaders)
    driver.connect(others)
    driver.flood(old, stale)
    driver.set_clock_rate(old, 0.1)
    silence = driver.drop(kinds=FROM_LEADER)
    driver.reach("a new leader is elected but not heard", lambda: max(monitor.leaders) > known)
    term = max(monitor.leaders)
    new = monitor.leaders[term]
    driver.connect()
    driver.fill_term(term, fresh)
    driver.set_clock_rate(old, 1)
    crash = crash_on_acknowledgement(driver, old, monitor.inherited[term].place + fresh - 1)
    driver.connect([old, new])
    silence.lift()
    if saves:
        torn = driver.run.crash_between_saves(old, saves)
        driver.until(lambda: torn.node or crash.node, 1_000)
        torn.lift()
        if not crash.node:
            driver.run.restart(old)
    driver.reach("a follower crashes right after it replaces entries", lambda: crash.node)
    driver.run.crash(new)
    driver.wait(12)
    driver.run.restart(old)
    driver.run.heal()
    driver.require_progress(driver.others(new), f"after {old} restarted")


@checks(
    "25.3",
    "a restarted server has every entry that it acknowledged",
    points=4,
    source="figure 2",
    look_at=SAVE_FIRST,
)
def durable_entries(program: Program) -> None:
    for on_leader in False, True:
        drive(program, 3, partial(one_copy_left, on_leader=on_leader), runs=2)
    for extra in 0, 2:
        drive(program, 3, partial(overwrite_then_crash, extra=extra), clients="c1 o1", runs=3)
    for stale, fresh in (1, 1), (2, 1), (1, 2), (2, 2):
        scenario = partial(short_overwrite_then_crash, stale=stale, fresh=fresh)
        drive(program, 3, scenario, clients="c1 o1", runs=2)
    for saves in 1, 2:
        scenario = partial(short_overwrite_then_crash, stale=4, fresh=1, saves=saves)
        drive(program, 3, scenario, clients="c1 o1", runs=2)
    for on_leader in False, True:
        drive(program, 3, partial(one_copy_left, on_leader=on_leader, slow=True), runs=2, link=FAST)
    for commits, stays_slow in (1, True), (2, True), (3, True), (1, False):
        scenario = partial(slow_leader_in_a_second_term, commits=commits, stays_slow=stays_slow)
        drive(program, 3, scenario, clients="c1 o1", runs=2, link=FAST)


def crash_each_leader(driver: Driver) -> None:
    """Each leader gets a few commands and crashes within milliseconds, while a bare majority stays up."""
    driver.require_progress()
    driver.run.set_link(loss=driver.random.choice((0, 0.1)), tail=driver.random.choice((0, 0.1)))
    leaders = driver.monitor.leaders
    for _ in range(8):
        known, leader = len(leaders), leaders[max(leaders)]
        driver.invoke("o1", f"put@{leader}")
        driver.wait(driver.random.choice((6, 10, 14, 18, 80)))
        driver.run.crash(leader)
        down = [id for id in driver.others() if not driver.run.is_up(id)]
        for id in down[: max(0, len(down) - len(driver.servers) + driver.monitor.majority)]:
            driver.run.restart(id)
        driver.until(lambda: len(leaders) > known, 1_000)  # noqa: B023
    driver.run.set_link(loss=0, tail=0)
    for id in driver.servers:
        driver.run.restart(id)
    driver.require_progress(when="after all servers were back")


@checks("25.3", "leaders that crash one after another lose no committed entry", points=3, source="figure 8")
def crashing_leaders(program: Program) -> None:
    for entries in 1, LONG:
        drive(program, 3, partial(figure_8, entries=entries, crashes=True), servers=(5,), clients="c1 o1")
    drive(program, 3, crash_each_leader, servers=(3, 5), clients="c1 o1", runs=6)


@checks("25.3", "logs stay consistent under random crashes and network faults", points=3, look_at=SAVE_FIRST)
def persistence_under_faults(program: Program) -> None:
    scenario = partial(random_faults, rounds=8, restarts=True, operations=WRITES)
    drive(program, 3, scenario, servers=(3, 5), clients="c1 c2 o1", runs=18)
    drive(program, 3, scenario, servers=(three_or_saved_one(),), clients="c1 c2", runs=2)
    drive(program, 3, partial(bare_majority_after_faults, restarts=True), clients="c1 o1", runs=8)
    sweep_restarts(program)
