"""Label placement for the static space-time diagram. The interactive diagram uses js/labels.js.

Arrows, event markers and labels are all modelled as line segments with a thickness. A label takes the first
candidate position that overlaps nothing else. If there is no such position, the label is omitted.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from labkit.state.text import POSITIONAL_MAX

TEXT_RADIUS, ARROW_RADIUS, SIGN_RADIUS = 5.5, 3.0, 5.0
"""Half the thickness of a label, an arrow (including its head) and an event marker, in pixels."""
OFFSET = 9.0
"""The distance in pixels from an arrow to the centre line of its label."""
POSITIONS = (0.5, 0.35, 0.65, 0.2, 0.8)
"""The candidate positions for a label's centre, as fractions of the arrow's length."""
SHORTER_FORMS = (
    (r" [^=+-][^→]*→", " = "),
    (r"(?<=\w)\(.+\)", "(…)"),
    (r" ([=+-]) .+", r" \1 …"),
    (r"(?<=\w)\[.+\](?=\S* [=+-] …)", "[…]"),
)
"""The substitutions that shorten a label, in order. They omit the old value, fields, the value, and keys."""


class Segment(NamedTuple):
    """All points within `radius` of the line from (x1, y1) to (x2, y2)."""

    x1: float
    y1: float
    x2: float
    y2: float
    radius: float


class Label(NamedTuple):
    """A line of text and the segment that it covers."""

    text: str
    at: Segment


class Layout:
    """Places labels between the x coordinates `left` and `right`, avoiding obstacles and each other."""

    def __init__(self, obstacles: Iterable[Segment], left: float, right: float) -> None:
        self.occupied, self.left, self.right = list(obstacles), left, right
        self.labels: list[Label] = []

    def is_free(self, label: Label) -> bool:
        """Return True if the label is within bounds and touches nothing."""
        at = label.at
        is_inside = self.left <= min(at.x1, at.x2) and max(at.x1, at.x2) <= self.right
        return is_inside and not any(_touch(at, other) for other in self.occupied)

    def add(self, label: Label) -> None:
        """Place the label, and mark its area as occupied."""
        self.labels.append(label)
        self.occupied.append(label.at)

    def add_first(self, candidates: Iterable[Label]) -> bool:
        """Place the first candidate label that fits. Return False if no candidate fits."""
        label = next(filter(self.is_free, candidates), None)
        if label:
            self.add(label)
        return label is not None

    def add_best(self, blocks: Iterable[Sequence[Label]]) -> None:
        """Place a multi-line label. Each item of `blocks` is a candidate layout of the label's lines.

        Choose the layout in which the most lines fit, preferring earlier layouts. Lines that do not fit are
        omitted.
        """
        best: list[Label] = []
        for block in blocks:
            if len(block) > len(best):
                best = max(best, [*filter(self.is_free, block)], key=len)
        for label in best:
            self.add(label)


def width_of(text: str) -> float:
    """Estimate the width of `text` in pixels, in an 11 px font.

    The estimate is deliberately high, because fonts vary between browsers.
    """
    return sum(4.4 if c in " ,.:;'()[]ijltfr" else 10.6 if c in "mwMW=→…" else 7.4 for c in text)


def abbreviated(text: str, limit: int) -> str:
    """Shorten the label of a change to about `limit` characters. Omit whole values, and never cut a name.

    >>> abbreviated("→ c1 Reply('a', 7, 'tea;')", 16), abbreviated("tabs[4] = 'tea;cake;'", 18)
    ('→ c1 Reply(…)', 'tabs[4] = …')
    >>> abbreviated("role candidate→leader", 16), abbreviated("log + LogEntry(1, c1#2 append)", 16)
    ('role = leader', 'log + …')
    """
    forms = [text]
    for pattern, shorter in SHORTER_FORMS:
        forms.append(re.sub(pattern, shorter, forms[-1], count=1))
    return next((form for form in forms if len(form) <= limit), forms[-1])


def along_arrow(text: str, kind: str, ends: Sequence[float]) -> Iterator[Label]:
    """Yield candidate labels beside an arrow: the whole message, then a short form, then its type."""
    x, y, dx, dy = ends[0], ends[1], ends[2] - ends[0], ends[3] - ends[1]
    length = max(math.hypot(dx, dy), 1)
    for form in dict.fromkeys((text, _short_message(text), kind)):
        half = width_of(form) / 2 / length
        for position in POSITIONS if half < 0.5 else ():
            middle = min(max(position, half), 1 - half)
            for side in (OFFSET / length, -OFFSET / length):
                x1, y1 = x + dx * (middle - half) + dy * side, y + dy * (middle - half) - dx * side
                yield Label(form, Segment(x1, y1, x1 + dx * 2 * half, y1 + dy * 2 * half, TEXT_RADIUS))


def _short_message(text: str) -> str:
    """Keep only the values of a message with one or two fields, and only the first field of a larger one."""
    if text.count("=") <= POSITIONAL_MAX:
        return re.sub(r"\b\w+=", "", text)
    return re.sub(r"^(\w+\(\w+=[^,({]+), .+", r"\1, …)", text)


def beside(text: str, x: float, y: float, side: int) -> Label:
    """Return a horizontal label to the right (`side` 1) or left (-1) of a point."""
    width = width_of(text)
    start = x + 11 if side > 0 else x - 11 - width
    return Label(text, Segment(start, y, start + width, y, TEXT_RADIUS))


def around(lines: Sequence[str], x: float, y: float) -> Iterator[list[Label]]:
    """Yield four candidate layouts for `lines`, one in each quadrant around the point (x, y)."""
    for side in (1, -1):
        for top in (y + 12, y - 12 * len(lines)):
            yield [beside(line, x, top + 12 * row, side) for row, line in enumerate(lines)]


def _touch(a: Segment, b: Segment) -> bool:
    reach = a.radius + b.radius
    if _apart(a.x1, a.x2, b.x1, b.x2, reach) or _apart(a.y1, a.y2, b.y1, b.y2, reach + 1):
        return False  # the bounding boxes are apart; the + 1 leaves borderline cases to the exact test
    if _straddles(a, b) and _straddles(b, a):
        return True
    ends = (a.x1, a.y1, b), (a.x2, a.y2, b), (b.x1, b.y1, a), (b.x2, b.y2, a)
    return any(_distance(*end) < reach for end in ends)


def _apart(a1: float, a2: float, b1: float, b2: float, gap: float) -> bool:
    """Return True if two intervals are at least `gap` apart. Their ends may be in either order."""
    if a1 > b1:
        return a1 - b1 >= gap and a1 - b2 >= gap and a2 - b1 >= gap and a2 - b2 >= gap
    return b1 - a1 >= gap and b1 - a2 >= gap and b2 - a1 >= gap and b2 - a2 >= gap


def _straddles(a: Segment, b: Segment) -> bool:
    """Return True if the ends of `b` lie on opposite sides of the line through `a`."""
    dx, dy = a.x2 - a.x1, a.y2 - a.y1
    return (dx * (b.y1 - a.y1) - dy * (b.x1 - a.x1)) * (dx * (b.y2 - a.y1) - dy * (b.x2 - a.x1)) < 0


def _distance(x: float, y: float, to: Segment) -> float:
    dx, dy = to.x2 - to.x1, to.y2 - to.y1
    share = min(1, max(0, ((x - to.x1) * dx + (y - to.y1) * dy) / (dx * dx + dy * dy or 1)))
    return math.hypot(x - to.x1 - share * dx, y - to.y1 - share * dy)
