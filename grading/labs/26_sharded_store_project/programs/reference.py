"""A sharded, replicated store with transactions: the reference solution of lab 26.

Every state change is a log entry, and only leaders send messages. A tick repeats whatever is unanswered.

Migration: a group goes through the configurations one at a time. It pushes each shard that it loses,
together with that shard's sessions, and deletes it once the new owner has acknowledged it.

Transactions: the owner of the first key coordinates two-phase commit. Locks are per key, and a conflict
aborts the attempt instead of waiting, so there is no deadlock. A shard moves only when it has no locks.
"""

from dataclasses import replace
from typing import Any

from given import (
    CONTROLLER,
    SHARDS,
    Aborted,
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
    freeze,
    group_of,
    replicas_of,
    shard_of,
    thaw,
)

from labkit import Node, NodeId, message

TICK_MS = 100

TransactionId = tuple[NodeId, int]


@message
class GetConfig:
    """Ask for configuration `number`. The answer is the Config, or nothing if it does not exist yet."""

    number: int


@message
class InstallShard:
    """A shard that moves in configuration `number`. `sessions` has (client, last answer) pairs."""

    number: int
    sender: GroupId
    data: ShardData
    sessions: tuple[Any, ...]


@message
class ShardInstalled:
    number: int
    shard: int


@message
class Prepare:
    id: TransactionId
    coordinator: GroupId
    keys: tuple[str, ...]


@message
class Vote:
    """`values` has the (key, value) pairs that the participant has locked, or is None for a no."""

    id: TransactionId
    participant: GroupId
    values: tuple[Any, ...] | None


@message
class Decision:
    """`writes` has the transaction's (key, value) pairs. An abort has none."""

    id: TransactionId
    coordinator: GroupId
    writes: tuple[Any, ...]


@message
class DecisionApplied:
    id: TransactionId
    participant: GroupId


@message
class Coordination:
    """A coordinator's record. `waiting` lists the groups whose vote or acknowledgement is missing."""

    transaction: Transaction
    config: Config
    waiting: tuple[GroupId, ...]
    values: tuple[Any, ...] = ()
    decision: Decision | None = None


# -- the controller --------------------------------------------------------------------------------


def rebalance(shards: tuple[GroupId | None, ...], groups: list[GroupId]) -> tuple[GroupId | None, ...]:
    """Balance the shards over `groups` with the fewest moves: the fullest groups get the larger quotas."""
    ranked = sorted(groups, key=lambda group: (-shards.count(group), group))
    share, extra = divmod(SHARDS, len(groups))
    room = {group: share + (rank < extra) for rank, group in enumerate(ranked)}
    owners: list[GroupId | None] = []
    for owner in shards:
        if owner is not None and room.get(owner, 0) > 0:
            room[owner] -= 1
            owners.append(owner)
        else:
            owners.append(None)
    vacancies = (group for group in ranked for _ in range(room[group]))
    return tuple(owner or next(vacancies) for owner in owners)


def next_config(config: Config, command: Join | Leave | Move) -> Config | None:
    """Return the configuration that `command` creates, or None if it is invalid."""
    members = set(config.groups)
    if isinstance(command, Move):
        if command.group not in members or not 0 <= command.shard < SHARDS:
            return None
        shards = (*config.shards[: command.shard], command.group, *config.shards[command.shard + 1 :])
        return Config(config.number + 1, shards, config.groups)
    named = set(command.groups)
    if not named or len(named) < len(command.groups):
        return None
    if isinstance(command, Join):
        is_valid, groups = not named & members, sorted(members | named)
    else:
        is_valid, groups = named < members, sorted(members - named)
    return Config(config.number + 1, rebalance(config.shards, groups), tuple(groups)) if is_valid else None


class Controller(Node):
    """One replica of the shard controller."""

    def on_start(self) -> None:
        self.configs = [Config()]
        self.sessions: dict[NodeId, ClientReply] = {}
        self.log = ReplicatedLog(self)
        self.log.start(self)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.log.on_message(source, message):
            return
        match message:
            case ClientRequest(command):
                if not self.log.submit(command):
                    self.send(command.client, NotLeader(command.sequence, self.log.leader_id))
            case GetConfig(number) if self.log.is_leader and number < len(self.configs):
                self.send(source, self.configs[number])  # a configuration never changes, so it is not stale

    def on_timer(self, name: str) -> None:
        self.log.on_timer(name)

    def apply(self, index: int, command: Join | Leave | Move | Query) -> None:
        if isinstance(command, Query):
            number = command.number
            config = self.configs[number if number is not None and 0 <= number < len(self.configs) else -1]
            reply = ClientReply(command.sequence, config)
        else:
            reply = self.sessions.get(command.client, ClientReply(0))
            if command.sequence > reply.sequence:
                reply = self.sessions[command.client] = ClientReply(command.sequence, self.change(command))
        if self.log.is_leader:
            self.send(command.client, reply)

    def change(self, command: Join | Leave | Move) -> Config | None:
        config = next_config(self.configs[-1], command)
        if config is not None:
            self.configs.append(config)
        return config

    def snapshot(self) -> Any:
        return freeze((self.configs, self.sessions))

    def restore(self, state: Any) -> None:
        self.configs, self.sessions = thaw(state)


# -- the shard server ------------------------------------------------------------------------------


class ShardServer(Node):
    """One replica of a shard group."""

    def on_start(self) -> None:
        self.group = group_of(self.id)
        self.config = Config()
        self.incoming: list[int] = []
        self.outgoing: list[int] = []
        self.sessions: dict[int, dict[NodeId, ClientReply | Aborted]] = {}  # by shard, then by client
        self.prepared: dict[TransactionId, tuple[str, ...]] = {}  # the keys that each transaction has locked
        self.finished: dict[NodeId, int] = {}  # each client's newest transaction that is known to be decided
        self.coordinating: dict[TransactionId, Coordination] = {}
        self.log = ReplicatedLog(self)
        self.store = ShardStore(self.log)
        self.log.start(self)
        self.set_timer("tick", TICK_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.log.on_message(source, message):
            return
        if not isinstance(message, ClientRequest):
            self.log.submit(message)
        elif not self.log.submit(command := message.command):
            self.send(command.client, NotLeader(command.sequence, self.log.leader_id))

    def on_timer(self, name: str) -> None:
        if self.log.on_timer(name):
            return
        self.set_timer("tick", TICK_MS)
        if self.log.is_leader:
            self.reconfigure()
            for id in self.coordinating:
                self.contact_participants(id)

    def apply(self, index: int, entry: Any) -> None:
        match entry:
            case Command() | Transaction():
                self.on_command(entry)
            case Config():
                self.on_config(entry)
            case InstallShard():
                self.on_install_shard(entry)
            case ShardInstalled():
                self.on_shard_installed(entry)
            case Prepare():
                self.send_to_group(entry.coordinator, self.vote(entry.id, entry.keys))
            case Vote():
                self.on_vote(entry)
            case Decision():
                self.finish(entry)
                self.send_to_group(entry.coordinator, DecisionApplied(entry.id, self.group))
            case DecisionApplied():
                self.on_decision_applied(entry)

    def snapshot(self) -> Any:
        migration = self.config, self.incoming, self.outgoing
        transactions = self.prepared, self.finished, self.coordinating
        return self.store.snapshot(), freeze((self.sessions, migration, transactions))

    def restore(self, state: Any) -> None:
        self.store.restore(state[0])
        self.sessions, migration, transactions = thaw(state[1])
        self.config, self.incoming, self.outgoing = migration
        self.prepared, self.finished, self.coordinating = transactions

    def send_to_group(self, group: GroupId | None, message: Any) -> None:
        if self.log.is_leader and group is not None:
            for server in replicas_of(self, group):
                self.send(server, message)

    # -- clients' commands -------------------------------------------------------------------------

    def serves(self, key: str) -> bool:
        shard = shard_of(key)
        return self.config.shards[shard] == self.group and shard not in self.incoming

    def is_free(self, keys: tuple[str, ...]) -> bool:
        """Whether this group serves all of `keys`, and none of them is locked."""
        is_locked = any(key in keys for locked in self.prepared.values() for key in locked)
        return all(map(self.serves, keys)) and not is_locked

    def on_command(self, command: Command | Transaction) -> None:
        if not self.serves(command.keys[0]):
            self.answer(command.client, WrongGroup(command.sequence))
            return
        last = self.sessions[shard_of(command.keys[0])].get(command.client)
        if last is not None and command.sequence <= last.sequence:
            self.answer(command.client, last)
        elif (command.client, command.sequence) in self.coordinating:
            pass  # the decision will answer it
        elif self.is_free(command.keys):
            self.conclude(command, ClientReply(command.sequence, self.store.execute(command)))
        elif isinstance(command, Transaction):
            self.begin(command)
        else:
            self.answer(command.client, WrongGroup(command.sequence))

    def conclude(self, command: Command | Transaction, answer: ClientReply | Aborted) -> None:
        """Record a command's outcome with the shard of its first key, which every retry is sent to."""
        self.sessions[shard_of(command.keys[0])][command.client] = answer
        self.answer(command.client, answer)

    def answer(self, client: NodeId, answer: Any) -> None:
        if self.log.is_leader:
            self.send(client, answer)

    # -- migration ---------------------------------------------------------------------------------

    def reconfigure(self) -> None:
        """Push the outgoing shards that have no locks. When no move is left, ask for the next Config."""
        locked = {shard_of(key) for keys in self.prepared.values() for key in keys}
        for shard in self.outgoing:
            if shard not in locked:
                sessions = tuple(self.sessions[shard].items())
                install = InstallShard(self.config.number, self.group, self.store.export(shard), sessions)
                self.send_to_group(self.config.shards[shard], install)
        if not self.is_migrating():
            self.send_to_group(CONTROLLER, GetConfig(self.config.number + 1))

    def is_migrating(self) -> bool:
        return bool(self.incoming or self.outgoing)

    def on_config(self, config: Config) -> None:
        if config.number != self.config.number + 1 or self.is_migrating():
            return
        for shard, (old, new) in enumerate(zip(self.config.shards, config.shards, strict=True)):
            if old is None and new == self.group:
                self.store.create(shard)
                self.sessions[shard] = {}
            elif old != new == self.group:
                self.incoming.append(shard)
            elif new != old == self.group:
                self.outgoing.append(shard)
        self.config = config
        self.reconfigure()

    def on_install_shard(self, install: InstallShard) -> None:
        shard = install.data.shard
        if install.number > self.config.number:
            return  # the sender retries until this group has caught up
        if install.number == self.config.number and shard in self.incoming:
            self.store.install(install.data)
            self.sessions[shard] = dict(install.sessions)
            self.incoming.remove(shard)
        self.send_to_group(install.sender, ShardInstalled(install.number, shard))

    def on_shard_installed(self, installed: ShardInstalled) -> None:
        if installed.number == self.config.number and installed.shard in self.outgoing:
            self.store.delete(installed.shard)
            del self.sessions[installed.shard]
            self.outgoing.remove(installed.shard)

    # -- two-phase commit: the participant ---------------------------------------------------------

    def vote(self, id: TransactionId, keys: tuple[str, ...]) -> Vote:
        client, sequence = id
        if id not in self.prepared:
            if sequence <= self.finished.get(client, 0) or not self.is_free(keys):
                return Vote(id, self.group, None)
            self.prepared[id] = keys
        return Vote(id, self.group, tuple((key, self.store.read(key)) for key in keys))

    def finish(self, decision: Decision) -> None:
        client, sequence = decision.id
        self.finished[client] = max(sequence, self.finished.get(client, 0))
        keys = self.prepared.pop(decision.id, ())
        for key, value in decision.writes:
            if key in keys:
                self.store.write(key, value)

    # -- two-phase commit: the coordinator ---------------------------------------------------------

    def begin(self, transaction: Transaction) -> None:
        id = transaction.client, transaction.sequence
        keys = keys_by_group(transaction, self.config)
        own = self.vote(id, keys.pop(self.group))
        if own.values is None:
            self.conclude(transaction, Aborted(transaction.sequence))
            return
        self.coordinating[id] = Coordination(transaction, self.config, tuple(keys), own.values)
        self.contact_participants(id)

    def contact_participants(self, id: TransactionId) -> None:
        record = self.coordinating[id]
        keys = keys_by_group(record.transaction, record.config)
        for group in record.waiting:
            self.send_to_group(group, record.decision or Prepare(id, self.group, keys[group]))

    def on_vote(self, vote: Vote) -> None:
        record = self.coordinating.get(vote.id)
        if record is None or record.decision is not None or vote.participant not in record.waiting:
            return
        if vote.values is None:
            self.decide(vote.id, Aborted(record.transaction.sequence), {})
            return
        waiting = tuple(group for group in record.waiting if group != vote.participant)
        record = self.coordinating[vote.id] = replace(
            record, waiting=waiting, values=record.values + vote.values
        )
        if not waiting:
            result, writes = evaluate(record.transaction, dict(record.values))
            self.decide(vote.id, ClientReply(record.transaction.sequence, result), writes)

    def decide(self, id: TransactionId, answer: ClientReply | Aborted, writes: dict[str, str]) -> None:
        record, decision = self.coordinating[id], Decision(id, self.group, tuple(writes.items()))
        others = tuple(
            group for group in keys_by_group(record.transaction, record.config) if group != self.group
        )
        self.coordinating[id] = replace(record, waiting=others, values=(), decision=decision)
        self.finish(decision)
        self.conclude(record.transaction, answer)
        self.contact_participants(id)

    def on_decision_applied(self, applied: DecisionApplied) -> None:
        record = self.coordinating.get(applied.id)
        if record is None:
            return
        if waiting := tuple(group for group in record.waiting if group != applied.participant):
            self.coordinating[applied.id] = replace(record, waiting=waiting)
        else:
            del self.coordinating[applied.id]


def keys_by_group(transaction: Transaction, config: Config) -> dict[GroupId, tuple[str, ...]]:
    keys: dict[GroupId, tuple[str, ...]] = {}
    for key in transaction.keys:
        owner = str(config.shards[shard_of(key)])
        keys[owner] = (*keys.get(owner, ()), key)
    return keys
