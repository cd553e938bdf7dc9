"""The horizontal axis of a history figure, in which each client operation is a bar.

An operation has two *events*, its invocation and its response. A history numbers them in recorded order
(``invoked``, ``returned``), and may also have their times (``invoked_us``, ``returned_us``).

A *position* on the axis is an event's number if events are evenly spaced, and otherwise a time in
milliseconds. So an operation from event 2 at 10 ms to event 5 at 90 ms spans either 2 to 5, or 10 to 90.
"""

from abc import ABC, abstractmethod
from bisect import bisect_left
from collections.abc import Sequence
from typing import NamedTuple

from labkit.figures.diagrams.axis import round_ticks, uneven_ticks
from labkit.nodes.history import Operation

EVENLY_SPACED_MAX = 60
"""In a history with at most this many operations, events are evenly spaced."""
AXIS_WIDTH = 660
"""The width in pixels for which the ticks of evenly spaced events are chosen."""


class _AxisEvent(NamedTuple):
    """An event's number in the history, and its time if the history has timestamps."""

    number: int
    time_us: int | None


def axis_for(
    operations: Sequence[Operation], *, to_scale: bool = False, end_us: int | None = None
) -> HistoryAxis:
    """Choose an axis. A history is drawn by time if it has timestamps, and is long or wanted `to_scale`."""
    has_timestamps = bool(operations) and all(op.invoked_us is not None for op in operations)
    if has_timestamps and (to_scale or len(operations) > EVENLY_SPACED_MAX):
        return _TimestampAxis(operations, end_us, to_scale=to_scale)
    return _EventOrderAxis(operations, has_timestamps=has_timestamps)


class HistoryAxis(ABC):
    """Maps a history's events to horizontal positions between `first` and `last`, which include a margin."""

    first: float
    last: float
    caption: str
    is_evenly_spaced: bool
    to_scale = False
    """Whether bars show true durations, so that an operation that timed out ends where its client gave up."""

    @abstractmethod
    def start(self, operation: Operation) -> float:
        """Return the position of the operation's invocation."""

    @abstractmethod
    def end(self, operation: Operation) -> float | None:
        """Return the position at which the operation ends, or None if it stays open."""

    @abstractmethod
    def of_event_number(self, number: float) -> float:
        """Return the position of a fractional event number, which must lie after the first event."""

    @abstractmethod
    def of_time(self, time_us: int) -> float:
        """Return the position of a timestamp."""

    @abstractmethod
    def ticks(self) -> list[tuple[float, str]]:
        """Return the axis ticks as (position, label) pairs."""

    def window(self, shown: Sequence[Operation], *, whole: bool) -> tuple[float, float]:
        """Return the axis range that covers the `shown` operations, or the full range if `whole` is true."""
        if whole:
            return self.first, self.last
        starts = [self.start(op) for op in shown]
        ends = [self.end(op) or 0 for op in shown]
        return min(starts), max(starts + ends)


class _EventOrderAxis(HistoryAxis):
    """An axis on which an event's position is its number. Timestamps only label the ticks."""

    is_evenly_spaced = True

    def __init__(self, operations: Sequence[Operation], *, has_timestamps: bool) -> None:
        self._events = _sorted_events(operations)
        self.has_timestamps = has_timestamps
        self.caption = "time (ms), not to scale" if has_timestamps else "event order"
        numbers = [event.number for event in self._events]
        self.first = min(numbers, default=0) - 1.0
        self.last = max(numbers, default=1) + 1.0

    def start(self, operation: Operation) -> float:
        return float(operation.invoked)

    def end(self, operation: Operation) -> float | None:
        return None if operation.returned is None else float(operation.returned)

    def of_event_number(self, number: float) -> float:
        return number

    def of_time(self, time_us: int) -> float:
        index = bisect_left(self._events, time_us, key=lambda event: event.time_us or 0)
        if index == len(self._events):
            return self.last
        return self._events[index].number - 0.5  # just before the next event

    def ticks(self) -> list[tuple[float, str]]:
        if not self.has_timestamps:
            return []
        times = sorted((event.time_us or 0) / 1000 for event in self._events)
        numbers = [event.number for event in self._events]

        def position(time: float) -> float:
            """Return the position of the first event at `time`, or interpolate between its neighbours."""
            index = min(bisect_left(times, time), len(times) - 1)
            if index == 0 or times[index] <= time:
                return numbers[index]
            fraction = (times[index] - time) / (times[index] - times[index - 1])
            return numbers[index] - fraction * (numbers[index] - numbers[index - 1])

        pixels_per_event = AXIS_WIDTH / (self.last - self.first)
        ticks = uneven_ticks(times[0], times[-1], lambda time: pixels_per_event * position(time))
        return [(round(position(time), 2), label) for time, label in ticks]


class _TimestampAxis(HistoryAxis):
    """An axis on which an event's position is its time in milliseconds."""

    is_evenly_spaced = False
    caption = "time (ms)"

    def __init__(self, operations: Sequence[Operation], end_us: int | None, *, to_scale: bool) -> None:
        self._events = _sorted_events(operations)
        self.to_scale = to_scale

        times_us = [event.time_us for event in self._events if event.time_us is not None]
        if to_scale:  # include the times at which clients gave up
            times_us += [op.returned_us for op in operations if op.returned_us is not None]
        if end_us and any(op.returned_us is None for op in operations):  # it waits until the run's end
            times_us.append(end_us)
        first_ms = min(times_us) / 1000
        last_ms = max(times_us) / 1000
        margin = max(last_ms - first_ms, 1) * 0.01
        label_room = 5 * margin if to_scale else 0  # for a label beside the last bar
        self.first = first_ms - margin
        self.last = last_ms + margin + label_room

    def start(self, operation: Operation) -> float:
        return (operation.invoked_us or 0) / 1000

    def end(self, operation: Operation) -> float | None:
        # An operation that timed out has no response event, but has the time at which its client gave up.
        ends_at_timeout = self.to_scale and operation.returned_us is not None
        if operation.returned is None and not ends_at_timeout:
            return None
        return (operation.returned_us or 0) / 1000

    def of_event_number(self, number: float) -> float:
        index = bisect_left(self._events, (number, 0))  # the first event at or after `number`
        before = self._events[index - 1]
        after = self._events[min(index, len(self._events) - 1)]
        fraction = (number - before.number) / max(after.number - before.number, 1)
        before_us = before.time_us or 0
        after_us = after.time_us or 0
        return (before_us + fraction * (after_us - before_us)) / 1000

    def of_time(self, time_us: int) -> float:
        return min(max(time_us / 1000, self.first), self.last)

    def ticks(self) -> list[tuple[float, str]]:
        return round_ticks(self.first, self.last)


def _sorted_events(operations: Sequence[Operation]) -> list[_AxisEvent]:
    events = [_AxisEvent(op.invoked, op.invoked_us) for op in operations]
    events += [_AxisEvent(op.returned, op.returned_us) for op in operations if op.returned is not None]
    return sorted(events, key=lambda event: event.number)
