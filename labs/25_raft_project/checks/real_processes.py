"""The tests of ``check("25.4", on="ray")`` and ``check("25.5", on="ray")``."""

from __future__ import annotations

from typing import Any

from given import THRESHOLD_KEY

from checks.limits import PROGRESS_MS, KeyValueModel
from checks.service_invariants import SessionMonitor
from labkit import NodeId, System, Violation, linearizable
from labkit.testing import ClusterTest

OPERATIONS = ("append", "get", "append", "get", "put", "get") * 50
RECOVERY_MS = 2 * PROGRESS_MS
"""A client has to complete its pending operation, and then a new one."""


class UntimedMonitor(SessionMonitor):
    """The invariants that hold however long a process is delayed."""

    checks_timeouts = False


def judge(run: Any) -> Violation | None:
    return UntimedMonitor(run).scan() or linearizable(KeyValueModel(), "the history is linearizable")(run)


def system(*first: tuple[str, str, str]) -> System:
    """Three servers, and two clients that use the same key. c1 starts with the operations `first`."""

    def operations(client: NodeId) -> list[tuple[str, str, str | None]]:
        return [(f, "x", None if f == "get" else f"{client}.{n} ") for n, f in enumerate(OPERATIONS, 1)]

    workload = {"c1": [*first, *operations("c1")], "c2": operations("c2")}
    return System.of(3, "Raft", client="KVClient", workload=workload, gap_ms=60)


SERVICE = ClusterTest("25.4", system, judge, within_ms=RECOVERY_MS)
SNAPSHOTS = ClusterTest("25.5", lambda: system(("put", THRESHOLD_KEY, "3")), judge, within_ms=RECOVERY_MS)
