"""A sharded store with two-phase locking, wound-wait and presumed-abort two-phase commit, as in Spanner.

Configurations. A group adopts configurations one at a time, and only after all of its moves in the current
one have finished. The new owner of a shard pulls it, together with the client sessions. The old owner answers
once no transaction uses the shard. It then asks the new owner whether the shard has arrived, and deletes its
copy if so.

Locks. Each group has a replicated queue of lock requests, ordered by Lamport timestamp. A request names
shared and exclusive keys, and is granted as a whole when it conflicts with no holder and no older request. A
waiting request wounds younger holders: it asks their coordinators to abort them. A single-key command takes
no lock, and is refused while it conflicts with a holder.

Commit. The owner of a transaction's first key coordinates, and is also an ordinary participant. A participant
votes with the values of its keys once it has its locks, and holds them until the decision, even if it only
reads. The coordinator announces the decision once; a participant that misses it asks for it. A commit record
stays until all participants have acknowledged it, and a transaction without a record is presumed aborted. The
answer to the client is stored in its session, so a sequence number is attempted at most once.

A message for another group goes to all of its replicas, and only a leader acts on it. One 200 ms tick drives
all polling and retries.
"""

from __future__ import annotations

from typing import Any, TypeAlias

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
    Transfer,
    WrongGroup,
    evaluate,
    freeze,
    group_of,
    replicas_of,
    shard_of,
    thaw,
)

from labkit import Node, NodeId, message

TICK_MS = 200

TxnId: TypeAlias = tuple[NodeId, int]
Values: TypeAlias = tuple[tuple[str, str | None], ...]


@message
class FetchConfig:
    """The controller answers with configuration `number` if it exists, and is silent otherwise."""

    number: int


@message
class Pull:
    number: int
    shard: int


@message
class Handoff:
    number: int
    data: ShardData
    sessions: tuple[tuple[str, ClientReply | Aborted], ...]


@message
class AskInstalled:
    number: int
    shard: int


@message
class Installed:
    number: int
    shard: int


@message
class Prepare:
    """A lock request for one participant. `number` is the coordinator's configuration."""

    txn: TxnId
    timestamp: int
    coordinator: str
    number: int
    keys: tuple[str, ...]
    exclusive: tuple[str, ...]


@message
class Vote:
    """`values` is None if the participant refuses."""

    txn: TxnId
    group: str
    values: Values | None


@message
class Wound:
    txn: TxnId


@message
class Inquire:
    txn: TxnId
    group: str


@message
class Outcome:
    """`writes` is None for an abort."""

    txn: TxnId
    coordinator: str
    writes: Values | None


@message
class Acknowledge:
    txn: TxnId
    group: str


def rebalance(config: Config, members: list[GroupId]) -> Config:
    """Return the next configuration. The groups that own the most shards get the larger quotas."""
    ranked = sorted(members, key=lambda group: (-config.shards.count(group), group))
    base, extra = divmod(SHARDS, len(ranked))
    room = {group: base + (rank < extra) for rank, group in enumerate(ranked)}
    owners: list[str | None] = [None] * SHARDS
    for shard, owner in enumerate(config.shards):
        if owner is not None and room.get(owner, 0) > 0:
            owners[shard] = owner
            room[owner] -= 1
    vacancies = [group for group in ranked for _ in range(room[group])]
    shards = tuple(vacancies.pop() if owner is None else owner for owner in owners)
    return Config(config.number + 1, shards, tuple(sorted(members)))


def next_config(config: Config, command: Join | Leave | Move) -> Config | None:
    if isinstance(command, Move):
        if not 0 <= command.shard < SHARDS or command.group not in config.groups:
            return None
        shards = list(config.shards)
        shards[command.shard] = command.group
        return Config(config.number + 1, tuple(shards), config.groups)
    named, members = set(command.groups), set(config.groups)
    if not named or len(named) != len(command.groups):
        return None
    if isinstance(command, Join):
        return None if named & members else rebalance(config, sorted(members | named))
    return rebalance(config, sorted(members - named)) if named < members else None


def written_keys(transaction: Transaction) -> set[str]:
    keys: set[str] = set()
    for step in transaction.steps:
        if isinstance(step, Transfer):
            keys.update((step.source, step.target))
        elif step.f != "get":
            keys.add(step.key)
    return keys


def priority(request: Prepare) -> tuple[int, str]:
    """A smaller value means an older transaction."""
    return request.timestamp, request.coordinator


def conflict(one: Prepare, other: Prepare) -> bool:
    return any(key in other.keys for key in one.exclusive) or any(key in one.keys for key in other.exclusive)


class Controller(Node):
    def on_start(self) -> None:
        self.log = ReplicatedLog(self)
        self.configs = [Config()]
        self.sessions: dict[NodeId, ClientReply] = {}
        self.log.start(self)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.log.on_message(source, message):
            return
        match message:
            case FetchConfig(number) if self.log.is_leader and number < len(self.configs):
                self.send(source, self.configs[number])
            case ClientRequest(command) if isinstance(command, Join | Leave | Move | Query):
                if not self.log.submit(command):
                    self.send(command.client, NotLeader(command.sequence, self.log.leader_id))

    def on_timer(self, name: Any) -> None:
        self.log.on_timer(name)

    def apply(self, index: int, entry: Join | Leave | Move | Query) -> None:
        if isinstance(entry, Query):
            number = entry.number
            if number is None or not 0 <= number < len(self.configs):
                number = -1
            reply = ClientReply(entry.sequence, self.configs[number])
        else:
            last = self.sessions.get(entry.client)
            if last is None or last.sequence < entry.sequence:
                config = next_config(self.configs[-1], entry)
                if config is not None:
                    self.configs.append(config)
                self.sessions[entry.client] = ClientReply(entry.sequence, config)
            reply = self.sessions[entry.client]
        if self.log.is_leader and reply.sequence == entry.sequence:
            self.send(entry.client, reply)

    def snapshot(self) -> Any:
        return freeze((self.configs, self.sessions))

    def restore(self, state: Any) -> None:
        self.configs, self.sessions = thaw(state)


class ShardServer(Node):
    def on_start(self) -> None:
        self.group = group_of(self.id)
        self.log = ReplicatedLog(self)
        self.store = ShardStore(self.log)
        self.config = Config()
        self.incoming: dict[int, GroupId] = {}
        self.outgoing: dict[int, GroupId] = {}
        self.sessions: dict[NodeId, ClientReply | Aborted] = {}
        self.clock = 0
        self.active: dict[TxnId, tuple[Transaction, dict[GroupId, Prepare], dict[GroupId, Values]]] = {}
        self.commits: dict[TxnId, tuple[Values, list[GroupId]]] = {}
        self.holders: dict[TxnId, Prepare] = {}
        self.waiters: dict[TxnId, Prepare] = {}
        self.seen: dict[NodeId, int] = {}  # each client's latest transaction at this participant
        self.log.start(self)
        self.set_timer("tick", TICK_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.log.on_message(source, message):
            return
        if isinstance(message, ClientRequest):
            command = message.command
            if isinstance(command, Command | Transaction) and not self.log.submit(command):
                self.send(command.client, NotLeader(command.sequence, self.log.leader_id))
            return
        if not self.log.is_leader:
            return
        match message:
            case Pull(number, shard):
                if number == self.config.number and shard in self.outgoing and not self.in_use(shard):
                    self.send(source, Handoff(number, self.store.export(shard), tuple(self.sessions.items())))
            case AskInstalled(number, shard):
                has_arrived = number == self.config.number and shard not in self.incoming
                if has_arrived or number < self.config.number:
                    self.send(source, Installed(number, shard))
            case Handoff() if self.expects(message):
                self.log.submit(message)
            case Config() | Installed() | Prepare() | Vote() | Wound() | Outcome() | Acknowledge():
                self.log.submit(message)
            case Inquire():
                # Only the log can establish that a transaction has no record.
                self.log.submit(message)

    def on_timer(self, name: Any) -> None:
        if self.log.on_timer(name):
            return
        self.set_timer("tick", TICK_MS)
        if self.log.is_leader:
            self.poll_migration()
            self.poll_transactions()

    def apply(self, index: int, entry: Any) -> None:
        match entry:
            case Command() | Transaction():
                self.apply_request(entry)
            case Config():
                self.adopt(entry)
            case Handoff():
                self.install(entry)
            case Installed(number, shard):
                self.delete(number, shard)
            case Prepare():
                self.enqueue(entry)
            case Outcome():
                self.finish(entry)
            case Vote():
                self.count_vote(entry)
            case Wound(txn) if txn in self.active:
                self.decide(txn, Aborted(txn[1]), None)
            case Inquire(txn, group):
                self.answer_inquiry(txn, group)
            case Acknowledge(txn, group) if txn in self.commits:
                self.count_acknowledgment(txn, group)

    def snapshot(self) -> Any:
        shards = (self.config, self.incoming, self.outgoing, self.sessions)
        transactions = (self.clock, self.active, self.commits, self.holders, self.waiters, self.seen)
        return self.store.snapshot(), freeze(shards), freeze(transactions)

    def restore(self, state: Any) -> None:
        self.store.restore(state[0])
        self.config, self.incoming, self.outgoing, self.sessions = thaw(state[1])
        self.clock, self.active, self.commits, self.holders, self.waiters, self.seen = thaw(state[2])

    def tell(self, group: GroupId, content: Any) -> None:
        if not self.log.is_leader:
            return
        if group == self.group:
            self.log.submit(content)
            return
        for replica in replicas_of(self, group):
            self.send(replica, content)

    def answer(self, client: NodeId, reply: ClientReply | Aborted | WrongGroup) -> None:
        if self.log.is_leader:
            self.send(client, reply)

    # -- client requests

    def serves(self, key: str) -> bool:
        shard = shard_of(key)
        return self.config.shards[shard] == self.group and shard not in self.incoming

    def is_locked(self, command: Command) -> bool:
        return any(
            command.key in (holder.exclusive if command.f == "get" else holder.keys)
            for holder in self.holders.values()
        )

    def apply_request(self, command: Command | Transaction) -> None:
        last = self.sessions.get(command.client)
        if not self.serves(command.keys[0]):
            self.answer(command.client, WrongGroup(command.sequence))
        elif last is not None and last.sequence >= command.sequence:
            if last.sequence == command.sequence:
                self.answer(command.client, last)
        elif isinstance(command, Transaction):
            self.begin(command)
        elif self.is_locked(command):
            self.answer(command.client, WrongGroup(command.sequence))
        else:
            reply = ClientReply(command.sequence, self.store.execute(command))
            if command.f != "get":
                self.sessions[command.client] = reply
            self.answer(command.client, reply)

    # -- migration

    def poll_migration(self) -> None:
        for shard, owner in self.incoming.items():
            self.tell(owner, Pull(self.config.number, shard))
        for shard, owner in self.outgoing.items():
            self.tell(owner, AskInstalled(self.config.number, shard))
        self.fetch_if_done()

    def fetch_if_done(self) -> None:
        if not self.incoming and not self.outgoing:
            self.tell(CONTROLLER, FetchConfig(self.config.number + 1))

    def adopt(self, config: Config) -> None:
        if config.number != self.config.number + 1 or self.incoming or self.outgoing:
            return
        for shard, (old, new) in enumerate(zip(self.config.shards, config.shards, strict=True)):
            if old == new or new is None:
                continue
            if old == self.group:
                self.outgoing[shard] = new
            elif new == self.group and old is None:
                self.store.create(shard)
            elif new == self.group and old is not None:
                self.incoming[shard] = old
        self.config = config
        self.poll_migration()

    def in_use(self, shard: int) -> bool:
        """Whether a transaction may still use the shard, or change a session that must move with it."""
        keys = [key for request in (self.holders | self.waiters).values() for key in request.keys]
        keys += [transaction.keys[0] for transaction, _, _ in self.active.values()]
        return any(shard_of(key) == shard for key in keys)

    def expects(self, handoff: Handoff) -> bool:
        return handoff.number == self.config.number and handoff.data.shard in self.incoming

    def install(self, handoff: Handoff) -> None:
        if not self.expects(handoff):
            return
        self.store.install(handoff.data)
        del self.incoming[handoff.data.shard]
        for client, reply in handoff.sessions:
            if client not in self.sessions or self.sessions[client].sequence < reply.sequence:
                self.sessions[client] = reply
        self.fetch_if_done()

    def delete(self, number: int, shard: int) -> None:
        if number == self.config.number and shard in self.outgoing:
            self.store.delete(shard)
            del self.outgoing[shard]
            self.fetch_if_done()

    # -- the coordinator

    def poll_transactions(self) -> None:
        for _, prepares, votes in self.active.values():
            for group, prepare in prepares.items():
                if group not in votes:
                    self.tell(group, prepare)
        for txn, request in (self.holders | self.waiters).items():
            self.tell(request.coordinator, Inquire(txn, self.group))
        self.wound_younger_holders()

    def begin(self, transaction: Transaction) -> None:
        txn = (transaction.client, transaction.sequence)
        if txn in self.active:
            return
        self.clock += 1
        keys_of: dict[GroupId, list[str]] = {}
        for key in transaction.keys:
            owner = self.config.shards[shard_of(key)]
            assert owner is not None
            keys_of.setdefault(owner, []).append(key)
        written = written_keys(transaction)
        prepares: dict[GroupId, Prepare] = {}
        for group, keys in keys_of.items():
            exclusive = tuple(key for key in keys if key in written)
            prepares[group] = Prepare(txn, self.clock, self.group, self.config.number, tuple(keys), exclusive)
            self.tell(group, prepares[group])
        self.active[txn] = (transaction, prepares, {})

    def count_vote(self, vote: Vote) -> None:
        if vote.txn not in self.active:
            return
        transaction, prepares, votes = self.active[vote.txn]
        if vote.values is None:
            self.decide(vote.txn, Aborted(transaction.sequence), None)
            return
        votes[vote.group] = vote.values
        if len(votes) == len(prepares):
            values = {key: value for part in votes.values() for key, value in part}
            result, writes = evaluate(transaction, values)
            self.decide(vote.txn, ClientReply(transaction.sequence, result), tuple(writes.items()))

    def decide(self, txn: TxnId, reply: ClientReply | Aborted, writes: Values | None) -> None:
        transaction, prepares, _ = self.active.pop(txn)
        if writes is not None:
            self.commits[txn] = (writes, list(prepares))
        self.sessions[transaction.client] = reply
        self.answer(transaction.client, reply)
        for group in prepares:
            self.tell(group, Outcome(txn, self.group, writes))

    def count_acknowledgment(self, txn: TxnId, group: GroupId) -> None:
        pending = self.commits[txn][1]
        if group in pending:
            pending.remove(group)
        if not pending:
            del self.commits[txn]

    def answer_inquiry(self, txn: TxnId, group: GroupId) -> None:
        if txn not in self.active:
            writes = self.commits[txn][0] if txn in self.commits else None
            self.tell(group, Outcome(txn, self.group, writes))

    # -- the participant

    def enqueue(self, request: Prepare) -> None:
        if request.txn in self.holders:
            self.vote_yes(request)
            return
        if request.txn in self.waiters:
            return
        self.clock = max(self.clock, request.timestamp)
        is_new = self.mark_seen(request.txn)
        # The coordinator of an earlier configuration may have left and been shut down.
        if is_new and request.number >= self.config.number and all(map(self.serves, request.keys)):
            self.waiters[request.txn] = request
            self.grant_locks()
        else:
            self.tell(request.coordinator, Vote(request.txn, self.group, None))

    def mark_seen(self, txn: TxnId) -> bool:
        """Return whether this is the first news of the transaction, and of any later one of its client."""
        client, sequence = txn
        if sequence <= self.seen.get(client, 0):
            return False
        self.seen[client] = sequence
        return True

    def grant_locks(self) -> None:
        ahead = list(self.holders.values())
        for request in sorted(self.waiters.values(), key=priority):
            if not any(conflict(request, other) for other in ahead):
                self.holders[request.txn] = self.waiters.pop(request.txn)
                self.vote_yes(request)
            ahead.append(request)
        self.wound_younger_holders()

    def wound_younger_holders(self) -> None:
        for holder in self.holders.values():
            older = (waiter for waiter in self.waiters.values() if priority(waiter) < priority(holder))
            if any(conflict(waiter, holder) for waiter in older):
                self.tell(holder.coordinator, Wound(holder.txn))

    def vote_yes(self, request: Prepare) -> None:
        values = tuple((key, self.store.read(key)) for key in request.keys)
        self.tell(request.coordinator, Vote(request.txn, self.group, values))

    def finish(self, outcome: Outcome) -> None:
        self.mark_seen(outcome.txn)
        waiter = self.waiters.pop(outcome.txn, None)
        holder = self.holders.pop(outcome.txn, None)
        if outcome.writes is not None:
            for key, value in outcome.writes:
                if holder is not None and key in holder.exclusive:
                    self.store.write(key, value)
            self.tell(outcome.coordinator, Acknowledge(outcome.txn, self.group))
        if waiter is not None or holder is not None:
            self.grant_locks()
