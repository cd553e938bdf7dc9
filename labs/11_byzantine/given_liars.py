"""Lab 11, given code: Byzantine replicas, and the ticket desks of the opening story."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from given import (
    BEGINNING,
    Commit,
    NewView,
    Prepare,
    PrePrepare,
    Replica,
    Seal,
    ViewChange,
    asked,
    digest,
)

from labkit import Client, Node, NodeId, Operation, message, unwritten

# -- those who lie ---------------------------------------------------------------------------------


class Talker(Node):
    """A faulty primary of view 0 that equivocates.

    It pre-prepares x at some backups and y at the others, and sends a matching Commit to each.
    """

    first = ("n2", "n3")
    x, y = asked("c1", 1, "x"), asked("c2", 1, "y")

    def on_start(self) -> None:
        for peer in self.peers:
            mine = self.x if peer in self.first else self.y
            self.send(peer, PrePrepare(0, 1, mine))
            self.send(peer, Commit(0, 1, digest(mine)))

    def on_message(self, source: NodeId, message: Any) -> None:
        """Vote for every request that any later primary proposes."""
        orders = message.orders if isinstance(message, NewView) else [message] if isinstance(message, PrePrepare) else []
        for order in orders:
            said = order.view, order.number, digest(order.request)
            self.broadcast(Prepare(*said, Seal(self.id, digest(said))))
            self.broadcast(Commit(*said))


class Twins(Replica):
    """Two copies of a correct replica that share one identity, each connected to part of the cluster.

    Together they equivocate, although neither runs any malicious code (Bano et al. 2021).
    """

    def on_start(self) -> None:
        self.common = (*vars(self), "common", "copies", "copy")
        self.copies: list[dict[str, Any]] = [{}, {}]
        for copy in (0, 1):
            self.act(copy, super().on_start)

    def act(self, copy: int, handler: Any, *given: Any) -> None:
        """Let one of the two do something, with its own attributes."""
        self.copy, mine = copy, self.copies[copy]
        self.copies[copy] = {}
        vars(self).update(mine)
        handler(*given)
        self.copies[copy] = {name: vars(self).pop(name) for name in list(vars(self)) if name not in self.common}

    def knows(self, member: NodeId) -> bool:
        """Does this copy hear, and tell, that member?  The last replica and every second client hear the other one."""
        is_client = member not in self.peers
        return (int(member[1:]) % 2 if is_client else member != self.peers[-1]) == (self.copy == 0)

    def on_message(self, source: NodeId, message: Any) -> None:
        for self.copy in (0, 1):
            if self.knows(source):
                self.act(self.copy, super().on_message, source, message)

    def on_timer(self, name: Any) -> None:
        self.act(name[0], super().on_timer, name[1])

    def send(self, peer: NodeId, message: Any) -> None:
        if self.knows(peer):
            super().send(peer, message)

    def broadcast(self, message: Any) -> None:
        for peer in self.peers:
            self.send(peer, message)

    def set_timer(self, name: Any, after_ms: float, or_up_to_ms: float | None = None) -> None:
        super().set_timer((self.copy, name), after_ms, or_up_to_ms)

    def cancel_timer(self, name: Any) -> None:
        super().cancel_timer((self.copy, name))

    def facts(self) -> Iterable[tuple[Any, Any]]:
        return ()  # what a liar claims binds nobody

    def __display__(self, show: Any) -> None:
        """Declare nothing, because each twin has its own state."""


class Usurper(Node):
    """A faulty primary of view 1.  It is silent in view 0, and then sends invalid NewViews.

    It picks the ViewChanges with the fewest certificates, ignores those certificates, and proposes x.
    """

    own = asked("c1", 1, "x")

    def on_start(self) -> None:
        self.changes: dict[NodeId, ViewChange] = {}

    def on_message(self, source: NodeId, message: Any) -> None:
        if not isinstance(message, ViewChange) or message.view != 1:
            return
        self.changes[source] = message
        mine = ViewChange(1, BEGINNING, (), Seal(self.id, digest((1, BEGINNING, ()))))
        calls = sorted({**self.changes, self.id: mine}.items(), key=lambda call: (len(call[1].prepared), call[0]))[:3]
        if len(calls) == 3:
            order = PrePrepare(1, 1, self.own)
            for orders in ((), (order,)):
                self.broadcast(NewView(1, tuple(sorted(calls)), orders))
            self.broadcast(order)
            self.broadcast(Commit(1, 1, digest(self.own)))


class Traitor(Node):
    """A Byzantine replica that you program.  It may send anything but a forged signature."""

    attack = unwritten("11.9")

    def on_start(self) -> None:
        self.seen: set[Seal] = set()
        self.attack(None, None)

    def on_message(self, source: NodeId, message: Any) -> None:
        self.seen |= set(seals_in(message))
        self.attack(source, message)

    def on_timer(self, name: str) -> None:
        self.attack(None, name)

    def seal(self, *what: Any) -> Seal:
        """Return this replica's signature on the given values."""
        return Seal(self.id, digest(what))

    def send(self, peer: NodeId, message: Any) -> None:
        """Send a message.  Raise ValueError if it contains a forged signature."""
        forged = [seal for seal in seals_in(message) if seal.by != self.id and seal not in self.seen]
        if forged:
            raise ValueError(f"{self.id} cannot forge {forged[0].by}'s signature {forged[0]}. "
                             "Send only your own signatures and those that you have received.")  # fmt: skip
        super().send(peer, message)


def seals_in(message: Any) -> Iterable[Seal]:
    """All seals in a message, also those in its parts."""
    if isinstance(message, Seal):
        yield message
    elif isinstance(message, tuple):
        for part in message:
            yield from seals_in(part)
    elif hasattr(message, "__message_fields__"):
        for name in message.__message_fields__:
            yield from seals_in(getattr(message, name))


# -- the opening story ---------------------------------------------------------------------------


@message
class Sell:
    """A request to reserve seat 12 for this passenger."""

    name: str

    __label__ = "reserve\nfor {0.name}"


@message
class Sold:
    """Seat 12 is reserved for this passenger."""

    name: str

    __label__ = "reserved\nfor {0.name}"


class Desk(Node):
    """A correct desk: it reserves the seat for the first passenger and never changes its mind."""

    def on_start(self) -> None:
        self.name: str | None = None

    def on_message(self, source: NodeId, message: Any) -> None:
        self.name = self.name or message.name
        self.send(source, Sold(self.name))


class PoliteDesk(Desk):
    """A Byzantine desk: it tells every office that its passenger has the seat."""

    def on_message(self, source: NodeId, message: Any) -> None:
        self.send(source, Sold(message.name))


class Office(Client):
    """A ticket office: it sells the seat once two of the three desks confirm."""

    def on_invoke(self, operation: Operation) -> None:
        self.pending, self.agreed = operation, 0
        self.broadcast(Sell(operation.value))

    def on_message(self, source: NodeId, message: Any) -> None:
        self.agreed += message.name == self.pending.value
        if self.agreed == 2:
            self.agreed = 0
            self.complete(self.pending, f"{message.name} has seat 12")


SEAT_12 = {"c1": [("sell", None, "Ana")], "c2": [("sell", None, "Ben")]}
"""Two ticket offices, and one seat."""


def far_offices(run: Any) -> None:
    """Set the link delays so that c1 is close to d1 and c2 is close to d3."""
    for office, delays_ms in (("c1", (5, 15, 40)), ("c2", (40, 25, 5))):
        for desk, ms in zip(("d1", "d2", "d3"), delays_ms, strict=True):
            run.network.set_link(office, desk, delay_ms=(ms, ms))


def votes_table(run: Any, number: int = 1) -> Any:
    """Tabulate the PrePrepares and Prepares for `number` in view 0, by sender (row) and receiver (column)."""
    import pandas

    rows: dict[str, dict[str, str]] = {}
    sends = run.trace.of_kind("send")
    texts = {digest(e.data.request): e.data.request.text for e in sends if isinstance(e.data, PrePrepare)}
    for event in sends:
        if isinstance(event.data, Prepare | PrePrepare) and event.data.number == number and event.data.view == 0:
            is_order = isinstance(event.data, PrePrepare)
            name = digest(event.data.request) if is_order else event.data.digest
            rows.setdefault(event.node, {})[event.peer] = f"{type(event.data).__name__} {texts.get(name, name)}"
    return pandas.DataFrame(rows).T.fillna("").sort_index().sort_index(axis=1)
