"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from given import Request

from labkit.nodes.trace import Event

GET = 2
"""The id of the waiter's third operation, which reads the tab."""


def orders(event: Event) -> str | None:
    """Name each order that reaches the server, and the tab that the client reads."""
    match event.kind, event.data:
        case "deliver", Request(f="append", value=order):
            return f"executes {str(order).rstrip(';')}"
        case "ok", tab if event.id == GET:
            return f"get returns {tab}"
    return None
