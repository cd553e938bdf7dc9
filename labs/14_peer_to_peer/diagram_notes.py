"""Callouts and labels for this lab's message diagrams."""

from __future__ import annotations

from given import FindSuccessorReply, between
from given_b_stabilization import Notify, Reply, Request

from labkit.testing import Event

JOIN_LABELS = {"Request": lambda request: "join" if request.purpose == "join" else "periodic\nstabilize"}


def lookup_notes(event: Event) -> str | None:
    """Mark the two replies that end the lookup of key 54."""
    match event.kind, event.peer, event.data:
        case "deliver", _, FindSuccessorReply(next_hop=None, successors=successors):
            return f"{successors[0]} should be\nresponsible"
        case "deliver", "n56", _:
            return "n56 is alive: done\n(ignores the next hop)"
    return None


def join_notes(event: Event) -> str | None:
    """Name each pointer that changes during a join in the published protocol."""
    match event.kind, event.data:
        case "deliver", Reply("join", _, successors):
            return f"successor = {successors[0]}"
        case "deliver", Reply("stabilize", str(candidate)) if between(event.node, candidate, str(event.peer)):
            return f"successor = {candidate}"
        case "deliver", Notify():
            return f"predecessor = {event.peer}"
    return None


def candidate_notes(event: Event) -> str | None:
    """Mark where a node hears of a closer successor, and where it adopts that one."""
    match event.kind, event.data:
        case "send", Request("check_candidate"):
            return f"hears of {event.peer}, but\ndoes not adopt it yet"
        case "deliver", Reply("check_candidate"):
            return f"adopts {event.peer}\nand its successor list"
    return None
