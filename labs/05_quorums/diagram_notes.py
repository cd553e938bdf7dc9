"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from given import Handoff, HintedUpdate, QueryReply, Update, UpdateReply

from labkit.nodes.trace import Event


def values(event: Event) -> str | None:
    """Name the value that a replica receives, and the value that a read returns."""
    match event.kind, event.data:
        case "deliver", Update(value=value) if value != "platform 9":  # the station's old value needs no note
            return f"stores {value}"
        case "ok", value if event.node != "box":
            return f"reads {value}"
    return None


def write_back(event: Event) -> str | None:
    """Mark the two quorums of the scripted ABD read, which n2 completes, and the write-back between them."""
    match event.kind, event.node, event.peer, event.data:
        case "deliver", "ana", "n2", QueryReply():
            return "2 of 3 replies:\ntag 2 wins"
        case "deliver", "n2", "ana", Update(value=value):
            return f"stores {value}"
        case "deliver", "ana", "n2", UpdateReply():
            return "2 of 3 have it:\nreturns platform 4"
    return None


def hints(event: Event) -> str | None:
    """Mark where a hint is stored, and where it reaches its owner."""
    match event.kind, event.data:
        case "deliver", HintedUpdate(owner=owner):
            return f"stores a hint for {owner}"
        case "deliver", Handoff():
            return f"gets the write from {event.peer}"
    return None
