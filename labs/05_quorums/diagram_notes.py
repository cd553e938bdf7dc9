"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from diagrams import last_operations
from given import Handoff, HintedUpdate, QueryReply, Update, UpdateReply

from labkit import Simulation
from labkit.testing import Event

T = TypeVar("T")


def values(event: Event) -> str | None:
    """Name the value that a replica receives, and the value that a read returns."""
    match event.kind, event.data:
        case "deliver", Update(value=value) if value != "platform 9":  # the station's old value needs no note
            return f"stores {value} at {(event.time_us or 0) / 1000:.3g} ms"
        case "ok", _ if event.node == "box":
            return "the write is complete"
        case "ok", value:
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


def carries_the_write(send: Event) -> bool:
    """Select the messages that carry a value to a replica, and the acknowledgements to the client."""
    return isinstance(send.data, Update | HintedUpdate | Handoff | UpdateReply)


def updates_and(**replicas: tuple[str, ...]) -> Callable[[Event], bool]:
    """Select all updates, and the messages between each named client and its `replicas`."""
    links = [{client, replica} for client, ids in replicas.items() for replica in ids]
    return lambda send: isinstance(send.data, Update) or {send.node, send.peer} in links


def in_last_operations(run: Simulation, function: Callable[[Event], T]) -> Callable[[Event], T | None]:
    """Limit a `notes` or `show` function to each client's last operation. The diagram counts the rest."""
    events = list(last_operations(run))
    return lambda event: function(event) if event in events else None
