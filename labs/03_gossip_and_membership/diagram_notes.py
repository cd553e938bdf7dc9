"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from collections.abc import Callable
from itertools import pairwise
from typing import Any

from labkit.nodes.trace import Event


def lost_update(event: Event) -> str | None:
    """Mark the message to n1, whose arrow ends before it reaches that node's line."""
    return "the News for n1 is lost" if (event.kind, event.peer) == ("send", "n1") else None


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
