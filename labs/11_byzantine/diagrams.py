"""Lab 11: message diagrams of PBFT, in the style of figure 1 of Castro and Liskov (1999).

The diagrams are scripted, so they need no exercise.  The notebooks' claims compare them with real runs.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from labkit.figures import FAINT, Figure, arrow_head, line, node_colours, path, picture, text_at

REPLICAS = ("n1", "n2", "n3", "n4")
WIDTH, LEFT, TOP, ROW = 700, 130, 76, 48

Link = tuple[str, str]


@dataclass(frozen=True)
class Phases(Figure):
    """One row per node and one column per message type, with an arrow for each (sender, receiver)."""

    title: str
    roles: Mapping[str, str]
    phases: Mapping[str, list[Link]]

    def messages(self) -> set[tuple[str, str, str]]:
        """Every arrow, as (message type, sender, receiver)."""
        return {(name, *link) for name, links in self.phases.items() for link in links}

    def text(self) -> str:
        rows = [
            f"  {name}: {', '.join(f'{sender} → {receiver}' for sender, receiver in links)}"
            for name, links in self.phases.items()
        ]
        return "\n".join([self.title, *rows])

    def alt(self) -> str:
        return f"{self.title}. The messages, in order: {', '.join(self.phases)}."

    def svg(self) -> str:
        y = {node: TOP + ROW * row for row, node in enumerate(self.roles)}
        colours = dict(zip(self.roles, node_colours(tuple(self.roles)), strict=True))
        bottom, column = max(y.values()) + 16, (WIDTH - LEFT - 10) / len(self.phases)
        parts = [text_at(8, 18, self.title, font_weight="bold", font_size=13)]
        for node, role in self.roles.items():
            parts.append(text_at(8, y[node] + 4, f"{node} ({role})"))
            parts.append(line(LEFT, y[node], WIDTH - 10, y[node], stroke=FAINT))
        for index, (name, links) in enumerate(self.phases.items()):
            left = LEFT + index * column
            parts.append(text_at(left + column / 2, TOP - 26, name, "middle", font_weight="bold"))
            parts.append(line(left, TOP - 40, left, bottom, stroke=FAINT, stroke_dasharray="3 4"))
            for sender, receiver in links:
                end = left + column - 8 - 9 * list(self.roles).index(sender)  # keeps the heads apart
                arrow = left + 6, y[sender], end, y[receiver]
                parts.append(line(*arrow, stroke=colours[sender]))
                parts.append(path(arrow_head(*arrow), 0, fill=colours[sender]))
        return picture(parts, WIDTH, bottom + 8, self.title, self.text())


def _broadcasts(senders: Iterable[str]) -> list[Link]:
    return [(sender, receiver) for sender in senders for receiver in REPLICAS if receiver != sender]


def normal_case() -> Phases:
    """One request, with four correct replicas."""
    return Phases(
        "PBFT, normal case: one request, no faults",
        {"c1": "client", "n1": "primary", "n2": "backup", "n3": "backup", "n4": "backup"},
        {
            "Request": [("c1", "n1")],
            "PrePrepare": _broadcasts(["n1"]),
            "Prepare": _broadcasts(REPLICAS[1:]),
            "Commit": _broadcasts(REPLICAS),
            "Reply": [(replica, "c1") for replica in REPLICAS],
        },
    )


def view_change() -> Phases:
    """The primary n1 is silent, and n2 takes over."""
    return Phases(
        "PBFT view change: n1 is silent in view 0, and n2 takes over in view 1",
        {"c1": "client", "n1": "silent", "n2": "new primary", "n3": "backup", "n4": "backup"},
        {
            "Request": [("c1", replica) for replica in REPLICAS],
            "ViewChange": _broadcasts(REPLICAS[1:]),
            "NewView": _broadcasts(["n2"]),
            "PrePrepare": _broadcasts(["n2"]),
        },
    )
