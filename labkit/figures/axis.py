"""The time axis of a space-time diagram: linear, or with idle periods compressed.

A run that times out may spend 5 ms on messages and 100 ms waiting. On a linear axis, its events would be
crowded together at the two ends. A diagram with few events therefore clamps the width of each gap between
consecutive events. The caption then says "not to scale", and the tick labels show the true times.
"""

from __future__ import annotations

import math
from bisect import bisect_right
from collections.abc import Callable
from dataclasses import dataclass
from itertools import accumulate, cycle, pairwise
from operator import mul

from labkit.figures.scene import Scene

TO_SCALE_FROM = 120
"""A diagram with at least this many distinct times uses a linear axis."""
TICK_GAP, CANDIDATES_MAX = 52, 500
"""On an uneven axis, the least distance between ticks in pixels, and the most multiples of a step to try."""


@dataclass(frozen=True, slots=True)
class Axis:
    """A piecewise linear mapping from time to horizontal position.

    ``knots`` are (time, fraction of the width) pairs in increasing order. ``is_even`` is True if the gaps
    between events were evened out, so that the axis is not to scale.
    """

    unit: str
    knots: list[tuple[float, float]]
    is_even: bool

    @classmethod
    def of(cls, scene: Scene) -> Axis:
        """Choose an axis for the scene, based on its unit and its number of distinct times."""
        first, last = scene.ends
        if scene.unit == "step":
            return cls("step", [(first - 0.6, 0.0), (last + 0.4, 1.0)], False)
        times = sorted({last, *(moment.at for moment in scene.moments), *(a.sent for a in scene.arrows)})
        if not 2 < len(times) < TO_SCALE_FROM:
            margin = max(last - first, 1.0) * 0.01
            return cls("ms", [(first - margin, 0.0), (last + margin, 1.0)], False)
        return cls("ms", _bounded(times), True)

    def share(self, at: float) -> float:
        """Return the position of time `at` as a fraction of the width: 0 is left and 1 is right."""
        index = min(max(bisect_right(self.knots, (at, 2.0)), 1), len(self.knots) - 1)
        (t1, s1), (t2, s2) = self.knots[index - 1 : index + 1]
        return s1 + (at - t1) / (t2 - t1) * (s2 - s1)

    def ticks(self, width: float) -> list[tuple[float, str]]:
        """Return (time, label) ticks that are far enough apart to read on an axis `width` pixels wide."""
        if not self.is_even:
            return round_ticks(self.knots[0][0], self.knots[-1][0], whole=self.unit == "step")
        return uneven_ticks(self.knots[1][0], self.knots[-2][0], lambda at: self.share(at) * width)

    @property
    def caption(self) -> str:
        """The axis label."""
        if self.unit == "step":
            return "step"
        return "time (ms), not to scale" if self.is_even else "time (ms)"


def _bounded(times: list[float]) -> list[tuple[float, float]]:
    """Return knots for `times`, with each gap's width clamped to between 0.6 and 3 times the median."""
    gaps = [later - earlier for earlier, later in pairwise(times)]
    typical = sorted(gaps)[len(gaps) // 2] or 1.0
    widths = [min(max(gap, 0.6 * typical), 3.0 * typical) for gap in gaps]
    margin = 0.02 * sum(widths)
    places = list(accumulate(widths, initial=margin))
    total = places[-1] + margin
    inner = [(round(at, 3), round(where / total, 4)) for at, where in zip(times, places, strict=True)]
    return [(times[0] - margin, 0.0), *inner, (times[-1] + margin, 1.0)]


def round_ticks(first: float, last: float, *, whole: bool = False) -> list[tuple[float, str]]:
    """Return (value, label) ticks at round numbers from `first` to `last`.

    If `whole` is true, ticks are placed only at integers.
    """
    steps = accumulate(cycle((2, 2.5, 2)), mul, initial=1.0 if whole else 0.001)
    step = next(step for step in steps if (last - first) / step <= (24 if whole else 11))
    places = range(math.ceil(first / step), math.floor(last / step) + 1)
    return [(step * place, number(step * place)) for place in places]


def uneven_ticks(first: float, last: float, pixel: Callable[[float], float]) -> list[tuple[float, str]]:
    """Return (time, label) ticks for an axis that is not to scale: the roundest times that have room.

    Less round times only fill wide gaps. `pixel` maps a time to its position. ``tickTimes`` in js/paint.js
    does the same.

    >>> [label for _, label in uneven_ticks(0, 130, lambda at: 30 * min(at, 10) + at)]
    ['0', '5', '10', '100']
    """
    chosen: dict[float, float] = {}
    for step in (factor * 10.0**power for power in range(6, -2, -1) for factor in (5, 1)):
        if (last - first) / step > CANDIDATES_MAX:
            break
        bounds = sorted([pixel(first), *chosen.values(), pixel(last)])
        gaps = [(left, right) for left, right in pairwise(bounds) if right - left > 4 * TICK_GAP]
        for place in range(math.ceil(first / step), math.floor(last / step) + 1):
            x = pixel(step * place)
            is_needed = any(left <= x <= right for left, right in gaps)
            if is_needed and all(abs(x - other) > TICK_GAP for other in chosen.values()):
                chosen[step * place] = x
    return [(at, number(at)) for at in sorted(chosen)]


def number(value: float) -> str:
    """Format a time in milliseconds, with at most one decimal place below 1000 ms and none otherwise."""
    return f"{value:.1f}".removesuffix(".0") if abs(value) < 1000 else f"{value:.0f}"
