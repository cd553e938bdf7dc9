"""A dependency graph of transactions, with one cycle highlighted."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from labkit.figures.display import Figure
from labkit.figures.svg import HALO, arrow_head, circle, heading, line, path, picture, text_at
from labkit.figures.theme import DASHES, FAINT, INK, NODE_COLOURS, PAPER, VIOLATION, clip
from labkit.nodes.formatting import cut

WIDTH, RADIUS, DISC = 600, 120, 17
NODES_MAX = 14
"""If a graph with a cycle has more nodes than this, only the cycle is drawn."""
LOOKS = {"ww": (INK, DASHES[1]), "wr": (NODE_COLOURS[3], ""), "rw": (NODE_COLOURS[0], DASHES[2])}
"""The colour and dash pattern of each dependency type. All other types share one style."""


class Graph(Figure):
    """A directed graph. `ring` holds the edges of the cycle to highlight.

    Each edge is a tuple that starts with (source, target, kind). ``str(edge)`` is shown as its explanation.
    """

    def __init__(
        self, edges: Iterable[Sequence[Any]], ring: Iterable[Sequence[Any]] = (), title: str = ""
    ) -> None:
        self.ring, self.title = list(ring), title
        known = list(dict.fromkeys([*self.ring, *edges]))
        if len({end for edge in known for end in edge[:2]}) > NODES_MAX and self.ring:
            known = self.ring
        self.edges = known
        self.nodes = list(dict.fromkeys(end for edge in known for end in edge[:2]))
        self.kinds = sorted({edge[2] for edge in known})
        self.nothing = "" if known else "Nothing to draw: there are no dependencies."

    def text(self) -> str:
        captions = [f"  {edge}" for edge in self.ring or self.edges]
        return "\n".join([self.title or "Dependency graph", *captions])

    def alt(self) -> str:
        return f"Dependency graph of {len(self.nodes)} transactions, {len(self.ring)} of them in a cycle"

    def svg(self) -> str:
        below = 2 * RADIUS + 2 * DISC + 60
        captions = [
            text_at(8, below + 18 * row, clip(str(edge), 92)) for row, edge in enumerate(self.ring, 2)
        ]
        parts = [heading(self.title, WIDTH), *self._legend(below)]
        thick_last = sorted(self.edges, key=self.ring.__contains__)
        parts += [self._arrow(edge, edge in self.ring) for edge in thick_last]
        parts += [*map(self._node, self.nodes), *captions]
        return picture(parts, WIDTH, below + 18 * len(captions) + 26, self.title or "Graph", self.text())

    def _place(self, node: Any) -> tuple[float, float]:
        """Return the position of `node`. Nodes are placed clockwise from the top, cycle members first."""
        turn = 2 * math.pi * self.nodes.index(node) / len(self.nodes)
        return WIDTH / 2 + 1.6 * RADIUS * math.sin(turn), 44 + DISC + RADIUS - RADIUS * math.cos(turn)

    def _node(self, node: Any) -> str:
        x, y = self._place(node)
        rim = VIOLATION if any(node in edge[:2] for edge in self.ring) else FAINT
        name = text_at(x, y + 4, cut(node if isinstance(node, str) else f"T{node}", 6), "middle")
        return circle(x, y, DISC, PAPER, stroke=rim, stroke_width=2) + name

    def _arrow(self, edge: Sequence[Any], is_thick: bool) -> str:
        """Draw an edge as a curved arrow, so that edges in opposite directions do not overlap."""
        (x1, y1), (x2, y2) = map(self._place, edge[:2])
        far = math.dist((x1, y1), (x2, y2)) or 1
        bend = max(16, far / 8)
        middle = (x1 + x2) / 2 - bend * (y2 - y1) / far, (y1 + y2) / 2 + bend * (x2 - x1) / far
        (a, b), (c, d) = _towards((x1, y1), middle), _towards((x2, y2), middle)
        colour, dashes = LOOKS.get(edge[2], (FAINT, ""))
        bow = f"M{a:.1f} {b:.1f}Q{middle[0]:.1f} {middle[1]:.1f} {c:.1f} {d:.1f}"
        shaft = path(bow, 3 if is_thick else 1.2, stroke=colour, stroke_dasharray=dashes)
        out = bend / 2 + 14  # just outside the curve's apex
        x, y = (x1 + x2) / 2 - out * (y2 - y1) / far, (y1 + y2) / 2 + out * (x2 - x1) / far + 4
        label = text_at(x, y, edge[2], "middle", **HALO)
        return shaft + path(arrow_head(*middle, c, d), 0, fill=colour) + (label if is_thick else "")

    def _legend(self, y: float) -> Iterator[str]:
        for place, kind in enumerate(self.kinds):
            colour, dashes = LOOKS.get(kind, (FAINT, ""))
            yield line(8 + 90 * place, y - 4, 38 + 90 * place, y - 4, colour, 2, stroke_dasharray=dashes)
            yield text_at(44 + 90 * place, y, kind)


def _towards(start: tuple[float, float], end: tuple[float, float]) -> tuple[float, float]:
    """Return the point where the line from `start` to `end` leaves the circle drawn around `start`."""
    far = math.dist(start, end) or 1
    return start[0] + (end[0] - start[0]) * DISC / far, start[1] + (end[1] - start[1]) * DISC / far
