"""The horizontal axis of a history figure: maps events and times to positions."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence

from labkit.figures.axis import round_ticks, uneven_ticks
from labkit.nodes.history import Operation

IN_ORDER_MAX = 60
"""In a history with at most this many operations, events are evenly spaced."""
AXIS_WIDTH = 660
"""The width in pixels for which the ticks of evenly spaced events are chosen."""


class Places:
    """Maps a history's events to horizontal positions.

    Events are evenly spaced in recorded order if the history is short or has no timestamps. Otherwise, they
    are positioned by time.

    With `to_scale`, a history that has timestamps is always positioned by time.
    """

    def __init__(self, operations: Sequence[Operation], *, to_scale: bool = False) -> None:
        self.timed = all(op.invoked_us is not None for op in operations) and bool(operations)
        self.to_scale = to_scale and self.timed
        self.in_order = (len(operations) <= IN_ORDER_MAX and not self.to_scale) or not self.timed
        self._events = sorted(
            [(op.invoked, op.invoked_us) for op in operations]
            + [(op.returned, op.returned_us) for op in operations if op.returned is not None],
            key=lambda event: event[0],
        )
        self.first, self.last = self._range(operations)
        if not self.timed:
            self.caption = "event order"
        else:
            self.caption = "time (ms), not to scale" if self.in_order else "time (ms)"

    def _range(self, operations: Sequence[Operation]) -> tuple[float, float]:
        """Return the first and last position on the axis, including a margin at each end."""
        if self.in_order:
            places = [place for place, _ in self._events]
            return min(places, default=0) - 1.0, max(places, default=1) + 1.0
        times_us = [at for _, at in self._events if at is not None]
        if self.to_scale:
            times_us += [op.returned_us for op in operations if op.returned_us is not None]
        first, last = min(times_us) / 1000, max(times_us) / 1000
        margin = max(last - first, 1) * 0.01
        label_room = 5 * margin if self.to_scale else 0  # for a label beside the last bar
        return first - margin, last + margin + label_room

    def start(self, operation: Operation) -> float:
        return float(operation.invoked if self.in_order else (operation.invoked_us or 0) / 1000)

    def end(self, operation: Operation) -> float | None:
        has_given_up = self.to_scale and operation.returned_us is not None
        if operation.returned is None and not has_given_up:
            return None
        return float((operation.returned or 0) if self.in_order else (operation.returned_us or 0) / 1000)

    def of_moment(self, moment: float) -> float:
        """Return the position of a fractional event index, interpolating between the adjacent events."""
        if self.in_order:
            return moment
        after = bisect_left(self._events, (moment, 0))
        (n1, t1), (n2, t2) = self._events[after - 1], self._events[min(after, len(self._events) - 1)]
        return ((t1 or 0) + (moment - n1) / max(n2 - n1, 1) * ((t2 or 0) - (t1 or 0))) / 1000

    def of_time(self, time_us: int) -> float:
        """Return the position of a timestamp.

        If events are evenly spaced, the position is just before the next event.
        """
        if not self.in_order:
            return min(max(time_us / 1000, self.first), self.last)
        times = [at or 0 for _, at in self._events]
        index = bisect_left(times, time_us)
        return self._events[index][0] - 0.5 if index < len(times) else self.last

    def window(self, shown: Sequence[Operation], *, whole: bool) -> tuple[float, float]:
        """Return the axis range that covers the `shown` operations, or the full range if `whole` is true."""
        if whole:
            return self.first, self.last
        ends = [self.start(op) for op in shown] + [self.end(op) or 0 for op in shown]
        return min(map(self.start, shown)), max(ends)

    def ticks(self) -> list[tuple[float, str]]:
        """Return the axis ticks as (position, label) pairs."""
        if not self.in_order:
            return round_ticks(self.first, self.last)
        if not self.timed:
            return []
        times = sorted((at or 0) / 1000 for _, at in self._events)

        def place(at: float) -> float:
            """Return the position of the first event at time `at`, or interpolate between its neighbours."""
            index = min(bisect_left(times, at), len(times) - 1)
            after = self._events[index][0]
            if index == 0 or times[index] <= at:
                return after
            share = (times[index] - at) / (times[index] - times[index - 1])
            return after - share * (after - self._events[index - 1][0])

        scale = AXIS_WIDTH / (self.last - self.first)
        ticks = uneven_ticks(times[0], times[-1], lambda at: scale * place(at))
        return [(round(place(at), 2), label) for at, label in ticks]
