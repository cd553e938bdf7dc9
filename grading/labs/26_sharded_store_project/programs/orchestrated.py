"""A sharded store with controller-driven migration and optimistic transactions.

Migration. The controller takes each shard through the configurations in order, independently of the other
shards. A move has three commands: Freeze at the old owner, which returns the data; Install at the new owner;
and Delete at the old owner. The controller's leader relays the data without storing it, and logs only the
progress of the move. Each command carries a configuration number, and a group rejects stale commands with a
fence per shard. Sessions and key versions move with their shard. Shard servers never poll: the controller
announces the latest configuration to its members, which use it only to route transactions.

Transactions. The group that serves the first key coordinates. It reads all values and their versions without
locks, evaluates the transaction, and logs the outcome that it proposes. In the prepare phase of two-phase
commit, each participant validates the versions and takes shared or exclusive locks on the keys. It votes no
instead of waiting, so there is no deadlock. The decision is recorded in the session of the first key's shard.
A frozen shard accepts no new work, and is exported once the transactions that use it have finished.

Requests between groups go to all replicas, are handled by the leader, and are retried until acknowledged.
"""

from __future__ import annotations

from typing import Any, TypeAlias

from given import (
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

RETRY_MS = 100

TxId: TypeAlias = tuple[str, int]


@message
class Parcel:
    """Everything that moves with a shard."""

    data: ShardData
    sessions: tuple[tuple[str, ClientReply | Aborted], ...]
    versions: tuple[tuple[str, int], ...]


@message
class Freeze:
    sender: NodeId
    shard: int
    number: int


@message
class Frozen:
    shard: int
    number: int
    parcel: Parcel


@message
class Install:
    """Without a parcel, the receiver is the shard's first owner. `latest` is for routing."""

    sender: NodeId
    shard: int
    number: int
    latest: Config
    parcel: Parcel | None


@message
class Installed:
    shard: int
    number: int


@message
class Delete:
    sender: NodeId
    shard: int
    number: int


@message
class Deleted:
    shard: int
    number: int


@message
class Announce:
    sender: NodeId
    latest: Config


@message
class Announced:
    group: str
    number: int


@message
class Read:
    sender: NodeId
    txid: TxId
    wanted: tuple[str, ...]


@message
class ReadReply:
    """Each row is a key, its value and its version."""

    txid: TxId
    rows: tuple[tuple[str, str | None, int], ...]


@message
class Begin:
    """The end of the read phase. `home` is the shard of the first key."""

    txid: TxId
    home: int
    versions: tuple[tuple[str, int], ...]
    writes: tuple[tuple[str, str], ...]
    result: Any


@message
class Prepare:
    sender: NodeId
    txid: TxId
    versions: tuple[tuple[str, int], ...]
    writes: tuple[tuple[str, str], ...]


@message
class Vote:
    txid: TxId
    group: str
    yes: bool


@message
class Decide:
    txid: TxId
    commit: bool


@message
class Finish:
    sender: NodeId
    txid: TxId
    commit: bool


@message
class Finished:
    txid: TxId
    group: str


@message
class Forget:
    txid: TxId


def rebalance(shards: tuple[str | None, ...], groups: tuple[str, ...]) -> tuple[str | None, ...]:
    """Return a balanced assignment that moves the fewest shards."""
    base, extra = divmod(SHARDS, len(groups))
    ranked = sorted(groups, key=lambda group: (-shards.count(group), group))
    room = {group: base + (rank < extra) for rank, group in enumerate(ranked)}
    kept: list[str | None] = []
    for owner in shards:
        if owner is not None and room.get(owner, 0) > 0:
            room[owner] -= 1
            kept.append(owner)
        else:
            kept.append(None)
    vacancies = [group for group in ranked for _ in range(room[group])]
    return tuple(owner or vacancies.pop() for owner in kept)


def successor(config: Config, command: Join | Leave | Move) -> Config | None:
    """Return the configuration that `command` creates, or None if it is invalid."""
    if isinstance(command, Move):
        if not 0 <= command.shard < SHARDS or command.group not in config.groups:
            return None
        shards = tuple(command.group if s == command.shard else g for s, g in enumerate(config.shards))
        return Config(config.number + 1, shards, config.groups)
    named, members = set(command.groups), set(config.groups)
    is_valid = not named & members if isinstance(command, Join) else named < members
    if not is_valid or not named or len(named) != len(command.groups):
        return None
    groups = tuple(sorted(members ^ named))
    return Config(config.number + 1, rebalance(config.shards, groups), groups)


class GroupMember(Node):
    """A replica of any group. Only the leader handles messages, retries and sends."""

    log: ReplicatedLog

    def handle(self, request: Any) -> None:
        raise NotImplementedError

    def retry(self) -> None:
        raise NotImplementedError

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.log.on_message(source, message):
            return
        if self.log.is_leader:
            self.handle(message.command if isinstance(message, ClientRequest) else message)
        elif isinstance(message, ClientRequest):
            self.send(message.command.client, NotLeader(message.command.sequence, self.log.leader_id))

    def on_timer(self, name: Any) -> None:
        if self.log.on_timer(name):
            return
        self.set_timer("retry", RETRY_MS)
        if self.log.is_leader:
            self.retry()

    def post(self, node: NodeId, content: Any) -> None:
        if not self.log.is_leader:
            return
        if node == self.id:
            self.handle(content)
        else:
            self.send(node, content)

    def post_group(self, group: str | None, content: Any) -> None:
        servers = (self.id,) if group == group_of(self.id) else replicas_of(self, group or "")
        for server in servers:
            self.post(server, content)


class Controller(GroupMember):
    def on_start(self) -> None:
        self.log = ReplicatedLog(self)
        self.configs = [Config()]
        self.sessions: dict[str, ClientReply] = {}
        self.moved = [0] * SHARDS  # the configuration of each shard's last complete move
        self.installed = [0] * SHARDS
        self.informed: dict[str, int] = {}  # not replicated
        self.log.start(self)
        self.set_timer("retry", RETRY_MS)

    def snapshot(self) -> Any:
        return freeze((self.configs, self.sessions, self.moved, self.installed))

    def restore(self, state: Any) -> None:
        self.configs, self.sessions, self.moved, self.installed = thaw(state)

    def handle(self, request: Any) -> None:
        match request:
            case Join() | Leave() | Move() | Query():
                self.log.submit(request)
            case Frozen(shard, number, parcel) if self.installed[shard] < number == self.next_move(shard):
                install = Install(self.id, shard, number, self.configs[-1], parcel)
                self.post_group(self.configs[number].shards[shard], install)
            case Installed(shard, number) if number > self.installed[shard]:
                self.log.submit(request)
            case Deleted(shard, number) if number > self.moved[shard]:
                self.log.submit(request)
            case Announced(group, number):
                self.informed[group] = max(number, self.informed.get(group, 0))

    def apply(self, index: int, entry: Any) -> None:
        match entry:
            case Query(client, sequence, wanted):
                known = wanted if wanted is not None and 0 <= wanted < len(self.configs) else -1
                self.post(client, ClientReply(sequence, self.configs[known]))
            case Join() | Leave() | Move():
                self.reconfigure(entry)
            case Installed(shard, number) if number > self.installed[shard]:
                self.installed[shard] = number
                if number == 1:
                    self.moved[shard] = number
                self.drive_move(shard)
            case Deleted(shard, number) if number > self.moved[shard]:
                self.moved[shard] = number
                self.drive_move(shard)

    def reconfigure(self, command: Join | Leave | Move) -> None:
        last = self.sessions.get(command.client)
        if last is None or command.sequence > last.sequence:
            config = successor(self.configs[-1], command)
            last = self.sessions[command.client] = ClientReply(command.sequence, config)
            if config is not None:
                self.configs.append(config)
                self.retry()
        if command.sequence == last.sequence:
            self.post(command.client, last)

    def retry(self) -> None:
        latest = self.configs[-1]
        for group in latest.groups:
            if self.informed.get(group, 0) < latest.number:
                self.post_group(group, Announce(self.id, latest))
        for shard in range(SHARDS):
            self.drive_move(shard)

    def next_move(self, shard: int) -> int:
        """Return the configuration of the shard's first incomplete move, or 0 if there is none."""
        owner = self.configs[self.moved[shard]].shards[shard]
        later = self.configs[self.moved[shard] + 1 :]
        return next((config.number for config in later if config.shards[shard] != owner), 0)

    def drive_move(self, shard: int) -> None:
        number = self.next_move(shard)
        if not number:
            return
        old, new = self.configs[number - 1].shards[shard], self.configs[number].shards[shard]
        if old is None:
            self.post_group(new, Install(self.id, shard, number, self.configs[-1], None))
        elif self.installed[shard] < number:
            self.post_group(old, Freeze(self.id, shard, number))
        else:
            self.post_group(old, Delete(self.id, shard, number))


class ShardServer(GroupMember):
    def on_start(self) -> None:
        self.log = ReplicatedLog(self)
        self.store = ShardStore(self.log)
        self.group = group_of(self.id)
        self.config = Config()
        self.fences = [0] * SHARDS
        self.frozen: set[int] = set()
        self.sessions: list[dict[str, ClientReply | Aborted]] = [{} for _ in range(SHARDS)]
        self.versions: list[dict[str, int]] = [{} for _ in range(SHARDS)]
        self.prepared: dict[TxId, Prepare] = {}
        self.finished: dict[str, int] = {}  # a client's transactions up to this number are decided
        self.undecided: dict[TxId, tuple[Begin, Config]] = {}
        self.decided: dict[TxId, tuple[bool, tuple[str, ...]]] = {}
        # The coordinator's remaining attributes are not replicated.
        self.reading: dict[str, tuple[Transaction, dict[str, tuple[str | None, int]]]] = {}
        self.votes: dict[TxId, set[str]] = {}
        self.acks: dict[TxId, set[str]] = {}
        self.log.start(self)
        self.set_timer("retry", RETRY_MS)

    def snapshot(self) -> Any:
        shards = (self.config, self.fences, self.frozen, self.sessions, self.versions)
        transactions = (self.prepared, self.finished, self.undecided, self.decided)
        return self.store.snapshot(), freeze(shards), freeze(transactions)

    def restore(self, state: Any) -> None:
        self.store.restore(state[0])
        self.config, self.fences, self.frozen, self.sessions, self.versions = thaw(state[1])
        self.prepared, self.finished, self.undecided, self.decided = thaw(state[2])

    def handle(self, request: Any) -> None:
        match request:
            case Freeze() | Install() | Delete() if self.has_obeyed(request):
                self.acknowledge(request)
            case Command() | Freeze() | Install() | Delete() | Announce() | Read() | Prepare() | Finish():
                self.log.submit(request)
            case Transaction():
                self.start_reading(request)
            case ReadReply():
                self.on_read_reply(request)
            case Vote(txid, group, yes) if txid in self.undecided:
                self.votes.setdefault(txid, set()).add(group)
                if not yes or self.votes[txid].issuperset(self.participants(txid)):
                    del self.votes[txid]
                    self.log.submit(Decide(txid, yes))
            case Finished(txid, group) if txid in self.decided:
                self.acks.setdefault(txid, set()).add(group)
                if self.acks[txid].issuperset(self.decided[txid][1]):
                    del self.acks[txid]
                    self.log.submit(Forget(txid))

    def apply(self, index: int, entry: Any) -> None:
        match entry:
            case Command():
                self.execute(entry)
            case Announce(sender, latest):
                self.learn(latest)
                self.post(sender, Announced(self.group, self.config.number))
            case Freeze() | Install() | Delete():
                if not self.has_obeyed(entry):
                    self.obey(entry)
                self.acknowledge(entry)
            case Read(sender, txid, wanted):
                served = [key for key in wanted if self.serves(shard_of(key))]
                rows = tuple((key, self.store.read(key), self.version_of(key)) for key in served)
                self.post(sender, ReadReply(txid, rows))
            case Begin(txid, home) if self.serves(home) and self.is_new(home, txid):
                self.undecided[txid] = (entry, self.config)
                self.send_prepares(txid)
            case Prepare(sender, txid):
                self.post(sender, Vote(txid, self.group, self.prepare(entry)))
            case Decide(txid, commit) if txid in self.undecided:
                self.decide(txid, commit)
            case Finish(sender, txid, commit):
                self.finish(txid, commit)
                self.post(sender, Finished(txid, self.group))
            case Forget(txid):
                self.decided.pop(txid, None)
                self.acks.pop(txid, None)

    def retry(self) -> None:
        for txid in self.undecided:
            self.send_prepares(txid)
        for txid in self.decided:
            self.send_decision(txid)

    # -- single keys --

    def serves(self, shard: int) -> bool:
        return shard in self.store.shards and shard not in self.frozen

    def version_of(self, key: str) -> int:
        return self.versions[shard_of(key)].get(key, 0)

    def write(self, key: str, value: str) -> None:
        self.store.write(key, value)
        self.versions[shard_of(key)][key] = self.version_of(key) + 1

    def is_locked(self, key: str, *, to_write: bool) -> bool:
        """A prepared transaction has shared locks on all its keys, and exclusive ones on its writes."""
        return any(key in dict(held.versions if to_write else held.writes) for held in self.prepared.values())

    def answer_duplicate(self, shard: int, client: str, sequence: int) -> bool:
        last = self.sessions[shard].get(client)
        if last is not None and last.sequence == sequence:
            self.post(client, last)
        return last is not None and last.sequence >= sequence

    def execute(self, command: Command) -> None:
        shard, is_write = shard_of(command.key), command.f != "get"
        if self.answer_duplicate(shard, command.client, command.sequence):
            return
        if not self.serves(shard) or self.is_locked(command.key, to_write=is_write):
            self.post(command.client, WrongGroup(command.sequence))
            return
        result, writes = evaluate(command, {command.key: self.store.read(command.key)})
        reply = ClientReply(command.sequence, result)
        for key, value in writes.items():
            self.write(key, value)
            self.sessions[shard][command.client] = reply
        self.post(command.client, reply)

    # -- migration --

    def learn(self, config: Config) -> None:
        if config.number > self.config.number:
            self.config = config

    def has_obeyed(self, order: Freeze | Install | Delete) -> bool:
        """Once this is true it stays true, so even a deposed leader may rely on it."""
        fence, is_held = self.fences[order.shard], order.shard in self.store.shards
        if isinstance(order, Delete):
            return fence > order.number or (fence == order.number and not is_held)
        return fence >= order.number

    def obey(self, order: Freeze | Install | Delete) -> None:
        shard = order.shard
        self.fences[shard] = order.number
        if isinstance(order, Freeze):
            self.frozen.add(shard)
        elif isinstance(order, Delete):
            self.store.delete(shard)
            self.frozen.discard(shard)
            self.sessions[shard], self.versions[shard] = {}, {}
        else:
            self.learn(order.latest)
            self.frozen.discard(shard)
            if order.parcel is None:
                self.store.create(shard)
            else:
                self.store.install(order.parcel.data)
                self.sessions[shard] = dict(order.parcel.sessions)
                self.versions[shard] = dict(order.parcel.versions)

    def acknowledge(self, order: Freeze | Install | Delete) -> None:
        shard, number = order.shard, order.number
        if isinstance(order, Install):
            self.post(order.sender, Installed(shard, number))
        elif isinstance(order, Delete):
            self.post(order.sender, Deleted(shard, number))
        elif self.fences[shard] == number and shard in self.store.shards and not self.is_in_use(shard):
            sessions, versions = tuple(self.sessions[shard].items()), tuple(self.versions[shard].items())
            parcel = Parcel(self.store.export(shard), sessions, versions)
            self.post(order.sender, Frozen(shard, number, parcel))

    def is_in_use(self, shard: int) -> bool:
        has_locks = any(shard_of(key) == shard for held in self.prepared.values() for key, _ in held.versions)
        return has_locks or any(begin.home == shard for begin, _ in self.undecided.values())

    # -- transactions: the coordinator --

    def is_new(self, home: int, txid: TxId) -> bool:
        last = self.sessions[home].get(txid[0])
        return txid not in self.undecided and (last is None or last.sequence < txid[1])

    def start_reading(self, transaction: Transaction) -> None:
        """The read phase holds no locks, so the client's retries are enough to drive it."""
        client, sequence, home = transaction.client, transaction.sequence, shard_of(transaction.keys[0])
        if self.answer_duplicate(home, client, sequence) or (client, sequence) in self.undecided:
            return
        if not self.serves(home):
            self.post(client, WrongGroup(sequence))
            return
        if client not in self.reading or self.reading[client][0].sequence < sequence:
            self.reading[client] = (transaction, {})
        current, rows = self.reading[client]
        if current.sequence != sequence:
            return
        missing: dict[str | None, list[str]] = {}
        for key in transaction.keys:
            if key not in rows:
                missing.setdefault(self.config.shards[shard_of(key)], []).append(key)
        for group, wanted in missing.items():
            self.post_group(group, Read(self.id, (client, sequence), tuple(wanted)))

    def on_read_reply(self, reply: ReadReply) -> None:
        client, sequence = reply.txid
        if client not in self.reading or self.reading[client][0].sequence != sequence:
            return
        transaction, rows = self.reading[client]
        rows.update({key: (value, version) for key, value, version in reply.rows})
        if len(rows) == len(transaction.keys):
            del self.reading[client]
            result, writes = evaluate(transaction, {key: row[0] for key, row in rows.items()})
            versions = tuple((key, rows[key][1]) for key in transaction.keys)
            home = shard_of(transaction.keys[0])
            self.log.submit(Begin(reply.txid, home, versions, tuple(writes.items()), result))

    def participants(self, txid: TxId) -> tuple[str, ...]:
        begin, config = self.undecided[txid]
        return tuple(sorted({config.shards[shard_of(key)] or "" for key, _ in begin.versions}))

    def send_prepares(self, txid: TxId) -> None:
        begin, config = self.undecided[txid]
        for group in self.participants(txid):
            if group not in self.votes.get(txid, ()):
                versions = tuple(row for row in begin.versions if config.shards[shard_of(row[0])] == group)
                writes = tuple(row for row in begin.writes if config.shards[shard_of(row[0])] == group)
                self.post_group(group, Prepare(self.id, txid, versions, writes))

    def decide(self, txid: TxId, commit: bool) -> None:
        client, sequence = txid
        self.decided[txid] = (commit, self.participants(txid))
        begin, _ = self.undecided.pop(txid)
        self.votes.pop(txid, None)
        answer: ClientReply | Aborted = ClientReply(sequence, begin.result) if commit else Aborted(sequence)
        self.sessions[begin.home][client] = answer
        self.send_decision(txid)
        self.post(client, answer)

    def send_decision(self, txid: TxId) -> None:
        commit, groups = self.decided[txid]
        for group in groups:
            if group not in self.acks.get(txid, ()):
                self.post_group(group, Finish(self.id, txid, commit))

    # -- transactions: the participant --

    def prepare(self, request: Prepare) -> bool:
        client, sequence = request.txid
        if request.txid in self.prepared:
            return True
        if sequence <= self.finished.get(client, 0):
            return False
        written = dict(request.writes)
        for key, version in request.versions:
            if not self.serves(shard_of(key)) or self.version_of(key) != version:
                return False
            if self.is_locked(key, to_write=key in written):
                return False
        self.prepared[request.txid] = request
        return True

    def finish(self, txid: TxId, commit: bool) -> None:
        client, sequence = txid
        self.finished[client] = max(sequence, self.finished.get(client, 0))
        held = self.prepared.pop(txid, None)
        if held is not None and commit:
            for key, value in held.writes:
                self.write(key, value)
