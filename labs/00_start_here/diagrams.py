"""The part of a real cluster's run that the notebook draws."""

from __future__ import annotations

from labkit.nodes.trace import Trace

BEFORE_MS = 250


def around_partition(trace: Trace) -> Trace:
    """Return the events from shortly before the last partition, with the leaders that the heartbeats name."""
    timed = [(event.time_us or 0, event.kind) for event in trace]
    partition_us = max((time_us for time_us, kind in timed if kind == "net"), default=0)
    tail = trace.last(sum(time_us >= partition_us - 1000 * BEFORE_MS for time_us, _ in timed))
    heartbeats = [(row, event) for row, event in enumerate(tail) if event.kind == "send"]
    tail.leadership = [(row, event.node, event.data.captain == event.node) for row, event in heartbeats]
    return tail
