"""Colors, labels and the strips, as SVG. The live view and the static picture use the same drawings.

Colors are CSS variables, which the stylesheets set for the light and the dark theme. Every status also has
a pattern, a symbol or a word, so nothing depends on color alone.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any

from labkit.figures import circle, clean, duration, line, rect, tag

from . import metrics
from .metrics import Request, Span
from .regions import NAMES, components
from .session import Session, Side

WIDTH, STRIPS_HEIGHT = 400, 102
WINDOW_MS = 8000
"""How much of the most recent time the strips show."""

TONES = {
    "fresh": "good",
    "acknowledged": "good",
    "stale": "warn",
    "unavailable": "bad",
    "lost": "bad",
    "pending": "soft",
}


def color(name: str) -> str:
    """A color of the explorer's theme."""
    return f"var(--lk-{name})"


def label(x: float, y: float, text: str, size: float = 13, tone: str = "ink", **look: Any) -> str:
    """A line of text, centered unless `text_anchor` says otherwise."""
    look = {"text_anchor": "middle", **look}
    return tag("text", clean(text), x=float(x), y=float(y), font_size=size, fill=color(tone), **look)


def share_tone(share: float | None) -> str:
    """The color of an availability. Even 100% is not green, because it describes only this run."""
    if share is None:
        return "soft"
    return "bad" if share < 1 else "ink"


def patterns() -> str:
    """The fills of the strips: plain for fresh, striped for stale, cross-hatched for unavailable."""
    strokes = {"fresh": "", "pending": "", "stale": "M3 0V6", "unavailable": "M3 0V6M0 3H6"}
    tile: dict[str, Any] = {"width": 6, "height": 6, "patternUnits": "userSpaceOnUse"}
    tiles = []
    for status, data in strokes.items():
        tone = TONES[status]
        hatch = tag("path", d=data, stroke=color(tone), stroke_width=1.1) if data else ""
        content = rect(0, 0, 6, 6, color(f"{tone}-band")) + hatch
        tiles.append(tag("pattern", content, id=f"cx-fill-{status}", patternTransform="rotate(45)", **tile))
    return tag("defs", tiles)


def fill(status: str) -> str:
    """The fill of a part of a strip."""
    return f"url(#cx-fill-{status})"


class TimeAxis:
    """Maps the most recent `window_ms` of a session to x coordinates, linearly."""

    left, right = 86, WIDTH - 8

    def __init__(self, now_ms: float, window_ms: float) -> None:
        self.first_ms, self.window_ms = max(0.0, now_ms - window_ms), window_ms

    def x(self, time_ms: float) -> float:
        """The position of a time; earlier times are clamped to the left edge."""
        return self.left + max(0.0, time_ms - self.first_ms) / self.window_ms * (self.right - self.left)

    def box(self, start_ms: float, end_ms: float, y: float, height: float, paint: str) -> str:
        """A rectangle from one time to another, to scale."""
        x, width = self.x(start_ms), self.x(end_ms) - self.x(start_ms)
        return tag("rect", x=x, y=y, width=width, height=height, fill=paint) if width > 0 else ""


def draw_strips(session: Session, side: Side, window_ms: float = WINDOW_MS) -> str:
    """One strip per region, with the user's requests marked, below a bar that shows when links were cut."""
    axis, parts = TimeAxis(session.now_ms, window_ms), []
    bottom = 16 + 14 * len(NAMES)
    for second in range(math.ceil(axis.first_ms / 1000), math.floor((axis.first_ms + window_ms) / 1000) + 1):
        x = axis.x(second * 1000)
        parts += [line(x, 15, x, bottom + 1, color("edge")), label(x, bottom + 12, str(second), 11, "soft")]
    parts.append(label(axis.left - 14, bottom + 12, "time (s)", 11, "soft", text_anchor="end"))
    parts += _network_bar(session, axis)
    marked = [each for each in side.user_requests if each and each.start_ms >= axis.first_ms]
    markers: list[str] = []
    for row, region in enumerate(NAMES):
        y = 16 + 14 * row
        spans = _spans(session, side, region)
        boxes = [axis.box(span.start_ms, span.end_ms, y, 12, fill(span.status)) for span in spans]
        markers += [_marker(each, axis, y + 6) for each in marked if each.region == region]
        name = label(axis.left - 9, y + 10, region, 11.5, text_anchor="end")
        parts += [name, tag("g", boxes, data_strip=region)]
    return "".join([*parts, *_pauses(session, axis, bottom), *markers])


def _spans(session: Session, side: Side, region: str) -> Iterator[Span]:
    """A region's strip. After a pause, it resumes only with the region's next request."""
    starts, ends = [0, *session.pauses.values()], [*session.pauses, session.now_ms]
    for start_ms, end_ms in zip(starts, ends, strict=True):
        requests = [each for each in side.requests if start_ms <= each.start_ms < end_ms]
        yield from metrics.strip(requests, region, end_ms)


def _pauses(session: Session, axis: TimeAxis, bottom: float) -> Iterator[str]:
    """Mark the times without background reads."""
    for start_ms, end_ms in session.pauses.items():
        yield axis.box(start_ms, end_ms, 16, bottom - 18, color("soft-band"))
        left, right = axis.x(start_ms), axis.x(end_ms)
        if right - left > 34:
            yield label((left + right) / 2, 49, "nobody", 10) + label((left + right) / 2, 62, "read", 10)


def _network_bar(session: Session, axis: TimeAxis) -> Iterator[str]:
    periods: list[tuple[float, str]] = []
    for time_ms, cuts in session.network_changes:
        state = "partition" if len(components(cuts)) > 1 else "links cut" if cuts else ""
        if not periods or periods[-1][1] != state:
            periods.append((time_ms, state))
    for (start_ms, state), (end_ms, _) in zip(periods, [*periods[1:], (session.now_ms, "")], strict=True):
        if state:
            yield axis.box(start_ms, end_ms, 1, 13, color("soft"))
            if axis.x(end_ms) - axis.x(start_ms) > 56:
                yield label((axis.x(start_ms) + axis.x(end_ms)) / 2, 11.5, state, 11, "paper")


def _marker(request: Request, axis: TimeAxis, y: float) -> str:
    """A letter at the start of a request, over a line as long as its latency."""
    x = axis.x(request.start_ms)
    name = f"{request.kind} {request.value or ''}".rstrip()
    hint = f"{name}: {request.status}, {duration(request.latency_ms)}"
    bar = axis.box(request.start_ms, request.end_ms, y + 3.5, 2.5, color("ink"))
    letter = label(x, y + 3.2, request.kind[0].upper(), 9, "paper", font_weight=700)
    return tag("g", [tag("title", clean(hint)), bar, circle(x, y, 6.5, color("ink")), letter])
