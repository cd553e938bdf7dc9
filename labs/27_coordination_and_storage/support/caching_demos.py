"""The experiments behind the figures and predictions of lab 27b."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random
from statistics import fmean
from typing import Any

from checks.b_caching.histories import latency_ms as latency_ms
from checks.b_caching.histories import stale_reads as stale_reads
from given_b_database import DATABASE, Database, DatabaseClient, DbRead, DbWrite, DbWritten
from given_b_look_aside import CACHE_SERVER, LookAsideClient, Memcache, NaiveCache
from given_b_read_leases import (
    Invalidate,
    InvalidateAck,
    LeasedValue,
    ReadLeaseClient,
    ReadLeaseDatabase,
    TtlClient,
)

from labkit import Link, Node, Simulation, System
from labkit.testing import LocalProgram, Trace, scripted

Design = tuple[dict[str, type[Node]], type[Node]]
"""The class of each server, and that of the clients."""
Rows = list[dict[str, Any]]


def look_aside(cache: type[Node]) -> Design:
    return {CACHE_SERVER: cache, DATABASE: Database}, LookAsideClient


DESIGNS: dict[str, Design] = {
    "no cache": ({DATABASE: Database}, DatabaseClient),
    "look-aside": look_aside(Memcache),
    "TTL": ({DATABASE: Database}, TtlClient),
    "read leases": ({DATABASE: ReadLeaseDatabase}, ReadLeaseClient),
}


def start(design: Design, clients: Sequence[str], cache_ms: float = 10, **settings: float) -> Simulation:
    """Return a new simulation in which the database is 10 ms away. `settings` override class attributes."""
    servers, client = design
    roles = [
        type(role.__name__, (role,), {"__module__": role.__module__, **settings})
        for role in (*servers.values(), client)
    ]
    names = {id: role.__name__ for id, role in servers.items()}
    system = System.of(names, client=client.__name__, workload=dict.fromkeys(clients, ()), gap_ms=0)
    run = Simulation(LocalProgram.of(*roles), system, link=Link(delay_ms=(10, 10)))
    for id in clients if CACHE_SERVER in servers else ():
        run.network.set_link(id, CACHE_SERVER, delay_ms=(cache_ms, cache_ms))
        run.network.set_link(CACHE_SERVER, id, delay_ms=(cache_ms, cache_ms))
    return run


def messages(run: Simulation) -> Trace:
    """Return a trace with only the messages of a run."""
    return Trace(run.trace.nodes, [event[:] for event in run.trace.of_kind("send", "deliver")])


def last_result(run: Any) -> Any:
    return next((op.result for op in reversed(run.history.operations)), None)


def miss_then_hit() -> Trace:
    run = start(look_aside(NaiveCache), ["reader"])
    for at_ms in (0, 55):
        run.at(at_ms, run.invoke, "reader", "get", "x")
    return messages(run.run(100))


def slow_fill(cache: type[Node]) -> Simulation:
    """Delay a reader's set until another client's put has completed."""
    run = start(look_aside(cache), ["reader", "writer"])
    run.invoke("reader", "get", "x")
    run.run(35).network.set_link("reader", CACHE_SERVER, delay_ms=(55, 55))
    run.run(45).network.set_link("reader", CACHE_SERVER, delay_ms=(10, 10))
    run.invoke("writer", "put", "x", 1)
    return run.run(100)


def read_an_hour_later(run: Simulation) -> Any:
    run.run(run.now_ms + 3_600_000).invoke("writer", "get", "x")
    return last_result(run.run(run.now_ms + 500))


def herd_reads(cache: type[Node], clients: int = 20) -> int:
    """Count the database reads when clients ask for one uncached key, 1 ms apart."""
    ids = [f"c{number}" for number in range(1, clients + 1)]
    run = start(look_aside(cache), ids, cache_ms=1)
    for at_ms, id in enumerate(ids):
        run.at(at_ms, run.invoke, id, "get", "x")
    return sum(isinstance(event.data, DbRead) for event in run.run(clients + 500).trace.of_kind("send"))


def lease_and_write() -> Trace:
    return scripted(
        ("reader", DATABASE, "writer"),
        [
            (0, "reader", DATABASE, DbRead(1, "x")),
            (5, DATABASE, "reader", LeasedValue(1, 0, "L")),
            (15, "writer", DATABASE, DbWrite(1, "x", 1)),
            (20, DATABASE, "reader", Invalidate("x", "L")),
            (25, "reader", DATABASE, InvalidateAck("x", "L")),
            (45, DATABASE, "writer", DbWritten(1)),
        ],
    )


def isolated_reader(design: str, term_ms: float = 200, set_back_ms: float = 0, **clock: int) -> Simulation:
    """A reader caches x and is cut off. It reads again just after another client's put of x completes.

    Before that read, its clock can be set to `set_back_ms` behind the true time.
    """
    run = start(DESIGNS[design], ["reader", "writer"], term_ms=term_ms)
    if clock:
        run.set_clock("reader", **clock)
    run.run(2 * term_ms).invoke("reader", "get", "x")
    run.run(run.now_ms + 25).isolate("reader")
    run.invoke("writer", "put", "x", 1)
    run.run_until(lambda: sum(op.outcome == "ok" for op in run.history) == 2, 5 * term_ms)
    if set_back_ms:
        run.set_clock("reader", skew_ms=-set_back_ms)
    run.run(run.now_ms + 10).invoke("reader", "get", "x")
    run.run(run.now_ms + 50).heal()
    return run.run(run.now_ms + 200)


def zipf_workload(design: str, term_ms: float, *, seed: int = 27, **settings: float) -> Simulation:
    """Schedule 5 s of gets and puts on 10 keys, starting after two terms. The run has not started yet."""
    periods_ms = {"c1": 50, "c2": 50, "c3": 50, "c4": 50, "writer": 200}
    run = start(DESIGNS[design], list(periods_ms), cache_ms=1, term_ms=term_ms, **settings)
    random, ranks = Random(seed), range(1, 11)
    for number, (id, period_ms) in enumerate(periods_ms.items()):
        for at_ms in range(9 * number, 5_000, period_ms):
            key = f"k{random.choices(ranks, [1 / rank for rank in ranks])[0]}"
            operation = ("put", key, at_ms) if id == "writer" else ("get", key)
            run.at(2 * term_ms + at_ms, run.invoke, id, *operation)
    return run


def latencies(run: Any, f: str = "") -> list[float]:
    """Return the latencies of successful operations, optionally of one kind; [0] if there are none."""
    return [latency_ms(op) for op in run.history if op.outcome == "ok" and f in ("", op.f)] or [0]


def waiting_times(run: Simulation, f: str) -> list[float]:
    """Return how long each operation of one kind took, or has waited so far; [0] if there are none."""
    now_us = 1000 * run.now_ms
    operations = [op for op in run.history if op.f == f]
    return [((op.returned_us or now_us) - (op.invoked_us or 0)) / 1000 for op in operations] or [0]


def term_sweep(terms_ms: Sequence[int] = (100, 200, 400, 800, 1_600)) -> Rows:
    rows = []
    for design in ("TTL", "read leases"):
        for term_ms in terms_ms:
            run = zipf_workload(design, term_ms).run(2 * term_ms + 6_000)
            rows.append(
                {
                    "design": design,
                    "term_ms": term_ms,
                    "hit_rate": 100 * fmean(took == 0 for took in waiting_times(run, "get")),
                    "staleness_ms": max((age for _, age in stale_reads(run.history)), default=0),
                    "write_ms": fmean(waiting_times(run, "put")),
                    "blocked_write_ms": max(waiting_times(isolated_reader(design, term_ms), "put")),
                }
            )
    return rows


def during_partition(design: str, number: int) -> tuple[list[Any], int]:
    """Cut two readers off for 1 s. Return that second's operations, and the run's number of stale reads.

    `number` sets the seed and the partition's start, since copies tend to expire in waves.
    """
    start_ms = 4_000 + 250 * number
    run = zipf_workload(design, 1_000, seed=number, timeout_ms=50)
    run.at(start_ms, run.isolate, "c1").at(start_ms, run.isolate, "c2").run(start_ms + 1_100)
    during = [op for op in run.history if 0 <= (op.invoked_us or 0) / 1000 - start_ms < 1_000]
    return during, len(stale_reads(run.history))


def availability(operations: Sequence[Any], *kinds: str) -> float:
    """Return the share of the operations of these kinds that succeeded."""
    return fmean([op.outcome == "ok" for op in operations if op.f in kinds] or [0])


def pacelc_points() -> Rows:
    """Measure each design without faults, and in eight partitions, since each has only five writes."""
    guarantees = {"look-aside": "no stale reads", "TTL": "bounded staleness"}
    rows = []
    for design in DESIGNS:
        normal = zipf_workload(design, 1_000).run(8_000)
        partitions = [during_partition(design, number) for number in range(8)]
        during = [op for operations, _ in partitions for op in operations]
        rows.append(
            {
                "store": design,
                "latency_ms": fmean(latencies(normal)),
                "read_ms": fmean(waiting_times(normal, "get")),
                "write_ms": fmean(waiting_times(normal, "put")),
                "availability": availability(during, "get", "put"),
                "read_availability": availability(during, "get"),
                "write_availability": availability(during, "put"),
                "consistency": guarantees.get(design, "linearizable"),
                "stale_reads": len(stale_reads(normal.history)) + sum(stale for _, stale in partitions),
            }
        )
    return rows
