"""The one-writer experiment on real processes.  Each step waits for an event, not for a fixed time."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from given import STORES, MajoritySideViews, Views, partition_of

from experiments import recordings
from experiments.runs import Run, run_scenario, sides
from experiments.scenarios import AMSTERDAM, ONE_WRITER, READ, SINGAPORE, writes
from labkit import History, start_cluster
from labkit.testing import load_recording

SCENARIO = replace(ONE_WRITER, workload={AMSTERDAM: writes(600), SINGAPORE: [READ] * 600}, gap_ms=150)
"""The clients have more work than they need; the run ends when the events below have happened."""

TIMEOUT_S = 60


async def run_on_processes(store: str) -> Run:
    """Run a store with one process per node, or load its recording if the store cannot run."""
    if store not in STORES:
        raise ValueError(f"There is no store called {store!r}. Choose one of {list(STORES)}.")
    if reason := run_scenario(store, ONE_WRITER).recorded_because:
        return recorded_on_processes(store, reason)
    classes = STORES[store]
    cluster = start_cluster(
        classes.nodes["n1"],
        {id: (MajoritySideViews if role is Views else role).__name__ for id, role in classes.nodes.items()},
        client=classes.client,
        workload=SCENARIO.workload,
        gap_ms=SCENARIO.gap_ms,
        delay_ms=(5, 15),
        recorded=recordings.slug(store),
    )
    if cluster.is_closed:  # start_cluster returned the recording
        return _result(store, cluster, "this platform cannot start a cluster")
    try:
        await _partition_and_heal(cluster)
    finally:
        cluster.close()
    if cluster.violation is not None:
        return recorded_on_processes(store, recordings.reason_for(cluster.violation))
    return _result(store, cluster)


def recorded_on_processes(store: str, reason: str) -> Run:
    """The recording that ``python -m grading build --record 07`` made of this store."""
    path = recordings.FOLDER / f"{recordings.slug(store)}.json"
    if not path.is_file():
        raise recordings.NoRecording(f"Cannot run {store!r}: {reason}, and it has no recorded run.")
    return _result(store, load_recording(path), reason)


async def _partition_and_heal(cluster: Any) -> None:
    def each_client_ends(count: int, *outcomes: str, delay_ms: float = 0) -> Callable[[], bool]:
        """True once each client has ended `count` operations that started `delay_ms` from now or later."""
        start_us = (cluster.now_ms + delay_ms) * 1000

        def has_happened() -> bool:
            ended = [op for op in cluster.history if op.returned_us and op.invoked_us >= start_us]
            clients = [op.client for op in ended if op.outcome in outcomes]
            return all(clients.count(client) >= count for client in SCENARIO.workload)

        return has_happened

    await cluster.until(each_client_ends(4, "ok"), timeout_s=TIMEOUT_S)
    cluster.partition(*sides(SCENARIO, [id for id, _ in cluster.system.members]))
    await cluster.until(each_client_ends(2, "ok", "fail", "info", delay_ms=1_000), timeout_s=TIMEOUT_S)
    cluster.heal()
    await cluster.until(each_client_ends(4, "ok"), timeout_s=TIMEOUT_S)


def _result(store: str, cluster: Any, reason: str = "") -> Run:
    """The run, with times counted from the end of the warm-up: when every client has had a response."""
    succeeded = [op for op in cluster.history if op.outcome == "ok"]
    origin_us = max(min(op.returned_us for op in succeeded if op.client == id) for id in SCENARIO.workload)
    history = History(
        [
            replace(
                op,
                invoked_us=op.invoked_us - origin_us,
                returned_us=op.returned_us and op.returned_us - origin_us,
            )
            for op in cluster.history
        ]
    )
    start_ms, end_ms = (ms - origin_us / 1000 for ms in partition_of(cluster))
    return Run(store, replace(SCENARIO, partition_ms=(start_ms, end_ms)), history, {}, reason)
