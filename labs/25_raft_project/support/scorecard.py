"""The measurements for the scorecard of lab 25, on three servers."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import fmean, median

from checks.limits import (
    COPIES_PER_FOLLOWER,
    FAILOVER_MEDIAN_MS,
    IDLE_MESSAGES_PER_FOLLOWER_S,
    LATENCY_MS,
    PROGRESS_MS,
    STORAGE_BYTES,
    size_of,
)
from given import THRESHOLD_KEY, KVClient

from labkit import CheckViolation, Node, Simulation, simulate
from labkit.testing import Event, Figures, Scorecard, elapsed_ms
from support.traces import latest_leader, periods, time_ms

STORED = Path(__file__).parents[1] / "recorded" / "scorecard.json"
SERVERS, FOLLOWERS = 3, 2
COMMANDS = 30
VALUE_LENGTH = 5_000


def _advance(run: Simulation, until_ms: float, goal: Callable[[], bool] = lambda: False) -> None:
    run.run_until(goal, until_ms)
    if run.violation:
        raise CheckViolation(run.violation.what)


def _await_leader(run: Simulation, other_than: str | None = None) -> str:
    deadline_ms = run.now_ms + PROGRESS_MS
    while (leader := latest_leader(run)) is None or leader == other_than:
        if run.now_ms >= deadline_ms:
            raise CheckViolation("no leader was elected within 5 s")
        _advance(run, run.now_ms + 250)
    return leader


def _started(raft: type[Node], seed: int = 0, delay_ms: tuple[float, float] = (2, 2)) -> Simulation:
    """Return a cluster with a leader and an idle client, c1."""
    run = simulate(
        raft, SERVERS, client=KVClient, workload={"c1": []}, seed=seed, until_ms=0, delay_ms=delay_ms
    )
    _await_leader(run)
    _advance(run, run.now_ms + 200)
    return run


def _execute(run: Simulation, f: str, key: str, value: str | None = None) -> float:
    """Run one operation to its end, and return its latency in milliseconds."""
    count = len(run.history)
    run.invoke("c1", f, key, value)

    def is_done() -> bool:
        return len(run.history) > count and run.history.operations[count].outcome == "ok"

    _advance(run, run.now_ms + PROGRESS_MS, is_done)
    if not is_done():
        raise CheckViolation(f"a {f} did not complete within 5 s")
    return elapsed_ms(run.history.operations[count])


def _between_servers(run: Simulation, since_ms: float) -> list[Event]:
    sends = run.trace.of_kind("send")
    return [send for send in sends if time_ms(send) >= since_ms and "c1" not in (send.node, send.peer)]


def _failover_ms(raft: type[Node]) -> float:
    times = []
    for seed in range(9):
        run = _started(raft, seed, delay_ms=(1, 10))
        old, crashed_ms = _await_leader(run), run.now_ms
        run.crash(old)
        _await_leader(run, other_than=old)
        starts = (period.start_ms for period in periods(run) if period.role == "leader")
        times.append(min(start for start in starts if start > crashed_ms) - crashed_ms)
    return median(times)


def _idle_messages(raft: type[Node]) -> float:
    run = _started(raft)
    start_ms = run.now_ms
    _advance(run, start_ms + 2_000)
    return len(_between_servers(run, start_ms)) / FOLLOWERS / 2


def _series(raft: type[Node], f: str, value: str | None = None) -> tuple[float, list[Event]]:
    """Repeat a command. Return its mean latency, and all messages between servers during the series."""
    run = _started(raft)
    _execute(run, "put", "x", "the client finds the leader")
    start_ms = run.now_ms
    latency_ms = fmean(_execute(run, f, "x", value) for _ in range(COMMANDS))
    return latency_ms, _between_servers(run, start_ms)


def _messages_per_put(raft: type[Node]) -> float:
    return len(_series(raft, "put", "v")[1]) / COMMANDS / FOLLOWERS


def _bytes_per_put(raft: type[Node]) -> float:
    sends = _series(raft, "put", "v" * VALUE_LENGTH)[1]
    return sum(size_of(send.data) for send in sends) / COMMANDS / FOLLOWERS


def _peak_storage(raft: type[Node]) -> float:
    run = _started(raft)
    _execute(run, "put", THRESHOLD_KEY, "10")
    for number in range(6 * COMMANDS):  # enough for a log without snapshots to exceed the limit
        _execute(run, "put", "xyz"[number % 3], "v" * 200)
    sizes: dict[str, dict[str, int]] = {server: {} for server in run.system.node_ids}
    peak = 0
    for save in run.trace.of_kind("save"):
        sizes[save.node] |= {name: size_of(value) for name, value in save.data.items()}
        peak = max(peak, sum(sizes[save.node].values()))
    if peak == 0:
        raise CheckViolation("the servers saved nothing")
    return peak


ROWS: dict[str, tuple[Callable[[type[Node]], float], int | None]] = {
    "median time to a new leader (ms)": (_failover_ms, FAILOVER_MEDIAN_MS),
    "idle messages per follower per second": (_idle_messages, IDLE_MESSAGES_PER_FOLLOWER_S),
    "mean latency of a put (ms)": (lambda raft: _series(raft, "put", "v")[0], LATENCY_MS),
    "mean latency of a get (ms)": (lambda raft: _series(raft, "get")[0], LATENCY_MS),
    "messages per put per follower": (_messages_per_put, None),  # the limit depends on the time taken
    "bytes per 5,000-character put per follower": (_bytes_per_put, COPIES_PER_FOLLOWER * VALUE_LENGTH),
    "peak storage with a threshold of 10 (bytes)": (_peak_storage, STORAGE_BYTES),
}
"""Each row's measurement, and its limit."""


def scorecard(raft: type[Node]) -> Scorecard:
    """Measure the node class `raft`. This does not check that it is correct."""

    def figures(row: str) -> Figures:
        measure, _ = ROWS[row]
        return [(row, measure(raft))]

    limits = {row: limit for row, (_, limit) in ROWS.items() if limit is not None}
    return Scorecard.measure([partial(figures, row) for row in ROWS], STORED, limits)
