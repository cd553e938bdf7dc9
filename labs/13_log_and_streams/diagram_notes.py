"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from collections.abc import Callable

from given import Consume, Consumed, Fetch, Fetched, Lead, Produce, Produced
from given_b_readers import On, Transaction, Turn

from labkit.testing import Event, Trace


def records(event: Event) -> str | None:
    """Name the records that the follower fetches, that the leader acknowledges, and that a consumer reads."""
    match event.kind, event.data:
        case "deliver", Fetched(records=(*_, last)):
            return f"gets {last.command[3]}"
        case "send", Produced(offset=offset):
            return f"commits offset {offset}"
        case "deliver", Consumed(records=(only,)):
            return f"reads only {only.command[3]}"
        case "deliver", Consumed(records=found):
            return f"reads {', '.join(record.command[3] for record in found)}"
        case "start", _ if event.id > 1:
            return "restarts and\ntruncates its log"
    return None


def parcel_2(event: Event) -> str | None:
    """Like `records`, but leave out the replication of the first record."""
    is_first = isinstance(event.data, Fetched | Produced) and event.data.offset == 0
    return None if is_first else records(event)


def parcel_2_messages(trace: Trace) -> Callable[[Event], bool]:
    """Select the replication of the second record, the election and the read."""
    shown = {(event.peer, event.id) for event in trace.of_kind("deliver") if _is_shown(event)}
    return lambda send: (send.node, send.id) in shown


def lost_record(event: Event) -> str:
    """Name the steps of the old broker's counterexample, and hide its other changes of state."""
    match event.kind, event.node, event.data:
        case "deliver", "b1", Fetch(offset=1):
            return "commits parcel 1\nat offset 0"
        case "start", _, _:
            return "restarts and\ndrops parcel 1"
        case "deliver", "b2", Fetch(offset=1):
            return "commits parcel 2\nat offset 0"
    return ""


def consumer_steps(event: Event) -> str | None:
    """Name the steps of a consumer's normal cycle."""
    match event.kind, event.data:
        case "deliver", On(_, Consumed()):
            return "processes\nthe batch"
        case "deliver", Transaction():
            return "commits the output\nand the offset together"
    return None


def bills(event: Event) -> str:
    """Name the rebalance and the transactions of a counterexample, and hide its other changes of state."""
    match event.kind, event.data:
        case "timer", ("absent", _):
            return "starts a new\ngeneration"
        case "deliver", Turn(generation=2, positions=((_, offset),)):
            return f"starts again\nat offset {offset}"
        case "deliver", Transaction(lines=(_, *_) as lines):
            return f"bills {', '.join(map(str, lines))}"
    return ""


def batches(send: Event) -> bool:
    """Select everything but the requests for records, and the initial assignment."""
    match send.data:
        case On(_, Consume()) | Turn(generation=1):
            return False
    return True


def _is_shown(delivery: Event) -> bool:
    match delivery.data:
        case Produce(sequence=1):
            return delivery.node == "b1"
        case Fetched(offset=1, records=found):
            return bool(found)
        case Fetch(offset=2) | Produced(sequence=1) | Lead() | Consume() | Consumed():
            return True
    return False
