"""The time axis of a space-time diagram: linear, or with idle periods compressed.

A run that times out may spend 5 ms on messages and 100 ms waiting. On a linear axis, its events would be
crowded together at the two ends. A diagram with few events therefore clamps the width of each gap between
consecutive events. The caption then says "not to scale", and the tick labels show the true times.
"""

import math
from bisect import bisect_right
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import accumulate, cycle, pairwise

from labkit.figures.diagrams.scene import Scene

LINEAR_FROM = 120
"""A diagram with at least this many distinct times uses a linear axis."""
TICK_GAP = 52
"""On a nonlinear axis, the least distance between ticks in pixels."""
WIDE_GAP = 4 * TICK_GAP
"""A stretch of more pixels than this without a tick is filled with less round ticks."""
CANDIDATES_MAX = 500
"""On a nonlinear axis, the most multiples of a step to try as ticks."""


@dataclass(frozen=True, slots=True)
class Axis:
    """A piecewise linear mapping from time to horizontal position.

    ``knots`` are (time, fraction of the width) pairs in increasing order. ``is_even`` is True if the events
    were spread out more evenly than their times are, which makes the axis nonlinear.

    >>> axis = Axis("ms", [(0, 0.0), (5, 0.5), (105, 1.0)], is_even=True)
    >>> axis.fraction(5), axis.fraction(55)
    (0.5, 0.75)
    """

    unit: str
    knots: list[tuple[float, float]]
    is_even: bool

    @classmethod
    def of(cls, scene: Scene) -> Axis:
        """Choose an axis for the scene, based on its unit and its number of distinct times."""
        first, last = scene.ends
        if scene.unit == "step":
            left_margin = 0.6
            right_margin = 0.4
            return cls("step", [(first - left_margin, 0.0), (last + right_margin, 1.0)], is_even=False)

        event_times = [moment.at for moment in scene.moments]
        send_times = [arrow.sent for arrow in scene.arrows]
        times = sorted({last, *event_times, *send_times})
        has_gaps_to_balance = len(times) > 2
        if not has_gaps_to_balance or len(times) >= LINEAR_FROM:
            margin = max(last - first, 1.0) * 0.01
            return cls("ms", [(first - margin, 0.0), (last + margin, 1.0)], is_even=False)
        return cls("ms", _clamped_knots(times), is_even=True)

    def fraction(self, at: float) -> float:
        """Return the position of time `at` as a fraction of the width: 0 is left and 1 is right."""
        next_knot = bisect_right(self.knots, (at, math.inf))
        next_knot = min(max(next_knot, 1), len(self.knots) - 1)  # extrapolate beyond either end
        left_time, left_fraction = self.knots[next_knot - 1]
        right_time, right_fraction = self.knots[next_knot]
        return left_fraction + (at - left_time) / (right_time - left_time) * (right_fraction - left_fraction)

    def ticks(self, width: float) -> list[tuple[float, str]]:
        """Return (time, label) ticks that are far enough apart to read on an axis `width` pixels wide."""
        times = [time for time, _ in self.knots]
        if not self.is_even:
            return round_ticks(times[0], times[-1], whole=self.unit == "step")
        # The first and last knots are only margins.
        return uneven_ticks(times[1], times[-2], lambda time: self.fraction(time) * width)

    @property
    def caption(self) -> str:
        """The axis label."""
        if self.unit == "step":
            return "step"
        return "time (ms), not to scale" if self.is_even else "time (ms)"


def _clamped_knots(times: list[float]) -> list[tuple[float, float]]:
    """Return knots for `times`, with each gap's width clamped to between 0.6 and 3 times the median."""
    gaps = [later - earlier for earlier, later in pairwise(times)]
    median = sorted(gaps)[len(gaps) // 2] or 1.0
    widths = [min(max(gap, 0.6 * median), 3.0 * median) for gap in gaps]
    margin = 0.02 * sum(widths)
    offsets = list(accumulate(widths, initial=margin))
    total = offsets[-1] + margin
    inner = [(round(time, 3), round(offset / total, 4)) for time, offset in zip(times, offsets, strict=True)]
    return [(times[0] - margin, 0.0), *inner, (times[-1] + margin, 1.0)]


def round_ticks(first: float, last: float, *, whole: bool = False) -> list[tuple[float, str]]:
    """Return (value, label) ticks at round numbers from `first` to `last`.

    If `whole` is true, ticks are placed only at integers.
    """
    max_intervals = 24 if whole else 11
    step = 1.0 if whole else 0.001
    factors = cycle((2, 2.5, 2))  # the step grows as 1, 2, 5, 10, 20, 50, ...
    while (last - first) / step > max_intervals:
        step *= next(factors)
    return [(value, number(value)) for value in _multiples(step, first, last)]


def uneven_ticks(first: float, last: float, pixel: Callable[[float], float]) -> list[tuple[float, str]]:
    """Return (time, label) ticks for an axis that is not to scale: the roundest times that have room.

    Less round times only fill wide gaps. `pixel` maps a time to its position. ``tickTimes`` in js/paint.js
    does the same.

    >>> [label for _, label in uneven_ticks(0, 130, lambda at: 30 * min(at, 10) + at)]
    ['0', '5', '10', '100']
    """
    tick_pixels: dict[float, float] = {}  # by time
    for step in _round_steps():
        if (last - first) / step > CANDIDATES_MAX:
            break
        bounds = sorted([pixel(first), *tick_pixels.values(), pixel(last)])
        wide_gaps = [(left, right) for left, right in pairwise(bounds) if right - left > WIDE_GAP]
        for time in _multiples(step, first, last):
            x = pixel(time)
            is_needed = any(left <= x <= right for left, right in wide_gaps)
            if is_needed and all(abs(x - other) > TICK_GAP for other in tick_pixels.values()):
                tick_pixels[time] = x
    return [(time, number(time)) for time in sorted(tick_pixels)]


def _round_steps() -> Iterator[float]:
    """Yield 5,000,000, 1,000,000, 500,000 and so on, down to 0.1."""
    for power in range(6, -2, -1):
        yield 5 * 10.0**power
        yield 10.0**power


def _multiples(step: float, first: float, last: float) -> list[float]:
    """Return the multiples of `step` from `first` to `last`, inclusive."""
    return [step * count for count in range(math.ceil(first / step), math.floor(last / step) + 1)]


def number(value: float) -> str:
    """Format a time in milliseconds, with at most one decimal place below 1000 ms and none otherwise."""
    return f"{value:.1f}".removesuffix(".0") if abs(value) < 1000 else f"{value:.0f}"
