"""The test of ``check("24.4", on="ray")``.

Earlier milestones assume that a running server is never suspected, which a busy machine cannot promise.
"""

from __future__ import annotations

from typing import Any

from given import VIEW_SERVICE, roles

from checks.consistency import judge_history
from checks.driver import RECOVERY_MS
from checks.monitor import Monitor
from labkit import System
from labkit.testing import ClusterTest, unserved_clients

CLIENTS = ("c1", "c2")
OPERATIONS = 300


def system() -> System:
    """Three servers, and clients that append unique values to one key and read it."""
    workload = {
        client: [
            ("append", "x", f"{turn * len(CLIENTS) + offset};") if turn % 3 < 2 else ("get", "x")
            for turn in range(OPERATIONS)
        ]
        for offset, client in enumerate(CLIENTS, 1)
    }
    return System.of(roles(3), client="StoreClient", workload=workload, gap_ms=60)


def unrecovered(run: Any, since_ms: float) -> str:
    """Require progress, unless the crashes have left the system stuck for good."""
    return "" if Monitor(run).update().is_stuck() else unserved_clients(run, since_ms)


PARTITIONS = ClusterTest(
    "24.4",
    system,
    judge_history,
    faults=("crash", "crash within", "pause", "isolate", "one way"),
    every_ms=(900, 1_200),  # one fault at a time, so that the system rarely gets stuck
    lasting_ms=(600, 900),  # long enough for a view change
    spare=[VIEW_SERVICE],
    unrecovered=unrecovered,
    within_ms=2 * RECOVERY_MS + 500,  # for the pending operation and a new one, after the last late message
)
