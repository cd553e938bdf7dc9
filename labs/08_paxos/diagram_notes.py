"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from given import Accept, Accepted, Promise

from labkit.nodes.trace import Event


def decisions(event: Event) -> str | None:
    """Name the values that a2, which is in both majorities, accepts, and the proposers' decisions."""
    match event.kind, event.data:
        case "send", Accepted(value=value) if event.node == "a2":
            return f"accepts {value}"
        case "ok", value:
            return f"decides {value}"
    return None


def reports(event: Event) -> str | None:
    """Name the values that promises report, that proposers propose, and that they decide."""
    match event.kind, event.data:
        case "send", Promise(accepted_value=value) if value is not None:
            return f"reports {value}"
        case "send", Accept(value=value):
            return f"proposes {value}"
        case "ok", value:
            return f"decides {value}"
    return None
