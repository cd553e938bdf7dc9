"""The candidate positions of a space-time diagram's labels: beside an event, or along a message's arrow.

picture.py offers the candidates to a ``LabelLayout``, which takes one that overlaps nothing. An arrow's label
also has several *forms* to try, such as "Vote(term=3)", "Vote(3)" and "Vote". js/labels.js does the same for
the interactive diagram.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import product

from labkit.figures.diagrams.label_layout import Label, LabelLayout, Segment
from labkit.figures.diagrams.scene import NETWORK, Arrow, Scene
from labkit.state.text import POSITIONAL_MAX

# Half the thickness of a label, an arrow (including its head) and an event marker, in pixels.
TEXT_RADIUS = 5.5
ARROW_RADIUS = 3.0
MARKER_RADIUS = 5.0

# Directions, as the sign of a change in x or y.
LEFT = UP = -1
RIGHT = DOWN = 1

LINE_HEIGHT = 12
ARROW_GAP = 9.0
"""The distance in pixels from an arrow to the centre line of its label."""
POSITIONS = (0.5, 0.35, 0.65, 0.2, 0.8)
"""The candidate positions for a label's centre, as fractions of the arrow's length."""
NOTE_ROWS = (24, 12, -14, -26)
"""The candidate distances in pixels from a node's line to a note, away from the middle of the diagram."""
SIDE_GAP = 11
"""The horizontal distance in pixels from an event to its label."""


def label_beside(text: str, x: float, y: float, side: int) -> Label:
    """Return a horizontal label on the LEFT or RIGHT `side` of a point."""
    width = width_of(text)
    start = x + SIDE_GAP if side == RIGHT else x - SIDE_GAP - width
    return Label(text, Segment(start, y, start + width, y, TEXT_RADIUS))


def candidates_around(lines: Sequence[str], x: float, y: float, first_side: int) -> Iterator[list[Label]]:
    """Yield four candidate layouts for `lines`, one in each quadrant around the point (x, y)."""
    for side in (first_side, -first_side):
        for top in (y + LINE_HEIGHT, y - LINE_HEIGHT * len(lines)):
            yield [label_beside(line, x, top + LINE_HEIGHT * row, side) for row, line in enumerate(lines)]


def without_labels_spanning(step_xs: Sequence[float], labels: Iterable[Label]) -> list[Label]:
    """Leave out the labels that span the x coordinate of another step, and would seem to belong to it."""

    def spans_a_step(label: Label) -> bool:
        left, right = sorted((label.area.x1, label.area.x2))
        return any(left < x < right for x in step_xs)

    return [label for label in labels if not spans_a_step(label)]


def message_labels(arrow: Arrow) -> list[str]:
    """Return an arrow's labels, longest first: the message, its values if it has few fields, and its type."""
    has_few_fields = arrow.text.count("=") <= POSITIONAL_MAX
    # "Vote(term=3)" becomes "Vote(3)".
    values = re.sub(r"\b\w+=", "", arrow.text) if has_few_fields else arrow.text
    return [form for form in dict.fromkeys((arrow.text, values, arrow.type)) if "…" not in form]


def candidates_along_arrow(forms: Iterable[str], ends: Sequence[float]) -> Iterator[Label]:
    """Yield candidate labels beside an arrow, for each of the texts in `forms`."""
    x, y, tip_x, tip_y = ends
    dx = tip_x - x
    dy = tip_y - y
    length = max(math.hypot(dx, dy), 1)
    for form in forms:
        # The distances below are fractions of the arrow's length.
        half_width = width_of(form) / 2 / length
        if half_width >= 0.5:  # the text is longer than the arrow
            continue
        for position in POSITIONS:
            middle = min(max(position, half_width), 1 - half_width)
            start = middle - half_width
            for sideways in (ARROW_GAP / length, -ARROW_GAP / length):
                # (dx, dy) points along the arrow, and (dy, -dx) is at a right angle to it.
                x1 = x + dx * start + dy * sideways
                y1 = y + dy * start - dx * sideways
                x2 = x1 + dx * 2 * half_width
                y2 = y1 + dy * 2 * half_width
                yield Label(form, Segment(x1, y1, x2, y2, TEXT_RADIUS))


def notes_of(scene: Scene) -> list[tuple[int, int, str]]:
    """Return (event index, UP or DOWN, text) for each note, which is an author's text beside an event."""
    return [
        (index, outward_direction(scene, event.node), event.note)
        for index, event in enumerate(scene.moments)
        if event.note and event.node != NETWORK
    ]


def outward_direction(scene: Scene, node: int) -> int:
    """Return the direction from a node's line away from the middle of the diagram."""
    return UP if node < len(scene.nodes) / 2 else DOWN


class NoteLayout:
    """Places the author's notes. A note may cover arrows and markers if it must, but never another note."""

    def __init__(self, layout: LabelLayout) -> None:
        self._layout = layout
        self._notes = LabelLayout([], layout.left, layout.right)

    def place_note(self, text: str, x: float, y: float, outward: int) -> Segment | None:
        """Reserve an area near (x, y) in the diagram's layout. Return it, or None if there is no room."""
        candidates = [
            label_beside(text, x, y + outward * distance, side)
            for distance, side in product(NOTE_ROWS, (RIGHT, LEFT))
        ]
        preferred = [candidate for candidate in candidates if self._layout.is_free(candidate)]
        if not self._notes.add_first(preferred + candidates):
            return None
        area = self._notes.labels[-1].area
        self._layout.occupied.append(area)
        return area


def width_of(text: str) -> float:
    """Estimate the width of `text` in pixels, in an 11 px font.

    The estimate is deliberately high, because fonts vary between browsers.
    """
    return sum(map(_character_width, text))


def _character_width(character: str) -> float:
    if character in " ,.:;'()[]ijltfr":
        return 4.4
    if ord(character) > 0x2E7F:  # Chinese, Japanese, Korean and emoji
        return 15.0
    if character in "mwMW=→…@%":
        return 10.6
    return 7.4
