"""Raft with optimistic pipelining and without no-op entries.

The leader advances a follower's next index when it sends a batch of at most 8 entries. After a rejection it
backtracks by conflict term, and has one probe outstanding until the logs match. A new leader appends nothing
of its own, so entries of earlier terms commit with the next client command. Gets go through the log.

Each entry has its own storage key, which is set to None when the entry is discarded. A snapshot is taken
after every `threshold` applied entries, and the log keeps up to twice that many applied entries, so it may
start before the snapshot's index.
"""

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

ELECTION_MS = (350, 500)
HEARTBEAT_MS = 70
BATCH = 8
WINDOW = 32


@message
class Snapshot:
    """The state after the entry at `state.index`, with the latest write of each client."""

    term: int
    state: MachineState
    sessions: tuple[tuple[NodeId, int, Result], ...]


@dataclass
class Progress:
    """The leader's record of a follower. `probe` is the `prev_log_index` being tried, if any."""

    next: int
    match: int
    probe: int | None


def entry_key(index: int) -> str:
    return f"entry_{index}"


class Raft(Node):
    def on_start(self) -> None:
        self.term: int = self.storage.get("term", 0)
        self.voted_for: NodeId | None = self.storage.get("voted_for")
        self.base: int = self.storage.get("base", 0)
        self.base_term: int = self.storage.get("base_term", 0)
        self.log: list[LogEntry] = []
        while (entry := self.storage.get(entry_key(self.last_index + 1))) is not None:
            self.log.append(entry)
        self.role = "follower"
        self.leader: NodeId | None = None
        self.votes: set[NodeId] = set()
        self.progress: dict[NodeId, Progress] = {}
        self.waiting: dict[NodeId, int] = {}
        self.machine = StateMachine(self)
        self.snapshot: Snapshot = self.storage.get("snapshot", Snapshot(0, MachineState(0, ()), ()))
        self.restore(self.snapshot)
        self.reset_election_timer()

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, ClientRequest):
            self.on_request(message.command)
            return
        if message.term > self.term:
            self.step_down(message.term)
        match message:
            case RequestVote():
                self.on_request_vote(source, message)
            case AppendEntries() if message.term < self.term:
                self.send(source, AppendEntriesReply(self.term, False))
            case InstallSnapshot() if message.term < self.term:
                self.send(source, InstallSnapshotReply(self.term))
            case AppendEntries():
                self.follow(source)
                self.on_append_entries(source, message)
            case InstallSnapshot():
                self.follow(source)
                self.on_install_snapshot(source, message.data)
            case _ if message.term < self.term:
                pass
            case RequestVoteReply(vote_granted=True) if self.role == "candidate":
                self.count_vote(source)
            case AppendEntriesReply(success=False) if self.role == "leader":
                self.on_rejection(source, message)
            case AppendEntriesReply() | InstallSnapshotReply() if self.role == "leader":
                self.on_acknowledgement(source, message.match_index)

    def on_timer(self, name: str) -> None:
        if name == "election":
            self.campaign()
        elif name == "heartbeat":
            self.heartbeat()

    # -- the log --

    @property
    def last_index(self) -> int:
        return self.base + len(self.log)

    @property
    def majority(self) -> int:
        return (len(self.peers) + 1) // 2 + 1

    def term_at(self, index: int) -> int:
        return self.base_term if index == self.base else self.log[index - self.base - 1].term

    def write(self, first: int, entries: tuple[LogEntry, ...]) -> None:
        """Replace the log from index `first` on, in one atomic save."""
        fields: dict[str, Any] = {entry_key(i): None for i in range(first, self.last_index + 1)}
        fields.update({entry_key(i): entry for i, entry in enumerate(entries, first)})
        self.log[first - self.base - 1 :] = entries
        self.storage.save(**fields)

    def discard(self, through: int, base: int, base_term: int) -> None:
        """Drop the entries up to `through`, and save the snapshot and the log's new start atomically."""
        cleared = {entry_key(i): None for i in range(self.base + 1, through + 1)}
        del self.log[: through - self.base]
        self.base, self.base_term = base, base_term
        self.storage.save(snapshot=self.snapshot, base=base, base_term=base_term, **cleared)

    # -- elections --

    def reset_election_timer(self) -> None:
        self.set_timer("election", *ELECTION_MS)

    def step_down(self, term: int) -> None:
        if self.role == "leader":
            self.cancel_timer("heartbeat")
            self.reset_election_timer()
        self.term, self.voted_for, self.role, self.leader = term, None, "follower", None
        self.progress, self.waiting = {}, {}
        self.storage.save(term=term, voted_for=None)

    def follow(self, leader: NodeId) -> None:
        self.role, self.leader = "follower", leader
        self.reset_election_timer()

    def campaign(self) -> None:
        self.term, self.voted_for, self.role, self.leader = self.term + 1, self.id, "candidate", None
        self.storage.save(term=self.term, voted_for=self.id)
        self.votes = set()
        self.reset_election_timer()
        self.broadcast(RequestVote(self.term, self.id, self.last_index, self.term_at(self.last_index)))
        self.count_vote(self.id)

    def on_request_vote(self, source: NodeId, request: RequestVote) -> None:
        granted = (
            request.term == self.term
            and self.voted_for in (None, source)
            and (request.last_log_term, request.last_log_index)
            >= (self.term_at(self.last_index), self.last_index)
        )
        if granted:
            self.voted_for = source
            self.storage.save(voted_for=source)
            self.reset_election_timer()
        self.send(source, RequestVoteReply(self.term, granted))

    def count_vote(self, voter: NodeId) -> None:
        self.votes.add(voter)
        if len(self.votes) >= self.majority:
            self.role, self.leader = "leader", self.id
            self.progress = {peer: Progress(self.last_index + 1, 0, self.last_index) for peer in self.peers}
            self.cancel_timer("election")
            self.heartbeat()

    # -- the leader --

    def on_request(self, command: Command) -> None:
        if self.role != "leader":
            self.send(command.client, NotLeader(command.sequence, self.leader))
            return
        sequence, result = self.sessions.get(command.client, (0, None))
        if command.sequence == sequence:
            self.send(command.client, ClientReply(sequence, result))
        elif command.sequence > max(sequence, self.waiting.get(command.client, 0)):
            self.waiting[command.client] = command.sequence
            self.write(self.last_index + 1, (LogEntry(self.term, command),))
            for peer, progress in self.progress.items():
                if progress.probe is None and progress.next == self.last_index <= progress.match + WINDOW:
                    self.replicate(peer)
            self.advance_commit()

    def heartbeat(self) -> None:
        for peer, progress in self.progress.items():
            if progress.probe is not None or progress.next <= self.base:
                progress.probe = max(progress.probe or 0, self.base)
                progress.next = progress.probe + 1
                self.replicate(peer)
            else:
                self.send_entries(peer, 0)
        self.set_timer("heartbeat", HEARTBEAT_MS)

    def replicate(self, peer: NodeId) -> None:
        progress = self.progress[peer]
        if progress.next > self.base:
            self.send_entries(peer, BATCH)
            return
        index = self.snapshot.state.index
        self.send(peer, InstallSnapshot(self.term, self.id, index, self.snapshot.term, self.snapshot))
        progress.next, progress.probe = index + 1, index

    def send_entries(self, peer: NodeId, limit: int) -> None:
        prev = self.progress[peer].next - 1
        entries = tuple(self.log[prev - self.base : prev - self.base + limit])
        commit = self.machine.last_applied
        self.send(peer, AppendEntries(self.term, self.id, prev, self.term_at(prev), entries, commit))
        self.progress[peer].next += len(entries)

    def on_acknowledgement(self, peer: NodeId, index: int) -> None:
        progress = self.progress[peer]
        progress.match = max(progress.match, index)
        progress.next = max(progress.next, index + 1)
        if progress.probe is not None and index >= progress.probe:
            progress.probe = None
        self.advance_commit()
        # A backlog is sent one batch per round trip, so that its batches cannot overtake each other.
        if progress.match + 1 == progress.next <= self.last_index:
            self.replicate(peer)

    def on_rejection(self, peer: NodeId, reply: AppendEntriesReply) -> None:
        progress = self.progress[peer]
        if reply.rejected_index <= progress.match or progress.probe not in (None, reply.rejected_index):
            return
        earlier = range(reply.rejected_index - 1, self.base - 1, -1)
        hint = next((i + 1 for i in earlier if self.term_at(i) == reply.conflict_term), reply.conflict_index)
        progress.next = max(progress.match + 1, hint)
        progress.probe = progress.next - 1
        self.replicate(peer)

    def advance_commit(self) -> None:
        matches = sorted([self.last_index, *(p.match for p in self.progress.values())], reverse=True)
        index = matches[self.majority - 1]
        if index > self.machine.last_applied and self.term_at(index) == self.term:
            self.commit(index)

    # -- the follower --

    def on_append_entries(self, source: NodeId, request: AppendEntries) -> None:
        prev = request.prev_log_index
        if prev > self.last_index:
            self.send(source, AppendEntriesReply(self.term, False, 0, prev, self.last_index + 1))
            return
        if prev > self.base and (conflict := self.term_at(prev)) != request.prev_log_term:
            first = next(i for i in range(self.base + 1, prev + 1) if self.term_at(i) == conflict)
            self.send(source, AppendEntriesReply(self.term, False, 0, prev, first, conflict))
            return
        for index, entry in enumerate(request.entries, prev + 1):
            if index > self.base and (index > self.last_index or self.term_at(index) != entry.term):
                self.write(index, request.entries[index - prev - 1 :])
                break
        matched = prev + len(request.entries)
        self.send(source, AppendEntriesReply(self.term, True, matched))
        self.commit(min(request.leader_commit, matched))

    def on_install_snapshot(self, source: NodeId, snapshot: Snapshot) -> None:
        index = snapshot.state.index
        if index > self.machine.last_applied:
            if index <= self.last_index and self.term_at(index) == snapshot.term:
                self.commit(index)
            else:
                self.restore(snapshot)
                self.discard(self.last_index, index, snapshot.term)
        self.send(source, InstallSnapshotReply(self.term, index))

    # -- the state machine --

    def commit(self, through: int) -> None:
        """Apply the entries up to `through`. The commit index is always `machine.last_applied`."""
        for index in range(self.machine.last_applied + 1, through + 1):
            command = self.log[index - self.base - 1].command
            assert command is not None
            sequence, result = self.sessions.get(command.client, (0, None))
            if command.f == "get":
                result = self.machine.apply(index, command)
            elif command.sequence > sequence:
                result = self.machine.apply(index, command)
                self.sessions[command.client] = (command.sequence, result)
            else:
                self.machine.skip(index, command)
                if command.sequence < sequence:
                    continue
            if self.waiting.get(command.client) == command.sequence:
                del self.waiting[command.client]
                self.send(command.client, ClientReply(command.sequence, result))
        self.compact()

    def compact(self) -> None:
        threshold, applied = self.machine.snapshot_threshold, self.machine.last_applied
        if threshold is None:
            return
        due = applied - self.snapshot.state.index >= threshold
        if due:
            sessions = tuple((client, *session) for client, session in sorted(self.sessions.items()))
            self.snapshot = Snapshot(self.term_at(applied), self.machine.snapshot(), sessions)
        base = max(self.base, applied - 2 * threshold)
        if due or base > self.base:
            self.discard(base, base, self.term_at(base))

    def restore(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot
        self.machine.restore(snapshot.state)
        self.sessions: dict[NodeId, tuple[int, Result]] = {c: (n, r) for c, n, r in snapshot.sessions}
