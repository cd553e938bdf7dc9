"""The tests of ``check("25.4", on="ray")`` and ``check("25.5", on="ray")``."""

from __future__ import annotations

from typing import Any

from given import THRESHOLD_KEY

from checks.limits import PROGRESS_MS, KeyValueModel
from checks.service_invariants import SessionMonitor
from labkit import System, Violation, linearizable
from labkit.testing import ClusterTest

OPERATIONS = {"c1": ("append", "append", "get", "put") * 75, "c2": ("append", "append", *["get"] * 18) * 15}
"""c2 mostly reads, so that it stays with a deposed leader that answers reads."""
RECOVERY_MS = 2 * PROGRESS_MS
"""A client has to complete its pending operation, and then a new one."""


class UntimedMonitor(SessionMonitor):
    """The invariants that hold however long a process is delayed."""

    checks_timeouts = False


def judge(run: Any) -> Violation | None:
    return UntimedMonitor(run).scan() or linearizable(KeyValueModel(), "the history is linearizable")(run)


def system(*first: tuple[str, str, str]) -> System:
    """Three servers, and two clients that use the same key. c1 starts with the operations `first`."""
    workload = {
        client: [(f, "x", None if f == "get" else f"{client}.{n} ") for n, f in enumerate(operations, 1)]
        for client, operations in OPERATIONS.items()
    }
    workload["c1"][:0] = first
    return System.of(3, "Raft", client="KVClient", workload=workload, gap_ms=60)


SERVICE = ClusterTest("25.4", system, judge, within_ms=RECOVERY_MS)
SNAPSHOTS = ClusterTest("25.5", lambda: system(("put", THRESHOLD_KEY, "3")), judge, within_ms=RECOVERY_MS)
