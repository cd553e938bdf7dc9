"""Static SVG rendering of a space-time diagram.

Each node has a horizontal line, its *lane*, and time runs to the right. The scene (scene.py) supplies the
*moments* (events), *arrows* (messages) and *spans* (intervals of a fault or of leadership). A *sign* is the
marker of an event (signs.py). Coordinates are in pixels, and the drawing methods return SVG markup.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import NamedTuple

from labkit.figures.axis import Axis
from labkit.figures.labels import (
    ARROW_RADIUS,
    LINE_HEIGHT,
    RIGHT,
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
    outward_direction,
    place_note,
    step_labels,
    width_of,
)
from labkit.figures.scene import NETWORK, Arrow, Moment, Scene, Span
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

WIDTH = 760
TOP = 50
"""The height of the space for the heading."""
LANE_END = WIDTH - 12.0
"""The x coordinate at which the lanes end."""
NAME_MAX = 12
"""A node's name is truncated to this many characters."""
LABELS_MAX = 44
"""A diagram of more messages than this has no labels."""
SIGNS_MAX = 150
"""A diagram of more messages than this is *dense*, and omits routine markers such as timers."""
LANES_MAX = 174
"""In a compact picture, the distance in pixels from the first line to the last, unless there are many."""
STUB = 22.0
"""The horizontal length, in pixels, of the arrow for a message that never arrives."""
ARRIVED = ("arrived", "again")
"""The values of ``Arrow.fate`` for a message that was delivered."""


class _ArrowEnds(NamedTuple):
    """An arrow's tail (x1, y1) and tip (x2, y2)."""

    x1: float
    y1: float
    x2: float
    y2: float


class Picture:
    """Renders `scene` as SVG. `whole` is the full run, of which `scene` may be only an excerpt.

    A compact picture has no heading, and its lines are closer together.
    """

    def __init__(self, scene: Scene, whole: Scene, *, is_compact: bool = False) -> None:
        self.scene = scene
        self.whole = whole
        self.axis = Axis.of(scene)
        self.colours = node_colours(scene.nodes)
        self.lines = message_lines(whole.types)
        self.is_compact = is_compact

        longest_name = max((len(cut(name, NAME_MAX)) for name in scene.nodes), default=2)
        self.left = 24.0 + 8 * longest_name
        self.lane = _lane_spacing(len(scene.nodes), is_compact)
        below = 56 if scene.unit == "step" else 52  # room for three markers
        self.bottom = TOP + self.lane * (len(scene.nodes) - 1) + below
        self.is_dense = len(scene.arrows) > SIGNS_MAX
        self.stroke = 1.6 if len(scene.arrows) < 100 else 0.9

    def svg(self) -> str:
        legend, height = self._legend()
        layout = self._layout()
        notes = list(self._notes(layout))  # placed before the labels, which must avoid them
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
            parts = [tag("g", parts, transform=f"translate(0 -{cropped})")]
            height = height - cropped
        else:
            parts.insert(0, heading(self.whole.title, WIDTH))
        return picture(parts, WIDTH, height, self.whole.title, self.whole.summary())

    def _x(self, time: float) -> float:
        return self.left + self.axis.share(time) * (WIDTH - self.left - 24)

    def _y(self, node: int) -> float:
        return TOP + 16.0 + self.lane * node

    def _band(self, span: Span) -> str:
        """Shade a network fault. Label it, if the label ends before the next network fault starts."""
        x = self._x(span.start)
        band = rect(x, TOP - 12, self._x(span.end) - x, self.bottom - TOP + 12, WASH)

        later = [other for other in self.scene.spans if other.node == NETWORK and other.start > span.start]
        next_x = min((self._x(other.start) for other in later), default=WIDTH)
        if x + width_of(span.text) > next_x:
            return band
        return band + text_at(x + 3, TOP - 2, span.text)

    def _tint(self, span: Span) -> str:
        """Colour a node's lane while it leads."""
        x1 = max(self._x(span.start), self.left)
        x2 = min(self._x(span.end), LANE_END)
        return _tint(x1, self._y(span.node), x2 - x1, self.colours[span.node])

    def _axis(self) -> list[str]:
        parts = [text_at(WIDTH - 8, self.bottom + 27, self.axis.caption, "end")]
        for time, label in self.axis.ticks(WIDTH - self.left):
            x = self._x(time)
            parts.append(line(x, TOP - 4, x, self.bottom, FAINT, stroke_opacity=0.3))
            parts.append(text_at(x, self.bottom + 13, label, "middle"))
        return parts

    def _lane(self, node: int) -> str:
        y = self._y(node)
        name = cut(self.scene.nodes[node], NAME_MAX)
        label = text_at(22, y + 4, name, font_weight="bold", font_size=12)
        lane = line(self.left, y, LANE_END, y, stroke_opacity=0.55)
        return circle(12.0, y, 5, self.colours[node]) + label + lane

    def _gap(self, span: Span) -> str:
        """Erase a node's lane while it is down, or make it dotted while it is paused."""
        x1 = max(self._x(span.start), self.left)
        x2 = self._x(span.end)
        y = self._y(span.node)
        latest = next((moment for moment in reversed(self.scene.moments) if moment.node == span.node), None)
        if latest and latest.kind in ("crash", "pause") and latest.at <= span.start:  # the fault never ends
            x2 = max(x2, LANE_END)
        dots = line(x1, y, x2, y, INK, 2, stroke_dasharray="1 5") if span.kind == "paused" else ""
        return line(x1, y, x2, y, PAPER, 5) + dots

    def _ends(self, arrow: Arrow) -> _ArrowEnds:
        x1, y1 = self._x(arrow.sent), self._y(arrow.source)
        y2 = self._y(arrow.destination)
        if arrow.fate in ARRIVED:
            if y1 == y2:  # a message to oneself would be hidden by the lane
                y2 -= 10
            return _ArrowEnds(x1, y1, self._x(arrow.received), y2)
        if arrow.received > arrow.sent and arrow.fate == "lost":  # dropped at the destination
            return _ArrowEnds(x1, y1, self._x(arrow.received), y1 + (y2 - y1) * 0.93)
        # Lost when it was sent, or still in flight: the arrow stops before it is halfway.
        return _ArrowEnds(x1, y1, min(x1 + STUB, WIDTH - 8.0), y1 + (y2 - y1) * 0.44)

    def _arrow(self, arrow: Arrow) -> str:
        return self._message(self._ends(arrow), arrow.type, self.colours[arrow.source], arrow.fate)

    def _message(self, ends: _ArrowEnds, message_type: str, colour: str, fate: str) -> str:
        """Draw a line that ends in a head if the message arrived, and in a cross if it was lost."""
        dashes, is_hollow = self.lines[message_type]
        if fate in ARRIVED:
            ends = _shortened(*ends)
        shaft = line(*ends, colour, self.stroke, stroke_dasharray=dashes)

        if fate == "lost":
            return shaft + cross(ends.x2, ends.y2, 3, stroke=colour)
        if fate not in ARRIVED:
            return shaft
        if is_hollow:
            return shaft + path(arrow_head(*ends), 1.2, fill=PAPER, stroke=colour)
        return shaft + path(arrow_head(*ends), 0, fill=colour)

    def _layout(self) -> Layout:
        """Return a layout in which the arrows and markers are obstacles."""
        obstacles = []
        for arrow in self.scene.arrows:
            ends = self._ends(arrow)
            obstacles.append(Segment(*ends, ARROW_RADIUS))
            if arrow.fate == "lost":
                obstacles.append(_sign_area(ends.x2, ends.y2))
        for moment in self.scene.moments:
            obstacles += [_sign_area(x, y) for _, x, y in self._signs(moment)]
        return Layout(obstacles, self.left - 6, WIDTH - 2)

    def _notes(self, layout: Layout) -> Iterator[str]:
        """Draw the author's notes, each with a line to its event, and reserve their space in `layout`."""
        notes = Layout([], layout.left, layout.right)
        for index, outward, text in notes_of(self.scene):
            moment = self.scene.moments[index]
            x, y = self._x(moment.at), self._y(moment.node)
            if not place_note(layout, notes, text, x, y, outward):
                continue
            area = notes.labels[-1].at
            is_on_right = area.x1 > x
            near_x = area.x1 if is_on_right else area.x2
            anchor = "start" if is_on_right else "end"
            yield line(x, y, near_x, area.y1, INK, 0.8)
            yield text_at(near_x, area.y1 + 4, text, anchor, font_weight="bold", **HALO)

    def _labels(self, layout: Layout) -> list[Label]:
        """Label state changes first, then messages. A label that would cover anything is left out."""
        if len(self.scene.arrows) > LABELS_MAX:
            return []
        for index, side, versions in step_labels(self.scene):
            moment = self.scene.moments[index]
            x, y = self._x(moment.at), self._y(moment.node)
            on_lane = (other for other in self.scene.moments if other.node == moment.node)
            other_steps = [self._x(other.at) for other in on_lane if other is not moment]
            candidates = []
            for lines in versions:
                candidates += [clear_of(other_steps, block) for block in around(lines, x, y, side)]
            layout.add_best(candidates)
        self._place_messages(layout)
        return layout.labels

    def _place_messages(self, layout: Layout) -> None:
        """Label each arrow.

        If a label does not fit and the sender is the top or bottom node, label the send event instead.
        """
        # The arrows of a broadcast share one send event: (source, time, message type).
        unlabelled_sends = dict.fromkeys(
            (arrow.source, arrow.sent, arrow.type) for arrow in self.scene.arrows
        )

        # Label identical, overlapping arrows only once.
        distinct_arrows = {(self._ends(arrow), arrow.text): arrow for arrow in self.scene.arrows}
        for arrow in distinct_arrows.values():
            if layout.add_first(along_arrow(message_labels(arrow), self._ends(arrow))):
                unlabelled_sends.pop((arrow.source, arrow.sent, arrow.type), None)

        outer_nodes = (0, len(self.scene.nodes) - 1)
        for source, time, message_type in unlabelled_sends:
            if source in outer_nodes:
                y = self._y(source) + LINE_HEIGHT * outward_direction(self.scene, source)
                layout.add_first([beside(f"sends {message_type}", self._x(time), y, RIGHT)])

    def _is_drawn(self, mark: str) -> bool:
        return mark in SIGNS and not (self.is_dense and mark in ROUTINE)

    def _signs(self, moment: Moment) -> Iterator[tuple[str, float, float]]:
        """Yield (letter, x, y) for each marker of an event. The letter "" stands for the event's dot.

        The dot and the ON_LANE markers are on the node's line. The others are stacked above or below it.
        """
        x, y = self._x(moment.at), self._y(moment.node)
        marks = [mark for mark in dict.fromkeys(moment.marks) if self._is_drawn(mark)]
        for mark in marks:
            if mark in ON_LANE:
                yield mark, x, y
        yield "", x, y

        row_offset = 11 * outward_direction(self.scene, moment.node)
        stacked_marks = [mark for mark in marks if mark not in ON_LANE]
        for row, mark in enumerate(stacked_marks, 1):
            yield mark, x, y + row_offset * row

    def _moment(self, moment: Moment) -> str:
        if moment.node == NETWORK:
            return ""
        radius = 1.6 if self.is_dense else 3
        dot = circle(self._x(moment.at), self._y(moment.node), radius, self.colours[moment.node])
        return dot + "".join(SIGNS[mark](x, y) for mark, x, y in self._signs(moment) if mark)

    def _legend(self) -> tuple[list[str], float]:
        """Return the legend's elements, wrapped into rows, and the total height of the image."""
        x = 8.0
        y = self.bottom + 50.0
        parts = []
        for width, entry in self._legend_entries():
            if x + width > WIDTH:
                x, y = 8.0, y + 18
            parts.append(tag("g", entry, transform=f"translate({x:.1f} {y:.1f})"))
            x += width
        if self.scene is not self.whole:
            excerpt_size = f"{len(self.scene.arrows)} of {len(self.whole.arrows)} messages"
            parts.append(text_at(8, self.bottom + 27, excerpt_size))
        return parts, y + 8

    def _legend_entries(self) -> Iterator[tuple[float, list[str]]]:
        """Yield each legend entry's width and its SVG elements, positioned at (0, 0)."""
        for name in list(self.lines)[: len(DASHES)]:
            sign = self._message(_ArrowEnds(0, -4, 40, -4), name, INK, "arrived")
            yield 56 + 6.2 * len(name), [sign, text_at(42, 0, name)]
        if self.scene.leaders:
            sign = _tint(0, -4, 24, self.colours[self.scene.leaders[-1].node]) + line(0, -4, 24, -4)
            yield 74, [sign, text_at(29, 0, "leads")]
        if any(arrow.fate == "lost" for arrow in self.scene.arrows):
            yield 58, [line(0, -4, 14, -4), cross(16, -4, 3), text_at(25, 0, "lost")]

        used_marks = "".join(moment.marks for moment in self.scene.moments)
        for mark, draw in SIGNS.items():
            if mark in used_marks and self._is_drawn(mark):
                name = SIGN_NAMES[mark]
                yield 36 + 6.2 * len(name), [draw(9, -4), text_at(22, 0, name)]


def _lane_spacing(node_count: int, is_compact: bool) -> int:
    """Return the distance between adjacent lanes, which shrinks as the number of nodes grows."""
    if is_compact:
        gaps = max(1, node_count - 1)
        return max(26, min(76, LANES_MAX // gaps))
    return min(96, 210 // max(1, node_count) + 16)


def _sign_area(x: float, y: float) -> Segment:
    return Segment(x, y, x, y, SIGN_RADIUS)


def _shortened(x1: float, y1: float, x2: float, y2: float) -> _ArrowEnds:
    """Stop an arrow just short of its event, whose marker would hide the arrowhead."""
    share = 4 / max(math.hypot(x2 - x1, y2 - y1), 4)
    return _ArrowEnds(x1, y1, x2 - (x2 - x1) * share, y2 - (y2 - y1) * share)


def _tint(x: float, y: float, width: float, colour: str) -> str:
    return rect(x, y - 7, width, 14, colour, fill_opacity=str(TINT), rx=4)


def _label(label: Label) -> str:
    x1, y1, x2, y2, _ = label.at
    if y1 == y2:
        return text_at(x1, y1 + 4, label.text, **HALO)
    x, y = (x1 + x2) / 2, (y1 + y2) / 2
    angle = math.degrees(math.atan2(y2 - y1, max(x2 - x1, 0.01)))
    rotation = f"rotate({angle:.1f} {x:.1f} {y:.1f})"
    return text_at(x, y + 4, label.text, "middle", transform=rotation, **HALO)
