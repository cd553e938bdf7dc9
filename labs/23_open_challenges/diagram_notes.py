"""Callouts and labels for this lab's message diagrams."""

from __future__ import annotations

from collections.abc import Callable

from given import Reply, Request
from starters import Update

from labkit import Simulation
from labkit.testing import Event, Trace, readable

Notes = Callable[[Event], str | None]


def _request_label(request: Request) -> str:
    arguments = [str(each) for each in (request.key, request.value) if each is not None]
    return f"{request.f}\n{': '.join(arguments)}"


def _reply_label(reply: Reply) -> str:
    return "Reply" if reply.result is None else f"Reply\n{readable(reply.result, 28)}"


LABELS = {"Request": _request_label, "Reply": _reply_label}


def _no_caption(event: Event) -> str | None:
    """Hide the call and the result of an operation, which its arrows already show."""
    return "" if event.kind in ("invoke", "ok") else None


def winners(event: Event) -> str | None:
    """Name the leader that each ring node elects."""
    return f"own ID is back:\nelects {event.data}" if event.kind == "ok" else _no_caption(event)


def with_clock_step(run: Simulation, step_ms: int) -> Trace:
    """Return the trace with the last change of n1's clock on n1's line. A trace gives it no node."""
    change = run.trace.of_kind("net")[-1]
    step = change._replace(kind="note", node="n1", data=f"clock set back\nby {step_ms} ms")
    return Trace(run.trace.nodes, [step if event == change else event for event in run.trace])


def clock_readings(event: Event) -> str | None:
    """Show the clock's step, and its reading in each ID."""
    match event.kind, event.data:
        case "note", text:
            return str(text)
        case "send", Reply(result=int(new_id)):
            return f"clock: {new_id // 10} ms"
    return _no_caption(event)


def missed_broadcast(event: Event) -> str | None:
    """Mark the nodes that store a value, and a read that finds none."""
    match event.kind, event.data:
        case "save", {"values": values}:
            return f"stores {values[-1]}"
        case "send", Reply(result=()):
            return "still has no value"
    return _no_caption(event)


def lost_copies(event: Event) -> str | None:
    """Mark each wiped disk, which the trace records as a note."""
    return "disk\nwiped" if event.kind == "note" else None


def set_contents(run: Simulation) -> Notes:
    """Show a node's set when it replies to `reconcile`, and when it merges the other node's."""
    held: dict[str, set[int]] = {node: set() for node in run.trace.nodes}
    notes: dict[int, str] = {}
    for event in run.trace.of_kind("deliver"):
        elements = held[event.node]
        match event.data:
            case Request(f="add", value=added):
                elements.update(added)
            case Request(f="reconcile"):
                notes[event.id] = f"reports success\nwith {elements}"
            case Update(value=received):
                elements.update(received)
                notes[event.id] = f"now has\n{elements}"
    return lambda event: notes.get(event.id) if event.kind == "deliver" else _no_caption(event)


def seat_notes(run: Simulation) -> Notes:
    """Name the seat that each client gets, and say if it was already sold."""
    sales = run.trace.of_kind("ok")

    def note(event: Event) -> str | None:
        if event.kind != "ok":
            return _no_caption(event)
        is_taken = any(sale.data == event.data for sale in sales[: sales.index(event)])
        return f"also gets seat {event.data}" if is_taken else f"gets seat {event.data}"

    return note


def read_results(run: Simulation, otherwise: Notes) -> Notes:
    """Name the result of each read, and leave the other events to `otherwise`."""
    reads = {operation.id for operation in run.history if operation.f in ("read", "get")}

    def note(event: Event) -> str | None:
        if event.kind == "ok" and event.id in reads:
            return "finds nothing" if event.data is None else f"reads {event.data}"
        return otherwise(event) or _no_caption(event)

    return note


def update_notes(event: Event) -> str | None:
    """Name the value that an update from the other region leaves in a replica."""
    if event.kind == "deliver" and isinstance(event.data, Update):
        return f"overwritten\nwith {event.data.value}"
    return None
