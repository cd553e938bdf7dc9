"""The chart of a run under load: the servers' roles, throughput and latency."""

from __future__ import annotations

from typing import Any

from labkit.figures import load_chart
from support.traces import periods


def timeline(run: Any) -> Any:
    """Chart a cluster, a recording or a simulation, from its first request to the end of its load."""
    start_ms = min((operation.invoked_us for operation in run.history), default=0) / 1000
    rows = [period._asdict() for period in periods(run)]
    return load_chart(run, rows, ("leader", "candidate", "follower", "down"), start_ms=start_ms)
