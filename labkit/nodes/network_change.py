"""The data of a trace's ``net`` events: links that are cut, slowed down, reconfigured or healed."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import permutations, product
from typing import Any, Literal

from labkit.nodes.message import NodeId

Ends = tuple[NodeId, NodeId]
"""The source and the destination of a link."""

Action = Literal[
    "cut", "slow", "heal", "lift", "copy", "end copy", "clock", "normal clock", "link", "reliable", "other"
]
"""A "normal clock" runs at the normal rate. After "reliable", no link has random faults."""


class NetworkChange(str):
    """A change in network conditions. It is the text that figures show, with fields for code to read.

    ``action`` says what happens to the directed ``links``, or to all links of the ``nodes``. A heal with
    neither applies to the whole network. A "lift" or "end copy" ends the message rule described by ``rule``.
    """

    action: Action
    links: frozenset[Ends]
    nodes: frozenset[NodeId]
    rule: str

    def __new__(
        cls,
        text: str,
        action: Action = "other",
        links: Iterable[Ends] = (),
        nodes: Iterable[NodeId] = (),
        rule: str = "",
    ) -> NetworkChange:
        change = super().__new__(cls, text)
        change.action = action
        change.rule = rule
        change.links = frozenset((source, destination) for source, destination in links)
        change.nodes = frozenset(nodes)
        return change

    def encoded(self) -> tuple[Any, ...]:
        """Return the constructor's arguments as plain data."""
        return str(self), self.action, tuple(sorted(self.links)), tuple(sorted(self.nodes)), self.rule

    def after(self, later: NetworkChange) -> NetworkChange | None:
        """Return the part of this cut or slowdown that remains after a later change, or None if it ends."""
        if later.action != "heal":
            return self
        if not later.links and not later.nodes:
            return None
        links = {ends for ends in self.links - later.links if later.nodes.isdisjoint(ends)}
        nodes = self.nodes - later.nodes
        return NetworkChange(self, self.action, links, nodes) if links or nodes else None


def partition(sides: list[tuple[NodeId, ...]]) -> NetworkChange:
    """Describe a partition, which cuts the links between different `sides` in both directions."""
    links = []
    for side, other_side in permutations(sides, 2):
        for source, destination in product(side, other_side):
            if source != destination:
                links.append((source, destination))
    text = " | ".join(" ".join(side) for side in sides)
    return NetworkChange(text, "cut", links)


def cut(source: NodeId, destination: NodeId) -> NetworkChange:
    """Describe the failure of one directed link."""
    return NetworkChange(f"{source} ✗ {destination}", "cut", [(source, destination)])


def slow(id: NodeId, delay_ms: tuple[float, float]) -> NetworkChange:
    """Describe a delay on all links of one node."""
    return NetworkChange(f"{id} takes up to {delay_ms[1]:g} ms", "slow", nodes=[id])


def set_link(ends: Iterable[NodeId], settings: Mapping[str, Any]) -> NetworkChange:
    """Describe new `settings` for one directed link, or for all links if `ends` is empty."""
    assignments = ", ".join(f"{name}={value}" for name, value in settings.items())
    link = " → ".join(ends)
    has_no_faults = all(settings.get(name) == 0 for name in ("loss", "duplication", "tail"))
    action: Action = "reliable" if has_no_faults and not link else "link"
    subject = link or "all links"
    return NetworkChange(f"{subject}: {assignments}", action)


def set_clock(id: NodeId, ahead_ms: float, drift_ppm: int) -> NetworkChange:
    """Describe a clock that is `ahead_ms` ahead at the moment, and gains `drift_ppm`.

    >>> set_clock("n1", 0, 5_000_000), set_clock("n2", -200, -45_000)
    ("n1's clock runs 6 times as fast", "n2's clock runs 4.5% slow, and is 200 ms behind")
    """
    text = f"{id}'s clock runs {_clock_speed(drift_ppm)}"
    if abs(ahead_ms) >= 1:
        direction = "ahead" if ahead_ms > 0 else "behind"
        text += f", and is {abs(ahead_ms):,.0f} ms {direction}"
    return NetworkChange(text, "clock" if drift_ppm else "normal clock")


def _clock_speed(drift_ppm: int) -> str:
    rate = 1 + drift_ppm / 1_000_000
    if rate >= 2:
        return f"{rate:.3g} times as fast"
    if rate <= 0.5:
        return f"at {100 * rate:.3g}% of the normal rate"
    if not drift_ppm:
        return "at the normal rate"
    percent = abs(drift_ppm) / 10_000
    direction = "fast" if drift_ppm > 0 else "slow"
    return f"{percent:.3g}% {direction}"


def heal(*ids: NodeId) -> NetworkChange:
    """Describe the repair of all links of the given nodes, or of the whole network."""
    return NetworkChange(f"{' '.join(ids)} healed".strip(), "heal", nodes=ids)


def heal_link(source: NodeId | None, destination: NodeId | None) -> NetworkChange:
    """Describe the effect of ``Network.heal``, which can also repair one directed link."""
    if source is None:
        return heal()
    if destination is None:
        return heal(source)
    return NetworkChange(f"{source} → {destination} healed", "heal", [(source, destination)])
