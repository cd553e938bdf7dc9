"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from labkit.nodes.trace import Event


def terms(event: Event) -> str | None:
    """Name the term that a node wins."""
    match event.kind, event.data:
        case "fact", (("leader of term", term), _):
            return f"wins term {term}"
    return None


def commits(event: Event) -> str | None:
    """Name the terms that nodes win, and the commands that they mark as committed."""
    match event.kind, event.data:
        case "fact", (("command at index", _), command):
            return f"commits {command}"
    return terms(event)


def appends(event: Event) -> str | None:
    """Like `commits`, but also name the commands and configurations that clients submit."""
    match event.kind, getattr(event.data, "command", None):
        case "deliver", ("members", *members):
            return f"appends {{{', '.join(members)}}}"
        case "deliver", str(command):
            return f"appends {command}"
    return commits(event)


def votes(event: Event) -> str | None:
    """Name the terms that nodes win, and the votes that they grant."""
    is_vote = event.kind == "send" and getattr(event.data, "vote_granted", False)
    return f"votes for {event.peer}" if is_vote else terms(event)


def step_down(event: Event) -> str | None:
    """Name the terms that nodes win, and the later term that n1, the first leader, adopts."""
    match event.kind, event.node, event.data:
        case "save", "n1", {"current_term": term, "voted_for": None} if term > 1:
            return f"follows in term {term}"
    return terms(event)
