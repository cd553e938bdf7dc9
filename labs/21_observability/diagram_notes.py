"""Callouts and labels for this lab's message diagrams."""

from __future__ import annotations

from collections.abc import Callable

from given_store import Done, Heartbeat

from labkit import Simulation
from labkit.testing import Event


def election_and_write(run: Simulation) -> Callable[[Event], str | None]:
    """Mark the first leader's election, and its reply to a write."""
    heartbeats = (send for send in run.trace.of_kind("send") if isinstance(send.data, Heartbeat))
    first_heartbeat = next(heartbeats, None)

    def note(event: Event) -> str | None:
        if event.kind == "invoke" and event.time_us == 0:
            return "no leader yet:\nkeeps retrying"
        if event == first_heartbeat:
            return "elected"
        if event.kind == "send" and isinstance(event.data, Done):
            return "a majority\nhas the write"
        return "" if event.kind == "ok" else None

    return note


def is_not_heartbeat(send: Event) -> bool:
    """Select the messages of the election and of the write."""
    return not isinstance(send.data, Heartbeat)
