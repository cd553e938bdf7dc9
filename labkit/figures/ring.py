"""A snapshot of a cluster, as an SVG ring of nodes and as a text table. It is the live panel's fallback.

`state` is the dict that ``Panel.look`` returns. Its "cuts" are the (source, destination) links that drop all
messages, and each of its "nodes" looks like this, where "entries" is the length of the node's log::

    {"name": "n1", "status": "up", "role": "leader", "era": "term 2", "leads": True,
     "entries": 5, "committed": 4}
"""

import math
from collections.abc import Sequence
from itertools import combinations
from typing import Any

from labkit.figures.display import Figure
from labkit.figures.svg import circle, cross, line, picture, text_at
from labkit.figures.theme import FAINT, INK, PAPER, node_colours

NODE_RADIUS = 34
MARGIN = 40
CROSS_CLEARANCE = 14
"""The distance at which a cross no longer seems to cut another link."""
CROSS_PARTS = (0.68, 0.72, 0.64, 0.76, 0.6, 0.8, 0.84)
"""How far along its link the cross for one direction may be, in order of preference."""

Point = tuple[float, float]
Ends = tuple[Point, Point]


def ring(state: dict[str, Any]) -> str:
    """Draw the nodes in a ring, each with its role and term. Cut links are dashed and crossed out."""
    names = [node["name"] for node in state["nodes"]]
    (width, height), centres = ring_layout(len(names))
    places = dict(zip(names, centres, strict=True))
    cuts = {tuple(ends) for ends in state["cuts"]}

    links = []
    for index, name in enumerate(names):
        links += [_link(places, name, earlier, cuts) for earlier in names[:index]]
    nodes = map(_node, state["nodes"], places.values(), node_colours(names))
    title = "Cluster of " + ", ".join(names)
    return picture([*links, *nodes], width, height, title, as_table(state))


def ring_layout(count: int) -> tuple[tuple[int, int], list[tuple[float, float]]]:
    """Return the size of a ring of `count` nodes, and their centres, clockwise from the top."""
    radius = max(115, 13 * count)
    angles = [2 * math.pi * index / count for index in range(count)]
    centres = [
        (MARGIN + radius * (1 + math.sin(angle)), MARGIN + radius * (1 - math.cos(angle))) for angle in angles
    ]
    lowest = max((y for _, y in centres), default=0)
    return (2 * (radius + MARGIN), round(lowest) + MARGIN), centres


def _link(centres: dict[str, Point], a: str, b: str, cuts: set[tuple[str, ...]]) -> str:
    """Draw the link between the nodes `a` and `b`."""
    start = centres[a]
    end = centres[b]
    is_cut_a_to_b = (a, b) in cuts
    is_cut_b_to_a = (b, a) in cuts
    if not is_cut_a_to_b and not is_cut_b_to_a:
        return line(*start, *end, FAINT, width=1.5)

    dashed = line(*start, *end, INK, width=2, stroke_dasharray="4 5")
    other_links = [(centres[c], centres[d]) for c, d in combinations(centres, 2) if {c, d} != {a, b}]
    crosses = cross_places((start, end), other_links, is_cut_a_to_b, is_cut_b_to_a)
    return dashed + "".join(cross(x, y, half=5, width=2.6) for x, y in crosses)


def cross_places(ends: Ends, others: Sequence[Ends], there: bool, back: bool) -> list[Point]:
    """Return the centres of the crosses on a cut link, clear of the `others`. js/panel.js does the same.

    Each direction that is cut gets a cross near the unreachable node. If both are cut and no other link
    passes the middle, they share one cross there. `there` is true if the link is cut from its first end to
    its second, and `back` if it is cut in the other direction.
    """
    (x1, y1), (x2, y2) = ends

    def point_at(fraction: float) -> Point:
        return x1 + (x2 - x1) * fraction, y1 + (y2 - y1) * fraction

    def clearance(fraction: float) -> float:
        """Return the distance to the nearest other link, capped so that all clear positions tie."""
        return min([CROSS_CLEARANCE, *(distance_to_line(point_at(fraction), other) for other in others)])

    if there and back and clearance(0.5) == CROSS_CLEARANCE:
        return [point_at(0.5)]

    # Of the positions that the node's circle does not hide, take the clearest. Ties go to the earliest.
    visible = [fraction for fraction in CROSS_PARTS if (1 - fraction) * math.dist(*ends) > NODE_RADIUS]
    best = max(visible, key=clearance, default=0.55)
    crosses = []
    if there:
        crosses.append(point_at(best))
    if back:
        crosses.append(point_at(1 - best))
    return crosses


def distance_to_line(point: Point, ends: Ends) -> float:
    """Return the distance from `point` to the line through `ends`."""
    x, y = point
    (x1, y1), (x2, y2) = ends
    return abs((x2 - x1) * (y - y1) - (y2 - y1) * (x - x1)) / math.dist(*ends)


def _node(node: dict[str, Any], centre: tuple[float, float], colour: str) -> str:
    x, y = centre
    is_up = node["status"] == "up"
    leads = node.get("leads")
    disc = circle(
        x,
        y,
        NODE_RADIUS,
        colour if is_up else PAPER,
        fill_opacity="0.35" if leads else "0.1",
        stroke=colour,
        stroke_width=6 if leads else 2,
        stroke_dasharray="" if is_up else "5 4",
    )

    details = [text for text in (_status(node), node["era"]) if text]
    top = y + 5 - 7 * len(details)
    labels = [text_at(x, top + 14 * row, text, "middle") for row, text in enumerate(details, 1)]
    name = text_at(x, top, node["name"], "middle", font_size=15, font_weight="bold")
    return "".join([circle(x, y, NODE_RADIUS, PAPER), disc, name, *labels])


def _status(node: dict[str, Any]) -> str:
    """Return the role of a running node, and otherwise "down" or "paused"."""
    status: str = node["role"] if node["status"] == "up" else node["status"]
    return status


def as_table(state: dict[str, Any]) -> str:
    """Format the state as text: one line per node, then the cut links and any invariant violation."""
    lines = []
    for node in state["nodes"]:
        log = "" if node.get("entries") is None else f"log {node['entries']}, committed {node['committed']}"
        status = _status(node) or "up"
        lines.append(f"{node['name']:<6} {status:<10} {node['era']:<8} {log}".rstrip())

    cuts = ", ".join(f"{a} ✗ {b}" for a, b in state["cuts"])
    lines.append(f"links cut: {cuts}" if cuts else "all links are up")
    if state["violation"]:
        lines.append(state["violation"])
    return "\n".join(lines)


class ClusterFigure(Figure):
    """A static figure of a cluster. `state` is a result of ``Panel.look``."""

    def __init__(self, state: dict[str, Any]) -> None:
        self.state = state

    def svg(self) -> str:
        return ring(self.state)

    def text(self) -> str:
        return as_table(self.state)

    def alt(self) -> str:
        shows_clients = any(node["name"] in self.state["clients"] for node in self.state["nodes"])
        members = "nodes and clients" if shows_clients else "nodes"
        return f"Cluster of {len(self.state['nodes'])} {members}, {len(self.state['cuts'])} links cut"
