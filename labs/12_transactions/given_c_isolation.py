"""Lab 12c, given code: snapshot reads, serializable shards and coordinators with uncertain clocks.

Snapshot reads follow Percolator (Peng and Dabek 2010, section 2.2).
"""

from __future__ import annotations

from math import ceil, floor
from typing import Any

from given import RETRY_MS, pairs
from given_b_two_phase_commit import Began, Begin, Coordinator, Decision, Participant, Payer, server_of

from labkit import History, NodeId, Operation, check_isolation, message, unwritten

EPSILON_MS = 7


@message
class Read:
    """A client asks for the value of `key` as of the snapshot timestamp `time`."""

    transaction: str
    key: str
    time: int

    __label__ = "read {0.key}\nas of {0.time}"


@message
class Value:
    """The response to a Read. A `value` of None means "not known yet, retry"."""

    transaction: str
    key: str
    value: tuple[int, ...] | None

    def __label__(self) -> str:
        return "retry" if self.value is None else f"{self.key} = {list(self.value)}"


class SnapshotShard(Participant):
    """A participant with snapshot isolation: it serves snapshot reads, and the first committer wins."""

    read_at = unwritten("12.7")
    may_prepare = unwritten("12.8")

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Read():
                value = self.read_at(message.key, message.time)
                self.send(source, Value(message.transaction, message.key, value))
            case _:
                super().on_message(source, message)


class SerializableShard(SnapshotShard):
    """A participant that also validates reads, which makes transactions serializable."""

    may_prepare = unwritten("12.10")


class Clerk(Payer):
    """A client that gets a snapshot timestamp, reads at that timestamp, and then submits its writes.

    A read-only transaction finishes without two-phase commit.
    """

    def on_invoke(self, operation: Operation) -> None:
        self.begin(operation)
        self.start: int | None = None
        self.submit = None
        self.seen: dict[str, tuple[int, ...]] = {}
        self.wanted = tuple(dict.fromkeys(key for f, key, _ in operation.value if f == "r"))
        self.on_timer("again")

    def on_timer(self, name: str) -> None:
        """Resend whichever requests are still unanswered."""
        if self.submit is not None:
            self.send(self.coordinator(), self.submit)
        elif self.start is None:
            self.send(self.coordinator(), Begin(self.transaction))
        else:
            shards = [peer for peer in self.peers if peer.startswith("s")]
            for key in self.wanted:
                if key not in self.seen:
                    self.send(server_of(key, shards), Read(self.transaction, key, self.start))
        self.set_timer("again", RETRY_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Began() | Value():
                if self.pending is not None and message.transaction == self.transaction and self.submit is None:
                    self.on_answer(message)
            case _:
                super().on_message(source, message)

    def on_answer(self, answer: Began | Value) -> None:
        if isinstance(answer, Began):
            if self.start is not None:
                return  # a copy: the snapshot is chosen
            self.start = answer.time
            self.on_timer("again")
        elif answer.value is not None:
            self.seen[answer.key] = answer.value
        if len(self.seen) < len(self.wanted):
            return
        if any(f == "append" for f, _, _ in self.pending.value):
            self.ask_for(self.start, self.wanted)
        else:
            self.end(self.start)

    def result(self) -> Any:
        """Return the transaction's steps.  Each read sees the snapshot plus the transaction's own appends."""
        lists = {key: list(seen) for key, seen in self.seen.items()}
        done = []
        for f, key, value in self.pending.value:
            if f == "append":
                lists.setdefault(key, []).append(value)
            done.append((f, key, value if f == "append" else tuple(lists[key])))
        return tuple(done)


class ClockCoordinator(Coordinator):
    """A coordinator that takes timestamps from its own clock, which may be off by up to EPSILON_MS."""

    epsilon_ms = EPSILON_MS
    commit_time = wait = unwritten("12.11")

    def now(self) -> tuple[int, int]:
        """Return (earliest, latest), an interval in ms that contains the true time."""
        return floor(self.now_ms - self.epsilon_ms), ceil(self.now_ms + self.epsilon_ms)

    def decide(self, transaction: str, is_commit: bool) -> None:
        if transaction not in self.decided:
            self.clock = self.commit_time() if is_commit else self.clock
            self.decided[transaction] = self.clock if is_commit else None
            self.storage.save(decided=pairs(self.decided), clock=self.clock)
        if self.decided[transaction] is None:
            self.tell(transaction)
        else:
            self.wait(transaction)

    def on_timer(self, name: Any) -> None:
        match name:
            case ("wait", transaction):
                self.wait(transaction)
            case _:
                super().on_timer(name)


# -- looking at it -------------------------------------------------------------------------------


def doctors() -> History:
    """Return the history of the opening story: two doctors sign off, and the head nurse reads the result."""
    history = History()
    ana = history.invoke("ana", "txn", None, (("r", "ana", None), ("r", "ben", None), ("append", "ana", 1)))
    ben = history.invoke("ben", "txn", None, (("r", "ana", None), ("r", "ben", None), ("append", "ben", 2)))
    history.ok(ana.id, (("r", "ana", ()), ("r", "ben", ()), ("append", "ana", 1)))
    history.ok(ben.id, (("r", "ana", ()), ("r", "ben", ()), ("append", "ben", 2)))
    look = history.invoke("head nurse", "txn", None, (("r", "ana", None), ("r", "ben", None)))
    history.ok(look.id, (("r", "ana", (1,)), ("r", "ben", (2,))))
    return history


def graph_of(history: History, title: str = "") -> Any:
    """Draw the dependency graph of a history, and highlight a cycle if there is one."""
    from dependency_graph import Graph

    from labkit.consistency import Transactions

    violation = check_isolation(history).violation
    return Graph(Transactions(list(history)).dependencies(), getattr(violation, "edges", ()), title)


def timed(run: Any) -> list[tuple[Operation, int]]:
    """Return each transaction that its client knows to be committed, with its commit timestamp."""
    told = [event.data for event in run.trace.of_kind("send") if isinstance(event.data, Decision)]
    times = {decision.transaction.partition("/")[2]: decision.time for decision in told}
    found = []
    for client in run.system.client_ids:
        made = [operation for operation in run.history if operation.client == client]
        found += [(op, times[f"{client}.{number}"]) for number, op in enumerate(made, 1) if op.outcome == "ok"]
    return found


def wrong_pairs(run: Any) -> int:
    """Count the pairs in which one transaction finished before another started but has the later timestamp."""
    done = timed(run)
    return sum(one.returned < two.invoked and late < early for one, early in done for two, late in done)
