"""A sharded store whose groups communicate only through reliable FIFO channels.

Channels. A group appends a payload to its replicated outbox. The leader sends the unacknowledged payloads to
all replicas of the destination, at once and then every 400 ms. The destination delivers them through its log,
exactly once and in order, and acknowledges them cumulatively. No other layer retransmits anything.

Batching. A leader collects commands, envelopes and acknowledgements for 8 ms, and submits them as one entry.

Configurations. Nobody polls. The controller announces each change to the members before and after it.

Migration. A shard is a token: the group that holds it serves it, until it learns of its next owner. Then the
shard and its sessions move from the store into the outbox. Each shard has its own queue of departures.

Transactions. The group that receives a transaction forwards it to the owner of its highest shard, which
coordinates two-phase commit. It prepares one shard at a time, in ascending order, so there is no deadlock. A
prepared shard is locked as a whole, and has a FIFO queue of waiters. An attempt is aborted if one of its
shards moves, and the client's next retry starts another. Clients never receive Aborted. A commit updates the
client's session in every shard of the transaction, so at most one attempt commits.
"""

from __future__ import annotations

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

BATCH_MS = 8
RETRANSMIT_MS = 400


@message
class Batch:
    items: tuple[Any, ...]


@message
class Envelope:
    """The payloads from group `sender` that follow its first `offset` payloads to this destination."""

    sender: str
    offset: int
    payloads: tuple[Any, ...]


@message
class Receipt:
    receiver: str
    total: int


@message
class Session:
    sequence: int = 0
    result: Any = None


@message
class Announce:
    old: Config
    new: Config


@message
class Handover:
    config: Config
    data: ShardData
    sessions: tuple[tuple[str, Session], ...]


@message
class Begin:
    transaction: Transaction


@message
class Prepare:
    coordinator: str
    number: int
    shard: int
    transaction: Transaction


@message
class VoteYes:
    number: int
    values: tuple[tuple[str, str | None], ...]
    session: Session


@message
class VoteNo:
    number: int


@message
class Decision:
    """The outcome for one shard. `session` is None for an abort."""

    prepare: Prepare
    session: Session | None
    writes: tuple[tuple[str, str], ...]


@message
class Attempt:
    """`route` has the shards and their owners in locking order. The first `votes` of them are locked."""

    transaction: Transaction
    route: tuple[tuple[int, str], ...]
    votes: int = 0
    values: tuple[tuple[str, str | None], ...] = ()


class Channels:
    """The replicated state of one group's channels to and from all other groups."""

    def __init__(self, group: str) -> None:
        self.group = group
        self.outbox: dict[str, tuple[Any, ...]] = {}
        self.acknowledged: dict[str, int] = {}
        self.received: dict[str, int] = {}

    def append(self, destination: str, payload: Any) -> None:
        self.outbox[destination] = (*self.outbox.get(destination, ()), payload)

    def envelope(self, destination: str) -> Envelope:
        return Envelope(self.group, self.acknowledged.get(destination, 0), self.outbox.get(destination, ()))

    def unseen(self, envelope: Envelope) -> tuple[Any, ...]:
        seen = self.received.get(envelope.sender, 0) - envelope.offset
        return envelope.payloads[max(seen, 0) :]

    def accept(self, envelope: Envelope) -> tuple[Any, ...]:
        payloads = self.unseen(envelope)
        self.received[envelope.sender] = self.received.get(envelope.sender, 0) + len(payloads)
        return payloads

    def receipt(self, sender: str) -> Receipt:
        return Receipt(self.group, self.received.get(sender, 0))

    def covered(self, receipt: Receipt) -> int:
        return receipt.total - self.acknowledged.get(receipt.receiver, 0)

    def acknowledge(self, receipt: Receipt) -> None:
        if (count := self.covered(receipt)) > 0:
            self.outbox[receipt.receiver] = self.outbox[receipt.receiver][count:]
            self.acknowledged[receipt.receiver] = receipt.total

    def snapshot(self) -> Any:
        return freeze((self.outbox, self.acknowledged, self.received))

    def restore(self, state: Any) -> None:
        self.outbox, self.acknowledged, self.received = thaw(state)


class GroupReplica(Node):
    """The log, batching and channels, which the controller and the shard servers share."""

    def on_start(self) -> None:
        self.group = group_of(self.id)
        self.log = ReplicatedLog(self)
        self.channels = Channels(self.group)
        self.batch: list[Any] = []
        self.loopback: list[Any] = []
        self.posted: set[str] = set()
        self.initialize()
        self.log.start(self)
        self.set_timer("retransmit", RETRANSMIT_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.log.on_message(source, message):
            return
        if isinstance(message, ClientRequest):
            if self.log.is_leader:
                self.admit(message.command)
            else:
                self.send(message.command.client, NotLeader(message.command.sequence, self.log.leader_id))
        elif isinstance(message, Envelope):
            if self.channels.unseen(message):
                self.propose(message)
            else:
                self.multicast(message.sender, self.channels.receipt(message.sender))
        elif isinstance(message, Receipt) and self.channels.covered(message) > 0:
            self.propose(message)

    def on_timer(self, name: Any) -> None:
        if self.log.on_timer(name):
            return
        if name == "batch":
            items, self.batch = tuple(self.batch), []
            self.log.submit(Batch(items))
        elif name == "retransmit":
            self.set_timer("retransmit", RETRANSMIT_MS)
            for destination in self.channels.outbox:
                self.transmit(destination)

    def propose(self, item: Any) -> None:
        if self.log.is_leader and item not in self.batch:
            if not self.batch:
                self.set_timer("batch", BATCH_MS)
            self.batch.append(item)

    def apply(self, index: int, entry: Batch) -> None:
        for item in entry.items:
            if isinstance(item, Envelope):
                for payload in self.channels.accept(item):
                    self.process(payload)
                self.multicast(item.sender, self.channels.receipt(item.sender))
            elif isinstance(item, Receipt):
                self.channels.acknowledge(item)
            else:
                self.process(item)
        for destination in sorted(self.posted):
            self.transmit(destination)
        self.posted.clear()

    def process(self, item: Any) -> None:
        self.handle(item)
        while self.loopback:
            self.handle(self.loopback.pop(0))

    def post(self, destination: str, payload: Any) -> None:
        """Send `payload` reliably. Only `apply` may call this."""
        if destination == self.group:
            self.loopback.append(payload)
        elif replicas_of(self, destination):
            self.channels.append(destination, payload)
            self.posted.add(destination)

    def transmit(self, destination: str) -> None:
        envelope = self.channels.envelope(destination)
        if envelope.payloads:
            self.multicast(destination, envelope)

    def multicast(self, group: str, content: Any) -> None:
        if self.log.is_leader:
            for server in replicas_of(self, group):
                self.send(server, content)

    def answer(self, client: NodeId, content: Any) -> None:
        if self.log.is_leader:
            self.send(client, content)

    def initialize(self) -> None:
        raise NotImplementedError

    def admit(self, command: Any) -> None:
        raise NotImplementedError

    def handle(self, item: Any) -> None:
        raise NotImplementedError

    def snapshot(self) -> Any:
        raise NotImplementedError

    def restore(self, state: Any) -> None:
        raise NotImplementedError


def rebalance(config: Config, members: set[str]) -> Config:
    """The larger quotas go to the groups that have the most shards, which minimizes movement."""
    ranked = sorted(members, key=lambda group: (-config.shards.count(group), group))
    base, extra = divmod(SHARDS, len(ranked))
    room = {group: base + (rank < extra) for rank, group in enumerate(ranked)}
    owners, orphans = list(config.shards), []
    for shard, owner in enumerate(owners):
        if owner is not None and room.get(owner, 0) > 0:
            room[owner] -= 1
        else:
            orphans.append(shard)
    vacancies = [group for group in reversed(ranked) for _ in range(room[group])]
    for shard, group in zip(orphans, vacancies, strict=True):
        owners[shard] = group
    return Config(config.number + 1, tuple(owners), tuple(sorted(members)))


def successor(config: Config, command: Join | Leave | Move) -> Config | None:
    members = set(config.groups)
    if isinstance(command, Move):
        if not 0 <= command.shard < SHARDS or command.group not in members:
            return None
        owners = list(config.shards)
        owners[command.shard] = command.group
        return Config(config.number + 1, tuple(owners), config.groups)
    named = set(command.groups)
    if not named or len(named) != len(command.groups):
        return None
    if isinstance(command, Join):
        return None if named & members else rebalance(config, members | named)
    return rebalance(config, members - named) if named < members else None


class Controller(GroupReplica):
    def initialize(self) -> None:
        self.configs = [Config()]
        self.sessions: dict[str, Session] = {}

    def admit(self, command: Any) -> None:
        if isinstance(command, Join | Leave | Move | Query):
            self.propose(command)

    def handle(self, item: Any) -> None:
        if item.client not in self.sessions or item.sequence > self.sessions[item.client].sequence:
            self.sessions[item.client] = Session(item.sequence, self.execute(item))
        if item.sequence == self.sessions[item.client].sequence:
            self.answer(item.client, ClientReply(item.sequence, self.sessions[item.client].result))

    def execute(self, command: Join | Leave | Move | Query) -> Config | None:
        old = self.configs[-1]
        if isinstance(command, Query):
            number = command.number
            return self.configs[number] if number is not None and 0 <= number <= old.number else old
        new = successor(old, command)
        if new is not None:
            self.configs.append(new)
            for group in sorted({*old.groups, *new.groups} - {CONTROLLER}):
                self.post(group, Announce(old, new))
        return new

    def snapshot(self) -> Any:
        return self.channels.snapshot(), freeze((self.configs, self.sessions))

    def restore(self, state: Any) -> None:
        self.channels.restore(state[0])
        self.configs, self.sessions = thaw(state[1])


class ShardState:
    """What a group knows about one shard, apart from its keys and values."""

    def __init__(self) -> None:
        self.sessions: dict[str, Session] = {}
        self.lock: Prepare | None = None
        self.waiters: list[Command | Prepare] = []
        self.departures: list[Config] = []

    def snapshot(self) -> Any:
        return freeze((self.sessions, self.lock, self.waiters, self.departures))

    def restore(self, state: Any) -> None:
        self.sessions, self.lock, self.waiters, self.departures = thaw(state)


class Coordinator:
    """The undecided attempts of a group. Methods return the payloads to post, with their destinations."""

    def __init__(self, group: str) -> None:
        self.group = group
        self.started = 0
        self.attempts: dict[int, Attempt] = {}

    def begin(self, transaction: Transaction, config: Config) -> list[tuple[str, Any]]:
        if any(attempt.transaction == transaction for attempt in self.attempts.values()):
            return []
        shards = sorted({shard_of(key) for key in transaction.keys})
        self.started += 1
        route = tuple((shard, str(config.shards[shard])) for shard in shards)
        self.attempts[self.started] = Attempt(transaction, route)
        return self.prepare_next(self.started)

    def count(self, vote: VoteYes) -> Attempt:
        old = self.attempts[vote.number]
        new = Attempt(old.transaction, old.route, old.votes + 1, old.values + vote.values)
        self.attempts[vote.number] = new
        return new

    def prepare_next(self, number: int) -> list[tuple[str, Any]]:
        attempt = self.attempts[number]
        shard, owner = attempt.route[attempt.votes]
        return [(owner, Prepare(self.group, number, shard, attempt.transaction))]

    def decide(self, number: int, session: Session | None, writes: dict[str, str]) -> list[tuple[str, Any]]:
        attempt = self.attempts.pop(number)
        decisions: list[tuple[str, Any]] = []
        for shard, owner in attempt.route[: attempt.votes + 1]:
            prepare = Prepare(self.group, number, shard, attempt.transaction)
            local = tuple((key, value) for key, value in writes.items() if shard_of(key) == shard)
            decisions.append((owner, Decision(prepare, session, local)))
        return decisions

    def abort(self, number: int) -> list[tuple[str, Any]]:
        return self.decide(number, None, {}) if number in self.attempts else []

    def snapshot(self) -> Any:
        return freeze((self.started, self.attempts))

    def restore(self, state: Any) -> None:
        self.started, self.attempts = thaw(state)


class ShardServer(GroupReplica):
    def initialize(self) -> None:
        self.store = ShardStore(self.log)
        self.config = Config()
        self.states = [ShardState() for _ in range(SHARDS)]
        self.coordinator = Coordinator(self.group)

    def admit(self, command: Any) -> None:
        if not isinstance(command, Command | Transaction):
            return
        if self.serves(shard_of(command.keys[0])):
            self.propose(command)
        else:
            self.send(command.client, WrongGroup(command.sequence))

    def handle(self, item: Any) -> None:
        match item:
            case Command():
                self.enqueue(shard_of(item.key), item)
            case Transaction():
                self.forward(item)
            case Announce():
                self.on_announce(item)
            case Handover():
                self.on_handover(item)
            case Begin():
                self.on_begin(item.transaction)
            case Prepare():
                self.enqueue(item.shard, item)
            case VoteYes() if item.number in self.coordinator.attempts:
                self.on_vote(item)
            case VoteNo():
                self.post_all(self.coordinator.abort(item.number))
            case Decision():
                self.on_decision(item)

    def post_all(self, payloads: list[tuple[str, Any]]) -> None:
        for destination, payload in payloads:
            self.post(destination, payload)

    def serves(self, shard: int) -> bool:
        return shard in self.store.shards and not self.states[shard].departures

    def session(self, shard: int, client: NodeId) -> Session:
        return self.states[shard].sessions.get(client, Session())

    def is_duplicate(self, command: Command | Transaction, session: Session) -> bool:
        """Return whether `command` has been executed, and repeat the reply if the client may need it."""
        if command.sequence == session.sequence:
            self.answer(command.client, ClientReply(session.sequence, session.result))
        return command.sequence <= session.sequence

    def enqueue(self, shard: int, waiter: Command | Prepare) -> None:
        if not self.serves(shard):
            self.refuse(waiter)
        elif waiter not in self.states[shard].waiters:
            self.states[shard].waiters.append(waiter)
            self.advance(shard)

    def refuse(self, waiter: Command | Prepare) -> None:
        if isinstance(waiter, Prepare):
            self.post(waiter.coordinator, VoteNo(waiter.number))
        else:
            self.answer(waiter.client, WrongGroup(waiter.sequence))

    def advance(self, shard: int) -> None:
        """Serve the shard's waiters, or hand the shard over, as far as its lock allows."""
        state = self.states[shard]
        if shard not in self.store.shards:
            return
        if state.departures:
            while state.waiters:
                self.refuse(state.waiters.pop(0))
            if state.lock is None:
                self.hand_over(shard, state.departures.pop(0))
        while state.waiters and state.lock is None:
            waiter = state.waiters.pop(0)
            if isinstance(waiter, Prepare):
                self.grant(waiter)
            elif not self.is_duplicate(waiter, self.session(shard, waiter.client)):
                result = self.store.execute(waiter)
                if waiter.f != "get":
                    state.sessions[waiter.client] = Session(waiter.sequence, result)
                self.answer(waiter.client, ClientReply(waiter.sequence, result))

    def adopt(self, config: Config) -> None:
        if config.number > self.config.number:
            self.config = config
            for number, attempt in list(self.coordinator.attempts.items()):
                if any(config.shards[shard] != owner for shard, owner in attempt.route):
                    self.post_all(self.coordinator.abort(number))

    def on_announce(self, announce: Announce) -> None:
        self.adopt(announce.new)
        for shard, (old, new) in enumerate(zip(announce.old.shards, announce.new.shards, strict=True)):
            if old is None and new == self.group:
                self.store.create(shard)
            elif old == self.group and new != self.group:
                self.states[shard].departures.append(announce.new)
                self.advance(shard)

    def hand_over(self, shard: int, config: Config) -> None:
        sessions = tuple(self.states[shard].sessions.items())
        self.post(str(config.shards[shard]), Handover(config, self.store.export(shard), sessions))
        self.store.delete(shard)
        self.states[shard].sessions = {}

    def on_handover(self, handover: Handover) -> None:
        # The announcement may be late, and an old configuration may name a group that is gone for good.
        self.adopt(handover.config)
        self.store.install(handover.data)
        self.states[handover.data.shard].sessions = dict(handover.sessions)
        self.advance(handover.data.shard)

    def forward(self, transaction: Transaction) -> None:
        first = shard_of(transaction.keys[0])
        if not self.serves(first):
            self.answer(transaction.client, WrongGroup(transaction.sequence))
        elif not self.is_duplicate(transaction, self.session(first, transaction.client)):
            owner = str(self.config.shards[max(map(shard_of, transaction.keys))])
            if Begin(transaction) not in self.channels.outbox.get(owner, ()):
                self.post(owner, Begin(transaction))

    def on_begin(self, transaction: Transaction) -> None:
        last = max(map(shard_of, transaction.keys))
        if self.serves(last) and not self.is_duplicate(transaction, self.session(last, transaction.client)):
            self.post_all(self.coordinator.begin(transaction, self.config))

    def grant(self, prepare: Prepare) -> None:
        self.states[prepare.shard].lock = prepare
        keys = [key for key in prepare.transaction.keys if shard_of(key) == prepare.shard]
        values = tuple((key, self.store.read(key)) for key in keys)
        session = self.session(prepare.shard, prepare.transaction.client)
        self.post(prepare.coordinator, VoteYes(prepare.number, values, session))

    def on_vote(self, vote: VoteYes) -> None:
        transaction = self.coordinator.attempts[vote.number].transaction
        if self.is_duplicate(transaction, vote.session):
            self.post_all(self.coordinator.abort(vote.number))
            return
        attempt = self.coordinator.count(vote)
        if attempt.votes < len(attempt.route):
            self.post_all(self.coordinator.prepare_next(vote.number))
            return
        result, writes = evaluate(transaction, dict(attempt.values))
        self.post_all(self.coordinator.decide(vote.number, Session(transaction.sequence, result), writes))
        self.answer(transaction.client, ClientReply(transaction.sequence, result))

    def on_decision(self, decision: Decision) -> None:
        prepare = decision.prepare
        state = self.states[prepare.shard]
        if prepare in state.waiters:
            state.waiters.remove(prepare)
        if state.lock == prepare:
            for key, value in decision.writes:
                self.store.write(key, value)
            if decision.session is not None:
                state.sessions[prepare.transaction.client] = decision.session
            state.lock = None
            self.advance(prepare.shard)

    def snapshot(self) -> Any:
        states = tuple(state.snapshot() for state in self.states)
        return (
            self.config,
            self.channels.snapshot(),
            self.store.snapshot(),
            self.coordinator.snapshot(),
            states,
        )

    def restore(self, state: Any) -> None:
        self.config, channels, store, coordinator, states = state
        self.channels.restore(channels)
        self.store.restore(store)
        self.coordinator.restore(coordinator)
        for shard_state, saved in zip(self.states, states, strict=True):
            shard_state.restore(saved)
