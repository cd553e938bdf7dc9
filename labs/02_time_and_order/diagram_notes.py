"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from given import causal_pasts, events_of

from labkit.testing import Event


def log_lines(run: Any) -> Callable[[Event], str | None]:
    """Return notes that show the timestamp that each node of the shop has logged."""

    def note(event: Event) -> str | None:
        if event.kind not in ("timer", "deliver"):
            return None
        ((time_ms, text),) = run.observe(event.node)["lines"]
        return f"logs {time_ms:.0f} ms: {text}"

    return note


def posts(event: Event) -> str | None:
    """Quote each post where it is written, and where n3 displays it."""
    if event.kind == "timer":
        return f"posts: {event.data}"
    return f"shows: {event.data[1]}" if (event.kind, event.node) == ("fact", "n3") else None


def numbered_posts(run: Any) -> Callable[[Event], str | None]:
    """Return notes that quote each post where it is written, and number it where n3 displays it."""
    feed = run.observe("n3")["feed"]

    def note(event: Event) -> str | None:
        if (event.kind, event.node) != ("fact", "n3"):
            return posts(event)
        text = event.data[1]
        return f"{feed.index(text) + 1}. {text}"

    return note


def heard_from_both(run: Any) -> Callable[[Event], str | None]:
    """Return notes that mark each node's last message in a run with one request."""
    last = {event.node: event for event in run.trace.of_kind("deliver")}
    return lambda event: "heard from both:\nmay deliver" if event in last.values() else None


def causal_past(run: Any, number: int) -> dict[str, Any]:
    """Return the arguments of `spacetime` that mark event `number`, and select the messages in its past."""
    events = events_of(run)
    if len(events) < number:
        return {}
    _, node, chosen = events[number - 1]
    past = [events[index][2] for index in (*causal_pasts(run)[number - 1], number - 1)]
    received = {(entry.writer, entry.number) for entry in past if entry.kind == "gets"}
    handlers = [event for event in run.trace.of_kind("timer", "deliver") if event.node == node]
    marked = handlers[sum(id == node for _, id, _ in events[: number - 1])]
    return {
        "show": lambda send: (send.node, send.data.number) in received,
        "notes": lambda event: f"event {number}: {chosen.stamp}" if event == marked else None,
        "labels": {"Letter": "{0.stamp}"},
    }
