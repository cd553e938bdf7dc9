"""The horizontal axis of a history figure, in which each client operation is a bar.

An operation has two *events*, its invocation and its response. A history numbers them in recorded order
(``invoked``, ``returned``), and may also have their times (``invoked_us``, ``returned_us``).

A *position* on the axis is an event's number if events are evenly spaced, and otherwise a time in
milliseconds. So an operation from event 2 at 10 ms to event 5 at 90 ms spans either 2 to 5, or 10 to 90.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from typing import NamedTuple

from labkit.figures.axis import round_ticks, uneven_ticks
from labkit.nodes.history import Operation

EVENLY_SPACED_MAX = 60
"""In a history with at most this many operations, events are evenly spaced."""
AXIS_WIDTH = 660
"""The width in pixels for which the ticks of evenly spaced events are chosen."""


class _AxisEvent(NamedTuple):
    """An event's number in the history, and its time if the history has timestamps."""

    number: int
    time_us: int | None


def _sorted_events(operations: Sequence[Operation]) -> list[_AxisEvent]:
    events = [_AxisEvent(op.invoked, op.invoked_us) for op in operations]
    events += [_AxisEvent(op.returned, op.returned_us) for op in operations if op.returned is not None]
    return sorted(events, key=lambda event: event.number)


class Places:
    """Maps a history's events to horizontal positions.

    Events are evenly spaced in recorded order if the history is short or has no timestamps. Otherwise, they
    are positioned by time.

    With `to_scale`, a history that has timestamps is always positioned by time.
    """

    def __init__(self, operations: Sequence[Operation], *, to_scale: bool = False) -> None:
        self.has_timestamps = all(op.invoked_us is not None for op in operations) and bool(operations)
        self.to_scale = to_scale and self.has_timestamps
        is_short = len(operations) <= EVENLY_SPACED_MAX
        self.is_evenly_spaced = not self.has_timestamps or (is_short and not self.to_scale)
        self._events = _sorted_events(operations)
        self.first, self.last = self._range(operations)

        if not self.has_timestamps:
            self.caption = "event order"
        elif self.is_evenly_spaced:
            self.caption = "time (ms), not to scale"
        else:
            self.caption = "time (ms)"

    def _range(self, operations: Sequence[Operation]) -> tuple[float, float]:
        """Return the first and last position on the axis, including a margin at each end."""
        if self.is_evenly_spaced:
            numbers = [event.number for event in self._events]
            return min(numbers, default=0) - 1.0, max(numbers, default=1) + 1.0

        times_us = [event.time_us for event in self._events if event.time_us is not None]
        if self.to_scale:  # include the times at which clients gave up
            times_us += [op.returned_us for op in operations if op.returned_us is not None]
        first = min(times_us) / 1000
        last = max(times_us) / 1000
        margin = max(last - first, 1) * 0.01
        label_room = 5 * margin if self.to_scale else 0  # for a label beside the last bar
        return first - margin, last + margin + label_room

    def start(self, operation: Operation) -> float:
        """Return the position of the operation's invocation."""
        if self.is_evenly_spaced:
            return float(operation.invoked)
        return (operation.invoked_us or 0) / 1000

    def end(self, operation: Operation) -> float | None:
        """Return the position at which the operation ends, or None if it stays open."""
        # An operation that timed out has no response event, but has the time at which its client gave up.
        ends_at_timestamp = self.to_scale and operation.returned_us is not None
        if operation.returned is None and not ends_at_timestamp:
            return None
        if self.is_evenly_spaced:
            return float(operation.returned or 0)
        return (operation.returned_us or 0) / 1000

    def of_event_number(self, number: float) -> float:
        """Return the position of a fractional event number, interpolating between the adjacent events."""
        if self.is_evenly_spaced:
            return number
        index = bisect_left(self._events, (number, 0))  # the first event at or after `number`
        before = self._events[index - 1]
        after = self._events[min(index, len(self._events) - 1)]
        fraction = (number - before.number) / max(after.number - before.number, 1)
        before_us = before.time_us or 0
        after_us = after.time_us or 0
        return (before_us + fraction * (after_us - before_us)) / 1000

    def of_time(self, time_us: int) -> float:
        """Return the position of a timestamp.

        If events are evenly spaced, the position is just before the next event.
        """
        if not self.is_evenly_spaced:
            return min(max(time_us / 1000, self.first), self.last)
        index = bisect_left(self._events, time_us, key=lambda event: event.time_us or 0)
        if index == len(self._events):
            return self.last
        return self._events[index].number - 0.5

    def window(self, shown: Sequence[Operation], *, whole: bool) -> tuple[float, float]:
        """Return the axis range that covers the `shown` operations, or the full range if `whole` is true."""
        if whole:
            return self.first, self.last
        starts = [self.start(op) for op in shown]
        ends = [self.end(op) or 0 for op in shown]
        return min(starts), max(starts + ends)

    def ticks(self) -> list[tuple[float, str]]:
        """Return the axis ticks as (position, label) pairs."""
        if not self.is_evenly_spaced:
            return round_ticks(self.first, self.last)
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
