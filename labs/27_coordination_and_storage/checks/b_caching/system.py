"""Public checks for part 27.C: both caching designs under random faults."""

from __future__ import annotations

from given_b_database import DATABASE
from given_b_look_aside import CACHE_SERVER

from checks.b_caching.histories import stale_reads
from checks.b_caching.lease_driver import LINEARIZABLE, MAX_DRIFT_PPM, READERS
from checks.progress import COMPLETES, within_limit
from labkit import Link, Simulation, System, Violation, checks, expect, scenarios, seeded_random
from labkit.testing import Program, Runtime, Stream

UNRELIABLE = Link(delay_ms=(1, 12), loss=0.03, duplication=0.1, tail=0.1, tail_ms=140)
OPERATIONS = 30
STALL_MS = 30_000


def no_stale_reads(run: Runtime) -> Violation | None:
    for get, age_ms in stale_reads(run.history):
        what = f"{get} returned a value that had been overwritten {age_ms:g} ms earlier"
        return Violation("no stale reads", what, about=(get,), safety=True)
    return None


def random_system(servers: dict[str, str], client: str) -> System:
    """Return a system with two readers, a client that also writes, and one that mostly writes."""
    random = seeded_random("workload")
    workload = {
        id: [
            ("put", key, 100 * number + index) if random.random() < writes else ("get", key)
            for index, key in enumerate(random.choices("xxxy", k=OPERATIONS), 1)
        ]
        for number, (id, writes) in enumerate(zip((*READERS, "writer"), (0, 0, 0.2, 0.6), strict=True))
    }
    return System.of(servers, client=client, workload=workload, gap_ms=35)


def random_faults(run: Simulation) -> None:
    random = Stream(run.seed, "faults")
    for id, _ in run.system.members:
        run.set_clock(id, skew_ms=random.below(5_000), drift_ppm=random.choice((0, MAX_DRIFT_PPM)))
    for start_ms in (400, 1_200):
        at_ms, server = start_ms + random.below(300), random.choice(run.system.node_ids)
        run.at(at_ms, run.isolate, random.choice(READERS)).at(at_ms + 300, run.heal)
        at_ms = start_ms + random.below(700)
        run.at(at_ms, run.crash, server).at(at_ms + 5, run.restart, server)
    run.run(2_000)  # the last restart and the last partition are over
    total = OPERATIONS * len(run.system.clients)

    def done() -> int:
        return sum(op.outcome == "ok" for op in run.history)

    expect(
        within_limit(run, lambda: done() == total, STALL_MS),
        f"only {done()} of {total} operations had succeeded after {STALL_MS:,} ms without faults",
        rule=COMPLETES,
    )
    run.run(run.now_ms + UNRELIABLE.tail_ms)  # late messages arrive


def try_look_aside(program: Program, runs: int) -> None:
    system = random_system({CACHE_SERVER: "Memcache", DATABASE: "Database"}, "LookAsideClient")
    scenarios(program, system, random_faults, runs=runs, link=UNRELIABLE, judge=no_stale_reads)


def try_read_leases(program: Program, runs: int) -> None:
    system = random_system({DATABASE: "ReadLeaseDatabase"}, "ReadLeaseClient")
    scenarios(program, system, random_faults, runs=runs, link=UNRELIABLE, judge=LINEARIZABLE)


@checks(
    "27.C", "the look-aside cache serves no stale read under random faults", points=2, look_at="exercise 27.4"
)
def look_aside_under_faults(program: Program) -> None:
    try_look_aside(program, 8)


@checks("27.C", "client caches are linearizable under random faults", points=2, look_at="exercise 27.5")
def read_leases_under_faults(program: Program) -> None:
    try_read_leases(program, 12)
