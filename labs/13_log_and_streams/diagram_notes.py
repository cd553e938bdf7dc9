"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from given import Consumed, Fetched, Produced
from given_b_readers import On

from labkit.nodes.trace import Event


def records(event: Event) -> str | None:
    """Name the records that the follower fetches, that the leader acknowledges, and that a consumer reads."""
    match event.kind, event.data:
        case "deliver", Fetched(records=(*_, last)):
            return f"gets {last.command[3]}"
        case "send", Produced(offset=offset):
            return f"commits offset {offset}"
        case "deliver", Consumed(records=found):
            return f"reads only {', '.join(record.command[3] for record in found)}"
        case "start", _ if event.id > 1:
            return "restarts and truncates its log"
    return None


def wrapped(event: Event) -> str | None:
    """Name the message inside each `On`."""
    match event.kind, event.data:
        case "send", On(_, message):
            return f"sends {type(message).__name__}"
    return None
