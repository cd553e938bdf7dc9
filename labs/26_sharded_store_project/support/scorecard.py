"""The measurements for the scorecard and the latency chart of lab 26."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from itertools import permutations
from pathlib import Path
from statistics import fmean
from typing import Any

from checks.driver import Driver, system_of
from checks.limits import CONTENTION_MS, IDLE_MESSAGES_PER_GROUP_S, LATENCY_MS
from checks.monitor import Monitor
from given import Aborted, StoreClient, is_log_message

from labkit import Link, Simulation
from labkit.figures import instead, sweep
from labkit.testing import Figures, LocalProgram, Scorecard, elapsed_ms, measuring

STORED = Path(__file__).parents[1] / "recorded"
GROUPS_MAX = 5
REPEATS = 5
PAUSE_MS = 230
"""The pause between measured operations. It lets a transaction release its locks."""

PUT, GET = "mean latency of a put (ms)", "mean latency of a get (ms)"
IDLE = "idle messages per group per second (not the log's)"
LIMITS = {PUT: LATENCY_MS, GET: LATENCY_MS, IDLE: IDLE_MESSAGES_PER_GROUP_S}


def scorecard(project: Any) -> Scorecard:
    """Measure the result of `load_project()` on three groups. This does not check that it is correct."""
    measurements = [partial(_figures, project, 3, part) for part in (_static, _migration, _contention)]
    return Scorecard.measure(measurements, STORED / "scorecard.json", LIMITS)


def transaction_latency(project: Any) -> Scorecard:
    """Measure the latency of a transaction that appends to one key in each of 1 to 5 groups."""
    measurement = partial(_figures, project, GROUPS_MAX, _by_groups)
    return Scorecard.measure([measurement], STORED / "transaction_latency.json")


def latency_chart(card: Scorecard) -> Any:
    """Chart the result of `transaction_latency`."""
    title = "Latency of a transaction without contention"
    if card.problems:
        return instead(title, f"Pass milestone 5 first: {card.problems[0][:70]}")
    rows = [
        {"groups": int(groups), "latency_ms": latency_ms, "program": program}
        for program, figures in (("yours", card.yours), ("reference", card.reference))
        for groups, latency_ms in figures.items()
    ]
    return sweep(rows, "groups", "latency_ms", by="program", title=title)


def _figures(project: Any, groups: int, part: Callable[[Driver], Figures]) -> Figures:
    """Run `part` on a new system, whose groups and controller have three replicas each."""
    program = LocalProgram.of(project.Controller, project.ShardServer, StoreClient)
    system = system_of([3] * groups, 3, ["c1", "c2", "c3", "c4"])
    run = Simulation(program, system, link=Link(delay_ms=(2, 2)))
    with measuring(run):
        yield from part(Driver(run, Monitor(run)))


def _start(driver: Driver, groups: list[str]) -> None:
    """Let `groups` join, and wait until each of them has served c1."""
    driver.join(*groups)
    for group in groups:
        driver.call("get", driver.key_of(group))


def _mean_latency_ms(driver: Driver, *operation: Any) -> float:
    latencies = []
    for _ in range(REPEATS):
        driver.wait(PAUSE_MS)
        latencies.append(elapsed_ms(driver.call(*operation)))
    return fmean(latencies)


def _static(driver: Driver) -> Figures:
    _start(driver, driver.groups)
    yield PUT, _mean_latency_ms(driver, "put", driver.key_of("g1"))
    yield GET, _mean_latency_ms(driver, "get", driver.key_of("g1"))
    first = len(driver.run.trace)
    driver.wait(2_000)
    window = driver.run.trace.last(len(driver.run.trace) - first)
    sent = sum(not is_log_message(send.data) for send in window.of_kind("send"))
    yield IDLE, sent / 2 / len(driver.groups)


def _migration(driver: Driver) -> Figures:
    _start(driver, ["g1"])
    waits = []
    for group in ("g2", "g3"):
        driver.wait(PAUSE_MS)
        start_ms = driver.run.now_ms
        driver.join(group)
        for shard in driver.shards_of(group):
            driver.call("get", f"x{shard}", client="a1")  # a1 already knows the new configuration
        waits.append(driver.run.now_ms - start_ms)
    yield "time to join and read the moved shards (ms)", fmean(waits)


def _contention(driver: Driver) -> Figures:
    _start(driver, driver.groups)
    keys, start_ms = [driver.key_of(group) for group in driver.groups], driver.run.now_ms
    orders = list(permutations(keys))
    for client in driver.clients * REPEATS:
        driver.invoke(client, "txn", None, [("append", key) for key in driver.random.choice(orders)])
    driver.finish_contended(within_ms=CONTENTION_MS)
    commits = len(driver.clients) * REPEATS
    aborted = {command for _, command, answer in driver.monitor.answers if isinstance(answer, Aborted)}
    yield "time per transaction under contention (ms)", (driver.run.now_ms - start_ms) / commits
    yield "aborts per transaction under contention", len(aborted) / commits


def _by_groups(driver: Driver) -> Figures:
    _start(driver, driver.groups)
    for count in range(1, GROUPS_MAX + 1):
        steps = [("append", driver.key_of(group)) for group in driver.groups[:count]]
        yield str(count), _mean_latency_ms(driver, "txn", None, steps)
