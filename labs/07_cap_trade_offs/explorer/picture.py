"""A session as a static picture and as text: for saved notebooks, exports and the README."""

from __future__ import annotations

import re
from pathlib import Path

from labkit.figures.display import Figure, stylesheet
from labkit.figures.guide import duration
from labkit.figures.svg import picture, rect, tag
from labkit.figures.theme import clean, clip

from . import drawing
from .drawing import MAP_HEIGHT, STRIPS_HEIGHT, WIDTH, color, label
from .metrics import Report
from .session import Session
from .tour import narrate

STYLESHEET = Path(__file__).with_name("explorer.css")
MARGIN = 20
LEGEND = ("fresh", "stale", "unavailable")
MARKER_LEGEND = "R, W: a read or write; the line below it is its latency"
VERDICTS = {True: "✓ linearizable so far", False: "✕ not linearizable", None: "? linearizability unknown"}


def figures_of(report: Report) -> dict[str, str]:
    """The numbers of a report as they are shown, by label."""
    return {
        "availability": "–" if report.availability is None else f"{report.availability:.0%}",
        "p50 latency": "–" if report.p50_ms is None else duration(report.p50_ms),
        "p99 latency": "–" if report.p99_ms is None else duration(report.p99_ms),
        "stale reads": str(report.stale_reads),
        "lost writes": "?" if report.lost_writes is None else str(report.lost_writes),
    }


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
        details = [
            drawing.outcome_text(session, side)[1],
            ", ".join(f"{region} {value}" for region, value in side.replicas.items()),
            f"{figures}; {VERDICTS[side.report.linearizable][2:]}",
        ]
        lines += [f"{side.name}: {side.description}", *(f"  {detail}" for detail in details if detail)]
    return "\n".join(lines)


def _svg(session: Session, title: str, about: str) -> str:
    width, strips_top = 2 * WIDTH + 3 * MARGIN, 30 + MAP_HEIGHT + 4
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
            tag("g", drawing.draw_map(session, side), transform="translate(0 30)"),
            tag("g", drawing.draw_strips(session, side, window_ms), transform=f"translate(0 {strips_top})"),
        ]
        for index, (name, value) in enumerate(figures_of(side.report).items()):
            x = (index + 0.5) * WIDTH / 5
            content.append(label(x, figures_top, value, 16, font_weight=700))
            content.append(label(x, figures_top + 16, name, 11, "soft"))
        verdict = side.report.linearizable
        tone = "good" if verdict else "bad"
        content.append(label(WIDTH / 2, figures_top + 42, VERDICTS[verdict], 15, tone, font_weight=700))
        parts.append(tag("g", content, transform=f"translate({MARGIN + column * (WIDTH + MARGIN)} 70)"))
    y = 70 + figures_top + 72
    for x, status in zip((130, 205, 280), LEGEND, strict=True):
        parts.append(rect(x, y - 11, 22, 14, drawing.fill(status)))
        parts.append(label(x + 27, y, status, 12, "soft", text_anchor="start"))
    parts.append(label(405, y, MARKER_LEGEND, 12, "soft", text_anchor="start"))
    return _in_light_colors(picture(parts, width, y + 16, title, about))


def _escaped(text: str) -> str:
    return clean(clip(text, 36))


def _in_light_colors(svg: str) -> str:
    """Replace each CSS variable by its first value in the stylesheet: not every SVG viewer knows variables."""
    declared = re.findall(r"--lk-([\w-]+): (#\w+);", stylesheet() + STYLESHEET.read_text(encoding="utf-8"))
    light = dict(reversed(declared))
    return re.sub(r'="var\(--lk-([\w-]+)\)"', lambda found: f'="{light[found[1]]}"', svg)
