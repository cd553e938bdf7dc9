"""Static SVG rendering of a space-time diagram."""

from __future__ import annotations

import math
from collections.abc import Iterator

from labkit.figures.axis import Axis
from labkit.figures.labels import (
    ARROW_RADIUS,
    SIGN_RADIUS,
    Label,
    Layout,
    Segment,
    along_arrow,
    around,
    beside,
    clear_of,
    message_labels,
    notes_of,
    place_note,
    step_labels,
    width_of,
)
from labkit.figures.scene import Arrow, Moment, Scene, Span
from labkit.figures.signs import ON_LANE, ROUTINE, SIGN_NAMES, SIGNS
from labkit.figures.svg import (
    HALO,
    arrow_head,
    circle,
    cross,
    heading,
    line,
    path,
    picture,
    rect,
    tag,
    text_at,
)
from labkit.figures.theme import DASHES, FAINT, INK, PAPER, TINT, WASH, message_lines, node_colours
from labkit.nodes.formatting import cut

WIDTH, TOP = 760, 50
LABELS_MAX, SIGNS_MAX = 44, 150
"""Limits on a diagram's message count.

Above LABELS_MAX messages, labels are omitted. Above SIGNS_MAX messages, routine markers such as timers are
also omitted.
"""
LANES_MAX = 174
"""In a compact picture, the distance in pixels from the first line to the last, unless there are many."""
STUB = 22.0
"""The horizontal length, in pixels, of the arrow for a message that never arrives."""


class Picture:
    """Renders `scene` as SVG. `whole` is the full run, of which `scene` may be only an excerpt.

    A compact picture has no heading, and its lines are closer together.
    """

    def __init__(self, scene: Scene, whole: Scene, *, is_compact: bool = False) -> None:
        self.scene, self.whole, self.axis = scene, whole, Axis.of(scene)
        self.colours, self.lines = node_colours(scene.nodes), message_lines(whole.types)
        self.is_compact = is_compact
        self.left = 24.0 + 8 * max((len(cut(name, 12)) for name in scene.nodes), default=2)
        self.lane = min(96, 210 // max(1, len(scene.nodes)) + 16)
        if is_compact:
            self.lane = max(26, min(76, LANES_MAX // max(1, len(scene.nodes) - 1)))
        below = 56 if scene.unit == "step" else 52  # room for three markers
        self.bottom = TOP + self.lane * (len(scene.nodes) - 1) + below
        self.is_dense = len(scene.arrows) > SIGNS_MAX
        self.stroke = 1.6 if len(scene.arrows) < 100 else 0.9

    def svg(self) -> str:
        legend, height = self._legend()
        layout = self._layout()
        notes = list(self._notes(layout))
        parts = [
            *(self._band(span) for span in self.scene.spans if span.kind == "cut"),
            *self._axis(),
            *map(self._tint, self.scene.leaders),
            *map(self._lane, range(len(self.scene.nodes))),
            *(self._gap(span) for span in self.scene.spans if span.kind != "cut"),
            *map(self._arrow, self.scene.arrows),
            *map(_label, self._labels(layout)),
            *map(self._moment, self.scene.moments),
            *notes,
            *legend,
        ]
        if self.is_compact:
            cropped = TOP - 28
            parts, height = [tag("g", parts, transform=f"translate(0 -{cropped})")], height - cropped
        else:
            parts.insert(0, heading(self.whole.title, WIDTH))
        return picture(parts, WIDTH, height, self.whole.title, self.whole.summary())

    def _x(self, at: float) -> float:
        return self.left + self.axis.share(at) * (WIDTH - self.left - 24)

    def _y(self, node: int) -> float:
        return TOP + 16.0 + self.lane * node

    def _band(self, span: Span) -> str:
        x, width = self._x(span.start), self._x(span.end) - self._x(span.start)
        later = [self._x(one.start) for one in self.scene.spans if one.node < 0 and one.start > span.start]
        fits = x + width_of(span.text) <= min(later, default=WIDTH)
        band = rect(x, TOP - 12, width, self.bottom - TOP + 12, WASH)
        return band + text_at(x + 3, TOP - 2, span.text) if fits else band

    def _tint(self, span: Span) -> str:
        x1, x2 = max(self._x(span.start), self.left), min(self._x(span.end), WIDTH - 12.0)
        return _tint(x1, self._y(span.node), x2 - x1, self.colours[span.node])

    def _axis(self) -> list[str]:
        drawn = [text_at(WIDTH - 8, self.bottom + 27, self.axis.caption, "end")]
        for at, label in self.axis.ticks(WIDTH - self.left):
            x = self._x(at)
            drawn.append(line(x, TOP - 4, x, self.bottom, FAINT, stroke_opacity=0.3))
            drawn.append(text_at(x, self.bottom + 13, label, "middle"))
        return drawn

    def _lane(self, node: int) -> str:
        y, name = self._y(node), cut(self.scene.nodes[node], 12)
        label = text_at(22, y + 4, name, font_weight="bold", font_size=12)
        lane = line(self.left, y, WIDTH - 12, y, stroke_opacity=0.55)
        return circle(12.0, y, 5, self.colours[node]) + label + lane

    def _gap(self, span: Span) -> str:
        x1, x2, y = max(self._x(span.start), self.left), self._x(span.end), self._y(span.node)
        latest = next((m for m in reversed(self.scene.moments) if m.node == span.node), None)
        if latest and latest.kind in ("crash", "pause") and latest.at <= span.start:  # the fault never ends
            x2 = max(x2, WIDTH - 12.0)
        dots = line(x1, y, x2, y, INK, 2, stroke_dasharray="1 5") if span.kind == "paused" else ""
        return line(x1, y, x2, y, PAPER, 5) + dots

    def _ends(self, arrow: Arrow) -> tuple[float, float, float, float]:
        x1, y1, y2 = self._x(arrow.sent), self._y(arrow.source), self._y(arrow.destination)
        if arrow.fate in ("arrived", "again"):
            return x1, y1, self._x(arrow.received), y2 if y1 != y2 else y1 - 10
        if arrow.received > arrow.sent and arrow.fate == "lost":  # dropped at the destination
            return x1, y1, self._x(arrow.received), y1 + (y2 - y1) * 0.93
        return x1, y1, min(x1 + STUB, WIDTH - 8.0), y1 + (y2 - y1) * 0.44

    def _arrow(self, arrow: Arrow) -> str:
        return self._message(self._ends(arrow), arrow.type, self.colours[arrow.source], arrow.fate)

    def _message(self, ends: tuple[float, float, float, float], kind: str, colour: str, fate: str) -> str:
        dashes, is_hollow = self.lines[kind]
        has_arrived = fate in ("arrived", "again")
        ends = _shortened(*ends) if has_arrived else ends
        shaft = line(*ends, colour, self.stroke, stroke_dasharray=dashes)
        if not has_arrived:
            return shaft + cross(*ends[2:], 3, stroke=colour) if fate == "lost" else shaft
        return shaft + path(
            arrow_head(*ends), 1.2 * is_hollow, fill=PAPER if is_hollow else colour, stroke=colour
        )

    def _layout(self) -> Layout:
        """Return a layout in which the arrows and markers are obstacles."""
        arrows = self.scene.arrows
        points = [(x, y) for moment in self.scene.moments for _, x, y in self._signs(moment)]
        points += [self._ends(arrow)[2:] for arrow in arrows if arrow.fate == "lost"]
        occupied = [Segment(*self._ends(arrow), ARROW_RADIUS) for arrow in arrows]
        occupied += [Segment(x, y, x, y, SIGN_RADIUS) for x, y in points]
        return Layout(occupied, self.left - 6, WIDTH - 2)

    def _notes(self, layout: Layout) -> Iterator[str]:
        notes = Layout([], layout.left, layout.right)
        for index, outward, text in notes_of(self.scene):
            moment = self.scene.moments[index]
            x, y = self._x(moment.at), self._y(moment.node)
            if place_note(layout, notes, text, x, y, outward):
                left, row, right, _, _ = notes.labels[-1].at
                end, anchor = (left, "start") if left > x else (right, "end")
                yield line(x, y, end, row, INK, 0.8)
                yield text_at(end, row + 4, text, anchor, font_weight="bold", **HALO)

    def _labels(self, layout: Layout) -> list[Label]:
        """Label state changes first, then messages. A label that would cover anything is left out."""
        if len(self.scene.arrows) > LABELS_MAX:
            return []
        for index, side, versions in step_labels(self.scene):
            moment = self.scene.moments[index]
            x, y = self._x(moment.at), self._y(moment.node)
            on_lane = (other for other in self.scene.moments if other.node == moment.node)
            others = [self._x(other.at) for other in on_lane if other is not moment]
            blocks = (block for lines in versions for block in around(lines, x, y, side))
            layout.add_best(clear_of(others, block) for block in blocks)
        self._place_messages(layout)
        return layout.labels

    def _place_messages(self, layout: Layout) -> None:
        """Label each arrow.

        If a label does not fit and the sender is the top or bottom node, label the send event instead.
        """
        named = set()
        # Label identical, overlapping arrows only once.
        for arrow in {(self._ends(a), a.text): a for a in self.scene.arrows}.values():
            if layout.add_first(along_arrow(message_labels(arrow), self._ends(arrow))):
                named.add((arrow.source, arrow.sent, arrow.type))
        for source, sent, kind in dict.fromkeys((a.source, a.sent, a.type) for a in self.scene.arrows):
            if (source, sent, kind) not in named and source in (0, len(self.scene.nodes) - 1):
                y = self._y(source) + (-12 if source == 0 else 12)
                layout.add_first([beside(f"sends {kind}", self._x(sent), y, 1)])

    def _is_drawn(self, mark: str) -> bool:
        return mark in SIGNS and not (self.is_dense and mark in ROUTINE)

    def _signs(self, moment: Moment) -> Iterator[tuple[str, float, float]]:
        """Yield (letter, x, y) for each marker of an event. The letter "" stands for the event's dot.

        The dot and the ON_LANE markers are on the node's line. The others are stacked above or below it.
        """
        x, y = self._x(moment.at), self._y(moment.node)
        outward = -11 if moment.node < len(self.scene.nodes) / 2 else 11
        marks = [mark for mark in dict.fromkeys(moment.marks) if self._is_drawn(mark)]
        outside = ["", *(mark for mark in marks if mark not in ON_LANE)]
        yield from ((mark, x, y) for mark in marks if mark in ON_LANE)
        yield from ((mark, x, y + outward * row) for row, mark in enumerate(outside))

    def _moment(self, moment: Moment) -> str:
        if moment.node < 0:
            return ""
        radius = 1.6 if self.is_dense else 3
        dot = circle(self._x(moment.at), self._y(moment.node), radius, self.colours[moment.node])
        return dot + "".join(SIGNS[mark](x, y) for mark, x, y in self._signs(moment) if mark)

    def _legend(self) -> tuple[list[str], float]:
        """Return the legend's elements, wrapped into rows, and the total height of the image."""
        x, y, drawn = 8.0, self.bottom + 50.0, []
        for width, sign in self._meanings():
            if x + width > WIDTH:
                x, y = 8.0, y + 18
            drawn.append(tag("g", sign, transform=f"translate({x:.1f} {y:.1f})"))
            x += width
        if self.scene is not self.whole:
            share = f"{len(self.scene.arrows)} of {len(self.whole.arrows)} messages"
            drawn.append(text_at(8, self.bottom + 27, share))
        return drawn, y + 8

    def _meanings(self) -> Iterator[tuple[float, list[str]]]:
        """Yield each legend entry's width and its SVG elements, positioned at (0, 0)."""
        for name in list(self.lines)[: len(DASHES)]:
            sign = self._message((0, -4, 40, -4), name, INK, "arrived")
            yield 56 + 6.2 * len(name), [sign, text_at(42, 0, name)]
        if self.scene.leaders:
            sign = _tint(0, -4, 24, self.colours[self.scene.leaders[-1].node]) + line(0, -4, 24, -4)
            yield 74, [sign, text_at(29, 0, "leads")]
        if any(arrow.fate == "lost" for arrow in self.scene.arrows):
            yield 58, [line(0, -4, 14, -4), cross(16, -4, 3), text_at(25, 0, "lost")]
        shown = {mark for moment in self.scene.moments for mark in moment.marks}
        for mark in filter(self._is_drawn, (mark for mark in SIGNS if mark in shown)):
            yield 36 + 6.2 * len(SIGN_NAMES[mark]), [SIGNS[mark](9, -4), text_at(22, 0, SIGN_NAMES[mark])]


def _shortened(x1: float, y1: float, x2: float, y2: float) -> tuple[float, float, float, float]:
    """Stop an arrow just short of its event, whose marker would hide the arrowhead."""
    share = 4 / max(math.hypot(x2 - x1, y2 - y1), 4)
    return x1, y1, x2 - (x2 - x1) * share, y2 - (y2 - y1) * share


def _tint(x: float, y: float, width: float, colour: str) -> str:
    return rect(x, y - 7, width, 14, colour, fill_opacity=str(TINT), rx=4)


def _label(label: Label) -> str:
    x1, y1, x2, y2, _ = label.at
    if y1 == y2:
        return text_at(x1, y1 + 4, label.text, **HALO)
    x, y = (x1 + x2) / 2, (y1 + y2) / 2
    turn = f"rotate({math.degrees(math.atan2(y2 - y1, max(x2 - x1, 0.01))):.1f} {x:.1f} {y:.1f})"
    return text_at(x, y + 4, label.text, "middle", transform=turn, **HALO)
