"""Describe a fault that is injected into the network, or its repair.

The simulator and real clusters record these descriptions in a run's trace. Figures show their text, and read
their fields to work out which links are down. Nothing here changes a network.

>>> change = partition([("n1",), ("n2",)])
>>> change, change.action, sorted(change.links)
('n1 | n2', 'cut', [('n1', 'n2'), ('n2', 'n1')])
"""

import re
from collections.abc import Iterable, Mapping
from itertools import permutations, product
from typing import Any, Literal

from labkit.nodes.message import NodeId

LinkEnds = tuple[NodeId, NodeId]
"""The source and the destination of a link."""

Action = Literal[
    "cut",  # links stop delivering messages
    "slow",  # all links of a node are delayed
    "heal",  # cut or slow links are repaired
    "lift",  # a test stops dropping or holding back selected messages
    "copy",  # a test starts to copy selected messages, to deliver them again later
    "end copy",  # it stops doing so
    "clock",  # a node's clock runs fast or slow
    "normal clock",  # a node's clock runs at the normal rate
    "link",  # links get new settings, such as a loss rate
    "reliable",  # the random faults of all links are switched off
    "other",  # anything else, as when a test starts to drop selected messages
]

_RANDOM_FAULTS = ("loss", "duplication", "tail")
"""The settings for the fractions of a link's messages that are lost, duplicated, or delayed for very long."""


class NetworkChange(str):
    """A change in network conditions. It is the text that figures show, with fields for code to read."""

    action: Action
    links: frozenset[LinkEnds]
    """The directed links that are cut or healed."""
    nodes: frozenset[NodeId]
    """The nodes whose links are all slowed or healed. A heal without links or nodes repairs everything."""
    rule: str
    """For "lift" and "end copy", the text of the change that ends, such as "dropping pings"."""

    def __new__(
        cls,
        text: str,
        action: Action = "other",
        links: Iterable[LinkEnds] = (),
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
        """Return the constructor's arguments as strings and tuples, which can be serialized."""
        return str(self), self.action, tuple(sorted(self.links)), tuple(sorted(self.nodes)), self.rule

    def after(self, later: NetworkChange) -> NetworkChange | None:
        """Return the part of this cut or slowdown that remains after a later change, or None if it ends.

        >>> partition([("n1",), ("n2",)]).after(heal_link("n1", "n2")).links
        frozenset({('n2', 'n1')})
        """
        if later.action != "heal":
            return self
        heals_everything = not later.links and not later.nodes
        if heals_everything:
            return None

        still_cut = {ends for ends in self.links - later.links if later.nodes.isdisjoint(ends)}
        still_slow = self.nodes - later.nodes
        if not still_cut and not still_slow:
            return None
        return NetworkChange(self, self.action, links=still_cut, nodes=still_slow)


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
    """Describe a delay on all links of one node. `delay_ms` is its (minimum, maximum)."""
    return NetworkChange(f"{id} takes up to {delay_ms[1]:g} ms", "slow", nodes=[id])


def set_link(ends: Iterable[NodeId], settings: Mapping[str, Any]) -> NetworkChange:
    """Describe new `settings` for one directed link, or for all links if `ends` is empty."""
    assignments = ", ".join(f"{name}={value}" for name, value in settings.items())
    link = " → ".join(ends)
    has_no_faults = all(settings.get(name) == 0 for name in _RANDOM_FAULTS)
    action: Action = "reliable" if has_no_faults and not link else "link"
    subject = link or "all links"
    return NetworkChange(f"{subject}: {assignments}", action)


def set_clock(id: NodeId, ahead_ms: float, drift_ppm: int) -> NetworkChange:
    """Describe a clock that is `ahead_ms` ahead at the moment, and gains `drift_ppm` parts per million.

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
    """Describe the repair of one directed link, of all links of `source` alone, or else of everything."""
    if source is None:
        return heal()
    if destination is None:
        return heal(source)
    return NetworkChange(f"{source} → {destination} healed", "heal", [(source, destination)])


# The patterns below are frozen, because they describe traces that are already saved.


def read_rule_change(text: str) -> NetworkChange:
    """Parse the text with which a test starts or ends a *rule*: dropping, holding or copying some messages.

    >>> read_rule_change("no longer dropping pings").rule
    'dropping pings'
    """
    rule = text.removeprefix("no longer ")
    is_copy = rule.startswith("copying ")
    starts_rule = rule == text
    if starts_rule:
        return NetworkChange(text, "copy" if is_copy else "other")
    return NetworkChange(text, "end copy" if is_copy else "lift", rule=rule)


_NETWORK_ACTIONS: dict[str, Action] = {
    r"\S+'s clock runs at the normal rate": "normal clock",
    r"\S+'s clock": "clock",
    r"all links: .*loss=0, duplication=0, tail=0$": "reliable",
    r"(all links|\S+ → \S+): ": "link",
    r"copying ": "copy",
    r"no longer copying ": "end copy",
}
"""The action of a network change, by a pattern for the start of its text. The first match counts."""


def read_network_change(text: str) -> NetworkChange:
    """Parse the text of a ``net`` event in a saved trace.

    >>> read_network_change("n1 → n2 healed").links
    frozenset({('n1', 'n2')})
    """
    if match := re.fullmatch(r"(.+) → (.+) healed", text):
        return NetworkChange(text, "heal", links=[(match[1], match[2])])
    if match := re.fullmatch(r"(.+ )?healed", text):
        return NetworkChange(text, "heal", nodes=(match[1] or "").split())
    if match := re.fullmatch(r"(.+) ✗ (.+)", text):
        return NetworkChange(text, "cut", links=[(match[1], match[2])])
    if match := re.fullmatch(r"(.+) takes up to \S+ ms", text):
        return NetworkChange(text, "slow", nodes=[match[1]])
    if " | " in text:
        sides = [tuple(side.split()) for side in text.split(" | ")]
        return NetworkChange(text, "cut", partition(sides).links)
    actions = (action for pattern, action in _NETWORK_ACTIONS.items() if re.match(pattern, text))
    return NetworkChange(text, next(actions, "other"))
