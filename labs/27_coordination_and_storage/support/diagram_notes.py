"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from labkit.nodes.trace import Event


def stale_set(event: Event) -> str | None:
    """Mark the write at the database, and the delete and the set at the cache."""
    match event.kind, type(event.data).__name__:
        case "deliver", "DbWrite" | "CacheSet":
            return f"stores {event.data.key} = {event.data.value}"
        case "deliver", "CacheDelete":
            return "nothing to delete"
    return None
