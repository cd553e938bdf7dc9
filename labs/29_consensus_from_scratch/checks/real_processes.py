"""The test of ``check("29.1", on="ray")``."""

from __future__ import annotations

from checks.safety import first_violation
from checks.timed_scenarios import NAMES
from labkit import System
from labkit.testing import ClusterTest

REQUESTS = 200


def system() -> System:
    """Three clients compete, and then keep asking, so that a server which forgets the decision shows it."""
    workload = {
        f"c{number}": [("propose", None, name)] * REQUESTS for number, name in enumerate(NAMES[:3], 1)
    }
    return System.of(3, "Peer", client="Asker", workload=workload, gap_ms=100)


CONSENSUS = ClusterTest("29.1", system, first_violation, within_ms=10_000)  # 5 s for each of two requests
