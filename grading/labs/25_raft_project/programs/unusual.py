"""Raft with polled deadlines, group commit and batched ReadIndex.

The election timeout is a deadline on the local clock, which a periodic timer polls. A server ignores
candidates while it has a live leader, and answers none for one minimum timeout after a restart.

The leader has one timer and one outstanding request per follower, and sends entries before it saves them.
All servers save entries from a flush timer, after which a follower sends one cumulative acknowledgement.
A follower with a conflicting entry asks for everything after its commit index. Another timer applies
committed entries and answers clients, once for every copy of a request that arrived.

Gets bypass the log. A no-op is appended only when a get finds no entry of the current term. Compaction
keeps one threshold of entries behind the snapshot for slow followers.
"""

from collections.abc import Iterable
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

POLL_MS = 20
ELECTION_MIN_MS, ELECTION_MAX_MS = 325, 479  # polling adds up to POLL_MS
REPEAT_VOTE_MS = 90
HEARTBEAT_MS = 70  # batching adds up to BATCH_MS
BATCH_MS, FLUSH_MS, APPLY_MS = 4, 9, 3
MIN_BATCH = 8


@message
class Snapshot:
    term: int
    state: MachineState
    sessions: tuple[tuple[NodeId, tuple[int, Result]], ...]


class Progress:
    """The leader's record of one follower. `sent` and `confirmed` are request IDs."""

    def __init__(self, next_index: int) -> None:
        self.next, self.match = next_index, 0
        self.sent = self.confirmed = 0
        self.hurried = False

    def __repr__(self) -> str:
        return f"Progress({vars(self)})"


class Raft(Node):
    def on_start(self) -> None:
        self.term: int = self.storage.get("term", 0)
        self.vote: NodeId | None = self.storage.get("vote", None)
        self.base: int = self.storage.get("base", 0)
        self.base_term: int = self.storage.get("base_term", 0)
        self.log: list[LogEntry] = list(self.storage.get("log", ()))
        self.durable = self.last_index()
        self.machine = StateMachine(self)
        self.sessions: dict[NodeId, tuple[int, Result]] = {}
        self.commit = 0
        self.load(self.storage.get("snapshot", Snapshot(0, MachineState(0, ()), ())))
        self.role = "follower"
        self.leader: NodeId | None = None
        self.heard_at = self.asked_at = self.deadline = self.now_ms
        self.silent_until = self.now_ms + (ELECTION_MIN_MS if self.term else 0)
        self.votes: set[NodeId] = set()
        self.answered: set[NodeId] = set()
        self.progress: dict[NodeId, Progress] = {}
        self.request_id = 0
        self.ack: tuple[NodeId, int, int] | None = None
        self.owed: dict[Command, int] = {}
        self.reads: dict[Command, int] = {}
        self.armed: set[str] = set()
        self.restart_timeout()
        self.set_timer("poll", POLL_MS / 2, POLL_MS)

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, ClientRequest):
            self.on_command(message.command)
            return
        has_leader = self.leader not in (None, self.id) and self.now_ms < self.heard_at + ELECTION_MIN_MS
        if isinstance(message, RequestVote) and has_leader:
            return
        if message.term > self.term:
            self.enter_term(message.term, None)
        match message:
            case RequestVote():
                self.on_request_vote(source, message)
            case AppendEntries() | InstallSnapshot():
                self.on_leader_request(source, message)
            case RequestVoteReply() if self.role == "candidate" and message.term == self.term:
                self.count_vote(source, message.vote_granted)
            case AppendEntriesReply() | InstallSnapshotReply():
                if self.role == "leader" and message.term == self.term:
                    self.on_follower_reply(source, message)

    def on_timer(self, name: str) -> None:
        self.armed.discard(name)
        if name == "poll":
            self.set_timer("poll", POLL_MS)
            if self.role != "leader" and self.now_ms >= self.deadline:
                self.campaign()
            elif self.role == "candidate" and self.now_ms >= self.asked_at + REPEAT_VOTE_MS:
                self.ask_for_votes()
        elif name == "flush":
            self.flush()
        elif name == "apply":
            self.apply_committed()
            self.serve_reads()
        elif self.role == "leader":
            self.replicate(name.removeprefix("send "))

    def arm(self, name: str, delay_ms: float) -> None:
        if name not in self.armed:
            self.armed.add(name)
            self.set_timer(name, delay_ms)

    # -- the log and stable storage

    def last_index(self) -> int:
        return self.base + len(self.log)

    def term_at(self, index: int) -> int:
        return self.base_term if index == self.base else self.log[index - self.base - 1].term

    def save(self) -> None:
        self.storage.save(
            term=self.term,
            vote=self.vote,
            base=self.base,
            base_term=self.base_term,
            log=tuple(self.log),
            snapshot=self.snapshot,
        )
        self.durable = self.last_index()

    def load(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot
        self.machine.restore(snapshot.state)
        self.sessions = dict(snapshot.sessions)
        self.commit = snapshot.state.index

    def flush(self) -> None:
        if self.durable < self.last_index():
            self.save()
        if self.ack is not None:
            leader, index, request_id = self.ack
            self.send(leader, AppendEntriesReply(self.term, True, index, request_id=request_id))
            self.ack = None
        if self.role == "leader":
            self.advance_commit()

    # -- elections

    def restart_timeout(self) -> None:
        self.deadline = self.now_ms + self.random.uniform(ELECTION_MIN_MS, ELECTION_MAX_MS)

    def enter_term(self, term: int, vote: NodeId | None) -> None:
        if self.role == "leader":
            self.restart_timeout()
        self.term, self.vote, self.role = term, vote, "follower"
        self.leader = self.ack = None
        self.owed.clear()
        self.reads.clear()
        self.save()

    def campaign(self) -> None:
        self.enter_term(self.term + 1, self.id)
        self.role = "candidate"
        self.votes.clear()
        self.answered.clear()
        self.restart_timeout()
        self.ask_for_votes()
        self.count_vote(self.id, True)

    def ask_for_votes(self) -> None:
        self.asked_at, last = self.now_ms, self.last_index()
        for peer in self.peers:
            if peer not in self.answered:
                self.send(peer, RequestVote(self.term, self.id, last, self.term_at(last)))

    def on_request_vote(self, source: NodeId, request: RequestVote) -> None:
        if self.now_ms < self.silent_until:
            return
        last = self.last_index()
        up_to_date = (request.last_log_term, request.last_log_index) >= (self.term_at(last), last)
        granted = request.term == self.term and self.vote in (None, source) and up_to_date
        if granted:
            self.vote = source
            self.save()
            self.restart_timeout()
        self.send(source, RequestVoteReply(self.term, granted))

    def count_vote(self, voter: NodeId, granted: bool) -> None:
        self.answered.add(voter)
        if granted:
            self.votes.add(voter)
        if 2 * len(self.votes) > len(self.peers) + 1:
            self.role, self.leader = "leader", self.id
            self.progress = {peer: Progress(self.last_index() + 1) for peer in self.peers}
            for peer in self.peers:
                self.replicate(peer)

    # -- the follower

    def on_leader_request(self, source: NodeId, request: AppendEntries | InstallSnapshot) -> None:
        if request.term < self.term:
            self.send(source, AppendEntriesReply(self.term, False))
            return
        self.role, self.leader, self.heard_at = "follower", source, self.now_ms
        self.restart_timeout()
        if isinstance(request, AppendEntries):
            self.append_entries(source, request)
        else:
            self.install_snapshot(source, request)

    def append_entries(self, source: NodeId, request: AppendEntries) -> None:
        previous, last = request.prev_log_index, self.last_index()
        if previous > last or (previous >= self.base and self.term_at(previous) != request.prev_log_term):
            hint = 1 + (last if previous > last else self.commit)
            refusal = AppendEntriesReply(self.term, False, 0, previous, hint, request_id=request.request_id)
            self.send(source, refusal)
            return
        for index, entry in enumerate(request.entries, previous + 1):
            if self.base < index <= self.last_index() and self.term_at(index) != entry.term:
                del self.log[index - self.base - 1 :]
                self.durable = min(self.durable, index - 1)
            if index > self.last_index():
                self.log.append(entry)
        matched = previous + len(request.entries)
        _, pending_index, pending_id = self.ack or (source, 0, 0)
        self.ack = source, max(pending_index, matched), max(pending_id, request.request_id)
        self.arm("flush", FLUSH_MS)
        self.commit = max(self.commit, min(request.leader_commit, matched))
        if self.commit > self.machine.last_applied:
            self.arm("apply", APPLY_MS)

    def install_snapshot(self, source: NodeId, request: InstallSnapshot) -> None:
        index, term = request.last_included_index, request.last_included_term
        if index > self.commit:
            agrees = index <= self.last_index() and self.term_at(index) == term
            self.log = self.log[index - self.base :] if agrees else []
            self.base, self.base_term = index, term
            self.load(request.data)
        self.save()
        self.send(source, InstallSnapshotReply(self.term, index, request_id=request.request_id))

    # -- the leader

    def replicate(self, peer: NodeId) -> None:
        progress = self.progress[peer]
        self.request_id += 1
        progress.sent, progress.hurried = self.request_id, False
        self.set_timer(f"send {peer}", HEARTBEAT_MS)
        previous = progress.next - 1
        if previous < self.base:
            index, term = self.snapshot.state.index, self.snapshot.term
            self.send(
                peer, InstallSnapshot(self.term, self.id, index, term, self.snapshot, 0, True, progress.sent)
            )
            return
        start, count = previous - self.base, max(MIN_BATCH, (self.last_index() - previous) // 2)
        entries, term = tuple(self.log[start : start + count]), self.term_at(previous)
        self.send(
            peer, AppendEntries(self.term, self.id, previous, term, entries, self.commit, progress.sent)
        )

    def hurry(self, peer: NodeId) -> None:
        """Bring the next request forward if there is work for `peer` and it has answered the last one."""
        progress = self.progress[peer]
        has_work = progress.next <= self.last_index() or max(self.reads.values(), default=0) > progress.sent
        if has_work and progress.confirmed >= progress.sent and not progress.hurried:
            progress.hurried = True
            self.set_timer(f"send {peer}", BATCH_MS)

    def on_follower_reply(self, source: NodeId, reply: AppendEntriesReply | InstallSnapshotReply) -> None:
        progress = self.progress[source]
        progress.confirmed = max(progress.confirmed, reply.request_id)
        if isinstance(reply, InstallSnapshotReply) or reply.success:
            progress.match = max(progress.match, reply.match_index)
            progress.next = max(progress.next, progress.match + 1)
        elif progress.match < reply.rejected_index == progress.next - 1:
            progress.next = max(progress.match + 1, reply.conflict_index)
        self.advance_commit()
        self.hurry(source)

    def reached_by_majority(self, own: int, others: Iterable[int]) -> int:
        values = sorted([own, *others], reverse=True)
        return values[len(values) // 2]

    def advance_commit(self) -> None:
        index = self.reached_by_majority(self.durable, (each.match for each in self.progress.values()))
        if index > self.commit and self.term_at(index) == self.term:
            self.commit = index
        if self.reads or self.commit > self.machine.last_applied:
            self.arm("apply", APPLY_MS)

    # -- clients and the state machine

    def on_command(self, command: Command) -> None:
        if self.role != "leader":
            self.send(command.client, NotLeader(command.sequence, self.leader))
            return
        sequence, result = self.sessions.get(command.client, (-1, None))
        if command.sequence <= sequence:
            if command.sequence == sequence:
                self.send(command.client, ClientReply(sequence, result))
            return
        self.owed[command] = self.owed.get(command, 0) + 1
        if self.owed[command] > 1:
            return
        is_get = command.f == "get"
        if is_get:
            self.reads[command] = self.request_id + 1
        if not is_get or self.term_at(self.last_index()) != self.term:
            self.log.append(LogEntry(self.term, None if is_get else command))
            self.arm("flush", FLUSH_MS)
        for peer in self.peers:
            self.hurry(peer)
        self.advance_commit()

    def answer(self, command: Command, result: Result) -> None:
        for _ in range(self.owed.pop(command, 0)):
            self.send(command.client, ClientReply(command.sequence, result))

    def apply_committed(self) -> None:
        for index in range(self.machine.last_applied + 1, self.commit + 1):
            command = self.log[index - self.base - 1].command
            if command is None:
                self.machine.apply(index, None)
            elif command.sequence > self.sessions.get(command.client, (-1, None))[0]:
                result = self.machine.apply(index, command)
                self.sessions[command.client] = command.sequence, result
                self.answer(command, result)
            else:
                self.machine.skip(index, command)
                self.owed.pop(command, None)
            self.compact(index)

    def compact(self, applied: int) -> None:
        threshold = self.machine.snapshot_threshold
        if threshold is None:
            return
        if applied - self.snapshot.state.index >= threshold or applied - self.base >= 2 * threshold:
            sessions = tuple(sorted(self.sessions.items()))
            self.snapshot = Snapshot(self.term_at(applied), self.machine.snapshot(), sessions)
            base = max(self.base, applied - threshold)
            self.base, self.base_term, self.log = base, self.term_at(base), self.log[base - self.base :]
            self.save()

    def serve_reads(self) -> None:
        if not self.reads or self.term_at(self.commit) != self.term:
            return
        echoed = (each.confirmed for each in self.progress.values())
        confirmed = self.reached_by_majority(self.request_id + 1, echoed)
        for command in [command for command, needed in self.reads.items() if needed <= confirmed]:
            del self.reads[command]
            self.answer(command, self.machine.read(command.key))
