"""The numbers behind the charts of a run: its measured interval, its throughput and its latencies.

`source` is a run or a history. Times are in milliseconds on the history's clock.
"""

import math
from collections import Counter
from collections.abc import Iterable
from typing import Any, NamedTuple

from labkit.figures.diagrams.fault_intervals import history_in
from labkit.nodes.history import Operation

LATENCY_MIN_MS = 0.001
"""The least latency to draw, because a log scale cannot show 0."""


class Interval(NamedTuple):
    """The time after `start_ms`, up to and including `end_ms`."""

    start_ms: float
    end_ms: float

    def successes(self, operations: Iterable[Operation]) -> list[Operation]:
        """Return the operations that succeeded in this interval."""
        return [
            op for op in operations if op.outcome == "ok" and self.start_ms < returned_ms(op) <= self.end_ms
        ]

    def rates(self, times_ms: Iterable[float], bin_ms: float) -> list[dict[str, Any]]:
        """Return how many of the times fall in each whole bin, per second, including the empty bins.

        A last, partial bin is left out, because its rate would be noise. A short interval is a single bin.
        """
        bin_ms = min(checked_bin(bin_ms), self.end_ms - self.start_ms)
        counts = Counter(math.ceil(round((at - self.start_ms) / bin_ms, 9)) - 1 for at in times_ms)
        return [
            {
                "time_ms": self.start_ms + index * bin_ms,
                "end_ms": self.start_ms + (index + 1) * bin_ms,
                "per_second": counts[index] * 1000 / bin_ms,
            }
            for index in range(math.floor(round((self.end_ms - self.start_ms) / bin_ms, 9)))
        ]


def measured_interval(source: Any, start_ms: float = 0, end_ms: float | None = None) -> Interval:
    """Return the part of the given interval in which `source` was under load. It may be empty."""
    if not 0 <= start_ms < (math.inf if end_ms is None else end_ms):
        raise ValueError(f"start_ms must be zero or more, and less than end_ms, not {start_ms} and {end_ms}")
    return Interval(float(start_ms), float(min(_load_end_ms(source), end_ms or math.inf)))


def _load_end_ms(source: Any) -> float:
    """Return when the last request ended if the workload is finished, and otherwise when the run ended."""
    requests = requests_of(source)
    times_us = [op.returned_us or op.requested_us for op in requests]
    workload = getattr(getattr(source, "system", None), "workload", ())
    has_requested_all = len(requests) >= getattr(source, "offered", 0) + sum(
        len(calls) for _, calls in workload
    )
    if not (requests and has_requested_all and all(map(has_ended, requests))):
        times_us.append(getattr(source, "now_us", None))
        times_us += [event.time_us for event in getattr(source, "trace", ())]
    return max(filter(None, times_us), default=0) / 1000


def requests_of(source: Any) -> list[Operation]:
    """Return the operations, and the requests that were still waiting for their clients at the end."""
    history = history_in(source)
    if history is None:
        raise TypeError(f"{type(source).__name__} has no history. Pass a run, a cluster or a History.")
    return [*history.operations, *history.waiting]


def has_ended(op: Operation) -> bool:
    """Whether the operation succeeded or failed, or its client gave up."""
    return op.returned_us is not None or op.returned is not None


def requested_ms(op: Operation) -> float:
    return (op.requested_us or 0) / 1000


def returned_ms(op: Operation) -> float:
    return (op.returned_us or 0) / 1000


def waited_ms(op: Operation, until_ms: float = math.inf) -> float:
    """Return the time from the request to its end, or to `until_ms` if it had not ended by then."""
    end_ms = min(returned_ms(op), until_ms) if has_ended(op) else until_ms
    return round(end_ms - requested_ms(op), 3)


def checked_bin(bin_ms: float) -> float:
    """Return `bin_ms` as a float. Raise ValueError unless it is positive and finite."""
    if not 0 < bin_ms < math.inf:
        raise ValueError(f"bin_ms must be positive and finite, not {bin_ms}")
    return float(bin_ms)
