"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit.nodes.trace import Event


def log_lines(run: Any) -> Callable[[Event], str | None]:
    """Return notes that show the timestamp that each node of the shop has logged."""

    def note(event: Event) -> str | None:
        if event.kind not in ("timer", "deliver"):
            return None
        ((time_ms, text),) = run.observe(event.node)["lines"]
        return f"logs {time_ms:.0f} ms: {text}"

    return note


def posts(event: Event) -> str | None:
    """Quote each post where it is written, and where n3 displays it."""
    if event.kind == "timer":
        return f"posts: {event.data}"
    return f"shows: {event.data[1]}" if (event.kind, event.node) == ("fact", "n3") else None


def numbered_posts(run: Any) -> Callable[[Event], str | None]:
    """Return notes that quote each post where it is written, and number it where n3 displays it."""
    feed = run.observe("n3")["feed"]

    def note(event: Event) -> str | None:
        if (event.kind, event.node) != ("fact", "n3"):
            return posts(event)
        text = event.data[1]
        return f"{feed.index(text) + 1}. {text}"

    return note
