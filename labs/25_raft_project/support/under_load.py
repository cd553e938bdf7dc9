"""Kill the leader of a real cluster under load, and load the recording of such a run."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path
from typing import Any

import given
from given import KVClient

from labkit import Node, Simulation, reads_and_writes, simulate, start_cluster
from labkit.testing import ENDS, Bundle, Recording, Trace, load_recording
from support.traces import latest_leader, periods

RECORDING = Path(__file__).parents[1] / "recorded" / "leader_killed.json"
CLIENTS = 3
TIMEOUT_S = 90


def recorded_run() -> Recording:
    """Return the reference solution's run of `kill_leader_under_load`."""
    return load_recording(RECORDING)


async def kill_leader_under_load(
    raft: type[Node], servers: int = 3, operations: int = 50, gap_ms: float = 40
) -> Any:
    """Run three clients against real processes, kill the leader a third of the way in, and return the run.

    Each client runs `operations` gets and appends, and waits `gap_ms` after each. If `raft` cannot serve
    a few of them in the simulator, no processes are started, and the result is that simulated run.
    """
    if servers < 3 or operations < 3:
        raise ValueError(f"Use at least 3 servers and 3 operations, not {servers} and {operations}.")
    if trial := failed_trial(raft, servers):
        return trial
    cluster = start_cluster(
        raft,
        servers,
        client=KVClient,
        workload=_workload(operations),
        gap_ms=gap_ms,
        recorded=RECORDING.stem,
        delay_ms=(1, 5),
    )
    if cluster.is_closed:  # this platform cannot start processes, so start_cluster returned the recording
        return cluster
    try:
        await _kill_leader(cluster, after=operations * CLIENTS // 3)
    finally:
        cluster.close()
    if os.environ.get("LABKIT_RECORD") == "1":
        _redacted(cluster.recording()).save(RECORDING)
    return cluster


def failed_trial(raft: type[Node], servers: int) -> Simulation | None:
    """Try `raft` in the simulator. If it cannot serve a few operations, say so and return that run."""
    trial = simulate(raft, servers, client=KVClient, workload=_workload(3), until_ms=5_000)
    if not trial.violation and _completed(trial) == 3 * CLIENTS:
        return None
    print(trial.violation.what if trial.violation else "The clients did not finish within 5 s.")
    print("That happened in the simulator, so no processes were started. Pass milestone 4 first.")
    print("The cells below show the simulated run.")
    return trial


def _workload(operations: int) -> dict[str, Any]:
    return reads_and_writes(CLIENTS, operations, keys=tuple("uvwxyz"), read="get", write="append")


def _completed(run: Any) -> int:
    return sum(operation.outcome == "ok" for operation in run.history)


async def _kill_leader(cluster: Any, after: int) -> None:
    try:
        await cluster.until(lambda: _completed(cluster) >= after, timeout_s=TIMEOUT_S)
        if not cluster.violation and (leader := latest_leader(cluster)):
            cluster.crash(leader)
            print(f"Killed the leader, {leader}.")
        await cluster.until(lambda: cluster.finished, timeout_s=TIMEOUT_S)
    except TimeoutError:
        print(f"The clients were not finished after {TIMEOUT_S} s. Look at the run with debug(...).")
    if cluster.violation:
        print(f"The run stopped: {cluster.violation.what}")
    print(f"{_completed(cluster)} operations completed.")


def _redacted(recording: Recording) -> Recording:
    """Keep only given messages, roles and client operations: storage and timers would reveal a solution."""
    rows = [
        event[:]
        for event in recording.trace
        if event.kind in ("start", "crash", "invoke", *ENDS)
        or (event.kind in ("send", "deliver", "drop") and hasattr(given, type(event.data).__name__))
    ]
    roles = {last.server: {} if last.role == "down" else {"role": last.role} for last in periods(recording)}
    messages = Bundle(given=Path(given.__file__).read_text(encoding="utf-8"))
    return replace(recording, bundle=messages, trace=Trace(recording.trace.nodes, rows), observations=roles)
