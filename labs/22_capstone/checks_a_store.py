"""Public checks for exercises 22.2 to 22.4 and for part 22.L. The grader uses other fault schedules."""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence
from functools import lru_cache
from itertools import cycle, product
from typing import Any, cast

from checks_a_scorecard import missed_objectives, safety_violations
from given import CLIENT_REGIONS, CONTINENT_OF
from given_a_store import DeploymentConfig, LoadWindow, ReplicaState, Request
from given_a_world import (
    PUBLIC_SCHEDULES,
    Outage,
    Report,
    config_error,
    random_schedule,
    round_trips_ms,
    simulate_deployment,
)

from labkit import Requirement, checks, expect, node_harness, seeded_random
from labkit.testing import Program, Unwritten, trial

TRANSFER = "Ongaro 2014, section 3.10"
SAFE_TIME = "Corbett et al. 2012, section 4.1.3"
SCHEDULES = 12
WINDOWS_PER_HOUR = 720
LIMITS = ((5_000, 100), (5_000, 1_200), (1_000, 200), (60_000, 0))
"""Pairs of a staleness bound and a maximum clock skew, in milliseconds."""
STATES = (("follower", "n2"), ("leader", "n1"), ("follower", None), ("candidate", None))
"""Pairs of the role of the replica n1 and the leader that it knows of."""
ADVICE = {"menu_staleness": "follower_read"}
"""Where to look if the whole store misses an objective. The others depend on several exercises."""
CONFIG_ADVICE = {
    "availability": "the heartbeat interval, the timeouts and the retry policy",
    "order_latency": "the round trips to the leader and from there to a majority, and how the timers compare",
    "menu_latency": "the round trip from each region to its nearest replica, and the client timeout",
    "cost": "the heartbeat interval, the timeouts and the retry policy",
}
"""Where to look if BasicStore misses an objective. It uses no exercise of this lab but the configuration."""

ONE_REPLY = Requirement("a read gets one reply, with the request's sequence number")


def valid_config(program: Program) -> DeploymentConfig:
    """Return the learner's configuration, if it is valid and tolerates the loss of any continent."""
    config: DeploymentConfig = program.call("deployment_config")
    expect(
        not config_error(config),
        config_error(config),
        look_at="deployment_config",
        rule=Requirement("the deployment configuration is valid"),
    )
    expect(
        len(config.replicas) == 5,
        f"expected 5 replicas, but got {len(config.replicas)}",
        look_at="deployment_config: replicas",
        rule=Requirement("the deployment has five replicas"),
    )
    continent, count = Counter(CONTINENT_OF[region] for region in config.replicas).most_common(1)[0]
    expect(
        count <= 2,
        f"losing {continent} would leave {5 - count} of 5 replicas, which is not a majority",
        look_at="deployment_config: replicas",
        rule=survives_a_continent,
    )
    return config


def simulated(program: Program, role: str, schedule: Sequence[Outage], **options: Any) -> Report:
    report = simulate_deployment((program, role), valid_config(program), schedule, **options)
    if report.violation is not None and report.violation.is_unwritten:
        raise Unwritten(report.violation.what)
    return report


def expect_none(missed: dict[str, str], where: str, advice: dict[str, str] = ADVICE) -> None:
    for objective, evidence in missed.items():
        expect(
            False,
            f"{objective} was missed {where}: {evidence}",
            look_at=advice.get(objective, ""),
            rule=Requirement(f"the store meets the {objective} objective"),
        )


def faults_of(report: Report) -> str:
    return ", ".join(f"{one.description} at {one.start_ms / 1000:.0f} s" for one in report.incidents)


# -- 22.2 ------------------------------------------------------------------------------------------


@checks("22.2", "five replicas keep a majority when any continent is lost", points=2)
def survives_a_continent(program: Program) -> None:
    valid_config(program)


@checks("22.2", "BasicStore meets every objective but menu_staleness under the public schedules", points=6)
def public_schedules(program: Program) -> None:
    for number, schedule in enumerate(PUBLIC_SCHEDULES[: trial().count(6)]):
        report = simulated(program, "BasicStore", schedule, seed=number)
        missed = missed_objectives(report)
        missed.pop("menu_staleness", None)
        expect_none(
            missed,
            f"under PUBLIC_SCHEDULES[{number}] with seed={number} ({faults_of(report)})",
            CONFIG_ADVICE,
        )


# -- 22.3 ------------------------------------------------------------------------------------------


class Leadership:
    """Feeds windows of load to whichever replica leads, and carries out its decisions."""

    def __init__(self, program: Program, size: int = 5, leader: str = "n1") -> None:
        self.program, self.replicas = program, [f"n{n}" for n in range(1, size + 1)]
        self.transfers: list[str] = []
        self.elect(leader)

    def elect(self, leader: str) -> None:
        self.leader, peers = leader, [id for id in self.replicas if id != leader]
        self.node = node_harness(self.program, "StoreWithoutRaft", leader, peers=peers, clients=("load",))

    def feed(self, counts: Iterable[int], windows: int = 1) -> None:
        window = LoadWindow(tuple(zip(self.replicas, counts, strict=True)))
        for _ in range(windows):
            self.node.pass_ms(5_000)
            target = self.node.deliver("load", window)[-1].target
            if target not in (None, self.leader):
                self.transfers.append(target)
                self.elect(target)

    def expect_leader(self, expected: str, situation: str) -> None:
        expect(
            self.leader == expected, f"{situation}, the leader should be {expected}, but it is {self.leader}"
        )


@checks("22.3", "leadership follows a sustained shift in load within a minute", points=3, source=TRANSFER)
def follows_sustained_load(program: Program) -> None:
    cluster = Leadership(program)
    cluster.feed((900, 10, 10, 10, 10), 30)
    cluster.expect_leader("n1", "while n1 is the busiest replica")
    for counts, busiest in (((10, 10, 60, 10, 10), "n3"), ((0, 0, 2, 0, 3), "n5"), ((1, 0, 0, 0, 0), "n1")):
        before = len(cluster.transfers)
        cluster.feed(counts, 12)
        cluster.expect_leader(busiest, f"after 12 windows with the counts {counts}")
        moves = cluster.transfers[before:]
        expect(
            moves == [busiest],
            f"with the counts {counts}, leadership moved to {moves}; expected one transfer",
            rule=Requirement("a sustained shift in load causes exactly one transfer", source=TRANSFER),
        )
    cluster = Leadership(program, size=3, leader="n3")
    cluster.feed((2, 6, 2), 12)
    cluster.expect_leader("n2", "after a new leader's first 12 windows with the counts (2, 6, 2)")


@checks("22.3", "leadership stays put when no replica dominates", points=2)
def ignores_even_load(program: Program) -> None:
    for counts in ((0, 0, 0, 0, 0), (20, 21, 20, 20, 19), (0, 50, 20, 20, 10), (0, 0, 7, 7, 0)):
        cluster = Leadership(program, leader="n5")
        cluster.feed(counts, 30)
        cluster.expect_leader("n5", f"after 30 windows with the counts {counts}")


@checks("22.3", "short bursts do not move leadership", points=2, source=TRANSFER)
def ignores_bursts(program: Program) -> None:
    for background in ((10, 10, 10, 10, 10), (0, 0, 0, 0, 0), (40, 10, 10, 10, 10)):
        cluster = Leadership(program)
        for burst in range(1, 6):
            cluster.feed((0, 0, 0, 5_000, 0), 3)
            cluster.feed(background, 12)
            expect(
                not cluster.transfers,
                f"leadership moved after burst {burst}: 3 windows of load at n4, "
                f"then 12 with the counts {background}",
            )
    cluster = Leadership(program)
    for busiest in range(1, 5):
        cluster.feed([90 if n == busiest else 1 for n in range(5)], 3)
        cluster.expect_leader(
            "n1", f"after a burst of 3 windows at each of {cluster.replicas[1 : busiest + 1]}"
        )


@checks("22.3", "in a long random mix of shifts and bursts, only the shifts move leadership", points=2)
def shifts_among_bursts(program: Program) -> None:
    chance = seeded_random()

    def dominate(cluster: Leadership, busiest: str, windows: int) -> None:
        """Give one replica at least 60% of each window, at a volume that varies."""
        for _ in range(windows):
            scale = chance.choice((0, 1, 10, 1_000))
            others = {id: chance.randint(0, scale) for id in cluster.replicas if id != busiest}
            count = max(1, (3 * sum(others.values()) + 1) // 2) * chance.choice((1, 1, 20))
            cluster.feed(others.get(id, count) for id in cluster.replicas)

    for size in (3, 5):
        cluster = Leadership(program, size)
        for _ in range(trial().count(15)):
            leader, before = cluster.leader, len(cluster.transfers)
            bursts = {
                id: chance.randint(1, 3) for id in chance.sample(cluster.replicas, chance.randrange(size))
            }
            for busiest, windows in bursts.items():
                dominate(cluster, busiest, windows)
            if chance.random() < 0.5:
                busiest = chance.choice(cluster.replicas)
                dominate(cluster, busiest, 12)
                then, expected = (
                    f"60% of the load or more at {busiest}",
                    [busiest] if busiest != leader else [],
                )
            else:
                cluster.feed([chance.choice((0, 10))] * size, 12)
                then, expected = "equal counts", []
            earlier = "".join(f"{windows} window(s) of load at {id}, then " for id, windows in bursts.items())
            expect(
                cluster.transfers[before:] == expected,
                f"{leader} was the leader; after {earlier}12 windows with {then}, "
                f"the transfers should be {expected}, but they are {cluster.transfers[before:]}",
                rule=Requirement("every sustained shift in load moves leadership, and nothing else does"),
            )


@checks("22.3", "alternating load causes at most 2 transfers in an hour", points=3, source=TRANSFER)
def does_not_flap(program: Program) -> None:
    for loads, turns, period in (
        (((90, 5, 0), (5, 90, 0)), (2,), "10 s"),
        (((0, 90, 5), (0, 5, 70)), (3,), "15 s"),
        (((90, 5, 0), (5, 90, 0)), (3, 2) * 4 + (2, 3) * 4, "10 or 15 s"),
    ):
        cluster, elapsed = Leadership(program, size=3), 0
        for counts, windows in zip(cycle(loads), cycle(turns)):
            elapsed += windows
            if elapsed > min(WINDOWS_PER_HOUR, trial().count(2 * WINDOWS_PER_HOUR)):
                break
            cluster.feed(counts, windows)
            expect(
                len(cluster.transfers) <= 2,
                f"with the load alternating every {period}, leadership moved 3 times in {5 * elapsed} s",
            )


@checks("22.3", "in a rush hour, the real store moves its leader and stays linearizable", points=2)
def rush_hour(program: Program) -> None:
    config = valid_config(program)
    trips = round_trips_ms((*config.replicas, *CLIENT_REGIONS))
    region = max(CLIENT_REGIONS, key=lambda region: trips[region, config.preferred_leader])
    nearest = min((trips[region, replica], replica) for replica in config.replicas)[1]
    crash = Outage("crash", "leader", 72_000, 75_000)
    report = simulated(program, "UnboundedReadStore", [crash], until_ms=80_000, rush_hour=region)
    violations = safety_violations(report)
    violations.pop("menu_staleness", None)
    expect_none(violations, f"during a rush hour in {region}")
    leader = next((id for at_ms, id in reversed(report.leaders) if at_ms < crash.start_ms), None)
    expect(
        leader == nearest,
        f"after a minute of rush hour in {region}, {nearest} should lead, but {leader} does",
    )


# -- 22.4 ------------------------------------------------------------------------------------------


class Replica:
    """One replica, whose state the check sets before each read."""

    def __init__(self, program: Program) -> None:
        self.node = node_harness(program, "StoreWithoutRaft", "n1", peers=("n2", "n3"), clients=("c1",))
        self.number = 0

    def expect_read(
        self,
        locally: bool | None,
        age_ms: float | None,
        key: str = "menu:today",
        *,
        state: tuple[str, str | None] = STATES[0],
        bound_ms: float = 5_000,
        skew_ms: float = 100,
    ) -> None:
        """Send a get when the safe time is `age_ms` behind the clock. `locally=None` accepts both answers."""
        self.number += 1
        self.node.pass_ms(max(1_000, (age_ms or 0) - self.node.now_us / 1000))
        safe_time_ms = None if age_ms is None else self.node.now_us / 1000 - age_ms
        data = {"menu:today": f"soup {self.number}", "menu:drinks": "tea", "order:1": "paid"}
        self.node.deliver("n2", ReplicaState(*state, safe_time_ms, tuple(data.items()), bound_ms, skew_ms))
        replies = self.node.deliver("c1", Request(self.number, "get", key))
        age = "is None" if age_ms is None else f"is {age_ms:,g} ms behind its clock"
        role, leader_id = state
        replica = role if leader_id else f"{role} that knows of no leader and"
        situation = (
            f"a {replica} whose safe time {age} got a read of {key} "
            f"(bound {bound_ms:,g} ms, skew up to {skew_ms:,g} ms)"
        )
        expect(
            len(replies) == 1, f"{situation}, and sent {len(replies)} replies instead of 1", rule=ONE_REPLY
        )
        (reply,) = replies
        expect(
            reply.number == self.number,
            f"{situation}, and replied with the wrong sequence number",
            rule=ONE_REPLY,
        )
        expect(
            locally in (None, reply.done),
            f"{situation}; it must {'reply locally' if locally else 'ask the leader'}",
        )
        expect(
            not reply.done or reply.result == data.get(key),
            f"{situation}, and returned {reply.result!r}",
            rule=Requirement("a local read returns the replica's value for the key"),
        )


@checks("22.4", "a replica that is up to date serves menu reads locally", points=2, source=SAFE_TIME)
def serves_fresh_reads(program: Program) -> None:
    replica = Replica(program)
    for state in STATES:
        for age_ms in (1_000, 0, -100, 2_500):
            replica.expect_read(True, age_ms, state=state)
        for key in ("menu:drinks", "menu:never written"):
            replica.expect_read(True, 500, key, state=state)
        for bound_ms, skew_ms in LIMITS:
            for age_ms in (-skew_ms, bound_ms // 2):
                replica.expect_read(True, age_ms, state=state, bound_ms=bound_ms, skew_ms=skew_ms)


@checks("22.4", "a replica that cannot bound its staleness asks the leader", points=3, source=SAFE_TIME)
def refuses_stale_reads(program: Program) -> None:
    replica = Replica(program)
    for state in STATES:
        for age_ms in (None, 5_001, 600_000):
            replica.expect_read(False, age_ms, state=state)
            replica.expect_read(None, 100, state=state)
        replica.expect_read(False, 2_001, state=state, bound_ms=2_000)


@checks("22.4", "the staleness bound holds if the replica's clock is slow", points=2)
def allows_for_clock_skew(program: Program) -> None:
    replica = Replica(program)
    for state, key, (bound_ms, skew_ms) in product(STATES, ("menu:today", "menu:new"), LIMITS):
        for age_ms in (bound_ms - skew_ms + 1, bound_ms - skew_ms + 0.25):
            replica.expect_read(False, age_ms, key, state=state, bound_ms=bound_ms, skew_ms=skew_ms)


@checks("22.4", "only menu:* is ever read locally", points=2)
def orders_go_to_the_leader(program: Program) -> None:
    replica = Replica(program)
    for key in ("order:1", "order:menu:1", "menus", "user:1"):
        for state in STATES:
            replica.expect_read(False, 0, key, state=state)


@checks("22.4", "staleness is bounded under a partition, a crash and clock skew", points=2, source=SAFE_TIME)
def staleness_under_faults(program: Program) -> None:
    schedule = (Outage("partition", "Asia", 6_000, 16_000), Outage("crash", "Asia", 18_000, 26_000))
    report = simulated(program, "Store", schedule, until_ms=30_000)
    expect_none(safety_violations(report), f"({faults_of(report)})")


# -- 22.L ------------------------------------------------------------------------------------------


@lru_cache(maxsize=1)
def _results(program: Any, seed: str, count: int) -> list[tuple[str, dict[str, str]]]:
    """Return the faults and the missed objectives of each run. The part's three checks share the runs."""
    reports = (
        simulated(program, "Store", random_schedule(seed, n), seed=f"{seed}/{n}") for n in range(count)
    )
    return [
        (f"in schedule {n} ({faults_of(report)})", missed_objectives(report))
        for n, report in enumerate(reports)
    ]


def expect_met(program: Program, objectives: Sequence[str]) -> None:
    """Expect safety in every run, and these performance objectives in all runs but one."""
    results = _results(cast(Hashable, program), trial().seed, trial().count(SCHEDULES))
    for where, missed in results:
        expect_none(
            {name: missed[name] for name in ("order_consistency", "menu_staleness") if name in missed}, where
        )
    misses = [
        (where, {name: missed[name] for name in objectives if name in missed}) for where, missed in results
    ]
    misses = [(where, missed) for where, missed in misses if missed]
    if len(misses) > 1:
        where, missed = misses[0]
        expect_none(missed, f"{where}, one of {len(misses)} failing schedules in {len(results)}")


@checks("22.L", "orders are linearizable and staleness is bounded under every schedule", points=10)
def safe_under_unseen_faults(program: Program) -> None:
    expect_met(program, ())


@checks(
    "22.L", "a safe store meets the availability and latency objectives in all schedules but one", points=7
)
def slo_under_unseen_faults(program: Program) -> None:
    expect_met(program, ("availability", "order_latency", "menu_latency"))


@checks("22.L", "a safe store meets the cost objective in all schedules but one", points=3)
def cost_under_unseen_faults(program: Program) -> None:
    expect_met(program, ("cost",))
