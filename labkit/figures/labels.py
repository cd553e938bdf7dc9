"""The labels of a space-time diagram, and their placement in the static one (see also js/labels.js).

Arrows, event markers and labels are all modelled as line segments with a thickness. A label takes the first
candidate position that overlaps nothing else. If there is no such position, the label is omitted.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import product
from typing import NamedTuple

from labkit.figures.scene import NETWORK, Arrow, Change, Moment, Scene
from labkit.nodes.formatting import as_words
from labkit.state.text import POSITIONAL_MAX

# Half the thickness of a label, an arrow (including its head) and an event marker, in pixels.
TEXT_RADIUS = 5.5
ARROW_RADIUS = 3.0
SIGN_RADIUS = 5.0

# Directions, as the sign of a change in x or y.
LEFT = UP = -1
RIGHT = DOWN = 1

LINE_HEIGHT = 12
OFFSET = 9.0
"""The distance in pixels from an arrow to the centre line of its label."""
POSITIONS = (0.5, 0.35, 0.65, 0.2, 0.8)
"""The candidate positions for a label's centre, as fractions of the arrow's length."""
STEPS_MAX = 16
"""A diagram of more steps than this has no labels at its steps."""
LINES_MAX = 3
"""The maximum number of lines in a step's label."""
LABEL_STEPS = 2
"""The approximate number of steps that a label spans."""
NOTE_ROWS = (24, 12, -14, -26)
"""The candidate distances in pixels from a node's line to a note, away from the middle of the diagram."""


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
        self.occupied = list(obstacles)
        self.left = left
        self.right = right
        self.labels: list[Label] = []

    def is_free(self, label: Label) -> bool:
        """Return True if the label is within bounds and touches nothing."""
        area = label.at
        is_inside = self.left <= min(area.x1, area.x2) and max(area.x1, area.x2) <= self.right
        return is_inside and not any(_touch(area, other) for other in self.occupied)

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
            if len(block) <= len(best):
                continue
            fitting = [label for label in block if self.is_free(label)]
            if len(fitting) > len(best):
                best = fitting
        for label in best:
            self.add(label)


def width_of(text: str) -> float:
    """Estimate the width of `text` in pixels, in an 11 px font.

    The estimate is deliberately high, because fonts vary between browsers.
    """
    return sum(map(_character_width, text))


def _character_width(character: str) -> float:
    if character in " ,.:;'()[]ijltfr":
        return 4.4
    if character in "mwMW=→…":
        return 10.6
    return 7.4


def step_labels(scene: Scene) -> list[tuple[int, int, list[list[str]]]]:
    """Return (moment index, preferred side, [long lines, short lines]) for each step, the final step first.

    A line that is much wider than a step, or that holds a truncated value, is left out.
    """
    if scene.unit != "step" or not 0 < len(scene.moments) <= STEPS_MAX:
        return []
    max_length = max(28, 200 // len(scene.moments))
    *earlier, final = [
        (index, _clear_side(scene, index), _label_versions(moment, max_length))
        for index, moment in enumerate(scene.moments)
    ]
    return [final, *earlier]


def _label_versions(moment: Moment, max_length: int) -> list[list[str]]:
    """Return the lines of a step's label twice: each in its longest form that fits, and in its shortest."""
    forms_per_line = [[moment.label]]
    forms_per_line += [_forms(change) for change in moment.sent + moment.changes]

    long_lines = []
    short_lines = []
    for forms in forms_per_line:
        usable = [form for form in forms if 0 < len(form) <= max_length and "…" not in form]
        if usable:
            long_lines.append(usable[0])
            short_lines.append(usable[-1])
    return [long_lines[:LINES_MAX], short_lines[:LINES_MAX]]


def notes_of(scene: Scene) -> list[tuple[int, int, str]]:
    """Return (moment index, UP or DOWN, text) for each note, which is an author's text beside an event."""
    return [
        (index, outward_direction(scene, moment.node), moment.note)
        for index, moment in enumerate(scene.moments)
        if moment.note and moment.node != NETWORK
    ]


def outward_direction(scene: Scene, node: int) -> int:
    """Return the direction from a node's line away from the middle of the diagram."""
    return UP if node < len(scene.nodes) / 2 else DOWN


def place_note(layout: Layout, notes: Layout, text: str, x: float, y: float, outward: int) -> bool:
    """Add a note to `notes`, and reserve its space in `layout`. Return False if other notes leave no room.

    Unlike a label, a note covers arrows and markers if it has to.
    """
    candidates = [beside(text, x, y + outward * row, side) for row, side in product(NOTE_ROWS, (RIGHT, LEFT))]
    preferred = [candidate for candidate in candidates if layout.is_free(candidate)]
    if not notes.add_first(preferred + candidates):
        return False
    layout.occupied.append(notes.labels[-1].at)
    return True


def _clear_side(scene: Scene, index: int) -> int:
    """Return LEFT if only a label on the right would reach another step of the same node, else RIGHT."""
    node = scene.moments[index].node
    before = scene.moments[:index][-LABEL_STEPS:]
    after = scene.moments[index + 1 :][:LABEL_STEPS]
    is_left_taken = any(moment.node == node for moment in before)
    is_right_taken = any(moment.node == node for moment in after)
    return LEFT if is_right_taken and not is_left_taken else RIGHT


def _forms(change: Change) -> list[str]:
    """Return the label of a change, and a shorter one without the old value or a sent message's fields.

    >>> _forms(("role", "candidate", "leader")), _forms(("→", "", "c1 Reply(7)"))
    (['role candidate→leader', 'role = leader'], ['→ c1 Reply(7)', '→ c1 Reply'])
    """
    name, before, after = change
    long_form = as_words(change)
    if name == "→":
        return [long_form, long_form.partition("(")[0]]
    return [long_form, f"{name} = {after}"] if before else [long_form]


def message_labels(arrow: Arrow) -> list[str]:
    """Return an arrow's labels, longest first: the message, its values if it has few fields, and its type."""
    has_few_fields = arrow.text.count("=") <= POSITIONAL_MAX
    values = re.sub(r"\b\w+=", "", arrow.text) if has_few_fields else arrow.text
    return [form for form in dict.fromkeys((arrow.text, values, arrow.type)) if "…" not in form]


def along_arrow(forms: Iterable[str], ends: Sequence[float]) -> Iterator[Label]:
    """Yield candidate labels beside an arrow, for each of the texts in `forms`."""
    x, y, tip_x, tip_y = ends
    dx, dy = tip_x - x, tip_y - y
    length = max(math.hypot(dx, dy), 1)
    for form in forms:
        # The distances below are fractions of the arrow's length.
        half_width = width_of(form) / 2 / length
        if half_width >= 0.5:
            continue
        for position in POSITIONS:
            middle = min(max(position, half_width), 1 - half_width)
            start = middle - half_width
            for sideways in (OFFSET / length, -OFFSET / length):
                x1 = x + dx * start + dy * sideways
                y1 = y + dy * start - dx * sideways
                x2 = x1 + dx * 2 * half_width
                y2 = y1 + dy * 2 * half_width
                yield Label(form, Segment(x1, y1, x2, y2, TEXT_RADIUS))


def beside(text: str, x: float, y: float, side: int) -> Label:
    """Return a horizontal label on the LEFT or RIGHT `side` of a point."""
    width = width_of(text)
    start = x + 11 if side > 0 else x - 11 - width
    return Label(text, Segment(start, y, start + width, y, TEXT_RADIUS))


def around(lines: Sequence[str], x: float, y: float, first_side: int) -> Iterator[list[Label]]:
    """Yield four candidate layouts for `lines`, one in each quadrant around the point (x, y)."""
    for side in (first_side, -first_side):
        for top in (y + LINE_HEIGHT, y - LINE_HEIGHT * len(lines)):
            yield [beside(line, x, top + LINE_HEIGHT * row, side) for row, line in enumerate(lines)]


def clear_of(steps: Sequence[float], labels: Iterable[Label]) -> list[Label]:
    """Leave out the labels that span the x coordinate of another step, and would seem to belong to it."""

    def spans_a_step(label: Label) -> bool:
        left, right = sorted((label.at.x1, label.at.x2))
        return any(left < x < right for x in steps)

    return [label for label in labels if not spans_a_step(label)]


def _touch(a: Segment, b: Segment) -> bool:
    """Return True if the segments cross, or an end of one is too close to the other."""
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
    # The sign of a cross product tells the side.
    start_side = dx * (b.y1 - a.y1) - dy * (b.x1 - a.x1)
    end_side = dx * (b.y2 - a.y1) - dy * (b.x2 - a.x1)
    return start_side * end_side < 0


def _distance(x: float, y: float, segment: Segment) -> float:
    """Return the distance from (x, y) to the nearest point on a segment's centre line."""
    dx, dy = segment.x2 - segment.x1, segment.y2 - segment.y1
    squared_length = dx * dx + dy * dy
    projection = ((x - segment.x1) * dx + (y - segment.y1) * dy) / (squared_length or 1)
    fraction = min(1, max(0, projection))
    return math.hypot(x - segment.x1 - fraction * dx, y - segment.y1 - fraction * dy)
