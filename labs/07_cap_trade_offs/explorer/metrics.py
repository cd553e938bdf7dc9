"""The explorer's metrics: staleness, lost writes, latency and linearizability.

Every write has a value of its own, so a value identifies its write.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

from labkit import Operation, Register, check_linearizable
from labkit.testing import ENDS, Event

from .regions import NAMES, region_of

Status = Literal["fresh", "stale", "acknowledged", "unavailable", "pending"]

DEFINITIONS = {
    "Latency": "The time from a request to its response or timeout. p50 is the median, p99 the 99th percentile.",
    "Stale read": "A read that returns an old value although a later write was acknowledged before the read began.",
    "Lost write": (
        "An acknowledged write that no replica holds any more, and that no later write had heard of when it "
        "disappeared. A write is not lost if the write that replaced it knew of it or overlapped it in time."
    ),
    "Linearizable": (
        "Every operation appears to take effect at one instant between its request and its response. "
        "This is the C in CAP. The checker judges this run only, not every possible run."
    ),
}

LONGEST_WAIT_MS = 3000
"""A request that has waited this long when the partition heals has failed, even if its client still waits."""


class SideAvailability(NamedTuple):
    """The availability of one side of a partition, from 0 to 1; None if no such request was counted."""

    regions: tuple[str, ...]
    reads: float | None
    writes: float | None


class Snapshot(NamedTuple):
    """The values that each region's replica held at one time."""

    time_us: float
    replicas: dict[str, tuple[str, ...]]


@dataclass(frozen=True)
class Request:
    """One read or write, as its client saw it. `end_ms` is the current time while it is pending."""

    region: str
    kind: str
    value: str | None
    status: Status
    start_ms: float
    end_ms: float

    @property
    def latency_ms(self) -> float:
        """The time until the response or the timeout."""
        return self.end_ms - self.start_ms


class Span(NamedTuple):
    """A part of a region's strip: the status of a request lasts until the region's next request."""

    start_ms: float
    end_ms: float
    status: Status


@dataclass(frozen=True)
class Report:
    """The measurements of one store. A field is None if there is nothing to measure it from."""

    availability: float | None
    mean_ms: float | None
    p50_ms: float | None
    p99_ms: float | None
    stale_reads: int
    lost_values: tuple[str, ...] | None
    linearizable: bool | None
    replicas: dict[str, str]
    sides: tuple[SideAvailability, ...] = ()

    @property
    def lost_writes(self) -> int | None:
        """The number of lost writes, or None if the replicas do not show their values."""
        return None if self.lost_values is None else len(self.lost_values)


def is_stale(value: str | None, position: float, writes: Sequence[Operation]) -> bool:
    """Was `value` out of date at this position of the history?

    It was if another write began after its write was acknowledged, and was itself acknowledged by then.
    """
    written = next((_acknowledged(write) for write in writes if write.value == value), -math.inf)
    return any(written < write.invoked and _acknowledged(write) < position for write in writes)


def requests_of(operations: Sequence[Operation], now_ms: float) -> list[Request]:
    """Classify each operation of a history."""
    writes = [op for op in operations if op.f == "write"]
    return [request_of(op, writes, now_ms) for op in operations]


def request_of(op: Operation, writes: Sequence[Operation], now_ms: float) -> Request:
    """Classify one operation, given all writes of its history."""
    value = op.value if op.f == "write" else op.result
    end_ms = now_ms if op.returned_us is None else op.returned_us / 1000
    return Request(
        region_of(op.client), op.f, value, _status(op, writes), (op.invoked_us or 0) / 1000, end_ms
    )


def _status(op: Operation, writes: Sequence[Operation]) -> Status:
    if op.outcome != "ok":
        return "pending" if op.returned_us is None else "unavailable"
    if op.f == "write":
        return "acknowledged"
    return "stale" if is_stale(op.result, op.invoked, writes) else "fresh"


def _acknowledged(write: Operation) -> float:
    """The position of a write's acknowledgement. A write that timed out may still take effect later."""
    return write.returned if write.outcome == "ok" and write.returned is not None else math.inf


def strip(requests: Iterable[Request], region: str, now_ms: float) -> list[Span]:
    """What the clients of a region experienced over time. An acknowledged write counts as fresh."""
    local = [request for request in requests if request.region == region]
    ends = [*(request.start_ms for request in local[1:]), now_ms]
    spans: list[Span] = []

    def extend(start_ms: float, end_ms: float, status: Status) -> None:
        if spans and spans[-1].status == status:
            start_ms = spans.pop().start_ms
        spans.append(Span(start_ms, end_ms, status))

    for request, end_ms in zip(local, ends, strict=False):
        status: Status = "fresh" if request.status == "acknowledged" else request.status
        if status in ("fresh", "stale") and request.latency_ms >= LONGEST_WAIT_MS:
            extend(request.start_ms, request.end_ms, "unavailable")
            extend(request.end_ms, end_ms, status)
        else:
            extend(request.start_ms, end_ms, status)
    return spans


def percentile(values: Sequence[float], percent: float) -> float | None:
    """The nearest-rank percentile."""
    return sorted(values)[math.ceil(len(values) * percent / 100) - 1] if values else None


def linearizable(operations: Sequence[Operation]) -> bool | None:
    """The checker's verdict on the history, or None if its search budget ran out."""
    judgement = check_linearizable(operations, Register())
    return None if judgement.verdict == "unknown" else bool(judgement)


def lost_values(
    operations: Sequence[Operation], snapshots: Sequence[Snapshot], trace: Iterable[Event]
) -> tuple[str, ...]:
    """The values of the lost writes, as ``DEFINITIONS`` defines them."""
    writes = {op.value: op for op in operations if op.f == "write"}
    if len(writes) < 2:
        return ()
    held = [{value for values in each.replicas.values() for value in values} for each in snapshots]
    last_held = {value: index for index, values in enumerate(held) for value in values}
    heard = _heard_of(trace, operations[0].invoked_us or 0)
    effective = [op for op in writes.values() if op.outcome == "ok" or op.value in last_held]
    lost = []
    for write in (op for op in writes.values() if op.outcome == "ok"):
        later = range(last_held.get(write.value, -1) + 1, len(snapshots))
        gone = next((index for index in later if snapshots[index].time_us >= (write.returned_us or 0)), None)
        if gone is None:
            continue
        overlapped = any(_overlap(write, writes[value]) for value in held[gone] if value in writes)
        superseded = any(
            write.invoked < other.invoked
            and (other.invoked_us or 0) <= snapshots[gone].time_us
            and write.value in heard[other.value]
            for other in effective
        )
        if not (overlapped or superseded):
            lost.append(write.value)
    return tuple(lost)


def _overlap(one: Operation, other: Operation) -> bool:
    return one.invoked < _acknowledged(other) and other.invoked < _acknowledged(one)


def _heard_of(trace: Iterable[Event], since_us: int) -> dict[str, frozenset[str]]:
    """For each write, the writes that its region had heard of when it ended (Lamport's happened-before)."""
    known: dict[str, frozenset[str]] = defaultdict(frozenset)
    heard: dict[str, frozenset[str]] = defaultdict(frozenset)
    carried: dict[tuple[str | None, int], frozenset[str]] = {}
    writing: dict[str, str] = {}

    def in_region(client: str) -> frozenset[str]:
        return known[client] | known[f"n{NAMES.index(region_of(client)) + 1}"]

    for event in trace:
        if event.kind == "send":
            carried[event.node, event.id] = known[event.node]
        elif event.kind == "deliver":
            news = carried.get((event.peer, event.id), frozenset())
            if not news <= known[event.node]:
                known[event.node] |= news
        elif event.kind == "invoke" and event.data[0] == "write" and (event.time_us or 0) >= since_us:
            writing[event.node] = event.data[2]
            known[event.node] |= {event.data[2]}
        elif event.kind in ENDS and event.node in writing:
            heard[writing.pop(event.node)] = in_region(event.node)
    return heard | {value: in_region(client) for client, value in writing.items()}
