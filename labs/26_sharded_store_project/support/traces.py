"""What a run reveals about leaders and shards, whatever the design of its servers.

A cluster or a recording has its own copies of the message classes, so messages are recognized by name.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from given import GroupId, group_of

from labkit import NodeId
from labkit.testing import Event
from labkit.testing import time_ms as time_ms


class Handoff(NamedTuple):
    """A shard's move: from the request for a new configuration until the new owner installed the shard."""

    shard: int
    source: GroupId
    destination: GroupId
    start_ms: float
    end_ms: float | None


def is_report(event: Event) -> bool:
    """Whether the event is the given log's report of an applied entry."""
    return event.kind == "fact" and type(event.data[1]).__name__ == "ApplyReport"


def view_starts(run: Any) -> list[Event]:
    """Return the first message that a replica sent as the leader of each view of each group."""
    first: dict[tuple[GroupId, int], Event] = {}
    for send in run.trace.of_kind("send"):
        if type(send.data).__name__ in ("VRStartView", "VRPrepare", "VRCommit"):
            first.setdefault((group_of(send.node), send.data.view), send)
    return list(first.values())


def latest_leader(run: Any, group: GroupId) -> NodeId:
    """Return the leader of the group's highest view that has had one, even if it has crashed since."""
    views = [(send.data.view, send.node) for send in view_starts(run) if group_of(send.node) == group]
    return max(views, default=(0, f"{group}a"))[1]


def configurations(run: Any) -> list[tuple[float, Any]]:
    """Return each configuration that a join created, with the time at which the join was invoked."""
    return [(one.invoked_us / 1000, one.result) for one in run.history if one.f == "join" and one.result]


def installed(run: Any, group: GroupId) -> set[int]:
    """Return the shards that a group has installed. This is cheap enough to poll on a running cluster."""
    return {
        change.shard
        for key, report in run.facts.items()
        if type(report).__name__ == "ApplyReport" and group_of(key[1]) == group
        for change in report.changes
        if change.kind == "install"
    }


def handoffs(run: Any) -> list[Handoff]:
    """Return the moves from configuration 1 to configuration 2. One that never finished has no end."""
    if len(configs := configurations(run)) < 2:
        return []
    (_, before), (start_ms, after) = configs[:2]
    arrivals: dict[tuple[GroupId, int], float] = {}
    for event in filter(is_report, run.trace):
        for change in event.data[1].changes:
            if change.kind == "install":
                arrivals.setdefault((group_of(event.node), change.shard), time_ms(event))
    return [
        Handoff(shard, old, new, start_ms, arrivals.get((new, shard)))
        for shard, (old, new) in enumerate(zip(before.shards, after.shards, strict=True))
        if old != new
    ]


def in_transit(run: Any, at_ms: float) -> list[Handoff]:
    """Return the moves that had begun but not finished at this time."""
    return [one for one in handoffs(run) if one.start_ms <= at_ms and not 0 < (one.end_ms or 0) <= at_ms]
