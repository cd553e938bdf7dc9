"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from given import Commit, Prepare, PrePrepare

from labkit.testing import Event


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
