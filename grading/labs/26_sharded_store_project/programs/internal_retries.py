"""A sharded store in which the highest group coordinates, and retries a transaction until it commits.

Migration. A group goes through the configurations one at a time. It pushes each shard that it loses, together
with that shard's sessions, once the shard has no locks.

Transactions. The highest of the groups that own the keys coordinates, and the others forward requests to it.
Locks are per key, and nobody waits for one: a conflict or a timeout aborts the *attempt*. After a random
pause, the coordinator starts another under the same sequence number, so clients never receive Aborted. A new
configuration ends all attempts, and the client's next retry reaches the new coordinator. A commit records the
result in every shard of the transaction, so at most one attempt commits.
"""

from dataclasses import replace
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
    freeze,
    group_of,
    replicas_of,
    shard_of,
    thaw,
)

from labkit import Node, NodeId, message

TICK_MS = 100
PAUSE_MS = (20, 150)
TIMEOUT_TICKS = 4

TransactionId = tuple[NodeId, int]
Attempt = tuple[int, int]
"""The number of the configuration, which determines the coordinator, and a counter."""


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
class Forward:
    transaction: Transaction


@message
class Prepare:
    id: TransactionId
    attempt: Attempt
    coordinator: GroupId
    keys: tuple[str, ...]


@message
class Vote:
    """`values` has the (key, value) pairs that the participant has locked, or is None for a no."""

    id: TransactionId
    attempt: Attempt
    participant: GroupId
    values: tuple[Any, ...] | None


@message
class Commit:
    id: TransactionId
    attempt: Attempt
    coordinator: GroupId
    writes: tuple[Any, ...]
    reply: ClientReply


@message
class Abort:
    """Ends this attempt and all earlier ones."""

    id: TransactionId
    attempt: Attempt
    coordinator: GroupId


@message
class Acknowledge:
    id: TransactionId
    attempt: Attempt
    participant: GroupId


@message
class Timeout:
    """A log entry that aborts an attempt, if it is still undecided."""

    id: TransactionId
    attempt: Attempt


@message
class Retry:
    """A log entry that starts the attempt after this one."""

    id: TransactionId
    attempt: Attempt


@message
class Coordination:
    """A coordinator's record of its latest attempt. `waiting` lists the groups whose vote is missing."""

    transaction: Transaction
    attempt: Attempt
    waiting: tuple[GroupId, ...]
    values: tuple[Any, ...] = ()
    is_aborted: bool = False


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
        self.sessions: dict[int, dict[NodeId, ClientReply]] = {}  # by shard, then by client
        self.prepared: dict[TransactionId, Prepare] = {}
        self.aborted: dict[TransactionId, Attempt] = {}  # the latest attempt that is known to be aborted
        self.coordinating: dict[TransactionId, Coordination] = {}
        self.decisions: dict[tuple[TransactionId, GroupId], Commit | Abort] = {}  # until acknowledged
        self.ticks: dict[tuple[TransactionId, Attempt], int] = {}  # each attempt's age; not replicated
        self.log = ReplicatedLog(self)
        self.store = ShardStore(self.log)
        self.log.start(self)
        self.set_timer("tick", TICK_MS)
        self.set_timer("retry", *PAUSE_MS)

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
        if name == "retry":
            self.set_timer("retry", *PAUSE_MS)
            for id, record in self.coordinating.items():
                if record.is_aborted:
                    self.log.submit(Retry(id, record.attempt))
            return
        self.set_timer("tick", TICK_MS)
        if self.log.is_leader:
            self.reconfigure()
            self.retransmit()

    def apply(self, index: int, entry: Any) -> None:
        match entry:
            case Command():
                self.on_command(entry)
            case Transaction():
                self.on_transaction(entry)
            case Forward(transaction) if self.coordinator_of(transaction) == self.group:
                self.on_transaction(transaction)
            case Config():
                self.on_config(entry)
            case InstallShard():
                self.on_install_shard(entry)
            case ShardInstalled():
                self.on_shard_installed(entry)
            case _:
                self.apply_to_attempt(entry)

    def apply_to_attempt(self, entry: Any) -> None:
        match entry:
            case Prepare():
                self.on_prepare(entry)
            case Vote():
                self.on_vote(entry)
            case Commit() | Abort():
                self.finish(entry)
                self.send_to_group(entry.coordinator, Acknowledge(entry.id, entry.attempt, self.group))
            case Acknowledge():
                self.on_acknowledge(entry)
            case Timeout(id, attempt) if self.is_current(id, attempt):
                self.abort(id)
            case Retry(id, attempt) if self.is_current(id, attempt):
                self.begin(self.coordinating.pop(id).transaction, attempt[1] + 1)

    def snapshot(self) -> Any:
        migration = self.config, self.incoming, self.outgoing
        transactions = self.prepared, self.aborted, self.coordinating, self.decisions
        return self.store.snapshot(), freeze((self.sessions, migration, transactions))

    def restore(self, state: Any) -> None:
        self.store.restore(state[0])
        self.sessions, migration, transactions = thaw(state[1])
        self.config, self.incoming, self.outgoing = migration
        self.prepared, self.aborted, self.coordinating, self.decisions = transactions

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
        is_locked = any(key in keys for prepare in self.prepared.values() for key in prepare.keys)
        return all(map(self.serves, keys)) and not is_locked

    def reply_to(self, id: TransactionId, keys: tuple[str, ...]) -> ClientReply | None:
        """Return the client's last reply, if the shard of one of `keys` shows that `id` has been executed."""
        client, sequence = id
        for key in filter(self.serves, keys):
            last = self.sessions[shard_of(key)].get(client)
            if last is not None and sequence <= last.sequence:
                return last
        return None

    def on_command(self, command: Command) -> None:
        if last := self.reply_to((command.client, command.sequence), command.keys):
            self.answer(command.client, last)
        elif self.is_free(command.keys):
            reply = ClientReply(command.sequence, self.store.execute(command))
            self.sessions[shard_of(command.key)][command.client] = reply
            self.answer(command.client, reply)
        else:
            self.answer(command.client, WrongGroup(command.sequence))

    def coordinator_of(self, transaction: Transaction) -> GroupId:
        return max(keys_by_group(transaction, self.config))

    def on_transaction(self, transaction: Transaction) -> None:
        if not any(map(self.serves, transaction.keys)):
            self.answer(transaction.client, WrongGroup(transaction.sequence))
        elif self.coordinator_of(transaction) != self.group:
            self.send_to_group(self.coordinator_of(transaction), Forward(transaction))
        elif (transaction.client, transaction.sequence) not in self.coordinating:
            self.begin(transaction, 1)

    def answer(self, client: NodeId, answer: Any) -> None:
        if self.log.is_leader:
            self.send(client, answer)

    # -- migration ---------------------------------------------------------------------------------

    def reconfigure(self) -> None:
        """Push the outgoing shards that have no locks. When no move is left, ask for the next Config."""
        locked = {shard_of(key) for prepare in self.prepared.values() for key in prepare.keys}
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
        for id in list(self.coordinating):
            self.abort(id)
            del self.coordinating[id]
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

    def on_prepare(self, prepare: Prepare) -> None:
        """The sender has locked its own keys and found no result there, so no earlier attempt commits."""
        held = self.prepared.get(prepare.id)
        if held is not None and held.attempt < prepare.attempt:
            self.finish(Abort(held.id, held.attempt, held.coordinator))
        self.send_to_group(prepare.coordinator, self.vote(prepare))

    def vote(self, prepare: Prepare) -> Vote:
        id, attempt = prepare.id, prepare.attempt
        no = Vote(id, attempt, self.group, None)
        if attempt <= self.aborted.get(id, (0, 0)) or self.reply_to(id, prepare.keys):
            return no
        if id not in self.prepared and attempt[0] == self.config.number and self.is_free(prepare.keys):
            self.prepared[id] = prepare
        if id not in self.prepared or self.prepared[id].attempt != attempt:
            return no
        return Vote(id, attempt, self.group, tuple((key, self.store.read(key)) for key in prepare.keys))

    def finish(self, decision: Commit | Abort) -> None:
        id, held = decision.id, self.prepared.get(decision.id)
        if isinstance(decision, Abort):
            self.aborted[id] = max(decision.attempt, self.aborted.get(id, (0, 0)))
            if held is not None and held.attempt <= decision.attempt:
                del self.prepared[id]
        elif held is not None:
            del self.prepared[id]
            for key, value in decision.writes:
                if key in held.keys:
                    self.store.write(key, value)
            for key in held.keys:
                self.record(key, id[0], decision.reply)

    def record(self, key: str, client: NodeId, reply: ClientReply) -> None:
        """Keep the client's newest reply. Its next command may have overtaken this commit."""
        sessions = self.sessions[shard_of(key)]
        if client not in sessions or sessions[client].sequence < reply.sequence:
            sessions[client] = reply

    # -- two-phase commit: the coordinator ---------------------------------------------------------

    def is_current(self, id: TransactionId, attempt: Attempt) -> bool:
        return id in self.coordinating and self.coordinating[id].attempt == attempt

    def begin(self, transaction: Transaction, counter: int) -> None:
        id, attempt = (transaction.client, transaction.sequence), (self.config.number, counter)
        if last := self.reply_to(id, transaction.keys):
            self.answer(transaction.client, last)
            return
        keys = keys_by_group(transaction, self.config)
        self.coordinating[id] = Coordination(transaction, attempt, tuple(keys))
        own = self.vote(Prepare(id, attempt, self.group, keys[self.group]))
        if own.values is None:
            self.coordinating[id] = replace(self.coordinating[id], is_aborted=True)
            return
        self.on_vote(own)
        if id in self.coordinating:
            self.send_prepares(id)

    def send_prepares(self, id: TransactionId) -> None:
        record = self.coordinating[id]
        keys = keys_by_group(record.transaction, self.config)
        for group in record.waiting:
            self.send_to_group(group, Prepare(id, record.attempt, self.group, keys[group]))

    def retransmit(self) -> None:
        for (_, group), decision in self.decisions.items():
            self.send_to_group(group, decision)
        undecided = [(id, one.attempt) for id, one in self.coordinating.items() if not one.is_aborted]
        self.ticks = {attempt: self.ticks.get(attempt, 0) + 1 for attempt in undecided}
        for (id, attempt), ticks in self.ticks.items():
            if ticks > TIMEOUT_TICKS:
                self.log.submit(Timeout(id, attempt))
            else:
                self.send_prepares(id)

    def on_vote(self, vote: Vote) -> None:
        if not self.is_current(vote.id, vote.attempt):
            return
        record = self.coordinating[vote.id]
        if record.is_aborted or vote.participant not in record.waiting:
            return
        if vote.values is None:
            self.abort(vote.id)
            return
        waiting = tuple(group for group in record.waiting if group != vote.participant)
        self.coordinating[vote.id] = replace(record, waiting=waiting, values=record.values + vote.values)
        if not waiting:
            self.commit(vote.id)

    def commit(self, id: TransactionId) -> None:
        record = self.coordinating.pop(id)
        result, writes = evaluate(record.transaction, dict(record.values))
        reply = ClientReply(record.transaction.sequence, result)
        self.announce(record, Commit(id, record.attempt, self.group, tuple(writes.items()), reply))
        self.answer(record.transaction.client, reply)

    def abort(self, id: TransactionId) -> None:
        record = self.coordinating[id]
        if not record.is_aborted:
            self.coordinating[id] = replace(record, values=(), is_aborted=True)
            self.announce(record, Abort(id, record.attempt, self.group))

    def announce(self, record: Coordination, decision: Commit | Abort) -> None:
        """Apply a decision here, and send it to the others. It replaces the abort of an earlier attempt."""
        self.finish(decision)
        for group in keys_by_group(record.transaction, self.config):
            if group != self.group:
                self.decisions[decision.id, group] = decision
                self.send_to_group(group, decision)

    def on_acknowledge(self, acknowledge: Acknowledge) -> None:
        decision = self.decisions.get((acknowledge.id, acknowledge.participant))
        if decision is not None and decision.attempt == acknowledge.attempt:
            del self.decisions[acknowledge.id, acknowledge.participant]


def keys_by_group(transaction: Transaction, config: Config) -> dict[GroupId, tuple[str, ...]]:
    keys: dict[GroupId, tuple[str, ...]] = {}
    for key in transaction.keys:
        owner = str(config.shards[shard_of(key)])
        keys[owner] = (*keys.get(owner, ()), key)
    return keys
