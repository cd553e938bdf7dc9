"""Compare the measurements of a student's project with those of the reference solution.

>>> print(scorecard_table({"latency (ms)": 52}, {"latency (ms)": 40}, problems=[]))
Lower is better      yours  reference
latency (ms)          52.0       40.0
"""

import json
import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from labkit.nodes.history import Operation
from labkit.nodes.trace import Event


def scorecard_table(
    yours: Mapping[str, float],
    reference: Mapping[str, float],
    problems: Iterable[str],
    limits: Mapping[str, float] | None = None,
) -> str:
    """Format a student's measurements beside the reference solution's, then list each distinct problem.

    With `limits`, a further column shows each figure's limit, and marks the figures that exceed it.
    """
    limits = limits or {}
    rows = [_ScorecardRow("Lower is better", "yours", "reference", "limit" if limits else "", note="")]
    for name, figure in reference.items():
        measured = f"{yours[name]:,.1f}" if name in yours else "-"
        limit = f"{limits[name]:,}" if name in limits else ""
        is_too_high = name in limits and yours.get(name, 0) > limits[name]
        note = "too high" if is_too_high else ""
        rows.append(_ScorecardRow(name, measured, f"{figure:,.1f}", limit, note))

    lines = _aligned(rows)
    lines += [f"- {problem}" for problem in dict.fromkeys(problems)]
    return "\n".join(lines)


class _ScorecardRow(NamedTuple):
    """The cells of one line of a ``scorecard_table``."""

    name: str
    yours: str
    reference: str
    limit: str
    note: str


def _aligned(rows: list[_ScorecardRow]) -> list[str]:
    width = max(len(row.name) for row in rows)
    return [
        f"{row.name:{width}}{row.yours:>11}{row.reference:>11}{row.limit:>8}  {row.note}".rstrip()
        for row in rows
    ]


def reference_figures(path: Path, measured: Mapping[str, float]) -> dict[str, float]:
    """Read the reference solution's measurements from `path`.

    If the environment variable LABKIT_RECORD is 1, first overwrite the file with `measured`.
    """
    if os.environ.get("LABKIT_RECORD") == "1":
        path.write_text(json.dumps(measured, indent=1) + "\n", encoding="utf-8")
    return dict(json.loads(path.read_text(encoding="utf-8")))


def time_ms(event: Event) -> float:
    """Return an event's time in milliseconds, or 0 if the run has no clock."""
    return (event.time_us or 0) / 1000


def elapsed_ms(operation: Operation) -> float:
    """Return the latency of a completed operation, in milliseconds."""
    return ((operation.returned_us or 0) - (operation.invoked_us or 0)) / 1000
