"""Measure a sharded store in the simulator, and compare it with the reference solution.

The runs have fixed seeds and use virtual time, so the same code always gets the same figures.
``python -m grading build --record 26`` stores those of the reference solution.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from itertools import permutations
from pathlib import Path
from statistics import fmean
from typing import Any

from checks.driver import Driver, system_of
from checks.limits import CONTENTION_MS
from checks.monitor import Monitor
from given import Aborted, StoreClient, is_log_message

from labkit import Link, Simulation
from labkit.figures.charts import instead, sweep
from labkit.judging.verdict import CheckViolation
from labkit.judging.watchdog import watched
from labkit.nodes.instrumentation import elapsed_ms, reference_figures, scorecard_table
from labkit.nodes.program import LocalProgram

STORED = Path(__file__).parents[1] / "recorded"
GROUPS_MAX = 5
REPEATS = 5
PAUSE_MS = 230
"""The pause between measured operations. It lets a transaction release its locks."""

Figures = Iterator[tuple[str, float]]


@dataclass(repr=False)
class Scorecard:
    """Your figures and those of the reference solution. `problems` explains the missing figures."""

    yours: dict[str, float] = field(default_factory=dict)
    reference: dict[str, float] = field(default_factory=dict)
    problems: list[str] = field(default_factory=list)

    def __repr__(self) -> str:
        return scorecard_table(self.yours, self.reference, self.problems)


def scorecard(project: Any) -> Scorecard:
    """Measure the result of `load_project()` on three groups. This does not check that it is correct."""
    return _measure("scorecard", project, 3, (_static, _migration, _contention))


def transaction_latency(project: Any) -> Scorecard:
    """Measure the latency of a transaction that appends to one key in each of 1 to 5 groups."""
    return _measure("transaction_latency", project, GROUPS_MAX, (_by_groups,))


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


def _measure(
    name: str, project: Any, groups: int, parts: tuple[Callable[[Driver], Figures], ...]
) -> Scorecard:
    """Run each part on a new system, whose groups and controller have three replicas each."""
    card = Scorecard()
    program = LocalProgram.of(project.Controller, project.ShardServer, StoreClient)
    for part in parts:
        system = system_of([3] * groups, 3, ["c1", "c2", "c3", "c4"])
        run = Simulation(program, system, link=Link(delay_ms=(2, 2)))
        try:
            with watched():
                for row, figure in part(Driver(run, Monitor(run))):
                    card.yours[row] = round(figure, 1)
        except CheckViolation as failure:
            card.problems.append((run.violation.what if run.violation else str(failure)).splitlines()[0])
    card.reference = reference_figures(STORED / f"{name}.json", card.yours)
    return card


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
    yield "mean latency of a put (ms)", _mean_latency_ms(driver, "put", driver.key_of("g1"))
    yield "mean latency of a get (ms)", _mean_latency_ms(driver, "get", driver.key_of("g1"))
    first = len(driver.run.trace)
    driver.wait(2_000)
    window = driver.run.trace.last(len(driver.run.trace) - first)
    sent = sum(not is_log_message(send.data) for send in window.of_kind("send"))
    yield "idle messages per group per second (not the log's)", sent / 2 / len(driver.groups)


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
