"""Find the sides of a partition among a diagram's lanes, so that a band can be drawn between them."""

from collections.abc import Iterable, Sequence
from itertools import permutations

from labkit.figures.diagrams.scene import Span


def sides_of(span: Span, names: Sequence[str]) -> list[list[str]]:
    """Return the groups of `names` that `span` separates. A node that loses no link is in no group.

    Returns [] if the cut links are not exactly those between groups, as with a one-way cut.
    """
    cut = {(source, destination) for source, destination in span.links if {source, destination} <= {*names}}
    by_unreachable: dict[frozenset[str], list[str]] = {}
    for name in names:
        if unreachable := frozenset(destination for source, destination in cut if source == name):
            by_unreachable.setdefault(unreachable, []).append(name)
    sides = list(by_unreachable.values())
    between = {(one, other) for side, rest in permutations(sides, 2) for one in side for other in rest}
    return sides if between == cut else []


def band_lanes(span: Span, names: Sequence[str]) -> list[int]:
    """Return the lanes that have a band above them, or [] if bands cannot separate the sides."""
    sides = [[names.index(name) for name in side] for side in sides_of(span, names)]
    lanes = [lane for side in sides for lane in side]
    return [side[0] for side in sides[1:]] if lanes == sorted(lanes) else []


def grouped_by_side(names: Sequence[str], spans: Iterable[Span]) -> tuple[str, ...]:
    """Order the nodes so that as many partitions as possible get bands. Prefer the given order."""
    partitions = list({span.links: span for span in spans if span.links}.values())
    orders = [tuple(names)]
    for span in partitions:
        grouped = [name for side in sides_of(span, names) for name in side]
        orders.append(tuple(dict.fromkeys([*grouped, *names])))
    return max(
        dict.fromkeys(orders), key=lambda order: sum(bool(band_lanes(span, order)) for span in partitions)
    )
