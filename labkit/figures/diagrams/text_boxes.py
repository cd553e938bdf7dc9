"""Place the labels and callouts of a diagram, so that they hide little and never overlap."""

import math
import textwrap
from collections.abc import Collection, Iterable, Sequence
from itertools import product
from typing import Any, NamedTuple

from labkit.figures import svg
from labkit.figures.diagrams.labels import width_of
from labkit.figures.diagrams.picture_geometry import ArrowEnds

LINE_HEIGHT = 13
LINE_MAX = 28
"""A longer line is wrapped."""
Point = tuple[float, float]


class Box(NamedTuple):
    """Lines of text around a centre."""

    x: float
    y: float
    lines: list[str]
    half_width: float
    half_height: float

    @classmethod
    def around(cls, text: str, padding: float = 0, lines_max: int = 3, line_max: int = LINE_MAX) -> Box:
        """Return a box at the origin that holds `text`, wrapped and truncated."""
        lines = [part for line in text.splitlines() for part in textwrap.wrap(line, line_max)] or [""]
        if len(lines) > lines_max:
            lines = [*lines[: lines_max - 1], lines[lines_max - 1] + "…"]
        half_width = max(map(width_of, lines)) / 2 + 1.5 * padding
        return cls(0, 0, lines, half_width, LINE_HEIGHT * len(lines) / 2 + padding)

    def narrowed(self, width: float) -> Box:
        """Wrap the text to `width` pixels, if that takes at most six lines and breaks no word."""
        text = " ".join(self.lines)
        for line_max in range(len(text), 0, -1):
            box = Box.around(text, lines_max=6, line_max=line_max)
            if 2 * box.half_width <= width and " ".join(box.lines) == text:
                return box
        return self

    def at(self, x: float, y: float) -> Box:
        return Box(x, y, self.lines, self.half_width, self.half_height)

    def covers(self, x: float, y: float, margin: float) -> bool:
        return abs(x - self.x) < self.half_width + margin and abs(y - self.y) < self.half_height + margin

    def overlaps(self, other: Box) -> bool:
        overlaps_in_x = abs(self.x - other.x) < self.half_width + other.half_width + 5
        return overlaps_in_x and abs(self.y - other.y) < self.half_height + other.half_height + 1

    def is_crossed_by(self, line: ArrowEnds) -> bool:
        """Whether a line, which runs from left to right, passes through the box."""
        x1, y1, x2, y2 = line
        left, right = max(x1, self.x - self.half_width - 1), min(x2, self.x + self.half_width + 1)
        if left > right:
            return False
        if x1 < x2:
            slope = (y2 - y1) / (x2 - x1)
            y1, y2 = y1 + slope * (left - x1), y1 + slope * (right - x1)
        return min(y1, y2) < self.y + self.half_height and max(y1, y2) > self.y - self.half_height

    def nearest(self, x: float, y: float) -> Point:
        """Return the point of the box that is closest to (x, y)."""
        nearest_x = min(max(x, self.x - self.half_width), self.x + self.half_width)
        return nearest_x, min(max(y, self.y - self.half_height), self.y + self.half_height)

    def draw(self, fill: str, stroke: str = "", **font: Any) -> str:
        corner = self.x - self.half_width, self.y - self.half_height
        look = {"stroke": stroke} if stroke else {"fill_opacity": 0.9}
        parts = [svg.rect(*corner, 2 * self.half_width, 2 * self.half_height, fill, rx=3, **look)]
        baseline = self.y + 4 - LINE_HEIGHT * (len(self.lines) - 1) / 2
        for row, line in enumerate(self.lines):
            parts.append(
                svg.text_at(self.x, baseline + LINE_HEIGHT * row, line, "middle", font_size=12, **font)
            )
        return "".join(parts)


class Candidate(NamedTuple):
    """A possible place for a box, and the point that the text is about."""

    cost: float
    box: Box
    anchor: Point


class BoxLayout:
    """Places boxes between two corners. They avoid `shafts`, `symbols` and the `lanes`' y coordinates."""

    def __init__(
        self,
        corners: tuple[Point, Point],
        shafts: Sequence[ArrowEnds],
        symbols: Iterable[Point],
        lanes: Sequence[float],
    ) -> None:
        (self._left, self._top), (self._right, self._bottom) = corners
        self._shafts = shafts
        self._symbols = set(symbols)
        self._lanes = lanes
        self.boxes: list[Box] = []

    def place(self, candidates: Sequence[Candidate], own: Collection[ArrowEnds] = ()) -> Candidate:
        """Reserve the best candidate, or else the nearest free place. The box may cover its `own` shafts."""
        _, box, anchor = min(candidates, key=lambda candidate: candidate.cost)
        best = self.place_if_free(candidates, own) or self.place_if_free(self._anywhere(box, anchor), own)
        while best is None:  # the diagram is full, so it grows
            self._bottom += 2 * LINE_HEIGHT
            self._right = max(self._right, self._left + 2 * box.half_width + 20)
            best = self.place_if_free(self._anywhere(box, anchor), own)
        return best

    def _anywhere(self, box: Box, anchor: Point) -> list[Candidate]:
        grid = product(
            range(int(self._left), int(self._right), 16), range(int(self._top), int(self._bottom), 8)
        )
        return [Candidate(math.dist(point, anchor) / 4, box.at(*point), anchor) for point in grid]

    def place_if_free(
        self, candidates: Iterable[Candidate], own: Collection[ArrowEnds] = ()
    ) -> Candidate | None:
        """Reserve the best candidate that is free, if there is one."""
        shafts = [shaft for shaft in self._shafts if shaft not in own]
        best, least = None, math.inf
        for candidate in sorted(candidates, key=lambda candidate: round(candidate.cost, 3)):
            cost, box, _ = candidate
            if cost >= least:
                break
            if not self._is_free(box):
                continue
            cost += 20 * sum(box.covers(x, y, margin=6) for x, y in self._symbols)
            cost += 6 * sum(map(box.is_crossed_by, shafts))
            cost += 5 * sum(box.covers(box.x, y, margin=3) for y in self._lanes)
            if round(cost, 3) < least:
                best, least = candidate, round(cost, 3)
        if best:
            self.boxes.append(best.box)
        return best

    def _is_free(self, box: Box) -> bool:
        return (
            self._left + box.half_width <= box.x <= self._right - box.half_width
            and self._top + box.half_height <= box.y <= self._bottom - box.half_height
            and not any(map(box.overlaps, self.boxes))
        )


def along(ends: ArrowEnds, fraction: float) -> Point:
    return ends.x1 + (ends.x2 - ends.x1) * fraction, ends.y1 + (ends.y2 - ends.y1) * fraction


def on_arrows(box: Box, shafts: Iterable[ArrowEnds]) -> list[Candidate]:
    """Return places on the arrows or beside them. The middle is best, unless the box would hide its arrow."""
    candidates = []
    for shaft, twentieths in product(shafts, range(3, 18)):
        x, y = along(shaft, twentieths / 20)
        cost = abs(twentieths - 10) / 5
        hiding = 14 * box.at(*along(shaft, 0.5)).covers(shaft.x1, shaft.y1, margin=18)
        candidates.append(Candidate(cost + hiding, box.at(x, y), (x, y)))
        slant = min(16, box.half_height * (shaft.x2 - shaft.x1) / max(abs(shaft.y2 - shaft.y1), 1))
        for side in (1, -1):
            clear_x = x + side * slant  # from here on, the box does not touch the shaft
            candidates.append(
                Candidate(cost + 2 + hiding, box.at(x + side * box.half_width * 0.6, y), (x, y))
            )
            candidates.append(
                Candidate(cost + 4, box.at(clear_x + side * (box.half_width + 3), y), (clear_x, y))
            )
            candidates.append(
                Candidate(cost + 5 + hiding, box.at(x, y + side * (box.half_height + 5)), (x, y))
            )
    return candidates


def near_point(box: Box, x: float, y: float, outward: int, gaps: Iterable[int]) -> list[Candidate]:
    """Return places at these distances above and below (x, y). The side `outward` is better."""
    candidates = []
    for side, gap, shift in product((outward, -outward), gaps, range(-6, 7)):
        moved = box.at(x + shift * box.half_width / 4, y + side * (box.half_height + gap))
        candidates.append(Candidate(abs(shift) / 3 + gap / 10 + (side != outward), moved, (x, y)))
    return candidates
