"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from given_b_two_phase_commit import Vote

from labkit.nodes.trace import Event


def ownership(run: Any) -> Callable[[Event], str | None]:
    """Return notes that mark where a server stops or starts serving shard 0, which s1 has at first."""
    serves = {"s1": True}
    changes = {}
    for save in run.trace.of_kind("save"):
        now = any(shard.number == 0 for shard in save.data.get("home", ()))
        if now != serves.get(save.node, False):
            serves[save.node] = now
            changes[save.time_us, save.node] = "starts serving" if now else "stops serving"
    return lambda event: changes.get((event.time_us, event.node)) if event.kind == "save" else None


def decisions(event: Event) -> str | None:
    """Name each yes vote, and the outcome that each node records."""
    match event.kind, event.data:
        case "send", Vote(_, True):
            return "votes yes"
        case "save", {"decided": ((_, time),)}:
            return "aborts" if time is None else "commits"
    return None
