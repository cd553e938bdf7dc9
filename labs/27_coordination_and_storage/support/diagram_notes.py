"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from labkit.testing import Event


def stale_set(event: Event) -> str | None:
    """Mark the write at the database, and the delete and the set at the cache."""
    match event.kind, type(event.data).__name__:
        case "deliver", "DbWrite":
            return f"stores {event.data.key} = {event.data.value}"
        case "deliver", "CacheSet":
            return f"stores {event.data.key} = {event.data.value},\nwhich is stale"
        case "deliver", "CacheDelete":
            return "nothing to delete"
    return None


def recipe(event: Event) -> str | None:
    """Mark the holders of the simple lock, and the writes of the simple counter."""
    body = getattr(event.data, "body", event.data)
    match event.kind, type(body).__name__:
        case "deliver", "ZkReply" if body.path:
            return "has the lock"
        case "send", "WatchEvent":
            return "the watch fires"
        case "deliver", "SetData":
            return "counter = 1" if body.data == 1 else f"counter = {body.data}:\nincremented twice"
    return None


def fill_and_hit(event: Event) -> str | None:
    """Mark the fill of the cache, and the get that it serves."""
    match event.kind, type(event.data).__name__:
        case "deliver", "CacheSet":
            return f"caches {event.data.key} = {event.data.value}"
        case "deliver", "CacheHit":
            return "no database read"
    return None


def revocation(event: Event) -> str | None:
    """Mark how a write waits for the holder of a lease."""
    return {
        ("deliver", "LeasedValue"): "caches x",
        ("deliver", "DbWrite"): "x is leased:\nthe write waits",
        ("deliver", "Invalidate"): "drops its copy",
        ("send", "DbWritten"): "the next poll finds no lease:\napplies the write",
    }.get((event.kind, type(event.data).__name__))


def record_append(event: Event) -> str | None:
    """Mark the primary's two decisions."""
    return {
        ("deliver", "RecordAppend"): "chooses the offset",
        ("send", "AppendResult"): "all 3 replicas have it",
    }.get((event.kind, type(event.data).__name__))
