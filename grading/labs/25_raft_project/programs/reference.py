"""Raft with a key-value service and snapshots: the reference solution of lab 25.

Section numbers refer to the extended Raft paper. A new leader appends a no-op, gets go through the log,
and the leader sends a follower new entries once that follower has acknowledged the previous ones.
"""

from enum import Enum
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

ELECTION_MS = (150, 300)
HEARTBEAT_MS = 50
BATCH_MAX = 16


class Role(Enum):
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


@message
class Snapshot:
    """The state after the entry at `index`. `sessions` has (client, (sequence, result)) pairs."""

    index: int
    term: int
    state: MachineState
    sessions: tuple


class Raft(Node):
    """One server. `log` holds the entries after `snapshot.index`."""

    def on_start(self) -> None:
        self.current_term: int = self.storage.get("current_term", 0)
        self.voted_for: NodeId | None = self.storage.get("voted_for")
        self.log: tuple[LogEntry, ...] = self.storage.get("log", ())
        self.snapshot: Snapshot = self.storage.get("snapshot", Snapshot(0, 0, MachineState(0, ()), ()))

        self.role = Role.FOLLOWER
        self.leader_id: NodeId | None = None
        self.votes: set[NodeId] = set()
        self.next_index: dict[NodeId, int] = {}
        self.match_index: dict[NodeId, int] = {}
        self.waiting: dict[NodeId, int] = {}  # the sequence number that each client expects a reply to

        self.machine = StateMachine(self)
        self.sessions: dict[NodeId, tuple[int, Result]] = {}
        self.commit_index = 0
        self.load_snapshot()
        self.reset_election_timer()

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, ClientRequest):
            self.on_client_request(message.command)
            return
        if message.term > self.current_term:
            self.adopt_term(message.term)
        match message:
            case RequestVote():
                self.on_request_vote(source, message)
            case AppendEntries():
                self.on_append_entries(source, message)
            case InstallSnapshot():
                self.on_install_snapshot(source, message)
            case _ if message.term < self.current_term:
                pass  # a reply from an earlier term
            case RequestVoteReply():
                self.on_vote(source, message)
            case AppendEntriesReply(success=False):
                self.on_rejection(source, message)
            case AppendEntriesReply() | InstallSnapshotReply():
                self.on_acknowledgement(source, message.match_index)

    def on_timer(self, name: str) -> None:
        if name == "election":
            self.start_election()
        elif self.role is Role.LEADER:
            self.send_heartbeats()

    # -- the log ---------------------------------------------------------------------------------

    @property
    def majority(self) -> int:
        return (len(self.peers) + 1) // 2 + 1

    @property
    def last_index(self) -> int:
        return self.snapshot.index + len(self.log)

    def term_at(self, index: int) -> int | None:
        """Return the term of the entry at `index`, or None if it is discarded or beyond the log."""
        if index == self.snapshot.index:
            return self.snapshot.term
        return self.entry_at(index).term if self.snapshot.index < index <= self.last_index else None

    def entry_at(self, index: int) -> LogEntry:
        return self.log[index - self.snapshot.index - 1]

    def entries_after(self, index: int) -> tuple[LogEntry, ...]:
        return self.log[index - self.snapshot.index :]

    def replace_after(self, index: int, entries: tuple[LogEntry, ...]) -> None:
        self.log = self.log[: index - self.snapshot.index] + entries
        self.storage.save(log=self.log)

    # -- elections (sections 5.2 and 5.4.1) --------------------------------------------------------

    def reset_election_timer(self) -> None:
        self.set_timer("election", *ELECTION_MS)

    def adopt_term(self, term: int) -> None:
        if self.role is Role.LEADER:
            self.reset_election_timer()  # a leader has none running
        self.current_term, self.voted_for = term, None
        self.storage.save(current_term=term, voted_for=None)
        self.role, self.leader_id, self.waiting = Role.FOLLOWER, None, {}

    def start_election(self) -> None:
        self.current_term, self.voted_for = self.current_term + 1, self.id
        self.storage.save(current_term=self.current_term, voted_for=self.id)
        self.role, self.leader_id, self.votes = Role.CANDIDATE, None, {self.id}
        self.reset_election_timer()
        self.broadcast(RequestVote(self.current_term, self.id, self.last_index, self.last_term()))
        self.count_votes()

    def last_term(self) -> int:
        return self.log[-1].term if self.log else self.snapshot.term

    def on_request_vote(self, source: NodeId, request: RequestVote) -> None:
        up_to_date = (request.last_log_term, request.last_log_index) >= (self.last_term(), self.last_index)
        granted = request.term == self.current_term and self.voted_for in (None, source) and up_to_date
        if granted:
            self.voted_for = source
            self.storage.save(voted_for=source)
            self.reset_election_timer()
        self.send(source, RequestVoteReply(self.current_term, granted))

    def on_vote(self, source: NodeId, reply: RequestVoteReply) -> None:
        if self.role is Role.CANDIDATE and reply.vote_granted:
            self.votes.add(source)
            self.count_votes()

    def count_votes(self) -> None:
        if len(self.votes) < self.majority:
            return
        self.role, self.leader_id = Role.LEADER, self.id
        self.cancel_timer("election")
        self.next_index = dict.fromkeys(self.peers, self.last_index + 1)
        self.match_index = dict.fromkeys(self.peers, 0)
        self.replace_after(self.last_index, (LogEntry(self.current_term),))  # the no-op of section 8
        self.send_heartbeats()
        self.advance_commit_index()

    # -- replication: the leader (sections 5.3 and 5.4.2) ------------------------------------------

    def send_heartbeats(self) -> None:
        for peer in self.peers:
            self.replicate(peer)
        self.set_timer("heartbeat", HEARTBEAT_MS)

    def replicate(self, peer: NodeId) -> None:
        term, snapshot, prev = self.current_term, self.snapshot, self.next_index[peer] - 1
        prev_term = self.term_at(prev)
        if prev_term is None:
            self.send(peer, InstallSnapshot(term, self.id, snapshot.index, snapshot.term, snapshot))
        else:
            entries = self.entries_after(prev)[:BATCH_MAX]
            self.send(peer, AppendEntries(term, self.id, prev, prev_term, entries, self.commit_index))

    def on_rejection(self, peer: NodeId, reply: AppendEntriesReply) -> None:
        if self.role is Role.LEADER and reply.rejected_index == self.next_index[peer] - 1:
            self.next_index[peer] = max(reply.conflict_index, self.match_index[peer] + 1)
            self.replicate(peer)

    def on_acknowledgement(self, peer: NodeId, match_index: int) -> None:
        if self.role is not Role.LEADER or match_index <= self.match_index[peer]:
            return
        self.match_index[peer], self.next_index[peer] = match_index, match_index + 1
        self.advance_commit_index()
        if match_index < self.last_index:
            self.replicate(peer)

    def advance_commit_index(self) -> None:
        index = sorted([self.last_index, *self.match_index.values()])[-self.majority]
        if self.term_at(index) == self.current_term:
            self.commit(index)

    # -- replication: the follower -----------------------------------------------------------------

    def follow(self, leader_id: NodeId) -> None:
        self.role, self.leader_id = Role.FOLLOWER, leader_id
        self.reset_election_timer()

    def on_append_entries(self, source: NodeId, request: AppendEntries) -> None:
        if request.term < self.current_term:
            self.send(source, AppendEntriesReply(self.current_term, False, rejected_index=-1))
            return
        self.follow(source)
        prev = request.prev_log_index
        if prev >= self.snapshot.index and self.term_at(prev) != request.prev_log_term:
            hint = self.conflict_index(prev)
            self.send(
                source, AppendEntriesReply(request.term, False, rejected_index=prev, conflict_index=hint)
            )
            return
        for index, entry in enumerate(request.entries, prev + 1):
            if index > self.snapshot.index and self.term_at(index) != entry.term:
                self.replace_after(index - 1, request.entries[index - prev - 1 :])
                break
        matched = prev + len(request.entries)
        self.send(source, AppendEntriesReply(self.current_term, True, matched))
        self.commit(min(request.leader_commit, matched))

    def conflict_index(self, prev: int) -> int:
        """Return the index after this log, or else the first index of the conflicting term."""
        if prev > self.last_index:
            return self.last_index + 1
        index = prev
        while index - 1 > self.snapshot.index and self.term_at(index - 1) == self.term_at(prev):
            index -= 1
        return index

    # -- the service (section 8) -------------------------------------------------------------------

    def on_client_request(self, command: Command) -> None:
        if self.role is not Role.LEADER:
            self.send(command.client, NotLeader(command.sequence, self.leader_id))
            return
        if command.sequence <= self.waiting.get(command.client, 0):
            return  # already appended in this term, or abandoned
        self.waiting[command.client] = command.sequence
        self.replace_after(self.last_index, (LogEntry(self.current_term, command),))
        for peer in self.peers:
            if self.next_index[peer] == self.last_index:  # the others have entries in flight
                self.replicate(peer)
        self.advance_commit_index()

    def commit(self, index: int) -> None:
        self.commit_index = max(self.commit_index, index)
        while self.machine.last_applied < self.commit_index:
            self.apply(self.machine.last_applied + 1)
        threshold = self.machine.snapshot_threshold
        if threshold is not None and self.commit_index - self.snapshot.index >= threshold:
            self.take_snapshot()

    def apply(self, index: int) -> None:
        command = self.entry_at(index).command
        if command is None:
            self.machine.apply(index, None)
            return
        sequence, result = self.sessions.get(command.client, (0, None))
        if command.sequence > sequence:
            sequence, result = command.sequence, self.machine.apply(index, command)
            self.sessions[command.client] = sequence, result
        else:
            self.machine.skip(index, command)
        if self.waiting.get(command.client) == sequence:
            del self.waiting[command.client]
            self.send(command.client, ClientReply(sequence, result))

    # -- snapshots (section 7) ---------------------------------------------------------------------

    def take_snapshot(self) -> None:
        index, sessions = self.commit_index, tuple(sorted(self.sessions.items()))
        snapshot = Snapshot(index, self.entry_at(index).term, self.machine.snapshot(), sessions)
        self.save_snapshot(snapshot, self.entries_after(index))

    def save_snapshot(self, snapshot: Snapshot, log: tuple[LogEntry, ...]) -> None:
        self.snapshot, self.log = snapshot, log
        self.storage.save(snapshot=snapshot, log=log)  # atomically: the log's indexes depend on the snapshot

    def load_snapshot(self) -> None:
        self.machine.restore(self.snapshot.state)
        self.sessions = dict(self.snapshot.sessions)
        self.commit_index = self.snapshot.index

    def on_install_snapshot(self, source: NodeId, request: InstallSnapshot) -> None:
        if request.term < self.current_term:
            self.send(source, InstallSnapshotReply(self.current_term))
            return
        self.follow(source)
        index = request.last_included_index
        if index > self.commit_index:
            matches = self.term_at(index) == request.last_included_term
            self.save_snapshot(request.data, self.entries_after(index) if matches else ())
            self.load_snapshot()
        self.send(source, InstallSnapshotReply(self.current_term, index))
