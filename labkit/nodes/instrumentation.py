"""Instrumentation for the project labs: report a node's progress, time a run, and tabulate the results.

In a *project lab*, the learner writes one whole program. A *report* is a message about a node's progress
through its replicated log, such as the entry that it has applied. It is not sent: it goes into the run's
*trace* (event log), where checks read it.

A handler's *effects* are the actions that it has requested so far, such as ``("send", peer, message)``.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterable, Mapping
from contextvars import ContextVar
from pathlib import Path
from typing import Any, NamedTuple

from labkit.nodes.history import Operation
from labkit.nodes.node import Effect
from labkit.nodes.trace import Event

report_observer: ContextVar[Callable[[object], None] | None] = ContextVar("report_observer", default=None)
"""Is called with each report. While a failed run is repeated, it records the state after each log entry."""


def effect_count(node: Any) -> int:
    """Return how many effects, such as sends and saves, the node's running handler has produced."""
    return len(node._effects)


def take_effects(node: Any, position: int = 0) -> list[Effect]:
    """Remove and return the running handler's effects, from `position` (a result of `effect_count`) on."""
    taken = list(node._effects[position:])
    del node._effects[position:]
    return taken


def add_effects(node: Any, effects: Iterable[Effect]) -> None:
    """Append effects, such as those from `take_effects`, to those of the node's running handler."""
    node._effects.extend(effects)


def copy_clock(node: Any, embedded: Any) -> None:
    """Set the clock of a node that is `embedded` in another `node`, before calling one of its handlers."""
    embedded._now_us = node._now_us


def trace_report(node: Any, kind: str, index: int, report: object, *, position: int | None = None) -> None:
    """Add a report about log index `index` to the trace, as an event of kind "fact".

    The fact's key includes the node's incarnation, because a restarted node reports the same indexes again.
    If `position` is given, it must be an earlier result of `effect_count`. The report is then inserted before
    all effects produced since that call.
    """
    incarnation = int(node.random.seed_text.rpartition("/")[2])  # the seed is "RUN/NODE/INCARNATION"
    fact = ("fact", (kind, node.id, incarnation, index), report)
    node._effects.insert(effect_count(node) if position is None else position, fact)
    if observe := report_observer.get():
        observe(report)


def time_ms(event: Event) -> float:
    """Return an event's time in milliseconds, or 0 if the run has no clock."""
    return (event.time_us or 0) / 1000


def elapsed_ms(operation: Operation) -> float:
    """Return the latency of a completed operation, in milliseconds."""
    return ((operation.returned_us or 0) - (operation.invoked_us or 0)) / 1000


def reference_figures(path: Path, measured: Mapping[str, float]) -> dict[str, float]:
    """Read the reference solution's measurements from `path`.

    If the environment variable LABKIT_RECORD is 1, first overwrite the file with `measured`.
    """
    if os.environ.get("LABKIT_RECORD") == "1":
        path.write_text(json.dumps(measured, indent=1) + "\n", encoding="utf-8")
    return dict(json.loads(path.read_text(encoding="utf-8")))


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
