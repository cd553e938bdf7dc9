"""The pixel positions in a static space-time diagram.

Lanes are horizontal, and time runs to the right. A moment is at ``(x(moment.at), y(moment.node))``.
"""

from typing import NamedTuple

from labkit.figures.diagrams.axis import Axis
from labkit.figures.diagrams.labels import outward_direction
from labkit.figures.diagrams.scene import Arrow, Scene, SceneEvent
from labkit.figures.diagrams.signs import ON_LANE, ROUTINE, SIGNS
from labkit.support.state.text import cut

WIDTH = 760
TOP = 50
"""The height of the space for the heading."""
STEPS_HEIGHT_MAX = 310
"""The lanes of a counterexample share this many pixels, so that it fits on a screen."""
SPACING_MIN = 20
LANE_END = WIDTH - 12.0
"""The x coordinate at which the lanes end."""
RIGHT_MARGIN = 24
MARKER_SPACING = 11
NAME_MAX = 12
"""A node's name is truncated to this many characters."""
DENSE_ABOVE = 150
"""A diagram of more messages than this is *dense*, and omits routine markers such as timers."""
STUB_LENGTH = 22.0
"""The horizontal length, in pixels, of the arrow for a message that never arrives."""
STUB_REACH = 0.44
"""The fraction of the way to the destination's lane that such an arrow covers."""
DROPPED_REACH = 0.93
"""The same fraction for a message that is dropped at its destination."""
ARRIVED = ("arrived", "again")
"""The values of ``Arrow.fate`` for a message that was delivered. "again" is a duplicate."""


class ArrowEnds(NamedTuple):
    """An arrow's tail (x1, y1) and tip (x2, y2)."""

    x1: float
    y1: float
    x2: float
    y2: float


class PlacedMarker(NamedTuple):
    """A marker's letter in ``SceneEvent.marks``, and its centre."""

    mark: str
    x: float
    y: float


class DiagramGeometry:
    """Converts the times and nodes of `scene` to pixels."""

    def __init__(self, scene: Scene) -> None:
        self.scene = scene
        self.axis = Axis.of(scene)
        self.is_dense = len(scene.arrows) > DENSE_ABOVE
        self._lane_spacing = _lane_spacing(scene)

        longest_name = max((len(cut(name, NAME_MAX)) for name in scene.nodes), default=2)
        self.left = 24.0 + 8 * longest_name
        """The x coordinate at which the lanes begin, after the nodes' names."""
        self.right = LANE_END

        room_for_markers = 56 if scene.unit == "step" else 52
        self.bottom = TOP + self._lane_spacing * (len(scene.nodes) - 1) + room_for_markers
        """The y coordinate of the time axis."""

    def x(self, time: float) -> float:
        return self.left + self.axis.fraction(time) * (WIDTH - self.left - RIGHT_MARGIN)

    def y(self, node: int) -> float:
        return TOP + 16.0 + self._lane_spacing * node

    def centre(self, moment: SceneEvent) -> tuple[float, float]:
        """Return the position of an event's dot."""
        return self.x(moment.at), self.y(moment.node)

    def arrow_ends(self, arrow: Arrow) -> ArrowEnds:
        x1, y1 = self.x(arrow.sent), self.y(arrow.source)
        y2 = self.y(arrow.destination)
        if arrow.fate in ARRIVED:
            if y1 == y2:  # a message to oneself would be hidden by the lane
                y2 -= 10
            return ArrowEnds(x1, y1, self.x(arrow.received), y2)
        if arrow.received > arrow.sent and arrow.fate == "lost":  # dropped at the destination
            return ArrowEnds(x1, y1, self.x(arrow.received), y1 + (y2 - y1) * DROPPED_REACH)
        # Lost when it was sent, or still in flight: the arrow stops before it is halfway.
        return ArrowEnds(x1, y1, min(x1 + STUB_LENGTH, WIDTH - 8.0), y1 + (y2 - y1) * STUB_REACH)

    def is_drawn(self, mark: str) -> bool:
        return mark in SIGNS and not (self.is_dense and mark in ROUTINE)

    def markers(self, moment: SceneEvent) -> list[PlacedMarker]:
        """Place an event's markers: those in ON_LANE on its dot, and the others stacked above or below it."""
        x, y = self.centre(moment)
        marks = [mark for mark in dict.fromkeys(moment.marks) if self.is_drawn(mark)]
        placed = [PlacedMarker(mark, x, y) for mark in marks if mark in ON_LANE]

        row_offset = MARKER_SPACING * outward_direction(self.scene, moment.node)
        stacked_marks = [mark for mark in marks if mark not in ON_LANE]
        for row, mark in enumerate(stacked_marks, 1):
            placed.append(PlacedMarker(mark, x, y + row_offset * row))
        return placed


def _lane_spacing(scene: Scene) -> int:
    """Return the distance between adjacent lanes, which shrinks as the number of nodes grows."""
    node_count = max(1, len(scene.nodes))
    spacing = min(96, 210 // node_count + 16)
    if scene.unit == "step" and node_count > 1:
        return min(spacing, max(SPACING_MIN, STEPS_HEIGHT_MAX // (node_count - 1)))
    return spacing
