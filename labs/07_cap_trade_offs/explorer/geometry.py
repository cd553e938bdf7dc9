"""Where the regions, the cuts and the messages lie on the map."""

from __future__ import annotations

import math
from typing import NamedTuple

from .regions import Link, components, link_between, links_around


class Point(NamedTuple):
    """A position on the map."""

    x: float
    y: float

    def towards(self, other: Point, distance: float) -> Point:
        """The point at this distance in the direction of `other`."""
        share = distance / math.dist(self, other)
        return Point(self.x + share * (other.x - self.x), self.y + share * (other.y - self.y))


class Wall(NamedTuple):
    """A straight line that crosses exactly these cut links."""

    links: frozenset[Link]
    start: Point
    end: Point


MAP_HEIGHT = 280
BOX_WIDTH, BOX_HEIGHT = 82, 40
POSITIONS = {
    "Amsterdam": Point(200, 86),
    "Tokyo": Point(352, 134),
    "Singapore": Point(312, 240),
    "São Paulo": Point(88, 240),
    "Virginia": Point(48, 134),
}
RING = tuple(POSITIONS)
"""The regions in clockwise order."""


def middle(one: str, other: str) -> Point:
    """The middle of a link."""
    a, b = POSITIONS[one], POSITIONS[other]
    return Point((a.x + b.x) / 2, (a.y + b.y) / 2)


def label_point(link: Link) -> Point:
    """The middle of a link, except for the two links whose labels would overlap there."""
    nearer = {("Virginia", "Singapore"): "Virginia", ("São Paulo", "Tokyo"): "Tokyo"}.get(link)
    return middle(*link).towards(POSITIONS[nearer], 6) if nearer else middle(*link)


def wall(cuts: frozenset[Link]) -> Wall | None:
    """The wall around two neighbors that are cut off together. Other cuts are marked link by link."""
    groups = list(map(set, components(cuts)))
    for index in range(len(RING)):
        before, first, second, after, _ = RING[index:] + RING[:index]
        if {first, second} in groups:
            return Wall(links_around((first, second)), middle(before, first), middle(second, after))
    return None


def cut_point(source: str, destination: str, cuts: frozenset[Link]) -> Point:
    """Where a message is lost: at the wall, or else in the middle of its link."""
    barrier = wall(cuts)
    if barrier is None or link_between(source, destination) not in barrier.links:
        return middle(source, destination)
    start, end = POSITIONS[source], POSITIONS[destination]
    _, a, b = barrier
    near, far = (abs((b.x - a.x) * (at.y - a.y) - (b.y - a.y) * (at.x - a.x)) for at in (start, end))
    return start.towards(end, math.dist(start, end) * near / (near + far))


def lane(source: str, destination: str, offset: float) -> tuple[Point, Point]:
    """The ends of an arrow between two regions' boxes, `offset` to the right of their link."""
    a, b = POSITIONS[source], POSITIONS[destination]
    length = math.dist(a, b)
    right_x, right_y = offset * (a.y - b.y) / length, offset * (b.x - a.x) / length
    start, end = (Point(at.x + right_x, at.y + right_y) for at in (a, b))
    return _outside(a, start, end), _outside(b, end, start)


def _outside(box: Point, point: Point, goal: Point) -> Point:
    while abs(point.x - box.x) < BOX_WIDTH / 2 + 3 and abs(point.y - box.y) < BOX_HEIGHT / 2 + 3:
        point = point.towards(goal, 1)
    return point
