"""Histories of three operations that introduce linearizability. The register initially holds 0."""

from __future__ import annotations

from typing import NamedTuple

from labkit import History, Register, check_linearizable, history_figure
from labkit.figures import HistoryFigure


class Call(NamedTuple):
    """An operation, with the times of its invocation, its response and any linearization point."""

    client: str
    f: str
    start_ms: int
    end_ms: int
    value: int | None = None
    result: int | None = None
    point_ms: int | None = None


OVERLAPPING_WRITE = (
    Call("Ann", "write", 0, 100, value=1, point_ms=50),
    Call("Bob", "read", 10, 40, result=0, point_ms=30),
    Call("Cy", "read", 60, 90, result=1, point_ms=80),
)
STALE_READ = (
    Call("Ann", "write", 0, 50, value=1),
    Call("Bob", "read", 10, 40, result=0),
    Call("Cy", "read", 60, 90, result=0),
)
INVERSION = (
    Call("Ann", "write", 0, 100, value=1),
    Call("Bob", "read", 10, 40, result=1),
    Call("Cy", "read", 60, 90, result=0),
)
OVERLAPPING_READS = (
    Call("Ann", "write", 0, 100, value=1, point_ms=58),
    Call("Bob", "read", 10, 80, result=1, point_ms=71),
    Call("Cy", "read", 30, 90, result=0, point_ms=45),
)


def draw(calls: tuple[Call, ...]) -> HistoryFigure:
    """Draw `calls`, which are in order of invocation, with the checker's verdict as the title."""
    history = _history(calls)
    verdict = check_linearizable(history, Register(0))
    title = "Linearizable" if verdict else "Not linearizable"
    figure = history_figure(history, verdict, title=title, to_scale=True)
    # By default, each point is drawn as early as possible, which makes some of them look simultaneous.
    for operation, call in zip(history, calls, strict=True):
        if call.point_ms is not None:
            rank, _ = figure.points[operation.id]
            figure.points[operation.id] = (rank, call.point_ms)
    return figure


def _history(calls: tuple[Call, ...]) -> History:
    events = [(time_ms, call) for call in calls for time_ms in (call.start_ms, call.end_ms)]
    history = History()
    ids: dict[Call, int] = {}
    for time_ms, call in sorted(events):
        time_us = 1_000 * time_ms
        if time_ms == call.start_ms:
            ids[call] = history.invoke(call.client, call.f, value=call.value, time_us=time_us).id
        else:
            history.ok(ids[call], call.result, time_us=time_us)
    return history
