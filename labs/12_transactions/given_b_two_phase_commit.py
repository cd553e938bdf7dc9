"""Lab 12b, given code: the messages, participant, coordinator and client of two-phase commit.

The protocol follows Gray and Lamport (2006), section 3.  Not included: garbage collection of old
decisions, and shards that move while transactions run.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from given import RETRY_MS, pairs, place

from labkit import Client, Node, NodeId, Operation, System, message, unwritten

VOTES_MS = 150
ASK_MS = 80

@message
class Submit:
    """A client asks the coordinator to commit a transaction atomically.

    `start` is its snapshot timestamp, `reads` the keys that it read, and `writes` its (key, value) appends.
    """

    transaction: str
    start: int
    reads: tuple[str, ...]
    writes: tuple[tuple[str, int], ...]

    __label__ = "submit\n{0.transaction}"


@message
class Prepare:
    """The coordinator asks a participant to vote on a transaction.

    `writes` holds the (key, value) pairs to append on this participant.
    `start` (the snapshot timestamp) and `reads` (the keys read) are for part c.
    """

    transaction: str
    start: int
    reads: tuple[str, ...]
    writes: tuple[tuple[str, int], ...]

    __label__ = "prepare\n{0.transaction}"


@message
class Vote:
    """A participant's vote. Yes is a promise to commit if the coordinator says so."""

    transaction: str
    is_yes: bool

    def __label__(self) -> str:
        return "vote yes" if self.is_yes else "vote no"


@message
class Decision:
    """The outcome: `time` is the commit timestamp, or None for an abort."""

    transaction: str
    time: int | None

    def __label__(self) -> str:
        return f"abort\n{self.transaction}" if self.time is None else f"commit\n{self.transaction}"


@message
class Ask:
    """A participant that is in doubt asks the coordinator for the decision."""

    transaction: str

    __label__ = "decision on\n{0.transaction}?"


@message
class Begin:
    """A client asks the coordinator for a snapshot timestamp."""

    transaction: str

    __label__ = "begin\n{0.transaction}"


@message
class Began:
    """A snapshot timestamp, higher than every commit timestamp issued so far."""

    transaction: str
    time: int

    __label__ = "snapshot {0.time}"


def coordinator_of(transaction: str) -> NodeId:
    """Return a transaction's coordinator, which is the first part of its id.

    >>> coordinator_of("k1/c2.5")
    'k1'
    """
    return transaction.partition("/")[0]


def server_of(key: str, shards: Iterable[NodeId]) -> NodeId:
    """Return the shard that stores `key`.  Shards do not move in parts b and c."""
    servers = sorted(shards)
    return servers[place(key) % len(servers)]


class Participant(Node):
    """A shard in its role as a 2PC participant.  The value of each key is a list.

    - `versions` maps each key to its committed appends, as (commit timestamp, value) pairs in order.
    - `prepared` maps each transaction that is in doubt to its Prepare.
    - `decided` maps each finished transaction to its commit timestamp, or to None for an abort.
    - `locks` maps each key to the prepared transaction that will append to it.

    The first three are persistent.  After a restart, `locks` is rebuilt from `prepared`.
    """

    on_prepare = on_decision = unwritten("12.4")
    in_doubt = unwritten("12.6")

    def on_start(self) -> None:
        self.versions: dict[str, tuple[tuple[int, int], ...]] = dict(self.storage.get("versions", ()))
        self.prepared: dict[str, Prepare] = dict(self.storage.get("prepared", ()))
        self.decided: dict[str, int | None] = dict(self.storage.get("decided", ()))
        self.locks: dict[str, str] = {
            key: transaction for transaction, prepare in self.prepared.items() for key, _ in prepare.writes
        }
        for transaction in self.prepared:
            self.set_timer(("ask", transaction), 1)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Prepare():
                self.on_prepare(source, message)
                if message.transaction in self.prepared:
                    self.set_timer(("ask", message.transaction), ASK_MS)
            case Decision():
                self.on_decision(source, message)
                self.cancel_timer(("ask", message.transaction))
            case _:
                super().on_message(source, message)

    def on_timer(self, name: Any) -> None:
        match name:
            case ("ask", transaction):
                self.in_doubt(transaction)
            case _:
                super().on_timer(name)

    def facts(self) -> Iterable[tuple[Any, Any]]:
        for transaction, time in self.decided.items():
            yield ("outcome", transaction), time

    # -- helpers for the exercises --------------------------------------------------------------------

    def keep(self) -> None:
        """Persist `versions`, `prepared` and `decided` in one atomic write."""
        self.storage.save(versions=pairs(self.versions), prepared=pairs(self.prepared), decided=pairs(self.decided))

    def may_prepare(self, prepare: Prepare) -> bool:
        """Return whether the transaction passes validation.  Part c overrides this."""
        return True

    def __display__(self, show: Any) -> None:
        show.table("decided", "commit timestamp (None: aborted)", agrees=True, facts=["outcome"])
        show.field("locks")
        show.table("prepared")


class ClosedShard(Participant):
    """A participant whose validation rejects every transaction."""

    def may_prepare(self, prepare: Prepare) -> bool:
        return False


class SmallShard(Participant):
    """A participant whose validation admits one transaction at a time."""

    def may_prepare(self, prepare: Prepare) -> bool:
        return not self.prepared


class Coordinator(Node):
    """The 2PC coordinator.  It also issues strictly increasing timestamps.

    - `decided` maps each transaction to its commit timestamp, or to None for an abort.  It is persistent.
    - `running` maps each transaction submitted since the last restart to its participants.
    - `votes` maps each of those transactions to the participants that have voted yes.
    """

    on_vote = decide = unwritten("12.5")

    def on_start(self) -> None:
        self.decided: dict[str, int | None] = dict(self.storage.get("decided", ()))
        self.clock: int = self.storage.get("clock", 0)
        self.running: dict[str, set[NodeId]] = {}
        self.votes: dict[str, set[NodeId]] = {}
        self.audience: dict[str, tuple[NodeId, ...]] = {}

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Submit():
                self.on_submit(source, message)
            case Vote():
                self.on_vote(source, message)
            case Ask():
                self.on_ask(source, message)
            case Begin():
                self.send(source, Began(message.transaction, self.next_time()))
            case _:
                super().on_message(source, message)

    def on_timer(self, name: Any) -> None:
        match name:
            case ("votes", transaction):
                self.decide(transaction, False)
            case _:
                super().on_timer(name)

    def facts(self) -> Iterable[tuple[Any, Any]]:
        for transaction, time in self.decided.items():
            yield ("outcome", transaction), time

    # -- helpers for the exercises --------------------------------------------------------------------

    def keep(self) -> None:
        """Persist `decided`."""
        self.storage.save(decided=pairs(self.decided))

    def next_time(self) -> int:
        """Return a timestamp that is higher than all earlier ones, even across crashes."""
        self.clock += 1
        self.storage.save(clock=self.clock)
        return self.clock

    def tell(self, transaction: str) -> None:
        """Send the decision in `decided` to the transaction's client, its participants and anyone who asked.

        It is sent once.  If it is lost, a retried Submit or an Ask adds the recipient again.
        """
        for member in self.audience.pop(transaction, ()):
            self.send(member, Decision(transaction, self.decided[transaction]))

    # -- the rest of the protocol ------------------------------------------------------------

    def on_submit(self, source: NodeId, submit: Submit) -> None:
        """Send the Prepares, or repeat the decision if there is one.  Clients retry, so expect duplicates."""
        transaction, shards = submit.transaction, [peer for peer in self.peers if peer.startswith("s")]
        reads = {shard: tuple(k for k in submit.reads if server_of(k, shards) == shard) for shard in shards}
        writes = {shard: tuple(w for w in submit.writes if server_of(w[0], shards) == shard) for shard in shards}
        concerned = [shard for shard in shards if reads[shard] or writes[shard]]
        self.audience[transaction] = (source, *concerned)
        if transaction in self.decided:
            self.decide(transaction, False)
            return
        if transaction not in self.running:  # its time runs from the first submission on, however often it is repeated
            self.set_timer(("votes", transaction), VOTES_MS)
        self.running[transaction] = set(concerned)
        self.votes.setdefault(transaction, set())
        for shard in concerned:
            self.send(shard, Prepare(transaction, submit.start, reads[shard], writes[shard]))

    def on_ask(self, source: NodeId, ask: Ask) -> None:
        """Answer a participant that is in doubt.  An unknown transaction is presumed to have aborted."""
        transaction = ask.transaction
        if source not in self.audience.get(transaction, ()):
            self.audience[transaction] = (*self.audience.get(transaction, ()), source)
        if transaction in self.decided or transaction not in self.running:
            self.decide(transaction, False)

    def __display__(self, show: Any) -> None:
        show.table("decided", "commit timestamp (None: aborted)", agrees=True, facts=["outcome"])
        show.field("votes")


class Payer(Client):
    """A client that submits append-only transactions, one at a time, and waits for each decision.

    An operation looks like ("txn", None, (("append", "ana", -100), ("append", "ben", 100))).
    """

    def on_start(self) -> None:
        self.count = 0
        self.pending: Operation | None = None
        self.submit: Submit | None = None

    def coordinator(self) -> NodeId:
        """Return this client's coordinator.  Clients are spread over the coordinators round-robin."""
        known = [peer for peer in self.peers if peer.startswith("k")]
        return known[int(self.id[-1]) % len(known)]

    def on_invoke(self, operation: Operation) -> None:
        self.begin(operation)
        self.ask_for(0, ())

    def begin(self, operation: Operation) -> None:
        self.count, self.pending = self.count + 1, operation
        self.transaction = f"{self.coordinator()}/{self.id}.{self.count}"

    def ask_for(self, start: int, reads: tuple[str, ...]) -> None:
        """Submit the pending transaction, and retry until it is decided."""
        assert self.pending is not None
        writes = tuple((key, value) for f, key, value in self.pending.value if f == "append")
        self.submit = Submit(self.transaction, start, reads, writes)
        self.on_timer("again")

    def on_timer(self, name: str) -> None:
        self.send(self.coordinator(), self.submit)
        self.set_timer("again", RETRY_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Decision():
                if self.pending is not None and message.transaction == self.transaction:
                    self.end(message.time)
            case _:
                super().on_message(source, message)

    def end(self, time: int | None) -> None:
        """Finish the operation: it committed at `time`, or aborted if `time` is None."""
        self.cancel_timer("again")
        if time is None:
            self.fail(self.pending)
        else:
            self.complete(self.pending, self.result())
        self.pending = None

    def result(self) -> Any:
        assert self.pending is not None
        return self.pending.value


def total(views: Iterable[Mapping[str, Any]]) -> int:
    """Return the sum of all committed amounts on these shards."""
    return sum(value for view in views for entries in dict(view["versions"]).values() for _, value in entries)


def dead_end(*left: NodeId, all_voted: bool = False) -> Any:
    """Search for a schedule of one transfer after which the nodes in `left` stay in doubt on their own.

    With `all_voted`, every participant must be in doubt.  Return the steps, or None if there is no such schedule.
    """
    from labkit.testing import Experiment, LocalProgram, Unwritten, stuck

    here, there = (next(name for name in ("ana", "ben", "cem", "dan") if server_of(name, ("s1", "s2")) == s) for s in ("s1", "s2"))
    work = {"c1": [("txn", None, (("append", here, -5), ("append", there, 5)))]}
    system = System.of({"s1": "Participant", "s2": "Participant", "k1": "Coordinator"}, client="Payer", workload=work)
    experiment = Experiment(LocalProgram.of(Participant, Coordinator, Payer), system)
    in_doubt = all if all_voted else any
    try:
        return stuck(experiment, lambda views: not in_doubt(views[s].get("prepared") for s in ("s1", "s2")), only=left)
    except Unwritten as missing:
        return [f"Nothing to search yet: {missing}"]


# -- the opening story ---------------------------------------------------------------------------


@message
class Post:
    """Add this amount to an account."""

    account: str
    amount: int

    __label__ = "{0.account} {0.amount:+}"


@message
class Posted:
    """The amount has been added."""

    account: str

    __label__ = "done"


class NaiveDrawer(Node):
    """A shard with one account, which applies every update immediately."""

    def on_start(self) -> None:
        self.accounts = {"ana": 500} if self.id == "s1" else {"ben": 500}

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Post():
                self.accounts[message.account] += message.amount
                self.send(source, Posted(message.account))
            case _:
                super().on_message(source, message)


class NaiveClerk(Client):
    """A client that debits one account and, once that is acknowledged, credits the other."""

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        self.send("s1", Post("ana", -operation.value))

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Posted(account="ana"):
                self.send("s2", Post("ben", self.pending.value))
            case Posted():
                self.complete(self.pending)
            case _:
                super().on_message(source, message)
