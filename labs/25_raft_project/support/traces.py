"""What a run's messages reveal about the servers, whatever their attributes are called.

A cluster or a recording has its own copies of the message classes, so messages are recognized by name.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from labkit import NodeId
from labkit.testing import Event, Trace
from labkit.testing import time_ms as time_ms


class Period(NamedTuple):
    """An interval in which a server had one role in one term."""

    server: NodeId
    role: str
    term: int
    start_ms: float
    end_ms: float


def leaders(run: Any) -> dict[int, NodeId]:
    """Return the leader of each term that has had one, in order of terms."""
    sends = run.trace.of_kind("send")
    return dict(sorted({send.data.term: send.node for send in sends if _role(send) == "leader"}.items()))


def latest_leader(run: Any) -> NodeId | None:
    """Return the leader of the highest term that has had one, even if it has crashed since."""
    return next(reversed(leaders(run).values()), None)


def periods(run: Any) -> list[Period]:
    """Return each server's roles over time. A change shows only when the server next sends a message."""
    end_ms = max([(run.now_us or 0) / 1000, *map(time_ms, run.trace)])
    found: list[Period] = []
    current: dict[NodeId, Period] = {}
    for event in run.trace.of_kind("start", "send", "crash"):
        if event.node not in run.system.node_ids or (role := _role(event)) is None:
            continue
        last = current.get(event.node)
        term = event.data.term if event.kind == "send" else last.term if last else 0
        if last is None or (last.role, last.term) != (role, term):
            found += [last._replace(end_ms=time_ms(event))] if last else []
            current[event.node] = Period(event.node, role, term, time_ms(event), end_ms)
    return sorted([*found, *current.values()], key=lambda period: (period.server, period.start_ms))


def failover(run: Any) -> Trace:
    """Return the events from the first crash until a surviving server has answered a client."""
    events = list(run.trace)
    first = next((at for at, event in enumerate(events) if event.kind == "crash"), len(events))
    answered = (
        at
        for at, event in enumerate(events[first:], first)
        if event.kind == "deliver" and _name(event) == "ClientReply" and event.peer != events[first].node
    )
    return Trace(run.trace.nodes, run.trace.rows[first : next(answered, len(events)) + 2])


def _name(event: Event) -> str:
    return type(event.data).__name__


def _role(event: Event) -> str | None:
    """Return the role that an event proves its node to have, if it proves one."""
    if event.kind != "send":
        return "down" if event.kind == "crash" else "follower"
    match _name(event):
        case "AppendEntries" | "InstallSnapshot":
            return "leader"
        case "RequestVote":
            return "candidate"
        case "RequestVoteReply" if event.data.vote_granted:
            return "follower"
        case "AppendEntriesReply" if event.data.success:
            return "follower"
    return None
