"""Milestone 2: log replication. Clients send puts and appends, and no server restarts."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from statistics import mean
from typing import Any, NamedTuple

from given import AppendEntries, AppendEntriesReply

from checks.driver import Driver, checks, drive
from checks.election_invariants import TO_LEADER
from checks.leader_changes import only_the_deposed_can_win, refused_candidate, rejected_heartbeats
from checks.limits import (
    BACKTRACKING_STEPS,
    COPIES_PER_FOLLOWER,
    IDLE_MESSAGES_PER_FOLLOWER_S,
    LATENCY_MS,
    MESSAGES_PER_FOLLOWER,
    PROGRESS_MS,
    main_class,
    size_of,
)
from checks.milestone1_election import sent_between_servers
from checks.milestone1_votes import campaigns
from labkit import Link, expect
from labkit.testing import Program, elapsed_ms

WRITES = ("put", "append")
FAST = Link(delay_ms=(2, 2))
VALUE_LENGTH = 5_000
BATCH_SIZES = (8, 10, 16, 20, 32, 50, 64, 100)
"""Common caps on the entries per message."""


def concurrent_commands(driver: Driver, operations: tuple[str, ...] = WRITES, each: int = 5) -> None:
    driver.require_progress()
    for client in driver.run.system.client_ids:
        for _ in range(each):
            driver.invoke(client, driver.random.choice(operations), driver.random.choice("xy"))
    driver.require_progress()


@checks(
    "25.2", "every server applies the clients' commands in the same order", points=3, source="section 5.3"
)
def agreement(program: Program) -> None:
    drive(program, 2, concurrent_commands, servers=(1, 3, 4, 5, 7), clients="c1 c2 c3")


def shrinking_majority(driver: Driver) -> None:
    """The leader loses followers until it is one short of a majority. Then they return."""
    driver.call()
    leader, majority = driver.require_leader(), driver.monitor.majority
    group = [leader, *driver.others(leader)][:majority]
    driver.connect(group)
    driver.require_progress(group, "after the other servers were cut off")
    driver.connect(group[:-1])
    driver.flood(leader, 3)
    driver.invoke("c1", "append")
    driver.wait(400)
    driver.run.heal()
    driver.require_progress(when="after the followers returned")


def failing_leaders(driver: Driver) -> None:
    """Leaders stop for good, each with a command in flight, until a bare majority is left."""
    group = list(driver.servers)
    driver.call()
    while len(group) > driver.monitor.majority:
        leader = driver.require_leader(group)
        driver.invoke("c1", "append")
        driver.wait(driver.random.between(2, 20))
        driver.run.crash(leader)
        group.remove(leader)
        driver.require_progress(group, "after the leader failed")


def uncommitted_retry(driver: Driver) -> None:
    """Every server has a client's entry when the leader fails, and only that client's retries follow."""
    driver.call()
    leader = driver.require_leader()
    for id in driver.others(leader):
        driver.run.cut(id, leader)
    driver.invoke("c1", "append")
    driver.wait(80)
    driver.run.crash(leader)
    driver.require_progress(driver.others(leader), "after the leader failed")


def stale_candidate(driver: Driver, rate: float) -> None:
    """A server that missed entries keeps asking for votes, and only one other server can win."""
    driver.call()
    leader = driver.require_leader()
    current, stale = driver.others(leader)
    driver.connect([leader, current])
    driver.call()
    driver.wait(600)
    survivor = leader if rate == 1 else current
    driver.run.crash(current if rate == 1 else leader)
    driver.set_clock_rate(stale, rate)
    driver.run.heal()
    if rate > 1:
        before = campaigns(driver, survivor)
        expect(
            driver.within_limit(
                lambda: campaigns(driver, survivor) > before, [survivor, stale], despite=[stale]
            ),
            f"{survivor} had no leader for {PROGRESS_MS:,} ms but started no election, "
            f"while {stale} kept asking for "
            "votes with an outdated log",
            "a refused RequestVote must not restart the election timer, even if its term is higher",
            about=[survivor, stale],
        )
        driver.set_clock_rate(stale, 1)
    driver.require_progress([survivor, stale], f"after {stale} returned with an outdated log")


@checks(
    "25.2",
    "commands commit with a majority, and only with a majority",
    points=3,
    source="sections 5.3 and 5.5",
)
def majorities(program: Program) -> None:
    drive(program, 2, shrinking_majority, servers=(3, 4, 5), clients="c1 o1")
    drive(program, 2, failing_leaders, servers=(3, 5))
    drive(program, 2, uncommitted_retry)
    drive(program, 2, partial(stale_candidate, rate=1), runs=2)
    drive(program, 2, partial(stale_candidate, rate=5), runs=2)
    for by_reply in True, False:
        drive(program, 2, partial(only_the_deposed_can_win, by_reply=by_reply), clients="c1 o1", runs=2)
    drive(program, 2, refused_candidate, servers=(5,), clients="c1 o1", runs=2)
    drive(program, 2, rejected_heartbeats, servers=(5,), clients="c1 o1", runs=2)


def repair_steps(
    driver: Driver, *, shared: int, conflicting: int, missing: int, acknowledged: bool = True
) -> int:
    """Give an old leader a divergent log, and count how often a later leader steps back to repair it."""
    driver.call()
    old = driver.require_leader()
    if acknowledged:
        driver.flood(old, shared)
        driver.require_progress()
    else:  # the old leader never learns that the shared entries are committed
        lost = driver.drop(to=old, kinds=AppendEntriesReply)
        driver.flood(old, shared)
        driver.wait(80)
        lost.lift()
    others, old_term = driver.others(old), driver.monitor.term[old]
    driver.connect(others)
    driver.flood(old, conflicting)
    second = driver.require_leader(others, after="the leader was cut off")
    driver.flood(second, missing)
    driver.require_progress(others)
    group, row = driver.others(second), len(driver.run.trace)
    driver.run.crash(second)
    driver.run.heal()
    driver.require_progress(group, f"after {old} returned with a divergent log")
    sent = [event.data for event in sent_between_servers(driver, row) if event.peer == old]
    requests = [message for message in sent if isinstance(message, AppendEntries)]
    by_term = ([one for one in requests if one.term == term] for term in driver.monitor.leaders)
    return max(lowerings(of_term, old_term) for of_term in by_term)


def lowerings(requests: Sequence[AppendEntries], old_term: int) -> int:
    """Count how often these requests lower `prev_log_index`, for a follower whose log ends in `old_term`.

    The requests that do not match are also compared among themselves. Otherwise one early heartbeat at index
    0 would hide every step after it.
    """
    if not requests:
        return 0
    count, lowest, lowest_mismatch, is_repaired = 0, requests[0].prev_log_index, None, False
    for request in requests:
        index = request.prev_log_index
        mismatches = index > 0 and request.prev_log_term > old_term and not is_repaired
        count += index < lowest or (mismatches and lowest_mismatch is not None and index < lowest_mismatch)
        lowest = min(lowest, index)
        if mismatches:
            lowest_mismatch = min(index, lowest_mismatch or index)
        elif request.entries and request.entries[-1].term > old_term:
            is_repaired = True
    return count


def log_repair(driver: Driver, **lengths: Any) -> None:
    steps = repair_steps(driver, **lengths)
    expect(
        steps <= BACKTRACKING_STEPS,
        f"the leader lowered prev_log_index {steps} times to repair one log; "
        f"the limit is {BACKTRACKING_STEPS}",
        "fast backtracking, at the end of section 5.3",
    )


def overshooting_repair(driver: Driver, *, conflicting: int) -> None:
    """A search with a growing stride steps far past the point of divergence, and resends matching entries."""
    repair_steps(driver, shared=70, conflicting=conflicting, missing=conflicting + 5)


def batch_ends_at_divergence(driver: Driver, *, shared: int) -> None:
    """A repair starts at index 1, and a batch of `shared` entries ends just before the conflicting ones.

    The first leader gets no acknowledgement. If it sends fewer entries, the logs diverge after its own cap.
    """
    unheard, leaders = driver.drop(kinds=TO_LEADER), driver.monitor.leaders
    driver.reach("a leader is elected but gets no replies", lambda: leaders)
    old = leaders[max(leaders)]
    others = driver.others(old)
    driver.fill_term(max(leaders), shared)
    driver.wait(80)
    driver.connect(others)
    unheard.lift()
    driver.flood(old, 2)
    driver.require_progress(others, "on the other side of a partition")
    second = driver.require_leader(others)
    driver.run.crash(second)
    driver.run.heal()
    driver.require_progress(driver.others(second), f"after {old} returned with a divergent log")


@checks("25.2", "a long divergent log is repaired in a few round trips", points=3, source="section 5.3")
def backtracking(program: Program) -> None:
    for shared, conflicting, missing in (0, 60, 60), (0, 0, 60), (70, 5, 8):
        scenario = partial(log_repair, shared=shared, conflicting=conflicting, missing=missing)
        drive(program, 2, scenario, clients="c1 o1", link=FAST)
    scenario = partial(log_repair, shared=70, conflicting=5, missing=8, acknowledged=False)
    drive(program, 2, scenario, clients="c1 o1", link=FAST)
    for conflicting in 22, 33:
        drive(program, 2, partial(overshooting_repair, conflicting=conflicting), clients="c1 o1", link=FAST)
    for shared in BATCH_SIZES:
        drive(program, 2, partial(batch_ends_at_divergence, shared=shared), clients="c1 o1", link=FAST)


class Cost(NamedTuple):
    """Averages per command. `messages` and `size` are per follower, and count traffic between servers."""

    latency_ms: float
    messages: float
    size: float
    duration_ms: float
    sent: list[object]


def cost_of(driver: Driver, f: str, count: int, value: str | None = None) -> Cost:
    """Measure `count` commands of one client, with short random pauses between them."""
    driver.require_progress()
    row, start_ms, latencies = len(driver.run.trace), driver.run.now_ms, []
    for _ in range(count):
        operation = driver.call(f, "x", value)
        latencies.append(elapsed_ms(operation))
        driver.wait(driver.random.between(10, 30))
    sent, shares = sent_between_servers(driver, row), count * (len(driver.servers) - 1)
    size = sum(size_of(event.data) for event in sent)
    duration_ms, messages = (driver.run.now_ms - start_ms) / count, [event.data for event in sent]
    return Cost(mean(latencies), len(sent) / shares, size / shares, duration_ms, messages)


def cheap_commands(driver: Driver, f: str = "put") -> None:
    cost = cost_of(driver, f, 30, None if f == "get" else "v" * VALUE_LENGTH)
    expect(
        cost.latency_ms <= LATENCY_MS,
        f"a {f} took {cost.latency_ms:.1f} ms on average, "
        f"with 2 ms per message; the limit is {LATENCY_MS} ms",
        "whether the leader waits for the next heartbeat or a retry before it sends, commits or replies",
    )
    limit = MESSAGES_PER_FOLLOWER + IDLE_MESSAGES_PER_FOLLOWER_S * cost.duration_ms / 1000
    expect(
        cost.messages <= limit,
        f"a {f} cost {cost.messages:.1f} messages per follower; "
        f"with the idle allowance, the limit is {limit:.1f}; {main_class(cost.sent)}",
        "which events make the leader send AppendEntries",
    )
    expect(
        cost.size <= COPIES_PER_FOLLOWER * VALUE_LENGTH,
        f"a {f} cost {cost.size:,.0f} bytes per follower; "
        f"the limit is {COPIES_PER_FOLLOWER * VALUE_LENGTH:,}; {main_class(cost.sent, size_of)}",
        "whether the leader sends entries that the follower has already acknowledged",
    )


@checks("25.2", "a command costs few messages, few bytes and little time", points=2)
def replication_cost(program: Program) -> None:
    drive(program, 2, cheap_commands, servers=(3, 5), link=FAST)
