"""The PACELC experiment: one run on a healthy network for latency, and one through a partition."""

from __future__ import annotations

import statistics
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import lru_cache
from itertools import count

from . import availability, metrics
from .counterexamples import Counterexample, with_cuts, without_cuts
from .deployment import FIRST_PRICE, Deployment
from .metrics import Report
from .regions import ASIA, NAMES, components, links_around
from .stores import StoreLike, tunable_store

STEP_MS = 50
"""Every step, the next region in turn issues a request, whether or not its earlier ones have finished."""

WARM_UP_MS = 3000
"""Time for a store to elect a leader before the workload starts."""

HEALTHY_REQUESTS = 30
SETTLE_MS, AFTER_MS, DRAIN_MS = 300, 1500, 10_000
TIMEOUT_RANGE_MS, PARTITION_RANGE_MS = (100, 3000), (500, 8000)


@dataclass(frozen=True, kw_only=True)
class Measurement(Report):
    """A report with the median latencies of successful reads and writes on the healthy network."""

    read_ms: float | None
    write_ms: float | None
    counterexample: Counterexample | None = None


@lru_cache(maxsize=256, typed=True)
def measure(
    r: int = 1, w: int = 1, timeout_ms: int = 1000, partition_ms: int = 4000, write_back: bool = False
) -> Measurement:
    """Measure the demonstration store with these settings. `write_back` turns on ABD's two phases.

    Stale reads and the verdict also cover a third, scripted run, which always has the default timeout.
    The counterexample is that run, unless there is one without a cut.
    """
    limits = {"r": (1, 5), "w": (1, 5), "timeout_ms": TIMEOUT_RANGE_MS, "partition_ms": PARTITION_RANGE_MS}
    for (name, (least, most)), value in zip(limits.items(), (r, w, timeout_ms, partition_ms), strict=True):
        if type(value) is not int or not least <= value <= most:
            raise ValueError(f"{name} must be an integer from {least} to {most}, not {value!r}.")
    if write_back not in (True, False):
        raise ValueError(f"write_back must be True or False, not {write_back!r}.")
    store = tunable_store(r, w, timeout_ms, write_back)
    measured = measure_store("The store", store, partition_ms, timeout_ms)
    if found := with_cuts(r, w, write_back):
        stale = sum(each.status == "stale" for each in metrics.requests_of(found.operations, now_ms=0))
        found = without_cuts(r, w, write_back) or found
        return replace(
            measured, stale_reads=measured.stale_reads + stale, linearizable=False, counterexample=found
        )
    return measured


def measure_store(name: str, store: StoreLike, partition_ms: int, timeout_ms: int = 3000) -> Measurement:
    """Measure any store whose clients give up within `timeout_ms`.

    Latency comes from the healthy run. In the other run, clients send requests for `partition_ms` after the
    cut, and the partition heals only when all of those have ended, so that none succeeds by outwaiting it.
    Stale reads, lost writes and the verdict cover both runs.
    """
    prices = (f"€{price}" for price in count(FIRST_PRICE))
    healthy = _start(name, store, timeout_ms, next(prices))
    for step in range(HEALTHY_REQUESTS):  # one at a time: contention would decide whether a read writes back
        _submit(healthy, step, prices)
        _drain(healthy)
        healthy.advance(SETTLE_MS)

    cut, links = _start(name, store, timeout_ms, next(prices)), links_around(ASIA)
    cut.set_cuts(links)
    cut_ms = cut.now_ms
    _run_workload(cut, partition_ms, prices)
    healed_ms = cut.now_ms
    cut.set_cuts(frozenset())
    _run_workload(cut, AFTER_MS, prices)

    normal, disturbed = (metrics.requests_of(run.operations, run.now_ms) for run in (healthy, cut))
    sides = availability.by_side(disturbed, components(links), cut_ms, healed_ms)
    del normal[0]  # the first write
    latencies = [request.latency_ms for request in normal]
    verdicts = {metrics.linearizable(run.operations) for run in (healthy, cut)}
    lost = [metrics.lost_values(run.operations, run.snapshots, run.run.trace) for run in (healthy, cut)]
    return Measurement(
        sides=sides,
        availability=availability.lowest(sides),
        read_ms=_median_ms(normal, "read"),
        write_ms=_median_ms(normal, "write"),
        mean_ms=statistics.fmean(latencies),
        p50_ms=metrics.percentile(latencies, 50),
        p99_ms=metrics.percentile(latencies, 99),
        stale_reads=sum(request.status == "stale" for request in (*normal, *disturbed)),
        lost_values=lost[0] + lost[1] if cut.shows_values else None,
        linearizable=False if False in verdicts else None if None in verdicts else True,
        replicas={region: " ".join(values) for region, values in cut.replicas.items()},
    )


def _start(name: str, store: StoreLike, timeout_ms: int, price: str) -> Deployment:
    """Start a store and write a first value, without which ABD's reads would have nothing to write back.

    Unlike ``Deployment.initialize``, this allows a timeout that is too short for the acknowledgement.
    """
    deployment = Deployment(name, store, clients=timeout_ms // (STEP_MS * len(NAMES)) + 2)
    deployment.advance(WARM_UP_MS)
    deployment.submit(NAMES[0], price)
    _drain(deployment)
    deployment.advance(SETTLE_MS)
    return deployment


def _submit(store: Deployment, step: int, prices: Iterator[str]) -> None:
    """The number of regions is odd, so each of them alternates between writes and reads."""
    store.submit(NAMES[step % len(NAMES)], None if step % 2 else next(prices))


def _run_workload(store: Deployment, duration_ms: int, prices: Iterator[str]) -> None:
    for step in range(duration_ms // STEP_MS):
        _submit(store, step, prices)
        store.advance(STEP_MS)
    _drain(store)


def _drain(store: Deployment) -> None:
    deadline_ms = store.now_ms + DRAIN_MS
    while store.is_busy and store.now_ms < deadline_ms:
        store.advance(STEP_MS)


def _median_ms(requests: list[metrics.Request], kind: str) -> float | None:
    succeeded = [each for each in requests if each.status not in ("unavailable", "pending")]
    return metrics.percentile([each.latency_ms for each in succeeded if each.kind == kind], 50)
