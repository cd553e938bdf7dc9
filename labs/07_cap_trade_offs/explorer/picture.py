"""A session as a static picture and as text: for saved notebooks, exports and the README."""

from __future__ import annotations

import re
from pathlib import Path

from labkit.figures import Figure, clean, clip, picture, rect, stylesheet, tag

from . import arrows, captions, drawing
from .availability import DEFINITION
from .captions import AVAILABILITY_HEADING, figures_of, share_text
from .drawing import STRIPS_HEIGHT, WIDTH, color, label
from .geometry import MAP_HEIGHT
from .maps import draw_map
from .replay import Replay
from .session import Session, Side
from .tour import narrate

STYLESHEET = Path(__file__).with_name("explorer.css")
MARGIN, ROW_HEIGHT = 20, 17
LEGEND = ("fresh", "stale", "unavailable")
MARKER_LEGEND = "R, W: a read or write, with its latency as a line"


class Picture(Figure):
    """Both stores as they are now, on a white card that is legible on light and dark pages."""

    def __init__(self, session: Session, title: str) -> None:
        self._text = _text(session, title)
        self._alt = " ".join([title, session.describe_network(), narrate(session) if session.now_ms else ""])
        self._svg = _svg(session, title, self._alt)

    def svg(self) -> str:
        return self._svg

    def text(self) -> str:
        return self._text

    def alt(self) -> str:
        return self._alt


def _text(session: Session, title: str) -> str:
    lines = [title, session.describe_network()]
    for side in session.sides:
        figures = ", ".join(f"{name} {value}" for name, value in figures_of(side.report).items())
        _, outcome, cause = captions.caption(session, side)
        details = [
            outcome,
            cause,
            *captions.routes(side.scene),
            ", ".join(f"{region} {value}" for region, value in side.replicas.items()),
            *(f"{name}: {verdict.text}" for name, verdict in captions.verdicts(side).items()),
            f"{AVAILABILITY_HEADING}:" if side.report.sides else "",
            *(
                f"  {', '.join(regions)}: reads {share_text(reads)}, writes {share_text(writes)}"
                for regions, reads, writes in side.report.sides
            ),
            figures,
        ]
        lines += [f"{side.name}: {side.description}", *(f"  {detail}" for detail in details if detail)]
    return "\n".join(lines)


def _svg(session: Session, title: str, about: str) -> str:
    width, verdicts_top = 2 * WIDTH + 3 * MARGIN, 30 + MAP_HEIGHT + 32
    strips_top = verdicts_top + 70 + ROW_HEIGHT * len(session.sides[0].report.sides)
    figures_top = strips_top + STRIPS_HEIGHT + 20
    window_ms = max(1000, min(session.now_ms, drawing.WINDOW_MS))
    parts = [
        drawing.patterns(),
        label(width / 2, 32, title, 17, font_weight=700),
        label(width / 2, 54, clip(session.describe_network(), 110), 13, "soft"),
    ]
    for column, side in enumerate(session.sides):
        heading = tag("tspan", _escaped(side.name), font_weight=700, font_size=17)
        heading += tag("tspan", _escaped(side.description), dx=10, fill=color("soft"))
        content = [
            tag("text", heading, x=2, y=18, font_size=13, fill=color("ink")),
            tag("g", draw_map(session, side, Replay()), transform="translate(0 30)"),
            tag("g", _verdicts(side), transform=f"translate(0 {verdicts_top})"),
            tag("g", _availability(side), transform=f"translate(0 {verdicts_top + 58})"),
            tag("g", drawing.draw_strips(session, side, window_ms), transform=f"translate(0 {strips_top})"),
        ]
        for index, (name, value) in enumerate(figures_of(side.report).items()):
            x = (index + 0.5) * WIDTH / 4
            content.append(label(x, figures_top, value, 16, font_weight=700))
            content.append(label(x, figures_top + 16, name, 11, "soft"))
        parts.append(tag("g", content, transform=f"translate({MARGIN + column * (WIDTH + MARGIN)} 70)"))
    for x, kind in zip((240, 340, 420, 550), arrows.TONES, strict=True):
        entry = arrows.sample(kind) + label(29, 11, kind, 12, "soft", text_anchor="start")
        parts.append(tag("g", entry, transform=f"translate({x} {70 + verdicts_top - 23})"))
    y = 70 + figures_top + 44
    for x, status in zip((100, 175, 250), LEGEND, strict=True):
        parts.append(rect(x, y - 11, 22, 14, drawing.fill(status)))
        parts.append(label(x + 27, y, status, 12, "soft", text_anchor="start"))
    parts.append(label(370, y, MARKER_LEGEND, 12, "soft", text_anchor="start"))
    parts.append(label(width / 2, y + 21, f"{DEFINITION} Background reads count too.", 11, "soft"))
    return _in_light_colors(picture(parts, width, y + 34, title, about))


def _verdicts(side: Side) -> list[str]:
    parts = []
    for index, (name, verdict) in enumerate(captions.verdicts(side).items()):
        x, tone = (index + 0.5) * WIDTH / 2, "bad" if verdict.is_refuted else "soft"
        parts += [
            rect(x - 98, 0, 196, 40, color(f"{tone}-fill"), rx=6),
            label(x, 15, name, 11.5, "soft"),
            label(x, 32, verdict.text, 13, tone, font_weight=700),
        ]
    return parts


def _availability(side: Side) -> list[str]:
    if not side.report.sides:
        return []
    columns = WIDTH - 105, WIDTH - 35
    parts = [label(2, 0, AVAILABILITY_HEADING, 12, "soft", text_anchor="start")]
    parts += [label(x, 0, name, 12, "soft") for x, name in zip(columns, ("reads", "writes"), strict=True)]
    for row, (regions, *shares) in enumerate(side.report.sides, 1):
        y = row * ROW_HEIGHT
        parts.append(label(2, y, ", ".join(regions), 12, text_anchor="start"))
        for x, share in zip(columns, shares, strict=True):
            parts.append(label(x, y, share_text(share), 12, drawing.share_tone(share), font_weight=700))
    return parts


def _escaped(text: str) -> str:
    return clean(clip(text, 36))


def _in_light_colors(svg: str) -> str:
    """Replace each CSS variable by its first value in the stylesheet: not every SVG viewer knows variables."""
    declared = re.findall(r"--lk-([\w-]+): (#\w+);", stylesheet() + STYLESHEET.read_text(encoding="utf-8"))
    light = dict(reversed(declared))
    return re.sub(r'="var\(--lk-([\w-]+)\)"', lambda found: f'="{light[found[1]]}"', svg)
