"""Show every cut link between the lanes of a step's picture, for as long as it is cut."""

from collections.abc import Iterable, Sequence
from itertools import product

from labkit.figures.diagrams.partitions import band_lanes
from labkit.figures.diagrams.scene import NETWORK, Scene, SceneEvent, Span
from labkit.nodes.message import NodeId
from labkit.nodes.text.network_change import LinkEnds


def drawn_faults(faults: Sequence[Span], lanes: Sequence[NodeId]) -> list[Span]:
    """Reduce the cuts among `faults` to the links between `lanes`."""
    cuts = [_with_links(cut, (link for link in cut.links if {*link} <= {*lanes})) for cut in faults]
    drawn: list[Span] = []
    for cut in cuts:
        for part in _parts(cut, lanes):
            previous = next((one for one in drawn if (one.links, one.end) == (part.links, part.start)), None)
            if previous and previous.extent and part.extent:
                extent = previous.extent[0], part.extent[1]
                drawn[drawn.index(previous)] = previous._replace(end=part.end, extent=extent)
            elif part.links:
                drawn.append(part)
    return [fault for fault in faults if not fault.links] + drawn


def add_heals(columns: Scene) -> None:
    """Add an event for each column at which drawn links heal."""
    cuts = [span for span in columns.spans if span.links]
    for column in sorted({cut.end for cut in cuts if cut.end < columns.ends[1] + 1}):
        healed, remaining = _links_at(column, cuts)
        if healed:
            caption = f"healed: {_links_text(healed)}" if remaining else "healed"
            columns.moments.append(SceneEvent(column, NETWORK, "net", "", caption=caption))


def without_superseded_cuts(spans: Sequence[Span]) -> list[Span]:
    """Leave out a cut that grows before the first column, so that only the larger one is drawn."""
    kept = []
    for span in spans:
        healed, _ = _links_at(span.end, spans)
        if healed or span.end > 0 or not span.links:
            kept.append(span)
    return kept


def _links_at(column: float, cuts: Sequence[Span]) -> tuple[set[LinkEnds], set[LinkEnds]]:
    """Return the links that heal at a column, and those that are cut after it."""
    ending = {link for cut in cuts if cut.end == column for link in cut.links}
    remaining = {link for cut in cuts if cut.start <= column < cut.end for link in cut.links}
    return ending - remaining, remaining


def _parts(cut: Span, lanes: Sequence[NodeId]) -> list[Span]:
    """Separate a partition from one-way cuts, if it then gets a band."""
    partition = _two_way(cut)
    if band_lanes(partition, lanes):
        return [_with_links(cut, {*cut.links} - {*partition.links}), partition]
    return [cut]


def _two_way(cut: Span) -> Span:
    return _with_links(cut, ((a, b) for a, b in cut.links if (b, a) in cut.links))


def _with_links(cut: Span, links: Iterable[LinkEnds]) -> Span:
    kept = set(links)
    return cut._replace(links=tuple(sorted(kept)), text=_links_text(kept))


def _links_text(links: set[LinkEnds]) -> str:
    """Name every link.

    >>> _links_text({("n1", "c1"), ("n2", "c1"), ("n1", "vs"), ("vs", "n1")})
    'n1, n2 → c1; n1 ↔ vs'
    """
    texts = []
    two_way = {(a, b) for a, b in links if (b, a) in links}
    for arrow, rest in ("→", links - two_way), ("↔", two_way):
        while rest:
            ends = {source: sorted(b for a, b in rest if a == source) for source, _ in sorted(rest)}
            destinations = max(ends.values(), key=len)
            sources = [source for source in ends if ends[source] == destinations]
            texts.append(f"{', '.join(sources)} {arrow} {', '.join(destinations)}")
            rest.difference_update(product(sources, destinations), product(destinations, sources))
    return "; ".join(texts)
