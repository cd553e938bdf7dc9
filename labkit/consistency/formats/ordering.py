"""Order the events of a file by their times, for files whose lines are in another order."""

from __future__ import annotations

from itertools import pairwise
from math import inf
from typing import Any

from labkit.consistency.formats.recording import HistoryBuilder
from labkit.consistency.models import canonical


def is_in_time_order(recording: HistoryBuilder) -> bool:
    """Whether the timestamps never decrease from line to line. Events without one are ignored."""
    times = [time for time in recording.times if time is not None]
    return times == sorted(times)


def is_concatenated(recording: HistoryBuilder) -> bool:
    """Whether the file looks like several clients' logs joined together.

    That is the case if every event has a time, and time jumps backwards, but no process spans such a jump.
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

    An event without a time gets the time of the event before it. Among events with equal times, invocations
    come as early as possible, so that the operations count as concurrent.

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
    """Whether events of different processes have the same time."""
    return len(set(zip(processes(recording), recording.times, strict=True))) > len(set(recording.times))


def has_clients_in_blocks(recording: HistoryBuilder) -> bool:
    """Whether the file lists several processes one after another, averaging two or more operations each."""
    owners = processes(recording)
    changes = sum(one != other for one, other in pairwise(owners))
    return 0 < changes == len(set(owners)) - 1 and len(recording.calls) >= 2 * (changes + 1)


def processes(recording: HistoryBuilder) -> list[Any]:
    """The process of each event."""
    owners: list[Any] = [None] * len(recording.lines)
    for call in recording.calls:
        owners[call.start] = canonical(call.process)
        if call.end is not None:
            owners[call.end] = owners[call.start]
    return owners
