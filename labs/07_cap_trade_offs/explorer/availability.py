"""Availability, as every figure of lab 07 measures it."""

from __future__ import annotations

import statistics
from collections.abc import Iterable, Sequence

from .metrics import LONGEST_WAIT_MS, Request, SideAvailability

DEFINITION = (
    "Availability is the share of requests that succeed, of those that start and end during the partition."
)
LOWEST = "lowest of reads and writes on any side"
"""The label that defines a store's overall availability."""


def by_side(
    requests: Sequence[Request], sides: Iterable[tuple[str, ...]], cut_ms: float, healed_ms: float
) -> tuple[SideAvailability, ...]:
    """Measure each of `sides`. For a partition that has not healed, `healed_ms` is the current time."""

    def of(regions: tuple[str, ...], kind: str) -> float | None:
        chosen = [each for each in requests if each.region in regions and each.kind == kind]
        return share(chosen, cut_ms, healed_ms)

    return tuple(SideAvailability(side, of(side, "read"), of(side, "write")) for side in sides)


def share(requests: Iterable[Request], cut_ms: float, healed_ms: float) -> float | None:
    """The share of successes among the requests that had time to finish or fail during the partition."""
    outcomes = []
    for request in requests:
        if not cut_ms <= request.start_ms < healed_ms:
            continue
        if request.status != "pending" and request.end_ms <= healed_ms:
            outcomes.append(request.status != "unavailable")
        elif healed_ms - request.start_ms >= LONGEST_WAIT_MS:
            outcomes.append(False)
    return statistics.fmean(outcomes) if outcomes else None


def lowest(sides: Iterable[SideAvailability]) -> float | None:
    """One number for a store: CAP calls it available only if every side can both read and write."""
    shares = [value for side in sides for value in (side.reads, side.writes) if value is not None]
    return min(shares, default=None)


def percent(value: float | None) -> str:
    """A share as text, or a dash if nothing was measured."""
    return "–" if value is None else f"{value:.0%}"
