"""Figure 8 of the Raft paper as log strips, and outlines of long counterexamples."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace
from typing import Any

from labkit.figures.replicas import Replicas
from labkit.nodes.trace import Trace
from labkit.state.tables import Cell, Comparison, Table

A, B, C = Cell("a", "term 1"), Cell("b", "term 2"), Cell("c", "term 3")


def figure_8_start() -> Replicas:
    """Draw the three steps that put entry a on a majority."""
    steps = [
        _logs("(a)", "n1 leads term 1 and appends a", "n1", [A], [], []),
        _logs("(b)", "n3 leads term 2 and appends b", "n3", [A], [], [B]),
        _logs("(c)", "n1 leads term 3 and copies a to n2", "n1", [A], [A], [B]),
    ]
    return Replicas(Comparison("Figure 8: an entry reaches a majority", steps))


def figure_8_endings() -> Replicas:
    """Draw the two runs that can follow step (c)."""
    committed = [entry._replace(is_committed=True) for entry in (A, C)]
    endings = [
        _logs("(d)", "n3 wins term 4 and overwrites a", "n3", [B], [B], [B]),
        _logs("(e)", "Instead, n1 first copies c to n2, so n3 cannot win", "n1", committed, [A, C], [B]),
    ]
    return Replicas(Comparison("Figure 8: two ways to continue from (c)", endings))


def outline(run: Any) -> Any:
    """Reduce a counterexample to its granted votes and replicated entries, for notebooks of earlier releases."""
    if run.violation.is_unwritten:
        return run
    delivered = {event.id for event in run.trace.of_kind("deliver") if _is_decisive(event.data)}
    kept, step_start = set(), 0
    for at, event in enumerate(run.trace):
        if event.kind in ("deliver", "timer"):
            step_start = at
        is_arrow = event.kind in ("send", "deliver") and event.id in delivered
        is_submit = event.kind == "deliver" and hasattr(event.data, "command")
        if is_arrow or is_submit or event.kind == "fact":
            kept |= {step_start, at}
    trace = Trace(run.system.node_ids, [run.trace.rows[at] for at in sorted(kept)])
    return SimpleNamespace(trace=trace, violation=replace(run.violation, at=len(trace) - 1))


def _is_decisive(message: Any) -> bool:
    """Does the message grant a vote, carry entries, or acknowledge some?"""
    return any(getattr(message, field, None) for field in ("vote_granted", "entries", "match_index"))


def _logs(step: str, caption: str, leader: str, *logs: list[Cell]) -> Table:
    rows = [
        (f"{node} (leader)" if node == leader else node, [*log, Cell(), Cell()][:2])
        for node, log in zip(("n1", "n2", "n3"), logs, strict=True)
    ]
    return Table(step, ("index", "1", "2"), rows, note=caption)
