"""The chart of the failover experiment: each server's role, throughput and latency over time."""

from __future__ import annotations

from itertools import pairwise
from typing import Any

from given import INITIAL_VIEW, VIEW_SERVICE

from labkit.figures import Rows, load_chart
from labkit.testing import Recording
from support.failover import end_us_of, verdict, views_of


def failover_chart(run: Recording | None) -> Any:
    """Print the verdict on a run's history, and return its chart. Time starts at the first reply."""
    if run is None:
        return None
    print(verdict(run))
    start_us = min((op.returned_us for op in run.history if op.returned_us is not None), default=0)
    end_us = end_us_of(run)
    periods, roles = _roles(run, start_us, end_us), ("primary", "backup", "idle", "down")
    return load_chart(run, periods, roles, start_ms=start_us / 1000, end_ms=end_us / 1000, bin_ms=200)


def _roles(run: Recording, start_us: int, end_us: int) -> Rows:
    """One row for each period in which a server keeps its role."""
    views, lives = views_of(run), run.trace.of_kind("start", "crash")
    changes = {time_us for time_us, _ in views} | {event.time_us or 0 for event in lives}
    times = [start_us, *sorted(time_us for time_us in changes if start_us < time_us < end_us), end_us]
    rows: Rows = []
    for id in (id for id in run.system.node_ids if id != VIEW_SERVICE):
        for since, until in pairwise(times):
            view = [INITIAL_VIEW, *(view for time_us, view in views if time_us <= since)][-1]
            events = [event.kind for event in lives if event.node == id and (event.time_us or 0) <= since]
            holders = {"primary": view.primary, "backup": view.backup}
            role = next((name for name, server in holders.items() if server and server.id == id), "idle")
            role = role if events[-1:] == ["start"] else "down"
            if not rows or (rows[-1]["server"], rows[-1]["role"]) != (id, role):
                rows.append({"server": id, "role": role, "start_ms": since / 1000})
            rows[-1]["end_ms"] = until / 1000
    return rows
