"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from given import Accept, Accepted, AcceptedSlot, Ballot, Nack, Prepare, Promise, PromiseAll

from labkit.testing import Event

TWO_MAJORITIES = ("a1", "p1", "a2", "p2", "a3")
"""An order of lines that puts each proposer between the two acceptors of its majority."""


def within_majority(send: Event) -> bool:
    """Leave out the messages between each proposer and its farthest acceptor."""
    return {send.node, send.peer} not in ({"p1", "a3"}, {"p2", "a1"})


def decisions(event: Event) -> str | None:
    """Name the values that a2, which is in both majorities, accepts, and the proposers' decisions."""
    match event.kind, event.data:
        case "send", Accepted(value=value) if event.node == "a2":
            return f"accepts {value}"
        case "ok", value:
            return f"decides {value}"
    return None


def _short(ballot: Ballot) -> str:
    number, proposer = ballot
    return f"({number}, {proposer})"


def new_ballots(event: Event) -> str | None:
    """Name the ballots that proposers start."""
    if event.kind == "send" and isinstance(event.data, Prepare):
        return f"starts {_short(event.data.ballot)}"
    return None


def reports(event: Event) -> str | None:
    """Name each ballot, the proposals that its promises report, its value, and the decisions."""
    match event.kind, event.data:
        case "send", Promise(accepted_ballot=ballot, accepted_value=value) if value is not None:
            return f"reports {value} in {_short(ballot)}"
        case "send", Accept(value=value):
            return f"proposes {value}"
        case "ok", value:
            return f"decides {value}"
    return new_ballots(event)


def in_later_ballot(send: Event) -> bool:
    """Leave out the messages of each proposer's first ballot."""
    return bool(send.data.ballot[0] > 1)


def later_reports(event: Event) -> str | None:
    """Like `reports`, but without notes on the messages that `in_later_ballot` leaves out."""
    return None if event.kind == "send" and not in_later_ballot(event) else reports(event)


def majorities(event: Event) -> str | None:
    """Mark the replies that complete a majority in the scripted runs."""
    match event.kind, event.peer, event.data:
        case "deliver", "a2", Promise():
            return "2 of 3 have promised"
        case "deliver", "a2", Accepted(value=value):
            return f"2 of 3: {value} is chosen"
        case "deliver", "n2", PromiseAll():
            return "leader: phase 1 is\ndone for all slots"
        case "deliver", "n2", AcceptedSlot(slot=slot):
            return f"slot {slot} is chosen"
    return None


def preemptions(event: Event) -> str | None:
    """Mark each rejection that makes a proposer start again."""
    match event.kind, event.data:
        case "deliver", Nack(promised=ballot):
            return f"preempted by {_short(ballot)}"
    return None


def forgotten_promise(event: Event) -> str | None:
    """Add the crash to the notes of `decisions`."""
    return "loses its memory" if event.kind == "crash" else decisions(event)
