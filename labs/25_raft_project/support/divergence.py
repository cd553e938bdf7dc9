"""Make the logs of a real cluster diverge, and let them converge again.

This run is never recorded, because the servers' saved state would reveal a solution.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from given import KVClient

from labkit import Cluster, Node, start_cluster
from labkit.testing import CourseError
from support.traces import latest_leader
from support.under_load import failed_trial

TIMEOUT_S = 30
CATCH_UP_MS = 1_500


async def diverge_logs(raft: type[Node]) -> Any:
    """Cut off the leader with one client, let the others commit two puts, and kill it. Return the cluster."""
    if trial := failed_trial(raft, 3):
        return trial
    workload = {client: [("put", "x", client)] for client in ("c1", "c2")}
    try:
        cluster = start_cluster(raft, 3, client=KVClient, workload=workload, delay_ms=(1, 5))
    except CourseError:
        print("This experiment needs real processes, which are not available here.")
        return None
    if await _reaches(cluster, lambda: _completed(cluster) >= 2) and (old := latest_leader(cluster)):
        cluster.partition((old, "c1"), [id for id in (*cluster.system.node_ids, "c2") if id != old])
        for client, key in (("c1", "y"), ("c2", "y"), ("c2", "z")):
            cluster.invoke(client, "put", key, client)
        await _reaches(cluster, lambda: _completed(cluster) >= 4)
        cluster.crash(old)
        cluster.heal()
        print(f"Killed the old leader, {old}.")
    return cluster


async def converge_logs(cluster: Any) -> None:
    """Restart the servers that are down, give them time to catch up, and close the cluster."""
    if not isinstance(cluster, Cluster) or cluster.is_closed:
        return
    try:
        for id in cluster.system.node_ids:
            if not cluster.is_up(id):
                cluster.restart(id)
        await _reaches(cluster, lambda: _completed(cluster) >= 5)
        await cluster.run(cluster.now_ms + CATCH_UP_MS)
    finally:
        cluster.close()


def _completed(cluster: Cluster) -> int:
    return sum(operation.outcome == "ok" for operation in cluster.history)


async def _reaches(cluster: Cluster, condition: Callable[[], bool]) -> bool:
    try:
        await cluster.until(condition, timeout_s=TIMEOUT_S)
    except TimeoutError:
        print(f"The clients were not finished after {TIMEOUT_S} s. Look at the run with debug(...).")
    return condition()
