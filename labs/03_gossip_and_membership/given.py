"""Lab 03, given code: gossip protocols, failure detectors and group membership.

Rumour mongering and anti-entropy follow Demers et al., "Epidemic Algorithms for Replicated Database
Maintenance" (1987). The accrual detector follows Hayashibara et al. (2004). Membership follows Das,
Gupta and Motivala, "SWIM" (2002), except that a member that was declared dead may rejoin.

Not covered: deleting updates (death certificates), and members that are not known in advance.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from enum import Enum
from itertools import pairwise
from typing import Any

from labkit import Client, Node, NodeId, Operation, message, unwritten

PATIENCE_MS = 400
ENTROPY_MS = 1_000
ROUND_MS = 100
FANOUT = 2
TIRED = 3
BATCH_MS = 250
GOSSIP_MS = 200

Sighting = tuple[str, int, str]
"""An update, as (origin node, sequence number at that origin, text), such as ("n4", 2, "smoke")."""


# -- part gossip: the messages ---------------------------------------------------------------------


@message
class Request:
    """A client's operation. `number` is the client's sequence number, starting at 1."""

    number: int
    f: str
    value: str | int | None = None

    def __label__(self) -> str:
        return self.f if self.value is None else f"{self.f}\n{self.value}"


@message
class Reply:
    """The result of operation `number`."""

    number: int
    result: int | tuple[str, ...] | None = None

    def __label__(self) -> str:
        if isinstance(self.result, tuple):
            return ", ".join(self.result) or "no updates"
        return "ok" if self.result is None else f"total {self.result}"


@message
class News:
    """Carries updates. Each Sighting is a tuple (origin, sequence number, text)."""

    sightings: tuple[tuple[str, int, str], ...]

    def __label__(self) -> str:
        texts = [text for _, _, text in self.sightings]
        return "\n".join(texts) if len(texts) in (1, 2) else f"{len(texts)} updates"


@message
class Digest:
    """A summary of the updates that the sender has.

    `have=(("n1", 3), ("n4", 1))` covers updates 1 to 3 from n1, update 1 from n4,
    and none from any other origin. `is_answer` marks a response to another Digest.
    """

    have: tuple[tuple[str, int], ...]
    is_answer: bool = False

    def __label__(self) -> str:
        have = ", ".join(f"{origin}: {number}" for origin, number in self.have)
        return f"digest\n{have or 'empty'}"


@message
class Known:
    """Tells the sender of a News that the receiver already had these updates."""

    sightings: tuple[tuple[str, int, str], ...]

    __label__ = "already\nknown"


@message
class Counts:
    """The sender's copy of the counter, as (node, count) pairs."""

    counts: tuple[tuple[str, int], ...]

    def __label__(self) -> str:
        return ", ".join(f"{id}: {count}" for id, count in self.counts) or "no counts"


# -- part gossip: who talks to whom ----------------------------------------------------------------


def by_number(ids: Iterable[NodeId]) -> list[NodeId]:
    """Sort node ids numerically: n1, n2, ..., n10."""
    return sorted(ids, key=lambda id: (len(id), id))


def grid(id: NodeId, peers: Iterable[NodeId]) -> list[NodeId]:
    """The neighbours of `id` in a square grid: north, west, east and south.

    >>> grid("n5", ["n1", "n2", "n3", "n4", "n6", "n7", "n8", "n9"])
    ['n2', 'n4', 'n6', 'n8']
    """
    ids = by_number({id, *peers})
    width, at = math.isqrt(len(ids) - 1) + 1, ids.index(id)
    west, east = [at - 1] * (at % width > 0), [at + 1] * (at % width < width - 1)
    places = [at - width, *west, *east, at + width]
    return [ids[place] for place in places if 0 <= place < len(ids)]


def star(id: NodeId, peers: Iterable[NodeId]) -> list[NodeId]:
    """The neighbours of `id` in a star whose hub is the first node."""
    hub, *leaves = by_number({id, *peers})
    return leaves if id == hub else [hub]


# -- part gossip: towers -----------------------------------------------------------------------------


class Tower(Node):
    """Stores updates durably and floods new ones to its neighbours."""

    on_news = unwritten("3.1")

    def on_start(self) -> None:
        self.neighbours: list[NodeId] = grid(self.id, self.peers)
        self.book: set[Sighting] = set()
        self.pages: int = self.storage.get("pages", 0)
        for page in range(self.pages):
            self.book.update(self.storage.get(f"page {page}"))

    def keep(self, sightings: Sequence[Sighting]) -> None:
        """Add updates to `self.book` and write them to stable storage."""
        self.book.update(sightings)
        page = {f"page {self.pages}": tuple(sightings)}
        self.storage.save(pages=self.pages + 1, **page)
        self.pages += 1

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Request(f="post"):
                number = 1 + sum(origin == self.id for origin, _, _ in self.book)
                self.on_news(source, News(((self.id, number, message.value),)))
                self.send(source, Reply(message.number))
            case Request(f="read"):
                texts = {text for _, _, text in self.book}
                self.send(source, Reply(message.number, tuple(sorted(texts))))
            case News():
                self.on_news(source, message)
            case _:
                super().on_message(source, message)

    def __display__(self, show: Any) -> None:
        show.field("book", "updates", agrees=True)


class AntiEntropy(Tower):
    """Floods updates, and also sends its digest to a random peer every second."""

    on_digest = unwritten("3.2")

    def on_start(self) -> None:
        super().on_start()
        self.set_timer("compare", 0, ENTROPY_MS)

    def on_timer(self, name: Any) -> None:
        if name != "compare":
            return super().on_timer(name)
        if self.peers:
            self.send(self.random.choice(self.peers), Digest(self.have()))
        self.set_timer("compare", ENTROPY_MS)

    def have(self) -> tuple[tuple[str, int], ...]:
        """This node's digest: each origin's highest number before the first gap."""
        complete: dict[str, int] = {}
        for origin, number, _ in sorted(self.book):
            if number == complete.get(origin, 0) + 1:
                complete[origin] = number
        return tuple(sorted(complete.items()))

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Digest():
                self.on_digest(source, message)
            case _:
                super().on_message(source, message)


class Star(AntiEntropy):
    """The same protocol on a star topology."""

    def on_start(self) -> None:
        super().on_start()
        self.neighbours = star(self.id, self.peers)


class Monger(Tower):
    """Spreads updates by rumour mongering.

    `self.hot` is the set of rumours that this node is still spreading.
    `self.useless[rumour]` counts the Known replies that it has received for a rumour.
    """

    fanout, tired = FANOUT, TIRED
    spread = unwritten("3.3")

    def on_start(self) -> None:
        super().on_start()
        self.hot: set[Sighting] = set()
        self.useless: dict[Sighting, int] = {}

    def on_news(self, source: NodeId, news: News) -> None:
        known = tuple(s for s in news.sightings if s in self.book)
        fresh = tuple(s for s in news.sightings if s not in self.book)
        if known:
            self.send(source, Known(known))
        if fresh:
            self.keep(fresh)
            if not self.hot:
                self.set_timer("round", 0, ROUND_MS)
            self.hot.update(fresh)
            self.useless.update(dict.fromkeys(fresh, 0))

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Known():
                for sighting in message.sightings:
                    self.useless[sighting] = self.useless.get(sighting, 0) + 1
            case _:
                super().on_message(source, message)

    def on_timer(self, name: Any) -> None:
        if name != "round":
            return super().on_timer(name)
        self.spread()

    def __display__(self, show: Any) -> None:
        super().__display__(show)
        show.field("hot", "hot rumours")


class Chatterbox(Monger):
    """A Monger with a higher fan-out that loses interest sooner."""

    fanout, tired = 4, 1


class BackedMonger(Monger, AntiEntropy):
    """Rumour mongering for speed, with anti-entropy for the nodes that a rumour misses."""


class Courier(Star):
    """Floods in batches. `self.outbox` maps neighbours to their unsent updates."""

    batch_ms = BATCH_MS
    queue = unwritten("3.4")

    def on_start(self) -> None:
        super().on_start()
        self.outbox: dict[NodeId, list[Sighting]] = {}

    def on_news(self, source: NodeId, news: News) -> None:
        fresh = tuple(s for s in news.sightings if s not in self.book)
        if fresh:
            self.keep(fresh)
            self.queue(source, fresh)

    def on_timer(self, name: Any) -> None:
        if name != "flush":
            return super().on_timer(name)
        for neighbour, sightings in sorted(self.outbox.items()):
            self.send(neighbour, News(tuple(sightings)))
        self.outbox = {}

    def __display__(self, show: Any) -> None:
        super().__display__(show)
        show.field("outbox")


class Express(Courier):
    """A Courier with a short batching delay."""

    batch_ms = 40


class Counter(Node):
    """A G-counter. `self.counts` maps each node to its count, as far as this node knows.

    `self.added` holds each client's latest request number, for duplicate detection.
    """

    on_counts = unwritten("3.5")

    def on_start(self) -> None:
        self.counts: dict[NodeId, int] = dict(self.storage.get("counts", ()))
        self.added: dict[NodeId, int] = dict(self.storage.get("added", ()))
        self.set_timer("gossip", 0, GOSSIP_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Counts():
                self.on_counts(source, message)
            case Request(f="add"):
                self.on_add(source, message)
            case Request(f="total"):
                self.send(source, Reply(message.number, sum(self.counts.values())))
            case _:
                super().on_message(source, message)

    def on_add(self, source: NodeId, request: Request) -> None:
        if request.number > self.added.get(source, 0):
            self.added[source] = request.number
            self.counts[self.id] = self.counts.get(self.id, 0) + request.value
            self.save()
        self.send(source, Reply(request.number))

    def on_timer(self, name: Any) -> None:
        if self.peers:
            self.send(self.random.choice(self.peers), Counts(self.pairs()))
        self.set_timer("gossip", GOSSIP_MS)

    def pairs(self) -> tuple[tuple[str, int], ...]:
        """`self.counts` as the sorted pairs that a Counts message carries."""
        return tuple(sorted(self.counts.items()))

    def save(self) -> None:
        """Write `self.counts` and `self.added` to stable storage."""
        self.storage.save(counts=self.pairs(), added=tuple(sorted(self.added.items())))

    def __display__(self, show: Any) -> None:
        show.table("counts", agrees=True)


class Watcher(Client):
    """Sends each operation once, to the node that its key names, and gives up after PATIENCE_MS."""

    def on_start(self) -> None:
        self.number = 0
        self.pending: Operation | None = None

    def on_invoke(self, operation: Operation) -> None:
        self.number, self.pending = self.number + 1, operation
        self.send(operation.key, Request(self.number, operation.f, operation.value))
        self.set_timer("no reply", PATIENCE_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.pending is not None and message.number == self.number:
            self.cancel_timer("no reply")
            self.complete(self.pending, message.result)
            self.pending = None

    def on_timer(self, name: Any) -> None:
        self.give_up(self.pending)
        self.pending = None


class NaiveTower(Node):
    """Sends each of its own updates to every other node once, and never forwards or retries."""

    def on_start(self) -> None:
        self.texts: tuple[str, ...] = ()

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, Request) and message.f == "read":
            return self.send(source, Reply(message.number, self.texts))
        if isinstance(message, Request):
            self.texts = (*self.texts, message.value)
            self.broadcast(News(((self.id, len(self.texts), message.value),)))
            return self.send(source, Reply(message.number))
        self.texts = (*self.texts, message.sightings[0][2])


SMOKE = {"c1": [("post", "n3", "smoke in the north")]}
"""The opening workload: one update, posted at n3."""


# -- part gossip: pictures ---------------------------------------------------------------------------


def heard_at(run: Any) -> dict[Sighting, dict[NodeId, float]]:
    """For each update, the time in ms at which each node first sent or received it."""
    first: dict[Sighting, dict[NodeId, float]] = {}
    for event in run.trace.of_kind("send", "deliver"):
        if isinstance(event.data, News):
            who = event.node
            for sighting in event.data.sightings:
                first.setdefault(sighting, {}).setdefault(who, event.time_us / 1000)
    return first


def messages_between_nodes(run: Any) -> int:
    """The number of messages between nodes, excluding those to and from clients, as in Maelstrom."""
    nodes = set(run.system.node_ids)
    return sum(row[1] == "send" and row[2] in nodes and row[3] in nodes for row in run.trace.rows)


def slowest_ms(run: Any) -> float:
    """The longest time that an update took to get from its origin to the last node that received it."""
    return max((max(times.values()) - min(times.values()) for times in heard_at(run).values()), default=0)


def epidemic_figure(run: Any, *, rate: float) -> Any:
    """Plot how many nodes have the first update over time, next to the logistic curve for `rate`."""
    from labkit.figures import chart_of, charts

    alt = charts.enable()
    title = "The spread of a rumour"
    times = sorted(time for heard in list(heard_at(run).values())[:1] for time in heard.values())
    if not times:
        return charts.instead(title, "Nothing to draw yet: no node has received the update.")
    n = len(run.system.node_ids)
    rows = [{"time_ms": t - times[0], "know": i, "curve": "simulation"} for i, t in enumerate(times, 1)]
    steps = range(0, int(times[-1] - times[0]) + 2 * ROUND_MS, 20)
    rows += [{"time_ms": t, "know": logistic(t, n, rate), "curve": "logistic model"} for t in steps]
    lines = (
        chart_of(rows)
        .mark_line()
        .encode(
            x=alt.X("time_ms:Q", title="time since the first send (ms)"),
            y=alt.Y("know:Q", title=f"nodes that have the update (of {n})"),
            color=alt.Color("curve:N", title=None),
            strokeDash=alt.StrokeDash("curve:N", title=None),
        )
    )
    return lines.properties(title=title, description=_curve(rows, n))


def logistic(time_ms: float, n: int, rate: float) -> float:
    """The expected number of informed nodes at `time_ms`, if each tells `rate` random peers per round.

    This solves di/dt = rate * i * (1 - i/n), with i(0) = 1 and time measured in rounds.
    """
    return n / (1 + (n - 1) * math.exp(-rate * time_ms / ROUND_MS))


def _curve(rows: Sequence[dict[str, Any]], n: int) -> str:
    half = {row["curve"]: row["time_ms"] for row in reversed(rows) if row["know"] >= n / 2}
    return f"{n} nodes; time in ms until half of them had the update: {half}"


# -- part membership: the messages -------------------------------------------------------------------

HEARTBEAT_MS = 100
TIMEOUT_MS = 350
WINDOW = 200
SIGMA_MIN_MS = 5
PHI_MAX = 100.0
PHI_LIMIT = 8.0

PERIOD_MS = 200
PING_MS = 60
HELPERS = 3
SUSPECT_MS = 3_000
UPDATES_MAX = 6
TRY_DEAD_EVERY = 4


class Status(Enum):
    """A member's state, as seen by another member."""

    ALIVE = 0
    SUSPECT = 1
    DEAD = 2


@message
class Heartbeat:
    """Shows that the sender is still running."""

    __label__ = "heartbeat"


@message
class Update:
    """A statement about `member`. Only that member increments its `incarnation`."""

    member: str
    status: Status
    incarnation: int


@message
class Ping:
    """Probe `number` of `asker`, sent by the asker itself or by a helper."""

    number: int
    asker: str
    updates: tuple[Update, ...] = ()

    __label__ = "ping"


@message
class PingReply:
    """Acknowledges probe `number` of `asker`, directly or through a helper."""

    number: int
    asker: str
    updates: tuple[Update, ...] = ()

    __label__ = "ack"


@message
class PingRequest:
    """Asks a helper to ping `target` for the sender's probe `number`."""

    number: int
    target: str
    updates: tuple[Update, ...] = ()

    __label__ = "ping {0.target}\nfor me"


@message
class Leave:
    """Tells a member to leave the group."""

    __label__ = "leave"


# -- part membership: detectors ------------------------------------------------------------------------


class Heartbeats(Node):
    """Broadcasts a heartbeat every 100 ms, and then calls `look` to check its peers.

    `self.heard_ms[peer]` is the time of that peer's last heartbeat, or the start time.
    `self.suspected` is a set of peers, and `self.limit_ms` is the timeout.
    """

    limit_ms = TIMEOUT_MS
    look = unwritten("3.6")

    def on_start(self) -> None:
        self.heard_ms: dict[NodeId, float] = dict.fromkeys(self.peers, self.now_ms)
        self.suspected: set[NodeId] = set()
        self.set_timer("beat", HEARTBEAT_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Heartbeat():
                self.on_heartbeat(source)
            case _:
                super().on_message(source, message)

    def on_heartbeat(self, source: NodeId) -> None:
        self.heard_ms[source] = self.now_ms

    def on_timer(self, name: Any) -> None:
        self.broadcast(Heartbeat())
        self.look()
        self.set_timer("beat", HEARTBEAT_MS)

    def __display__(self, show: Any) -> None:
        show.field("suspected")


class PatientHeartbeats(Heartbeats):
    """A detector with a longer timeout, for slow links."""

    limit_ms = 1_000


def chance_of_later(silence_ms: float, mean_ms: float, sigma_ms: float) -> float:
    """The probability that a normally distributed interval exceeds `silence_ms`.

    >>> round(chance_of_later(100, 100, 10), 3), round(chance_of_later(120, 100, 10), 3)
    (0.5, 0.023)
    """
    return 0.5 * math.erfc((silence_ms - mean_ms) / (sigma_ms * math.sqrt(2)))


class PhiDetector(Heartbeats):
    """Suspects a peer when its suspicion level φ exceeds `self.limit`.

    `self.intervals[peer]` lists the last WINDOW intervals between that peer's
    heartbeats, in ms. It is seeded with two estimates.
    `self.levels[peer]` is the most recently computed φ.
    """

    limit = PHI_LIMIT
    phi = unwritten("3.7")

    def on_start(self) -> None:
        super().on_start()
        guesses = [0.75 * HEARTBEAT_MS, 1.25 * HEARTBEAT_MS]
        self.intervals: dict[NodeId, list[float]] = {peer: list(guesses) for peer in self.peers}
        self.levels: dict[NodeId, float] = dict.fromkeys(self.peers, 0.0)

    def on_heartbeat(self, source: NodeId) -> None:
        recent = [*self.intervals[source], self.now_ms - self.heard_ms[source]]
        self.intervals[source] = recent[-WINDOW:]
        super().on_heartbeat(source)

    def observe(self) -> dict[str, Any]:
        """The detector's output, without the interval history."""
        return {"suspected": self.suspected, "levels": self.levels}

    def look(self) -> None:
        self.levels = {peer: self.phi(peer) for peer in self.peers}
        self.suspected = {peer for peer, level in self.levels.items() if level > self.limit}


class Swim(Node):
    """One member of a SWIM group.

    `table` maps each peer to the latest accepted Update about it. `incarnation` is this member's own
    incarnation number, which survives crashes. `news` maps each member whose update is being disseminated
    to how often it has been sent. `probe`, `target` and `acked` describe the current probe. `accusers` is
    the set of peers that have reported this member as suspect or dead.
    """

    ask_others = unwritten("3.8")
    refute = unwritten("3.9")
    apply = unwritten("3.10")

    def on_start(self) -> None:
        self.incarnation: int = self.storage.get("incarnation", -1) + 1
        self.storage.save(incarnation=self.incarnation)
        self.table: dict[NodeId, Update] = {peer: Update(peer, Status.ALIVE, 0) for peer in self.peers}
        self.news: dict[NodeId, int] = {self.id: 0}
        self.probe, self.acked, self.has_left = 0, True, False
        self.target: NodeId | None = None
        self.turns: list[NodeId] = []
        self.accusers: set[NodeId] = set()
        self.set_timer("period", 0, PERIOD_MS)

    def observe(self) -> dict[str, Any]:
        """This node's membership list, which includes every member that it has not declared dead."""
        dead = {peer for peer, update in self.table.items() if update.status is Status.DEAD}
        suspects = {peer for peer, update in self.table.items() if update.status is Status.SUSPECT}
        members = tuple(by_number({self.id, *self.peers} - dead))
        return {
            "members": members,
            "suspects": tuple(by_number(suspects)),
            "incarnation": self.incarnation,
        }

    # -- hearing -----------------------------------------------------------------------------

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.has_left:
            return
        for update in getattr(message, "updates", ()):
            self.hear(source, update)
        match message:
            case Ping():
                self.send(source, PingReply(message.number, message.asker, self.updates_for(source)))
            case PingReply():
                self.on_reply(message)
            case PingRequest() if message.target in self.peers:
                self.send(message.target, Ping(message.number, source, self.updates_for(message.target)))
            case Leave():
                self.leave()
            case _:
                super().on_message(source, message)

    def hear(self, source: NodeId, update: Update) -> None:
        """Handle a piggybacked update: refute it if it is about this member, and otherwise apply it."""
        if update.member == self.id:
            if update.status is not Status.ALIVE:
                self.accusers.add(source)
            self.refute(update)
        elif update.member in self.table:
            self.apply(update)

    def on_reply(self, reply: PingReply) -> None:
        if reply.asker != self.id:
            self.send(reply.asker, PingReply(reply.number, reply.asker, self.updates_for(reply.asker)))
        elif reply.number == self.probe:
            self.acked = True
            self.cancel_timer("no reply")

    def leave(self) -> None:
        last = Update(self.id, Status.DEAD, self.incarnation)
        for peer in self.random.sample(self.peers, min(HELPERS, len(self.peers))):
            self.send(peer, Ping(0, self.id, (last,)))
        self.has_left = True

    # -- asking ------------------------------------------------------------------------------

    def on_timer(self, name: Any) -> None:
        if self.has_left:
            return
        match name:
            case "period":
                self.end_period()
                self.begin_period()
            case "no reply":
                self.ask_others()
            case ("suspect", member):
                if self.table[member].status is Status.SUSPECT:
                    incarnation = self.table[member].incarnation
                    self.apply(Update(member, Status.DEAD, incarnation))
            case _:
                super().on_timer(name)

    def end_period(self) -> None:
        """Suspect the target if its probe went unacknowledged for the whole period."""
        if self.target is not None and not self.acked:
            known = self.table[self.target]
            if known.status is Status.ALIVE:
                self.apply(Update(known.member, Status.SUSPECT, known.incarnation))

    def begin_period(self) -> None:
        self.set_timer("period", PERIOD_MS)
        self.probe, self.target = self.probe + 1, self.next_target()
        self.acked = self.target is None
        if self.target is not None:
            self.send(self.target, Ping(self.probe, self.id, self.updates_for(self.target)))
            self.set_timer("no reply", PING_MS)

    def next_target(self) -> NodeId | None:
        """Probe the live members in a shuffled round-robin order, and occasionally a dead one."""
        dead = [peer for peer in self.peers if self.table[peer].status is Status.DEAD]
        if dead and self.probe % TRY_DEAD_EVERY == 0:
            return self.random.choice(dead)
        self.turns = [peer for peer in self.turns if peer not in dead]
        if not self.turns:
            living = [peer for peer in self.peers if peer not in dead]
            self.turns = self.random.sample(living, len(living))
        return self.turns.pop() if self.turns else None

    # -- to be called ------------------------------------------------------------------------

    def spread(self, member: NodeId) -> None:
        """Start piggybacking the current update about `member` on outgoing messages."""
        self.news[member] = 0

    def updates_for(self, peer: NodeId) -> tuple[Update, ...]:
        """The updates to piggyback on a message to `peer`: any suspicion of `peer`, then the newest ones."""
        about_peer = self.table.get(peer)
        told = [about_peer] if about_peer and about_peer.status is not Status.ALIVE else []
        if peer in self.accusers:
            self.accusers.discard(peer)
            told.append(self.opinion(self.id))
        for member in sorted(self.news, key=lambda id: (self.news[id], id))[:UPDATES_MAX]:
            told.append(self.opinion(member))
            self.news[member] += 1
            if self.news[member] > 3 * len(self.peers).bit_length():
                del self.news[member]
        return tuple(dict.fromkeys(told))

    def opinion(self, member: NodeId) -> Update:
        """The current update about `member`. A member always considers itself alive."""
        return Update(self.id, Status.ALIVE, self.incarnation) if member == self.id else self.table[member]

    def __display__(self, show: Any) -> None:
        show.table("table", "membership", agrees=True)
        show.field("incarnation")


def first_said(run: Any, member: NodeId) -> dict[str, int]:
    """When `member` started and crashed, and when each update about it was first sent, in ms."""
    first: dict[str, int] = {}
    for event in run.trace.of_kind("start", "crash", "send"):
        said = [
            f"{u.status.name} {u.incarnation}"
            for u in getattr(event.data, "updates", ())
            if u.member == member
        ]
        if event.kind != "send":
            said = [f"{event.kind} {event.id}".removesuffix(" 0")] if event.node == member else []
        for what in said:
            first.setdefault(what, round(event.time_us / 1000))
    return first


class Keeper(Client):
    """Tells a member to leave the group: `("leave", "n3")`."""

    def on_invoke(self, operation: Operation) -> None:
        self.send(operation.key, Leave())
        self.complete(operation)


class NaiveWatch(Node):
    """n1 pings every member each 100 ms, and permanently removes any that has not replied in time."""

    def on_start(self) -> None:
        self.members: tuple[NodeId, ...] = self.peers
        self.answered: set[NodeId] = set(self.peers)
        if self.id == "n1":
            self.set_timer("ring", 0)

    def on_timer(self, name: Any) -> None:
        self.members = tuple(peer for peer in self.members if peer in self.answered)
        self.answered = set()
        for peer in self.members:
            self.send(peer, Ping(0, self.id))
        self.set_timer("ring", 100)

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, Ping):
            self.send(source, PingReply(0, source))
        else:
            self.answered.add(source)


# -- part membership: the measurement ------------------------------------------------------------------


class Beater(Node):
    """Sends heartbeats at slightly irregular intervals, like a busy machine."""

    def on_start(self) -> None:
        self.set_timer("beat", HEARTBEAT_MS)

    def on_timer(self, name: Any) -> None:
        self.broadcast(Heartbeat())
        self.set_timer("beat", 0.8 * HEARTBEAT_MS, 1.2 * HEARTBEAT_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        pass  # heartbeats of others


NEVER_MS = 9_999.0
"""The detection time that is reported for a crash that was never detected."""


def measured(detector: type[Heartbeats], seed: int = 1, quiet_s: int = 40) -> dict[str, float]:
    """Measure a detector: n1 monitors six peers over links with delay spikes, and then all six crash."""
    from labkit import simulate

    peers = [f"n{number}" for number in range(2, 8)]
    seen: list[tuple[float, frozenset[str]]] = []
    died_ms = {peer: 1_000 * quiet_s + 137 * place for place, peer in enumerate(peers)}

    def script(run: Any) -> None:
        for peer, at_ms in died_ms.items():
            run.at(at_ms, run.crash, peer)
        for at_ms in range(0, 1_000 * quiet_s + 3_000, 25):
            run.at(
                at_ms + 0.5,
                lambda: seen.append((run.now_ms, run.observe("n1").get("suspected", frozenset()))),
            )

    nodes = {"n1": detector.__name__, **dict.fromkeys(peers, "Beater")}
    links: dict[str, Any] = {"delay_ms": (5, 60), "tail": 0.05, "tail_ms": 400}
    simulate(detector, nodes, script=script, seed=seed, until_ms=1_000 * quiet_s + 3_000, **links)
    first = [
        next((t for t, who in seen if t > died and p in who), math.inf) - died for p, died in died_ms.items()
    ]
    alarms = sum(len(now - before) for (_, before), (at_ms, now) in pairwise(seen) if at_ms < 1_000 * quiet_s)
    mean_ms = sum(first) / len(first)
    return {"detection_ms": min(mean_ms, NEVER_MS), "false_alarms": alarms * 60 / quiet_s}


def detection_figure(rows: Sequence[dict[str, Any]]) -> Any:
    """Plot false suspicions against detection time, with one curve for each detector."""
    from labkit.figures import chart_of, charts

    alt, title = charts.enable(), "Detection time and false suspicions"
    if all(row["detection_ms"] == NEVER_MS for row in rows):
        return charts.instead(title, "Nothing to draw yet: no crash was detected.")
    look = {"title": None, "scale": alt.Scale(domain=sorted({row["detector"] for row in rows}))}
    colour, shape = alt.Color("detector:N", **look), alt.Shape("detector:N", **look)
    base = chart_of(rows).encode(
        x=alt.X("detection_ms:Q", title="mean time to detect a crash (ms)"),
        y=alt.Y("false_alarms:Q", title="false suspicions per minute"),
        color=colour,
    )
    lines = base.mark_line().encode(order="limit:Q")
    points = base.mark_point(size=70, filled=True, opacity=1).encode(shape=shape)
    limits = base.mark_text(align="left", dx=7, dy=-7).encode(text="limit:N", color=alt.value("#222222"))
    told = "; ".join(
        f"{r['detector']} {r['limit']}: {r['detection_ms']:.0f} ms, {r['false_alarms']:.1f}" for r in rows
    )
    return alt.layer(lines, points, limits).properties(title=title, description=told)


# -- scripted examples, for the diagrams that come before the exercises ----------------------------------


class Scripted(Node):
    """Sends a fixed list of messages, each given as (trigger, sender, receiver, message).

    The trigger is the time of a timer in ms, or the (source, class) of a message that the sender receives.
    """

    script: tuple[tuple[int | tuple[NodeId, type], NodeId, NodeId, Any], ...] = ()

    def on_start(self) -> None:
        triggers = {trigger for trigger, sender, _, _ in self.script if sender == self.id}
        for at_ms in sorted(trigger for trigger in triggers if isinstance(trigger, int)):
            self.set_timer(at_ms, at_ms)

    def on_timer(self, name: Any) -> None:
        self._follow(name)

    def on_message(self, source: NodeId, message: Any) -> None:
        self._follow((source, type(message)))

    def _follow(self, event: Any) -> None:
        for trigger, sender, receiver, content in self.script:
            if (trigger, sender) == (event, self.id):
                self.send(receiver, content)


SMOKE_AT_N1 = (("n1", 1, "smoke"),)


class FloodExample(Scripted):
    """One update floods a 2 x 2 grid. For four nodes and a link delay of 10 ms."""

    script = (
        (0, "n1", "n2", News(SMOKE_AT_N1)),
        (0, "n1", "n3", News(SMOKE_AT_N1)),
        (("n1", News), "n2", "n4", News(SMOKE_AT_N1)),
        (("n1", News), "n3", "n4", News(SMOKE_AT_N1)),
        (("n2", News), "n4", "n3", News(SMOKE_AT_N1)),
    )


class AntiEntropyExample(Scripted):
    """Each node has one update that the other lacks. For two nodes."""

    script = (
        (0, "n1", "n2", Digest((("n1", 1),))),
        (("n1", Digest), "n2", "n1", News((("n2", 1, "sparks"),))),
        (("n1", Digest), "n2", "n1", Digest((("n2", 1),), is_answer=True)),
        (("n2", Digest), "n1", "n2", News(SMOKE_AT_N1)),
    )


class RumourExample(Scripted):
    """The start of a rumour with a fan-out of 2. For five nodes and a link delay of 10 ms."""

    script = (
        (0, "n1", "n2", News(SMOKE_AT_N1)),
        (0, "n1", "n4", News(SMOKE_AT_N1)),
        (40, "n2", "n3", News(SMOKE_AT_N1)),
        (40, "n2", "n5", News(SMOKE_AT_N1)),
        (70, "n4", "n1", News(SMOKE_AT_N1)),
        (70, "n4", "n5", News(SMOKE_AT_N1)),
        (("n4", News), "n1", "n4", Known(SMOKE_AT_N1)),
        (("n4", News), "n5", "n4", Known(SMOKE_AT_N1)),
    )


class SwimExample(Scripted):
    """A direct and an indirect probe. For three nodes, a delay of 10 ms and no link from n1 to n3."""

    script = (
        (0, "n1", "n2", Ping(1, "n1")),
        (("n1", Ping), "n2", "n1", PingReply(1, "n1")),
        (PERIOD_MS, "n1", "n3", Ping(2, "n1")),
        (PERIOD_MS + PING_MS, "n1", "n2", PingRequest(2, "n3")),
        (("n1", PingRequest), "n2", "n3", Ping(2, "n1")),
        (("n2", Ping), "n3", "n2", PingReply(2, "n1")),
        (("n3", PingReply), "n2", "n1", PingReply(2, "n1")),
    )


def closest(options: Mapping[str, float], value: float) -> str:
    """The key of the option whose number is closest to `value`, for revealing a prediction."""
    return min(options, key=lambda key: abs(options[key] - value))
