"""The five regions, the links between them, and their measured latencies."""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache
from itertools import combinations

from labkit.figures import listed as listed
from labkit.testing import one_way_ms

REGIONS = {"n1": "Amsterdam", "n2": "Virginia", "n3": "São Paulo", "n4": "Tokyo", "n5": "Singapore"}
"""The region of each replica."""

AZURE_NAMES = {
    "Amsterdam": "West Europe",
    "Virginia": "East US",
    "São Paulo": "Brazil South",
    "Tokyo": "Japan East",
    "Singapore": "Southeast Asia",
}
"""What the data set ``region_round_trips`` calls each region."""

NAMES = tuple(REGIONS.values())
ASIA = ("Tokyo", "Singapore")

Link = tuple[str, str]
LINKS: tuple[Link, ...] = tuple(combinations(NAMES, 2))


def checked(region: str) -> str:
    """Return `region`, or raise ValueError if there is no such region."""
    if region not in NAMES:
        raise ValueError(f"There is no region {region!r}. Choose one of: {', '.join(NAMES)}.")
    return region


def link_between(one: str, other: str) -> Link:
    """The link between two different regions."""
    if checked(one) == checked(other):
        raise ValueError(f"A link connects two different regions, but both ends are {one}.")
    return (one, other) if (one, other) in LINKS else (other, one)


def links_around(regions: Iterable[str]) -> frozenset[Link]:
    """The links that connect `regions` to the other regions."""
    inside = set(map(checked, regions))
    return frozenset(link for link in LINKS if (link[0] in inside) != (link[1] in inside))


def components(cuts: frozenset[Link]) -> list[tuple[str, ...]]:
    """The groups of regions that are still connected, directly or not; the largest comes first."""
    group = {name: {name} for name in NAMES}
    for one, other in sorted(set(LINKS) - cuts):
        joined = group[one] | group[other]
        group |= dict.fromkeys(joined, joined)
    groups = dict.fromkeys(tuple(name for name in NAMES if name in group[first]) for first in NAMES)
    return sorted(groups, key=len, reverse=True)


def region_of(member: str) -> str:
    """Where a node runs: n2, c2 and c7 are in Virginia. Any other node, such as a view service, is in Amsterdam."""
    is_numbered = member[:1] in ("n", "c") and member[1:].isdecimal()
    return NAMES[(int(member[1:]) - 1) % len(NAMES)] if is_numbered else NAMES[0]


@cache
def delays_ms() -> dict[tuple[str, str], float]:
    """The one-way delay between any two different regions: half of the measured round trip."""
    return one_way_ms(AZURE_NAMES)
