"""Raft as in figures 2 and 13 of the paper, with stop-and-wait replication.

The leader has at most one request in flight per follower and accepts only the reply with its id. The
heartbeat timer retransmits that request. After each consecutive rejection, the leader moves back twice as
far. It appends no no-op entry, sends its own entries before saving them (section 10.2.1 of Ongaro's thesis),
and puts gets in the log. A snapshot is a sequence of records, which is sent in chunks.

Each persistent field is saved separately: the term before the vote, and the snapshot before the shortened
log. A crash between the first two leaves an old vote in a new term, which only restricts the server. A crash
between the last two is repaired at the restart.
"""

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
    StateMachine,
)

from labkit import Node, NodeId, message

ELECTION_MS = (150, 300)
HEARTBEAT_MS = 70
MAX_ENTRIES = 8
CHUNK_RECORDS = 3


@message
class Session:
    """A client's latest put or append, and its result."""

    client: str
    sequence: int
    result: str | int | None


@message
class Snapshot:
    """The state after the entry at `index`. A record is a (key, value) pair or a Session."""

    index: int
    term: int
    records: tuple[Any, ...]


class Progress:
    """The leader's state for one follower."""

    def __init__(self, next_index: int) -> None:
        self.next_index = next_index
        self.match_index = 0
        self.step = 1
        self.request_id = 0
        self.in_flight = False
        self.snapshot: Snapshot | None = None
        self.offset = 0


class Raft(Node):
    def on_start(self) -> None:
        self.term: int = self.storage.get("term", 0)
        self.voted_for: NodeId | None = self.storage.get("voted_for")
        self.snapshot: Snapshot = self.storage.get("snapshot", Snapshot(0, 0, ()))
        self.base: int
        self.log: tuple[LogEntry, ...]
        self.base, self.log = self.storage.get("log", (0, ()))
        self.role = "follower"
        self.leader: NodeId | None = None
        self.votes: set[NodeId] = set()
        self.progress: dict[NodeId, Progress] = {}
        self.transfer = (0, 0)
        self.received: tuple[Any, ...] = ()
        self.machine = StateMachine(self)
        self.trim_log()
        self.load_snapshot()
        self.reset_election_timer()

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, ClientRequest):
            self.on_client_request(source, message.command)
            return
        if message.term > self.term:
            self.enter_term(message.term, None)
        match message:
            case RequestVote():
                self.on_request_vote(source, message)
            case AppendEntries():
                self.send(source, self.on_append_entries(message))
            case InstallSnapshot():
                self.send(source, self.on_install_snapshot(message))
            case RequestVoteReply(term, True) if term == self.term and self.role == "candidate":
                self.count_vote(source)
            case AppendEntriesReply() | InstallSnapshotReply() if message.term == self.term:
                self.on_reply(source, message)

    def on_timer(self, name: str) -> None:
        if name == "election":
            self.enter_term(self.term + 1, self.id)
            self.role, self.votes = "candidate", set()
            self.reset_election_timer()
            self.broadcast(RequestVote(self.term, self.id, self.last_index(), self.last_term()))
            self.count_vote(self.id)
        elif self.role == "leader":
            self.transmit(name)

    # -- the log

    def last_index(self) -> int:
        return self.base + len(self.log)

    def last_term(self) -> int:
        return self.term_at(self.last_index())

    def term_at(self, index: int) -> int:
        return self.snapshot.term if index == self.base else self.log[index - self.base - 1].term

    def save_log(self) -> None:
        self.storage.save(log=(self.base, self.log))

    # -- elections

    def reset_election_timer(self) -> None:
        self.set_timer("election", *ELECTION_MS)

    def is_majority(self, count: int) -> bool:
        return 2 * count > len(self.peers) + 1

    def enter_term(self, term: int, vote: NodeId | None) -> None:
        if self.role == "leader":
            self.reset_election_timer()
        self.term, self.voted_for = term, vote
        self.role, self.leader, self.progress = "follower", None, {}
        self.storage.save(term=term)
        self.storage.save(voted_for=vote)

    def on_request_vote(self, source: NodeId, request: RequestVote) -> None:
        up_to_date = (request.last_log_term, request.last_log_index) >= (self.last_term(), self.last_index())
        granted = request.term == self.term and self.voted_for in (None, source) and up_to_date
        if granted:
            self.voted_for = source
            self.storage.save(voted_for=source)
            self.reset_election_timer()
        self.send(source, RequestVoteReply(self.term, granted))

    def count_vote(self, voter: NodeId) -> None:
        self.votes.add(voter)
        if self.is_majority(len(self.votes)):
            self.role, self.leader = "leader", self.id
            self.cancel_timer("election")
            self.progress = {peer: Progress(self.last_index() + 1) for peer in self.peers}
            for peer in self.peers:
                self.transmit(peer)

    # -- the leader

    def on_client_request(self, source: NodeId, command: Command) -> None:
        if self.role != "leader":
            self.send(source, NotLeader(command.sequence, self.leader))
            return
        entry = LogEntry(self.term, command)
        if entry in self.log[self.machine.last_applied - self.base :]:
            return
        self.log += (entry,)
        for peer, progress in self.progress.items():
            if not progress.in_flight:
                self.transmit(peer)
        self.save_log()
        self.advance_commit()

    def transmit(self, peer: NodeId) -> None:
        """Send the next request. If one is in flight, this retransmits it under the same id."""
        progress = self.progress[peer]
        if not progress.in_flight:
            progress.in_flight = True
            progress.request_id += 1
        self.set_timer(peer, HEARTBEAT_MS)
        previous, id = progress.next_index - 1, progress.request_id
        if previous >= self.base:
            entries = self.log[previous - self.base :][:MAX_ENTRIES]
            term, commit = self.term_at(previous), self.machine.last_applied
            self.send(peer, AppendEntries(self.term, self.id, previous, term, entries, commit, id))
            return
        if progress.snapshot is None or progress.offset == 0:
            progress.snapshot, progress.offset = self.snapshot, 0
        image, start = progress.snapshot, progress.offset
        chunk = image.records[start : start + CHUNK_RECORDS]
        done = start + CHUNK_RECORDS >= len(image.records)
        self.send(peer, InstallSnapshot(self.term, self.id, image.index, image.term, chunk, start, done, id))

    def on_reply(self, peer: NodeId, reply: AppendEntriesReply | InstallSnapshotReply) -> None:
        progress = self.progress.get(peer)
        if progress is None or not progress.in_flight or reply.request_id != progress.request_id:
            return
        progress.in_flight = False
        if isinstance(reply, InstallSnapshotReply) and reply.match_index == 0:
            progress.offset = reply.offset
        elif isinstance(reply, AppendEntriesReply) and not reply.success:
            # Probe the start of the log before resorting to the snapshot.
            floor = self.base if progress.next_index > self.base + 1 else 0
            progress.next_index = max(
                progress.next_index - progress.step, floor + 1, progress.match_index + 1
            )
            progress.step *= 2
        else:
            progress.match_index = max(progress.match_index, reply.match_index)
            progress.next_index = progress.match_index + 1
            progress.step, progress.snapshot = 1, None
            self.advance_commit()
        if progress.next_index <= self.last_index():
            self.transmit(peer)

    def advance_commit(self) -> None:
        held = sorted([self.last_index(), *(progress.match_index for progress in self.progress.values())])
        index = held[(len(held) - 1) // 2]
        if index > self.machine.last_applied and self.term_at(index) == self.term:
            self.commit(index)

    # -- the follower

    def follow(self, leader: NodeId) -> None:
        self.role, self.leader = "follower", leader
        self.reset_election_timer()

    def on_append_entries(self, request: AppendEntries) -> AppendEntriesReply:
        rejection = AppendEntriesReply(self.term, False, request_id=request.request_id)
        if request.term < self.term:
            return rejection
        self.follow(request.leader_id)
        index = request.prev_log_index
        if index > self.last_index() or (index >= self.base and self.term_at(index) != request.prev_log_term):
            return rejection
        for position, entry in enumerate(request.entries):
            at = index + 1 + position
            if at > self.last_index() or (at > self.base and self.term_at(at) != entry.term):
                self.log = self.log[: at - self.base - 1] + request.entries[position:]
                self.save_log()
                break
        match_index = index + len(request.entries)
        self.commit(min(request.leader_commit, match_index))
        return AppendEntriesReply(self.term, True, match_index, request_id=request.request_id)

    def on_install_snapshot(self, request: InstallSnapshot) -> InstallSnapshotReply:
        index, id = request.last_included_index, request.request_id
        if request.term < self.term:
            return InstallSnapshotReply(self.term, request_id=id)
        self.follow(request.leader_id)
        if index > self.machine.last_applied:
            if self.transfer != (request.term, index):
                self.transfer, self.received = (request.term, index), ()
            expected = request.offset == len(self.received)
            if expected:
                self.received += request.data
            if not (expected and request.done):
                return InstallSnapshotReply(self.term, 0, len(self.received), id)
            self.save_snapshot(Snapshot(index, request.last_included_term, self.received))
            self.load_snapshot()
            self.received = ()
        return InstallSnapshotReply(self.term, index, request_id=id)

    # -- the state machine and snapshots

    def commit(self, commit_index: int) -> None:
        """Apply the entries up to `commit_index`, so the commit index always equals `last_applied`."""
        for index in range(self.machine.last_applied + 1, commit_index + 1):
            entry = self.log[index - self.base - 1]
            assert entry.command is not None
            reply = self.execute(index, entry.command)
            if reply is not None and self.role == "leader" and entry.term == self.term:
                self.send(entry.command.client, reply)
        threshold, applied = self.machine.snapshot_threshold, self.machine.last_applied
        if threshold is not None and applied - self.base >= threshold:
            records = (*self.machine.snapshot().data, *self.sessions.values())
            self.save_snapshot(Snapshot(applied, self.term_at(applied), records))

    def execute(self, index: int, command: Command) -> ClientReply | None:
        session = self.sessions.get(command.client)
        if command.f != "get" and session is not None and command.sequence <= session.sequence:
            self.machine.skip(index, command)
            return (
                ClientReply(command.sequence, session.result)
                if command.sequence == session.sequence
                else None
            )
        result = self.machine.apply(index, command)
        if command.f != "get":
            self.sessions[command.client] = Session(command.client, command.sequence, result)
        return ClientReply(command.sequence, result)

    def save_snapshot(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot
        self.storage.save(snapshot=snapshot)
        self.trim_log()

    def trim_log(self) -> None:
        """Keep only the entries that follow the snapshot (steps 6 and 7 of figure 13)."""
        index = self.snapshot.index
        if index > self.base:
            matches = index <= self.last_index() and self.term_at(index) == self.snapshot.term
            self.log = self.log[index - self.base :] if matches else ()
            self.base = index
            self.save_log()

    def load_snapshot(self) -> None:
        records = self.snapshot.records
        pairs = tuple(record for record in records if not isinstance(record, Session))
        self.machine.restore(MachineState(self.snapshot.index, pairs))
        self.sessions: dict[str, Session] = {r.client: r for r in records if isinstance(r, Session)}
