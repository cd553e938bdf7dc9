"""A sharded, replicated key-value store with push migration and no-wait two-phase commit.

Replication. Every client command, including gets and queries, goes through the group's log. So does every
message that changes a group's state. Only a leader sends, and it addresses all replicas of the other group.
One periodic tick retransmits whatever the replicated state shows to be unanswered.

Migration. A group adopts one configuration at a time, and polls for the next when all of its moves are
complete. It stops serving a shard as soon as it adopts a configuration that takes the shard away. Once no
transaction holds a lock on the shards for one destination, it pushes them in one message, together with its
whole session table. It deletes them when the destination acknowledges that message.

Transactions. The owner of the first key coordinates. It locks its own keys and prepares all other groups in
parallel. Locks are exclusive and per key, and no transaction waits for one: any conflict or configuration
mismatch aborts it. The outcome, even an abort, is recorded in the coordinator's session table. The first key
stays locked until then, so its shard never moves without that record. The coordinator answers the client when
its decision is committed, and retransmits the decision until every participant has acknowledged it.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from given import (
    CONTROLLER,
    SHARDS,
    Aborted,
    ClientReply,
    ClientRequest,
    Command,
    Config,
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
    freeze,
    group_of,
    replicas_of,
    shard_of,
    thaw,
)

from labkit import Node, NodeId, message

TICK_MS = 100

TransactionId = tuple[str, int]
"""The client and the sequence number."""
Values = tuple[tuple[str, str | None], ...]


@message
class Poll:
    """`server` asks the controller for configuration `number`. The answer is the Config, if it exists."""

    server: NodeId
    number: int


@message
class Handoff:
    """All shards that `group` gives to the receiver in configuration `number`, and its session table."""

    number: int
    group: str
    shards: tuple[ShardData, ...]
    sessions: tuple[tuple[str, ClientReply | Aborted], ...]


@message
class HandoffAck:
    number: int
    group: str


@message
class Prepare:
    transaction: TransactionId
    coordinator: str
    number: int
    keys: tuple[str, ...]


@message
class Vote:
    """A yes vote has the values of the locked keys, and a no vote has None."""

    transaction: TransactionId
    group: str
    values: Values | None


@message
class Decision:
    """The receiver applies `writes` and releases its locks. An abort has no writes."""

    transaction: TransactionId
    coordinator: str
    writes: Values


@message
class DecisionAck:
    transaction: TransactionId
    group: str


@message
class Undecided:
    """A coordinator's record of a transaction in phase one, with the Prepare for each participant."""

    command: Transaction
    prepares: tuple[tuple[str, Prepare], ...]


def rebalance(owners: tuple[str | None, ...], groups: tuple[str, ...]) -> tuple[str | None, ...]:
    """Balance the shards with the fewest moves: the groups that own the most get the larger quotas."""
    ranked = sorted(groups, key=lambda group: (-owners.count(group), group))
    base, extra = divmod(SHARDS, len(groups))
    room = {group: base + (rank < extra) for rank, group in enumerate(ranked)}
    kept: list[str | None] = []
    for owner in owners:
        if owner is not None and room.get(owner, 0) > 0:
            room[owner] -= 1
            kept.append(owner)
        else:
            kept.append(None)
    vacancies = iter([group for group in ranked for _ in range(room[group])])
    return tuple(owner or next(vacancies) for owner in kept)


def next_config(config: Config, command: Join | Leave | Move) -> Config | None:
    """Return the configuration that `command` creates, or None if it is invalid."""
    if isinstance(command, Move):
        if not 0 <= command.shard < SHARDS or command.group not in config.groups:
            return None
        owners = list(config.shards)
        owners[command.shard] = command.group
        return Config(config.number + 1, tuple(owners), config.groups)
    named, members = set(command.groups), set(config.groups)
    if not named or len(named) != len(command.groups):
        return None
    is_valid = named.isdisjoint(members) if isinstance(command, Join) else named < members
    if not is_valid:
        return None
    groups = tuple(sorted(members ^ named))
    return Config(config.number + 1, rebalance(config.shards, groups), groups)


class Controller(Node):
    def on_start(self) -> None:
        self.log = ReplicatedLog(self)
        self.configs: list[Config] = [Config()]
        self.replies: dict[str, ClientReply] = {}
        self.log.start(self)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.log.on_message(source, message):
            return
        if isinstance(message, Poll):
            self.log.submit(message)
        elif isinstance(message, ClientRequest) and not self.log.submit(message.command):
            self.send(message.command.client, NotLeader(message.command.sequence, self.log.leader_id))

    def on_timer(self, name: Any) -> None:
        self.log.on_timer(name)

    def apply(self, index: int, entry: Any) -> None:
        if isinstance(entry, Poll):
            if self.log.is_leader and entry.number < len(self.configs):
                self.send(entry.server, self.configs[entry.number])
            return
        reply = self.replies.get(entry.client)
        if reply is None or reply.sequence < entry.sequence:
            reply = self.replies[entry.client] = ClientReply(entry.sequence, self.execute(entry))
        if self.log.is_leader and reply.sequence == entry.sequence:
            self.send(entry.client, reply)

    def execute(self, command: Join | Leave | Move | Query) -> Config | None:
        if isinstance(command, Query):
            if command.number is not None and 0 <= command.number < len(self.configs):
                return self.configs[command.number]
            return self.configs[-1]
        config = next_config(self.configs[-1], command)
        if config is not None:
            self.configs.append(config)
        return config

    def snapshot(self) -> Any:
        return freeze((self.configs, self.replies))

    def restore(self, state: Any) -> None:
        self.configs, self.replies = thaw(state)


class ShardServer(Node):
    def on_start(self) -> None:
        self.group = group_of(self.id)
        self.log = ReplicatedLog(self)
        self.store = ShardStore(self.log)
        self.config = Config()
        self.sessions: dict[str, ClientReply | Aborted] = {}
        self.incoming: dict[str, list[int]] = {}  # by old owner
        self.outgoing: dict[str, list[int]] = {}  # by new owner
        self.locks: dict[str, TransactionId] = {}
        self.finished: dict[str, int] = {}  # each client's highest sequence number in a received Decision
        self.undecided: dict[TransactionId, Undecided] = {}
        self.votes: dict[TransactionId, dict[str, Values]] = {}
        self.decisions: dict[tuple[TransactionId, str], Decision] = {}  # until the participant acknowledges
        self.log.start(self)
        self.set_timer("tick", TICK_MS)

    def snapshot(self) -> Any:
        migration = (self.config, self.sessions, self.incoming, self.outgoing)
        commit = (self.locks, self.finished, self.undecided, self.votes, self.decisions)
        return self.store.snapshot(), freeze(migration), freeze(commit)

    def restore(self, state: Any) -> None:
        shards, migration, commit = state
        self.store.restore(shards)
        self.config, self.sessions, self.incoming, self.outgoing = thaw(migration)
        self.locks, self.finished, self.undecided, self.votes, self.decisions = thaw(commit)

    # -- events ------------------------------------------------------------------------------------

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.log.on_message(source, message):
            return
        match message:
            case ClientRequest(command) if isinstance(command, Command | Transaction):
                if not self.log.is_leader:
                    self.send(command.client, NotLeader(command.sequence, self.log.leader_id))
                elif not self.serves(command.keys[0]):
                    self.send(command.client, WrongGroup(command.sequence))
                else:
                    self.log.submit(command)
            case Handoff() if self.has_installed(message):
                self.tell(message.group, HandoffAck(message.number, self.group))
            case Config() if self.can_adopt(message):
                self.log.submit(message)
            case Handoff() | HandoffAck() if message.number == self.config.number:
                self.log.submit(message)
            case Prepare() | Vote() | Decision() | DecisionAck():
                self.log.submit(message)

    def on_timer(self, name: Any) -> None:
        if self.log.on_timer(name):
            return
        self.set_timer("tick", TICK_MS)
        if not self.log.is_leader:
            return
        self.poll()
        self.push()
        for transaction in self.undecided:
            self.send_prepares(transaction)
        for (_, group), decision in self.decisions.items():
            self.tell(group, decision)

    def apply(self, index: int, entry: Any) -> None:
        match entry:
            case Command() | Transaction():
                self.apply_request(entry)
            case Config():
                self.apply_config(entry)
            case Handoff():
                self.apply_handoff(entry)
            case HandoffAck():
                self.apply_handoff_ack(entry)
            case Prepare():
                self.apply_prepare(entry)
            case Vote():
                self.apply_vote(entry)
            case Decision():
                self.apply_decision(entry)
            case DecisionAck():
                self.decisions.pop((entry.transaction, entry.group), None)

    def tell(self, group: str, content: Any) -> None:
        if self.log.is_leader:
            for server in replicas_of(self, group):
                self.send(server, content)

    def answer(self, client: NodeId, content: ClientReply | Aborted | WrongGroup) -> None:
        if self.log.is_leader:
            self.send(client, content)

    # -- client requests ---------------------------------------------------------------------------

    def owner(self, key: str) -> str:
        return self.config.shards[shard_of(key)] or ""

    def serves(self, key: str) -> bool:
        return self.owner(key) == self.group and shard_of(key) in self.store.shards

    def can_lock(self, keys: Iterable[str]) -> bool:
        return all(self.serves(key) and key not in self.locks for key in keys)

    def apply_request(self, command: Command | Transaction) -> None:
        last = self.sessions.get(command.client)
        if not self.serves(command.keys[0]):
            self.answer(command.client, WrongGroup(command.sequence))
        elif last is not None and last.sequence >= command.sequence:
            if last.sequence == command.sequence:
                self.answer(command.client, last)
        elif isinstance(command, Transaction):
            self.begin(command)
        elif command.key in self.locks:
            self.answer(command.client, WrongGroup(command.sequence))
        else:
            self.conclude(command.client, ClientReply(command.sequence, self.store.execute(command)))

    def conclude(self, client: NodeId, outcome: ClientReply | Aborted) -> None:
        self.sessions[client] = outcome
        self.answer(client, outcome)

    # -- migration ---------------------------------------------------------------------------------

    def is_migrating(self) -> bool:
        return bool(self.incoming or self.outgoing)

    def can_adopt(self, config: Config) -> bool:
        return config.number == self.config.number + 1 and not self.is_migrating()

    def has_installed(self, handoff: Handoff) -> bool:
        if handoff.number == self.config.number:
            return handoff.group not in self.incoming
        return handoff.number < self.config.number

    def poll(self) -> None:
        if not self.is_migrating():
            self.tell(CONTROLLER, Poll(self.id, self.config.number + 1))

    def push(self) -> None:
        locked = {shard_of(key) for key in self.locks}
        for group, shards in self.outgoing.items():
            if locked.isdisjoint(shards):
                data = tuple(self.store.export(shard) for shard in shards)
                self.tell(group, Handoff(self.config.number, self.group, data, tuple(self.sessions.items())))

    def apply_config(self, config: Config) -> None:
        if not self.can_adopt(config):
            return
        for shard, (old, new) in enumerate(zip(self.config.shards, config.shards, strict=True)):
            if old == new or new is None:
                continue
            if old == self.group:
                self.outgoing.setdefault(new, []).append(shard)
            elif new == self.group and old is None:
                self.store.create(shard)
            elif new == self.group and old is not None:
                self.incoming.setdefault(old, []).append(shard)
        self.config = config
        self.push()
        self.poll()

    def apply_handoff(self, handoff: Handoff) -> None:
        if handoff.number == self.config.number and handoff.group in self.incoming:
            for data in handoff.shards:
                self.store.install(data)
            for client, outcome in handoff.sessions:
                if client not in self.sessions or self.sessions[client].sequence < outcome.sequence:
                    self.sessions[client] = outcome
            del self.incoming[handoff.group]
            self.tell(handoff.group, HandoffAck(handoff.number, self.group))
            self.poll()

    def apply_handoff_ack(self, ack: HandoffAck) -> None:
        if ack.number == self.config.number and ack.group in self.outgoing:
            for shard in self.outgoing.pop(ack.group):
                self.store.delete(shard)
            self.poll()

    # -- two-phase commit: the coordinator ---------------------------------------------------------

    def begin(self, command: Transaction) -> None:
        transaction = (command.client, command.sequence)
        if transaction in self.undecided:
            return
        keys: dict[str, list[str]] = {}
        for key in command.keys:
            keys.setdefault(self.owner(key), []).append(key)
        local = keys.pop(self.group)
        if not self.can_lock(local):
            self.conclude(command.client, Aborted(command.sequence))
        elif not keys:
            self.conclude(command.client, ClientReply(command.sequence, self.store.execute(command)))
        else:
            self.locks.update(dict.fromkeys(local, transaction))
            prepares = tuple(
                (group, Prepare(transaction, self.group, self.config.number, tuple(remote)))
                for group, remote in keys.items()
            )
            self.undecided[transaction] = Undecided(command, prepares)
            self.votes[transaction] = {}
            self.send_prepares(transaction)

    def send_prepares(self, transaction: TransactionId) -> None:
        for group, prepare in self.undecided[transaction].prepares:
            if group not in self.votes[transaction]:
                self.tell(group, prepare)

    def apply_vote(self, vote: Vote) -> None:
        record = self.undecided.get(vote.transaction)
        if record is None:
            return
        if vote.values is None:
            self.decide(vote.transaction, Aborted(record.command.sequence), {})
            return
        votes = self.votes[vote.transaction]
        votes[vote.group] = vote.values
        if len(votes) == len(record.prepares):
            values = {key: self.store.read(key) for key in self.locked_by(vote.transaction)}
            for remote in votes.values():
                values.update(remote)
            result, writes = evaluate(record.command, values)
            self.decide(vote.transaction, ClientReply(record.command.sequence, result), writes)

    def decide(
        self, transaction: TransactionId, outcome: ClientReply | Aborted, writes: dict[str, str]
    ) -> None:
        record = self.undecided.pop(transaction)
        del self.votes[transaction]
        self.release(transaction, tuple(writes.items()))
        for group, prepare in record.prepares:
            share = tuple((key, writes[key]) for key in prepare.keys if key in writes)
            decision = Decision(transaction, self.group, share)
            self.decisions[transaction, group] = decision
            self.tell(group, decision)
        self.conclude(record.command.client, outcome)

    # -- two-phase commit: locks and participants --------------------------------------------------

    def locked_by(self, transaction: TransactionId) -> list[str]:
        return [key for key, holder in self.locks.items() if holder == transaction]

    def release(self, transaction: TransactionId, writes: Values) -> None:
        """Write and unlock the keys that `transaction` holds here. A repeated call finds none."""
        written = dict(writes)
        for key in self.locked_by(transaction):
            if key in written:
                self.store.write(key, written[key])
            del self.locks[key]

    def apply_prepare(self, prepare: Prepare) -> None:
        client, sequence = prepare.transaction
        if sequence <= self.finished.get(client, 0):
            return
        if prepare.number == self.config.number and self.can_lock(prepare.keys):
            self.locks.update(dict.fromkeys(prepare.keys, prepare.transaction))
        values: Values | None = None
        if self.locked_by(prepare.transaction):
            values = tuple((key, self.store.read(key)) for key in prepare.keys)
        self.tell(prepare.coordinator, Vote(prepare.transaction, self.group, values))

    def apply_decision(self, decision: Decision) -> None:
        client, sequence = decision.transaction
        self.release(decision.transaction, decision.writes)
        self.finished[client] = max(sequence, self.finished.get(client, 0))
        self.tell(decision.coordinator, DecisionAck(decision.transaction, self.group))
