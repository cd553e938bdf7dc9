"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from collections.abc import Callable
from itertools import pairwise
from typing import Any

from given import Digest, Known, News, PingReply, PingRequest

from labkit.testing import Event


def lost_update(event: Event) -> str | None:
    """Mark the message to n1, whose arrow ends before it reaches that node's line."""
    return "n1's copy is lost, and never resent" if (event.kind, event.peer) == ("send", "n1") else None


def removals(run: Any) -> Callable[[Event], str | None]:
    """Return notes that mark the round in which n1 stops pinging a peer."""
    rounds = [event.time_us for event in run.trace.of_kind("timer")]
    last_ping = {event.peer: event.time_us for event in run.trace.of_kind("send") if event.node == "n1"}
    removed = {
        now: peer for before, now in pairwise(rounds) for peer, at in last_ping.items() if at == before
    }

    def note(event: Event) -> str | None:
        is_removal = event.kind == "timer" and event.time_us in removed
        return f"removes {removed[event.time_us]}" if is_removal else None

    return note


def duplicates(event: Event) -> str | None:
    """Mark the two duplicates of the scripted flood."""
    is_duplicate = event.kind == "deliver" and {event.node, event.peer} == {"n3", "n4"}
    return "duplicate:\nnot forwarded" if is_duplicate else None


def push_pull(event: Event) -> str | None:
    """Name the push and the pull of the scripted exchange."""
    match event.kind, event.data:
        case "deliver", Digest(is_answer=False):
            return "pushes sparks, and\npulls with its own digest"
        case "deliver", News():
            return "has both updates"
    return None


def known_replies(event: Event) -> str | None:
    """Mark the second Known reply of the scripted rumour."""
    match event.kind, event.peer, event.data:
        case "deliver", "n5", Known():
            return "counts 2 useless sends"
    return None


def probes(event: Event) -> str | None:
    """Name what n1 concludes from each scripted probe."""
    match event.kind, event.node, event.data:
        case "send", "n1", PingRequest():
            return "no ack: asks n2"
        case "deliver", "n1", PingReply(number=number):
            return "n2 is alive" if number == 1 else "n3 is alive"
    return None
