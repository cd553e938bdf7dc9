"""Callouts and selections of messages for this lab's diagrams."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from given import AppendEntries, AppendEntriesReply, InstallSnapshot, PreVote, RequestVote, TimeoutNow

from labkit.testing import Event

CLIENT_FIRST = ("c1", "n1", "n2", "n3")
VOTES = {"RequestVoteReply": "vote\nterm {0.term}"}
"""The label of a granted vote, in a diagram that leaves out the request."""


def terms(event: Event) -> str | None:
    """Name the term that a node wins."""
    match event.kind, event.data:
        case "fact", (("leader of term", term), _):
            return f"wins term {term}"
    return None


def commits(event: Event) -> str | None:
    """Name the terms that nodes win, and the commands that they mark as committed."""
    match event.kind, event.data:
        case "fact", (("command at index", index), command):
            return f"commits {command}\nat index {index}"
    return terms(event)


def appends(event: Event) -> str | None:
    """Like `commits`, but also name the commands and configurations that clients submit."""
    match event.kind, getattr(event.data, "command", None):
        case "deliver", ("members", *members):
            return f"appends\n{{{', '.join(members)}}}"
        case "deliver", str(command):
            return f"appends {command}"
    return commits(event)


def votes(event: Event) -> str | None:
    """Name the terms that nodes win, and the votes that they grant."""
    if _is_restart(event):
        return "forgets its vote"
    is_vote = event.kind == "send" and getattr(event.data, "vote_granted", False)
    return f"votes for {event.peer}" if is_vote else terms(event)


def step_down(event: Event) -> str | None:
    """Name the terms that nodes win, and the later term that n1, the first leader, adopts."""
    match event.kind, event.node, event.data:
        case "save", "n1", {"current_term": term, "voted_for": None} if term > 1:
            return f"follows in term {term}"
    return terms(event)


def self_appointed(event: Event) -> str | None:
    """Mark the first timeout of each follower in the naive election, and n1's heartbeat after the heal."""
    if event.kind == "timer" and between(800, 801)(event):
        return "still leads"
    is_first = event.kind == "timer" and event.node != "n1" and between(400, 500)(event)
    return "times out:\nleads as well" if is_first else None


def lost_log(event: Event) -> str | None:
    """Like `commits`, but also mark the restart."""
    return "restarts with\nan empty log" if _is_restart(event) else commits(event)


def disk_writes(event: Event) -> str | None:
    """Mark each write to disk."""
    if event.kind != "save":
        return None
    return "writes to disk,\nthen sends" if event.node == "n1" else "writes to disk,\nthen replies"


def snapshot_steps(event: Event) -> str | None:
    """Mark both ends of an InstallSnapshot."""
    match event.kind, event.data:
        case "send", InstallSnapshot(snapshot=snapshot):
            return f"has discarded\nentries 1 to {snapshot.last_included_index}"
        case "deliver", InstallSnapshot():
            return "installs the snapshot"
        case "deliver", AppendEntries(entries=(_, *_)):
            return "has caught up"
    return None


def pre_votes(event: Event) -> str | None:
    """Mark the start of each phase of an election."""
    match event.kind, event.data:
        case "send", PreVote(next_term=term):
            return f"only asks\nabout term {term}"
        case "send", RequestVote(term=term):
            return f"a majority would:\nstarts term {term}"
    return terms(event)


def rejoining(event: Event) -> str | None:
    """Mark the attempts of n3 during its partition, and the first heartbeat that it accepts afterwards."""
    match event.kind, event.node, event.data:
        case "send", "n3", PreVote() if between(300, 600)(event):
            return pre_votes(event)
        case "send", "n3", AppendEntriesReply(term, True) if between(600, 660)(event):
            return f"follows {event.peer}\nin term {term}"
    return terms(event)


def new_member(event: Event) -> str | None:
    """Mark the steps by which s1 joins."""
    match event.kind, event.node, event.peer:
        case "deliver", "n1", "c1":
            return "adds s1: now\nneeds 3 of 4"
        case "send", "n1", "c1":
            return "3 of 4 have it:\ncommits"
        case "save", "s1", _:
            return "the new member\ncatches up"
    return None


def changes_and_terms(event: Event) -> str | None:
    """Name the configurations that leaders append, and the terms that nodes win."""
    return appends(event) if event.kind == "deliver" else terms(event)


def handover(event: Event) -> str | None:
    """Mark both ends of a TimeoutNow, and the election that it causes."""
    match event.kind, event.data:
        case "send", TimeoutNow():
            return "the leader\nhands over"
        case "deliver", TimeoutNow():
            return "campaigns\nat once"
    return terms(event)


def _is_restart(event: Event) -> bool:
    return event.kind == "start" and event.id > 1


def between(start_ms: int, end_ms: int) -> Callable[[Event], bool]:
    """Select the messages that are sent in an interval."""
    return lambda send: start_ms <= (send.time_us or 0) / 1000 < end_ms


def no_heartbeats(send: Event) -> bool:
    """Select everything but AppendEntries and its replies."""
    return not isinstance(send.data, AppendEntries | AppendEntriesReply)


def no_acknowledgements(send: Event) -> bool:
    """Select the messages from the partition until just after it heals, except for accepting replies."""
    return between(300, 860)(send) and not getattr(send.data, "success", False)


def one_change(send: Event) -> bool:
    """Select the replication of the recorded configuration entry, once to each node."""
    is_outside = not {"c1", "s1"}.isdisjoint((send.node, send.peer))
    return between(300, 350 if is_outside else 315)(send)


def decisive(run: Any) -> Callable[[Event], bool]:
    """Select the granted votes, the entries and their acknowledgements, if they arrive."""
    arrived = {(event.peer, event.id) for event in run.trace.of_kind("deliver")}
    fields = "vote_granted", "entries", "match_index"
    return lambda send: (send.node, send.id) in arrived and any(getattr(send.data, f, None) for f in fields)
