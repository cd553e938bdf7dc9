"""The failover experiment: run a store on real processes under load, and kill its primary twice."""

from __future__ import annotations

import os
from collections.abc import Callable
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import Any

import given
from given import VIEW_SERVICE, StoreClient, StoreModel, View, roles

from labkit import Cluster, Node, check_linearizable, simulate, start_cluster
from labkit.testing import KIND, NODE, Bundle, CourseError, Recording, Trace, classes_of, load_recording

RECORDING = Path(__file__).parents[1] / "recorded" / "failover.json"
CLIENTS = ("c1", "c2", "c3")
OPERATIONS_PER_CLIENT = 3_000
GAP_MS = 20
PHASE_MS = 1_500
TIMEOUT_S = 30


def can_start(replica: type[Node]) -> bool:
    """Boot `replica` in the simulator. If that fails, print why."""
    if violation := simulate(replica, roles(1), client=StoreClient, until_ms=0).violation:
        print(f"The servers cannot start: {violation.what}")
    return violation is None


def can_fail_over(run: Any) -> bool:
    """Whether the current view of a simulation or cluster is acknowledged and has a running backup."""
    state = run.observe(VIEW_SERVICE)
    if not state.get("is_acknowledged") or state["view"].backup is None:
        return False
    return all(run.is_up(server.id) for server in (state["view"].primary, state["view"].backup))


def recorded_failover() -> Recording:
    """Load the reference solution's run of the experiment."""
    print("A recorded run of the reference solution on Ray.")
    return load_recording(RECORDING, classes_of(vars(given)))


async def kill_primaries(replica: type[Node]) -> Recording | None:
    """Run the experiment with three servers and three clients. Return None if the servers cannot start."""
    if not can_start(replica):
        return None
    workload = {client: [_operation(client, n) for n in range(OPERATIONS_PER_CLIENT)] for client in CLIENTS}
    try:
        cluster = start_cluster(replica, roles(3), client=StoreClient, workload=workload, gap_ms=GAP_MS)
    except CourseError:  # in a browser, or on native Windows
        print("Real processes are not available here, so your program was not run.")
        return recorded_failover()
    with cluster:
        await _inject_faults(cluster)
    run: Recording = cluster.recording()
    if os.environ.get("LABKIT_RECORD") == "1":
        RECORDING.parent.mkdir(exist_ok=True)
        _without_solution(run).save(RECORDING)
    return run


def views_of(run: Recording) -> list[tuple[int, View]]:
    """Each view, with the time in microseconds at which the view service started it."""
    saves = (event for event in run.trace.of_kind("save") if event.node == VIEW_SERVICE)
    return [(event.time_us or 0, event.data["view"]) for event in saves if "view" in event.data]


def end_us_of(run: Recording) -> int:
    """The time at which the run ended, in microseconds. A stuck system has no events until then."""
    return max(run.now_us or 0, run.trace[-1].time_us or 0)


def longest_outage_ms(run: Recording) -> float:
    """The longest time without a completed operation, from the first one to the end of the run."""
    times = sorted(op.returned_us for op in run.history if op.returned_us is not None)
    return max((b - a for a, b in pairwise([*times, end_us_of(run)])), default=0) / 1000


def verdict(run: Recording) -> str:
    """Say whether a handler failed, and whether the history is linearizable."""
    if run.violation:
        return f"The run stopped: {run.violation.what}"
    return str(check_linearizable(run.history, StoreModel()))


def _operation(client: str, number: int) -> tuple[str, ...]:
    f, key = ("put", "append", "get", "append", "get")[number % 5], "wxyz"[number // 5 % 4]
    return (f, key) if f == "get" else (f, key, f"{client}.{number};")


async def _inject_faults(cluster: Cluster) -> None:
    """Kill the primary whenever that is survivable, and restart it after the failover."""

    async def reached(goal: str, condition: Callable[[], object]) -> bool:
        try:
            return bool(await cluster.until(condition, timeout_s=TIMEOUT_S))
        except TimeoutError:
            print(f"The experiment ended early: it waited {TIMEOUT_S} s for {goal}.")
            return False

    ready = "an acknowledged view with a backup", lambda: can_fail_over(cluster)
    if not await reached(*ready):
        return
    for _ in range(2):
        await cluster.run(cluster.now_ms + PHASE_MS)
        if not await reached(*ready):  # a busy machine can cause a view change at any time
            return
        primary = cluster.observe(VIEW_SERVICE)["view"].primary.id
        cluster.crash(primary)
        if not await reached(*ready):
            return
        await cluster.run(cluster.now_ms + PHASE_MS / 4)
        cluster.restart(primary)
    await cluster.run(cluster.now_ms + PHASE_MS)


def _without_solution(run: Recording) -> Recording:
    """Keep only views, crashes and client operations, because every student gets the recording."""
    public = ("start", "crash", "invoke", "ok")
    rows = [
        row
        for row in run.trace.rows
        if row[KIND] in public or (row[KIND], row[NODE]) == ("save", VIEW_SERVICE)
    ]
    system = replace(run.system, workload=())
    return Recording(Bundle(run.bundle.given), system, Trace(run.trace.nodes, rows), run.said, {}, run.lag_ms)
