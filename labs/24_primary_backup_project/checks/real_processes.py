"""The test of ``check("24.4", on="ray")``.

Earlier milestones assume that a running server is never suspected, which a busy machine cannot promise.
"""

from __future__ import annotations

from itertools import count
from typing import Any

from given import VIEW_SERVICE, roles

from checks.consistency import judge_history
from checks.driver import RECOVERY_MS
from checks.monitor import Monitor
from labkit import System
from labkit.testing import ClusterTest, unserved_clients

MIXED = ("append", "append", "get") * 100
OPERATIONS = {"c1": MIXED, "c2": MIXED, "c3": ("get",) * len(MIXED)}
"""c3 only reads, so that it stays with a deposed primary that answers reads."""


def system() -> System:
    """Three servers, and clients that append unique values to one key and read it."""
    numbers = count(1)
    workload = {
        client: [(f, "x", None if f == "get" else f"{next(numbers)};") for f in operations]
        for client, operations in OPERATIONS.items()
    }
    return System.of(roles(3), client="StoreClient", workload=workload, gap_ms=90)


def unrecovered(run: Any, since_ms: float) -> str:
    """Require progress, unless the crashes have left the system stuck for good."""
    return "" if Monitor(run).update().is_stuck() else unserved_clients(run, since_ms)


PARTITIONS = ClusterTest(
    "24.4",
    system,
    judge_history,
    faults=("crash", "crash within", "pause", "isolate", "isolate"),
    every_ms=(1_100, 1_300),  # one fault at a time, so that the system rarely gets stuck
    lasting_ms=(800, 1_100),  # long enough for a view change
    spare=[VIEW_SERVICE],
    unrecovered=unrecovered,
    within_ms=2 * RECOVERY_MS + 500,  # for the pending operation and a new one, after the last late message
)
