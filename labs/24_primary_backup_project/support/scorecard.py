"""The scorecard: a program's costs beside those of the reference solution and the specification's limits."""

from __future__ import annotations

from types import ModuleType
from typing import Any

from checks.limits import scorecard as measure

from labkit.judging.watchdog import watched
from labkit.nodes.program import LocalProgram
from support.failover import can_start

REFERENCE: dict[str, float] = {
    "longest time without a ping (ms)": 100.0,
    "messages per second to the view service": 10.0,
    "size of a server's attributes (bytes)": 398.0,
    "mean latency of an operation (ms)": 22.2,
    "replica messages per operation": 2.1,
    "replica bytes per operation": 133.2,
    "replica messages per idle second": 0.0,
    "replica bytes per idle second": 0.0,
    "time to fail over (ms)": 526.5,
}
"""The reference solution's figures. A claim in the notebook's source fails if they are out of date."""


def scorecard(program: ModuleType) -> dict[str, Any]:
    """Measure the result of ``load_project()``, print the table, and return the figures by name."""
    if not can_start(program.Replica):
        return {}
    with watched():
        rows: list[dict[str, Any]] = measure(LocalProgram(vars(program)))
    width = max(len(row["figure"]) for row in rows)
    print(f"{'':{width}}{'yours':>10}{'reference':>11}{'limit':>8}")
    for row in rows:
        name, value, limit = row["figure"], row["value"], row["limit"]
        yours, note = ("-", "") if value is None else (f"{value:,.1f}", "  too high" * (value > limit))
        print(f"{name:{width}}{yours:>10}{REFERENCE[name]:>11,.1f}{limit:>8,}{note}")
    if any(row["value"] is None for row in rows):
        print('A dash means that the run failed or made no progress. Run check("24.2") to see why.')
    return {row["figure"]: row["value"] for row in rows}
