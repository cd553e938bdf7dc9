"""A scripted month of incidents, run with a program's controllers or with the static baselines.

Each incident is a short simulation of one subsystem, so controllers do not interact. Its cost is
the length of a total outage that would fail as many requests, in seconds.
A failure that outlasts its simulation, such as a retry storm, is counted only until the simulation ends.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from given_b_chunks import StaticManager, replica_counts, storage_cluster
from given_b_elections import FixedTimeoutRaft, failover_ms, wait_for_leader
from given_b_retries import AlwaysRetry, RecordedDecisions, RetryResult, RetryScenario, simulate_retries
from given_c_routing import RandomBalancer, simulate_routing
from given_c_scaling import daily_load, reactive_capacity, simulate_scaling
from given_c_tuner import DAYS, DEFAULT_ARM, daily_losses, loss_table

from labkit import Link, Simulation, System
from labkit.testing import LocalProgram, ProgramError, Unwritten

if TYPE_CHECKING:  # a Protocol class has state, which would stop the grader from reusing processes
    from labkit.testing import Program

SECONDS_PER_DAY = 24 * 60 * 60
DAILY_BUDGET_S = 0.001 * SECONDS_PER_DAY
RESTORE_FROM_BACKUP_S = 3_600
REMEDIATION = ("re-replication", "adaptive timeout", "retry budget")
CONTROLLERS = (*REMEDIATION, "load balancer", "predictive scaling", "bandit tuner")


def run_retry_budget(program: Program, scenario: RetryScenario, seed: int) -> RetryResult:
    """Run the program's RetryBudget, and compute the outcome from its decisions."""
    decisions = program.call("budget_decisions_in_run", tuple(scenario), seed)
    return simulate_retries(RecordedDecisions(decisions), scenario, seed)


@contextmanager
def _simulation(
    program: Program, system: System, seed: int, delay_ms: tuple[int, int]
) -> Iterator[Simulation]:
    """Provide a simulation, and raise afterwards if it stopped early: its result would mean nothing."""
    with closing(Simulation(program, system, seed=seed, link=Link(delay_ms=delay_ms))) as run:
        yield run
        if run.violation is not None:
            raise (Unwritten if run.violation.is_unwritten else ProgramError)(run.violation.what)


def _server_failures(program: Program | None, seed: int) -> float:
    """Three chunkservers fail in turn. A lost chunk is unavailable until it is restored from a backup."""
    system = System.of(storage_cluster("ReplicationManager" if program else "StaticManager"))
    with _simulation(program or LocalProgram.of(StaticManager), system, seed, (1, 5)) as run:
        for number, server in enumerate(random.Random(seed).sample(system.node_ids[1:], 3)):
            run.run(500 + 3_000 * number).crash(server)
        counts = replica_counts(run)
    return RESTORE_FROM_BACKUP_S * counts.count(0) / len(counts)


def _election(program: Program | None, seed: int, delay_ms: tuple[int, int], crash: bool) -> float:
    """The service is down while it has no leader, for at most 30 s."""
    system = System.of(3, "AdaptiveRaft" if program else "FixedTimeoutRaft")
    with _simulation(program or LocalProgram.of(FixedTimeoutRaft), system, seed, delay_ms) as run:
        return (failover_ms(run, 30_000) if crash else wait_for_leader(run, 30_000, 500)[1]) / 1_000


def _retries(program: Program | None, seed: int, scenario: RetryScenario) -> float:
    """A request fails if none of its attempts is answered in time."""
    result = (
        run_retry_budget(program, scenario, seed)
        if program
        else simulate_retries(AlwaysRetry(), scenario, seed)
    )
    return scenario.seconds * (1 - result.goodput(0, scenario.seconds))


def _routing(program: Program | None, seed: int, first_speed: float, interval: float) -> float:
    """For ten minutes, requests fail if they take more than 30 service times."""
    router = partial(program.call, "route_requests") if program else RandomBalancer.route
    speeds = (first_speed, *[1.0] * 9)
    latencies = simulate_routing(router, interval, seed, speeds=speeds, utilization=0.7, requests=4_000)
    return 600 * sum(latency > 30 for latency in latencies) / len(latencies)


def _scaling(program: Program | None, seed: int, today: str, last_week: str) -> float:
    """Requests beyond the capacity of the running replicas fail."""
    rng = random.Random(seed)
    autoscaler = partial(program.call, "desired_capacity") if program else reactive_capacity
    result = simulate_scaling(autoscaler, daily_load(rng, today), daily_load(rng, last_week))
    return SECONDS_PER_DAY * result.missed


def _hedging(program: Program | None, seed: int) -> list[float]:
    """Return the cost for each day. The loss is the number of late requests per 10,000."""
    table = loss_table(seed, "light", "heavy", change_day=11, baseline_loss=3.0)
    arms = program.call("tuner_choices", table, 3.0, seed) if program else [DEFAULT_ARM] * len(table)
    return [SECONDS_PER_DAY * loss / 10_000 for loss in daily_losses(table, arms)]


class Incident(NamedTuple):
    """An entry of the script. `cost(program, seed, *args)` runs the static baseline if `program` is None."""

    day: int
    name: str
    controller: str
    cost: Callable[..., float]
    args: tuple = ()


INCIDENTS = (
    *(
        Incident(day, "weekly sale", "predictive scaling", _scaling, ("workday", "workday"))
        for day in range(2, DAYS + 1, 7)
    ),
    Incident(4, "slowdown at 70% load", "retry budget", _retries, (RetryScenario(),)),
    Incident(6, "three servers fail", "re-replication", _server_failures),
    Incident(7, "20% packet loss", "retry budget", _retries, (RetryScenario(0.7, False, 0.2, 20),)),
    Incident(11, "slow links", "adaptive timeout", _election, ((150, 250), False)),
    Incident(14, "one slow server", "load balancer", _routing, (0.5, 2)),
    Incident(18, "slowdown at 85% load", "retry budget", _retries, (RetryScenario(0.85),)),
    Incident(20, "stale load reports", "load balancer", _routing, (1.0, 10)),
    Incident(25, "three servers fail", "re-replication", _server_failures),
    Incident(27, "sale that was not forecast", "predictive scaling", _scaling, ("workday", "quiet")),
    Incident(28, "leader crash, 50 ms RTT", "adaptive timeout", _election, ((20, 30), True)),
)


class Cost(NamedTuple):
    """What one incident cost, in seconds of total outage."""

    day: int
    incident: str
    controller: str
    static_s: float
    controlled_s: float


def run_month(program: Program, seed: int = 0, controllers: Iterable[str] = CONTROLLERS) -> list[Cost]:
    """Run the incidents of these controllers with and without them, using the same seeds and faults."""
    chosen = set(controllers)
    if unknown := sorted(chosen - set(CONTROLLERS)):
        raise ValueError(f"there is no controller {unknown[0]!r}; choose from {', '.join(CONTROLLERS)}")
    costs = []
    for day, name, controller, cost, args in INCIDENTS:
        if controller in chosen:
            controlled = cost(program, seed + day, *args)
            costs.append(Cost(day, name, controller, cost(None, seed + day, *args), controlled))
    if "bandit tuner" in chosen:
        days = zip(range(1, DAYS + 1), _hedging(None, seed), _hedging(program, seed), strict=True)
        costs += [Cost(day, "late requests", "bandit tuner", static, own) for day, static, own in days]
    return sorted(costs)
