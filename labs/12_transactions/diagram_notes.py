"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from given import Confirmed, Plan
from given_b_two_phase_commit import Post, Vote

from labkit.testing import Event


def ownership(run: Any) -> Callable[[Event], str | None]:
    """Return notes that mark where a server stops or starts serving shard 0, which s1 has at first."""
    serves = {"s1": True}
    changes = {}
    for save in run.trace.of_kind("save"):
        now = any(shard.number == 0 for shard in save.data.get("home", ()))
        if now != serves.get(save.node, False):
            serves[save.node] = now
            changes[save.time_us, save.node] = "starts serving" if now else "stops serving"
    return lambda event: changes.get((event.time_us, event.node)) if event.kind == "save" else ""


def decisions(event: Event) -> str | None:
    """Name each yes vote, and the outcome that each node records."""
    match event.kind, event.data:
        case "send", Vote(_, True):
            return "votes yes"
        case "start", _ if event.id > 1:
            return "restarts with\nno decision"
        case "save", {"decided": ((_, time),)}:
            return "aborts" if time is None else "commits"
    return None


def handoff_steps(event: Event) -> str | None:
    """Name the three disk writes of the scripted handoff."""
    steps = {"leaving": "stops serving", "home": "persists it,\nstarts serving", "gone": "deletes its copy"}
    return steps[event.data["shard 0"]] if event.kind == "save" else ""


def moves_and_appends(send: Event) -> bool:
    """Select everything but the acknowledgements, and the new owner's copy of each configuration."""
    if isinstance(send.data, Plan):
        return send.peer != send.data.owners[0]
    return not isinstance(send.data, Confirmed)


def half_transfer(event: Event) -> str | None:
    """Mark the debit, and the restart of the clerk that should have sent the credit."""
    match event.kind, event.data:
        case "deliver", Post(account, amount) if amount < 0:
            return f"debits {account.title()}"
        case "start", _ if event.id > 1:
            return "forgets the transfer:\nnever credits Ben on s2"
    return None


def phases(event: Event) -> str | None:
    """Name the disk writes of the scripted commit."""
    if event.kind != "save":
        return None
    if event.node == "k1":
        return "all voted yes:\npersists commit"
    return "prepared" if "prepared" in event.data.values() else "commits"
