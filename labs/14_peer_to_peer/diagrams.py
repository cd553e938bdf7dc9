"""Diagrams for lab 14: routes on the identifier ring, ring pointers, and Kademlia's binary tree."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from itertools import pairwise

from checks import listed
from checks_b_model import Members, first_live
from given import ID_BITS, RING_SIZE, identifier_of

from labkit import NodeId
from labkit.figures import (
    BAND,
    FAINT,
    HALO,
    INK,
    NODE_COLOURS,
    PAPER,
    Figure,
    arrow_head,
    circle,
    heading,
    line,
    path,
    picture,
    text_at,
)

Point = tuple[float, float]
ORANGE, SKY, GREEN, BLUE = NODE_COLOURS[:4]
RED = "#b2182b"


def on_circle(centre: Point, radius: float, fraction: float) -> Point:
    """Return the point at this fraction of a clockwise turn from the top."""
    angle = 2 * math.pi * fraction
    return centre[0] + radius * math.sin(angle), centre[1] - radius * math.cos(angle)


def arrow(
    start: Point,
    end: Point,
    gap: float,
    colour: str,
    *,
    bend: float = 0,
    dashes: str = "",
    is_bold: bool = False,
) -> str:
    """Draw an arrow that stops `gap` short of its end. A positive `bend` curves it to its right."""
    dx, dy = end[0] - start[0], end[1] - start[1]
    if dx == dy == 0:
        return ""
    x, y = start[0] + dx / 2 - dy * bend, start[1] + dy / 2 + dx * bend
    shrink = min(1, gap / math.hypot(end[0] - x, end[1] - y))
    tip = end[0] + (x - end[0]) * shrink, end[1] + (y - end[1]) * shrink
    curve = f"M{start[0]:.1f} {start[1]:.1f}Q{x:.1f} {y:.1f} {tip[0]:.1f} {tip[1]:.1f}"
    head = path(arrow_head(x, y, *tip), 0, fill=colour)
    return path(curve, 3 if is_bold else 1.4, stroke=colour, stroke_dasharray=dashes) + head


class RouteDiagram(Figure):
    """All nodes at their places on the identifier ring, with one arrow for each hop of a lookup."""

    def __init__(self, title: str, nodes: Sequence[NodeId], route: Sequence[NodeId], key: int) -> None:
        self.title, self.nodes, self.route, self.key = title, nodes, route, key

    def text(self) -> str:
        shown = self.route if len(self.route) <= 12 else [*self.route[:4], "...", self.route[-1]]
        return f"{self.title}\nkey {self.key}, {len(self.route) - 1} hops: {' → '.join(shown)}"

    def svg(self) -> str:
        centre = (290, 235)

        def at(node: NodeId | int, radius: float = 170) -> Point:
            return on_circle(centre, radius, identifier_of(node) / RING_SIZE)

        def label(node: NodeId | int, text: str) -> str:
            x, y = at(node, 182)
            return text_at(x, y + 4, text, "start" if x > centre[0] else "end", font_size=12, **HALO)

        parts = [heading(self.title, 580), circle(*centre, 170, "none", stroke=BAND, stroke_width=2)]
        parts += [circle(*at(node), 2, FAINT) for node in self.nodes]
        is_short = len(self.route) <= 12
        parts += [arrow(at(a), at(b), 3, BLUE, bend=0.35 * is_short) for a, b in pairwise(self.route)]
        parts += [circle(*at(self.route[0]), 5, ORANGE), label(self.route[0], f"start: {self.route[0]}")]
        parts += [line(*at(self.key, 163), *at(self.key, 179), GREEN, 3), label(self.key, f"key {self.key}")]
        parts.append(text_at(290, 56, "0", "middle"))
        parts.append(text_at(290, 432, f"{len(self.route) - 1} hops", "middle", font_size=13))
        return picture(parts, 580, 442, self.title, self.text())


class PointerDiagram(Figure):
    """Snapshots of a small ring, four to a row. The nodes are evenly spaced, in identifier order."""

    def __init__(self, title: str, nodes: Sequence[NodeId], frames: Sequence[tuple[str, Members]]) -> None:
        self.title, self.nodes, self.frames = title, nodes, frames

    def text(self) -> str:
        lines = [self.title]
        for label, members in self.frames:
            pointers = (f"{p.predecessor} < {node} > {listed(p.successors)}" for node, p in members.items())
            lines.append(f"{label}: {' | '.join(pointers)}")
        return "\n".join(lines)

    def svg(self) -> str:
        columns = 3 if len(self.frames) in (5, 6) else 4
        longest = max((len(p.successors) for _, members in self.frames for p in members.values()), default=0)
        frame_width = 150 + 38 * max(2, longest)
        rows, width = -(-len(self.frames) // columns), max(645, min(columns, len(self.frames)) * frame_width)
        parts = [heading(self.title, width)]
        for number, (label, members) in enumerate(self.frames):
            x, y = frame_width * (number % columns + 0.5), 48 + 225 * (number // columns)
            parts.append(text_at(x, y + 8, label, "middle", font_size=12, font_weight="bold"))
            parts += self._ring((x, y + 120), members, self.frames[max(0, number - 1)][1])
        legend = "Solid arrow: first live successor. Dashed arrow: predecessor. Dotted node: not a member."
        parts.append(text_at(8, 58 + 225 * rows, legend))
        lists = "Brackets: successor list. Red or ×: points to a failed node."
        changes = " Bold: changed since the previous panel." * (len(self.frames) > 1)
        parts.append(text_at(8, 74 + 225 * rows, lists + changes))
        return picture(parts, width, 84 + 225 * rows, self.title, self.text())

    def _ring(self, centre: Point, members: Members, before: Members) -> list[str]:
        count = len(self.nodes)
        places = {node: on_circle(centre, 68, (n + 0.5) / count) for n, node in enumerate(self.nodes)}
        arrows, discs = [], []
        for node, (x, y) in places.items():
            if node not in members:
                discs.append(circle(x, y, 15, PAPER, stroke=FAINT, stroke_dasharray="2 3"))
                discs.append(text_at(x, y + 4, node, "middle", fill=FAINT))
                continue
            (predecessor, successors), old = members[node], before.get(node)
            if (successor := first_live(members, node)) is not None:
                is_new = old is None or successor != first_live(before, node)
                arrows.append(arrow((x, y), places[successor], 15, INK, bend=-0.06, is_bold=is_new))
            if successors and successors[0] != successor and successors[0] in places:
                is_new = old is None or old.successors[:1] != successors[:1]
                arrows.append(arrow((x, y), places[successors[0]], 15, RED, bend=-0.06, is_bold=is_new))
            if predecessor in places:
                colour = ORANGE if predecessor in members else RED
                is_new = old is None or predecessor != old.predecessor
                arrows.append(
                    arrow((x, y), places[predecessor], 15, colour, bend=-0.22, dashes="4 3", is_bold=is_new)
                )
            discs += [circle(x, y, 15, SKY), text_at(x, y + 4, node, "middle")]
            names = " ".join(str(name).removeprefix("n") + "×" * (name not in members) for name in successors)
            dx, anchor = (-6, "start") if x > centre[0] else (6, "end")  # away from the arrows
            style = {
                "fill": RED if "×" in names else INK,
                "font_weight": "normal" if old and old.successors == successors else "bold",
                **HALO,
            }
            discs.append(
                text_at(x + dx, y + (-20 if y < centre[1] - 1 else 28), f"[{names}]", anchor, **style)
            )
        return arrows + discs


class TreeDiagram(Figure):
    """The path to a target in the binary tree of identifiers, and how far each round of a lookup got."""

    def __init__(self, title: str, nodes: Sequence[NodeId], target: int, notes: Mapping[NodeId, str]) -> None:
        self.title, self.bits = title, f"{target:0{ID_BITS}b}"
        depths = {node: ID_BITS - (identifier_of(node) ^ target).bit_length() for node in nodes}
        self.levels = [
            (
                sum(shared >= depth for shared in depths.values()),
                ", ".join(note for node, note in notes.items() if depths[node] == depth),
            )
            for depth in range(max(depths.values()) + 1)
        ]

    def text(self) -> str:
        rows = (f"{self._label(depth)} {note}".rstrip() for depth, (_, note) in enumerate(self.levels))
        return "\n".join([self.title, *rows])

    def _label(self, depth: int) -> str:
        count = self.levels[depth][0]
        return f"{self.bits[:depth]}*: {count:,} node{'s' * (count != 1)}"

    def svg(self) -> str:
        parts, x = [heading(self.title, 680)], 170.0
        for depth, (_, note) in enumerate(self.levels):
            y, step = 50 + 30 * depth, 18 if self.bits[depth : depth + 1] == "1" else -18
            parts.append(line(x, y, 340, y, BAND))
            if depth < len(self.levels) - 1:
                parts += [line(x, y, x + step, y + 30, BLUE, 2), line(x, y, x - step, y + 18, FAINT)]
                parts.append(path(f"M{x - step} {y + 18}l-7 10h14Z", 1, fill=BAND, stroke=FAINT))
            parts.append(circle(x, y, 6 if note else 3, ORANGE if note else BLUE))
            parts.append(text_at(346, y + 4, self._label(depth), font_size=12))
            parts.append(text_at(520, y + 4, note, font_size=12, font_weight="bold"))
            x += step
        return picture(parts, 680, 40 + 30 * len(self.levels), self.title, self.text())
