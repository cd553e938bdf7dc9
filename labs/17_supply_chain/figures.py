"""The provenance graph of lab 17b, and the hash chain of lab 17c."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import pairwise
from typing import Any

from labkit.figures import (
    FAINT,
    INK,
    NODE_COLOURS,
    PAPER,
    VIOLATION,
    Figure,
    arrow_head,
    heading,
    line,
    path,
    picture,
    rect,
    text_at,
)

WIDTH, TOP, ROW, HALF_BOX = 720, 66, 30, 26
COLUMNS = {"H": 0, "B": 1, "M": 2, "P": 3, "C": 4, "S": 4, "T": 5}
STAGES = ("harvests", "boxes", "mixes", "pallets", "cases, salads", "trays")
STYLES: dict[str, dict[str, Any]] = {
    "traced lot": {"fill": PAPER, "stroke": VIOLATION, "stroke_width": 3},
    "ancestor": {"fill": NODE_COLOURS[1], "stroke": INK, "rx": 10},
    "descendant": {"fill": NODE_COLOURS[0], "stroke": INK},
    "neither": {"fill": PAPER, "stroke": FAINT, "stroke_dasharray": "3 2"},
}


class ProvenanceGraph(Figure):
    """A lot of the mango season, its ancestors and descendants, and their direct neighbours."""

    def __init__(
        self, events: Iterable[Any], lot: str, ancestors: Iterable[str], descendants: Iterable[str]
    ) -> None:
        self.lot = lot
        self.roles = dict.fromkeys(ancestors, "ancestor") | dict.fromkeys(descendants, "descendant")
        self.roles[lot] = "traced lot"
        links = sorted({(e.input_lot, e.output_lot) for e in events if e.input_lot and e.output_lot})
        self.links = [link for link in links if not self.roles.keys().isdisjoint(link)]
        self.lots = sorted({end for link in self.links for end in link}, key=lambda id: (id[0], int(id[1:])))
        self.nothing = "" if self.links else f"Nothing to draw: {lot} is not linked to any other lot."

    def text(self) -> str:
        lines = [
            f"  {role}: {', '.join(lot for lot in self.lots if self.roles.get(lot, 'neither') == role)}"
            for role in STYLES
        ]
        return "\n".join([f"Provenance graph of {self.lot}", *lines])

    def svg(self) -> str:
        columns = [[lot for lot in self.lots if COLUMNS[lot[0]] == n] for n in range(len(STAGES))]
        height = ROW * max(map(len, columns))
        places = {
            lot: (_column_x(number), TOP + height * (row + 0.5) / len(column))
            for number, column in enumerate(columns)
            for row, lot in enumerate(column)
        }
        parts = [heading(self.alt(), WIDTH)]
        parts += [text_at(_column_x(n), TOP - 14, stage, "middle") for n, stage in enumerate(STAGES)]
        for source, target in self.links:
            (x1, y1), (x2, y2) = places[source], places[target]
            colour = INK if source in self.roles and target in self.roles else FAINT
            parts.append(line(x1 + HALF_BOX, y1, x2 - HALF_BOX, y2, colour))
        for lot, (x, y) in places.items():
            parts.append(
                rect(x - HALF_BOX, y - 10, 2 * HALF_BOX, 20, **STYLES[self.roles.get(lot, "neither")])
            )
            parts.append(text_at(x, y + 4, lot, "middle"))
        parts += _legend(TOP + height + 24)
        return picture(parts, WIDTH, TOP + height + 44, self.alt(), self.text())


def _column_x(number: int) -> float:
    return WIDTH * (number + 0.5) / len(STAGES)


def _legend(y: float) -> Iterator[str]:
    for number, (role, style) in enumerate(STYLES.items()):
        yield rect(34 + 130 * number, y - 8, 30, 16, **style)
        yield text_at(72 + 130 * number, y + 4, role)


class HashChainFigure(Figure):
    """The hash chain for a small weight, and the part of it that a range proof reveals."""

    def __init__(self, weight: int, threshold: int) -> None:
        if not 0 < threshold < weight <= 9:
            raise ValueError(
                f"cannot draw weight {weight} and threshold {threshold}; pass 0 < threshold < weight <= 9"
            )
        self.weight, self.threshold = weight, threshold

    def text(self) -> str:
        return (
            f"A proof that a weight of {self.weight} is at least {self.threshold}\n"
            f"  secret: the first {self.weight - self.threshold} links, starting with the seed\n"
            f"  revealed: the proof, which is {self.threshold} hashes from the signed anchor"
        )

    def svg(self) -> str:
        proof, y = self.weight - self.threshold, 76
        xs = [WIDTH * (number + 0.5) / (self.weight + 1) for number in range(self.weight + 1)]
        names = {0: "seed", proof: "proof", self.weight: "anchor"}
        parts = [heading(self.alt(), WIDTH)]
        for number, x in enumerate(xs):
            style = STYLES["neither" if number < proof else "ancestor"]
            parts.append(rect(x - HALF_BOX, y - 12, 2 * HALF_BOX, 24, **style))
            parts.append(text_at(x, y + 4, names.get(number, ""), "middle"))
        for left, right in pairwise(xs):
            arrow = (left + HALF_BOX, y, right - HALF_BOX, y)
            parts += [line(*arrow), path(arrow_head(*arrow), 0, fill=INK)]
            parts.append(text_at((left + right) / 2, y - 10, "sha", "middle"))
        parts.append(text_at(xs[-1], y - 22, "signed", "middle"))
        for first, last, label in (
            (0, proof - 1, "known only to the holder and the issuer"),
            (proof, self.weight, f"the verifier hashes the proof {self.threshold} times"),
        ):
            left, right = xs[first] - HALF_BOX, xs[last] + HALF_BOX
            parts.append(path(f"M{left:.1f} {y + 20}v8H{right:.1f}v-8", 1))
            parts.append(text_at((left + right) / 2, y + 44, label, "middle"))
        return picture(parts, WIDTH, y + 60, self.alt(), self.text())
