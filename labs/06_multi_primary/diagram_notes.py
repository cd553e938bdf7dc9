"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from given import Ask, Hashes, Items, State

from labkit.testing import Event


def carts(event: Event) -> str | None:
    """Name the value that a replica of the naive store holds after each write."""
    if event.kind != "save" or event.node == "n3":
        return None
    return f"holds {dict(event.data['data'])['cart'].value}"


def calls(event: Event) -> str | None:
    """Name each operation that a client of the counter requests."""
    match event.kind, event.data:
        case "send", Ask(f=f, value=value):
            return f if value is None else f"{f} {value}"
    return None


def levels(event: Event) -> str | None:
    """Name the level of the Merkle tree that each message carries."""
    match event.kind, event.data:
        case "send", Hashes(level=level):
            return f"level {level}"
    return None


def merges(event: Event) -> str | None:
    """Mark where each replica of the scripted counter merges the other's state."""
    return "merges: 3 + 4 = 7" if event.kind == "deliver" and isinstance(event.data, State) else None


def descent(event: Event) -> str | None:
    """Mark the start and the end of the scripted descent through the Merkle tree, and the repair."""
    match event.kind, event.data:
        case "deliver", Hashes(level=0):
            return "the roots differ"
        case "send", Items(back=True):
            return "one leaf differs"
        case "deliver", Items(back=False):
            return "repaired"
    return None
