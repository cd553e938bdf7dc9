"""Milestone 2, continued: the schedules that break a subtly wrong log."""

from __future__ import annotations

from functools import partial
from itertools import product
from typing import Any

from given import AppendEntries, AppendEntriesReply, ClientRequest

from checks.driver import Driver, checks, drive
from checks.election_invariants import FROM_LEADER, TO_LEADER
from checks.faults import random_faults
from checks.leader_changes import bare_majority_after_faults
from checks.limits import TIMEOUT_MS
from checks.milestone2_replication import FAST, WRITES
from checks.phases import HEARTBEAT_MS
from checks.second_terms import delayed_acknowledgements, delayed_entries
from checks.sweeps import sweep_replication
from labkit import NodeId
from labkit.testing import Predicate, Program

LONG = 70
"""More entries than most designs put into one message."""


def replayed_requests(driver: Driver, *, committed: bool) -> None:
    """Old AppendEntries reach a follower again. The election that follows shows what its log still holds."""
    driver.require_progress()
    leader = driver.require_leader()
    follower, behind = driver.others(leader)
    driver.connect([leader, follower])
    if not committed:
        driver.drop(follower, leader, kinds=TO_LEADER)
    copies = driver.hold(to=follower, kinds=AppendEntries, copy=True)
    driver.flood(leader, driver.random.choice((0, 1, 1)))
    driver.until(lambda: copies.messages, 80)
    copies.lift()
    driver.flood(leader, 3)
    driver.wait(90)
    driver.run.crash(leader)
    driver.wait(12)
    copies.release()
    driver.wait(1)
    driver.run.heal()
    driver.require_progress([follower, behind], "after the leader failed")


def replayed_replies(driver: Driver, *, late: bool) -> None:
    """A server leads for a second time. A follower's acknowledgements from its first term must not count."""
    driver.require_progress()
    leader = driver.require_leader()
    absent, *rest = driver.others(leader)
    driver.connect([leader, absent], rest)
    replies = driver.hold(source=absent, kinds=TO_LEADER, copy=True)
    driver.flood(leader, 12)
    driver.wait(60)
    replies.lift()
    driver.require_progress(rest, "on the other side of a partition")
    driver.connect([leader, *rest])
    driver.require_progress([leader, *rest], "after the old leader returned")
    second = driver.require_leader([leader, *rest])
    voters = [id for id in rest if id != second][:2]
    driver.connect([leader, *voters])
    unreachable = [driver.drop(leader, id, kinds=FROM_LEADER) for id in (voters[1], absent)]
    driver.elect(leader)
    driver.flood(leader, 12 if driver.random.chance(0.5) else 2)
    if late:
        driver.connect([leader, *voters, absent])
        replies.release()
    driver.wait(80)
    for rule in unreachable:
        rule.lift()
    driver.run.heal()
    driver.require_progress(when="after the last fault")


def overwritten_commands(driver: Driver) -> None:
    """Clients wait at a deposed leader, whose entries are then replaced by other clients' commands."""
    driver.require_progress()
    old = driver.require_leader()
    others = driver.others(old)
    driver.connect(others)
    driver.set_clock_rate(old, 0.25)
    for client in "p1", "p2":
        driver.invoke(client, f"append@{old}")
    new = driver.require_leader(others, after="the leader was cut off")
    for _ in range(2):
        driver.invoke("p3", f"append@{new}", "y")
    driver.until(lambda: not driver.pending("p3"), 200)
    unanswered = driver.drop(to=old, kinds=ClientRequest)
    driver.run.heal()
    driver.set_clock_rate(old, 1)
    driver.wait(150)
    unanswered.lift()
    driver.require_progress(when="after the old leader returned")


def has_entry(index: int) -> Predicate:
    """Select the requests that carry the entry at `index`."""
    return lambda _source, _to, message: (
        isinstance(message, AppendEntries) and 0 < index - message.prev_log_index <= len(message.entries)
    )


def gaps_then_failover(driver: Driver, *, campaigns: bool, has_gap: bool) -> None:
    """The next leader gets only the first of three entries, and its voters get only the other two.

    One more server takes no part in that election, or `campaigns` in vain. It lacks the first entry too if
    it `has_gap`, or else it has all three. No server may use what the old leader sent in the new term.
    """
    driver.require_progress()
    old, monitor = driver.require_leader(), driver.monitor
    heir, outsider, *voters = driver.others(old)
    term, first = monitor.term[old], monitor.committed.place + 1
    driver.set_clock_rate(heir, 3)
    driver.set_clock_rate(outsider, 1 if campaigns else 0.2)
    driver.drop(old, [*voters, outsider] if has_gap else voters, where=has_entry(first))
    for index in first + 1, first + 2:
        driver.drop(old, heir, where=has_entry(index))
    for index in range(first, first + 3):
        driver.invoke("o1", f"put@{old}", "y")
        driver.until(lambda: (term, index) in monitor.commands, HEARTBEAT_MS // 2)  # noqa: B023
    driver.wait(5)
    driver.run.crash(old)
    driver.connect([heir, *voters])
    driver.set_clock_rate(outsider, 0.2)  # it times out at most once
    driver.elect(heir)
    if campaigns:
        driver.until(lambda: monitor.term[outsider] > term, TIMEOUT_MS[1])
    driver.end_faults(driver.others(old))
    driver.wait(HEARTBEAT_MS)
    driver.require_progress(driver.others(old), "after the leader failed")


@checks(
    "25.2",
    "late and duplicated messages neither remove nor commit entries",
    points=4,
    source="figure 2, AppendEntries",
    look_at="when a follower truncates its log, which replies a leader counts, and which client it answers",
)
def late_messages(program: Program) -> None:
    for committed, runs in (False, 8), (True, 4):
        drive(program, 2, partial(replayed_requests, committed=committed), clients="c1 o1", runs=runs)
    for late in True, False:
        drive(program, 2, partial(replayed_replies, late=late), servers=(5,), clients="c1 o1", runs=2)
    drive(program, 2, overwritten_commands, clients="c1 p1 p2 p3", runs=2)
    for caught_up in False, True:
        drive(program, 2, partial(delayed_entries, caught_up=caught_up), clients="c1 o1", runs=4)
    for apart_ms in 1, 20:
        scenario = partial(delayed_acknowledgements, apart_ms=apart_ms)
        drive(program, 2, scenario, servers=(5,), clients="c1 o1", runs=2)
    for campaigns, has_gap in product((False, True), repeat=2):
        scenario = partial(gaps_then_failover, campaigns=campaigns, has_gap=has_gap)
        drive(program, 2, scenario, servers=(5,), clients="c1 o1", runs=2, link=FAST)


def figure_8(driver: Driver, *, entries: int, crashes: bool = False) -> None:
    """Entries of an old term reach a majority, and can still be overwritten. The names are the paper's."""

    def depose(leader: NodeId, group: list[NodeId]) -> None:
        if crashes:
            driver.reboot(leader)
        driver.connect(group)

    def has_own_entries(source: NodeId, destination: NodeId, message: Any) -> bool:
        """Whether a follower would accept an entry of S1's second term. Rejected probes may pass."""
        entries = message.entries if isinstance(message, AppendEntries) and source == s1 else ()
        is_own = bool(entries) and entries[-1].term > first_term
        return is_own and message.prev_log_index <= driver.monitor.holds[destination].place

    driver.require_progress()
    s1 = driver.require_leader()
    s2, s3, s4, s5 = driver.others(s1)
    first_term = driver.monitor.term[s1]
    driver.connect([s1, s2])  # (a) S1 replicates to S2 only
    driver.flood(s1, entries)
    driver.wait(30)
    depose(s1, [s3, s4, s5])  # (b) S5 wins, and keeps its entry to itself
    silence = driver.drop(s5, kinds=FROM_LEADER)
    driver.elect(s5)
    driver.flood(s5, 1)
    depose(s5, [s1, s2, s3, s4])  # (c) S1 wins again, and replicates only its old entries
    own_entries = driver.run.drop(has_own_entries, f"entries of {s1}'s current term")
    driver.elect(s1)
    for id in s2, s3, s4:
        driver.set_clock_rate(id, 0.5)
    acknowledgements = driver.run.hold(
        lambda _s, _d, message: isinstance(message, AppendEntriesReply) and message.success,
        "acknowledgements",
    )
    driver.until(lambda: {s3, s4} <= {source for source, _, _ in acknowledgements.messages}, 140)
    driver.flood(s1, 1)
    acknowledgements.release()
    driver.wait(100)
    depose(s1, [s2, s3, s4, s5])  # (d) S5 wins again, and overwrites them
    for id in s2, s3, s4:
        driver.set_clock_rate(id, 1)
    silence.lift()
    own_entries.lift()
    driver.require_progress([s2, s3, s4, s5], "in step (d) of figure 8")
    driver.run.heal()
    driver.require_progress(when="after the last fault")


def longer_but_older(driver: Driver) -> None:
    """A server with a long log of an old term asks a server with a short, newer log for its vote."""
    driver.require_progress()
    old = driver.require_leader()
    others = driver.others(old)
    driver.connect(others)
    driver.flood(old, 8)
    driver.require_progress(others, "on the other side of a partition")
    new = driver.require_leader(others)
    driver.run.crash(new)
    driver.run.heal()
    driver.set_clock_rate(old, 4)
    driver.wait(600)
    driver.set_clock_rate(old, 1)
    driver.require_progress(driver.others(new), f"after {old} returned with an outdated log")


@checks(
    "25.2",
    "a new leader has every committed entry, and commits old entries only indirectly",
    points=4,
    source="section 5.4 and figure 8",
    look_at="the comparison of logs in RequestVote, and the rule for advancing the commit index",
)
def leader_completeness(program: Program) -> None:
    drive(program, 2, longer_but_older, clients="c1 o1", runs=3)
    for entries in 1, LONG:
        drive(program, 2, partial(figure_8, entries=entries), servers=(5,), clients="c1 o1", runs=3)


@checks("25.2", "logs stay consistent under random network faults", points=3, source="figure 3")
def replication_under_faults(program: Program) -> None:
    scenario = partial(random_faults, rounds=8, restarts=False, operations=WRITES)
    drive(program, 2, scenario, servers=(3, 5), clients="c1 c2 o1", runs=16)
    drive(program, 2, partial(bare_majority_after_faults, restarts=False), clients="c1 o1", runs=8)
    sweep_replication(program)
