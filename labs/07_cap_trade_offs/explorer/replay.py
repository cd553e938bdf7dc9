"""Slow motion for the maps. The markup is the final picture, and explorer.css animates the way there."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import pairwise

from labkit.figures import tag

from .geometry import Point
from .scene import Scene

SLOWDOWN = 14
LONGEST_PAUSE_MS = 450
LONGEST_REPLAY_MS = 4000
LEAD_IN_MS = 200


class Replay:
    """One clock for these scenes, which keeps events in order and shortens waits. Without scenes, nothing moves."""

    def __init__(self, scenes: Iterable[Scene] = ()) -> None:
        times = sorted({time_ms for scene in scenes for time_ms in _times(scene)})
        shown = dict.fromkeys(times, 0.0)
        for earlier, later in pairwise(times):
            shown[later] = shown[earlier] + min(SLOWDOWN * (later - earlier), LONGEST_PAUSE_MS)
        scale = LONGEST_REPLAY_MS / max([LONGEST_REPLAY_MS, *shown.values()])
        self._shown_ms = {time_ms: LEAD_IN_MS + round(scale * at) for time_ms, at in shown.items()}
        self._shown_ms[0] = 0
        self.has_motion = len(times) > 1
        self.end_ms = max(self._shown_ms.values())

    def after(self, time_ms: float, markup: str) -> str:
        """A part of the final picture that appears at this time."""
        if not (self.has_motion and time_ms):
            return markup
        return tag("g", markup, class_="cx-after", style=self._timing(0, time_ms))

    def during(self, start_ms: float, end_ms: float, markup: str) -> str:
        """Something that is visible only between these times."""
        if not (self.has_motion and start_ms < end_ms):
            return ""
        return tag(
            "g",
            markup,
            class_="cx-during",
            opacity=0,
            aria_hidden="true",
            style=self._timing(start_ms, end_ms),
        )

    def growing(self, start_ms: float, end_ms: float, markup: str) -> str:
        """A line with a ``pathLength`` of 1 that is drawn between these times."""
        if not self.has_motion:
            return markup
        return tag("g", markup, class_="cx-growing", style=self._timing(start_ms, end_ms))

    def moving(self, start_ms: float, end_ms: float, markup: str, start: Point, end: Point) -> str:
        """Something that is drawn at `start`, and is visible only while it moves to `end`."""
        if not self.has_motion:
            return ""
        style = f"{self._timing(start_ms, end_ms)};--by:{end.x - start.x:.0f}px,{end.y - start.y:.0f}px"
        return tag("g", markup, class_="cx-moving", opacity=0, style=style)

    def _timing(self, start_ms: float, end_ms: float) -> str:
        start, end = self._shown_ms[start_ms], self._shown_ms[end_ms]
        return f"--at:{start}ms;--for:{end - start}ms"


def _times(scene: Scene) -> list[float]:
    times = [0, scene.end_ms, *scene.changed_ms.values()]
    for hop in scene.hops:
        times += [hop.start_ms, hop.end_ms]
    for phase in scene.phases:
        times += [phase.start_ms, *phase.replies.values()]
    return times
