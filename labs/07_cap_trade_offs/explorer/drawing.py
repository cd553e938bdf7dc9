"""The maps and the strips, as SVG. The live view and the static picture use the same drawings.

Colors are CSS variables, which the stylesheets set for the light and the dark theme. Every status also has
a pattern, a symbol or a word, so nothing depends on color alone.
"""

from __future__ import annotations

import json
import math
from collections.abc import Iterator
from typing import Any

from labkit.figures.guide import duration
from labkit.figures.svg import circle, line, rect, tag
from labkit.figures.theme import clean, clip

from . import metrics
from .metrics import Request
from .regions import LINKS, NAMES, Link, components, delays_ms
from .session import Session, Side

WIDTH, MAP_HEIGHT, STRIPS_HEIGHT = 400, 314, 148
WINDOW_MS = 8000
"""How much of the most recent time the strips show."""

POSITIONS = {
    "Amsterdam": (200, 76),
    "Virginia": (50, 142),
    "São Paulo": (100, 280),
    "Tokyo": (350, 142),
    "Singapore": (300, 280),
}
LAND = (
    "M8 70 40 52 96 50 122 66 104 88 108 112 84 140 74 172 90 200 62 190 36 158 14 120Z",
    "M84 204 116 204 152 236 140 272 108 308 96 270 78 232Z",
    "M168 96 178 62 214 48 290 50 376 56 390 80 362 112 346 170 322 200 312 246 292 204 272 196 "
    "262 222 246 180 222 150 216 122Z",
    "M166 140 204 134 226 176 240 196 218 238 200 268 186 222 180 192 156 176Z",
    "M334 286 366 268 392 284 384 308 342 306Z",
)
"""Rough outlines of the continents: the map is schematic."""

TONES = {"fresh": "good", "acknowledged": "good", "stale": "warn", "unavailable": "bad", "pending": "soft"}
SYMBOLS = {"fresh": "✓", "acknowledged": "✓", "stale": "⚠", "unavailable": "✕", "pending": "…"}


def color(name: str) -> str:
    """A color of the explorer's theme."""
    return f"var(--lk-{name})"


def label(x: float, y: float, text: str, size: float = 13, tone: str = "ink", **look: Any) -> str:
    """A line of text, centered unless `text_anchor` says otherwise."""
    look = {"text_anchor": "middle", **look}
    return tag("text", clean(text), x=float(x), y=float(y), font_size=size, fill=color(tone), **look)


def outcome_text(session: Session, side: Side) -> tuple[str, str]:
    """The status of the latest request in one store, and a short description of it."""
    if session.last_request is None:
        return "", ""
    region, value = session.last_request
    request = session.outcome(side)
    asked = f"Write {value} in {region}" if value else f"Read in {region}"
    if request is None or request.status == "pending":
        return "pending", f"{asked}: waiting"
    took = duration(request.latency_ms)
    result = {
        "fresh": f"{request.value or 'no value'}, fresh ({took})",
        "stale": f"{request.value or 'no value'}, stale ({took})",
        "acknowledged": f"OK ({took})",
        "unavailable": f"timeout ({took})",
    }[request.status]
    return request.status, f"{asked}: {result}"


def draw_map(session: Session, side: Side, tab_index: int | None = None) -> str:
    """One store on the map, below the outcome of the latest request. With `tab_index`, links are buttons."""
    status, outcome = outcome_text(session, side)
    land = {"fill": color("band"), "stroke": color("band"), "stroke_width": 10, "stroke_linejoin": "round"}
    parts = [tag("path", d=outline, **land) for outline in LAND]
    parts += [_wire(link, link in session.cuts) for link in LINKS]
    parts += [_link(link, link in session.cuts, tab_index) for link in LINKS]
    groups, stale = components(session.cuts), side.stale_replicas
    minority = [region for group in groups if len(group) < 3 for region in group]
    for region, value in side.replicas.items():
        is_asked = session.last_request is not None and session.last_request[0] == region
        parts.append(_replica(region, value, region in stale, region in minority, status * is_asked))
    tone = TONES.get(status, "soft")
    if not status and (lost := side.report.lost_values):
        tone, outcome = "bad", f"Acknowledged, then lost: {', '.join(lost)}"
    banner = rect(1, 1, WIDTH - 2, 32, color(f"{tone}-fill"), rx=6, stroke=color(tone if outcome else "edge"))
    text = f"{SYMBOLS.get(status, '✕')} {clip(outcome, 46)}" if outcome else _summary(side)
    weight = 600 if outcome else None
    parts += [banner, label(WIDTH / 2, 22, text, 14, font_weight=weight, class_="cx-outcome")]
    return "".join(parts)


def _summary(side: Side) -> str:
    values = set(side.replicas.values()) - {"–", "?"}
    if not values:
        return "The replicas do not show their values"
    return f"The replicas agree on {values.pop()}" if len(values) == 1 else "The replicas disagree"


def _wire(link: Link, is_cut: bool) -> str:
    (x1, y1), (x2, y2) = (POSITIONS[end] for end in link)
    if is_cut:
        return line(x1, y1, x2, y2, color("bad"), 1.2, stroke_dasharray="3 5")
    return line(x1, y1, x2, y2, color("wire"), 2)


def _link(link: Link, is_cut: bool, tab_index: int | None) -> str:
    """The label in the middle of a link, and the area that takes clicks."""
    (x1, y1), (x2, y2) = (POSITIONS[end] for end in link)
    x, y, round_trip = (x1 + x2) / 2, (y1 + y2) / 2, f"{2 * delays_ms()[link]:.0f} ms"
    width, tone = (36, "bad") if is_cut else (49, "wire")
    pill = rect(x - width / 2, y - 9, width, 18, color("paper"), rx=9, stroke=color(tone), class_="cx-pill")
    text = (
        label(x, y + 4, "cut", 12, "bad", font_weight=600)
        if is_cut
        else label(x, y + 4, round_trip, 11.5, "soft")
    )
    if tab_index is None:
        return pill + text
    name = f"Cut the link between {link[0]} and {link[1]}"
    hint = tag("title", clean(f"{link[0]} to {link[1]}: {round_trip} round trip. Click to cut or restore."))
    target = line(x1, y1, x2, y2, "transparent", 12, class_="cx-target")
    return tag(
        "g",
        [hint, target, pill, text],
        role="button",
        tabindex=tab_index,
        aria_label=name,
        aria_pressed=str(is_cut).lower(),
        data_command=json.dumps(["toggle", *link]),
    )


def _replica(region: str, value: str, is_stale: bool, is_minority: bool, status: str) -> str:
    x, y = POSITIONS[region]
    parts = []
    if status:
        parts.append(rect(x - 48, y - 29, 96, 58, "none", rx=12, stroke=color(TONES[status]), stroke_width=3))
    fill, edge = ("warn-fill", "warn") if is_stale else ("paper", "ink")
    parts += [
        rect(x - 44, y - 25, 88, 50, color(fill), rx=9, stroke=color(edge), stroke_width=1.3),
        label(x, y - 8, region, 13),
        label(
            x - 20 * is_stale,
            y + 17,
            clip(value, 7),
            21 if len(value) < 3 else 17,
            font_weight=700,
            class_="cx-value",
        ),
    ]
    if is_stale:
        parts.append(label(x + 21, y + 15, "stale", 12, "warn", font_weight=600))
    if is_minority:
        parts.append(rect(x - 30, y - 39, 60, 16, color("bad"), rx=8))
        parts.append(label(x, y - 27, "minority", 12, "paper"))
    return tag("g", parts, data_region=region)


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
    bottom = 20 + 21 * len(NAMES)
    for second in range(math.ceil(axis.first_ms / 1000), math.floor((axis.first_ms + window_ms) / 1000) + 1):
        x = axis.x(second * 1000)
        parts += [line(x, 18, x, bottom + 2, color("edge")), label(x, bottom + 15, str(second), 12, "soft")]
    parts.append(label(axis.left - 14, bottom + 15, "time (s)", 12, "soft", text_anchor="end"))
    parts += _network_bar(session, axis)
    marked = [each for each in side.user_requests if each and each.start_ms >= axis.first_ms]
    for row, region in enumerate(NAMES):
        y = 20 + 21 * row
        spans = metrics.strip(side.requests, region, session.now_ms)
        boxes = [axis.box(span.start_ms, span.end_ms, y, 17, fill(span.status)) for span in spans]
        markers = [_marker(each, axis, y + 8.5) for each in marked if each.region == region]
        name = label(axis.left - 9, y + 13, region, 13, text_anchor="end")
        parts += [name, tag("g", boxes, data_strip=region), *markers]
    return "".join(parts)


def _network_bar(session: Session, axis: TimeAxis) -> Iterator[str]:
    periods: list[tuple[float, str]] = []
    for time_ms, cuts in session.network_changes:
        state = "partition" if len(components(cuts)) > 1 else "links cut" if cuts else ""
        if not periods or periods[-1][1] != state:
            periods.append((time_ms, state))
    for (start_ms, state), (end_ms, _) in zip(periods, [*periods[1:], (session.now_ms, "")], strict=True):
        if state:
            yield axis.box(start_ms, end_ms, 1, 15, color("soft"))
            if axis.x(end_ms) - axis.x(start_ms) > 56:
                yield label((axis.x(start_ms) + axis.x(end_ms)) / 2, 12.5, state, 12, "paper")


def _marker(request: Request, axis: TimeAxis, y: float) -> str:
    """A letter at the start of a request, over a line as long as its latency."""
    x = axis.x(request.start_ms)
    hint = f"{request.kind} {request.value or ''}: {request.status}, {duration(request.latency_ms)}"
    bar = axis.box(request.start_ms, request.end_ms, y + 5.5, 3, color("ink"))
    letter = label(x, y + 1.5, request.kind[0].upper(), 9, "paper", font_weight=700)
    return tag("g", [tag("title", clean(hint)), bar, circle(x, y - 2, 6.5, color("ink")), letter])
