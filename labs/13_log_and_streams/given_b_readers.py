"""Given code for lab 13b: idempotent producers and consumer groups.

Producers are deduplicated as in Kafka's KIP-98. A group's coordinator computes the assignment, as
in KIP-848, and keeps it sticky, as in KIP-54.

Distributed transactions are not implemented: a group's output and offsets share one disk. Kafka
keeps them in separate partitions and needs two-phase commit (lab 12).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from given import Broker, Consume, Consumed, Controller, Producer, Record, brokers_of

from labkit import Node, NodeId, message, unwritten

TOWNS = ("lima", "oslo", "pune")
"""The partitions, one for each town."""
PRESENT_MS = 60
ABSENT_MS = 250
READ_MS = 40
LOOK_UP_MS = 300


@message
class On:
    """Wraps a message with the partition that it concerns."""

    partition: str
    message: Any

    def __label__(self) -> str:
        label = self.message.__label__
        return f"{self.partition}: {label() if callable(label) else label.format(self.message)}"


# -- producers that send again -------------------------------------------------------------------


class LastingBroker(Broker):
    """A broker that appends each record once, however often its producer retries."""

    on_produce = unwritten("13.5")

    def facts(self) -> Iterable[tuple[Any, Any]]:
        """Invariant: values are unique in the workload, so each committed value has one offset."""
        for (what, offset), (*_, value) in super().facts():
            yield (what, offset), (*_, value)
            yield ("offset", f"of {value!r} in the log"), offset


# -- groups of readers ---------------------------------------------------------------------------


@message
class Present:
    """A consumer's heartbeat. `life` is its incarnation number."""

    life: int

    __label__ = "heartbeat"


@message
class Turn:
    """The coordinator's assignment for one consumer in `generation`.

    `positions` holds (partition, committed offset) for each assigned partition.
    `life` is the consumer's incarnation number, which grows with each restart.
    """

    life: int
    generation: int
    positions: tuple[tuple[str, int], ...]

    def __label__(self) -> str:
        assigned = ", ".join(f"{partition} from {offset}" for partition, offset in self.positions)
        return f"generation {self.generation}\n{assigned or 'no partition'}"


@message
class Transaction:
    """A consumer's request to commit its output `lines` together with an offset.

    `position` is the offset after the last processed record of `partition`.
    `generation` is the generation in which the consumer processed the records.
    """

    generation: int
    partition: str
    position: int
    lines: tuple[str, ...]

    __label__ = "commit {0.partition} to {0.position}\ngeneration {0.generation}"


def coordinator_of(member: NodeId) -> NodeId:
    """Return the coordinator of a member: its name without the trailing number.

    >>> coordinator_of("accounts2")
    'accounts'
    """
    return member.rstrip("0123456789")


class Member(Node):
    """A consumer: it reads its assigned partitions and commits the output at the coordinator.

    - `generation` is the latest generation that it knows.
    - `positions` maps each assigned partition to its committed offset.
    - `open` maps a partition to its unacknowledged transaction, which is resent periodically.
    - `life` is the incarnation number, and the only persistent attribute.
    """

    on_batch = unwritten("13.7")

    def on_start(self) -> None:
        self.life: int = self.storage.get("life", 0) + 1
        self.storage.save(life=self.life)
        self.generation = 0
        self.positions: dict[str, int] = {}
        self.open: dict[str, Transaction] = {}
        self.on_timer("present")

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Turn():
                if message.life == self.life and message.generation >= self.generation:
                    self.on_turn(message)
            case On(partition, Consumed(offset, records)):
                if records:
                    self.on_batch(partition, offset, records)
                    self.hand_in(partition)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: Any) -> None:
        match name:
            case "present":
                self.send(coordinator_of(self.id), Present(self.life))
                self.set_timer("present", PRESENT_MS)
            case ("read", partition):
                self.read(partition)
            case _:
                super().on_timer(name)

    # -- helpers -----------------------------------------------------------------------------

    def work(self, record: Record) -> tuple[str, ...]:
        """Return the output lines for a record: one for a parcel, none for a letter."""
        value = record.command[3]
        return (value,) if value.startswith("parcel") else ()

    # -- given handlers ----------------------------------------------------------------------

    def on_turn(self, turn: Turn) -> None:
        """Handle a new assignment, or new committed offsets in the current one."""
        before, self.positions = self.positions, dict(turn.positions)
        if turn.generation > self.generation:
            self.generation, self.open = turn.generation, {}
            for partition in self.positions:  # a new owner first loads the partition's state
                self.set_timer(("read", partition), 0 if partition in before else LOOK_UP_MS)
            return
        for partition, position in turn.positions:
            self.positions[partition] = max(position, before[partition])
            if position > before[partition]:
                self.open.pop(partition, None)
                self.read(partition)

    def read(self, partition: str) -> None:
        """Fetch the next records, or resend the open transaction."""
        if partition not in self.positions:
            return
        self.set_timer(("read", partition), READ_MS)
        if partition in self.open:
            self.hand_in(partition)
            return
        for broker in sorted(brokers_of(self.peers)):
            self.send(broker, On(partition, Consume(self.positions[partition])))

    def hand_in(self, partition: str) -> None:
        """Send the open transaction, if there is one."""
        if partition in self.open:
            self.send(coordinator_of(self.id), self.open[partition])

    def __display__(self, show: Any) -> None:
        show.field("generation", agrees=True)
        show.table("positions", "committed offsets", agrees=True)


class Tracker(Member):
    """A consumer that outputs a line for every record, including letters."""

    def work(self, record: Record) -> tuple[str, ...]:
        return (f"{record.command[3]} is on its way",)


class Itemizer(Member):
    """A consumer that outputs a line for each word of a record, so none, one or several."""

    def work(self, record: Record) -> tuple[str, ...]:
        return tuple(record.command[3].split())


class Coordinator(Node):
    """Assigns partitions to the members of a group, and stores their output and offsets.

    - `generation` counts the rebalances.
    - `members` maps each live member to its incarnation number.
    - `turns` maps each partition to its owner.
    - `positions` maps each partition to its committed offset.
    - `bill` maps each partition to the output for the records before that offset.

    All of these are persistent.
    """

    partitions: tuple[str, ...] = TOWNS

    assign = unwritten("13.6")
    on_transaction = unwritten("13.7")

    def on_start(self) -> None:
        group, get = [peer for peer in self.peers if coordinator_of(peer) == self.id], self.storage.get
        self.generation: int = get("generation", 0)
        self.members: dict[str, int] = dict(get("members", [(member, 1) for member in group]))
        self.turns: dict[str, str] = dict(get("turns", ()))
        self.positions: dict[str, int] = dict(get("positions", [(name, 0) for name in self.partitions]))
        self.bill: dict[str, tuple[str, ...]] = dict(get("bill", [(name, ()) for name in self.partitions]))
        if not self.generation:
            self.rebalance()
        for member in self.members:
            self.set_timer(("absent", member), ABSENT_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Present():
                self.on_present(source, message)
            case Transaction():
                self.on_transaction(source, message)
                self.tell(source)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: Any) -> None:
        match name:
            case ("absent", member):
                self.members.pop(member, None)
                self.rebalance()
            case _:
                super().on_timer(name)

    def facts(self) -> Iterable[tuple[Any, Any]]:
        for partition, position in self.positions.items():
            yield bill_up_to(self.id, partition, position, self.bill[partition])

    # -- helpers -----------------------------------------------------------------------------

    def keep(self) -> None:
        """Persist `generation`, `members`, `turns`, `positions` and `bill` atomically."""
        self.storage.save(generation=self.generation, members=tuple(self.members.items()), turns=tuple(self.turns.items()),
                          positions=tuple(self.positions.items()), bill=tuple(self.bill.items()))  # fmt: skip

    # -- given handlers ----------------------------------------------------------------------

    def on_present(self, source: NodeId, present: Present) -> None:
        """Handle a heartbeat. A new or restarted member triggers a rebalance."""
        known = self.members.get(source, 0)
        if present.life > known:
            self.members[source] = present.life
            self.rebalance()
        if present.life >= known:
            self.set_timer(("absent", source), ABSENT_MS)
            self.tell(source)

    def rebalance(self) -> None:
        """Start a new generation with the current members."""
        self.generation += 1
        assign: Callable[..., Mapping[str, str]] = type(self).assign
        partitions, members = list(self.partitions), list(self.members)
        before = dict(self.turns)
        self.turns = dict(assign(partitions, members, before)) if members else {}
        self.keep()
        for member in self.members:
            self.tell(member)

    def tell(self, member: NodeId) -> None:
        """Send a member its assignment. Do nothing if it has left the group."""
        if member in self.members:
            owned = [name for name in self.partitions if self.turns.get(name) == member]
            positions = tuple((name, self.positions[name]) for name in owned)
            self.send(member, Turn(self.members[member], self.generation, positions))

    def __display__(self, show: Any) -> None:
        show.field("generation", agrees=True)
        show.field("turns", "assignment")
        show.table("positions", "committed offsets", agrees=True)
        show.table("bill", "output")


class SmallCoordinator(Coordinator):
    """A coordinator with a single partition."""

    partitions = TOWNS[:1]


def dealt(partitions: Iterable[str], members: Iterable[str], before: Iterable[tuple[str, str]]) -> Any:
    """Call `assign`, with `before` given as pairs."""
    return Coordinator.assign(list(partitions), list(members), dict(before))


def bill_up_to(group: str, partition: str, position: int, lines: tuple[str, ...]) -> tuple[Any, Any]:
    """Return the fact that the records before `position` produce exactly these lines."""
    return ("bill", f"of {group} for {partition} up to offset {position}"), f"{' + '.join(lines[-2:]) or 'empty'} ({len(lines)} in all)"


class Shelf(Node):
    """A stand-in for the brokers: it serves these records in every partition, one more at a time.

    It also states, as an invariant, what the bill must contain.
    """

    records: tuple[str, ...] = ("parcel 1", "letter 2", "parcel 3")
    every_ms = 50

    def on_start(self) -> None:
        self.end: int = self.storage.get("end", 1)
        self.set_timer("more", self.every_ms)

    def on_timer(self, name: str) -> None:
        self.end = min(self.end + 1, len(self.records))
        self.storage.save(end=self.end)
        if self.end < len(self.records):
            self.set_timer("more", self.every_ms)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case On(partition, Consume(offset)):
                self.send(source, On(partition, Consumed(offset, self.log()[offset : self.end])))
            case _:
                super().on_message(source, message)

    def log(self) -> tuple[Record, ...]:
        return tuple(Record(1, ("c1", 1, number, value)) for number, value in enumerate(self.records))

    def facts(self) -> Iterable[tuple[Any, Any]]:
        for position in range(len(self.records) + 1):
            lines = tuple(value for value in self.records[:position] if value.startswith("parcel"))
            yield bill_up_to("accounts", TOWNS[0], position, lines)


# -- several partitions on one machine -------------------------------------------------------------


class Drawer:
    """The part of a disk that belongs to one town.  What is there already is not written again."""

    def __init__(self, disk: Any, town: str) -> None:
        self.disk, self.town = disk, town

    def get(self, name: str, default: Any = None) -> Any:
        return self.disk.get(f"{self.town} {name}", default)

    def save(self, **fields: Any) -> None:
        named = {f"{self.town} {name}": value for name, value in fields.items()}
        self.disk.save(**{name: value for name, value in named.items() if self.disk.get(name) != value})


def about(town: str, claims: Iterable[tuple[Any, Any]]) -> list[tuple[Any, Any]]:
    """Claims about the list of one town."""
    return [((what, town, *which), value) for (what, *which), value in claims]


class Several(Node):
    """Keeps the lists of all towns: for each it is a node of its own, with other attributes, timers and files."""

    def on_start(self) -> None:
        self.towns: dict[str, dict[str, Any]] = {town: {"town": town} for town in TOWNS}
        for town, leader in zip(TOWNS, sorted(brokers_of((self.id, *self.peers))), strict=False):
            self.be(town, self.begin_town, leader)

    def begin_town(self, leader: NodeId) -> None:
        """Each town begins with another leader."""
        if self.storage.get("leader") is None:
            self.storage.save(leader=leader)
        super().on_start()

    def be(self, town: str, handler: Callable[..., Any], *given: Any) -> Any:
        """Run a handler as the node that keeps the list of this town."""
        outside, disk = self.__dict__, self.storage
        self.__dict__, self.storage = outside["towns"][town], Drawer(disk, town)
        try:
            return handler(*given)
        finally:
            self.__dict__, self.storage = outside, disk

    def on_message(self, source: NodeId, message: Any) -> None:
        self.be(message.partition, super().on_message, source, message.message)

    def on_timer(self, name: Any) -> None:
        self.be(name[0], super().on_timer, name[1])

    def observe(self) -> Mapping[str, Any]:
        look = super().observe
        return {town: self.be(town, look) for town in self.towns}

    def facts(self) -> Iterable[tuple[Any, Any]]:
        claims = super().facts
        for town in self.towns:
            yield from self.be(town, lambda town=town: about(town, claims()))

    def send(self, peer: NodeId, message: Any) -> None:
        super().send(peer, On(self.town, message))

    def set_timer(self, name: Any, after_ms: float, or_up_to_ms: float | None = None) -> None:
        super().set_timer((self.town, name), after_ms, or_up_to_ms)

    def cancel_timer(self, name: Any) -> None:
        super().cancel_timer((self.town, name))

    def __display__(self, show: Any) -> None:
        show.table("towns", "state of each partition")


class Machine(Several, LastingBroker):
    """A broker for every partition."""


class Board(Several, Controller):
    """The controller for every partition."""


class Counter(Producer):
    """A producer that writes to the partition with the same name as itself."""

    def send(self, peer: NodeId, message: Any) -> None:
        super().send(peer, On(self.id, message))

    def on_message(self, source: NodeId, message: Any) -> None:
        super().on_message(source, message.message)

    def facts(self) -> Iterable[tuple[Any, Any]]:
        return about(self.id, super().facts())


# -- trying and looking ----------------------------------------------------------------------------


class NaiveReader(Node):
    """Consumes one partition. It saves its output first and its offset second."""

    def on_start(self) -> None:
        self.bill: tuple[str, ...] = self.storage.get("bill", ())
        self.position: int = self.storage.get("position", 0)
        self.on_timer("read")

    def on_timer(self, name: str) -> None:
        self.send("b1", On(TOWNS[0], Consume(self.position)))
        self.set_timer("read", READ_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        records = message.message.records
        if records and message.message.offset == self.position:
            self.bill += tuple(record.command[3] for record in records if record.command[3].startswith("parcel"))
            self.storage.save(bill=self.bill)
            self.position += len(records)
            self.storage.save(position=self.position)


class Belt(Shelf):
    """A Shelf that adds a parcel to every partition every 10 ms."""

    records = tuple(f"parcel {number}" for number in range(1, 501))
    every_ms = 10

    def facts(self) -> Iterable[tuple[Any, Any]]:
        return ()


def waiting_parcels(run: Any, from_ms: int, until_ms: int) -> list[dict[str, Any]]:
    """Return the consumer lag of each partition, every 20 ms of a run with a `Belt`."""
    rows = []
    for time_ms in range(from_ms, until_ms, 20):
        if run.run(time_ms).violation:
            return []
        end, positions = run.observe("b1")["end"], run.observe("accounts")["positions"].items()
        rows += [{"time in ms": time_ms, "parcels waiting": end - position, "town": town} for town, position in positions]
    return rows


def find_wrong_bill(coordinator: type[Coordinator]) -> Any:
    """Model-check this coordinator. Return a counterexample, or a message if there is none."""
    from labkit import Bounds, System
    from labkit.testing import Experiment, LocalProgram, Unwritten, counterexample, search

    system = System.of({"b1": "Shelf", "accounts": coordinator.__name__, "accounts1": "Member", "accounts2": "Member"})
    experiment = Experiment(LocalProgram.of(Member, Shelf, coordinator), system)
    try:
        found = search(experiment, Bounds(within=lambda _, view: view.get("generation", 0) <= 2))
    except Unwritten as missing:
        return f"Nothing to search yet: {missing}"
    if found.violation is None:
        return f"No counterexample: {found}"
    return counterexample(experiment, found.schedule, found.violation, check="13.7", seed="all orders")
