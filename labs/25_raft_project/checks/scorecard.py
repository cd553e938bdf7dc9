"""The scorecard: a program's efficiency in virtual time, measured as the checks measure it."""

from __future__ import annotations

from collections.abc import Callable
from statistics import median
from typing import NamedTuple

from checks import limits as limits
from checks.driver import MONITORS, Driver, system_of
from checks.milestone1_election import failover_times, idle_messages
from checks.milestone2_replication import FAST, VALUE_LENGTH, cost_of, repair_steps
from checks.milestone5_snapshots import largest_state, set_threshold
from labkit import Link, Simulation
from labkit.judging.verdict import CheckViolation
from labkit.nodes.program import Program


class Figure(NamedTuple):
    """One row of a scorecard. Lower is better. `value` is None if the program failed while being measured."""

    name: str
    unit: str
    milestone: int
    value: float | None
    limit: float


def _idle(driver: Driver) -> float:
    driver.require_leader()
    return idle_messages(driver, 2_000)


def _messages(driver: Driver) -> float:
    """Messages per put, less those that the cluster would have sent anyway."""
    driver.require_progress()
    idle = idle_messages(driver, 2_000)
    cost = cost_of(driver, "put", 30)
    return max(0, cost.messages - idle * cost.duration_ms / 1000)


def _copies(driver: Driver) -> float:
    return cost_of(driver, "put", 30, "v" * VALUE_LENGTH).size / VALUE_LENGTH


def _repair(driver: Driver) -> float:
    return repair_steps(driver, shared=0, conflicting=60, missing=60)


def _storage(driver: Driver) -> float:
    set_threshold(driver, 10)
    return largest_state(driver, 180)[0]


def scorecard(program: Program, seed: int = 0) -> list[Figure]:
    """Measure `program` on three servers. The same seed gives the same figures.

    A figure may exceed its limit. The limit on messages per put excludes the idle allowance.
    """

    def measure(milestone: int, how: Callable[[Driver], float], clients: str = "c1") -> float | None:
        system = system_of(3, clients.split() if milestone > 1 else [])
        run = Simulation(program, system, seed=seed, link=FAST if milestone > 1 else Link())
        try:
            return round(how(Driver(run, MONITORS[milestone](run))), 1)
        except CheckViolation:
            return None
        finally:
            run.close()

    failover = measure(1, lambda driver: median(failover_times(driver, 9)))
    put_ms = measure(2, lambda driver: cost_of(driver, "put", 30).latency_ms)
    get_ms = measure(4, lambda driver: cost_of(driver, "get", 30).latency_ms)
    return [
        Figure("median failover time", "ms", 1, failover, limits.FAILOVER_MEDIAN_MS),
        Figure(
            "idle messages", "per follower per s", 1, measure(1, _idle), limits.IDLE_MESSAGES_PER_FOLLOWER_S
        ),
        Figure("put latency", "ms", 2, put_ms, limits.LATENCY_MS),
        Figure("messages per put", "per follower", 2, measure(2, _messages), limits.MESSAGES_PER_FOLLOWER),
        Figure("bytes per byte written", "per follower", 2, measure(2, _copies), limits.COPIES_PER_FOLLOWER),
        Figure("log repair", "steps back", 2, measure(2, _repair, "c1 o1"), limits.BACKTRACKING_STEPS),
        Figure("get latency", "ms", 4, get_ms, limits.LATENCY_MS),
        Figure("largest storage", "bytes", 5, measure(5, _storage, "c1 c2 c3"), limits.STORAGE_BYTES),
    ]
