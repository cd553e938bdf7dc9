"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from typing import Any

from given import Commit, Prepare, PrePrepare, Reply

from labkit.nodes.trace import Event, Trace


def confirmations(event: Event) -> str | None:
    """Name the passengers whom the lying desk confirms, and those who are sold the seat."""
    if (event.kind, event.node) == ("send", "d2"):
        return f"confirms {event.data.name}"
    return str(event.data) if event.kind == "ok" else None


def nearest_desks(send: Event) -> bool:
    """Select the messages between each office and the two desks that answer it first."""
    return {send.node, send.peer} not in ({"c1", "d3"}, {"c2", "d1"})


def no_votes(send: Event) -> bool:
    """Select everything but Prepares and Commits."""
    return not isinstance(send.data, Prepare | Commit)


def requests(event: Event) -> str | None:
    """Name the request that each backup is assigned, and the request that it executes."""
    match event.kind, event.data:
        case "deliver", PrePrepare(request=request):
            return f"gets {request.text}"
        case "fact", (("log entry", _), request):
            return f"executes {request.text}"
    return None


def without_votes(run: Any) -> Any:
    """Return the trace without its Prepares and Commits, except for the arrivals that cause an execution.

    Notebooks of earlier releases use this.
    """
    if run.violation:
        return run
    replies = [event for event in run.trace.of_kind("send") if isinstance(event.data, Reply)]
    executions = {(event.time_us, event.node) for event in replies}

    def is_shown(event: Event) -> bool:
        if not isinstance(event.data, Prepare | Commit):
            return True
        return event.kind == "deliver" and (event.time_us, event.node) in executions

    return Trace(run.trace.nodes, [event for event in run.trace if is_shown(event)])
