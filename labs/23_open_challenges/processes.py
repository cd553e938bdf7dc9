"""Runs a learner's design on real processes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from checks import brief

from labkit import Client, History, Node, simulate, start_cluster
from labkit.testing import CourseError

TIMEOUT_S = 30


async def run_on_processes(
    node: type[Node],
    nodes: int | Sequence[str],
    client: type[Client],
    workload: Mapping[str, Sequence[Sequence[Any]]],
    gap_ms: float = 5,
) -> History:
    """Run a workload with one process per node and client. Prints and returns the history."""
    roles = nodes if isinstance(nodes, int) else dict.fromkeys(nodes, node.__name__)
    if violation := simulate(node, roles, client=client, workload=workload, until_ms=0).violation:
        print(f"The nodes cannot start: {violation.what}")
        return History()
    try:
        cluster = start_cluster(
            node, roles, client=client, workload=workload, gap_ms=gap_ms, launcher="subprocess"
        )
    except CourseError as error:  # a browser, or LABKIT_CLUSTER=recorded
        print(f"Skipped: {error}.")
        return History()
    try:
        await cluster.until(lambda: cluster.finished or cluster.violation, timeout_s=TIMEOUT_S)
    finally:
        cluster.close()
    history: History = cluster.history
    for operation in history:
        arguments = ", ".join(brief(one) for one in (operation.key, operation.value) if one is not None)
        result = brief(operation.result) if operation.outcome == "ok" else "no reply"
        print(f"{operation.client}: {operation.f}({arguments}) -> {result}")
    sends = cluster.trace.of_kind("send")
    count = sum("@" not in send.node + send.peer and send.node != send.peer for send in sends)
    print(cluster.violation.what if cluster.violation else f"The nodes sent each other {count} messages.")
    return history
