"""Choose the messages that the tour's steps draw. Those between groups are found by their links alone."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Any

from given import CONTROLLER, SHARDS, group_of

from labkit import NodeId, Operation
from labkit.figures import with_handlers
from labkit.testing import HANDLERS, Event, Run, one_per_link
from support.traces import is_report


def shards_text(shards: Sequence[int]) -> str:
    """Describe a set of shards in a few characters."""
    if len(shards) == SHARDS:
        return f"all {SHARDS} shards"
    return f"shards {' '.join(map(str, shards))}" if shards else "no shards"


def card(id: NodeId, state: Any) -> dict[str, str]:
    """Return each group's number of shards for the controller, and a server's shards and first account."""
    shards = state["by_shard"]
    if group_of(id) == CONTROLLER:
        counts = sorted(Counter(owner for owner in shards.values() if owner != "none").items())
        return {"by_shard": ", ".join(f"{group}: {count}" for group, count in counts), "role": state["role"]}
    if empty := [shard for shard, data in shards.items() if data == "empty"]:
        return {"by_shard": f"{shards_text(empty)}: empty"}
    account = f"a{min(shards)}: {shards[min(shards)]}" if shards else ""
    return {"by_shard": shards_text(sorted(shards)), "account": account}


def request(operation: Operation) -> tuple[str, str]:
    """Return the texts on a client's cards."""
    match operation.f, operation.value:
        case "join", groups:
            return f"join {' '.join(groups)}", "done"
        case "txn", [("transfer", _, (_, amount))]:
            return f"transfer {amount}", "done"
        case "txn", gets:
            return f"read {len(gets)} accounts", total_text(operation.result or ())
    return f"{operation.f} {operation.key}", f"got {operation.result}" if operation.f == "get" else "done"


def total_text(balances: Sequence[Any]) -> str:
    """Describe the result of a transaction that reads accounts."""
    return f"total {sum(int(value) for value in balances if str(value).isdecimal()):,}"


def sends_with_fate(run: Run, fate: str) -> list[Event]:
    """Return this step's sends that ended in a "deliver" or a "drop" event."""
    ended = {(event.peer, event.id) for event in run.events(fate)}
    return [send for send in run.sent() if (send.node, send.id) in ended]


def requests_of(run: Run, operation: Operation) -> list[Event]:
    """Return the requests for an operation that arrived in this step, without the client's queries."""
    return [
        send
        for send in sends_with_fate(run, "deliver")
        if send.node == operation.client and type(send.data.command).__name__ != "Query"
        if (operation.invoked_us or 0) <= (send.time_us or 0) <= (operation.returned_us or float("inf"))
    ]


def draw_operation(run: Run, operation: Operation, note: str = "") -> None:
    """Draw an operation's reply with a `note`, and the first request that its sender did not refuse."""
    requests = requests_of(run, operation)
    for reply in run.sent("ClientReply"):
        if (reply.peer, reply.data.result) == (operation.client, operation.result):
            refusals = [
                run.ms_until(send)
                for send in run.sent("NotLeader", "WrongGroup", "Aborted")
                if (send.node, send.peer) == (reply.node, reply.peer)
            ]
            later = [send for send in requests if run.ms_until(send) > max(refusals, default=0)]
            run.draw([reply, *one_per_link(send for send in later if send.peer == reply.node)])
            if note:
                run.note(reply, note)
            return


def draw_exchange(run: Run, first: NodeId, second: NodeId, fate: str, until_ms: float = float("inf")) -> None:
    """Draw a message of each class and direction that had this `fate`, with the messages that triggered it.

    If a timer sent a reply, the trace does not link it to a request. The first request to arrive is drawn.
    """
    sends = [
        send
        for send in sends_with_fate(run, fate)
        if {send.node, send.peer} == {first, second} and run.ms_until(send) <= until_ms
    ]
    arrivals = {(event.peer, event.id): run.ms_until(event) for event in reversed(run.events(fate))}
    requests = [send for send in sends if send.node == sends[0].node]
    requests.sort(key=lambda send: arrivals[send.node, send.id])
    replies = [send for send in sends if send.node != sends[0].node]
    earliest = {(send.node, type(send.data)): send for send in reversed(requests + replies)}
    drawn: list[Event] = []
    for last in sorted(earliest.values(), key=run.ms_until, reverse=True):
        if not any(send.node == last.node and type(send.data) is type(last.data) for send in drawn):
            drawn += [send for send in trigger_chain(run, last) if send in sends]
    run.draw(drawn)


def trigger_chain(run: Run, last: Event) -> Iterator[Event]:
    """Yield a send, then the send of the message whose handler made it, and so on within this step."""
    sends: dict[tuple[NodeId | None, int], tuple[Event, Event | None]] = {
        (event.node, event.id): (event, handler)
        for event, handler in with_handlers(run.events("send", *HANDLERS))
        if event.kind == "send"
    }
    found = sends.get((last.node, last.id))
    while found:
        send, handler = found
        yield send
        found = sends.get((handler.peer, handler.id)) if handler else None


def draw_migration(run: Run, killed: NodeId, source: NodeId, target: NodeId) -> None:
    """Draw the messages between two leaders or, if there are none, those with the controller."""
    is_direct = any({send.node, send.peer} == {source, target} for send in run.sent())
    path = (source, target) if is_direct else (source, "ctla", target)
    run.draw(lanes=(killed, *path))
    for first, second in pairwise(path):
        draw_exchange(run, first, second, "deliver")


def draw_takeover(run: Run, leader: NodeId) -> None:
    """Mark where a replica started a view as its leader."""
    run.note(run.first("send", "VRStartView", at=leader), "the new leader")


def note_change(run: Run, server: NodeId, kind: str, note: str) -> float:
    """Mark a server's first "install", "delete" or "write" in this step. Return its time, or else 0."""
    for event in run.events("fact"):
        if (
            event.node == server
            and is_report(event)
            and any(one.kind == kind for one in event.data[1].changes)
        ):
            run.note(event, note)
            return run.ms_until(event)
    return 0
