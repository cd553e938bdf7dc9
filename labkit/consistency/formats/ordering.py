"""Sort events by timestamp, for history files whose lines are not in chronological order.

An event is identified by its index in the file. A `recording` holds each event's timestamp in `times`, and
the operations in `calls`. A call's `start` and `end` are the indexes of its two events.
"""

from itertools import groupby
from math import inf
from typing import Any

from labkit.consistency.formats.recording import HistoryBuilder
from labkit.consistency.models import canonical

INVOCATION_RANK = 0
RESPONSE_RANK = 1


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

    in_earlier_logs: set[Any] = set()
    in_current_log: set[Any] = set()
    previous_time = -inf
    for process, time in zip(processes(recording), recording.times, strict=True):
        assert time is not None
        if time < previous_time:
            in_earlier_logs |= in_current_log
            in_current_log.clear()
        if process in in_earlier_logs:
            return False
        in_current_log.add(process)
        previous_time = time
    return True


def time_order(recording: HistoryBuilder, *, ties_overlap: bool = False) -> list[int]:
    """Return the indexes of the events, sorted by time. Each process's events stay in file order.

    An event without a timestamp inherits the previous event's timestamp. Among events with equal timestamps,
    invocations come as early as possible, so that the operations count as concurrent.

    With `ties_overlap`, an invocation precedes all responses with the same time, even the previous response
    of its own process. Nothing at all is then assumed about the order of events with equal times.

    Here, one process runs two reads, and the second starts at the time when the first returns:

    >>> recording = HistoryBuilder("register")
    >>> for kind, time in [("invoke", 1), ("ok", 5), ("invoke", 5), ("ok", 9)]:
    ...     recording.add({"process": 1, "type": kind, "f": "read", "value": 0, "time": time})
    >>> time_order(recording), time_order(recording, ties_overlap=True)
    ([0, 1, 2, 3], [0, 2, 1, 3])
    """
    owners = processes(recording)
    times = _effective_times(owners, recording.times)
    indexes = range(len(times))

    # Among events with equal times, the one with the lower rank comes first.
    invocations = {call.start for call in recording.calls}
    ranks = [INVOCATION_RANK if index in invocations else RESPONSE_RANK for index in indexes]
    if not ties_overlap:
        ranks = _ranks_in_process_order(owners, times, ranks)
    return sorted(indexes, key=lambda index: (times[index], ranks[index]))


def _effective_times(owners: list[Any], timestamps: list[float | None]) -> list[float]:
    """Fill in missing timestamps, and adjust the others so that no process's time goes backwards."""
    times = []
    previous_time = -inf
    latest_by_process: dict[Any, float] = {}
    for process, timestamp in zip(owners, timestamps, strict=True):
        stated_time = previous_time if timestamp is None else timestamp
        time = max(latest_by_process.get(process, -inf), stated_time)
        times.append(time)
        latest_by_process[process] = time
        previous_time = time
    return times


def _ranks_in_process_order(owners: list[Any], times: list[float], ranks: list[int]) -> list[int]:
    """Return `ranks`, except that an event that ties with its process's previous one ranks just after it."""
    adjusted = []
    previous_by_process: dict[Any, tuple[float, int]] = {}
    for process, time, rank in zip(owners, times, ranks, strict=True):
        previous_time, previous_rank = previous_by_process.get(process, (-inf, -1))
        new_rank = rank if time > previous_time else previous_rank + 1
        adjusted.append(new_rank)
        previous_by_process[process] = (time, new_rank)
    return adjusted


def has_ties(recording: HistoryBuilder) -> bool:
    """Whether any two events from different processes have the same timestamp."""
    process_times = set(zip(processes(recording), recording.times, strict=True))
    return len(process_times) > len(set(recording.times))


def has_clients_in_blocks(recording: HistoryBuilder) -> bool:
    """Whether each process's events form one contiguous block, which suggests concatenated logs.

    There must be at least two processes, and at least two operations per process on average.
    """
    owners = processes(recording)
    process_count = len(set(owners))
    block_count = sum(1 for _ in groupby(owners))
    return process_count >= 2 and block_count == process_count and len(recording.calls) >= 2 * process_count


def processes(recording: HistoryBuilder) -> list[Any]:
    """Return a list of the process that each event belongs to, in file order."""
    owners: list[Any] = [None] * len(recording.lines)
    for call in recording.calls:
        owners[call.start] = canonical(call.process)
        if call.end is not None:
            owners[call.end] = owners[call.start]
    return owners
