"""A sharded store in which new owners pull shards, and each shard follows the configurations on its own.

Configurations. A group's leader polls every controller replica for the configurations that it lacks, and
appends them to the group's log. They are immutable, so even a stale controller replica may answer.

Migration. A group keeps one epoch for each shard: the configuration that this shard has reached. When the
next configuration takes the shard away, the group freezes it. The new owner pulls the frozen shard, installs
it and advances its own epoch. The old owner asks for confirmation until it gets one, and deletes its copy.

Sessions, locks and coordinator records all belong to a shard and move with it. Migration therefore never
waits for a transaction, and a group that has handed off its shards has no remaining duties.

Transactions. The participants in two-phase commit are shards, and the shard of the first key (the home shard)
coordinates. It prepares the participants one at a time in ascending order, which prevents deadlock. A
participant locks all of its keys at once, or waits, and votes with their values. After the last vote the
coordinator evaluates the transaction, answers the client and distributes the writes. Every message is retried
at the latest known owner of its shard, so no transaction is ever aborted.
"""

from typing import Any

from given import (
    CONTROLLER,
    SHARDS,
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

TIMERS_MS = {"poll": 200, "migrate": 150, "coordinate": 120}

TxnId = tuple[str, int]
Values = tuple[tuple[str, str | None], ...]


@message
class FetchConfigs:
    first: int


@message
class Configs:
    configs: tuple[Config, ...]


@message
class Pull:
    """Asks for a shard that configuration `number` assigns to the sender's group."""

    shard: int
    number: int


@message
class Handoff:
    shard: int
    number: int
    data: ShardData
    tables: Any


@message
class ConfirmInstall:
    shard: int
    number: int


@message
class Installed:
    shard: int
    number: int


@message
class Prepare:
    shard: int
    txn: TxnId
    home: int
    reply_to: str
    keys: tuple[str, ...]


@message
class Prepared:
    home: int
    txn: TxnId
    shard: int
    values: Values


@message
class Commit:
    shard: int
    txn: TxnId
    home: int
    reply_to: str
    writes: Values


@message
class Committed:
    home: int
    txn: TxnId
    shard: int


@message
class Coordination:
    """A coordinator's record. `values` has the values read before the decision, and the writes after it."""

    transaction: Transaction
    is_decided: bool
    remaining: tuple[int, ...]
    values: Values


def rebalance(current: Config, groups: tuple[str, ...]) -> Config:
    """Return the next configuration. The groups that have the most shards get the larger quotas."""
    base, extra = divmod(SHARDS, len(groups))
    ranked = sorted(groups, key=lambda group: (current.shards.count(group), group), reverse=True)
    room = {group: base + (rank < extra) for rank, group in enumerate(ranked)}
    owners: list[str | None] = [None] * SHARDS
    for shard, owner in enumerate(current.shards):
        if owner is not None and room.get(owner, 0) > 0:
            owners[shard] = owner
            room[owner] -= 1
    vacancies = [group for group in ranked for _ in range(room[group])]
    shards = tuple(vacancies.pop() if owner is None else owner for owner in owners)
    return Config(current.number + 1, shards, tuple(sorted(groups)))


def successor(current: Config, command: Join | Leave | Move) -> Config | None:
    """Return the configuration that `command` creates, or None if it is invalid."""
    if isinstance(command, Move):
        if not 0 <= command.shard < SHARDS or command.group not in current.groups:
            return None
        shards = list(current.shards)
        shards[command.shard] = command.group
        return Config(current.number + 1, tuple(shards), current.groups)
    named, members = set(command.groups), set(current.groups)
    if not named or len(named) != len(command.groups):
        return None
    if isinstance(command, Join):
        return None if named & members else rebalance(current, tuple(sorted(members | named)))
    return rebalance(current, tuple(sorted(members - named))) if named < members else None


def participants(command: Command | Transaction) -> tuple[int, ...]:
    return tuple(sorted({shard_of(key) for key in command.keys}))


class Controller(Node):
    def on_start(self) -> None:
        self.log = ReplicatedLog(self)
        self.configs: list[Config] = [Config()]
        self.sessions: dict[str, tuple[int, Config | None]] = {}
        self.log.start(self)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.log.on_message(source, message):
            return
        if isinstance(message, FetchConfigs):
            if message.first < len(self.configs):
                self.send(source, Configs(tuple(self.configs[message.first :])))
        elif isinstance(message, ClientRequest) and not self.log.submit(message.command):
            self.send(message.command.client, NotLeader(message.command.sequence, self.log.leader_id))

    def on_timer(self, name: Any) -> None:
        self.log.on_timer(name)

    def apply(self, index: int, entry: Join | Leave | Move | Query) -> None:
        last, result = self.sessions.get(entry.client, (0, None))
        if entry.sequence < last:
            return
        if entry.sequence > last:
            result = self.execute(entry)
            self.sessions[entry.client] = (entry.sequence, result)
        if self.log.is_leader:
            self.send(entry.client, ClientReply(entry.sequence, result))

    def execute(self, command: Join | Leave | Move | Query) -> Config | None:
        if isinstance(command, Query):
            if command.number is not None and 0 <= command.number < len(self.configs):
                return self.configs[command.number]
            return self.configs[-1]
        config = successor(self.configs[-1], command)
        if config is not None:
            self.configs.append(config)
        return config

    def snapshot(self) -> Any:
        return freeze((self.configs, self.sessions))

    def restore(self, state: Any) -> None:
        self.configs, self.sessions = thaw(state)


class ShardServer(Node):
    def on_start(self) -> None:
        self.group = group_of(self.id)
        self.log = ReplicatedLog(self)
        self.store = ShardStore(self.log)
        self.configs: list[Config] = [Config()]
        self.epochs: list[int] = [0] * SHARDS
        self.outgoing: dict[int, int] = {}  # frozen shard -> the configuration that took it away
        self.sessions: list[dict[str, tuple[int, Any]]] = [{} for _ in range(SHARDS)]
        self.locks: list[dict[str, TxnId]] = [{} for _ in range(SHARDS)]
        self.released: list[dict[str, int]] = [{} for _ in range(SHARDS)]  # client -> last commit
        self.records: list[dict[TxnId, Coordination]] = [{} for _ in range(SHARDS)]
        self.waiting: dict[int, list[Any]] = {}  # not replicated: senders also retry
        self.log.start(self)
        for name, period in TIMERS_MS.items():
            self.set_timer(name, period)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.log.on_message(source, message):
            return
        if isinstance(message, ClientRequest):
            self.on_request(message.command)
        elif isinstance(message, Pull):
            if self.log.is_leader and self.outgoing.get(message.shard) == message.number:
                data, tables = self.store.export(message.shard), self.export_tables(message.shard)
                self.send(source, Handoff(message.shard, message.number, data, tables))
        elif isinstance(message, ConfirmInstall):
            if self.log.is_leader and self.epochs[message.shard] >= message.number:
                self.send(source, Installed(message.shard, message.number))
        else:
            self.propose(message)

    def on_request(self, command: Any) -> None:
        if not self.log.is_leader:
            self.send(command.client, NotLeader(command.sequence, self.log.leader_id))
        elif not self.propose(command):
            self.send(command.client, WrongGroup(command.sequence))

    def on_timer(self, name: Any) -> None:
        if self.log.on_timer(name):
            return
        self.set_timer(name, TIMERS_MS[name])
        if name == "poll":
            self.send_group(CONTROLLER, FetchConfigs(len(self.configs)))
        elif name == "migrate":
            for shard in range(SHARDS):
                self.drive_migration(shard)
        else:
            for home in filter(self.serves, range(SHARDS)):
                for txn in self.records[home]:
                    self.drive_transaction(home, txn)

    def send_group(self, group: str | None, payload: Any) -> None:
        if group is None or not self.log.is_leader:
            return
        if group == self.group:
            self.propose(payload)
            return
        for replica in replicas_of(self, group):
            self.send(replica, payload)

    def reply(self, command: Command | Transaction, result: Any) -> None:
        if self.log.is_leader:
            self.send(command.client, ClientReply(command.sequence, result))

    # -- the state machine ---------------------------------------------------------------------------

    def serves(self, shard: int) -> bool:
        return self.configs[self.epochs[shard]].shards[shard] == self.group

    def is_applicable(self, entry: Any) -> bool:
        """Whether `entry` can take effect now. This is checked both before `submit` and in `apply`."""
        if isinstance(entry, Command | Transaction):
            return self.serves(shard_of(entry.keys[0]))
        if isinstance(entry, Configs):
            return entry.configs[-1].number >= len(self.configs)
        if isinstance(entry, Handoff):
            return self.epochs[entry.shard] + 1 == entry.number
        if isinstance(entry, Installed):
            return self.outgoing.get(entry.shard) == entry.number
        if isinstance(entry, Prepare | Commit):
            return self.serves(entry.shard)
        if isinstance(entry, Prepared | Committed):
            record = self.records[entry.home].get(entry.txn)
            if record is None or not self.serves(entry.home):
                return False
            return record.is_decided == isinstance(entry, Committed) and entry.shard in record.remaining
        return False

    def propose(self, entry: Any) -> bool:
        return self.is_applicable(entry) and self.log.submit(entry)

    def apply(self, index: int, entry: Any) -> None:
        if not self.is_applicable(entry):
            return
        match entry:
            case Command() | Transaction():
                self.apply_command(entry)
            case Configs():
                self.apply_configs(entry)
            case Handoff():
                self.apply_handoff(entry)
            case Installed():
                self.apply_installed(entry.shard)
            case Prepare():
                self.apply_prepare(entry)
            case Prepared():
                self.apply_prepared(entry)
            case Commit():
                self.apply_commit(entry)
            case Committed():
                self.apply_committed(entry)

    def snapshot(self) -> Any:
        tables = tuple(self.export_tables(shard) for shard in range(SHARDS))
        return self.store.snapshot(), freeze((self.configs, self.epochs, self.outgoing)), tables

    def restore(self, state: Any) -> None:
        data, progress, tables = state
        self.store.restore(data)
        self.configs, self.epochs, self.outgoing = thaw(progress)
        for shard in range(SHARDS):
            self.import_tables(shard, tables[shard])
        self.waiting = {}

    def export_tables(self, shard: int) -> Any:
        return freeze((self.sessions[shard], self.locks[shard], self.released[shard], self.records[shard]))

    def import_tables(self, shard: int, tables: Any) -> None:
        self.sessions[shard], self.locks[shard], self.released[shard], self.records[shard] = thaw(tables)

    # -- migration -----------------------------------------------------------------------------------

    def apply_configs(self, entry: Configs) -> None:
        for config in entry.configs:
            if config.number == len(self.configs):
                self.configs.append(config)
        for shard in range(SHARDS):
            self.advance(shard)

    def advance(self, shard: int) -> None:
        """Take a shard through the known configurations, until it has to be pulled from another group."""
        for number in range(self.epochs[shard] + 1, len(self.configs)):
            old, new = self.configs[number - 1].shards[shard], self.configs[number].shards[shard]
            if new == self.group and old is None:
                self.store.create(shard)
            elif new == self.group and old != self.group:
                break
            elif old == self.group and new != self.group:
                self.outgoing[shard] = number
                self.waiting.pop(shard, None)
            self.epochs[shard] = number
        self.drive_migration(shard)

    def drive_migration(self, shard: int) -> None:
        epoch = self.epochs[shard]
        if epoch + 1 < len(self.configs):
            self.send_group(self.configs[epoch].shards[shard], Pull(shard, epoch + 1))
        if shard in self.outgoing:
            number = self.outgoing[shard]
            self.send_group(self.configs[number].shards[shard], ConfirmInstall(shard, number))

    def apply_handoff(self, entry: Handoff) -> None:
        shard = entry.shard
        self.store.install(entry.data)
        self.import_tables(shard, entry.tables)
        self.outgoing.pop(shard, None)  # a shard that returns has completed its earlier move
        self.epochs[shard] = entry.number
        self.send_group(self.configs[entry.number - 1].shards[shard], Installed(shard, entry.number))
        self.advance(shard)

    def apply_installed(self, shard: int) -> None:
        del self.outgoing[shard]
        self.store.delete(shard)
        self.import_tables(shard, freeze(({}, {}, {}, {})))

    # -- commands, and the coordinator's side of two-phase commit ------------------------------------

    def apply_command(self, command: Command | Transaction) -> None:
        home, shards = shard_of(command.keys[0]), participants(command)
        last, result = self.sessions[home].get(command.client, (0, None))
        if command.sequence <= last:
            if command.sequence == last:
                self.reply(command, result)
        elif isinstance(command, Transaction) and len(shards) > 1:
            txn = (command.client, command.sequence)
            if txn not in self.records[home]:
                self.records[home][txn] = Coordination(command, False, shards, ())
                self.drive_transaction(home, txn)
        elif any(key in self.locks[home] for key in command.keys):
            self.wait(home, command)
        else:
            result = self.store.execute(command)
            if isinstance(command, Transaction) or command.f != "get":
                self.sessions[home][command.client] = (command.sequence, result)
            self.reply(command, result)

    def drive_transaction(self, home: int, txn: TxnId) -> None:
        record, owners = self.records[home][txn], self.configs[-1].shards
        if record.is_decided:
            for shard in record.remaining:
                writes = tuple(item for item in record.values if shard_of(item[0]) == shard)
                self.send_group(owners[shard], Commit(shard, txn, home, self.group, writes))
        else:
            shard = record.remaining[0]
            keys = tuple(key for key in record.transaction.keys if shard_of(key) == shard)
            self.send_group(owners[shard], Prepare(shard, txn, home, self.group, keys))

    def apply_prepared(self, vote: Prepared) -> None:
        records = self.records[vote.home]
        record = records[vote.txn]
        transaction, values = record.transaction, record.values + vote.values
        remaining = tuple(shard for shard in record.remaining if shard != vote.shard)
        if remaining:
            records[vote.txn] = Coordination(transaction, False, remaining, values)
        else:
            result, writes = evaluate(transaction, dict(values))
            records[vote.txn] = Coordination(
                transaction, True, participants(transaction), tuple(writes.items())
            )
            self.sessions[vote.home][transaction.client] = (transaction.sequence, result)
            self.reply(transaction, result)
        self.drive_transaction(vote.home, vote.txn)

    def apply_committed(self, ack: Committed) -> None:
        records = self.records[ack.home]
        record = records[ack.txn]
        remaining = tuple(shard for shard in record.remaining if shard != ack.shard)
        if remaining:
            records[ack.txn] = Coordination(record.transaction, True, remaining, record.values)
        else:
            del records[ack.txn]

    # -- the participant's side of two-phase commit --------------------------------------------------

    def wait(self, shard: int, entry: Any) -> None:
        if self.log.is_leader and entry not in self.waiting.setdefault(shard, []):
            self.waiting[shard].append(entry)

    def apply_prepare(self, prepare: Prepare) -> None:
        shard, txn = prepare.shard, prepare.txn
        client, sequence = txn
        if sequence <= self.released[shard].get(client, 0):
            return
        locks = self.locks[shard]
        if any(locks.get(key, txn) != txn for key in prepare.keys):
            self.wait(shard, prepare)
            return
        for key in prepare.keys:
            locks[key] = txn
        values = tuple((key, self.store.read(key)) for key in prepare.keys)
        self.send_group(prepare.reply_to, Prepared(prepare.home, txn, shard, values))

    def apply_commit(self, commit: Commit) -> None:
        shard, txn = commit.shard, commit.txn
        client, sequence = txn
        if txn in self.locks[shard].values():
            for key, value in commit.writes:
                self.store.write(key, value)
            self.locks[shard] = {key: holder for key, holder in self.locks[shard].items() if holder != txn}
            self.released[shard][client] = max(sequence, self.released[shard].get(client, 0))
            for entry in self.waiting.pop(shard, []):
                self.propose(entry)
        self.send_group(commit.reply_to, Committed(commit.home, txn, shard))
