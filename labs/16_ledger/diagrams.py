"""Diagrams for lab 16: a Merkle tree with an inclusion proof, a block tree, and Casper's links."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from statistics import fmean
from typing import Any

from given import GENESIS, Proof
from given_c_casper import ROOT, STAKES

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
    node_colours,
    nothing_yet,
    path,
    picture,
    rect,
    text_at,
)

WIDTH = 720
ON_PATH, IN_PROOF = NODE_COLOURS[1], NODE_COLOURS[0]


class ProofDiagram(Figure):
    """A Merkle tree, reconstructed from the proofs of all its leaves, with one proof highlighted."""

    def __init__(self, leaves: Sequence[str], proofs: Sequence[Proof], index: int) -> None:
        self.leaves, self.index, self.proof = leaves, index, proofs[index]
        # A node is named by the turns that lead to it from the root: 0 is left and 1 is right.
        self.routes = ["".join("01"[side == "left"] for side, _ in reversed(proof)) for proof in proofs]
        route = self.routes[index]
        self.siblings = {
            route[:depth] + "10"[int(route[depth])]: f"{side} {digest[:6]}".strip()
            for depth, (side, digest) in enumerate(reversed(self.proof))
        }

    def text(self) -> str:
        steps = ", ".join(reversed(self.siblings.values()))
        return f"Inclusion proof for {self.leaves[self.index]}, one of {len(self.leaves)} leaves: {steps}"

    def _position(self, node: str) -> tuple[float, float]:
        step = WIDTH / (len(self.leaves) + 1)
        below = [number for number, route in enumerate(self.routes) if route.startswith(node)]
        return step * (0.7 + (fmean(below) if below else len(self.leaves) - 0.2)), 56 + 52 * len(node)

    def svg(self) -> str:
        route = self.routes[self.index]
        nodes = sorted(
            {one[:depth] for one in self.routes for depth in range(len(one) + 1)} | {*self.siblings}
        )
        parts = [line(*self._position(node), *self._position(node[:-1]), FAINT) for node in nodes if node]
        for node in nodes:
            x, y = self._position(node)
            fill = ON_PATH if route.startswith(node) else IN_PROOF if node in self.siblings else PAPER
            label = self.siblings.get(node, "" if node else "root")
            parts += [rect(x - 38, y - 11, 76, 22, fill, stroke=FAINT), text_at(x, y + 4, label, "middle")]
        for leaf, one in zip(self.leaves, self.routes, strict=True):
            x, y = self._position(one)
            parts.append(text_at(x, y + 26, leaf, "middle", font_weight="bold" if one == route else None))
        bottom = 112 + 52 * max(map(len, self.routes))
        for x, fill, label in ((8, IN_PROOF, "in the proof"), (120, ON_PATH, "computed by the verifier")):
            parts += [rect(x, bottom - 10, 12, 12, fill), text_at(x + 18, bottom, label)]
        title = f"The inclusion proof for {self.leaves[self.index]}"
        return picture([heading(title, WIDTH), *parts], WIDTH, bottom + 12, title, self.text())


def proof_schematic(index: int) -> ProofDiagram:
    """Draw a proof in a tree of eight leaves, without hashes."""
    proofs = [[("left" if leaf >> level & 1 else "right", "") for level in range(3)] for leaf in range(8)]
    return ProofDiagram([f"tx{leaf}" for leaf in range(8)], proofs, index)


def _mined_in_a_partition(run: Any) -> set[str]:
    """Return the hashes of the blocks that their miners stored while the network was partitioned."""
    hashes: set[str] = set()
    is_partitioned = False
    for event in run.trace.of_kind("net", "save"):
        if event.kind == "net":
            is_partitioned = " | " in event.data or (is_partitioned and event.data != "healed")
        elif is_partitioned:
            blocks = [value for value in event.data.values() if hasattr(value, "header")]
            hashes.update(block.hash for block in blocks if block.header.miner == event.node)
    return hashes


class BlockTreeDiagram(Figure):
    """All blocks of a run or cluster. Blocks that are on no miner's main chain are faded."""

    def __init__(self, run: Any, title: str = "The block tree") -> None:
        self.title, self.nothing = title, nothing_yet(run)
        self.miners = list(run.system.node_ids)
        self.headers = {GENESIS.hash: GENESIS.header}
        self.tips = dict.fromkeys(self.miners, GENESIS.hash)
        saved_tips = []
        for event in run.trace.of_kind("save"):
            for name, value in event.data.items():
                if name == "tip":
                    saved_tips.append((event.node, value))
                elif hasattr(value, "header"):
                    self.headers[value.hash] = value.header
        self.tips.update(saved_tips)
        self.partitioned = _mined_in_a_partition(run)
        self.live = {key for tip in set(self.tips.values()) for key in self.chain(tip)}
        self.stale = [key for key in self.headers if key not in self.live]

    def chain(self, tip: str) -> list[str]:
        """Return the hashes from `tip` down to the genesis block."""
        hashes = [tip]
        while self.headers[hashes[-1]].height:
            hashes.append(self.headers[hashes[-1]].parent_hash)
        return hashes

    def text(self) -> str:
        counts = f"blocks mined: {len(self.headers) - 1}, stale: {len(self.stale)}"
        return f"{self.title} ({counts}, distinct tips: {len(set(self.tips.values()))})"

    def _rows(self) -> dict[str, int]:
        """Give each branch the first row in which it fits."""
        rows: dict[str, int] = {}
        taken: set[tuple[int, int]] = set()
        for tip in sorted(self.headers, key=lambda key: (key not in self.live, -self.headers[key].height)):
            if tip in rows:
                continue
            branch = [key for key in self.chain(tip) if key not in rows]
            heights = range(self.headers[branch[-1]].height - 1, self.headers[tip].height + 1)
            row = rows.get(self.headers[branch[-1]].parent_hash, 0)
            while any((row, height) in taken for height in heights):
                row += 1
            rows |= dict.fromkeys(branch, row)
            taken |= {(row, height) for height in heights}
        return rows

    def _tip_labels(self, rows: dict[str, int]) -> dict[str, str]:
        """Label only the last tip of each row, so that labels cannot overlap. "n2-1" is one block behind."""
        labels: dict[str, list[str]] = {}
        for miner, tip in self.tips.items():
            in_row = (key for key in self.tips.values() if rows[key] == rows[tip] and tip in self.chain(key))
            last = max(in_row, key=lambda key: self.headers[key].height)
            behind = self.headers[last].height - self.headers[tip].height
            labels.setdefault(last, []).append(f"{miner}-{behind}" if behind else miner)
        return {key: " ".join(names) for key, names in labels.items()}

    def _legend(self, labels: Iterable[str]) -> str:
        behind = " (n2-1: one block back)" if any("-" in label for label in labels) else ""
        underlined = " Underlined blocks were mined in a partition." if self.partitioned else ""
        return f"Stale blocks are faded. Names mark the tips{behind}.{underlined}"

    def svg(self) -> str:
        rows, top = self._rows(), max(header.height for header in self.headers.values())
        labels = self._tip_labels(rows)
        step = min(36, (WIDTH - max(130, 40 + 7 * max(map(len, labels.values())))) / max(1, top))
        size = max(2, min(16, step * 0.75))
        at = {key: (20 + step * header.height, 48 + 28 * rows[key]) for key, header in self.headers.items()}
        colours = dict(zip(self.miners, node_colours(self.miners), strict=True))
        edges, boxes = [], []
        for key, header in self.headers.items():
            (x, y), opacity = at[key], "1" if key in self.live else "0.3"
            if header.height:
                edges.append(line(x, y, *at[header.parent_hash], FAINT))
            boxes.append(rect(x - size / 2, y - 8, size, 16, PAPER))
            boxes.append(rect(x - size / 2, y - 8, size, 16, colours.get(header.miner, INK), opacity=opacity))
            if key in self.partitioned:
                boxes.append(line(x - step / 2, y + 11, x + step / 2, y + 11, INK, 2))
        for key, label in labels.items():
            boxes.append(text_at(at[key][0] + size / 2 + 4, at[key][1] - 10, label, **HALO))
        axis = 78 + 28 * max(rows.values())
        ticks = range(0, top + 1, 5 if top <= 40 else 10 * (1 + top // 200))
        notes = [text_at(20 + step * height, axis, height, "middle") for height in ticks]
        notes.append(text_at(20 + step * top + 24, axis, "height"))
        for number, (miner, colour) in enumerate(colours.items()):
            notes += [
                rect(8 + 50 * number, axis + 12, 12, 12, colour),
                text_at(24 + 50 * number, axis + 22, miner),
            ]
        notes.append(text_at(8, axis + 40, self._legend(labels.values())))
        return picture(
            [heading(self.title, WIDTH), *edges, *boxes, *notes], WIDTH, axis + 50, self.title, self.text()
        )


class LinkDiagram(Figure):
    """The checkpoint tree, with the stake that has voted for each link."""

    def __init__(
        self, votes: Iterable[Any], justified: Iterable[Any], finalized: Iterable[Any], title: str
    ) -> None:
        self.title = title
        self.justified, self.finalized = ({c.path for c in some} for some in (justified, finalized))
        self.stake: Counter[tuple[str, str]] = Counter()
        for validator, source, target in sorted({(v.validator, v.source.path, v.target.path) for v in votes}):
            self.stake[source, target] += STAKES[validator]
        ends = {ROOT.path, *(end for link in self.stake for end in link)}
        self.paths = sorted({end[:height] for end in ends for height in range(len(end) + 1)})
        self.leaves = [
            one for one in self.paths if not any(p != one and p.startswith(one) for p in self.paths)
        ]

    def text(self) -> str:
        links = [f"  {s or 'root'} → {t}: {stake}" for (s, t), stake in sorted(self.stake.items())]
        done = ", ".join(one or "root" for one in sorted(self.finalized))
        return "\n".join([self.title, *links, f"  finalized: {done}"])

    def _position(self, checkpoint: str) -> tuple[float, float]:
        row = next(row for row, leaf in enumerate(self.leaves) if leaf.startswith(checkpoint))
        return 40 + min(120, (WIDTH - 80) / max(1, *map(len, self.paths))) * len(checkpoint), 90 + 100 * row

    def _link(self, source: str, target: str) -> Iterator[str]:
        (x1, y1), (x2, y2) = self._position(source), self._position(target)
        bend = (x1 + x2) / 2, y2 - 10 - 30 * (len(target) - len(source))
        if y1 == y2:
            y1, y2 = y1 - 12, y2 - 12
        else:  # to another branch: pass between the rows
            bend, y1, y2 = ((x1 + x2) / 2, (y1 + y2) / 2), y1 + 12, y2 - 12
        is_supermajority = 3 * self.stake[source, target] >= 2 * sum(STAKES.values())
        curve = f"M{x1 + 16:.1f} {y1:.1f}Q{bend[0]:.1f} {bend[1]:.1f} {x2 - 16:.1f} {y2:.1f}"
        yield path(curve, 2 if is_supermajority else 1, stroke_dasharray="" if is_supermajority else "4 3")
        yield path(arrow_head(*bend, x2 - 16, y2), 0, fill=INK)
        yield text_at(
            bend[0], (bend[1] + (y1 + y2) / 2) / 2 - 5, self.stake[source, target], "middle", **HALO
        )

    def svg(self) -> str:
        parts = [line(*self._position(one), *self._position(one[:-1]), BAND, 4) for one in self.paths if one]
        parts += [part for link in self.stake for part in self._link(*link)]
        for one in self.paths:
            parts += _checkpoint(*self._position(one), 19, one in self.justified, one in self.finalized)
            parts.append(text_at(self._position(one)[0], self._position(one)[1] + 4, one or "root", "middle"))
        bottom = 40 + 100 * len(self.leaves)
        for x, label in ((16, "justified"), (106, "finalized")):
            parts += [
                *_checkpoint(x, bottom - 4, 6, True, label == "finalized"),
                text_at(x + 14, bottom, label),
            ]
        note = f"Arrows show the stake that voted, out of {sum(STAKES.values())}. Solid: supermajority link."
        parts.append(text_at(200, bottom, note))
        return picture([heading(self.title, WIDTH), *parts], WIDTH, bottom + 12, self.title, self.text())


def _checkpoint(x: float, y: float, radius: float, is_justified: bool, is_finalized: bool) -> list[str]:
    ring = [circle(x, y, radius + 3, PAPER, stroke=INK, stroke_width=2)] if is_finalized else []
    return [*ring, circle(x, y, radius, ON_PATH if is_justified else PAPER, stroke=FAINT)]
