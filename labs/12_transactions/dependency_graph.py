"""A dependency graph of transactions, with one cycle highlighted.

In a cycle such as ``[(1, 2, "rw"), (2, 1, "rw")]``, each transaction must come before the other, so the
history is not serializable.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from labkit.figures import (
    DASHES,
    FAINT,
    HALO,
    INK,
    NODE_COLOURS,
    PAPER,
    VIOLATION,
    Figure,
    arrow_head,
    circle,
    clip,
    heading,
    line,
    path,
    picture,
    text_at,
)
from labkit.testing import cut

WIDTH = 600
ELLIPSE_RADIUS = 120
"""The vertical radius of the ellipse on which the nodes lie."""
NODE_RADIUS = 17
LINE_HEIGHT = 18
NODES_MAX = 14
"""If a graph with a cycle has more nodes than this, only the cycle is drawn."""
EDGE_STYLES = {"ww": (INK, DASHES[1]), "wr": (NODE_COLOURS[3], ""), "rw": (NODE_COLOURS[0], DASHES[2])}
"""The colour and dash pattern of write-write, write-read and read-write dependencies."""
OTHER_EDGE_STYLE = (FAINT, "")

Point = tuple[float, float]


class Graph(Figure):
    """A directed graph. `ring` holds the edges of the cycle to highlight.

    Each edge is a tuple that starts with (source, target, kind). ``str(edge)`` is shown as its explanation.
    """

    def __init__(
        self, edges: Iterable[Sequence[Any]], ring: Iterable[Sequence[Any]] = (), title: str = ""
    ) -> None:
        self.ring = list(ring)
        self.title = title
        self.edges = list(dict.fromkeys([*self.ring, *edges]))
        if self.ring and len(_nodes_of(self.edges)) > NODES_MAX:
            self.edges = self.ring
        self.nodes = _nodes_of(self.edges)
        self.kinds = sorted({kind for _source, _target, kind, *_ in self.edges})
        self.nothing = "" if self.edges else "Nothing to draw: there are no dependencies."

    def text(self) -> str:
        captions = [f"  {edge}" for edge in self.ring or self.edges]
        return "\n".join([self.title or "Dependency graph", *captions])

    def alt(self) -> str:
        return f"Dependency graph of {len(self.nodes)} transactions, {len(self.ring)} of them in a cycle"

    def svg(self) -> str:
        legend_y = 2 * ELLIPSE_RADIUS + 2 * NODE_RADIUS + 60
        parts = [heading(self.title, WIDTH), *self._legend(legend_y)]

        cycle_last = sorted(self.edges, key=lambda edge: edge in self.ring)  # so that it is drawn on top
        parts += [self._arrow(edge, is_in_cycle=edge in self.ring) for edge in cycle_last]
        parts += [self._node(node) for node in self.nodes]
        for row, edge in enumerate(self.ring, start=2):  # leave a blank line below the legend
            parts.append(text_at(8, legend_y + LINE_HEIGHT * row, clip(str(edge), 92)))

        height = legend_y + LINE_HEIGHT * len(self.ring) + 26
        return picture(parts, WIDTH, height, self.title or "Graph", self.text())

    def _centre(self, node: Any) -> tuple[float, float]:
        """Return the position of `node`. Nodes are placed clockwise from the top, cycle members first."""
        angle = 2 * math.pi * self.nodes.index(node) / len(self.nodes)
        centre_y = 44 + NODE_RADIUS + ELLIPSE_RADIUS
        horizontal_radius = 1.6 * ELLIPSE_RADIUS
        return WIDTH / 2 + horizontal_radius * math.sin(angle), centre_y - ELLIPSE_RADIUS * math.cos(angle)

    def _node(self, node: Any) -> str:
        x, y = self._centre(node)
        rim = VIOLATION if node in _nodes_of(self.ring) else FAINT
        name = node if isinstance(node, str) else f"T{node}"
        disc = circle(x, y, NODE_RADIUS, PAPER, stroke=rim, stroke_width=2)
        return disc + text_at(x, y + 4, cut(name, 6), "middle")

    def _arrow(self, edge: Sequence[Any], is_in_cycle: bool) -> str:
        """Draw an edge as a curved arrow, so that edges in opposite directions do not overlap."""
        source, target, kind, *_ = edge
        start = self._centre(source)
        end = self._centre(target)
        bend = max(16, math.dist(start, end) / 8)
        control = _beside_midpoint(start, end, bend)  # of a quadratic Bézier curve
        tail = _rim_point(start, control)
        tip = _rim_point(end, control)

        colour, dashes = EDGE_STYLES.get(kind, OTHER_EDGE_STYLE)
        curve = f"M{_coordinates(tail)}Q{_coordinates(control)} {_coordinates(tip)}"
        shaft = path(curve, width=3 if is_in_cycle else 1.2, stroke=colour, stroke_dasharray=dashes)
        head = path(arrow_head(*control, *tip), width=0, fill=colour)
        if not is_in_cycle:
            return shaft + head

        x, y = _beside_midpoint(start, end, bend / 2 + 14)  # just outside the curve's apex
        return shaft + head + text_at(x, y + 4, kind, "middle", **HALO)

    def _legend(self, y: float) -> Iterator[str]:
        for index, kind in enumerate(self.kinds):
            colour, dashes = EDGE_STYLES.get(kind, OTHER_EDGE_STYLE)
            x = 8 + 90 * index
            yield line(x, y - 4, x + 30, y - 4, colour, width=2, stroke_dasharray=dashes)
            yield text_at(x + 36, y, kind)


def _nodes_of(edges: Iterable[Sequence[Any]]) -> list[Any]:
    """Return the nodes that the edges connect, in order of first appearance."""
    nodes = []
    for source, target, *_ in edges:
        nodes += [source, target]
    return list(dict.fromkeys(nodes))


def _coordinates(point: Point) -> str:
    x, y = point
    return f"{x:.1f} {y:.1f}"


def _beside_midpoint(start: Point, end: Point, distance: float) -> Point:
    """Return the point at `distance` from the middle of a line, at a right angle to it."""
    x1, y1 = start
    x2, y2 = end
    length = math.dist(start, end) or 1
    return (x1 + x2) / 2 - distance * (y2 - y1) / length, (y1 + y2) / 2 + distance * (x2 - x1) / length


def _rim_point(start: Point, end: Point) -> Point:
    """Return the point where the line from `start` to `end` leaves the circle drawn around `start`."""
    x1, y1 = start
    x2, y2 = end
    length = math.dist(start, end) or 1
    return x1 + (x2 - x1) * NODE_RADIUS / length, y1 + (y2 - y1) * NODE_RADIUS / length
