"""The parts of a run that the notebook draws."""

from __future__ import annotations

from itertools import groupby
from typing import Any

from labkit import spacetime
from labkit.testing import Event, Trace

BEFORE_MS = 250


def around_partition(trace: Trace) -> Trace:
    """Return the events from shortly before the last partition, with the leaders that the heartbeats name."""
    timed = [(event.time_us or 0, event.kind) for event in trace]
    partition_us = max((time_us for time_us, kind in timed if kind == "net"), default=0)
    tail = trace.last(sum(time_us >= partition_us - 1000 * BEFORE_MS for time_us, _ in timed))
    heartbeats = [(row, event) for row, event in enumerate(tail) if event.kind == "send"]
    tail.leadership = [(row, event.node, event.data.captain == event.node) for row, event in heartbeats]
    return tail


def draw_takeover(trace: Trace, title: str) -> Any:
    """Draw n1's heartbeats to n3 around a partition, and those of n3 to n4 that name a new leader."""
    sends = trace.of_kind("send")
    from_n1 = [send for send in sends if (send.node, send.peer) == ("n1", "n3")]
    dropped = {drop.id for drop in trace.of_kind("drop") if drop.peer == "n1"}
    lost = [index for index, send in enumerate(from_n1) if send.id in dropped] or [0]
    shown = from_n1[max(0, lost[0] - 1) : lost[-1] + 2]
    start_us = min((send.time_us or 0 for send in shown), default=0)

    # Between its two timeouts, n3 briefly follows n2, which is not drawn.
    from_n3 = [send for send in sends if (send.node, send.peer) == ("n3", "n4") and send.data.captain != "n2"]
    from_n3 = [send for send in from_n3 if (send.time_us or 0) >= start_us]
    changes = [next(same) for _, same in groupby(from_n3, key=lambda send: send.data.captain)]

    def note(event: Event) -> str | None:
        if event in changes and event.data.captain == "n3":
            return "n3 leads too:\nsplit brain"
        return "n3 has stepped down" if event in changes[1:] else None

    return spacetime(
        trace,
        title=title,
        nodes=[node for node in ("n1", "n3", "n4") if node in trace.nodes],
        show=lambda send: send in shown or send in changes,
        notes=note,
        timers=lambda timer: "350 ms of silence" if (timer.node, timer.data) == ("n3", "n1") else None,
    )
