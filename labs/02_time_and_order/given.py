"""Lab 02, given code: logical clocks, ordered broadcast and distributed snapshots.

The clocks and the total order follow Lamport, "Time, Clocks, and the Ordering of Events in a
Distributed System" (1978). Vector clocks follow Fidge (1988) and Mattern (1989), hybrid logical
clocks Kulkarni et al. (2014), causal broadcast Birman, Schiper and Stephenson (1991), and the
snapshot Chandy and Lamport (1985).

Not covered: message loss, nodes that join, and clocks that survive a crash.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from enum import Enum
from functools import partial
from math import floor, inf
from typing import Any, ClassVar

from labkit import Client, Node, NodeId, Operation, message, unwritten

Stamp = int | tuple[int, ...]


# -- part clocks: clerks ---------------------------------------------------------------------------


@message
class Letter:
    """The sender's `number`-th message. `stamp` is the timestamp of the send event."""

    number: int
    stamp: int | tuple[int, ...]

    __label__ = "timestamp\n{0.stamp}"


@message
class Entry:
    """One event in a node's log: a local event ("works"), a send ("sends") or a receive ("gets").

    `writer` and `number` identify the message. `stamp` is the event's timestamp, and `wall` is the
    reading of the node's physical clock, or 0 if the node does not use one.
    """

    kind: str
    writer: str
    number: int
    stamp: int | tuple[int, ...]
    wall: int


class Order(Enum):
    """How two events are related by happens-before."""

    BEFORE = "before"
    AFTER = "after"
    SAME = "same"
    CONCURRENT = "concurrent"


class Clerk(Node):
    """Performs random local events and sends, receives messages, and logs every event in `self.log`."""

    events, pace_ms = 8, (2, 20)  # work and letters of its own, and how long from one to the next

    def on_start(self) -> None:
        self.members = tuple(sorted((self.id, *self.peers)))
        self.place = self.members.index(self.id)
        self.log: list[Entry] = []
        self.letters, self.own = 0, 0
        self.set_timer("next", *self.pace_ms)

    def stamp(self, received: Any) -> Stamp:
        """Timestamp the current event. `received` is the timestamp of the incoming message, or None."""
        raise TypeError(f"{type(self).__name__} has no clock")

    def wall_ms(self) -> int:
        """The physical clock in whole milliseconds; 0 for a node that does not use one."""
        return 0

    def on_timer(self, name: str) -> None:
        self.own += 1
        if self.random.random() < 0.35:
            self._note("works")
        else:
            self.letters += 1
            entry = self._note("sends", self.id, self.letters)
            self.send(self.random.choice(self.peers), Letter(self.letters, entry.stamp))
        if self.own < self.events:
            self.set_timer("next", *self.pace_ms)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Letter():
                self._note("gets", source, message.number, message.stamp)
            case _:
                super().on_message(source, message)

    def _note(self, kind: str, writer: str = "", number: int = 0, received: Any = None) -> Entry:
        entry = Entry(kind, writer, number, self.stamp(received), self.wall_ms())
        self.log.append(entry)
        return entry


class LamportClerk(Clerk):
    """Timestamps its events with a Lamport clock, `self.time`."""

    next_time = unwritten("2.1")

    def on_start(self) -> None:
        super().on_start()
        self.time = 0

    def stamp(self, received: Any) -> Stamp:
        return self.next_time(received)

    def __display__(self, show: Any) -> None:
        show.field("time", "Lamport clock")


class VectorClerk(Clerk):
    """Timestamps its events with a vector clock, `self.vector`.

    The entries are in the order of `self.members`, and `self.place` is the index
    of this node's own entry.
    """

    next_vector = unwritten("2.2")

    def on_start(self) -> None:
        super().on_start()
        self.vector: tuple[int, ...] = (0,) * len(self.members)

    def stamp(self, received: Any) -> Stamp:
        return self.next_vector(received)

    def __display__(self, show: Any) -> None:
        show.field("vector", "vector clock")


class WallClerk(Clerk):
    """Timestamps its events with its physical clock."""

    def wall_ms(self) -> int:
        return floor(self.now_ms)

    def stamp(self, received: Any) -> Stamp:
        return self.wall_ms()


class HybridClerk(WallClerk):
    """Timestamps its events with a hybrid logical clock, `(self.l, self.c)`."""

    next_hybrid = unwritten("2.4")

    def on_start(self) -> None:
        super().on_start()
        self.l, self.c = 0, 0

    def stamp(self, received: Any) -> Stamp:
        return self.next_hybrid(received)

    def __display__(self, show: Any) -> None:
        show.field("l")
        show.field("c")


class LongHybridClerk(HybridClerk):
    """A HybridClerk that runs for a few seconds, for use on real processes."""

    events, pace_ms = 40, (20, 60)


# -- part clocks: the guided tour -------------------------------------------------------------------


@message
class Dispatch:
    """Client to node: send a message to `receiver`. `number` is the client's request number."""

    number: int
    receiver: str

    __label__ = "send to {0.receiver}"


@message
class Timestamped:
    """The message that `client` asked for, with the log entry of its send event."""

    client: str
    number: int
    sent: Entry

    __label__ = "timestamp\n{0.sent.stamp}"


@message
class Timestamps:
    """Receiver to client: the physical and the hybrid timestamps of a message, each as (send, receive)."""

    number: int
    physical: tuple[int, int]
    hybrid: tuple[int | tuple[int, ...], int | tuple[int, ...]]

    def short_form(self) -> str:
        return "delivered"

    __label__ = "delivered"


class OnDemandClerk(HybridClerk):
    """A HybridClerk that sends a message only when a client asks for one.

    `stamps` lists the timestamps of its events, and `physical` is its physical time at the latest one.
    """

    def on_start(self) -> None:
        super().on_start()
        self.cancel_timer("next")
        self.stamps: list[Stamp] = []
        self.physical = 0

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Dispatch(number, receiver):
                sent = self._note("sends", self.id, number)
                self.send(receiver, Timestamped(source, number, sent))
            case Timestamped(client, number, sent):
                received = self._note("gets", source, number, sent.stamp)
                self.send(client, Timestamps(number, (sent.wall, received.wall), (sent.stamp, received.stamp)))
            case _:
                super().on_message(source, message)

    def _note(self, kind: str, writer: str = "", number: int = 0, received: Any = None) -> Entry:
        entry = super()._note(kind, writer, number, received)
        self.stamps.append(entry.stamp)
        self.physical = entry.wall
        return entry

    def __display__(self, show: Any) -> None:
        show.log("stamps", "hybrid timestamps of each node's events", agrees=False)
        show.field("physical", "physical clock at the latest event")
        super().__display__(show)


class Dispatcher(Client):
    """Runs the operation ("send", sender, receiver). Its result is the message's Timestamps."""

    timeout_ms = 10_000

    def on_start(self) -> None:
        self.number = 0
        self.pending: Operation | None = None

    def on_invoke(self, operation: Operation) -> None:
        if operation.key not in self.peers or operation.value not in self.peers:
            self.fail(operation)
            return
        self.number, self.pending = self.number + 1, operation
        self.send(operation.key, Dispatch(self.number, operation.value))
        self.set_timer("timeout", self.timeout_ms)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.pending is not None and message.number == self.number:
            self.cancel_timer("timeout")
            self.complete(self.pending, message)
            self.pending = None

    def on_timer(self, name: str) -> None:
        if self.pending is not None:
            self.give_up(self.pending)
            self.pending = None


# -- part clocks: the opening story, and what is drawn ----------------------------------------------


@message
class Parcel:
    """Passes an order on to the next node."""

    __label__ = "order"


class NaiveShop(Node):
    """n1 takes an order, n2 packs it and n3 delivers it. Each logs the time on its own physical clock."""

    WORK: ClassVar[Mapping[NodeId, str]] = {
        "n1": "the customer orders", "n2": "the parcel is packed", "n3": "the parcel is delivered",
    }  # fmt: skip

    def on_start(self) -> None:
        self.lines: list[tuple[float, str]] = []
        if self.id == "n1":
            self.set_timer("customer", 10)

    def on_timer(self, name: str) -> None:
        self._work()

    def on_message(self, source: NodeId, message: Any) -> None:
        self._work()

    def _work(self) -> None:
        self.lines.append((self.now_ms, self.WORK[self.id]))
        later = [peer for peer in self.peers if peer > self.id]
        if later:
            self.send(later[0], Parcel())


def print_by_time(run: Any) -> None:
    """Merge the shop's three logs and print them in timestamp order."""
    lines = [(*line, id) for id in run.system.node_ids for line in run.observe(id)["lines"]]
    for time_ms, text, id in sorted(lines):
        print(f"{time_ms:7.1f} ms  {id}  {text}")


def events_of(run: Any) -> list[tuple[float, NodeId, Entry]]:
    """All logged events as (true time in ms, node, entry), in order of true time."""
    found = []
    for id in run.system.node_ids:
        steps = [e for e in run.trace if e.node == id and e.kind in ("timer", "deliver")]
        log = run.observe(id).get("log", ())
        found += [(step.time_us / 1000, id, entry) for step, entry in zip(steps, log, strict=False)]
    return sorted(found, key=lambda event: event[0])


def backwards(run: Any) -> dict[str, int]:
    """Count the messages received, and those whose receive is not timestamped later than their send."""
    events = events_of(run)
    sent = {(e.writer, e.number): e for _, _, e in events if e.kind == "sends"}
    pairs = [
        (sent[e.writer, e.number], e)
        for _, _, e in events
        if e.kind == "gets" and (e.writer, e.number) in sent
    ]
    return {
        "letters": len(pairs),
        "backwards by the wall": sum(got.wall <= was.wall for was, got in pairs),
        "backwards by the stamp": sum(got.stamp <= was.stamp for was, got in pairs),
    }


def inversions(run: Any) -> dict[str, int]:
    """The number of messages, and how many of them each clock shows as received no later than sent."""
    return dict(zip(("messages", "physical", "hybrid"), backwards(run).values(), strict=True))


def causal_pasts(run: Any) -> list[frozenset[int]]:
    """For each event of `events_of(run)`, the indexes of all the events that happened before it."""
    events = events_of(run)
    pasts: list[frozenset[int]] = []
    for index, (_, id, entry) in enumerate(events):
        causes = [
            earlier
            for earlier, (_, other, cause) in enumerate(events[:index])
            if other == id
            or (cause.kind == "sends" and (cause.writer, cause.number) == (entry.writer, entry.number))
        ]
        pasts.append(frozenset(causes).union(*(pasts[cause] for cause in causes)))
    return pasts


def chain_lengths(run: Any) -> list[int]:
    """For each event, the length of the longest happens-before chain that ends in it."""
    lengths: list[int] = []
    for past in causal_pasts(run):
        lengths.append(len({lengths[earlier] for earlier in past}) + 1)
    return lengths


def events_seen(run: Any) -> list[tuple[int, ...]]:
    """For each event, how many events of each node are in its causal past, counting the event itself."""
    nodes = [id for _, id, _ in events_of(run)]
    return [
        tuple(sum(nodes[event] == id for event in past | {index}) for id in run.system.node_ids)
        for index, past in enumerate(causal_pasts(run))
    ]


def timestamp_figure(run: Any, stamps: Sequence[Stamp], chosen: int, shown: int = 18) -> Any:
    """Draw a run's first events with `stamps`, coloured by their true relation to event number `chosen`."""
    pasts, point = causal_pasts(run), chosen - 1
    events, relations = [], []
    for index, (at_ms, id, entry) in enumerate(events_of(run)[:shown]):
        stamp = stamps[index]
        events.append((at_ms, id, replace(entry, stamp=stamp if isinstance(stamp, tuple) else (stamp,))))
        relation = "before" if index in pasts[point] else "after" if point in pasts[index] else "concurrent"
        relations.append(RELATIONS["same" if index == point else relation])
    return _past_chart(events, relations)


RELATIONS = {
    "same": "the chosen event",
    "before": "happened before it",
    "after": "happened after it",
    "concurrent": "concurrent with it",
}


DRAWN_MAX = 26
"""The number of events that past_figure draws, from the start of a run."""


def past_figure(run: Any, chosen: int, compare: Callable[[Any, Any], Order]) -> Any:
    """Draw a run's first events, coloured by how `compare` relates each one to event number `chosen`."""
    events = events_of(run)[:DRAWN_MAX]
    if not events:
        return "Nothing to draw yet: this needs exercise 2.2."
    point = events[min(chosen, len(events)) - 1][2].stamp
    try:
        told = [RELATIONS[compare(entry.stamp, point).value] for _, _, entry in events]
    except NotImplementedError:
        return "Nothing to draw yet: this needs exercise 2.3."
    return _past_chart(events, told)


def _past_chart(events: list[tuple[float, NodeId, Entry]], told: list[str]) -> Any:
    from labkit.figures import FAINT, INK, NODE_COLOURS, enable, finished

    alt = enable()
    rows = [
        {
            "number": number,
            "node": id,
            "relation": word,
            "event": {"works": "local", "sends": "send", "gets": "receive"}[entry.kind],
            "timestamp": " ".join(map(str, entry.stamp)),
            "message": f"{entry.writer} #{entry.number}" if entry.writer else "",
        }
        for number, ((_, id, entry), word) in enumerate(zip(events, told, strict=True), 1)
    ]
    arrived = [row["message"] for row in rows if row["event"] == "receive"]
    letters = [row for row in rows if row["event"] != "local" and row["message"] in arrived]
    axis = alt.Axis(values=list(range(1, len(rows) + 1)), grid=False)
    x = alt.X(
        "number:Q",
        title="event number, in order of true time",
        axis=axis,
        scale=alt.Scale(domain=[0, len(rows) + 1]),
    )
    y = alt.Y("node:N", title=None, scale=alt.Scale(padding=0.6), axis=alt.Axis(grid=True))
    words = list(RELATIONS.values())
    colours = alt.Scale(domain=words, range=[INK, NODE_COLOURS[2], NODE_COLOURS[3], "#C8C8C8"])
    shapes = alt.Scale(domain=words, range=["diamond", "circle", "square", "circle"])
    lines = alt.Chart(alt.Data(values=letters)).mark_line(color=FAINT, strokeWidth=1)
    base = alt.Chart(alt.Data(values=rows)).encode(x=x, y=y)
    points = base.mark_point(size=130, filled=True, opacity=1)
    look = {
        "color": alt.Color(
            "relation:N", scale=colours, title=None, legend=alt.Legend(orient="bottom", columnPadding=28)
        ),
        "shape": alt.Shape("relation:N", scale=shapes, title=None),
    }
    points = points.encode(**look, tooltip=["number:Q", "event:N", "message:N", "timestamp:N"])
    stamps = [  # above and below by turns, so that neighbours do not write over each other
        base.transform_filter(f"datum.number % 2 == {odd}")
        .mark_text(dy=dy, fontSize=10, color=INK)
        .encode(text="timestamp:N")
        for odd, dy in ((0, -14), (1, 17))
    ]
    chart = alt.layer(lines.encode(x=x, y=y, detail="message:N"), points, *stamps)
    title = "Lamport timestamps" if len(events[0][2].stamp) == 1 else "Vector timestamps"
    return finished(chart, rows, title, width=560, height=230)


# -- part order: forums --------------------------------------------------------------------------------


@message
class Post:
    """A broadcast message.

    `clock` has one entry for each member: how many of that member's posts `author`
    had delivered when it wrote this one. The author's own entry includes this post.
    """

    author: str
    clock: tuple[int, ...]
    text: str

    def __label__(self) -> str:
        return f"{self.text}\n{self.clock or ''}".strip()


BOILER = {"n1": ((10, "The boiler is leaking."), (40, "It is fixed.")), "n2": ((60, "Thank you!"),)}
"""The opening story: each author's posts, as (time in ms, text)."""


def slow_stairs(run: Any) -> None:
    """A script: from 30 ms on, messages from n1 to n3 take 60 ms."""
    run.at(30, partial(run.network.set_link, "n1", "n3", delay_ms=(60, 60)))


class Forum(Node):
    """A member of a broadcast group. `self.feed` lists the posts that it has delivered, in order.

    Each member broadcasts `posts` posts at random times within `window_ms`, or follows `story`.
    """

    posts, window_ms = 3, 150
    story: ClassVar[Mapping[NodeId, Iterable[tuple[float, str]]]] = {}

    def on_start(self) -> None:
        self.members = tuple(sorted((self.id, *self.peers)))
        self.place = self.members.index(self.id)
        self.feed: list[str] = []
        self.read_before: list[tuple[str, int]] = []
        for after_ms, text in self.story.get(self.id, ()):
            self.set_timer(text, after_ms)
        for number in range(0 if self.story else self.posts):
            self.set_timer(f"{self.id}.{number + 1}", 0, self.window_ms)

    def on_timer(self, name: str) -> None:
        self.read_before.append((name, len(self.feed)))
        self.write(name)

    def write(self, text: str) -> None:
        """Broadcast `text` to all members, including this one."""
        raise TypeError(f"{type(self).__name__} needs write")

    def facts(self) -> Iterable[tuple[Any, Any]]:
        for place, text in enumerate(self.feed, 1):
            yield (f"the post that {self.id} delivers in position", place), text

    def __display__(self, show: Any) -> None:
        show.log("feed", "delivered posts", agrees=False)


class NaiveForum(Forum):
    """Delivers each post as soon as it arrives."""

    def write(self, text: str) -> None:
        self.feed.append(text)
        self.broadcast(Post(self.id, (), text))

    def on_message(self, source: NodeId, message: Any) -> None:
        self.feed.append(message.text)


class ForgetfulForum(Forum):
    """Delivers a post on arrival if causal order allows it, and otherwise drops it.

    `self.count` has one entry for each member, in the order of `self.members`: the
    number of that member's posts that this node has delivered.
    """

    may_deliver = unwritten("2.5")

    def on_start(self) -> None:
        super().on_start()
        self.count = [0] * len(self.members)

    def write(self, text: str) -> None:
        self.feed.append(text)
        self.count[self.place] += 1
        self.broadcast(Post(self.id, tuple(self.count), text))

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Post():
                self.on_post(message)
            case _:
                super().on_message(source, message)

    def on_post(self, post: Post) -> None:
        if self.may_deliver(post):
            self.deliver(post)

    def deliver(self, post: Post) -> None:
        """Deliver `post`: append it to the feed and count it."""
        self.feed.append(post.text)
        self.count[self.members.index(post.author)] += 1


class CausalForum(ForgetfulForum):
    """Keeps posts that cannot be delivered yet in its hold-back queue, `self.held`."""

    on_post = unwritten("2.6")

    def on_start(self) -> None:
        super().on_start()
        self.held: list[Post] = []

    def __display__(self, show: Any) -> None:
        super().__display__(show)
        show.field("held", "hold-back queue")


# -- part order: first in, first out ---------------------------------------------------------------------


class FifoNode(Node):
    """Provides FIFO channels: it numbers outgoing messages and processes incoming ones once, in order."""

    def on_start(self) -> None:
        self.told = dict.fromkeys(self.peers, 0)
        self.taken = dict.fromkeys(self.peers, 0)
        self.early: dict[tuple[NodeId, int], Any] = {}

    def tell(self, peer: NodeId, message: Any) -> None:
        """Send `message` on the FIFO channel to `peer`."""
        self.told[peer] += 1
        self.send(peer, replace(message, number=self.told[peer]))

    def tell_all(self, message: Any) -> None:
        """Send `message` on the FIFO channel to every peer."""
        for peer in self.peers:
            self.tell(peer, message)

    def on_message(self, source: NodeId, message: Any) -> None:
        if message.number > self.taken[source]:
            self.early[source, message.number] = message
        while (source, self.taken[source] + 1) in self.early:
            self.taken[source] += 1
            self.on_next(source, self.early.pop((source, self.taken[source])))

    def on_next(self, source: NodeId, message: Any) -> None:
        """Handle the next message on the FIFO channel from `source`."""
        raise TypeError(f"{type(self).__name__} needs on_next")


@message
class Request:
    """A post with its Lamport timestamp, `time`. The FIFO channel sets `number`."""

    time: int
    author: str
    text: str
    number: int = 0

    __label__ = "{0.text}\ntime {0.time}"


@message
class Ack:
    """Acknowledges a request. `time` is the sender's Lamport clock."""

    time: int
    number: int = 0

    __label__ = "ack\ntime {0.time}"


class TotalForum(FifoNode, Forum):
    """Total-order broadcast: all members deliver posts in (time, author) order.

    `self.queue` holds the requests that have not been delivered yet. `self.heard`
    maps each peer to the timestamp of its latest message.
    """

    next_stable = unwritten("2.7")

    def on_start(self) -> None:
        FifoNode.on_start(self)
        Forum.on_start(self)
        self.time = 0
        self.queue: list[Request] = []
        self.heard = dict.fromkeys(self.peers, 0)

    def write(self, text: str) -> None:
        self.time += 1
        request = Request(self.time, self.id, text)
        self.queue.append(request)
        self.tell_all(request)

    def on_next(self, source: NodeId, message: Request | Ack) -> None:
        self.time = max(self.time, message.time) + 1
        self.heard[source] = message.time
        if isinstance(message, Request):
            self.queue.append(message)
            self.time += 1
            self.tell_all(Ack(self.time))
        while (request := self.next_stable()) is not None:
            self.queue.remove(request)
            self.feed.append(request.text)

    def facts(self) -> Iterable[tuple[Any, Any]]:
        for place, text in enumerate(self.feed, 1):
            yield ("the post in position", place), text

    def __display__(self, show: Any) -> None:
        show.log("feed", "delivered posts", facts=["the post in position"])
        show.field("time", "Lamport clock")
        show.field("queue", "hold-back queue")


class LongCausalForum(CausalForum):
    """A CausalForum that posts for three seconds."""

    posts, window_ms = 15, 3_000


class LongTotalForum(TotalForum):
    """A TotalForum that posts for three seconds."""

    posts, window_ms = 15, 3_000


# -- part order: the bank --------------------------------------------------------------------------------

BALANCE, PAYMENTS = 100, 6


@message
class Transfer:
    """A payment of `amount`. The FIFO channel sets `number`."""

    amount: int
    number: int = 0

    __label__ = "pay {0.amount}"


@message
class Marker:
    """Separates the messages sent before the sender's snapshot from those after it."""

    number: int = 0

    __label__ = "marker"


class Bank(FifoNode):
    """A bank branch that pays other branches at random and takes part in one snapshot.

    `self.recorded` is the balance that it recorded, or None before the snapshot. `self.open` is the set
    of peers whose incoming channels are being recorded, and `self.channels[peer]` lists the amounts
    recorded on that channel.
    """

    begin_snapshot = unwritten("2.8")
    on_marker = unwritten("2.9")
    note_transfer = unwritten("2.10")
    first_balance = BALANCE

    def on_start(self) -> None:
        super().on_start()
        self.balance = self.first_balance
        self.recorded: int | None = None
        self.open: set[NodeId] = set()
        self.channels: dict[NodeId, list[int]] = {}
        for number in range(PAYMENTS):
            self.set_timer(f"pay {number + 1}", 0, 90)
        members = sorted((self.id, *self.peers))
        if self.id in (members[0], members[-1]):  # two may begin at once: it is one snapshot
            self.set_timer("snapshot", 30, 60)

    def on_timer(self, name: str) -> None:
        if name != "snapshot":
            self._pay()
        elif self.recorded is None:
            self.begin_snapshot()

    def on_next(self, source: NodeId, message: Any) -> None:
        match message:
            case Transfer():
                self.balance += message.amount
                self.note_transfer(source, message.amount)
            case Marker():
                self.on_marker(source)

    def _pay(self) -> None:
        if self.balance:
            amount = self.random.randint(1, max(1, self.balance // 3))
            self.balance -= amount
            self.tell(self.random.choice(self.peers), Transfer(amount))

    def __display__(self, show: Any) -> None:
        show.field("balance")
        show.field("recorded", "recorded balance")
        show.field("open", "recording channels")
        show.field("channels", "channel state")


class EmptyBank(Bank):
    """A bank whose branches start with no money."""

    first_balance = 0


@message
class Count:
    """Asks a branch for its balance."""

    __label__ = "balance?"


@message
class Counted:
    """A branch's current balance."""

    balance: int

    __label__ = "balance {0.balance}"


class NaiveBank(Bank):
    """Audits the bank by asking every branch for its balance."""

    def begin_snapshot(self) -> None:
        self.recorded = self.balance
        self.counted: dict[NodeId, int] = {self.id: self.balance}
        self.broadcast(Count())

    def note_transfer(self, source: NodeId, amount: int) -> None:
        pass

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Count():
                self.send(source, Counted(self.balance))
            case Counted():
                self.counted[source] = message.balance
            case _:
                super().on_message(source, message)


def money(run: Any) -> list[dict[str, Any]]:
    """The recorded state: the amount at each branch and on each channel."""
    rows: list[dict[str, Any]] = []
    for id in run.system.node_ids:
        seen = run.observe(id)
        rows.append({"where": f"branch {id}", "amount": seen.get("recorded") or 0})
        for peer, amounts in dict(seen.get("channels", ())).items():
            rows.append({"where": f"from {peer} to {id}", "amount": sum(amounts)})
    return rows


def total(run: Any) -> int:
    """The total amount of money in the snapshot."""
    return sum(row["amount"] for row in money(run))


class ScriptedSnapshot(FifoNode):
    """Sends the messages of one example snapshot at fixed times. Use it with a link delay of 20 ms."""

    SCRIPT: ClassVar[Mapping[NodeId, Iterable[tuple[int, NodeId, Any]]]] = {
        "n1": ((15, "n2", Marker()), (15, "n3", Marker())),
        "n2": ((25, "n1", Transfer(25)), (35, "n1", Marker()), (35, "n3", Marker())),
        "n3": ((2, "n2", Transfer(10)), (35, "n1", Marker()), (35, "n2", Marker())),
    }

    def on_start(self) -> None:
        super().on_start()
        for step, (at_ms, _, _) in enumerate(self.SCRIPT[self.id]):
            self.set_timer(step, at_ms)

    def on_timer(self, name: Any) -> None:
        _, peer, message = list(self.SCRIPT[self.id])[name]
        self.tell(peer, message)

    def on_next(self, source: NodeId, message: Any) -> None:
        pass


def cut_of(run: Any) -> dict[NodeId, float]:
    """When each branch recorded its state, in ms: the time at which it sent its markers."""
    sends = run.trace.of_kind("send")
    return {event.node: event.time_us / 1000 for event in sends if isinstance(event.data, Marker)}


def channel_traffic(run: Any) -> list[dict[str, Any]]:
    """Each message of a snapshot run, with the times of its send and of its delivery in FIFO order."""
    cut, rows = cut_of(run), []
    arrived = {event.id: event.time_us / 1000 for event in reversed(run.trace.of_kind("deliver"))}
    delivered: dict[tuple[NodeId, NodeId], float] = {}
    for event in run.trace.of_kind("send"):
        channel, sent_ms = (event.node, event.peer), event.time_us / 1000
        delivered[channel] = max(delivered.get(channel, 0), arrived.get(event.id, inf))
        crosses = sent_ms < cut.get(event.node, 0) and delivered[channel] > cut.get(event.peer, inf)
        transfer = "transfer in flight" if crosses else "transfer"
        rows.append(
            {
                "kind": "marker" if isinstance(event.data, Marker) else transfer,
                "amount": getattr(event.data, "amount", 0),
                "source": event.node,
                "destination": event.peer,
                "sent_ms": sent_ms,
                "delivered_ms": delivered[channel],
            }
        )
    return [row for row in rows if row["delivered_ms"] < inf]


def cut_figure(run: Any, title: str) -> Any:
    """Draw the transfers and markers of a snapshot run, and the cut through its recording points."""
    from labkit.figures import FAINT, NODE_COLOURS, enable

    alt, traffic = enable(), channel_traffic(run)
    rows = [
        {"line": line, "kind": row["kind"], "node": row[node], "ms": row[time], "ends": node == "destination"}
        for line, row in enumerate(traffic)
        for node, time in (("source", "sent_ms"), ("destination", "delivered_ms"))
    ]
    rows += [
        {"line": -1, "kind": "cut", "node": id, "ms": ms, "ends": True} for id, ms in cut_of(run).items()
    ]
    kinds = ["cut", "marker", "transfer in flight", "transfer"]
    colours = alt.Scale(domain=kinds, range=["#22222266", NODE_COLOURS[0], NODE_COLOURS[1], FAINT])
    base = alt.Chart(alt.Data(values=rows)).encode(
        x=alt.X("ms:Q", title="time (ms)", axis=alt.Axis(grid=False)),
        y=alt.Y("node:N", title=None, scale=alt.Scale(padding=0.6), axis=alt.Axis(grid=True)),
        color=alt.Color(
            "kind:N", scale=colours, title=None, legend=alt.Legend(orient="bottom", columnPadding=28)
        ),
    )
    widths = alt.StrokeWidth(
        "kind:N", scale=alt.Scale(type="ordinal", domain=kinds, range=[9, 1.5, 3.5, 1]), legend=None
    )
    dashes = alt.condition("datum.kind == 'marker'", alt.value([5, 4]), alt.value([1, 0]))
    lines = base.mark_line().encode(detail="line:N", order="node:N", strokeWidth=widths, strokeDash=dashes)
    ends = base.transform_filter("datum.ends").mark_point(filled=True, opacity=1, size=35)
    crossing = [row for row in traffic if row["kind"] == "transfer in flight"]
    amounts = ", ".join(f"{row['amount']} from {row['source']} to {row['destination']}" for row in crossing)
    description = f"In flight across the cut: {amounts or 'nothing'}."
    return alt.layer(lines, ends).properties(title=title, description=description, width=560, height=220)
