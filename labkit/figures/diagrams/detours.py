"""Bend an arrow around the events of other nodes, which would otherwise seem to relay its message."""

from collections import defaultdict
from collections.abc import Iterable

from labkit.figures.diagrams.picture_geometry import ArrowEnds
from labkit.figures.diagrams.text_boxes import Point

TOUCHING = 7
CLEARANCE = 11
"""An arrow within TOUCHING pixels of an event's centre passes it at this distance instead."""
REACH = 16
"""A bend begins this far before the events, and ends this far after them."""


def detour(ends: ArrowEnds, events: Iterable[Point]) -> tuple[str, ArrowEnds]:
    """Return the path data up to the end of the last bend, if there is one, and the straight remainder."""
    tail, tip = complex(*ends[:2]), complex(*ends[2:])
    length = abs(tip - tail)
    direction = (tip - tail) / length if length else 1
    lanes = defaultdict(list)  # an event's real part runs along the arrow, and its imaginary part across it
    for x, y in events:
        place = (complex(x, y) - tail) / direction
        if 0 < place.real < length - REACH and abs(place.imag) < TOUCHING + CLEARANCE:
            lanes[abs(y - ends.y1)].append(place)
    path = ""
    for _, places in sorted(lanes.items()):
        if any(abs(place.imag) < TOUCHING for place in places):
            points = [tail + corner * direction for corner in _bend(places)]
            path += f"M{ends.x1:.1f} {ends.y1:.1f}"
            path += "L{}Q{} {}L{}Q{} {}".format(*(f"{point.real:.1f} {point.imag:.1f}" for point in points))
            ends = ends._replace(x1=points[-1].real, y1=points[-1].imag)
    return path, ends


def _bend(places: list[complex]) -> list[complex]:
    """Return the start, control point and end of two curves: away from the arrow, and back to it."""
    along, across = [place.real for place in places], [round(place.imag) for place in places]
    aside = 1j * min(max(across) + CLEARANCE, min(across) - CLEARANCE, key=abs)
    first, last = min(along), max(along)
    away = [max(0, first - REACH), first - REACH / 2 + aside, first + aside]
    return [*away, last + aside, last + REACH / 2 + aside, last + REACH]
