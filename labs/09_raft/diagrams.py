"""Figure 8 of the Raft paper as log strips."""

from __future__ import annotations

from labkit.figures import Replicas
from labkit.testing import Cell, Comparison, Table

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


def _logs(step: str, caption: str, leader: str, *logs: list[Cell]) -> Table:
    rows = [
        (f"{node} (leader)" if node == leader else node, [*log, Cell(), Cell()][:2])
        for node, log in zip(("n1", "n2", "n3"), logs, strict=True)
    ]
    return Table(step, ("index", "1", "2"), rows, note=caption)
