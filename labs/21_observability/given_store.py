"""A small instrumented service for lab 21: a replicated write counter that reports its own metrics.

It has terms, elections and majority acknowledgements, which is enough to produce realistic telemetry.
It has no log and does not deduplicate retries, so it is no substitute for Raft.
"""

from __future__ import annotations

from typing import Any

from labkit import Client, Node, NodeId, Operation, message

HEARTBEAT_MS, ELECTION_MS, RETRY_MS, DEADLINE_MS = 100, (300, 480), 200, 1000


@message
class RequestVote:
    term: int

    __label__ = "RequestVote\nterm {0.term}"


@message
class Vote:
    term: int
    index: int


@message
class Heartbeat:
    term: int


@message
class Replicate:
    term: int
    index: int

    __label__ = "Replicate {0.index}"


@message
class Ack:
    term: int
    index: int

    __label__ = "Ack {0.index}"


@message
class Write:
    number: int

    __label__ = "Write {0.number}"


@message
class Done:
    number: int

    __label__ = "Done {0.number}"


class Replica(Node):
    """Counts writes in `index`, and saves a row of metrics under the name "report" every second."""

    def on_start(self) -> None:
        self.term, self.index = self.storage.get("term", 0), self.storage.get("index", 0)
        self.is_leader, self.elections_total = False, 0
        self.voters: set[NodeId] = set()
        self.pending: dict[int, tuple[NodeId, int, set[NodeId]]] = {}
        self.started_ms = self.measured_ms = self.now_ms
        self.second, self.leader_ms = int(self.now_ms // 1000), 0.0
        self.set_timer("election", *ELECTION_MS)
        self.set_timer("report", 1000 - self.now_ms % 1000)

    def on_timer(self, name: str) -> None:
        if name == "report":
            self.report()
        elif name == "election":
            self.enter_term(self.term + 1)
            self.elections_total, self.voters = self.elections_total + 1, {self.id}
            self.broadcast(RequestVote(self.term))
        elif self.is_leader:
            self.broadcast(Heartbeat(self.term))
            self.set_timer("heartbeat", HEARTBEAT_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, Write):
            self.on_write(source, message)
            return
        if message.term > self.term:
            self.enter_term(message.term)
            if isinstance(message, RequestVote):  # only the first request of a term gets here
                self.send(source, Vote(self.term, self.index))
        if message.term < self.term:
            return
        match message:
            case Vote() if not self.is_leader:
                self.on_vote(source, message)
            case Heartbeat():
                self.set_timer("election", *ELECTION_MS)
            case Replicate():
                self.advance(message.index)
                self.send(source, Ack(self.term, message.index))
            case Ack() if message.index in self.pending:
                self.on_ack(source, message)

    def on_vote(self, source: NodeId, vote: Vote) -> None:
        self.advance(vote.index)
        self.voters.add(source)
        if self.is_majority(self.voters):
            self.measure()
            self.is_leader = True
            self.cancel_timer("election")
            self.on_timer("heartbeat")

    def on_write(self, client: NodeId, write: Write) -> None:
        if self.is_leader:
            self.advance(self.index + 1)
            self.pending[self.index] = client, write.number, {self.id}
            self.broadcast(Replicate(self.term, self.index))

    def on_ack(self, source: NodeId, ack: Ack) -> None:
        client, number, copies = self.pending[ack.index]
        copies.add(source)
        if self.is_majority(copies):
            del self.pending[ack.index]
            self.send(client, Done(number))

    def is_majority(self, nodes: set[NodeId]) -> bool:
        return 2 * len(nodes) > len(self.peers) + 1

    def advance(self, index: int) -> None:
        if index > self.index:
            self.index = index
            self.storage.save(index=index)

    def enter_term(self, term: int) -> None:
        self.measure()
        self.term, self.is_leader, self.voters, self.pending = term, False, set(), {}
        self.storage.save(term=term)
        self.set_timer("election", *ELECTION_MS)

    def measure(self) -> None:
        """Add the time since the last call to `leader_ms`, if this node was the leader."""
        now_ms = self.now_ms
        self.leader_ms += self.is_leader * (now_ms - self.measured_ms)
        self.measured_ms = now_ms

    def report(self) -> None:
        """Save the metrics of the second that has just ended."""
        self.measure()
        up = int(self.started_ms <= 1000 * self.second)
        leader_s = round(self.leader_ms / 1000, 3)
        row = (self.second, self.id, up, "v1", self.elections_total, leader_s)
        self.storage.save(report=row)
        self.second, self.leader_ms = self.second + 1, 0.0
        self.set_timer("report", max(0, 1000 * (self.second + 1) - self.now_ms))


class Prober(Client):
    """Sends each write to all replicas, retries it, and gives up after one second."""

    def on_start(self) -> None:
        self.operation: Operation | None = None
        self.number = 0

    def on_invoke(self, operation: Operation) -> None:
        self.operation, self.number = operation, self.number + 1
        self.set_timer("deadline", DEADLINE_MS)
        self.on_timer("retry")

    def on_timer(self, name: str) -> None:
        if name == "retry":
            self.broadcast(Write(self.number))
            self.set_timer("retry", RETRY_MS)
        elif self.operation is not None:
            self.give_up(self.operation)
            self.finish()

    def on_message(self, source: NodeId, message: Any) -> None:
        if self.operation is not None and message.number == self.number:
            self.complete(self.operation)
            self.finish()

    def finish(self) -> None:
        self.operation = None
        self.cancel_timer("retry")
        self.cancel_timer("deadline")
