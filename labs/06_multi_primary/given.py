"""Given code for lab 06: multi-primary replication, CRDTs and anti-entropy.

Sources: version vectors (Parker et al. 1983), dotted version vectors (Preguiça et al. 2010), CRDTs
(Shapiro et al. 2011), the OR-set without tombstones (Bieniusa et al. 2012), RGA in its tree form (Roh
et al. 2011), and operational transformation for two sites (Ellis and Gibbs 1989).

Not covered: membership changes, garbage collection of tombstones, and OT with three or more sites.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from enum import Enum
from functools import cache, lru_cache
from typing import Any, ClassVar

from labkit import Client, Node, NodeId, Operation, message, unwritten

GOSSIP_MS, PATIENCE_MS = 40, 150
NAMED_CLIENTS = {"Ana": 1, "Ben": 2, "Cem": 1}
"""The number of the replica that each client of the tour uses."""

Pairs = tuple[tuple[str, int], ...]
"""A map as plain data: (name, number) pairs, sorted by name."""

Value = str | Pairs | None
"""The value of a key: a string or a map. None means that the key is unwritten or deleted."""


def as_pairs(numbers: Mapping[str, int]) -> Pairs:
    """Convert a dict to sorted pairs; ``dict(pairs)`` converts them back.

    >>> as_pairs({"n2": 1, "n1": 3})
    (('n1', 3), ('n2', 1))
    """
    return tuple(sorted(numbers.items()))


def values_text(values: Iterable[Value]) -> str:
    """Describe the siblings of a key for a diagram.

    >>> print(values_text(["tea", (("jam", 2),)]))
    tea
    jam: 2
    """
    texts = (
        ", ".join(f"{name}: {number}" for name, number in value) if isinstance(value, tuple) else str(value)
        for value in values
    )
    return "\n".join(texts) or "no value"


def call_method(value: Any, method: str, *given: Any) -> Any:
    """How checks call a method of a value, wherever the program that they judge is."""
    return getattr(value, method)(*given)


# -- part A: clocks and versions -------------------------------------------------------------------


@message
class VersionVector:
    """One counter per replica. A counter of 3 for n1 includes n1's writes 1 to 3."""

    counts: tuple[tuple[str, int], ...] = ()

    def of(self, replica: NodeId) -> int:
        """Return the counter of `replica`, or 0 if it has none."""
        return dict(self.counts).get(replica, 0)

    def replicas(self) -> list[NodeId]:
        """Return the replicas that have a counter."""
        return [replica for replica, _ in self.counts]

    def with_count(self, replica: NodeId, number: int) -> VersionVector:
        """Return a copy in which the counter of `replica` is at least `number`."""
        return VersionVector(
            as_pairs({**dict(self.counts), replica: max(number, self.of(replica))})
        )

    def join(self, other: VersionVector) -> VersionVector:
        """Return the element-wise maximum of the two vectors."""
        joined = self
        for replica, number in other.counts:
            joined = joined.with_count(replica, number)
        return joined


@message
class Arrived:
    """The naive policy: keep the value that arrived last."""

    value: str | tuple[tuple[str, int], ...] | None = None

    def put(self, replica: NodeId, context: VersionVector, value: Value, time_ms: int) -> Arrived:
        return Arrived(value)

    def merge(self, other: Arrived) -> Arrived:
        return other

    def values(self) -> tuple[Value, ...]:
        return () if self.value is None else (self.value,)

    def context(self) -> VersionVector:
        return VersionVector()


@message
class Stamped:
    """A last-writer-wins register: a value, its timestamp and its replica's id."""

    time_ms: int = 0
    writer: str = ""
    value: str | tuple[tuple[str, int], ...] | None = None

    merge = unwritten("6.1")

    def put(
        self, replica: NodeId, context: VersionVector, value: Value, time_ms: int
    ) -> Stamped:
        return self.merge(Stamped(time_ms, replica, value))

    def values(self) -> tuple[Value, ...]:
        return () if self.value is None else (self.value,)

    def context(self) -> VersionVector:
        return VersionVector()


@message
class Version:
    """A value and its version vector, which includes the write itself."""

    vector: VersionVector
    value: str | tuple[tuple[str, int], ...] | None


@message
class Siblings:
    """The concurrent versions of one key."""

    versions: frozenset[Version] = frozenset()

    merge = unwritten("6.2")

    def put(
        self, replica: NodeId, context: VersionVector, value: Value, time_ms: int
    ) -> Siblings:
        """Add a version: the writer's context, with a new counter for `replica`."""
        vector = context.with_count(replica, self.context().of(replica) + 1)
        return self.merge(Siblings(frozenset({Version(vector, value)})))

    def values(self) -> tuple[Value, ...]:
        return tuple(
            v.value for v in sorted(self.versions, key=lambda v: v.vector.counts)
        )

    def context(self) -> VersionVector:
        return joined(version.vector for version in self.versions)


@message
class Dotted:
    """A value, its dot (`replica`, `number`) and the writer's context (`past`)."""

    replica: str
    number: int
    past: VersionVector
    value: str | tuple[tuple[str, int], ...] | None

    def is_known_to(self, vector: VersionVector) -> bool:
        """Return whether `vector` includes this write."""
        return self.number <= vector.of(self.replica)


@message
class DottedSiblings:
    """The concurrent versions of one key, with dotted version vectors."""

    versions: frozenset[Dotted] = frozenset()

    put = unwritten("6.3")

    def merge(self, other: DottedSiblings) -> DottedSiblings:
        """Return the union, without versions that are in another version's past."""
        both = self.versions | other.versions
        read = joined(version.past for version in both)
        return DottedSiblings(frozenset(v for v in both if not v.is_known_to(read)))

    def values(self) -> tuple[Value, ...]:
        return tuple(
            v.value for v in sorted(self.versions, key=lambda v: (v.replica, v.number))
        )

    def context(self) -> VersionVector:
        """Return a vector that includes the dot and the past of every version."""
        known = joined(version.past for version in self.versions)
        for version in self.versions:
            known = known.with_count(version.replica, version.number)
        return known


def joined(vectors: Iterable[VersionVector]) -> VersionVector:
    """Return the element-wise maximum of the vectors."""
    known = VersionVector()
    for vector in vectors:
        known = known.join(vector)
    return known


# -- part A: the store -----------------------------------------------------------------------------


@message
class Get:
    """A request to read `key`. `number` is the client's request number."""

    number: int
    key: str

    __label__ = "get {0.key}"


@message
class Got:
    """The reply to Get: the values of all siblings, and their causal context."""

    number: int
    key: str
    values: tuple[str | tuple[tuple[str, int], ...] | None, ...]
    context: VersionVector

    resolved = unwritten("6.4")

    def __label__(self) -> str:
        return values_text(self.values)


@message
class Put:
    """A request to write `value`, replacing the versions that `context` includes."""

    number: int
    key: str
    value: str | tuple[tuple[str, int], ...] | None
    context: VersionVector

    def __label__(self) -> str:
        return f"put {values_text([self.value])}"


@message
class PutDone:
    """The reply to Put: the write is on this replica's disk."""

    number: int

    __label__ = "ok"


@message
class Share:
    """A replica's state for one key, which the receiver merges into its own."""

    key: str
    state: Arrived | Stamped | Siblings | DottedSiblings

    def __label__(self) -> str:
        return values_text(self.state.values())


class Store(Node):
    """A replica that accepts writes without coordinating with the others.

    ``policy`` is the class of the per-key state. It provides ``put``, ``merge``,
    ``values`` and ``context``.
    """

    policy: ClassVar[type] = DottedSiblings

    def on_start(self) -> None:
        self.data: dict[str, Any] = dict(self.storage.get("data", ()))
        self.done: dict[NodeId, int] = dict(self.storage.get("done", ()))
        self.turn = 0
        self.set_timer("gossip", GOSSIP_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Get():
                state = self.state(message.key)
                self.send(source, Got(message.number, message.key, state.values(), state.context()))
            case Put():
                if message.number > self.done.get(source, 0):  # otherwise a duplicate
                    self.done[source] = message.number
                    self.take(message)
                self.send(source, PutDone(message.number))
            case Share():
                self.keep(message.key, self.state(message.key).merge(message.state))
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        """Anti-entropy: send all state to the next peer, in case it missed an update.
        """
        if self.peers:
            self.turn += 1
            for key in sorted(self.data):
                self.send(self.peers[self.turn % len(self.peers)], Share(key, self.data[key]))
        self.set_timer("gossip", GOSSIP_MS)

    def take(self, put: Put) -> None:
        """Apply a client's write, persist it, then send it to the other replicas."""
        state = self.state(put.key).put(self.id, put.context, put.value, self.time_ms())
        self.data[put.key] = state
        self.save()
        self.broadcast(Share(put.key, state))

    def state(self, key: str) -> Any:
        """Return the state of `key`."""
        return self.data.get(key, self.policy())

    def keep(self, key: str, state: Any) -> None:
        """Set the state of `key` and persist it."""
        if state != self.state(key):
            self.data[key] = state
            self.save()

    def save(self) -> None:
        """Persist all durable state in one atomic save."""
        self.storage.save(data=tuple(sorted(self.data.items())), done=as_pairs(self.done))

    def time_ms(self) -> int:
        """Return the timestamp for a write. Only last writer wins uses the clock."""
        return 0

    def __display__(self, show: Any) -> None:
        show.table("data", "store", agrees=True)


class LastWriterStore(Store):
    """Keeps the value with the latest timestamp."""

    policy = Stamped

    def time_ms(self) -> int:
        return round(self.now_ms)


class VectorStore(Store):
    """Keeps siblings, using plain version vectors."""

    policy = Siblings


class NaiveStore(Store):
    """Keeps the value that arrived last."""

    policy = Arrived


class Requester(Client):
    """A client that uses one replica (c1 uses n1, and so on) and does not retry."""

    def on_start(self) -> None:
        number = int(self.id[1:]) if self.id[1:].isdigit() else NAMED_CLIENTS.get(self.id, 1)
        self.home = self.peers[(number - 1) % len(self.peers)]
        self.number = 0
        self.pending: Operation | None = None

    def request(self, make: type, *given: Any) -> None:
        """Send a numbered request to the home replica."""
        self.number += 1
        self.send(self.home, make(self.number, *given))
        self.set_timer("patience", PATIENCE_MS)

    def is_late(self, number: int) -> bool:
        """Return whether `number` belongs to a request that is no longer pending."""
        return self.pending is None or number != self.number

    def end(self, result: Any = None) -> None:
        """Complete the pending operation with `result`."""
        self.cancel_timer("patience")
        operation, self.pending = self.pending, None
        self.complete(operation, result)

    def on_timer(self, name: str) -> None:
        operation, self.pending = self.pending, None
        self.give_up(operation)


class Writer(Requester):
    """Remembers the context of each ``get`` and sends it with the next ``put``."""

    def on_start(self) -> None:
        super().on_start()
        self.contexts: dict[str, VersionVector] = {}

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        if operation.f == "put":
            context = self.contexts.get(operation.key, VersionVector())
            self.request(Put, operation.key, operation.value, context)
        else:
            self.request(Get, operation.key)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.is_late(message.number):
            return
        if isinstance(message, Got):
            self.contexts[message.key] = message.context
        self.on_answer(message)

    def on_answer(self, answer: Got | PutDone) -> None:
        self.end(answer.values if isinstance(answer, Got) else None)


class Shopper(Writer):
    """``add`` reads a map, resolves its siblings, updates one entry and writes it back.
    """

    def on_answer(self, answer: Got | PutDone) -> None:
        if self.pending.f != "add" or isinstance(answer, PutDone):
            super().on_answer(answer)
            return
        name, number = self.pending.value
        changed = dict(answer.resolved() or ())
        changed[name] = changed.get(name, 0) + number
        self.request(Put, answer.key, as_pairs(changed), answer.context)


def held(run: Any, key: str) -> dict[NodeId, tuple[Value, ...]]:
    """Return the values of `key` on each replica of a run; () if it has none."""
    views = {id: dict(run.observe(id).get("data", ())) for id in run.system.node_ids}
    return {id: data[key].values() if key in data else () for id, data in views.items()}


def unread(history: Iterable[Operation], key: str) -> set[Value]:
    """Return the acknowledged values of `key` that no client has read and then
    overwritten.
    """
    read: dict[NodeId, set[Value]] = {}
    confirmed: set[Value] = set()
    overwritten: set[Value] = set()
    for op in history:
        if op.key == key and op.f == "get" and op.outcome == "ok":
            read[op.client] = set(op.result)
        elif op.key == key and op.f == "put":
            overwritten |= read.get(op.client, set())
            confirmed |= {op.value} if op.outcome == "ok" else set()
    return confirmed - overwritten


def outage(from_ms: float, to_ms: float, slow_clock: NodeId = "") -> Any:
    """Return a script that isolates the replicas from each other for a while.

    The clock of the replica `slow_clock`, if given, is 500 ms behind.
    """

    def script(run: Any) -> None:
        if slow_clock:
            run.set_clock(slow_clock, skew_ms=-500)
        alone = [(id, "c" + id[1:]) for id in run.system.node_ids]
        run.at(from_ms, run.partition, *alone).at(to_ms, run.heal)

    return script


def loss_chart(rows: Iterable[Mapping[str, Any]], title: str) -> Any:
    """Draw a heat map of rows with the fields policy, fate and count. The fate "kept" is not shaded."""
    from labkit.figures import enable, finished, instead, tooltip

    rows, alt = list(rows), enable()
    if not any(row["count"] for row in rows):
        return instead(title, "Nothing to draw yet: no write was acknowledged.")
    policies, fates = (list(dict.fromkeys(row[name] for row in rows)) for name in ("policy", "fate"))
    base = alt.Chart(alt.Data(values=rows)).encode(
        x=alt.X("fate:N", title=None, sort=fates, axis=alt.Axis(labelAngle=0, orient="top")),
        y=alt.Y("policy:N", title=None, sort=policies, axis=alt.Axis(labelLimit=260)),
        tooltip=tooltip(rows),
    )
    anomalies = base.transform_filter("datum.fate != 'kept' && datum.count > 0")
    cells = anomalies.mark_rect(opacity=0.6)  # so that a number is legible on each
    cells = cells.encode(color=alt.Color("count:Q", scale=alt.Scale(scheme="oranges", domainMin=0), legend=None))
    numbers = base.mark_text(fontSize=13).encode(text="count:Q")
    return finished(alt.layer(cells, numbers), rows, title, width=alt.Step(120), height=alt.Step(30))


# -- part B: replicated data types -----------------------------------------------------------------


@message
class Counter:
    """A PN-counter: each replica's increments (`added`) and decrements (`taken`).

    Entries only grow, and each replica changes only its own.
    """

    added: tuple[tuple[str, int], ...] = ()
    taken: tuple[tuple[str, int], ...] = ()

    merge = unwritten("6.5")

    def change(
        self, replica: NodeId, f: str, key: Any, amount: int, time_ms: int
    ) -> Counter:
        """Add `amount`, which may be negative."""
        added, taken = dict(self.added), dict(self.taken)
        half = added if amount >= 0 else taken
        half[replica] = half.get(replica, 0) + abs(amount)
        return Counter(as_pairs(added), as_pairs(taken))

    def read(self) -> int:
        return sum(dict(self.added).values()) - sum(dict(self.taken).values())


@message
class Tag:
    """Identifies one add of `element` by its replica and that replica's counter."""

    element: str
    replica: str
    number: int

    def is_known_to(self, vector: VersionVector) -> bool:
        """Return whether `vector` includes this add."""
        return self.number <= vector.of(self.replica)


@message
class ObservedRemoveSet:
    """An OR-set: the live tags, and a vector of all adds observed, removed or not."""

    tags: frozenset[Tag] = frozenset()
    known: VersionVector = VersionVector()

    merge = unwritten("6.6")

    def change(
        self, replica: NodeId, f: str, key: Any, element: str, time_ms: int
    ) -> ObservedRemoveSet:
        """``remove`` drops the element's tags; ``add`` replaces them with a new one."""
        others = frozenset(tag for tag in self.tags if tag.element != element)
        if f == "remove":
            return ObservedRemoveSet(others, self.known)
        number = self.known.of(replica) + 1
        new = Tag(element, replica, number)
        return ObservedRemoveSet(others | {new}, self.known.with_count(replica, number))

    def read(self) -> tuple[str, ...]:
        return tuple(sorted({tag.element for tag in self.tags}))


@message
class LastWriterMap:
    """A last-writer-wins register per key, sorted by key. None marks a deletion."""

    entries: tuple[tuple[str, Stamped], ...] = ()

    put = unwritten("6.7")

    def change(
        self, replica: NodeId, f: str, key: str, value: Value, time_ms: int
    ) -> LastWriterMap:
        """Apply a ``put``, or a ``remove``, which writes None."""
        return self.put(key, value if f == "put" else None, time_ms, replica)

    def merge(self, other: LastWriterMap) -> LastWriterMap:
        """Keep the entry with the later timestamp for each key."""
        by_stamp = sorted(
            (*self.entries, *other.entries),
            key=lambda entry: (entry[1].time_ms, entry[1].writer),
        )
        return LastWriterMap(
            tuple(sorted(dict(by_stamp).items(), key=lambda entry: entry[0]))
        )

    def read(self) -> tuple[tuple[str, Value], ...]:
        return tuple(
            (key, stamped.value)
            for key, stamped in self.entries
            if stamped.value is not None
        )


CellId = tuple[int, str]
"""A Lamport timestamp: a counter above any that the replica has seen, and the replica's id."""

START: CellId = (0, "")
"""The id of the root, after which the first character of a text is inserted."""


@message
class Cell:
    """A character, its id, and the id of the cell that it was inserted after."""

    id: tuple[int, str]
    after: tuple[int, str]
    character: str


@message
class Text:
    """An RGA sequence: all cells ever inserted, and the ids of the deleted ones."""

    cells: frozenset[Cell] = frozenset()
    deleted: frozenset[tuple[int, str]] = frozenset()

    order = unwritten("6.8")

    def change(
        self, replica: NodeId, f: str, position: int, character: str, time_ms: int
    ) -> Text:
        """``insert`` a character at `position`, or ``delete`` the one there."""
        order = self.order()
        position = min(position, len(order) if f == "insert" else len(order) - 1)
        if f == "insert":
            after = order[position - 1] if position else START
            id = (1 + max((cell.id[0] for cell in self.cells), default=0), replica)
            return Text(self.cells | {Cell(id, after, character)}, self.deleted)
        return Text(self.cells, self.deleted | set(order[position : position + 1]))

    def merge(self, other: Text) -> Text:
        return Text(self.cells | other.cells, self.deleted | other.deleted)

    def read(self) -> str:
        characters = {cell.id: cell.character for cell in self.cells}
        return "".join(characters[id] for id in self.order())


@message
class Ask:
    """A client request: the operation `f` with its arguments."""

    number: int
    f: str
    key: str | int | None
    value: str | int | tuple[tuple[str, int], ...] | None

    def __label__(self) -> str:
        return " ".join(str(part) for part in (self.f, self.key, self.value) if part is not None)


@message
class Answer:
    """The reply to Ask. `result` is None unless the operation was a read."""

    number: int
    result: Any

    def __label__(self) -> str:
        return "ok" if self.result is None else str(self.result)


@message
class State:
    """A replica's whole state, which the receiver merges into its own."""

    state: Counter | ObservedRemoveSet | LastWriterMap | Text

    def __label__(self) -> str:
        if isinstance(self.state, Text):  # reading it would run exercise 6.8
            return f"state\n{len(self.state.cells)} cells"
        value = self.state.read()
        if isinstance(value, tuple):
            return "state\n{" + ", ".join(map(str, value)) + "}"
        return f"state\nvalue {value}"


class Replicated(Node):
    """A replica of a state-based CRDT: updates locally, sends its state and merges."""

    empty: ClassVar[Any] = Counter()

    def on_start(self) -> None:
        self.state: Any = self.storage.get("state", self.empty)
        self.done: dict[NodeId, int] = dict(self.storage.get("done", ()))
        self.turn = 0
        self.set_timer("gossip", GOSSIP_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Ask(f="read"):
                self.send(source, Answer(message.number, self.state.read()))
            case Ask():
                if message.number > self.done.get(source, 0):  # otherwise a duplicate
                    self.done[source] = message.number
                    self.take(message)
                self.send(source, Answer(message.number, None))
            case State():
                self.keep(self.state.merge(message.state))
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        """Anti-entropy: send the state to the next peer, in case it missed an update.
        """
        if self.peers:
            self.turn += 1
            self.send(self.peers[self.turn % len(self.peers)], State(self.state))
        self.set_timer("gossip", GOSSIP_MS)

    def take(self, ask: Ask) -> None:
        """Apply a client's update, persist it, then send the state to the others."""
        self.state = self.state.change(self.id, ask.f, ask.key, ask.value, self.time_ms())
        self.save()
        self.broadcast(State(self.state))

    def keep(self, state: Any) -> None:
        """Set the state and persist it."""
        if state != self.state:
            self.state = state
            self.save()

    def save(self) -> None:
        """Persist all durable state in one atomic save."""
        self.storage.save(state=self.state, done=as_pairs(self.done))

    def time_ms(self) -> int:
        """Return the timestamp for an update. Only the map uses the clock."""
        return 0

    def __display__(self, show: Any) -> None:
        show.field("state", agrees=True)


class SetReplica(Replicated):
    """A replica of a set."""

    empty = ObservedRemoveSet()


class MapReplica(Replicated):
    """A replica of a map."""

    empty = LastWriterMap()

    def time_ms(self) -> int:
        return round(self.now_ms)


class TextReplica(Replicated):
    """A replica of a text."""

    empty = Text()


class Caller(Requester):
    """A client that sends each operation to its home replica."""

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        self.request(Ask, operation.f, operation.key, operation.value)

    def on_message(self, source: NodeId, message: Any) -> None:
        if not self.is_late(message.number):
            self.end(message.result)


# -- part C: two editors ---------------------------------------------------------------------------


class Kind(Enum):
    """The type of an edit."""

    INSERT = "insert"
    DELETE = "delete"


@message
class Edit:
    """Insert or delete one character at `position`. `site` is the editor's id."""

    kind: Kind
    position: int
    character: str
    site: str

    transform = unwritten("6.9")

    def moved(self, by: int) -> Edit:
        """Return this edit, shifted right by `by` positions (left if negative)."""
        return Edit(self.kind, self.position + by, self.character, self.site)

    def applied(self, text: str) -> str:
        """Return `text` with this edit applied."""
        if self.kind is Kind.INSERT:
            return text[: self.position] + self.character + text[self.position :]
        return text[: self.position] + text[self.position + 1 :]


def insert(position: int, character: str, site: str = "n1") -> Edit:
    """Return an insert."""
    return Edit(Kind.INSERT, position, character, site)


def delete(position: int, site: str = "n1") -> Edit:
    """Return a delete."""
    return Edit(Kind.DELETE, position, "", site)


@message
class Typed:
    """The sender's edit `number`, made after it had applied `seen` of the receiver's.

    `edit` is None if transformation has turned it into a no-op.
    """

    number: int
    seen: int
    edit: Edit | None

    def __label__(self) -> str:
        edit = self.edit
        return f"{edit.kind.name.lower()} {edit.character}\nat {edit.position}" if edit else "no-op"


@message
class Resent:
    """All of the sender's unacknowledged edits, in order."""

    edits: tuple[Typed, ...]

    def __label__(self) -> str:
        return "resend edits\n" + ", ".join(str(typed.number) for typed in self.edits)


@message
class Seen:
    """An acknowledgement: the sender has applied `count` of the receiver's edits."""

    count: int

    __label__ = "ack {0.count}"


class Editor(Node):
    """One of two editors, following Jupiter (Nichols et al. 1995). Nothing is durable.

    ``pending`` holds the local edits that the other editor has not acknowledged,
    starting at number ``sent - len(pending)``. An incoming edit is concurrent with
    them, so each is transformed against the other.
    """

    def on_start(self) -> None:
        self.text, self.sent, self.seen = "", 0, 0
        self.pending: list[Edit | None] = []
        self.done: dict[NodeId, int] = {}
        self.set_timer("again", GOSSIP_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Ask():
                if message.number > self.done.get(source, 0):  # otherwise a duplicate
                    self.done[source] = message.number
                    self.on_ask(message)
                self.send(source, Answer(message.number, self.text if message.f == "read" else None))
            case Typed():
                self.on_edits(source, (message,))
            case Resent():
                self.on_edits(source, message.edits)
            case Seen():
                self.forget(message.count)
            case _:
                super().on_message(source, message)

    def on_edits(self, source: NodeId, edits: tuple[Typed, ...]) -> None:
        """Apply the remote edits that are next in order, and send one acknowledgement."""
        for typed in edits:
            self.forget(typed.seen)
            knows_what_is_forgotten = typed.seen >= self.sent - len(self.pending)
            if typed.number == self.seen and knows_what_is_forgotten:
                self.receive(typed.edit)  # otherwise a duplicate, or out of order
        self.send(source, Seen(self.seen))

    def on_ask(self, ask: Ask) -> None:
        """Handle the user's ``insert`` or ``delete``."""
        last = len(self.text) - (ask.f == "delete")
        position = min(ask.key or 0, last)
        if ask.f == "insert":
            self.type(insert(position, str(ask.value), self.id))
        elif ask.f == "delete" and position >= 0:
            self.type(delete(position, self.id))

    def type(self, edit: Edit) -> None:
        """Apply a local edit immediately, and send it to the other editor."""
        self.text = edit.applied(self.text)
        self.pending.append(edit)
        self.broadcast(Typed(self.sent, self.seen, edit))
        self.sent += 1

    def receive(self, edit: Edit | None) -> None:
        """Transform a remote edit against the concurrent local edits, then apply it."""
        for place, mine in enumerate(self.pending):
            if edit is not None and mine is not None:
                edit, self.pending[place] = edit.transform(mine), mine.transform(edit)
        self.text = edit.applied(self.text) if edit else self.text
        self.seen += 1

    def forget(self, seen: int) -> None:
        """Drop the pending edits among the first `seen`, which the peer has applied."""
        first = self.sent - len(self.pending)
        del self.pending[: max(0, seen - first)]

    def on_timer(self, name: str) -> None:
        """Retransmit the unacknowledged edits in their current, transformed form.

        They share one message, because the peer drops edits that arrive out of order.
        """
        first = self.sent - len(self.pending)
        edits = tuple(Typed(number, self.seen, edit) for number, edit in enumerate(self.pending, first))
        if edits:
            self.broadcast(Resent(edits))
        self.set_timer("again", GOSSIP_MS)

    def __display__(self, show: Any) -> None:
        show.field("text", agrees=True)
        show.field("pending", "unacknowledged edits")


class NaiveEditor(Editor):
    """Applies remote edits without transforming them."""

    def receive(self, edit: Edit | None) -> None:
        self.text = edit.applied(self.text) if edit else self.text
        self.seen += 1


# -- part C: repair by hash ------------------------------------------------------------------------

DEPTH = 8
"""The number of levels below the root of the Merkle tree, which has 2 ** 8 = 256 leaves."""


@lru_cache(maxsize=2**16)
def digest(*parts: str) -> str:
    """Return a 16-character hash of the strings, in the given order."""
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:16]


@cache
def bucket_of(key: str) -> int:
    """Return the bucket of a key, from 0 to 255. It is the same on every replica."""
    return int(digest(key)[:4], 16) >> (16 - DEPTH)


Tree = tuple[tuple[str, ...], ...]
"""A Merkle tree as levels: ``tree[level]`` has 2 ** level hashes, from the root to the leaves."""


@message
class Shelf:
    """A snapshot of a replica's data: (key, version) pairs, sorted by key."""

    items: tuple[tuple[str, int], ...] = ()

    tree = unwritten("6.10")

    def buckets(self) -> list[Pairs]:
        """Return the items of each of the 256 buckets, sorted by key."""
        found: list[list[tuple[str, int]]] = [[] for _ in range(2**DEPTH)]
        for item in self.items:
            found[bucket_of(item[0])].append(item)
        return [tuple(items) for items in found]


@message
class Hashes:
    """Some of the sender's hashes on one level, as sorted (position, hash) pairs."""

    level: int
    hashes: tuple[tuple[int, str], ...]

    def __label__(self) -> str:
        return f"hashes\nlevel {self.level}" if self.level else "root hash"


@message
class Items:
    """The sender's items in `buckets`. If `back`, reply with any newer ones."""

    buckets: tuple[int, ...]
    items: tuple[tuple[str, int], ...]
    back: bool

    def __label__(self) -> str:
        return ", ".join(f"{key} v{version}" for key, version in self.items) or "no items"


class MerkleStore(Node):
    """Keeps the highest version of each key, and runs anti-entropy periodically."""

    on_hashes = unwritten("6.11")

    def on_start(self) -> None:
        self.items: dict[str, int] = dict(self.storage.get("items", ()))
        self.turn = 0
        self.set_timer("repair", GOSSIP_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Hashes():
                self.on_hashes(source, message)
            case Items():
                self.on_items(source, message)
            case Ask(f="put"):
                self.keep({message.key: message.value})
                self.send(source, Answer(message.number, None))
            case Ask(f="load"):
                self.keep(dict(message.value or ()))
                self.send(source, Answer(message.number, None))
            case Ask(f="read"):
                self.send(source, Answer(message.number, as_pairs(self.items)))
            case _:
                super().on_message(source, message)

    def on_items(self, source: NodeId, message: Items) -> None:
        """Store the newer items and, if asked, reply with those that are newer here."""
        theirs, buckets = dict(message.items), self.shelf().buckets()
        mine = [item for number in message.buckets for item in buckets[number]]
        newer = as_pairs(
            {key: version for key, version in mine if version > theirs.get(key, 0)}
        )
        self.keep(theirs)
        if message.back and newer:
            self.send(source, Items(message.buckets, newer, False))

    def on_timer(self, name: str) -> None:
        """Start an exchange: send the root hash to the next peer."""
        if self.peers:
            self.turn += 1
            root = self.shelf().tree()[0][0]
            self.send(self.peers[self.turn % len(self.peers)], Hashes(0, ((0, root),)))
        self.set_timer("repair", GOSSIP_MS)

    def shelf(self) -> Shelf:
        """Return a snapshot of the data."""
        return Shelf(as_pairs(self.items))

    def keep(self, items: Mapping[str, int]) -> None:
        """Store and persist the items whose versions are higher than the local ones."""
        newer = {key: version for key, version in items.items() if version > self.items.get(key, 0)}
        if newer:
            self.items.update(newer)
            self.storage.save(items=as_pairs(self.items))

    def __display__(self, show: Any) -> None:
        show.table("items", "versions", agrees=True)


class CopyAllStore(MerkleStore):
    """Runs anti-entropy by sending all of its data."""

    def on_timer(self, name: str) -> None:
        if self.peers:
            self.turn += 1
            peer = self.peers[self.turn % len(self.peers)]
            self.send(peer, Items(tuple(range(2**DEPTH)), as_pairs(self.items), True))
        self.set_timer("repair", GOSSIP_MS)


def repair_cost(run: Any) -> dict[str, int]:
    """Count the hashes and items that the replicas of a simulation or cluster have
    sent.
    """
    sent = [(type(event.data).__name__, event.data) for event in run.trace if event.kind == "send"]
    hashes = sum(len(message.hashes) for name, message in sent if name == "Hashes")
    return {"hashes": hashes, "items": sum(len(message.items) for name, message in sent if name == "Items")}
