"""The texts of a space-time diagram's labels, and the candidate positions for each.

Space is scarce, so a label has several *forms*, such as "Vote(term=3)", "Vote(3)" and "Vote", and several
positions. picture_text.py offers these candidates to a ``LabelLayout``, which takes one that overlaps
nothing. js/labels.js does the same for the interactive diagram.

Three things are labelled: a message's arrow, a *step* (an event, or ``SceneEvent``, in a diagram whose events
are numbered instead of timed), and an event to which a lab's author has attached a *note*.
The code calls an event a *moment*. A label of several lines has two *versions*: all long forms, or all short.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import product
from typing import NamedTuple

from labkit.figures.label_layout import Label, LabelLayout, Segment
from labkit.figures.scene import NETWORK, Arrow, Change, Scene, SceneEvent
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
ARROW_GAP = 9.0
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
SIDE_GAP = 11
"""The horizontal distance in pixels from an event to its label."""


class StepLabel(NamedTuple):
    """The label of one step, before it is placed."""

    moment_index: int  # into ``Scene.moments``
    preferred_side: int  # LEFT or RIGHT
    versions: list[list[str]]  # the lines in their long forms, and the lines in their short forms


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


def step_labels(scene: Scene) -> list[StepLabel]:
    """Return each step's label. The final step matters most, so it comes first and has first pick of space.

    A line that is much wider than a step, or that holds a truncated value ("…"), is left out.
    """
    if scene.unit != "step" or not 0 < len(scene.moments) <= STEPS_MAX:
        return []
    max_length = max(28, 200 // len(scene.moments))  # in characters; fewer steps leave more room for each
    *earlier, final = [
        StepLabel(index, _preferred_side(scene, index), _label_versions(moment, max_length))
        for index, moment in enumerate(scene.moments)
    ]
    return [final, *earlier]


def _label_versions(moment: SceneEvent, max_length: int) -> list[list[str]]:
    """Return the lines of a step's label twice: each in its longest form that fits, and in its shortest."""
    forms_per_line = [[moment.label]]
    forms_per_line += [_long_and_short_form(change) for change in moment.sent + moment.changes]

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


def place_note(
    layout: LabelLayout, only_notes: LabelLayout, text: str, x: float, y: float, outward: int
) -> Segment | None:
    """Reserve an area near (x, y) for a note in both layouts. Return it, or None if there is no room.

    A note prefers an area that is free in `layout`. Failing that, it may cover arrows and markers, but never
    another note. That is why `only_notes` tracks the notes separately.
    """
    candidates = [
        label_beside(text, x, y + outward * distance, side)
        for distance, side in product(NOTE_ROWS, (RIGHT, LEFT))
    ]
    preferred = [candidate for candidate in candidates if layout.is_free(candidate)]
    if not only_notes.add_first(preferred + candidates):
        return None
    area = only_notes.labels[-1].area
    layout.occupied.append(area)
    return area


def _preferred_side(scene: Scene, index: int) -> int:
    """Return LEFT if only a label on the right would reach another step of the same node, else RIGHT."""
    node = scene.moments[index].node
    before = scene.moments[:index][-LABEL_STEPS:]
    after = scene.moments[index + 1 :][:LABEL_STEPS]
    is_left_taken = any(moment.node == node for moment in before)
    is_right_taken = any(moment.node == node for moment in after)
    return LEFT if is_right_taken and not is_left_taken else RIGHT


def _long_and_short_form(change: Change) -> list[str]:
    """Word a state change, or a sent message, which is stored as a change with the name "→".

    >>> _long_and_short_form(("role", "candidate", "leader"))
    ['role candidate→leader', 'role = leader']
    >>> _long_and_short_form(("→", "", "c1 Reply(7)"))
    ['→ c1 Reply(7)', '→ c1 Reply']
    """
    name, before, after = change
    long_form = as_words(change)
    if name == "→":
        return [long_form, long_form.partition("(")[0]]
    if not before:
        return [long_form]
    return [long_form, f"{name} = {after}"]


def message_labels(arrow: Arrow) -> list[str]:
    """Return an arrow's labels, longest first: the message, its values if it has few fields, and its type."""
    has_few_fields = arrow.text.count("=") <= POSITIONAL_MAX
    # "Vote(term=3)" becomes "Vote(3)".
    values = re.sub(r"\b\w+=", "", arrow.text) if has_few_fields else arrow.text
    return [form for form in dict.fromkeys((arrow.text, values, arrow.type)) if "…" not in form]


def candidates_along_arrow(forms: Iterable[str], ends: Sequence[float]) -> Iterator[Label]:
    """Yield candidate labels beside an arrow, for each of the texts in `forms`."""
    x, y, tip_x, tip_y = ends
    dx, dy = tip_x - x, tip_y - y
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


def clear_of(step_xs: Sequence[float], labels: Iterable[Label]) -> list[Label]:
    """Leave out the labels that span the x coordinate of another step, and would seem to belong to it."""

    def spans_a_step(label: Label) -> bool:
        left, right = sorted((label.area.x1, label.area.x2))
        return any(left < x < right for x in step_xs)

    return [label for label in labels if not spans_a_step(label)]
