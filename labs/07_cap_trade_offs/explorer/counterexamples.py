"""Short scripted runs that show why a choice of R and W is not linearizable.

A steady workload seldom has the right timing. A script only chooses when links fail and when clients
send requests: the results come from the store, and the verdict from the checker.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import product
from typing import NamedTuple

from labkit import History, Operation, history_figure
from labkit.figures import Figure

from . import metrics
from .deployment import Deployment
from .regions import ASIA, NAMES, link_between, links_around, listed, region_of
from .stores import TIMEOUT_MS, tunable_store

N = len(NAMES)
MINORITY = len(ASIA)
NEW_PRICE = "€4"
TICK_MS = 5
REACTION_MS = 2
PAUSE_MS = 50
ROUND_TRIP_MS = 350
"""Enough for a round trip between any two regions."""
BRIEF_CONTACT_MS = 100
"""Enough for one round trip between Amsterdam and Virginia."""
RACES = (("São Paulo", "Singapore"), ("Tokyo", "Virginia"))
"""The writers and readers to try on a healthy network. No other pair breaks a further choice of R and W."""


class Counterexample(NamedTuple):
    """A write of the new price and the reads that follow it. Before the write, all replicas hold €3."""

    anomaly: str
    cause: str
    operations: tuple[Operation, ...]

    def figure(self) -> Figure:
        """The operations as bars, with a note on the read that returned the old price."""
        return history_figure(
            History(list(self.operations)),
            title="The price was €3. No single copy could give these results.",
            highlight={self.operations[-1].id: self.anomaly},
            names={op.client: region_of(op.client) for op in self.operations},
        )


def counterexample(r: int, w: int, write_back: bool) -> Counterexample | None:
    """Try to break the demonstration store, if possible without a cut; None if it stays linearizable."""
    return without_cuts(r, w, write_back) or with_cuts(r, w, write_back)


def without_cuts(
    r: int, w: int, write_back: bool, races: Iterable[tuple[str, str]] = RACES
) -> Counterexample | None:
    """Let a distant read overtake an update, once the write or a read beside the writer has returned."""
    for anomaly, (writer, reader) in product(("stale read", "new-old inversion"), races):
        store = _started(r, w, write_back)
        store.submit(writer, NEW_PRICE)
        first = f"The write in {writer} is acknowledged as soon as it has W = {w} of the replicas."
        if anomaly == "new-old inversion":
            store.advance(1)
            store.submit(writer)
            first = f"While the write waits for W = {w} replicas, a read in {writer} returns the new price."
        store.advance(REACTION_MS)
        while not store.operations[-1].returned_us:
            store.advance(REACTION_MS)
        store.submit(reader)
        cause = (
            f"No link is cut. {first} A later read in {reader} overtakes the update, "
            f"which is still in flight to its quorum of R = {r}."
        )
        if found := _judged(store, anomaly, cause):
            return found
    return None


def with_cuts(r: int, w: int, write_back: bool) -> Counterexample | None:
    """Cut links at the worst moments."""
    store = _started(r, w, write_back)
    if r + w <= N:
        anomaly, cause = "stale read", _disjoint_quorums(store, r, w)
    elif r <= MINORITY:
        anomaly, cause = "new-old inversion", _write_reaches_one_side(store)
    else:
        anomaly, cause = "new-old inversion", _write_reaches_one_replica(store)
    return _judged(store, anomaly, cause)


def _started(r: int, w: int, write_back: bool) -> Deployment:
    store = Deployment("The store", tunable_store(r, w, TIMEOUT_MS, write_back), clients=2)
    store.initialize()
    return store


def _judged(store: Deployment, anomaly: str, cause: str) -> Counterexample | None:
    store.advance(TIMEOUT_MS)
    if metrics.linearizable(store.operations) is not False:
        return None
    return Counterexample(anomaly, cause, tuple(store.operations[1:]))


def _disjoint_quorums(store: Deployment, r: int, w: int) -> str:
    """Complete a write on one side of a partition, and then read on the other."""
    cut_off = min(max(r, MINORITY), N - w)  # Asia, unless one side would be too small for its quorum
    writers, readers = NAMES[:-cut_off], NAMES[-cut_off:]
    store.submit("Amsterdam", NEW_PRICE)
    while NEW_PRICE not in store.replicas["Amsterdam"]:  # ABD's query may need the other side
        store.advance(TICK_MS)
    store.set_cuts(links_around(readers))
    _await_response(store, "Amsterdam")

    store.submit("Singapore")
    store.advance(ROUND_TRIP_MS)
    cause = (
        f"A partition keeps the write in {listed(writers)}, which is enough for W = {w}. "
        f"The later read hears only from {listed(readers)}, which is enough for R = {r}."
    )
    if store.is_idle("Singapore"):
        return cause
    store.set_cuts(frozenset())
    return f"{cause} It writes the old price back once the partition heals."


def _write_reaches_one_side(store: Deployment) -> str:
    """Read on both sides of a partition while a write waits for its quorum."""
    store.set_cuts(links_around(ASIA))
    store.submit("Amsterdam", NEW_PRICE)
    store.advance(PAUSE_MS)
    store.submit("Virginia")
    _await_response(store, "Virginia")
    store.submit("Singapore")
    return (
        "Asia is cut off, so the write reaches three replicas and times out. "
        "Virginia reads the new price all the same, and after that Singapore reads the old one."
    )


def _write_reaches_one_replica(store: Deployment) -> str:
    """Read twice, with and then without the only replica that has an incomplete write."""
    isolated = links_around(["Amsterdam"])
    store.set_cuts(isolated)
    store.submit("Amsterdam", NEW_PRICE)
    store.advance(PAUSE_MS)

    store.set_cuts(isolated - {link_between("Amsterdam", "Virginia")})
    store.submit("Virginia")
    store.advance(BRIEF_CONTACT_MS)
    store.set_cuts(isolated)
    _await_response(store, "Virginia")
    store.submit("Singapore")
    return (
        "Amsterdam is cut off, so the write reaches one replica and times out. One link recovers just long "
        "enough for Virginia's read quorum to include that replica. Singapore's later quorum misses it."
    )


def _await_response(store: Deployment, region: str) -> None:
    while not store.is_idle(region):
        store.advance(TICK_MS)
    store.advance(PAUSE_MS)
