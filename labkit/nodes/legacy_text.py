"""LEGACY PARSERS: recover fields from the text in released data formats.

The patterns are frozen, because they describe data that already exists. Do not add a parser for a new
message: give the message a type or a field instead.
"""

from __future__ import annotations

import re

from labkit.nodes import network_change
from labkit.nodes.network_change import NetworkChange


def read_network_change(text: str) -> NetworkChange:
    """Parse the text of a ``net`` event in a saved trace.

    >>> read_network_change("n1 → n2 healed").links
    frozenset({('n1', 'n2')})
    """
    if found := re.fullmatch(r"(.+) → (.+) healed", text):
        return NetworkChange(text, "heal", [(found[1], found[2])])
    if found := re.fullmatch(r"(.+ )?healed", text):
        return NetworkChange(text, "heal", nodes=(found[1] or "").split())
    if found := re.fullmatch(r"(.+) ✗ (.+)", text):
        return NetworkChange(text, "cut", [(found[1], found[2])])
    if found := re.fullmatch(r"(.+) takes up to \S+ ms", text):
        return NetworkChange(text, "slow", nodes=[found[1]])
    if " | " in text:
        sides = [tuple(side.split()) for side in text.split(" | ")]
        return NetworkChange(text, "cut", network_change.partition(sides).links)
    return NetworkChange(text)
