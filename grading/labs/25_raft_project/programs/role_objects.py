"""Raft with the state pattern: the node holds the durable state, and a role object holds the behaviour.

Elections start with Pre-Vote; there is no CheckQuorum. Both kinds of candidate retransmit their request
to the servers that have not answered. A new leader appends a no-op entry. It keeps one request in flight
per follower, sends all missing entries at once, backtracks by `conflict_index` alone, and announces a new
commit index without waiting for a heartbeat.

The leader checks every write against its session table and its unapplied entries, which together cover
its whole log. By Log Matching, no log then holds a duplicate or an outdated write, so no entry is skipped.
Gets go through the log. Entries are applied on commit, so `last_applied` is also the commit index.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from given import (
    AppendEntries,
    AppendEntriesReply,
    ClientReply,
    ClientRequest,
    Command,
    InstallSnapshot,
    InstallSnapshotReply,
    LogEntry,
    MachineState,
    NotLeader,
    RequestVote,
    RequestVoteReply,
    Result,
    StateMachine,
)

from labkit import Node, NodeId, message

ELECTION_MS = (170, 320)
LEADER_ALIVE_MS = 150
HEARTBEAT_MS = 70
RESEND_MS = 40


@message
class PreVote:
    term: int
    nonce: int
    last_log_index: int
    last_log_term: int


@message
class PreVoteReply:
    term: int
    nonce: int
    granted: bool


@message
class Snapshot:
    state: MachineState
    term: int
    sessions: tuple[tuple[NodeId, tuple[int, Result]], ...]


@dataclass
class Progress:
    next_index: int
    match_index: int = 0
    announced: int = 0
    in_flight: int | None = None


class Role:
    def __init__(self, node: Raft) -> None:
        self.node = node
        self.leader: NodeId | None = None

    def enter(self) -> None:
        """Start acting in this role."""

    def receive(self, source: NodeId, message: Any) -> None:
        """Handle a message of the current term."""

    def tick(self) -> None:
        """Handle the role's own timer."""

    def applied(self, command: Command, result: Result) -> None:
        """Learn the result of a committed command."""

    def submit(self, command: Command) -> None:
        self.node.send(command.client, NotLeader(command.sequence, self.leader))


class Follower(Role):
    def tick(self) -> None:
        self.leader = None

    def receive(self, source: NodeId, message: Any) -> None:
        if isinstance(message, AppendEntries | InstallSnapshot):
            self.leader = source
            self.node.set_timer("role", LEADER_ALIVE_MS)
            self.node.reset_election_timer()
            reply = self.append(message) if isinstance(message, AppendEntries) else self.install(message)
            self.node.send(source, reply)

    def append(self, request: AppendEntries) -> AppendEntriesReply:
        node, previous = self.node, request.prev_log_index
        if previous > node.last_index:
            return AppendEntriesReply(node.term, False, conflict_index=node.last_index + 1)
        if previous > node.base and node.term_at(previous) != request.prev_log_term:
            first = previous
            while first > node.commit_index + 1 and node.term_at(first - 1) == node.term_at(previous):
                first -= 1
            return AppendEntriesReply(node.term, False, conflict_index=first)
        for index, entry in enumerate(request.entries, previous + 1):
            if index > node.base and not node.holds(index, entry.term):
                node.save_log(node.log[: index - node.base - 1] + request.entries[index - previous - 1 :])
                break
        matched = previous + len(request.entries)
        node.commit(min(request.leader_commit, matched))
        return AppendEntriesReply(node.term, True, matched, request_id=request.request_id)

    def install(self, request: InstallSnapshot) -> InstallSnapshotReply:
        node, index = self.node, request.last_included_index
        if index > node.commit_index:
            suffix = node.entries_after(index) if node.holds(index, request.last_included_term) else ()
            node.save_snapshot(request.data, suffix)
            node.load_snapshot()
        return InstallSnapshotReply(node.term, index, request_id=request.request_id)


class Campaigner(Role):
    def canvass(self, request: PreVote | RequestVote) -> None:
        self.request = request
        self.answers: dict[NodeId, bool] = {}
        self.tick()
        self.count(self.node.id, True)

    def tick(self) -> None:
        for peer in self.node.peers:
            if peer not in self.answers:
                self.node.send(peer, self.request)
        self.node.set_timer("role", RESEND_MS)

    def count(self, voter: NodeId, granted: bool) -> None:
        self.answers[voter] = granted or self.answers.get(voter, False)
        if sum(self.answers.values()) >= self.node.majority:
            self.node.become(Candidate if isinstance(self, PreCandidate) else Leader)


class PreCandidate(Campaigner):
    def enter(self) -> None:
        node = self.node
        node.reset_election_timer()
        self.nonce = node.random.getrandbits(30)
        self.canvass(PreVote(node.term, self.nonce, node.last_index, node.last_term))

    def receive(self, source: NodeId, message: Any) -> None:
        if isinstance(message, PreVoteReply) and message.nonce == self.nonce:
            self.count(source, message.granted)


class Candidate(Campaigner):
    def enter(self) -> None:
        node = self.node
        node.save_vote(node.term + 1, node.id)
        node.reset_election_timer()
        self.canvass(RequestVote(node.term, node.id, node.last_index, node.last_term))

    def receive(self, source: NodeId, message: Any) -> None:
        if isinstance(message, RequestVoteReply):
            self.count(source, message.vote_granted)


class Leader(Role):
    def enter(self) -> None:
        node = self.node
        node.cancel_timer("election")
        self.leader = node.id
        self.requests = 0
        self.waiting: set[tuple[NodeId, int]] = set()
        self.progress = {peer: Progress(node.last_index + 1) for peer in node.peers}
        node.save_log((*node.log, LogEntry(node.term)))
        self.tick()
        self.advance()

    def tick(self) -> None:
        for peer in self.progress:
            self.replicate(peer)
        self.node.set_timer("role", HEARTBEAT_MS)

    def submit(self, command: Command) -> None:
        node = self.node
        pending = [entry.command for entry in node.entries_after(node.commit_index) if entry.command]
        if command.f != "get":
            sequence, result = node.sessions.get(command.client, (0, None))
            if command.sequence == sequence:
                node.send(command.client, ClientReply(sequence, result))
                return
            writes = [c.sequence for c in pending if c.client == command.client and c.f != "get"]
            if command.sequence < max([sequence, *writes]):
                return
        self.waiting.add((command.client, command.sequence))
        if command not in pending:
            node.save_log((*node.log, LogEntry(node.term, command)))
            self.advance()

    def applied(self, command: Command, result: Result) -> None:
        if (command.client, command.sequence) in self.waiting:
            self.waiting.remove((command.client, command.sequence))
            self.node.send(command.client, ClientReply(command.sequence, result))

    def receive(self, source: NodeId, message: Any) -> None:
        progress = self.progress[source]
        if isinstance(message, AppendEntriesReply) and not message.success:
            hint = max(message.conflict_index, progress.match_index + 1)
            if message.conflict_index and hint < progress.next_index:
                progress.next_index = hint
                self.replicate(source)
        elif isinstance(message, AppendEntriesReply | InstallSnapshotReply):
            progress.match_index = max(progress.match_index, message.match_index)
            progress.next_index = max(progress.next_index, progress.match_index + 1)
            if message.request_id == progress.in_flight:
                progress.in_flight = None
            self.advance()

    def advance(self) -> None:
        """Commit what a majority holds, and send any news to the followers with no request in flight."""
        node = self.node
        held = sorted([node.last_index, *(p.match_index for p in self.progress.values())])[-node.majority]
        if held > node.commit_index and node.term_at(held) == node.term:
            node.commit(held)
        for peer, progress in self.progress.items():
            is_behind = progress.next_index <= node.last_index or progress.announced < node.commit_index
            if is_behind and progress.in_flight is None:
                self.replicate(peer)

    def replicate(self, peer: NodeId) -> None:
        node, progress = self.node, self.progress[peer]
        self.requests += 1
        progress.in_flight = self.requests
        previous = progress.next_index - 1
        if previous < node.base:
            progress.announced = node.base
            body = node.base, node.snapshot.term, node.snapshot
            node.send(peer, InstallSnapshot(node.term, node.id, *body, request_id=self.requests))
        else:
            progress.announced = node.commit_index
            suffix = previous, node.term_at(previous), node.entries_after(previous)
            node.send(peer, AppendEntries(node.term, node.id, *suffix, node.commit_index, self.requests))


class Raft(Node):
    def on_start(self) -> None:
        self.term: int = self.storage.get("term", 0)
        self.voted_for: NodeId | None = self.storage.get("voted_for")
        self.snapshot: Snapshot = self.storage.get("snapshot", Snapshot(MachineState(0, ()), 0, ()))
        self.log: tuple[LogEntry, ...] = self.storage.get("log", ())
        self.majority = (len(self.peers) + 1) // 2 + 1
        self.machine = StateMachine(self)
        self.load_snapshot()
        self.role: Role = Follower(self)
        self.reset_election_timer()

    def on_timer(self, name: str) -> None:
        if name == "election":
            self.become(PreCandidate)
        else:
            self.role.tick()

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, ClientRequest):
            self.role.submit(message.command)
            return
        if message.term > self.term:
            self.save_vote(message.term, None)
            if isinstance(self.role, Leader):
                self.reset_election_timer()
            self.become(Follower)
        is_current = message.term == self.term
        if isinstance(message, PreVote):
            granted = is_current and self.role.leader is None and self.is_up_to_date(message)
            self.send(source, PreVoteReply(self.term, message.nonce, granted))
        elif isinstance(message, RequestVote):
            granted = is_current and self.voted_for in (None, source) and self.is_up_to_date(message)
            if granted:
                self.save_vote(self.term, source)
                self.reset_election_timer()
                self.stop_campaigning()
            self.send(source, RequestVoteReply(self.term, granted))
        elif is_current:
            if isinstance(message, AppendEntries | InstallSnapshot):
                self.stop_campaigning()
            self.role.receive(source, message)
        elif isinstance(message, AppendEntries):
            self.send(source, AppendEntriesReply(self.term, False))
        elif isinstance(message, InstallSnapshot):
            self.send(source, InstallSnapshotReply(self.term))

    def become(self, role: type[Role]) -> None:
        self.cancel_timer("role")
        self.role = role(self)
        self.role.enter()

    def stop_campaigning(self) -> None:
        if isinstance(self.role, Campaigner):
            self.become(Follower)

    def reset_election_timer(self) -> None:
        self.set_timer("election", *ELECTION_MS)

    @property
    def base(self) -> int:
        return self.snapshot.state.index

    @property
    def commit_index(self) -> int:
        return self.machine.last_applied

    @property
    def last_index(self) -> int:
        return self.base + len(self.log)

    @property
    def last_term(self) -> int:
        return self.term_at(self.last_index)

    def term_at(self, index: int) -> int:
        return self.snapshot.term if index == self.base else self.log[index - self.base - 1].term

    def holds(self, index: int, term: int) -> bool:
        return index <= self.last_index and self.term_at(index) == term

    def entries_after(self, index: int) -> tuple[LogEntry, ...]:
        return self.log[index - self.base :]

    def is_up_to_date(self, request: PreVote | RequestVote) -> bool:
        return (request.last_log_term, request.last_log_index) >= (self.last_term, self.last_index)

    def save_vote(self, term: int, voted_for: NodeId | None) -> None:
        self.term, self.voted_for = term, voted_for
        self.storage.save(term=term, voted_for=voted_for)

    def save_log(self, log: tuple[LogEntry, ...]) -> None:
        self.log = log
        self.storage.save(log=log)

    def save_snapshot(self, snapshot: Snapshot, log: tuple[LogEntry, ...]) -> None:
        self.snapshot, self.log = snapshot, log
        self.storage.save(snapshot=snapshot, log=log)

    def load_snapshot(self) -> None:
        self.machine.restore(self.snapshot.state)
        self.sessions = dict(self.snapshot.sessions)

    def commit(self, up_to: int) -> None:
        for index in range(self.commit_index + 1, up_to + 1):
            command = self.log[index - self.base - 1].command
            result = self.machine.apply(index, command)
            if command is not None:
                if command.f != "get":
                    self.sessions[command.client] = command.sequence, result
                self.role.applied(command, result)
        threshold, applied = self.machine.snapshot_threshold, self.commit_index
        if threshold is not None and applied - self.base >= threshold:
            snapshot = Snapshot(self.machine.snapshot(), self.term_at(applied), tuple(self.sessions.items()))
            self.save_snapshot(snapshot, self.entries_after(applied))
