"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from given import Reply, Request

from labkit.testing import Event

GET = 2
"""The id of the waiter's third operation, which reads the tab."""


def orders(event: Event) -> str | None:
    """Name each order that reaches the server, and the tab that the client reads."""
    match event.kind, event.data:
        case "deliver", Request(f="append", value=order):
            return f"executes {str(order).rstrip(';')}"
        case "ok", tab if event.id == GET:
            return f"get returns {tab}"
        case "invoke" | "ok", _:
            return ""  # the arrows have the same text
    return None


def executions(run: Any) -> Callable[[Event], str | None]:
    """Return the notes of `orders` for a server that executes duplicates, and point those out."""
    first = {orders(event): event for event in reversed(run.trace.of_kind("deliver"))}

    def note(event: Event) -> str | None:
        text = orders(event)
        return f"{text} again" if text and first.get(text, event) != event else text

    return note


def is_about_an_order(send: Event) -> bool:
    """Leave out the messages of the waiter's get. Sequence numbers start at 1, and ids at 0."""
    return not isinstance(send.data, Request | Reply) or send.data.number != GET + 1


def lost_orders(event: Event) -> str | None:
    """Add the crash to the notes of `orders`."""
    return "crash: the tab is gone" if event.kind == "crash" else orders(event)
