"""Lab 05, given code: messages, replicas and clients, with placeholders for the exercises.

- Part a: quorums (Gifford, "Weighted Voting for Replicated Data", 1979) and read repair (DeCandia et al.,
  "Dynamo", 2007).
- Part b: the ABD register (Attiya, Bar-Noy and Dolev, "Sharing Memory Robustly in Message-Passing Systems",
  1995), with the multi-writer tags of Lynch and Shvartsman (1997).
- Part c: sloppy quorums and hinted handoff (Dynamo, section 4.6).

There is a single register and a fixed set of replicas. Dynamo's vector clocks are left to lab 06.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from labkit import Client, Node, NodeId, Operation, message, unwritten

RETRY_MS = 60
TRIES_MAX = 5

Tag = tuple[int, str]
"""The version of a value: (number, writer id). (4, "c2") > (4, "c1") > (3, "c9")."""

NO_TAG: Tag = (0, "")
"""The tag of the initial value, None."""


def majority(count: int) -> int:
    """The smallest quorum size for which any two quorums of `count` replicas intersect.

    >>> [majority(count) for count in (1, 2, 3, 4, 5)]
    [1, 2, 2, 3, 3]
    """
    return count // 2 + 1


# -- messages of all parts -------------------------------------------------------------------------


@message
class Query:
    """Client to replica: return your tag and value.

    `phase` numbers the client's rounds of requests. Every reply repeats it.
    """

    phase: int

    __label__ = "query"


@message
class QueryReply:
    """Replica to client: the replica's current tag and value."""

    phase: int
    tag: tuple[int, str]
    value: str | None

    __label__ = "{0.value}\ntag {0.tag[0]}"


@message
class Update:
    """Client to replica: store this value, unless you have a higher tag."""

    phase: int
    tag: tuple[int, str]
    value: str | None

    __label__ = "store {0.value}\ntag {0.tag[0]}"


@message
class UpdateReply:
    """Replica to client: the replica has the update's tag or a higher one."""

    phase: int

    __label__ = "ok"


# -- part a: N, R, W -------------------------------------------------------------------------------

PATIENCE_MS = 1_000
"""How long a client of part a waits for a quorum before it gives up."""

REPAIR = 0
"""The phase number of a read repair, whose reply is ignored. Other phases are numbered from 1."""


class Shelf(Node):
    """A replica that keeps the value with the highest tag in memory, and replies to every request."""

    def on_start(self) -> None:
        self.tag: Tag = NO_TAG
        self.value: str | None = None

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Query():
                self.send(source, QueryReply(message.phase, self.tag, self.value))
            case Update():
                self.tag, self.value = max((self.tag, self.value), (message.tag, message.value), key=_tag)
                self.send(source, UpdateReply(message.phase))
            case _:
                super().on_message(source, message)

    def __display__(self, show: Any) -> None:
        show.field("tag", agrees=True)
        show.field("value", agrees=True)


def _tag(pair: tuple[Tag, str | None]) -> Tag:
    return pair[0]


class QuorumStore(Client):
    """A single-writer client. It sends to all N replicas, and waits for W on a write and R on a read."""

    r = w = 1
    on_confirmed = unwritten("5.1")
    on_answer = unwritten("5.2")

    def on_start(self) -> None:
        self.pending: Operation | None = None
        self.phase = 0
        self.replies: dict[NodeId, QueryReply | UpdateReply] = {}
        self.last: Tag = NO_TAG

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        if operation.f == "read":
            self.query()
        else:
            self.update((self.last[0] + 1, self.id))

    def on_message(self, source: NodeId, message: Any) -> None:
        if message.phase != self.phase:
            return  # an answer to what is over
        if self.pending is None:
            self.on_late(source, message)
        elif isinstance(message, UpdateReply):
            self.on_confirmed(source, message)
        else:
            self.on_answer(source, message)

    def on_late(self, source: NodeId, reply: QueryReply | UpdateReply) -> None:
        """Handle a reply that arrives after its operation has ended. This class ignores it."""

    def on_timer(self, name: str) -> None:
        """No quorum replied in time. The outcome is unknown, since some replicas may have the value."""
        self.give_up(self.pending)
        self.pending = None

    # -- to be called ------------------------------------------------------------------------

    def go_on(self, newest: QueryReply) -> None:
        """Continue after a query. `newest` is the reply with the highest tag among the R replies."""
        self.end(newest.value)

    def end(self, result: str | None = None) -> None:
        """Complete the pending operation with this result."""
        self.cancel_timer("patience")
        self.complete(self.pending, result)
        self.pending = None

    def query(self) -> None:
        """Start a phase that asks all replicas for their tags and values."""
        self._begin(Query(self.phase + 1))

    def update(self, tag: Tag) -> None:
        """Start a phase that sends the pending write to all replicas, with this tag."""
        self.last = tag
        self._begin(Update(self.phase + 1, tag, self.pending.value))

    def _begin(self, request: Query | Update) -> None:
        self.phase, self.replies = request.phase, {}
        self.broadcast(request)
        self.set_timer("patience", PATIENCE_MS)


class SharedStore(QuorumStore):
    """A multi-writer client: a write first queries R replicas, and then chooses a higher tag."""

    choose_tag = unwritten("5.3")

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        self.query()

    def go_on(self, newest: QueryReply) -> None:
        if self.pending.f == "read":
            self.end(newest.value)
        else:
            known = [self.last, *(reply.tag for reply in self.replies.values())]
            self.update(self.choose_tag(known))


class RepairingStore(SharedStore):
    """A multi-writer client with read repair."""

    repair = unwritten("5.4")

    def go_on(self, newest: QueryReply) -> None:
        is_read = self.pending.f == "read"
        super().go_on(newest)
        if is_read:
            self.repair()

    def on_late(self, source: NodeId, reply: QueryReply | UpdateReply) -> None:
        if isinstance(reply, QueryReply):
            self.replies[source] = reply
            self.repair()


SIZES = [(r, w) for r in range(1, 6) for w in range(1, 6)]
"""Every pair (R, W) for up to five replicas."""


def store(kind: type[QuorumStore], name: str, r: int, w: int) -> type[QuorumStore]:
    """A subclass of `kind`, called `name`, with read quorum size `r` and write quorum size `w`."""
    return type(name, (kind,), {"r": r, "w": w, "__module__": __name__})


def _stores(kind: type[QuorumStore], prefix: str, r: int) -> list[type[QuorumStore]]:
    return [store(kind, f"{prefix}R{r}W{w}", r, w) for w in range(1, 6)]


# OneR2W3 is a QuorumStore with R = 2 and W = 3, ManyR2W3 a SharedStore, and R2W3 a RepairingStore.
OneR1W1, OneR1W2, OneR1W3, OneR1W4, OneR1W5 = _stores(QuorumStore, "One", 1)
OneR2W1, OneR2W2, OneR2W3, OneR2W4, OneR2W5 = _stores(QuorumStore, "One", 2)
OneR3W1, OneR3W2, OneR3W3, OneR3W4, OneR3W5 = _stores(QuorumStore, "One", 3)
OneR4W1, OneR4W2, OneR4W3, OneR4W4, OneR4W5 = _stores(QuorumStore, "One", 4)
OneR5W1, OneR5W2, OneR5W3, OneR5W4, OneR5W5 = _stores(QuorumStore, "One", 5)
ManyR1W1, ManyR1W2, ManyR1W3, ManyR1W4, ManyR1W5 = _stores(SharedStore, "Many", 1)
ManyR2W1, ManyR2W2, ManyR2W3, ManyR2W4, ManyR2W5 = _stores(SharedStore, "Many", 2)
ManyR3W1, ManyR3W2, ManyR3W3, ManyR3W4, ManyR3W5 = _stores(SharedStore, "Many", 3)
ManyR4W1, ManyR4W2, ManyR4W3, ManyR4W4, ManyR4W5 = _stores(SharedStore, "Many", 4)
ManyR5W1, ManyR5W2, ManyR5W3, ManyR5W4, ManyR5W5 = _stores(SharedStore, "Many", 5)
R1W1, R1W2, R1W3, R1W4, R1W5 = _stores(RepairingStore, "", 1)
R2W1, R2W2, R2W3, R2W4, R2W5 = _stores(RepairingStore, "", 2)
R3W1, R3W2, R3W3, R3W4, R3W5 = _stores(RepairingStore, "", 3)
R4W1, R4W2, R4W3, R4W4, R4W5 = _stores(RepairingStore, "", 4)
R5W1, R5W2, R5W3, R5W4, R5W5 = _stores(RepairingStore, "", 5)


class FirstAnswer(Client):
    """A client that sends every request to all replicas and accepts the first reply."""

    def on_start(self) -> None:
        self.pending: Operation | None = None
        self.phase = 0

    def on_invoke(self, operation: Operation) -> None:
        self.pending, self.phase = operation, self.phase + 1
        tag = self.phase, self.id
        self.broadcast(
            Query(self.phase) if operation.f == "read" else Update(self.phase, tag, operation.value)
        )

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.pending and message.phase == self.phase:
            self.complete(self.pending, message.value if isinstance(message, QueryReply) else None)
            self.pending = None


REGIONS = {
    "n1": "West Europe",
    "n2": "East US",
    "n3": "Japan East",
    "n4": "Brazil South",
    "n5": "Southeast Asia",
}
"""The default region of each replica."""

SALE = {"box": [("write", None, "on sale")], "kim": [("read",)] * 2}
"""The box office opens the sale, and Kim reads twice."""


def across(places: Mapping[str, str]) -> Callable[[Any], None]:
    """A script that sets each link's delay to half the measured round trip between its two regions."""

    def script(run: Any) -> None:
        from labkit.testing import one_way_ms

        for (one, other), ms in one_way_ms(places).items():
            run.network.set_link(one, other, delay_ms=(ms, ms))

    return script


# -- part b: the atomic register -----------------------------------------------------------------


class Replica(Node):
    """A replica that persists one value and its tag. Replicas never communicate with each other."""

    on_update = unwritten("5.6")

    def on_start(self) -> None:
        self.tag: Tag = self.storage.get("tag", NO_TAG)
        self.value: str | None = self.storage.get("value")

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Query():
                self.send(source, QueryReply(message.phase, self.tag, self.value))
            case Update():
                self.on_update(source, message)
            case _:
                super().on_message(source, message)

    def __display__(self, show: Any) -> None:
        show.field("tag", agrees=True)
        show.field("value", agrees=True)


class QuorumClient(Client):
    """A client that works in numbered phases. Each phase sends to all replicas and waits for a majority."""

    on_reply = unwritten("5.7")
    on_timer = unwritten("5.8")

    def on_start(self) -> None:
        self.pending: Operation | None = None
        self.phase = 0
        self.request: Query | Update | None = None
        self.replies: dict[NodeId, QueryReply | UpdateReply] = {}
        self.tries = 0

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case QueryReply() | UpdateReply():
                self.on_reply(source, message)
            case _:
                super().on_message(source, message)

    def on_majority(self) -> None:
        """Continue after a majority has replied to `self.request`. Subclasses implement this."""
        raise TypeError(f"{type(self).__name__} needs on_majority")

    # -- to be called ------------------------------------------------------------------------

    def query(self) -> None:
        """Start a phase that asks all replicas for their tags and values."""
        self._begin(Query(self.phase + 1))

    def update(self, tag: Tag, value: str | None) -> None:
        """Start a phase that asks all replicas to store `value` with `tag`."""
        self._begin(Update(self.phase + 1, tag, value))

    def end(self, result: str | None = None) -> None:
        """Complete the pending operation with this result."""
        self.cancel_timer("retry")
        self.complete(self.pending, result)
        self.pending = None

    def _begin(self, request: Query | Update) -> None:
        self.phase = request.phase
        self.request, self.replies, self.tries = request, {}, 1
        self.broadcast(request)
        self.set_timer("retry", RETRY_MS)


class SingleWriter(QuorumClient):
    """A write-only client. As the only writer, it can number its writes without a query."""

    def on_start(self) -> None:
        super().on_start()
        self.number = 0

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        self.number += 1
        self.update((self.number, self.id), operation.value)

    def on_majority(self) -> None:
        self.end()


class TwoPhaseWriter(SingleWriter):
    """A client with a query and an update phase, for testing exercises 5.7 and 5.8 on their own.

    `quorum` lists the replicas whose replies ended the last phase.
    """

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        self.query()

    def on_majority(self) -> None:
        self.quorum = sorted(self.replies)
        if isinstance(self.request, Query):
            super().on_invoke(self.pending)
        else:
            self.end()


class RegisterClient(QuorumClient):
    """A multi-writer ABD client.

    `number` starts at 0, and is free for exercise 5.10 to use.
    """

    read_newest = unwritten("5.9")
    write_newer = unwritten("5.10")

    def on_start(self) -> None:
        super().on_start()
        self.number = 0

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        self.query()

    def on_majority(self) -> None:
        is_read = self.pending.f == "read"
        if isinstance(self.request, Update):
            self.end(self.request.value if is_read else None)
        elif is_read:
            self.read_newest()
        else:
            self.write_newer()


# -- part b: the opening story ---------------------------------------------------------------------


class NaiveReplica(Node):
    """A replica that keeps the last update that it received."""

    def on_start(self) -> None:
        self.tag: Tag = NO_TAG
        self.value: str | None = None

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, Query):
            self.send(source, QueryReply(message.phase, self.tag, self.value))
        else:
            self.tag, self.value = message.tag, message.value
            self.send(source, UpdateReply(message.phase))

    def __display__(self, show: Any) -> None:
        show.field("tag", agrees=True)
        show.field("value", agrees=True)


class NaiveClient(Client):
    """A client that waits for two of three replicas. A read returns the newer of the two values."""

    def on_start(self) -> None:
        self.phase = 0
        self.heard: list[Any] = []

    def on_invoke(self, operation: Operation) -> None:
        self.pending, self.phase, self.heard = operation, self.phase + 1, []
        tag = self.phase, self.id
        is_read = operation.f == "read"
        self.broadcast(Query(self.phase) if is_read else Update(self.phase, tag, operation.value))

    def on_message(self, source: NodeId, message: Any) -> None:
        if message.phase == self.phase:
            self.heard.append(message)
            if len(self.heard) == 2:
                is_read = self.pending.f == "read"
                newest = max(self.heard, key=lambda reply: reply.tag) if is_read else None
                self.complete(self.pending, newest.value if newest else None)


STATION = {
    "box": [("write", None, "platform 9"), ("write", None, "platform 4")],
    "ana": [("read",)],
    "ben": [("read",)] * 3,
}
"""The signal box announces one platform and then another. Ana reads once, and Ben three times."""


def slow_cables(from_ms: float) -> Callable[[Any], None]:
    """A script that puts each reader near two replicas, and slows two of the writer's links at `from_ms`."""

    def script(run: Any) -> None:
        link = run.network.set_link
        near_ms = {("ana", "n1"): 24, ("ana", "n2"): 24, ("ben", "n2"): 15, ("ben", "n3"): 15}
        for (client, sign), ms in {**near_ms, ("ana", "n3"): 300, ("ben", "n1"): 300}.items():
            link(client, sign, delay_ms=(ms, ms))
        for sign in ("n2", "n3"):
            run.at(from_ms, partial(link, "box", sign, delay_ms=(250, 250)))

    return script


# -- part c: stand-ins and hints ---------------------------------------------------------------------

HOMES = 3
"""N, the number of home replicas at the start of the preference list."""

HANDOFF_MS = 100


@message
class HintedUpdate:
    """Client to fallback: store this write on behalf of `owner`."""

    phase: int
    tag: tuple[int, str]
    value: str | None
    owner: str

    __label__ = "{0.value}\nfor {0.owner}"


@message
class Handoff:
    """Fallback to owner: a write that was stored on the owner's behalf."""

    tag: tuple[int, str]
    value: str | None

    __label__ = "hand off\n{0.value}"


@message
class HandoffReply:
    """Owner to fallback: the owner has persisted `tag` or a higher tag."""

    tag: tuple[int, str]

    __label__ = "ok"


class StandIn(Replica):
    """A replica that can act as a fallback. `hints` maps each owner to a (tag, value), and is persisted.

    While it has hints, it sends them to their owners every HANDOFF_MS.
    """

    keep_hint = unwritten("5.12")
    on_handoff_reply = unwritten("5.13")
    newest_held = unwritten("5.14")

    def on_start(self) -> None:
        super().on_start()
        self.hints: dict[NodeId, tuple[Tag, str | None]] = dict(self.storage.get("hints", ()))
        if self.hints:
            self.set_timer("handoff", HANDOFF_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Query():
                self.send(source, QueryReply(message.phase, *self.newest_held()))
            case HintedUpdate():
                self.keep_hint(source, message)
            case Handoff():
                self.on_handoff(source, message)
            case HandoffReply():
                self.on_handoff_reply(source, message)
            case _:
                super().on_message(source, message)

    def on_handoff(self, source: NodeId, handoff: Handoff) -> None:
        """Accept a write that a fallback stored for this replica."""
        if handoff.tag > self.tag:
            self.tag, self.value = handoff.tag, handoff.value
            self.storage.save(tag=self.tag, value=self.value)
        self.send(source, HandoffReply(handoff.tag))

    def on_timer(self, name: str) -> None:
        """Send every hint to its owner. Keep it until the owner acknowledges it."""
        for owner, (tag, value) in self.hints.items():
            self.send(owner, Handoff(tag, value))
        if self.hints:
            self.set_timer("handoff", HANDOFF_MS)

    def save_hints(self) -> None:
        """Persist `self.hints`."""
        self.storage.save(hints=tuple(sorted(self.hints.items())))

    def __display__(self, show: Any) -> None:
        super().__display__(show)
        show.field("hints")


class SloppyStore(Client):
    """A client that sends to the first N healthy replicas of the preference list, and waits for R or W.

    A replica that does not reply within RETRY_MS is suspected until the operation ends.
    A write first queries for the highest tag, as in part a.
    """

    r = w = 2
    targets = unwritten("5.11")

    def on_start(self) -> None:
        self.pending: Operation | None = None
        self.phase, self.tries = 0, 0
        self.suspects: set[NodeId] = set()
        self.asked: dict[NodeId, NodeId | None] = {}
        self.replies: dict[NodeId, QueryReply | UpdateReply] = {}
        self.tag: Tag | None = None
        self.last = 0

    def on_invoke(self, operation: Operation) -> None:
        self.pending, self.suspects, self.tries = operation, set(), 0
        self._begin(None)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.pending is None or message.phase != self.phase:
            return
        self.replies[source] = message
        if len(self.replies) == (self.r if self.tag is None else self.w):
            self._go_on()

    def on_timer(self, name: str) -> None:
        self.suspects.update(node for node in self.targets() if node not in self.replies)
        self.tries += 1
        if self.tries == TRIES_MAX:
            self.give_up(self.pending)
            self.pending = None
        else:
            self._ask()

    def _begin(self, tag: Tag | None) -> None:
        """Start a query phase if `tag` is None, and an update phase otherwise."""
        self.phase, self.tag, self.replies, self.asked = self.phase + 1, tag, {}, {}
        self._ask()

    def _ask(self) -> None:
        for node, owner in self.targets().items():
            if node not in self.replies or self.asked[node] != owner:
                self.asked[node] = owner
                self.send(node, self._request(owner))
        self.set_timer("retry", RETRY_MS)

    def _request(self, owner: NodeId | None) -> Query | Update | HintedUpdate:
        if self.tag is None:
            return Query(self.phase)
        if owner is None:
            return Update(self.phase, self.tag, self.pending.value)
        return HintedUpdate(self.phase, self.tag, self.pending.value, owner)

    def _go_on(self) -> None:
        if self.tag is None and self.pending.f == "write":
            highest = max(reply.tag[0] for reply in self.replies.values())
            self.last = max(highest, self.last) + 1
            self._begin((self.last, self.id))
            return
        newest = max(self.replies.values(), key=lambda reply: reply.tag) if self.tag is None else None
        self.cancel_timer("retry")
        self.complete(self.pending, newest.value if newest else None)
        self.pending = None


class SafeStore(SloppyStore):
    """A sloppy-quorum client with R = 1 and W = N."""

    r, w = 1, HOMES


class StrictStore(SloppyStore):
    """A client with strict quorums, as in part a: it contacts only the home replicas."""

    def targets(self) -> dict[NodeId, NodeId | None]:
        return dict.fromkeys(self.peers[:HOMES])


CART = {
    "ana": [("write", None, "1 book"), ("read",), ("write", None, "2 books"), ("read",)],
}
"""Ana updates her cart twice, and reads it after each update."""


def cut_off(begin_ms: float, end_ms: float, *side: str) -> Callable[[Any], None]:
    """A script that partitions the members in `side` from all others between `begin_ms` and `end_ms`."""

    def script(run: Any) -> None:
        rest = [id for id, _ in run.system.members if id not in side]
        run.at(begin_ms, run.partition, side, rest).at(end_ms, run.heal)

    return script
