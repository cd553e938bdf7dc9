"""Draw a short run so that it explains itself: in notebooks, reports, tours, the notes and the debugger.

The scene's times are columns, which come from ``in_columns`` or from a script. Arrows are solid, and labels
are horizontal and never left out. Equal messages that are sent together share a label.
"""

import math
from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator
from dataclasses import replace
from itertools import groupby, product
from typing import NamedTuple

from labkit.figures import svg
from labkit.figures.diagrams.detours import detour
from labkit.figures.diagrams.gaps import GAP_LEGEND
from labkit.figures.diagrams.labels import outward_direction, width_of
from labkit.figures.diagrams.partitions import band_lanes, sides_of
from labkit.figures.diagrams.picture import LegendEntry, ScenePicture
from labkit.figures.diagrams.picture_geometry import ARRIVED, NAME_MAX, WIDTH, ArrowEnds, DiagramGeometry
from labkit.figures.diagrams.scene import NETWORK, NO_MOMENT, Arrow, MarkerCode, Scene, SceneEvent, Span
from labkit.figures.diagrams.signs import SIGNS
from labkit.figures.diagrams.text_boxes import Box, BoxLayout, Candidate, Point, along, near_point, on_arrows
from labkit.figures.theme import BAND, FAINT, HIGHLIGHT, INK, PAPER, TIMER_BAR, VIOLATION, WASH, clip
from labkit.support.state.text import cut

HEADING_HEIGHT = 30
NOTE_MARGIN = 54
"""The room for callouts above the first lane and below the last, in pixels."""
BAND_ROOM = 30
"""The extra distance between two lanes that a partition separates."""
STEPS_HEIGHT = 250
"""The lanes of a counterexample share this many pixels, so that it fits on a screen."""
WIDTH_MAX = 960
HOP_WIDTH = 72
"""A picture grows up to WIDTH_MAX to give each column this many pixels."""
HOP_WIDTH_MAX = 190
CROSS_ROOM = Box(0, 0, [], 8, 8)
"""The area around a lost message's cross that other arrows must not enter."""
Layer = tuple[float, str]
"""The column at which a part of the picture is complete, and its markup."""

_UNMARKED = (
    MarkerCode.INVOKED,
    MarkerCode.SUCCEEDED,
    MarkerCode.FAILED,
    MarkerCode.OUTCOME_UNKNOWN,
    MarkerCode.FACT,
)
"""Operations have captions in place of markers, and facts matter only to the checks."""
_CUT_SHORT = "lost", "unknown"
_FATES = {"lost": " (lost)", "open": " (in flight)", "unknown": " (not delivered)"}
_TIMES = "\N{MULTIPLICATION SIGN}"


class Frame(NamedTuple):
    """The place of the lanes, in pixels. `left` and `right` are margins, and `top` is the first lane's y."""

    width: int
    left: float
    right: float
    top: float
    lane_spacing: float
    headroom: float = NOTE_MARGIN  # for callouts above the first lane
    has_solid_bands: bool = False  # a cut whose band an arrow would pass through shades all lanes instead
    has_legend: bool = False  # and the nodes' ids, without which gaps and counts of losses are left out
    columns: tuple[float, float] | None = None  # the first and the last, if they must not follow the scene

    @classmethod
    def of(cls, scene: Scene) -> Frame:
        """Return a frame with room for the scene's title and the names of its nodes."""
        left = 30 + 1.15 * max((width_of(cut(name, NAME_MAX)) for name in scene.nodes), default=0)
        first, last = scene.ends
        width = min(max(WIDTH, round(left + HOP_WIDTH * (last - first))), WIDTH_MAX)
        spacing = max(56, min(104, 340 // max(1, len(scene.nodes) - 1)))
        if scene.axis_caption == "step":
            spacing = max(20, min(150, STEPS_HEIGHT // max(1, len(scene.nodes) - 1)))
        top = NOTE_MARGIN + HEADING_HEIGHT * bool(scene.title)
        return cls(width, left, 12, top, spacing, has_legend=True)


class _Geometry(DiagramGeometry):
    def __init__(self, scene: Scene, frame: Frame) -> None:
        super().__init__(scene)
        self._frame = frame
        self.left = frame.left
        self.right = frame.width - frame.right
        self.bands = [(span, self._band_lanes(span)) for span in scene.spans if span.kind == "cut"]
        self._lanes_below_bands = {lane for _, lanes in self.bands for lane in lanes}

        first, self._last = scene.ends
        self._first = min(
            [first, *(arrow.sent for arrow in scene.arrows), *(max(0, bar.start) for bar in scene.timers)]
        )
        if any(event.node == NETWORK and event.at == first for event in scene.moments):
            self._first -= 1  # room for a cut that heals before anything else happens
        if frame.columns:
            self._first, self._last = frame.columns
        self._padding = (self.right - self.left) / 24
        room = self.right - self.left - 2 * self._padding
        self._hop_width = min(HOP_WIDTH_MAX, room / max(self._last - self._first, 1))

        self._shafts = [self._direct_ends(each) for each in scene.arrows if each.fate not in _CUT_SHORT]
        self._crosses: dict[tuple[str, Point], Point] = {}  # the final place of each, by fate and first place
        self._stubs: list[ArrowEnds] = []  # the arrows that end in them
        self._place_crosses()

    def _place_crosses(self) -> None:
        stubs = {each: self._direct_ends(each) for each in self.scene.arrows if each.fate in _CUT_SHORT}
        longest_first = sorted(stubs, key=lambda arrow: -abs(stubs[arrow].y2 - stubs[arrow].y1))
        for arrow in longest_first:  # long ones pass short ones
            ends = stubs[arrow]
            tip = ends.x2, ends.y2
            if (arrow.fate, tip) not in self._crosses:
                places = self._places_for_cross(arrow) if any(self._collisions(tip)) else [tip]
                self._crosses[arrow.fate, tip] = min(places, key=self._collisions)
            self._stubs.append(ArrowEnds(ends.x1, ends.y1, *self._crosses[arrow.fate, tip]))

    def _places_for_cross(self, arrow: Arrow) -> list[Point]:
        """Return places in the same faults and between the same lanes, nearest first."""
        x1, _, x, y = self._direct_ends(arrow)
        edges = [self.x(time) for span in self.scene.spans for time in (span.start, span.end)]
        left = max([x1, *(edge for edge in edges if edge <= x)])
        right = min([self.right, *(edge for edge in edges if edge >= x)])
        is_in_band = y in map(self.band_y, self._lanes_below_bands)
        retreats = [0] if is_in_band else range(0, int(self._frame.lane_spacing / 3), 4)
        xs = [x + shift for shift in range(60, -61, -4) if left + 4 < x + shift < right - 4]
        ys = [y + math.copysign(retreat, y - self.y(arrow.destination)) for retreat in retreats]
        return sorted(product([x, *xs], ys), key=lambda place: round(math.dist(place, (x, y)), 3))

    def _collisions(self, place: Point) -> tuple[int, int, int]:
        room = CROSS_ROOM.at(*place)
        crosses = sum(room.covers(*other, margin=6) for other in self._crosses.values())
        return sum(map(room.is_crossed_by, self._shafts)), crosses, sum(map(room.is_crossed_by, self._stubs))

    def _band_lanes(self, span: Span) -> list[int]:
        names = self.scene.nodes
        lanes = band_lanes(span, names)
        for arrow in self.scene.arrows if self._frame.has_solid_bands else ():
            is_during = span.start < arrow.received and arrow.sent < span.end
            is_cut = (names[arrow.source], names[arrow.destination]) in span.links
            crosses = any((arrow.source < lane) != (arrow.destination < lane) for lane in lanes)
            if is_during and crosses and not is_cut:
                return []
        return lanes

    def x(self, time: float) -> float:
        if time > self._last + 0.9:  # the end of a span that outlasts the run
            return float(self.right)
        if time <= -1:  # the start of a span that precedes it
            return float(self.left)
        x = self.left + self._padding + (time - self._first) * self._hop_width
        return float(min(max(x, self.left), self.right))

    def y(self, node: int) -> float:
        bands_above = sum(lane <= node for lane in self._lanes_below_bands)
        return float(self._frame.top + self._frame.lane_spacing * node + BAND_ROOM * bands_above)

    def band_y(self, lane: int) -> float:
        """Return the middle of the band above a lane."""
        return (self.y(lane - 1) + self.y(lane)) / 2

    def is_drawn(self, mark: str) -> bool:
        return self._frame.has_legend if mark == MarkerCode.GAP else mark in SIGNS and mark not in _UNMARKED

    def arrow_ends(self, arrow: Arrow) -> ArrowEnds:
        ends = self._direct_ends(arrow)
        if arrow.fate in _CUT_SHORT:
            return ArrowEnds(*ends[:2], *self._crosses[arrow.fate, ends[2:]])
        return ends

    def _direct_ends(self, arrow: Arrow) -> ArrowEnds:
        """A lost message ends in the band that stops it, or else just before its destination."""
        x1, y1 = self.x(arrow.sent), self.y(arrow.source)
        x2, y2 = self.x(arrow.received), self.y(arrow.destination)
        if y1 == y2:  # the level part of a message to oneself
            y = y1 + 18 * outward_direction(self.scene, arrow.source)
            return ArrowEnds(x1 + (x2 - x1) / 6, y, x2 - (x2 - x1) / 6, y)
        if arrow.fate in ARRIVED:
            return ArrowEnds(x1, y1, x2, y2)

        link = self.scene.nodes[arrow.source], self.scene.nodes[arrow.destination]
        for span, lanes in self.bands:
            is_during = span.start <= arrow.received and arrow.sent <= span.end
            if lanes and arrow.fate == "lost" and is_during and link in map(tuple, span.links):
                crossed = [y for y in map(self.band_y, lanes) if min(y1, y2) < y < max(y1, y2)]
                half_hop = self.x(min(arrow.received, arrow.sent + 0.5))
                x = min(max(half_hop, self.x(span.start) + 8), self.x(span.end))
                return ArrowEnds(x1, y1, x, min(crossed) if y1 < y2 else max(crossed))
        return ArrowEnds(x1, y1, x2, y2 - math.copysign(15, y2 - y1))


class MessageDiagram(ScenePicture):
    """Draws a short scene, with each arrow's ``label`` and each event's ``note`` or ``caption``.

    ``svg`` returns the whole picture. ``parts`` and ``layers`` leave out the title, the nodes' names, the
    axis and the legend, for a caller that draws around the `frame`. They end at the y coordinate ``bottom``.
    """

    geometry: _Geometry

    def __init__(self, scene: Scene, frame: Frame | None = None) -> None:
        super().__init__(scene, scene)
        self.frame = frame or Frame.of(scene)
        self.geometry = geometry = _Geometry(scene, self.frame)
        self.arrow_width = 1.8
        self.head_length = 10
        self.line_styles = {}  # all arrows are solid, and the legend lists no message types
        self._events = [event for event in scene.moments if event.node != NETWORK]
        if not self.frame.has_legend:
            self._events = [replace(event, gap="") for event in self._events]
        self._heals = [event for event in scene.moments if event.node == NETWORK and event.caption]
        self._labelled = [
            arrow._replace(label=_text(arrow, scene.last_sends.get(index)))
            for index, arrow in enumerate(scene.arrows)
        ]
        self._last_lane = geometry.y(len(scene.nodes) - 1)
        self._place_texts()

    def _place_texts(self) -> None:
        scene, geometry = self.scene, self.geometry
        shafts = [geometry.arrow_ends(arrow) for arrow in scene.arrows]
        symbols = [along(shaft, 1) for shaft in shafts]
        for event in self._events:
            symbols += [geometry.centre(event), *((x, y) for _, x, y in geometry.markers(event))]
        top_left = geometry.left, max(0, self.frame.top - self.frame.headroom) + 2
        corners = top_left, (geometry.right, self._last_lane + NOTE_MARGIN)
        lane_ys = [geometry.y(node) for node in range(len(scene.nodes))]
        self.layout = BoxLayout(corners, shafts, symbols, lane_ys)
        self._pointers: list[Layer] = []
        self._texts = [*self._callouts(), *self._gaps(), *self._loss_counts(), *self._labels()]
        self._texts += [*self._heal_labels(), *self._span_labels(), *self._captions()]
        below_symbols = [y + 8 for _, y in symbols]
        below_texts = [box.y + box.half_height + 4 for box in self.layout.boxes]
        self.bottom = round(max([self._last_lane + 24, *below_symbols, *below_texts]))

    def layers(self) -> list[Layer]:
        """Return the drawing from back to front."""
        scene = self.scene
        shadings_first = sorted(self.geometry.bands, key=lambda band: bool(band[1]))
        return [
            *((span.start, self._band(span, lanes)) for span, lanes in shadings_first),
            *((heal.at, self._heal_line(heal)) for heal in self._heals),
            *((span.start, self._leadership(span)) for span in scene.leaders),
            *((0, self._lane(node)) for node in range(len(scene.nodes))),
            *((span.start, self._outage(span)) for span in scene.spans if span.kind != "cut"),
            *((span.end, self._timer_bar(span)) for span in scene.timers),
            *((arrow.received, self._arrow(arrow)) for arrow in scene.arrows),
            *self._pointers,
            *self._texts,
            *((event.at, self._event(event)) for event in self._events),
        ]

    def parts(self) -> list[str]:
        return [markup for _, markup in self.layers()]

    def svg(self) -> str:
        scene, width = self.scene, self.frame.width
        caption = f"{scene.axis_caption} →"
        y = self.bottom + (36.0 if scene.ticks else 14.0)
        legend, height = self.legend(y, width - width_of(caption) - 12)
        parts = [
            svg.heading(scene.title, width),
            *map(self._name, range(len(scene.nodes))),
            *self.parts(),
            *self._axis(),
            *legend,
            svg.text_at(width - 12, y, caption, "end"),
        ]
        if omitted := str(scene.omitted):
            height += 18 if legend else 0
            parts.append(svg.text_at(8, height - 8, clip(omitted, 80)))
        return svg.picture(parts, width, height, scene.title, scene.summary())

    def svg_without_axis(self) -> str:
        """Return the lanes and their names, in ``bottom`` pixels."""
        parts = [*map(self._name, range(len(self.scene.nodes))), *self.parts()]
        return svg.picture(parts, self.frame.width, self.bottom, self.scene.title, self.scene.summary())

    def description(self) -> str:
        """Tell the picture from left to right, for a reader who cannot see it."""
        scene, names = self.scene, self.scene.nodes
        told = [(span.start, _fault_text(span)) for span in scene.spans + scene.leaders]
        told += [(span.end, f"{names[span.node]}: {span.text}") for span in scene.timers]
        told += [(heal.at, heal.caption) for heal in self._heals]
        for event in self._events:
            for text in filter(None, [event.gap, event.note or event.caption]):
                told.append((event.at, f"{names[event.node]}: {text}"))
        for arrow in self._labelled:
            link = f"{names[arrow.source]} to {names[arrow.destination]}"
            told.append((arrow.sent, f"{link}: {arrow.label}{_FATES.get(arrow.fate, '')}"))
        sentences = [f"{clip(text, 160)}." for _, text in sorted(told, key=lambda item: item[0])]
        return " ".join([*sentences, str(scene.omitted)]).strip()

    # -- Lines and shapes --

    def _axis(self) -> list[str]:
        """Draw the ticks that have room. Those of callouts come first, then those of sends."""
        noted = {event.at for event in self._events if event.note or MarkerCode.VIOLATION in event.marks}
        sends = {arrow.sent for arrow in self.scene.arrows}
        boxes: list[Box] = []
        parts = []
        ticks = sorted(self.scene.ticks, key=lambda tick: (tick[0] not in noted, tick[0] not in sends))
        for column, text in ticks:
            box = Box.around(text, padding=1).at(self._x(column), 0)
            if not any(map(box.overlaps, boxes)):
                boxes.append(box)
                parts.append(svg.line(box.x, self.bottom, box.x, self.bottom + 4, FAINT))
                parts.append(svg.text_at(box.x, self.bottom + 15, text, "middle", fill_opacity=0.7))
        return parts

    def _lane(self, node: int) -> str:
        y = self.geometry.y(node)
        return svg.line(self.geometry.left, y, self.geometry.right, y, stroke_opacity=0.4)

    def _band(self, span: Span, lanes: list[int]) -> str:
        """Draw a partition between its sides. Any other network fault shades all lanes."""
        x1, x2 = self._x(span.start), self._x(span.end)
        if not lanes:
            return svg.rect(x1, self.frame.top - 22, x2 - x1 - 1, self._last_lane - self.frame.top + 40, WASH)
        return "".join(
            svg.rect(x1, y - 11, x2 - x1, 22, BAND) + svg.line(x1, y, x2, y, FAINT, stroke_dasharray="6 5")
            for y in map(self.geometry.band_y, lanes)
        )

    def _heal_line(self, heal: SceneEvent) -> str:
        x = self._x(heal.at)
        return svg.line(x, self.frame.top - 22, x, self._last_lane + 18, FAINT, stroke_dasharray="6 3")

    def _timer_bar(self, span: Span) -> str:
        x = self._x(span.start)
        return svg.rect(x, self.geometry.y(span.node) - 4, self._x(span.end) - x, 8, TIMER_BAR, rx=3)

    def _arrow(self, arrow: Arrow) -> str:
        ends, colour = self.geometry.arrow_ends(arrow), self.colours[arrow.source]
        passed = [event for event in self._events if event.node not in (arrow.source, arrow.destination)]
        curve, ends = detour(ends, map(self.geometry.centre, passed))
        width = self.arrow_width if arrow.fate in ARRIVED else 1.3
        dashes = "4 4" if arrow.fate == "open" else ""
        loop = svg.path(curve, width, stroke=colour, stroke_dasharray=dashes) if curve else ""
        if arrow.source == arrow.destination:
            y = self.geometry.y(arrow.source)
            loop = svg.line(self._x(arrow.sent), y, ends.x1, ends.y1, colour, self.arrow_width)
            if arrow.fate in ARRIVED:
                loop += svg.line(*ends, colour, self.arrow_width)
                ends = ArrowEnds(ends.x2, ends.y2, self._x(arrow.received), y)
        if arrow.fate == "lost":
            return loop + svg.line(*ends, colour, 1.3) + self._loss(ends.x2, ends.y2)
        if arrow.fate == "open":
            return loop + _in_flight(ends, colour)
        if arrow.fate == "unknown":
            return loop + _undelivered(ends, colour)
        return loop + self._styled_arrow(ends, arrow.type, colour, arrow.fate)

    def _loss(self, x: float, y: float) -> str:
        return svg.circle(x, y, 6.5, INK) + svg.cross(x, y, half=2.8, width=1.6, stroke=PAPER)

    def _legend_entries(self) -> Iterator[LegendEntry]:
        yield from super()._legend_entries()
        fates, sample = {arrow.fate for arrow in self.scene.arrows}, ArrowEnds(0, -4, 26, -4)
        if "open" in fates:
            yield LegendEntry(_in_flight(sample, INK), svg.text_at(31, 0, "still in flight"), 112)
        if "unknown" in fates:
            yield LegendEntry.of(_undelivered(sample, INK), 33, "not delivered; sender or receiver crashed")
        for words, meaning in GAP_LEGEND.items():
            if any(f"{words} " in event.gap for event in self._events):
                yield LegendEntry.of("", 0, f"{words}: {meaning}")
        if self.scene.timers:
            yield LegendEntry.of(svg.rect(0, -8, 24, 8, TIMER_BAR, rx=3), 24, "a timer runs")
        is_counterexample = self.scene.axis_caption == "step"
        if is_counterexample and any(arrow.start == NO_MOMENT for arrow in self.scene.arrows):
            yield LegendEntry("", svg.text_at(0, 0, "from the left edge: its send is not shown"), 250)
        if any(arrow.repeats > 1 for arrow in self.scene.arrows):
            yield LegendEntry("", svg.text_at(0, 0, f"{_TIMES}N: sent N times"), 110)

    # -- Text --

    def _labels(self) -> Iterator[Layer]:
        groups = list(_sharing_a_label(_needing_a_label(self._labelled)))
        groups.sort(key=lambda group: sum(abs(each.source - each.destination) for each in group))
        for arrows in groups:  # short arrows have the fewest places for a label, so they choose first
            if text := arrows[0].label:
                shafts = [self.geometry.arrow_ends(arrow) for arrow in arrows]
                column = min(arrow.received for arrow in arrows)
                candidates = on_arrows(Box.around(text, lines_max=4, line_max=40), shafts)
                yield column, self._place(column, candidates, shafts).draw(PAPER)

    def _loss_counts(self) -> Iterator[Layer]:
        """Count the messages that end in the same cross, unless the label of its only arrow does."""
        crosses = defaultdict(list)
        for arrow in self._labelled:
            if arrow.fate == "lost" and self.frame.has_legend:
                crosses[self.geometry.arrow_ends(arrow)[2:]].append(arrow)
        with_label = set(_needing_a_label(self._labelled))
        for (x, y), arrows in crosses.items():
            is_unlabelled_fold = arrows[0].repeats > 1 and arrows[0] not in with_label
            if len(arrows) > 1 or is_unlabelled_fold:
                names = dict.fromkeys(self.scene.nodes[arrow.destination] for arrow in arrows)
                box = Box.around(f"{sum(arrow.repeats for arrow in arrows)} lost\nto {', '.join(names)}")
                onward = 1 if arrows[0].source < arrows[0].destination else -1
                column = max(arrow.received for arrow in arrows)
                yield column, self._place(column, near_point(box, x, y, onward, gaps=(7, 20))).draw(PAPER)

    def _callouts(self) -> Iterator[Layer]:
        for event in sorted(self._events, key=lambda event: MarkerCode.VIOLATION not in event.marks):
            if event.note:
                text = f"{event.note}\n({event.gap})" if event.gap else event.note
                lines_max = 8 if event.gap else 5
                box = self._beside(event, Box.around(text, padding=3, lines_max=lines_max, line_max=34))
                is_violation = MarkerCode.VIOLATION in event.marks
                yield event.at, box.draw(PAPER, VIOLATION) if is_violation else box.draw(HIGHLIGHT, FAINT)

    def _captions(self) -> Iterator[Layer]:
        for event in self._events:
            if event.caption and not event.note:
                box = self._beside(event, Box.around(event.caption))
                yield event.at, box.draw(PAPER, font_style="italic")

    def _gaps(self) -> Iterator[Layer]:
        for event in self._events:
            if event.gap and not event.note:
                text = event.gap if "\n" in event.gap else event.gap.replace(": ", ":\n")
                box = Box.around(text, padding=1, lines_max=4)
                yield event.at, self._beside(event, box).draw(PAPER, FAINT)

    def _heal_labels(self) -> Iterator[Layer]:
        for heal in self._heals:
            places = near_point(Box.around(heal.caption), self._x(heal.at), self._last_lane + 18, 1, (2, 14))
            yield heal.at, self._place(heal.at, places).draw(PAPER, font_style="italic")

    def _beside(self, event: SceneEvent, box: Box) -> Box:
        outward = outward_direction(self.scene, event.node)
        places = near_point(box, *self.geometry.centre(event), outward, gaps=(11, 19, 26, 32, 44))
        return self._place(event.at, places)

    def _span_labels(self) -> Iterator[Layer]:
        for span in self.scene.timers:
            middle = (self._x(span.start) + self._x(span.end)) / 2, self.geometry.y(span.node)
            outward = outward_direction(self.scene, span.node)
            candidates = near_point(Box.around(span.text), *middle, outward, gaps=(7, 20))
            yield span.end, self._place(span.end, candidates).draw(PAPER)
        for span, lanes in self.geometry.bands:
            yield span.start, self._cut_label(span, lanes)

    def _cut_label(self, span: Span, lanes: list[int]) -> str:
        """Write within the cut. A label that is too wide would seem to prolong it, so it is a callout."""
        separates_all = lanes and sum(map(len, sides_of(span, self.scene.nodes))) == len(self.scene.nodes)
        box = Box.around("partition" if separates_all else _fault_text(span), lines_max=2, line_max=40)
        x1, x2 = self._x(span.start), self._x(span.end)
        rows = [self.geometry.band_y(lanes[0]) if lanes else self.frame.top - 22 - box.half_height]
        if 2 * box.half_width > x2 - x1:
            box = box.narrowed(x2 - x1)
            rows += [] if lanes else map(self.geometry.band_y, range(1, len(self.scene.nodes)))
        if 2 * box.half_width > x2 - x1:
            y = rows[0] if lanes else self.frame.top - 12
            places = near_point(box, (x1 + x2) / 2, y, -1, gaps=(14, 26))
            return self._place(span.start, places).draw(PAPER, FAINT)

        inset = min(box.half_width + 4, (x2 - x1) / 2)
        places = []
        for y, step in product(rows, range(21)):
            point = along(ArrowEnds(x2 - inset, y, x1 + inset, y), step / 20)
            places.append(Candidate(step / 10, box.at(*point), point))
            places.append(Candidate(9 + step / 10, box.at(point[0], y - box.half_height - 11), point))
        placed = self._place(span.start, places)
        is_within = x1 <= placed.x - box.half_width and placed.x + box.half_width <= x2
        return placed.draw(BAND if lanes else WASH) if is_within else placed.draw(PAPER, FAINT)

    def _place(self, column: float, candidates: list[Candidate], own: Iterable[ArrowEnds] = ()) -> Box:
        """Reserve a box. If it is not next to its subject, connect them with a dotted line."""
        _, box, anchor = self.layout.place(candidates, set(own))
        if not box.covers(*anchor, margin=8):
            pointer = svg.line(*anchor, *box.nearest(*anchor), INK, width=0.8, stroke_dasharray="2 2")
            self._pointers.append((column, pointer))
        return box


def _in_flight(ends: ArrowEnds, colour: str) -> str:
    head = svg.path(svg.arrow_head(*ends), 1.2, fill=PAPER, stroke=colour)
    return svg.line(*ends, colour, 1.3, stroke_dasharray="4 4") + head


def _undelivered(ends: ArrowEnds, colour: str) -> str:
    disc = svg.circle(ends.x2, ends.y2, 6.5, PAPER, stroke=INK)
    return svg.line(*ends, colour, 1.3) + disc + svg.text_at(ends.x2, ends.y2 + 4, "?", "middle")


def _fault_text(span: Span) -> str:
    return f"cut: {span.text.replace('✗', '→')}" if span.links else span.text


def _text(arrow: Arrow, last_send: str | None) -> str:
    """Return an arrow's label, with its number of repeats and the time of the last."""
    label = "\n".join(Box.around(arrow.label or arrow.type).lines)
    if arrow.repeats > 1:
        label += f" {_TIMES}{arrow.repeats}"
    if last_send:
        label += f"\nuntil {last_send}"
    return f"{label}\n(duplicate)" if arrow.fate == "again" else label


def _needing_a_label(arrows: Iterable[Arrow]) -> Iterator[Arrow]:
    """Leave out the lost copies of a broadcast, if another copy has room for the label."""
    sent_together = defaultdict(list)
    for arrow in arrows:
        sent_together[arrow.source, arrow.sent].append(arrow)
    for group in sent_together.values():
        not_lost = [arrow for arrow in group if arrow.fate != "lost"]
        yield from not_lost if not_lost and len({arrow.label for arrow in group}) == 1 else group


def _sharing_a_label(arrows: Iterable[Arrow]) -> Iterator[list[Arrow]]:
    """Group the arrows that need only one label: an equal broadcast, or the equal replies to one.

    A *wave* is the messages that are sent at about the same column, upwards or downwards. Arrows never share
    a label across a different message, since a reader could not tell which label is theirs.
    """
    waves: list[list[Arrow]] = []
    latest: dict[bool, list[Arrow]] = {}
    for arrow in sorted(arrows, key=lambda arrow: arrow.sent):
        is_downwards = arrow.source < arrow.destination
        if is_downwards not in latest or arrow.sent - latest[is_downwards][0].sent > 0.3:
            latest[is_downwards] = []
            waves.append(latest[is_downwards])
        latest[is_downwards].append(arrow)

    for wave in waves:
        wave.sort(key=lambda arrow: (arrow.source, arrow.destination))
        for _, neighbours in groupby(wave, lambda arrow: arrow.label):
            equal = list(neighbours)
            converge = len({arrow.destination for arrow in equal}) < len(equal) == len(wave)
            all_arrive = all(arrow.fate in ARRIVED for arrow in equal)
            first_arrival = min(arrow.received for arrow in equal)
            groups: defaultdict[Hashable, list[Arrow]] = defaultdict(list)
            for arrow in equal:
                lateness = int(arrow.received - first_arrival + 0.05)  # a slow message gets its own label
                groups[None if converge and all_arrive else arrow.source, lateness].append(arrow)
            yield from groups.values()
