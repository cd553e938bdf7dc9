"""Static SVG rendering of a client history, with one bar per operation.

Time runs to the right, and each process has a row. A *band* is the shaded interval of a fault. The figure
(history.py) supplies the labels and the positions on its axis, and this module converts those to pixels.
"""

import itertools
from collections.abc import Sequence
from typing import Any, NamedTuple, Protocol

from labkit.figures.diagrams.axis import TICK_GAP
from labkit.figures.diagrams.places import HistoryAxis
from labkit.figures.svg import circle, heading, line, picture, rect, tag, text_at
from labkit.figures.theme import (
    BAND,
    CHARACTER_WIDTH,
    DIM,
    FAINT,
    INK,
    NODE_COLOURS,
    VIOLATION,
    assign_label_rows,
    clean,
    clip,
)
from labkit.nodes.history import Annotation, Operation
from labkit.support.state.text import cut

WIDTH = 760
LEFT = 76.0
"""The width of the column of row names."""
ROW_HEIGHT = 40
BAR_HEIGHT = 24
BAR_OPACITY = 0.28
LINE_HEIGHT = 12
# Estimates of a character's width in pixels. The one for text outside a bar leaves some clearance.
CHARACTER_INSIDE = 6.4
CHARACTER_OUTSIDE = 7
LEGEND_MAX = 6
"""The number of operation types that fit in the legend."""
BESIDE_MAX = 5
"""The maximum length of a label that is drawn beside a narrow bar. js/history.js has the same limit."""
STRIPES = "", "2 3", "6 3", "6 3 2 3", "1 5", "12 4", "2 2 6 2", "4 4"
"""A dash pattern per operation type, so that the types can be distinguished without colour."""


class _BarSource(Protocol):
    """The part of ``HistoryFigure`` that ``Bars`` uses, declared here to avoid a circular import."""

    title: str
    operations: list[Operation]
    faults: list[Annotation]
    places: HistoryAxis  # the axis
    rows: list[str]  # the rows' names
    kinds: list[str]  # the operation types
    core: set[int]  # the ids of the operations in the violation
    notes: dict[int, str]  # by operation id
    points: dict[int, tuple[int, float]]  # each linearization point's rank and position, by operation id

    def summary(self) -> str: ...
    def row_name(self, operation: Operation) -> str: ...
    def band(self, fault: Annotation) -> tuple[float, float]:
        """Return a fault's start and end on the axis."""

    def ends(self, operation: Operation) -> tuple[float, float]:
        """Return an operation's start and end on the axis."""

    def label(self, operation: Operation) -> str:
        """Return the full label, such as "get x → 1"."""

    def short_label(self, operation: Operation) -> str:
        """Return the short label, such as "1"."""

    def caption(self, operation: Operation) -> str:
        """Return the text to write above a bar in which neither label fits, or ""."""

    def role(self, operation: Operation) -> str:
        """Return "stuck" if the checker could not order it, "core" if it is in the violation, or else ""."""


class _FaultBand(NamedTuple):
    """A fault's interval on the figure's axis, and its label."""

    start: float
    end: float
    text: str


class Bars:
    """Renders a ``HistoryFigure`` as SVG, drawing only the operations in `shown`."""

    def __init__(self, figure: _BarSource, shown: Sequence[Operation]) -> None:
        self.figure = figure
        self.shown = shown
        is_whole = len(shown) == len(figure.operations)
        self.first, self.last = figure.places.window(shown, whole=is_whole)

        bands = [_FaultBand(*figure.band(fault), clip(fault.text, 60)) for fault in figure.faults]
        self.bands = [band for band in bands if band.start <= self.last and band.end >= self.first]
        self._band_label_rows = assign_label_rows(
            (self._band_label_x(band), band.text) for band in self.bands
        )

        # The bars begin below the heading and the bands' labels.
        self.top = 52 + LINE_HEIGHT * len(set(self._band_label_rows))
        self.bottom = self.top + ROW_HEIGHT * len(figure.rows) + 10.0

    def svg(self) -> str:
        figure = self.figure
        parts = [
            heading(figure.title, WIDTH),
            *map(self._band, self.bands),
            *map(self._band_label, self.bands, self._band_label_rows),
            *self._axis(),
            *map(self._row_name, figure.rows),
            *map(self._bar, self.shown),
            *map(self._legend_entry, figure.kinds[:LEGEND_MAX], itertools.count()),
        ]
        height = int(self.bottom) + 34
        return picture(parts, WIDTH, height, figure.title, figure.summary())

    def _x(self, position: float) -> float:
        """Convert a position on the axis to pixels, within the image."""
        fraction = (position - self.first) / max(self.last - self.first, 1e-9)
        x = LEFT + fraction * (WIDTH - LEFT - 20)
        return min(max(x, LEFT), WIDTH - 10.0)

    def _y(self, row: str) -> float:
        return float(self.top + ROW_HEIGHT * self.figure.rows.index(row))

    def _row_name(self, row: str) -> str:
        return text_at(8, self._y(row) + 17, cut(row, 9))

    def _band(self, band: _FaultBand) -> str:
        left = self._x(band.start)
        width = self._x(band.end) - left
        return rect(left, 40, width, self.bottom - 48, BAND, fill_opacity=0.75)

    def _band_label_x(self, band: _FaultBand) -> float:
        rightmost = WIDTH - 8 - CHARACTER_WIDTH * len(band.text)
        return min(self._x(band.start), rightmost)

    def _band_label(self, band: _FaultBand, row: int) -> str:
        return text_at(self._band_label_x(band) + 3, 50 + LINE_HEIGHT * row, band.text)

    def _axis(self) -> list[str]:
        parts = [text_at(WIDTH - 8, self.bottom + 28, self.figure.places.caption, "end")]
        previous_x = float("-inf")
        for position, label in self.figure.places.ticks():
            x = self._x(position)
            is_visible = self.first <= position <= self.last
            if not is_visible or x - previous_x < TICK_GAP:
                continue
            previous_x = x
            parts.append(line(x, self.top - 4, x, self.bottom, FAINT, stroke_opacity=0.3))
            parts.append(text_at(x, self.bottom + 14, label, "middle"))
        return parts

    def _legend_entry(self, kind: str, kind_index: int) -> str:
        x = 8.0 + 90 * kind_index
        y = self.bottom + 18
        width = 15
        height = 11
        box = rect(x, y, width, height, _colour(kind_index), fill_opacity=BAR_OPACITY)
        return box + _stripe(kind_index, x, y + height, width) + text_at(x + 20, y + 10, clip(kind, 10))

    def _bar(self, op: Operation) -> str:
        """Draw an operation. It is *marked* in red if it is part of the violation, or has a note."""
        start, end = map(self._x, self.figure.ends(op))
        width = max(3.0, end - start)
        y = self._y(self.figure.row_name(op))
        kind_index = self.figure.kinds.index(op.f)
        is_marked = bool(self.figure.role(op) or self.figure.notes.get(op.id))
        style = {
            "fill": _colour(kind_index),
            "fill_opacity": BAR_OPACITY,
            "stroke": VIOLATION if is_marked else INK,
            "stroke_width": 2.6 if is_marked else 1,
        }

        label = self._label(op, start, width, y + 16)
        parts = [
            tag("title", clean(op)),
            _outline(start, y, width, op.outcome, **style),
            _stripe(kind_index, start, y + BAR_HEIGHT, width),
            self._linearization_point(op, y, width),
            label,
            _text_above(self._remarks(op, has_label=bool(label)), start, end, y - 4),
        ]
        has_violation = bool(self.figure.core)
        is_faded = has_violation and not is_marked
        return tag("g", parts, opacity=DIM if is_faded else None)

    def _remarks(self, op: Operation, *, has_label: bool) -> str:
        """Return the text to write above a bar, or ""."""
        remarks = []
        if note := self.figure.notes.get(op.id):
            remarks.append(note)
        elif not has_label:
            remarks.append(self.figure.caption(op))
        if self.figure.role(op) == "stuck":
            remarks.append("cannot be ordered")
        return ": ".join(clip(remark, 44) for remark in remarks if remark)

    def _label(self, op: Operation, start: float, width: float, y: float) -> str:
        """Draw the longest label that fits inside the bar, if any.

        If the axis is to scale, a short label may be drawn beside a narrow bar instead.
        """
        full_label = self.figure.label(op)
        short_label = self.figure.short_label(op)
        max_characters = int((width - 4) / CHARACTER_INSIDE)

        if self.figure.places.to_scale and max_characters < len(short_label) <= BESIDE_MAX:
            x = start + width + 4
            label_end = x + CHARACTER_OUTSIDE * len(short_label)
            covers_a_bar = any(start < other < label_end for other in self._bar_starts_in_row_of(op))
            return "" if covers_a_bar else text_at(x, y, short_label)

        for label in (full_label, short_label):
            if len(label) <= max_characters:
                return text_at(start + 4, y, label)
        return ""

    def _bar_starts_in_row_of(self, op: Operation) -> list[float]:
        row = self.figure.row_name(op)
        in_row = [other for other in self.shown if self.figure.row_name(other) == row]
        return [self._x(self.figure.places.start(other)) for other in in_row]

    def _linearization_point(self, op: Operation, y: float, width: float) -> str:
        """Mark the instant at which the operation took effect, with its rank if there is room."""
        if op.id not in self.figure.points:
            return ""
        rank, position = self.figure.points[op.id]
        x = self._x(position)
        bottom = y + BAR_HEIGHT
        marker = line(x, y - 3, x, bottom, FAINT) + circle(x, bottom, radius=3)
        rank_width = 11 * len(str(rank))
        if width > rank_width:
            marker += text_at(x, y - 4, rank, "middle")
        return marker


def _text_above(text: str, start: float, end: float, y: float) -> str:
    """Write `text`, if any, above a marked bar. Near the right edge, it is right-aligned."""
    if not text:
        return ""
    if start + CHARACTER_OUTSIDE * len(text) > WIDTH:
        return text_at(end, y, text, "end", fill=VIOLATION)
    return text_at(start + 4, y, text, fill=VIOLATION)


def _colour(kind_index: int) -> str:
    return NODE_COLOURS[kind_index % len(NODE_COLOURS)]


def _stripe(kind_index: int, x: float, bottom: float, width: float) -> str:
    """Draw the operation type's dash pattern along the bottom of a bar."""
    dashes = STRIPES[kind_index % len(STRIPES)]
    y = bottom - 2.5
    return line(x, y, x + width, y, _colour(kind_index), width=3, stroke_dasharray=dashes)


def _outline(x: float, y: float, width: float, outcome: str, **style: Any) -> str:
    """Draw a bar's outline: solid for success, dashed for failure, open-ended for an unknown outcome."""
    if outcome == "info":  # unknown
        return tag("path", d=f"M{x + width:.1f} {y:.1f}H{x:.1f}v{BAR_HEIGHT}H{x + width:.1f}", **style)
    dashes = "3 3" if outcome == "fail" else ""
    return tag("rect", x=x, y=y, width=width, height=BAR_HEIGHT, stroke_dasharray=dashes, **style)
