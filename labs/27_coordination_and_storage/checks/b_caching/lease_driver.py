"""Runs a scripted scenario for exercise 27.5. A failure quotes the scenario's docstring."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import nullcontext
from typing import Any

from given_b_database import DATABASE
from given_b_read_leases import MAX_CLOCK_RATIO, WRITE_POLL_MS

from checks.b_caching.histories import latency_ms, stale_reads
from checks.progress import cannot_judge, is_fault_free
from labkit import KeyValue, Link, Requirement, Simulation, System, expect, linearizable, scenarios
from labkit.testing import Program, Rule

ROLES = {200: ("ReadLeaseDatabase", "ReadLeaseClient"), 1_000: ("LongTermDatabase", "LongTermClient")}
"""The database and the client for each lease term."""
READERS = ("c1", "c2", "c3")
MANY_READERS = (*READERS, "c4", "c5", "c6")
MANY_KEYS = "xyzuvw"
MAX_DRIFT_PPM = round((MAX_CLOCK_RATIO - 1) * 1_000_000)
SAFETY = Requirement("gets and puts are linearizable")
CACHING = Requirement(
    "after a miss, the client caches the key for at least 0.75 terms, unless the key is written"
)
FAST_WRITES = Requirement("a write is fast if every client with an unexpired lease on its key is reachable")
NO_STARVATION = Requirement("a write waits for at most 1.5 terms, however often its key is read")
LINEARIZABLE = linearizable(KeyValue(initial=0), SAFETY.title)


class LeaseTest:
    """Drives a simulation one operation at a time. Each put writes a new value."""

    def __init__(self, run: Simulation, term_ms: int, scenario: str, rule: Requirement | None = None) -> None:
        self.rule = rule  # the rule that a stale read breaks, if it is not the check's own
        self.run, self.term_ms, self.puts = run, term_ms, 0
        self.scenario = f"\nScenario: {scenario}"
        self.wait(1.5 * term_ms + 1)

    def wait(self, time_ms: float) -> None:
        self.run.run(self.run.now_ms + time_ms)

    def start(self, client: str, f: str, key: str = "x") -> int:
        """Invoke an operation on an idle client, and return its position in the history."""
        self.puts += f == "put"
        position = len(self.run.history.operations)
        value = self.puts * 61 % 101  # distinct for 100 puts, and in no order
        self.run.invoke(client, f, key, value if f == "put" else None)
        self.wait(0)
        return position

    def took_ms(self, position: int) -> float:
        return min(
            map(latency_ms, self.run.history.operations[position : position + 1]), default=float("inf")
        )

    def get(self, client: str, key: str = "x") -> bool:
        """Start a get, and allow it one round trip. Return whether it was a hit."""
        position = self.start(client, "get", key)
        self.wait(1)
        for get, _ in stale_reads(self.run.history):
            what = f"not linearizable: {get} is stale, because a later put had already completed."
            expect(False, what + self.scenario, about=(get.client,), rule=self.rule)
        return self.took_ms(position) == 0

    def expect_hit(self, client: str, key: str, when: str) -> None:
        what = f"{client}'s get of {key!r} went to the database, expected a hit {when}.{self.scenario}"
        expect(self.get(client, key), what, about=(client, key), rule=CACHING)

    def await_put(self, position: int, fast_because: str = "") -> None:
        limit_ms = 2 * WRITE_POLL_MS if fast_because else 1.5 * self.term_ms
        start = len(self.run.trace)
        self.run.run_until(lambda: self.took_ms(position) < float("inf"), self.run.now_ms + limit_ms + 1)
        put = self.run.history.operations[position : position + 1]
        is_late = self.took_ms(position) > limit_ms + 1 and self.run.violation is None
        # The limit applies to a write at a running database. Lease holders may be unreachable.
        if is_late and not (put and is_fault_free(self.run, start, [DATABASE, put[0].client])):
            raise cannot_judge()
        expect(
            not is_late,
            f"a put waited for more than {limit_ms:g} ms"
            + (f", although {fast_because}" if fast_because else ", which is 1.5 terms")
            + f".{self.scenario}",
            "which leases the write waits for, and how they end",
            about=tuple(put),
            rule=FAST_WRITES if fast_because else NO_STARVATION,
        )

    def put(self, key: str = "x", client: str = "writer", fast_because: str = "") -> None:
        self.await_put(self.start(client, "put", key), fast_because)

    def hold(self, kind: type, client: str = "c1", *, copy: bool = False) -> Rule:
        def selects(source: str, destination: str, message: Any) -> bool:
            return isinstance(message, kind) and client in (source, destination)

        return self.run.hold(selects, f"{client}'s {kind.__name__} messages", copy=copy)

    def release(self, rule: Rule) -> None:
        rule.release()
        self.wait(1)

    def restart(self, id: str = DATABASE) -> None:
        self.run.crash(id)
        self.wait(1)
        self.run.restart(id)


def run_case(
    program: Program,
    case: Callable[..., None],
    *arguments: Any,
    term_ms: int = 200,
    ahead: str = "",
    fast: str = "",
    readers: tuple[str, ...] = READERS,
    rule: Requirement | None = None,
) -> None:
    """Run `case` and check linearizability. `ahead` and `fast` name nodes with a skewed or drifting clock.

    A stale read is reported as a violation of `rule`, if one is given.
    """

    def play(run: Simulation) -> None:
        if ahead:
            run.set_clock(ahead, skew_ms=60_000)
        if fast:
            run.set_clock(fast, drift_ppm=MAX_DRIFT_PPM)
        case(LeaseTest(run, term_ms, case.__doc__ or case.__name__, rule), *arguments)

    database, client = ROLES[term_ms]
    workload = dict.fromkeys((*readers, "writer"), ())
    system = System.of({DATABASE: database}, client=client, workload=workload, gap_ms=0)
    with rule or nullcontext():
        scenarios(program, system, play, runs=1, link=Link(delay_ms=(0.1, 0.1)), judge=LINEARIZABLE)
