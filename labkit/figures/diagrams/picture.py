"""Draw a long run as static SVG. ``MessageDiagram`` draws short runs, with the same shapes.

Time runs to the right. ``ScenePicture(scene, scene).svg()`` draws a dot for each moment, an arrow for each
message, and a shading or a gap for each span.

Arrows have no labels: their dashes identify the message's type. picture_geometry.py computes the positions.
The drawing methods return SVG markup, and the small numbers in them are offsets in pixels.
"""

import math
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from labkit.figures.diagrams.labels import notes_of, width_of
from labkit.figures.diagrams.picture_geometry import (
    ARRIVED,
    NAME_MAX,
    TOP,
    WIDTH,
    ArrowEnds,
    DiagramGeometry,
)
from labkit.figures.diagrams.scene import NETWORK, Arrow, Scene, SceneEvent, Span
from labkit.figures.diagrams.signs import SIGN_NAMES, SIGNS
from labkit.figures.diagrams.text_boxes import Box, BoxLayout, near_point
from labkit.figures.svg import arrow_head, circle, cross, heading, line, path, picture, rect, tag, text_at
from labkit.figures.theme import DASHES, FAINT, HIGHLIGHT, INK, PAPER, TINT, WASH, message_lines, node_colours
from labkit.support.state.text import cut

THIN_ARROWS_FROM = 100
"""A diagram with at least this many messages has thinner arrows."""
LEGEND_LEFT = 8.0
LEGEND_ROW_HEIGHT = 18
LEGEND_CHARACTER_WIDTH = 6.2


class LegendEntry(NamedTuple):
    """A symbol and its caption, as SVG whose baseline starts at (0, 0). `width` includes the gap after it."""

    symbol: str
    caption: str
    width: float

    @classmethod
    def of(cls, symbol: str, symbol_width: float, text: str) -> LegendEntry:
        """Put `text` after a symbol."""
        return cls(symbol, text_at(symbol_width + 5, 0, text), symbol_width + 14 + width_of(text))


class ScenePicture:
    """Renders `scene` as SVG. `whole` is the full run, of which `scene` may be only an excerpt."""

    def __init__(self, scene: Scene, whole: Scene) -> None:
        self.scene = scene
        self.whole = whole
        self.geometry = DiagramGeometry(scene)
        self.bottom = self.geometry.bottom  # the y coordinate of the time axis
        self.colours = node_colours(scene.nodes)
        self.line_styles = message_lines(whole.types)  # by message type
        self.arrow_width = 1.6 if len(scene.arrows) < THIN_ARROWS_FROM else 0.9
        self.head_length = 8

    def svg(self) -> str:
        scene = self.scene
        legend, height = self.legend(self.bottom + 50.0, WIDTH)
        network_faults = [span for span in scene.spans if span.kind == "cut"]
        outages = [span for span in scene.spans if span.kind != "cut"]

        # From back to front.
        parts = [
            heading(self.whole.title, WIDTH),
            *map(self._network_fault, network_faults),
            *self._axis(),
            *map(self._leadership, scene.leaders),
            *map(self._lane, range(len(scene.nodes))),
            *map(self._outage, outages),
            *map(self._arrow, scene.arrows),
            *map(self._event, scene.moments),
            *self._notes(),
            *legend,
        ]
        return picture(parts, WIDTH, height, self.whole.title, self.whole.summary())

    def _x(self, time: float) -> float:
        return self.geometry.x(time)

    def _network_fault(self, span: Span) -> str:
        """Shade a network fault. Label it, if the label ends before the next network fault starts."""
        x = self._x(span.start)
        band = rect(x, TOP - 12, self._x(span.end) - x, self.bottom - TOP + 12, WASH)

        later = [other for other in self.scene.spans if other.node == NETWORK and other.start > span.start]
        next_x = min((self._x(other.start) for other in later), default=WIDTH)
        if x + width_of(span.text) > next_x:
            return band
        return band + text_at(x + 3, TOP - 2, span.text)

    def _axis(self) -> list[str]:
        parts = [text_at(WIDTH - 8, self.bottom + 27, self.geometry.axis.caption, "end")]
        step_ticks = [(time, str(step)) for time, step in self.scene.step_numbers.items()]
        for time, label in step_ticks or self.geometry.axis.ticks(WIDTH - self.geometry.left):
            x = self._x(time)
            parts.append(line(x, TOP - 4, x, self.bottom, FAINT, stroke_opacity=0.3))
            parts.append(text_at(x, self.bottom + 13, label, "middle"))
        return parts

    def _leadership(self, span: Span) -> str:
        """Colour a node's lane while it leads."""
        x1 = max(self._x(span.start), self.geometry.left)
        x2 = min(self._x(span.end), self.geometry.right)
        return _leader_highlight(x1, self.geometry.y(span.node), x2 - x1, self.colours[span.node])

    def _name(self, node: int) -> str:
        y = self.geometry.y(node)
        name = cut(self.scene.nodes[node], NAME_MAX)
        label = text_at(22, y + 4, name, font_weight="bold", font_size=12)
        return circle(12.0, y, radius=5, fill=self.colours[node]) + label

    def _lane(self, node: int) -> str:
        y = self.geometry.y(node)
        return self._name(node) + line(self.geometry.left, y, self.geometry.right, y, stroke_opacity=0.55)

    def _outage(self, span: Span) -> str:
        """Erase a node's lane while it is down, or make it dotted while it is paused."""
        x1 = max(self._x(span.start), self.geometry.left)
        x2 = self._x(span.end)
        y = self.geometry.y(span.node)
        latest = next((moment for moment in reversed(self.scene.moments) if moment.node == span.node), None)
        never_recovers = latest is not None and latest.kind in ("crash", "pause") and latest.at <= span.start
        if never_recovers:
            x2 = max(x2, self.geometry.right)
        dots = _dotted(x1, x2, y) if span.kind == "paused" else ""
        return line(x1, y, x2, y, PAPER, width=5) + dots

    def _arrow(self, arrow: Arrow) -> str:
        return self._styled_arrow(
            self.geometry.arrow_ends(arrow), arrow.type, self.colours[arrow.source], arrow.fate
        )

    def _styled_arrow(self, ends: ArrowEnds, message_type: str, colour: str, fate: str) -> str:
        """Draw a line that ends in a head if the message arrived, and in a cross if it was lost."""
        dashes, is_hollow = self.line_styles.get(message_type, ("", False))
        if fate in ARRIVED:
            ends = _shortened(*ends)
        shaft = line(*ends, colour, self.arrow_width, stroke_dasharray=dashes)

        if fate == "lost":
            return shaft + cross(ends.x2, ends.y2, half=3, stroke=colour)
        if fate not in ARRIVED:  # still in flight
            return shaft
        if is_hollow:
            return shaft + path(arrow_head(*ends, self.head_length), width=1.2, fill=PAPER, stroke=colour)
        return shaft + path(arrow_head(*ends, self.head_length), width=0, fill=colour)

    def _loss(self, x: float, y: float) -> str:
        return cross(x, y, half=3)

    def _event(self, moment: SceneEvent) -> str:
        """Draw an event's dot and its markers, such as a cross for a crash."""
        if moment.node == NETWORK:  # a link change has no lane
            return ""
        radius = 1.6 if self.geometry.is_dense else 3
        dot = circle(*self.geometry.centre(moment), radius, self.colours[moment.node])
        return dot + "".join(SIGNS[mark](x, y) for mark, x, y in self.geometry.markers(moment))

    def _notes(self) -> Iterator[str]:
        """Draw the callouts that have room near their events."""
        geometry = self.geometry
        corners = (geometry.left, TOP - 20), (geometry.right, self.bottom)
        layout = BoxLayout(corners, shafts=(), symbols=(), lanes=())
        for index, outward, text in notes_of(self.scene):
            centre = geometry.centre(self.scene.moments[index])
            places = near_point(Box.around(text, padding=3), *centre, outward, gaps=(11, 26, 44))
            if placed := layout.place_if_free(places):
                pointer = line(*centre, *placed.box.nearest(*centre), INK, width=0.8)
                yield pointer + placed.box.draw(HIGHLIGHT, FAINT)

    def legend(self, y: float, width: float, more: Iterable[LegendEntry] = ()) -> tuple[list[str], float]:
        """Return the legend's elements, in rows from the baseline `y` on, and the height of the image."""
        x = LEGEND_LEFT
        parts = []
        for entry in (*self._legend_entries(), *more):
            if x + entry.width > width:
                x = LEGEND_LEFT
                y += LEGEND_ROW_HEIGHT
            parts.append(tag("g", [entry.symbol, entry.caption], transform=f"translate({x:.1f} {y:.1f})"))
            x += entry.width
        if self.scene is not self.whole:
            excerpt_size = f"{len(self.scene.arrows)} of {len(self.whole.arrows)} messages"
            parts.append(text_at(LEGEND_LEFT, self.bottom + 27, excerpt_size))
        return parts, y + 8

    def _legend_entries(self) -> Iterator[LegendEntry]:
        """Explain the message types (at most as many as there are dash patterns), and the symbols in use."""
        y = -4  # halfway up the caption
        for name in list(self.line_styles)[: len(DASHES)]:
            symbol = self._styled_arrow(ArrowEnds(0, y, 40, y), name, INK, "arrived")
            yield LegendEntry(symbol, text_at(42, 0, name), width=56 + LEGEND_CHARACTER_WIDTH * len(name))
        if self.scene.leaders:
            colour = self.colours[self.scene.leaders[-1].node]
            symbol = _leader_highlight(0, y, 24, colour) + line(0, y, 24, y)
            yield LegendEntry(symbol, text_at(29, 0, "leads"), width=74)
        if any(span.kind == "paused" for span in self.scene.spans):
            yield LegendEntry(_dotted(0, 24, y), text_at(29, 0, "paused"), width=84)
        if any(arrow.fate == "lost" for arrow in self.scene.arrows):
            symbol = line(0, y, 14, y) + self._loss(16, y)
            yield LegendEntry(symbol, text_at(26, 0, "lost"), width=58)

        used_marks = "".join(moment.marks for moment in self.scene.moments)  # a letter per marker
        for mark, draw_marker in SIGNS.items():
            if mark in used_marks and self.geometry.is_drawn(mark):
                name = SIGN_NAMES[mark]
                width = 36 + LEGEND_CHARACTER_WIDTH * len(name)
                yield LegendEntry(draw_marker(9, y), text_at(22, 0, name), width)


def _dotted(x1: float, x2: float, y: float) -> str:
    return line(x1, y, x2, y, INK, width=2, stroke_dasharray="1 5")


def _shortened(x1: float, y1: float, x2: float, y2: float) -> ArrowEnds:
    """Stop an arrow just short of its event, whose marker would hide the arrowhead."""
    gap = 4
    fraction = gap / max(math.hypot(x2 - x1, y2 - y1), gap)
    return ArrowEnds(x1, y1, x2 - (x2 - x1) * fraction, y2 - (y2 - y1) * fraction)


def _leader_highlight(x: float, y: float, width: float, colour: str) -> str:
    return rect(x, y - 7, width, 14, colour, fill_opacity=str(TINT), rx=4)
