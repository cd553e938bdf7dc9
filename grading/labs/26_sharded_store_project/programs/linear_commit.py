"""A sharded store in which each shard is a mobile actor.

- Groups do not step through configurations. They jump to the latest one, so a shard may skip owners.
- A shard carries its sessions and its lock when it moves. Protocol messages are addressed to shards.
- Transactions use linear two-phase commit. They lock shards in ascending order, the last shard decides,
  and the decision travels back to the first shard, which answers. Nothing ever aborts.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from given import (
    CONTROLLER,
    SHARDS,
    ClientReply,
    ClientRequest,
    Command,
    Config,
    GroupId,
    Join,
    Leave,
    Move,
    NotLeader,
    Query,
    ReplicatedLog,
    ShardData,
    ShardStore,
    Transaction,
    WrongGroup,
    evaluate,
    group_of,
    replicas_of,
    shard_of,
)

from labkit import Node, NodeId, message

TICK_MS = 120

Outcome = tuple[Any, tuple[tuple[str, str], ...]]
"""A transaction's result and its writes."""


@message
class Watch:
    """Ask for configuration 1 unless the group is `founded`, and then for one that is newer than `known`."""

    known: int
    founded: bool


@message
class News:
    config: Config


@message
class Acquire:
    """Lock shard number `hop` of the route. `values` has the (key, value) pairs of the earlier shards."""

    txn: Transaction
    hop: int = 0
    values: tuple[Any, ...] = ()


@message
class Release:
    txn: Transaction
    hop: int
    outcome: Outcome


@message
class Parcel:
    """A shard on the way to its owner in `config`. The receiver adopts that configuration."""

    config: Config
    data: ShardData
    sessions: tuple[Any, ...]
    lock: Acquire | None


@message
class Receipt:
    shard: int
    epoch: int


def route(txn: Transaction) -> list[int]:
    return sorted({shard_of(key) for key in txn.keys})


def rebalanced(shards: Sequence[Any], members: set[GroupId]) -> tuple[GroupId, ...]:
    load = Counter(shards)
    ranked = sorted(members, key=lambda g: (-load[g], g))
    base, extra = divmod(SHARDS, len(ranked))
    room = {g: base + (rank < extra) for rank, g in enumerate(ranked)}
    kept = []
    for owner in shards:
        stays = room.get(owner, 0) > 0
        kept.append(owner if stays else None)
        if stays:
            room[owner] -= 1
    vacancies = iter([g for g in reversed(ranked) for _ in range(room[g])])
    return tuple(owner or next(vacancies) for owner in kept)


class Controller(Node):
    def on_start(self) -> None:
        self.history = [Config()]
        self.answers: dict[NodeId, tuple[int, int | None]] = {}
        self.log = ReplicatedLog(self)
        self.log.start(self)

    def on_timer(self, name: Any) -> None:
        self.log.on_timer(name)

    def on_message(self, source: NodeId, msg: Any) -> None:
        if self.log.on_message(source, msg):
            return
        match msg:
            case Watch(known, founded):  # any replica answers: configurations are immutable
                if not founded and len(self.history) > 1:
                    self.send(source, News(self.history[1]))
                elif self.history[-1].number > known:
                    self.send(source, News(self.history[-1]))
            case ClientRequest(command):
                if not self.log.submit(command):
                    self.send(command.client, NotLeader(command.sequence, self.log.leader_id))

    def apply(self, index: int, command: Join | Leave | Move | Query) -> None:
        result: Config | None
        if isinstance(command, Query):
            n = command.number
            result = self.history[n if n is not None and 0 <= n < len(self.history) else -1]
        else:
            last, number = self.answers.get(command.client, (0, None))
            if command.sequence < last:
                return
            if command.sequence > last:
                number = self.change(command)
                self.answers[command.client] = (command.sequence, number)
            result = None if number is None else self.history[number]
        if self.log.is_leader:
            self.send(command.client, ClientReply(command.sequence, result))

    def change(self, command: Join | Leave | Move) -> int | None:
        now = self.history[-1]
        members, shards = set(now.groups), list(now.shards)
        if isinstance(command, Move):
            if command.shard not in range(SHARDS) or command.group not in members:
                return None
            shards[command.shard] = command.group
        else:
            named = set(command.groups)
            if not named or len(named) != len(command.groups):
                return None
            if not (named.isdisjoint(members) if isinstance(command, Join) else named < members):
                return None
            members ^= named
            shards = list(rebalanced(shards, members))
        self.history.append(Config(now.number + 1, tuple(shards), tuple(sorted(members))))
        return now.number + 1

    def snapshot(self) -> Any:
        return tuple(self.history), tuple(sorted(self.answers.items()))

    def restore(self, state: Any) -> None:
        self.history, self.answers = list(state[0]), dict(state[1])


@dataclass
class Actor:
    """The state that travels with a shard. The lock is the Acquire for the next hop."""

    sessions: dict[NodeId, tuple[int, Any]] = field(default_factory=dict)
    lock: Acquire | None = None

    def packed(self) -> tuple[tuple[Any, ...], Acquire | None]:
        return tuple(sorted(self.sessions.items())), self.lock


class ShardServer(Node):
    def on_start(self) -> None:
        self.log = ReplicatedLog(self)
        self.store = ShardStore(self.log)
        self.group = group_of(self.id)
        self.config, self.founded = Config(), False
        self.actors: dict[int, Actor] = {}
        self.arrived = [0] * SHARDS  # the latest configuration under which each shard came here
        self.outbox: dict[tuple[int, int], Parcel] = {}
        self.parked: dict[NodeId, tuple[int, Any]] = {}  # not replicated: entries that wait for a shard
        self.log.start(self)
        self.set_timer("tick", TICK_MS)

    def snapshot(self) -> Any:
        actors = tuple((s, *a.packed()) for s, a in sorted(self.actors.items()))
        outbox = tuple(sorted(self.outbox.items()))
        return self.config, self.founded, actors, tuple(self.arrived), outbox, self.store.snapshot()

    def restore(self, state: Any) -> None:
        self.config, self.founded, actors, arrived, outbox, data = state
        self.actors = {s: Actor(dict(sessions), lock) for s, sessions, lock in actors}
        self.arrived, self.outbox = list(arrived), dict(outbox)
        self.store.restore(data)
        self.parked = {}

    # Sending

    def to_group(self, group: GroupId | None, msg: Any) -> None:
        for server in replicas_of(self, group or ""):
            self.send(server, msg)

    def to_shard(self, msg: Acquire | Release) -> None:
        if self.log.is_leader:
            owner = self.config.shards[route(msg.txn)[msg.hop]]
            if owner == self.group:
                self.consider(msg)
            else:
                self.to_group(owner, msg)

    def ship(self, parcel: Parcel) -> None:
        if self.log.is_leader:
            self.to_group(parcel.config.shards[parcel.data.shard], parcel)

    def answer(self, command: Command | Transaction, result: Any) -> None:
        if self.log.is_leader:
            self.send(command.client, ClientReply(command.sequence, result))

    def report(self, txn: Transaction, hop: int, outcome: Outcome) -> None:
        if hop:
            self.to_shard(Release(txn, hop - 1, outcome))
        else:
            self.answer(txn, outcome[0])

    # Events

    def on_timer(self, name: Any) -> None:
        if self.log.on_timer(name):
            return
        self.set_timer("tick", TICK_MS)
        if not self.log.is_leader:
            self.parked.clear()
            return
        self.to_group(CONTROLLER, Watch(self.config.number, self.founded))
        for _, parcel in sorted(self.outbox.items()):
            self.ship(parcel)
        for _, actor in sorted(self.actors.items()):
            if actor.lock:
                self.to_shard(actor.lock)

    def on_message(self, source: NodeId, msg: Any) -> None:
        if self.log.on_message(source, msg):
            return
        match msg:
            case ClientRequest(command):
                self.on_request(command)
            case News(config):
                if config.number > self.config.number or (config.number == 1 and not self.founded):
                    self.log.submit(msg)
            case Parcel(config, data):
                if config.number <= self.arrived[data.shard]:
                    self.send(source, Receipt(data.shard, config.number))
                else:
                    self.log.submit(msg)
            case Receipt(shard, epoch):
                if (shard, epoch) in self.outbox:
                    self.log.submit(msg)
            case Acquire() | Release():
                if self.log.is_leader:
                    self.consider(msg)

    def on_request(self, command: Any) -> None:
        if not self.log.is_leader:
            self.send(command.client, NotLeader(command.sequence, self.log.leader_id))
        elif shard_of(command.keys[0]) not in self.actors:
            self.send(command.client, WrongGroup(command.sequence))
        elif isinstance(command, Transaction):
            self.to_shard(Acquire(command))
        else:
            self.consider(command)

    def consider(self, entry: Any) -> None:
        """Submit an entry, unless the applied state shows that it would have no effect now."""
        command = entry if isinstance(entry, Command) else entry.txn
        shard = shard_of(entry.key) if isinstance(entry, Command) else route(entry.txn)[entry.hop]
        actor = self.actors.get(shard)
        if actor is None:
            return
        mine = actor.lock is not None and actor.lock.txn == command
        is_new = command.sequence > actor.sessions.get(command.client, (0,))[0]
        if isinstance(entry, Release):
            if mine:
                self.log.submit(entry)
        elif actor.lock is None or not is_new:
            self.log.submit(entry)
        elif not mine:
            self.park(shard, command, entry)

    def park(self, shard: int, command: Command | Transaction, entry: Command | Acquire) -> None:
        if self.log.is_leader:
            self.parked[command.client] = (shard, entry)

    def wake(self, shard: int) -> None:
        for client, (wanted, entry) in list(self.parked.items()):
            if wanted == shard:
                del self.parked[client]
                self.log.submit(entry)

    # The state machine

    def apply(self, index: int, entry: Any) -> None:
        getattr(self, "apply_" + type(entry).__name__.lower())(entry)

    def apply_news(self, news: News) -> None:
        if news.config.number == 1 and not self.founded:
            self.founded = True
            for shard, owner in enumerate(news.config.shards):
                if owner == self.group:
                    self.store.create(shard)
                    self.actors[shard] = Actor()
        self.follow(news.config)

    def follow(self, config: Config) -> None:
        if config.number > self.config.number:
            self.config = config
        for shard in sorted(self.actors):
            if self.config.shards[shard] != self.group:
                parcel = Parcel(self.config, self.store.export(shard), *self.actors.pop(shard).packed())
                self.store.delete(shard)
                self.outbox[shard, self.config.number] = parcel
                self.parked = {c: p for c, p in self.parked.items() if p[0] != shard}
                self.ship(parcel)

    def apply_parcel(self, parcel: Parcel) -> None:  # the sender gets its Receipt when it retries
        shard = parcel.data.shard
        if parcel.config.number > self.arrived[shard]:
            self.arrived[shard] = parcel.config.number
            self.store.install(parcel.data)
            self.actors[shard] = Actor(dict(parcel.sessions), parcel.lock)
            self.follow(parcel.config)

    def apply_receipt(self, receipt: Receipt) -> None:
        self.outbox.pop((receipt.shard, receipt.epoch), None)

    def apply_command(self, command: Command) -> None:
        shard = shard_of(command.key)
        actor = self.actors.get(shard)
        if actor is None:
            return
        last, result = actor.sessions.get(command.client, (0, None))
        if command.sequence < last:
            return
        if command.sequence > last:
            if actor.lock:
                self.park(shard, command, command)
                return
            result = self.store.execute(command)
            if command.f != "get":
                actor.sessions[command.client] = (command.sequence, result)
        self.answer(command, result)

    def apply_acquire(self, acquire: Acquire) -> None:
        txn, hop = acquire.txn, acquire.hop
        shard = route(txn)[hop]
        actor = self.actors.get(shard)
        if actor is None:
            return
        last, outcome = actor.sessions.get(txn.client, (0, None))
        if txn.sequence <= last:
            if txn.sequence == last:
                self.report(txn, hop, outcome)
            return
        if actor.lock:
            if actor.lock.txn != txn:
                self.park(shard, txn, acquire)
            return
        values = acquire.values + tuple((k, self.store.read(k)) for k in txn.keys if shard_of(k) == shard)
        if shard == route(txn)[-1]:
            result, writes = evaluate(txn, dict(values))
            self.commit(txn, hop, (result, tuple(writes.items())))
        else:
            actor.lock = Acquire(txn, hop + 1, values)
            self.to_shard(actor.lock)

    def apply_release(self, release: Release) -> None:
        shard = route(release.txn)[release.hop]
        actor = self.actors.get(shard)
        if actor and actor.lock and actor.lock.txn == release.txn:
            actor.lock = None
            self.commit(release.txn, release.hop, release.outcome)
            self.wake(shard)

    def commit(self, txn: Transaction, hop: int, outcome: Outcome) -> None:
        shard = route(txn)[hop]
        for key, value in outcome[1]:
            if shard_of(key) == shard:
                self.store.write(key, value)
        self.actors[shard].sessions[txn.client] = (txn.sequence, outcome)
        self.report(txn, hop, outcome)
