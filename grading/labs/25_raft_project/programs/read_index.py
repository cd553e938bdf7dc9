"""Raft with Pre-Vote, CheckQuorum, leader stickiness and ReadIndex.

Election timeouts are 350 to 500 ms, and heartbeats are 75 ms apart. A server increments its term only
after a majority has granted a pre-vote. A server with a live leader refuses pre-votes and ignores
RequestVote. A leader steps down when it has not heard from a majority for 500 ms.

A new leader appends a no-op. It sends each follower one batch of entries at a time, and retransmits the
batch with each heartbeat. Gets bypass the log: a get waits until its read index is applied and a majority
has echoed a `request_id` that was issued after the get arrived. The commit index is persistent, so a
restarted server rebuilds its state machine at once. Snapshots include the client sessions.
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
    Result,
    StateMachine,
)

from labkit import Node, NodeId, message

ELECTION_MIN_MS = 350
ELECTION_MAX_MS = 500
HEARTBEAT_MS = 75
MAX_ENTRIES = 64


@message
class PreVote:
    poll: int
    last_log_index: int
    last_log_term: int


@message
class PreVoteReply:
    term: int
    poll: int
    granted: bool


@message
class Snapshot:
    index: int
    term: int
    machine: MachineState
    sessions: tuple[tuple[NodeId, tuple[int, Result]], ...]


@message
class PendingRead:
    command: Command
    index: int
    request_id: int


class Raft(Node):
    def on_start(self) -> None:
        self.term: int = self.storage.get("term", 0)
        self.voted_for: NodeId | None = self.storage.get("voted_for")
        self.log: tuple[LogEntry, ...] = self.storage.get("log", ())
        self.snapshot: Snapshot = self.storage.get("snapshot", Snapshot(0, 0, MachineState(0, ()), ()))
        self.commit_index: int = self.storage.get("commit_index", 0)
        self.majority = (len(self.peers) + 1) // 2 + 1
        self.role = "follower"
        self.leader_id: NodeId | None = None
        self.poll = 0
        self.pre_votes: set[NodeId] = set()
        self.votes: set[NodeId] = set()
        self.waiting: dict[NodeId, int] = {}
        self.reads: dict[NodeId, PendingRead] = {}
        self.machine = StateMachine(self)
        self.load_snapshot()
        self.apply_committed()
        self.reset_election_timer()

    def on_message(self, source: NodeId, message: Any) -> None:  # noqa: C901 - one case per message
        if isinstance(message, RequestVote) and self.leader_id is not None:
            return
        if not isinstance(message, ClientRequest | PreVote) and message.term > self.term:
            self.term, self.voted_for = message.term, None
            self.storage.save(term=self.term, voted_for=None)
            self.step_down()
        match message:
            case ClientRequest():
                self.on_command(message.command)
            case PreVote():
                granted = self.leader_id is None and self.is_up_to_date(message)
                self.send(source, PreVoteReply(self.term, message.poll, granted))
            case PreVoteReply():
                if self.pre_votes and message.poll == self.poll and message.granted:
                    self.count_pre_vote(source)
            case RequestVote():
                self.on_request_vote(source, message)
            case RequestVoteReply():
                if self.role == "candidate" and message.term == self.term and message.vote_granted:
                    self.count_vote(source)
            case AppendEntries() | InstallSnapshot() if message.term < self.term:
                # No request_id: the sender may lead the current term by the time this arrives.
                self.send(source, AppendEntriesReply(self.term, False))
            case AppendEntries():
                self.follow(source)
                self.send(source, self.append_entries(message))
            case InstallSnapshot():
                self.follow(source)
                self.install_snapshot(message.data)
                index = message.last_included_index
                self.send(source, InstallSnapshotReply(self.term, index, request_id=message.request_id))
            case AppendEntriesReply() | InstallSnapshotReply():
                if self.role == "leader" and message.term == self.term and message.request_id:
                    self.on_follower_reply(source, message)

    def on_timer(self, name: str) -> None:
        if name == "election":
            self.step_down()
            self.reset_election_timer()
            self.poll += 1
            self.broadcast(PreVote(self.poll, self.last_index(), self.term_at(self.last_index())))
            self.count_pre_vote(self.id)
        elif name == "leader silent":
            self.leader_id = None
        elif name == "heartbeat":
            self.send_heartbeats()
        elif len(self.responsive) + 1 < self.majority:
            self.step_down()
        else:
            self.start_quorum_check()

    # -- elections

    def reset_election_timer(self) -> None:
        self.pre_votes = set()
        self.set_timer("election", ELECTION_MIN_MS, ELECTION_MAX_MS)

    def step_down(self) -> None:
        if self.role == "leader":
            self.cancel_timer("heartbeat")
            self.cancel_timer("check quorum")
            self.waiting, self.reads = {}, {}
            self.reset_election_timer()
        self.role, self.leader_id = "follower", None
        self.cancel_timer("leader silent")

    def follow(self, leader: NodeId) -> None:
        self.role, self.leader_id = "follower", leader
        self.set_timer("leader silent", ELECTION_MIN_MS)
        self.reset_election_timer()

    def is_up_to_date(self, request: PreVote | RequestVote) -> bool:
        last = self.last_index()
        return (request.last_log_term, request.last_log_index) >= (self.term_at(last), last)

    def count_pre_vote(self, voter: NodeId) -> None:
        self.pre_votes.add(voter)
        if len(self.pre_votes) >= self.majority:
            self.role, self.term, self.voted_for = "candidate", self.term + 1, self.id
            self.storage.save(term=self.term, voted_for=self.id)
            self.votes = set()
            self.reset_election_timer()
            last = self.last_index()
            self.broadcast(RequestVote(self.term, self.id, last, self.term_at(last)))
            self.count_vote(self.id)

    def on_request_vote(self, source: NodeId, request: RequestVote) -> None:
        grant = request.term == self.term and self.voted_for in (None, source) and self.is_up_to_date(request)
        if grant:
            self.voted_for = source
            self.storage.save(voted_for=source)
            self.reset_election_timer()
        self.send(source, RequestVoteReply(self.term, grant))

    def count_vote(self, voter: NodeId) -> None:
        self.votes.add(voter)
        if len(self.votes) < self.majority:
            return
        self.role, self.leader_id = "leader", self.id
        self.cancel_timer("election")
        self.no_op_index = self.last_index() + 1
        self.next_index = dict.fromkeys(self.peers, self.no_op_index)
        self.match_index = dict.fromkeys(self.peers, 0)
        self.request_id = 1
        self.echoed = dict.fromkeys(self.peers, 0)
        self.in_flight: set[NodeId] = set()
        self.save_log((*self.log, LogEntry(self.term)))
        self.send_heartbeats()
        self.start_quorum_check()
        self.advance()

    def start_quorum_check(self) -> None:
        self.responsive: set[NodeId] = set()
        self.set_timer("check quorum", ELECTION_MAX_MS)

    # -- the leader

    def on_command(self, command: Command) -> None:
        if self.role != "leader":
            self.send(command.client, NotLeader(command.sequence, self.leader_id))
            return
        sequence, result = self.sessions.get(command.client, (0, None))
        if command.f == "get":
            self.start_read(command)
        elif command.sequence == sequence:
            self.send(command.client, ClientReply(sequence, result))
        elif command.sequence > sequence:
            self.waiting[command.client] = max(command.sequence, self.waiting.get(command.client, 0))
            if all(entry.command != command for entry in self.entries_after(self.commit_index)):
                self.save_log((*self.log, LogEntry(self.term, command)))
                for peer in self.peers:
                    if peer not in self.in_flight:
                        self.replicate(peer)
        self.advance()

    def start_read(self, command: Command) -> None:
        pending = self.reads.get(command.client)
        if pending is not None and pending.command.sequence >= command.sequence:
            return
        self.request_id += 1
        read_index = max(self.commit_index, self.no_op_index)
        self.reads[command.client] = PendingRead(command, read_index, self.request_id)
        for peer in self.peers:
            if self.next_index[peer] > self.snapshot.index:
                self.send_entries(peer, ())

    def send_heartbeats(self) -> None:
        for peer in self.peers:
            self.replicate(peer)
        self.set_timer("heartbeat", HEARTBEAT_MS)

    def replicate(self, peer: NodeId) -> None:
        if self.next_index[peer] <= self.last_index():
            self.in_flight.add(peer)
        if self.next_index[peer] > self.snapshot.index:
            self.send_entries(peer, self.entries_after(self.next_index[peer] - 1)[:MAX_ENTRIES])
        else:
            index, term, id = self.snapshot.index, self.snapshot.term, self.request_id
            self.send(peer, InstallSnapshot(self.term, self.id, index, term, self.snapshot, request_id=id))

    def send_entries(self, peer: NodeId, entries: tuple[LogEntry, ...]) -> None:
        prev, commit = self.next_index[peer] - 1, self.commit_index
        request = AppendEntries(
            self.term, self.id, prev, self.term_at(prev), entries, commit, self.request_id
        )
        self.send(peer, request)

    def on_follower_reply(self, peer: NodeId, reply: AppendEntriesReply | InstallSnapshotReply) -> None:
        self.responsive.add(peer)
        self.echoed[peer] = max(self.echoed[peer], reply.request_id)
        if isinstance(reply, AppendEntriesReply) and not reply.success:
            if self.match_index[peer] < reply.rejected_index == self.next_index[peer] - 1:
                self.next_index[peer] = max(reply.conflict_index, self.match_index[peer] + 1)
                self.replicate(peer)
        elif reply.match_index > self.match_index[peer]:
            self.match_index[peer] = reply.match_index
            if reply.match_index >= self.next_index[peer]:
                self.next_index[peer] = reply.match_index + 1
                self.in_flight.discard(peer)
                if reply.match_index < self.last_index():
                    self.replicate(peer)
        self.advance()

    def quorum_value(self, own: int, others: dict[NodeId, int]) -> int:
        return sorted([own, *others.values()], reverse=True)[self.majority - 1]

    def advance(self) -> None:
        """Commit what a majority holds, and answer the reads that a majority has confirmed."""
        replicated = self.quorum_value(self.last_index(), self.match_index)
        if replicated >= self.no_op_index:
            self.commit(replicated)
        confirmed = self.quorum_value(self.request_id, self.echoed)
        for client, read in list(self.reads.items()):
            if read.request_id <= confirmed and read.index <= self.machine.last_applied:
                del self.reads[client]
                self.send(client, ClientReply(read.command.sequence, self.machine.read(read.command.key)))

    # -- the follower

    def append_entries(self, request: AppendEntries) -> AppendEntriesReply:
        prev, id = request.prev_log_index, request.request_id
        if prev > self.last_index():
            return AppendEntriesReply(self.term, False, 0, prev, self.last_index() + 1, request_id=id)
        if prev > self.snapshot.index and self.term_at(prev) != request.prev_log_term:
            first = prev
            while first - 1 > self.commit_index and self.term_at(first - 1) == self.term_at(prev):
                first -= 1
            return AppendEntriesReply(self.term, False, 0, prev, first, request_id=id)
        for index, entry in enumerate(request.entries, prev + 1):
            if index > self.snapshot.index and (
                index > self.last_index() or self.term_at(index) != entry.term
            ):
                kept = self.log[: index - self.snapshot.index - 1]
                self.save_log(kept + request.entries[index - prev - 1 :])
                break
        matched = prev + len(request.entries)
        self.commit(min(request.leader_commit, matched))
        return AppendEntriesReply(self.term, True, matched, request_id=id)

    def install_snapshot(self, snapshot: Snapshot) -> None:
        if snapshot.index <= self.commit_index:
            return
        matches = snapshot.index <= self.last_index() and self.term_at(snapshot.index) == snapshot.term
        self.log = self.entries_after(snapshot.index) if matches else ()
        self.snapshot, self.commit_index = snapshot, snapshot.index
        self.storage.save(snapshot=snapshot, log=self.log, commit_index=self.commit_index)
        self.load_snapshot()

    # -- the log and the state machine

    def last_index(self) -> int:
        return self.snapshot.index + len(self.log)

    def term_at(self, index: int) -> int:
        offset = index - self.snapshot.index
        return self.log[offset - 1].term if offset else self.snapshot.term

    def entries_after(self, index: int) -> tuple[LogEntry, ...]:
        return self.log[index - self.snapshot.index :]

    def save_log(self, log: tuple[LogEntry, ...]) -> None:
        self.log = log
        self.storage.save(log=log)

    def load_snapshot(self) -> None:
        self.machine.restore(self.snapshot.machine)
        self.sessions = dict(self.snapshot.sessions)

    def commit(self, index: int) -> None:
        if index > self.commit_index:
            self.commit_index = index
            self.storage.save(commit_index=index)
            self.apply_committed()

    def apply_committed(self) -> None:
        for index in range(self.machine.last_applied + 1, self.commit_index + 1):
            command = self.log[index - self.snapshot.index - 1].command
            if command is None:
                self.machine.apply(index, None)
            elif command.sequence <= self.sessions.get(command.client, (0, None))[0]:
                self.machine.skip(index, command)
            else:
                result = self.machine.apply(index, command)
                self.sessions[command.client] = (command.sequence, result)
                if self.waiting.get(command.client) == command.sequence:
                    del self.waiting[command.client]
                    self.send(command.client, ClientReply(command.sequence, result))
        applied, threshold = self.machine.last_applied, self.machine.snapshot_threshold
        if threshold is not None and applied - self.snapshot.index >= threshold:
            sessions = tuple(sorted(self.sessions.items()))
            snapshot = Snapshot(applied, self.term_at(applied), self.machine.snapshot(), sessions)
            self.log, self.snapshot = self.entries_after(applied), snapshot
            self.storage.save(snapshot=snapshot, log=self.log)
