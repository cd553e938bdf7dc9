"""Milestone 1: leader election. There are no clients and no restarts."""

from __future__ import annotations

from functools import partial
from itertools import pairwise
from statistics import median

from given import AppendEntries, RequestVote

from checks.driver import Driver, checks, drive
from checks.election_invariants import FROM_LEADER
from checks.leader_changes import deaf_pre_candidate, late_pre_votes
from checks.limits import (
    ELECTION_MESSAGES_PER_SERVER,
    FAILOVER_MEDIAN_MS,
    IDLE_MESSAGES_PER_FOLLOWER_S,
    TIMEOUT_MS,
    TIMEOUT_SLACK_MS,
)
from labkit import Link, expect
from labkit.testing import KIND, NODE, PEER, Event, Program, event_of, time_ms

LARGE_SAMPLE = 45


def sent_between_servers(driver: Driver, since_row: int = 0) -> list[Event]:
    rows, servers = driver.run.trace.rows[since_row:], driver.servers
    return [
        event_of(row) for row in rows if row[KIND] == "send" and row[NODE] in servers and row[PEER] in servers
    ]


def idle_messages(driver: Driver, duration_ms: float) -> float:
    """Let the cluster idle, and return its messages per follower per second."""
    row = len(driver.run.trace)
    driver.wait(duration_ms)
    return len(sent_between_servers(driver, row)) / (len(driver.servers) - 1) / (duration_ms / 1000)


def failover_times(driver: Driver, count: int, survivors: int | None = None) -> list[float]:
    """Cut off the leader `count` times, or all but so many `survivors`. Return the times to a new leader."""
    times = []
    for _ in range(count):
        others = driver.others(driver.require_leader(after="the old leader was reconnected"))[:survivors]
        driver.connect(others)
        start_ms = driver.run.now_ms
        driver.require_leader(others, after="the leader was cut off")
        times.append(driver.run.now_ms - start_ms)
        driver.run.heal()
    return times


def stable_leader(driver: Driver) -> None:
    leader = driver.require_leader()
    term = driver.monitor.term[leader]
    if len(driver.servers) == 3:
        count = len(sent_between_servers(driver))
        rounds = len({started for _, started in driver.monitor.candidates})  # a split vote is bad luck
        limit = ELECTION_MESSAGES_PER_SERVER * len(driver.servers) * rounds
        expect(count <= limit, f"the first election took {count} messages; the limit is {limit}")
    rate = idle_messages(driver, 1_500)
    if step := driver.monitor.first_beyond(term):
        expect(
            False,
            f"{leader} led term {term} and nothing failed, but {step.claim}",
            "whether heartbeats repeat and restart election timers, "
            "and whether a leader's own timer is stopped",
            about=[step.node, leader, step],
        )
    expect(
        rate <= IDLE_MESSAGES_PER_FOLLOWER_S,
        f"the idle cluster sent {rate:.0f} messages per follower per second; "
        f"the limit is {IDLE_MESSAGES_PER_FOLLOWER_S}",
        "the heartbeat interval, and whether every reply triggers another request",
    )


@checks("25.1", "a leader is elected, and stays while nothing fails", points=3, source="section 5.2")
def initial_election(program: Program) -> None:
    drive(program, 1, stable_leader, servers=(3, 4, 5, 7))
    drive(program, 1, stable_leader, link=Link(delay_ms=(5, 5)))  # only random timeouts break this symmetry


def repeated_failover(driver: Driver, count: int = 5, survivors: int | None = None) -> None:
    """A few split votes can spoil the median of a small sample, so only a large sample fails the check."""
    times = failover_times(driver, count, survivors)
    if median(times) > FAILOVER_MEDIAN_MS:
        driver.run.events_max *= LARGE_SAMPLE // count
        times += failover_times(driver, LARGE_SAMPLE - count, survivors)
    typical = median(times)
    expect(
        typical <= FAILOVER_MEDIAN_MS,
        f"the median failover took {typical:,.0f} ms; the limit is {FAILOVER_MEDIAN_MS:,} ms",
        "the range of the election timeout",
    )


def changing_majorities(driver: Driver) -> None:
    """Alternate between a bare majority and groups that are one server short of it."""
    driver.require_leader()
    majority = driver.monitor.majority
    for _ in range(2):
        servers = driver.others()
        driver.connect(servers[: majority - 1], servers[majority - 1 : 2 * majority - 2])
        driver.wait(600)
        for _ in range(2):
            group = driver.others()[:majority]
            driver.connect(group)
            driver.require_leader(group, after="the partition changed")


@checks("25.1", "a majority elects a new leader, and a minority does not", points=3, source="section 5.2")
def reelection(program: Program) -> None:
    drive(program, 1, repeated_failover, servers=(3, 5))
    drive(program, 1, changing_majorities, servers=(3, 4, 7))
    drive(program, 1, partial(repeated_failover, count=15, survivors=4), servers=(7,))


def lonely_candidates(driver: Driver) -> None:
    """Measure election timeouts on servers that hear nothing. With Pre-Vote they send no RequestVote."""
    driver.connect()
    driver.wait(4_500)
    for id in driver.servers:
        started: dict[int, float] = {}
        for event in sent_between_servers(driver):
            if event.node == id and isinstance(event.data, RequestVote):
                started.setdefault(event.data.term, time_ms(event))
        timeouts = [later - earlier for earlier, later in pairwise(started.values())]
        shortest, longest = min(timeouts, default=TIMEOUT_MS[0]), max(timeouts, default=TIMEOUT_MS[1])
        measured = f"{id} heard nothing, and started elections {shortest:.0f} to {longest:.0f} ms apart"
        expect(
            TIMEOUT_MS[0] - TIMEOUT_SLACK_MS / 2 <= shortest and longest <= TIMEOUT_MS[1] + TIMEOUT_SLACK_MS,
            f"{measured}; election timeouts must lie between {TIMEOUT_MS[0]} and {TIMEOUT_MS[1]} ms",
            about=[id],
        )
        expect(
            len(timeouts) < 10 or longest - shortest > 5,
            f"{measured}; draw a new timeout each time",
            about=[id],
        )
    driver.run.heal()
    driver.require_leader(after="all links were restored")


def deaf_old_leader(driver: Driver) -> None:
    """An old leader's heartbeats keep arriving while the others need an election."""
    old = driver.require_leader()
    driver.connect(driver.others(old))
    new = driver.require_leader(driver.others(old), after="the leader was cut off")
    driver.run.drop(
        lambda source, to, message: to == old or (source == old and not isinstance(message, AppendEntries)),
        f"messages to {old}, and all but AppendEntries from it",
    )
    driver.run.crash(new)
    driver.run.heal()
    driver.require_leader(
        driver.others(old, new), after=f"{new} failed, while the deposed {old} kept sending", despite=[old]
    )


def slow_election(driver: Driver) -> None:
    """Votes are granted, but the winner is never heard, so each voter must wait for its own timeout."""
    silence = driver.drop(kinds=FROM_LEADER)
    driver.wait(2_000)
    silence.lift()
    driver.require_leader(after="heartbeats were let through")


@checks(
    "25.1",
    "election timeouts are random, and only the right messages restart them",
    points=2,
    source="figure 2",
)
def election_timers(program: Program) -> None:
    drive(program, 1, lonely_candidates)
    drive(program, 1, deaf_old_leader, servers=(5,), runs=2)
    drive(program, 1, slow_election, servers=(5,), runs=4)
    drive(program, 1, deaf_pre_candidate, runs=2)
    drive(program, 1, late_pre_votes, runs=3)
