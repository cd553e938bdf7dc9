"""Sort events by timestamp, for history files whose lines are not in chronological order."""

from __future__ import annotations

from itertools import pairwise
from math import inf
from typing import Any

from labkit.consistency.formats.recording import HistoryBuilder
from labkit.consistency.models import canonical


def is_in_time_order(recording: HistoryBuilder) -> bool:
    """Whether the timestamps never decrease from line to line. Events without a timestamp are ignored."""
    times = [time for time in recording.times if time is not None]
    return times == sorted(times)


def is_concatenated(recording: HistoryBuilder) -> bool:
    """Whether the file looks like several clients' logs joined together.

    That is the case if every event has a timestamp, the timestamps jump backwards at least once, and no
    process has events on both sides of a jump.
    """
    if None in recording.times or is_in_time_order(recording):
        return False
    earlier: set[Any] = set()
    current: set[Any] = set()
    previous = -inf
    for process, time in zip(processes(recording), recording.times, strict=True):
        assert time is not None
        if time < previous:
            earlier |= current
            current.clear()
        if process in earlier:
            return False
        current.add(process)
        previous = time
    return True


def time_order(recording: HistoryBuilder, *, ties_overlap: bool = False) -> list[int]:
    """Return the indexes of the events, sorted by time. Each process's events stay in file order.

    An event without a timestamp inherits the previous event's timestamp. Among events with equal timestamps,
    invocations come as early as possible, so that the operations count as concurrent.

    With `ties_overlap`, an invocation precedes all responses with the same time, even the previous response
    of its own process. Nothing at all is then assumed about the order of events with equal times.
    """
    starts = {call.start for call in recording.calls}
    latest: dict[Any, tuple[float, int]] = {}
    keys: list[tuple[float, int]] = []
    for index, (process, stated) in enumerate(zip(processes(recording), recording.times, strict=True)):
        is_response = index not in starts
        time = stated if stated is not None else keys[-1][0] if keys else -inf
        before, rank = latest.get(process, (-inf, -1))
        latest[process] = (time, int(is_response)) if time > before else (before, rank + 1)
        keys.append((latest[process][0], is_response) if ties_overlap else latest[process])
    return sorted(range(len(keys)), key=keys.__getitem__)


def has_ties(recording: HistoryBuilder) -> bool:
    """Whether any two events from different processes have the same timestamp."""
    return len(set(zip(processes(recording), recording.times, strict=True))) > len(set(recording.times))


def has_clients_in_blocks(recording: HistoryBuilder) -> bool:
    """Whether each process's events form one contiguous block of the file.

    There must be at least two processes, and at least two operations per process on average.
    """
    owners = processes(recording)
    changes = sum(one != other for one, other in pairwise(owners))
    return 0 < changes == len(set(owners)) - 1 and len(recording.calls) >= 2 * (changes + 1)


def processes(recording: HistoryBuilder) -> list[Any]:
    """Return a list of the process that each event belongs to, in file order."""
    owners: list[Any] = [None] * len(recording.lines)
    for call in recording.calls:
        owners[call.start] = canonical(call.process)
        if call.end is not None:
            owners[call.end] = owners[call.start]
    return owners
