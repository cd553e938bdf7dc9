"""Notes for this lab's diagrams: the text to show beside an event, if any."""

from __future__ import annotations

from bisect import bisect_left

from given import Consume, Consumed, Fetch, Fetched, Lead, Produce, Produced
from given_b_readers import On

from labkit.nodes.trace import Event, Trace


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
            return "restarts and truncates its log"
    return None


def wrapped(event: Event) -> str | None:
    """Name the message inside each `On`."""
    match event.kind, event.data:
        case "send", On(_, message):
            return f"sends {type(message).__name__}"
    return None


def second_record(trace: Trace) -> Trace:
    """Reduce a trace to the replication of its second record, the crashes, the election and the read."""
    messages = {event.id for event in trace.of_kind("deliver") if _is_shown(event)}
    kept, step_start = set(), 0
    for index, event in enumerate(trace):
        if event.kind in ("deliver", "timer", "invoke"):
            step_start = index
        if event.kind in ("send", "deliver") and event.id in messages:
            kept |= {step_start, index}
        elif event.kind in ("start", "crash"):
            kept.add(index)
    indexes = sorted(kept)
    reduced = Trace(trace.nodes, [trace.rows[index] for index in indexes])
    reduced.leadership = [(bisect_left(indexes, row), node, leads) for row, node, leads in trace.leadership]
    return reduced


def _is_shown(delivery: Event) -> bool:
    match delivery.data:
        case Produce(sequence=1):
            return delivery.node == "b1"
        case Fetched(offset=1, records=found):
            return bool(found)
        case Fetch(offset=2) | Produced(sequence=1) | Lead() | Consume() | Consumed():
            return True
    return False
