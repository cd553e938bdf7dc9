"""Static SVG rendering of a client history, with one bar per operation."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from typing import Any

from labkit.figures.svg import circle, heading, line, picture, rect, tag, text_at
from labkit.figures.theme import BAND, DIM, FAINT, INK, NODE_COLOURS, VIOLATION, clean, clip, stacked
from labkit.nodes.formatting import cut
from labkit.nodes.history import Operation

WIDTH, LEFT, ROW, BAR = 760, 76.0, 40, 24
BESIDE_MAX = 5
"""The maximum length of a label that is drawn beside a narrow bar. js/history.js has the same limit."""
STRIPES = "", "2 3", "6 3", "6 3 2 3", "1 5", "12 4", "2 2 6 2", "4 4"
"""A dash pattern per operation type, so that the types can be distinguished without colour."""


class Bars:
    """Renders a ``HistoryFigure`` as SVG, drawing only the operations in `shown`."""

    def __init__(self, figure: Any, shown: Sequence[Operation]) -> None:
        self.figure, self.shown = figure, shown
        is_whole = len(shown) == len(figure.operations)
        self.first, self.last = figure.places.window(shown, whole=is_whole)
        bands = [(*figure.band(fault), clip(fault.text, 60)) for fault in figure.faults]
        self.bands = [band for band in bands if band[0] <= self.last and band[1] >= self.first]
        labels = [(min(self._x(at), WIDTH - 8 - 6.5 * len(text)), text) for at, _, text in self.bands]
        self.labels = list(zip(labels, stacked(labels), strict=True))
        self.top = 52 + 12 * len({row for _, row in self.labels})
        self.bottom = self.top + ROW * len(figure.rows) + 10.0

    def svg(self) -> str:
        figure, height = self.figure, int(self.bottom) + 34
        parts = [
            heading(figure.title, WIDTH),
            *map(self._band, self.bands),
            *(text_at(x + 3, 50 + 12 * row, text) for (x, text), row in self.labels),
            *self._axis(),
            *(text_at(8, self._y(row) + 17, cut(row, 9)) for row in figure.rows),
            *map(self._bar, self.shown),
            *map(self._legend, figure.kinds[:6], itertools.count()),
        ]
        return picture(parts, WIDTH, height, figure.title, figure.summary())

    def _x(self, place: float) -> float:
        share = (place - self.first) / max(self.last - self.first, 1e-9)
        return min(max(LEFT + share * (WIDTH - LEFT - 20), LEFT), WIDTH - 10.0)

    def _y(self, row: str) -> float:
        return float(self.top + ROW * self.figure.rows.index(row))

    def _band(self, band: tuple[float, float, str]) -> str:
        start, end = map(self._x, band[:2])
        return rect(start, 40, end - start, self.bottom - 48, BAND, fill_opacity=0.75)

    def _axis(self) -> list[str]:
        drawn = [text_at(WIDTH - 8, self.bottom + 28, self.figure.places.caption, "end")]
        previous = -60.0
        for at, label in self.figure.places.ticks():
            x = self._x(at)
            if not self.first <= at <= self.last or x - previous < 52:
                continue
            previous = x
            drawn.append(line(x, self.top - 4, x, self.bottom, FAINT, stroke_opacity=0.3))
            drawn.append(text_at(x, self.bottom + 14, label, "middle"))
        return drawn

    def _legend(self, kind: str, number: int) -> str:
        x, y = 8.0 + 90 * number, self.bottom + 18
        box = rect(x, y, 15, 11, NODE_COLOURS[number % len(NODE_COLOURS)], fill_opacity=0.28)
        return box + _stripe(number, x, y + 11, 15) + text_at(x + 20, y + 10, clip(kind, 10))

    def _bar(self, op: Operation) -> str:
        start, end = map(self._x, self.figure.ends(op))
        y, role, width = (self._y(self.figure.row_name(op)), self.figure.role(op), max(3.0, end - start))
        kind = self.figure.kinds.index(op.f)
        tint = NODE_COLOURS[kind % len(NODE_COLOURS)]
        note = self.figure.notes.get(op.id, "")
        is_marked = bool(role or note)
        rim = {"stroke": VIOLATION if is_marked else INK, "stroke_width": 2.6 if is_marked else 1}
        label = self._label(op, start, width, y + 16)
        above = [note or ("" if label else self.figure.caption(op)), "cannot be ordered" * (role == "stuck")]
        parts = [
            tag("title", clean(op)),
            _outline(start, y, width, op.outcome, fill=tint, fill_opacity=0.28, **rim),
            _stripe(kind, start, y + BAR, width),
            self._point(op, y, width),
            label,
            _above(": ".join(clip(part, 44) for part in above if part), start, end, y - 4),
        ]
        return tag("g", parts, opacity=DIM if self.figure.core and not is_marked else None)

    def _label(self, op: Operation, start: float, width: float, y: float) -> str:
        """Draw the label inside the bar.

        If the axis is to scale, a short label may be drawn beside a narrow bar instead.
        """
        label, gist, room = self.figure.label(op), self.figure.gist(op), int((width - 4) / 6.4)
        if self.figure.places.to_scale and room < len(gist) <= BESIDE_MAX:
            row, x = self.figure.row_name(op), start + width + 4
            starts = (self._x(self.figure.ends(o)[0]) for o in self.shown if self.figure.row_name(o) == row)
            return "" if any(start < other < x + 7 * len(gist) for other in starts) else text_at(x, y, gist)
        return next((text_at(start + 4, y, text) for text in (label, gist) if len(text) <= room), "")

    def _point(self, op: Operation, y: float, width: float) -> str:
        if (point := self.figure.points.get(op.id)) is None:
            return ""
        x, bottom = self._x(point[1]), y + BAR
        number = text_at(x, y - 4, point[0], "middle") if width > 11 * len(str(point[0])) else ""
        return line(x, y - 3, x, bottom, FAINT) + circle(x, bottom, 3) + number


def _above(text: str, start: float, end: float, y: float) -> str:
    """Write `text`, if any, above a marked bar. Near the right edge, it is right-aligned."""
    x, anchor = (end, "end") if start + 7 * len(text) > WIDTH else (start + 4, "")
    return text_at(x, y, text, anchor, fill=VIOLATION) if text else ""


def _stripe(kind: int, x: float, bottom: float, width: float) -> str:
    """Draw the operation type's dash pattern along the bottom of a bar."""
    tint, dashes = NODE_COLOURS[kind % len(NODE_COLOURS)], STRIPES[kind % len(STRIPES)]
    return line(x, bottom - 2.5, x + width, bottom - 2.5, tint, 3, stroke_dasharray=dashes)


def _outline(x: float, y: float, width: float, outcome: str, **look: Any) -> str:
    """Draw a bar's outline: solid for success, dashed for failure, open-ended for an unknown outcome."""
    if outcome == "info":
        return tag("path", d=f"M{x + width:.1f} {y:.1f}H{x:.1f}v{BAR}H{x + width:.1f}", **look)
    dashes = "3 3" if outcome == "fail" else ""
    return tag("rect", x=x, y=y, width=width, height=BAR, stroke_dasharray=dashes, **look)
