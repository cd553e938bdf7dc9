"""Raft in the style of etcd's library: one tick with counters, and a progress state for each follower.

The leader probes a follower until their logs match, then pipelines a bounded window of messages, and pauses
while a snapshot is in flight. Heartbeats carry no entries and name the match index, so they are never
rejected. Their replies trigger all retransmissions. A new leader appends a no-op.

Handlers change only memory and queue their messages. Each ends with `_ready`, which saves, applies and sends,
in that order. The second group of constants selects the extensions, and variants.py tries each of them.
"""

from dataclasses import dataclass, field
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

TICK_MS = 25
HEARTBEAT_TICKS = 2
ELECTION_TICKS = (7, 14)  # the first tick can come at once, so 7 ticks guarantee 150 ms
SNAPSHOT_RETRY_TICKS = 4
MAX_ENTRIES = 64
MAX_INFLIGHT = 16

PRE_VOTE = False
CHECK_QUORUM = False  # also makes a server with a live leader ignore candidates
READ_INDEX = False
CHUNK_KEYS = 0  # the keys in each message of a snapshot; 0 sends it whole
KEEP_CATCH_UP_ENTRIES = False  # keep some entries that the snapshot covers, for slow followers
SAVE_COMMIT = True

NO_READ = -1  # the request_id of a heartbeat that confirms no read; other requests have 0


@message
class PreVote:
    """`term` is the term in which the sender would campaign."""

    term: int
    last_log_index: int
    last_log_term: int


@message
class PreVoteReply:
    """A grant repeats the request's term. A refusal has the sender's own term."""

    term: int
    granted: bool


@message
class Snapshot:
    index: int
    term: int
    data: tuple[tuple[str, str], ...]
    sessions: tuple[tuple[NodeId, tuple[int, Result]], ...]


class Role(Enum):
    FOLLOWER = "follower"
    PRE_CANDIDATE = "pre-candidate"
    CANDIDATE = "candidate"
    LEADER = "leader"


class Flow(Enum):
    PROBE = "probe"
    REPLICATE = "replicate"
    SNAPSHOT = "snapshot"


@dataclass
class Progress:
    """The leader's knowledge of a follower. `inflight` has the last index of each unacknowledged message."""

    next: int
    match: int = 0
    flow: Flow = Flow.PROBE
    probe_sent: bool = False
    inflight: list[int] = field(default_factory=list)
    pending_snapshot: int = 0
    snapshot_elapsed: int = 0
    recently_active: bool = False

    def enter(self, flow: Flow, next_index: int) -> None:
        self.flow, self.next = flow, next_index
        self.probe_sent, self.inflight, self.snapshot_elapsed = False, [], 0


@dataclass
class Read:
    """A get that waits until a majority has answered a heartbeat with its `request_id`."""

    command: Command
    request_id: int
    confirmed_by: set[NodeId]


@dataclass
class Log:
    """The entries that follow the compacted entry at index `base`."""

    base: int
    base_term: int
    entries: tuple[LogEntry, ...]

    @property
    def last(self) -> int:
        return self.base + len(self.entries)

    def term_at(self, index: int) -> int:
        return self.base_term if index == self.base else self.entries[index - self.base - 1].term

    def after(self, index: int) -> tuple[LogEntry, ...]:
        return self.entries[index - self.base :]

    def matches(self, index: int, term: int) -> bool:
        return self.base <= index <= self.last and self.term_at(index) == term

    def merge(self, previous: int, entries: tuple[LogEntry, ...]) -> None:
        for offset, entry in enumerate(entries):
            if not self.matches(previous + offset + 1, entry.term):
                self.entries = self.entries[: previous + offset - self.base] + entries[offset:]
                return

    def last_possible_match(self, index: int, term: int) -> int:
        """Step back from `index` over the entries that cannot be in a log which has `term` there."""
        index = min(index, self.last)
        while index > self.base and self.term_at(index) > term:
            index -= 1
        return index

    def compact(self, index: int) -> None:
        if index > self.base:
            self.base, self.base_term, self.entries = index, self.term_at(index), self.after(index)


class Raft(Node):
    def on_start(self) -> None:
        self._term: int = self.storage.get("term", 0)
        self._vote: NodeId | None = self.storage.get("vote")
        self._snapshot: Snapshot = self.storage.get("snapshot", Snapshot(0, 0, (), ()))
        self._log = Log(*self.storage.get("log", (0, 0, ())))
        self._commit: int = max(self.storage.get("commit", 0), self._snapshot.index)
        self._machine = StateMachine(self)
        self._sessions: dict[NodeId, tuple[int, Result]] = {}
        self._quorum = (len(self.peers) + 1) // 2 + 1
        self._outbox: list[tuple[NodeId, Any]] = []
        self._heartbeat_elapsed = self._last_read_id = 0
        self._enter(Role.FOLLOWER, None)
        self._reset_timeout()
        self.set_timer("tick", TICK_MS)
        self._ready()

    def on_timer(self, name: str) -> None:
        self.set_timer("tick", TICK_MS)
        self._election_elapsed += 1
        if self._role is Role.LEADER:
            self._tick_leader()
        elif self._election_elapsed >= self._timeout:
            self._campaign(Role.PRE_CANDIDATE if PRE_VOTE else Role.CANDIDATE)
        else:
            return
        self._ready()

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, ClientRequest):
            self._on_command(message.command)
        elif message.term < self._term:
            self._refuse_old_term(source, message)
        elif not (isinstance(message, PreVote | RequestVote) and self._in_lease()):
            is_proposed = isinstance(message, PreVote) or message == PreVoteReply(message.term, True)
            if message.term > self._term and not is_proposed:
                self._become_follower(message.term, None)
            self._step(source, message)
        self._ready()

    def _ready(self) -> None:
        self._save()
        self._apply_committed()
        self._compact()
        for destination, queued in self._outbox:
            self.send(destination, queued)
        self._outbox.clear()

    def _save(self) -> None:
        log = (self._log.base, self._log.base_term, self._log.entries)
        state = {"term": self._term, "vote": self._vote, "snapshot": self._snapshot, "log": log}
        if SAVE_COMMIT:
            state["commit"] = self._commit
        if changed := {name: value for name, value in state.items() if self.storage.get(name) != value}:
            self.storage.save(**changed)

    def _queue(self, destination: NodeId, message: Any) -> None:
        self._outbox.append((destination, message))

    def _refuse_old_term(self, source: NodeId, message: Any) -> None:
        """Tell the sender the term. With Pre-Vote or a lease, it may have no other way to learn it."""
        if isinstance(message, AppendEntries | InstallSnapshot):
            self._queue(source, AppendEntriesReply(self._term, False))
        elif isinstance(message, PreVote):
            self._queue(source, PreVoteReply(self._term, False))

    def _step(self, source: NodeId, message: Any) -> None:
        match message:
            case PreVote():
                self._on_pre_vote(source, message)
            case RequestVote():
                self._on_request_vote(source, message)
            case PreVoteReply(granted=True) if self._role is Role.PRE_CANDIDATE:
                if message.term == self._term + 1:
                    self._count_vote(source)
            case RequestVoteReply(vote_granted=True) if self._role is Role.CANDIDATE:
                self._count_vote(source)
            case AppendEntries():
                self._hear_leader(source)
                self._queue(source, self._append(message))
            case InstallSnapshot():
                self._hear_leader(source)
                self._on_chunk(source, message)
            case AppendEntriesReply() | InstallSnapshotReply() if self._role is Role.LEADER:
                self._on_reply(source, message)

    # -- roles and elections

    def _enter(self, role: Role, leader: NodeId | None) -> None:
        self._role, self._leader = role, leader
        self._votes: set[NodeId] = set()
        self._progress: dict[NodeId, Progress] = {}
        self._waiting: dict[NodeId, int] = {}
        self._reads: list[Read] = []
        self._chunks: dict[int, InstallSnapshot] = {}

    def _reset_timeout(self) -> None:
        self._election_elapsed = 0
        self._timeout = self.random.randint(*ELECTION_TICKS)

    def _become_follower(self, term: int, leader: NodeId | None) -> None:
        if term > self._term:
            self._term, self._vote = term, None
        if leader is not None or self._role is Role.LEADER:
            self._reset_timeout()
        self._enter(Role.FOLLOWER, leader)

    def _hear_leader(self, leader: NodeId) -> None:
        if self._role is not Role.FOLLOWER:
            self._become_follower(self._term, leader)
        self._leader, self._election_elapsed = leader, 0

    def _in_lease(self) -> bool:
        has_live_leader = self._leader is not None and self._election_elapsed < ELECTION_TICKS[0]
        return CHECK_QUORUM and (self._role is Role.LEADER or has_live_leader)

    def _campaign(self, role: Role) -> None:
        self._enter(role, None)
        self._reset_timeout()
        end = self._log.last, self._log.term_at(self._log.last)
        request: PreVote | RequestVote = PreVote(self._term + 1, *end)
        if role is Role.CANDIDATE:
            self._term, self._vote = self._term + 1, self.id
            request = RequestVote(self._term, self.id, *end)
        for peer in self.peers:
            self._queue(peer, request)
        self._count_vote(self.id)

    def _would_vote(self, candidate: NodeId, request: PreVote | RequestVote) -> bool:
        is_free = request.term > self._term or (self._vote is None and self._leader is None)
        own = self._log.term_at(self._log.last), self._log.last
        return (is_free or self._vote == candidate) and (request.last_log_term, request.last_log_index) >= own

    def _on_pre_vote(self, candidate: NodeId, request: PreVote) -> None:
        granted = self._would_vote(candidate, request)
        self._queue(candidate, PreVoteReply(request.term if granted else self._term, granted))

    def _on_request_vote(self, candidate: NodeId, request: RequestVote) -> None:
        granted = self._would_vote(candidate, request)
        if granted:
            self._vote = candidate
            self._become_follower(self._term, self._leader)
            self._reset_timeout()
        self._queue(candidate, RequestVoteReply(self._term, granted))

    def _count_vote(self, voter: NodeId) -> None:
        self._votes.add(voter)
        if len(self._votes) < self._quorum:
            return
        if self._role is Role.PRE_CANDIDATE:
            self._campaign(Role.CANDIDATE)
            return
        self._enter(Role.LEADER, self.id)
        self._election_elapsed = self._heartbeat_elapsed = 0
        self._progress = {peer: Progress(self._log.last + 1) for peer in self.peers}
        self._propose(None)

    # -- the leader

    def _tick_leader(self) -> None:
        if CHECK_QUORUM and self._election_elapsed >= ELECTION_TICKS[1]:
            if 1 + sum(progress.recently_active for progress in self._progress.values()) < self._quorum:
                self._become_follower(self._term, None)
                return
            self._election_elapsed = 0
            for progress in self._progress.values():
                progress.recently_active = False
        for progress in self._progress.values():
            if progress.flow is Flow.SNAPSHOT:
                progress.snapshot_elapsed += 1
                if progress.snapshot_elapsed >= SNAPSHOT_RETRY_TICKS:
                    progress.enter(Flow.PROBE, progress.next)
                    progress.probe_sent = True  # wait until the follower answers a heartbeat
        self._heartbeat_elapsed += 1
        if self._heartbeat_elapsed >= HEARTBEAT_TICKS:
            self._heartbeat_elapsed = 0
            self._send_heartbeats()

    def _send_heartbeats(self) -> None:
        id = self._reads[-1].request_id if self._reads else NO_READ
        for peer, progress in self._progress.items():
            is_known = progress.match >= self._log.base
            index, term = (progress.match, self._log.term_at(progress.match)) if is_known else (0, 0)
            self._queue(peer, AppendEntries(self._term, self.id, index, term, (), self._commit, id))

    def _propose(self, command: Command | None) -> None:
        self._log.entries += (LogEntry(self._term, command),)
        self._advance_commit()
        for peer in self.peers:
            self._replicate(peer)

    def _replicate(self, peer: NodeId, even_if_empty: bool = False) -> None:
        log, progress = self._log, self._progress[peer]
        is_full = len(progress.inflight) >= MAX_INFLIGHT
        if progress.flow is Flow.SNAPSHOT or progress.probe_sent or (is_full and not even_if_empty):
            return
        previous = progress.next - 1
        if previous < log.base:
            self._send_snapshot(peer)
            return
        entries = () if is_full else log.after(previous)[:MAX_ENTRIES]
        if not (entries or even_if_empty):
            return
        term = log.term_at(previous)
        self._queue(peer, AppendEntries(self._term, self.id, previous, term, entries, self._commit))
        if progress.flow is Flow.PROBE:
            progress.probe_sent = True
        elif entries:
            progress.next += len(entries)
            progress.inflight.append(progress.next - 1)

    def _send_snapshot(self, peer: NodeId) -> None:
        snapshot, progress = self._snapshot, self._progress[peer]
        progress.enter(Flow.SNAPSHOT, progress.next)
        progress.pending_snapshot = snapshot.index
        size = CHUNK_KEYS or len(snapshot.data)
        for number, start in enumerate(range(0, len(snapshot.data), size)):
            done = start + size >= len(snapshot.data)
            part = snapshot.data[start : start + size], snapshot.sessions if done else ()
            chunk = InstallSnapshot(self._term, self.id, snapshot.index, snapshot.term, part, number, done)
            self._queue(peer, chunk)

    def _on_reply(self, peer: NodeId, reply: AppendEntriesReply | InstallSnapshotReply) -> None:
        progress = self._progress[peer]
        progress.recently_active = True
        if isinstance(reply, AppendEntriesReply) and not reply.success:
            self._on_rejection(peer, reply)
        elif reply.match_index > progress.match:
            self._on_acknowledgement(peer, reply.match_index)
        elif reply.request_id and progress.match < self._log.last:
            progress.probe_sent = False
            self._replicate(peer, even_if_empty=True)
        self._confirm_reads(peer, reply.request_id)

    def _on_rejection(self, peer: NodeId, reply: AppendEntriesReply) -> None:
        progress, rejected = self._progress[peer], reply.rejected_index
        is_awaited = progress.flow is Flow.REPLICATE or rejected == progress.next - 1
        if rejected <= progress.match or progress.flow is Flow.SNAPSHOT or not is_awaited:
            return
        hint = self._log.last_possible_match(reply.conflict_index, reply.conflict_term or 0)
        progress.enter(Flow.PROBE, max(progress.match + 1, min(rejected, hint + 1)))
        self._replicate(peer, even_if_empty=True)

    def _on_acknowledgement(self, peer: NodeId, index: int) -> None:
        progress = self._progress[peer]
        progress.match, progress.next = index, max(progress.next, index + 1)
        progress.inflight = [last for last in progress.inflight if last > index]
        has_snapshot = progress.flow is Flow.SNAPSHOT and index >= progress.pending_snapshot
        if has_snapshot or (progress.flow is not Flow.REPLICATE and index >= self._log.base):
            progress.enter(Flow.REPLICATE, index + 1)
        self._advance_commit()
        self._replicate(peer)

    def _advance_commit(self) -> None:
        held = [self._log.last, *(progress.match for progress in self._progress.values())]
        index = sorted(held)[-self._quorum]
        if index > self._commit and self._log.term_at(index) == self._term:
            self._commit = index

    # -- the follower

    def _append(self, request: AppendEntries) -> AppendEntriesReply:
        log, previous, id = self._log, request.prev_log_index, request.request_id
        if previous < self._commit:  # the entry may be compacted, but every leader has the committed ones
            return AppendEntriesReply(self._term, True, self._commit, request_id=id)
        if not log.matches(previous, request.prev_log_term):
            hint = log.last_possible_match(previous, request.prev_log_term)
            return AppendEntriesReply(self._term, False, 0, previous, hint, log.term_at(hint), request_id=id)
        log.merge(previous, request.entries)
        matched = previous + len(request.entries)
        self._commit = max(self._commit, min(request.leader_commit, matched))
        return AppendEntriesReply(self._term, True, matched, request_id=id)

    def _on_chunk(self, leader: NodeId, chunk: InstallSnapshot) -> None:
        index, term = chunk.last_included_index, chunk.last_included_term
        if any(other.last_included_index > index for other in self._chunks.values()):
            return
        self._chunks = {n: other for n, other in self._chunks.items() if other.last_included_index == index}
        self._chunks[chunk.offset] = chunk
        last = self._chunks[max(self._chunks)]
        if last.done and len(self._chunks) == last.offset + 1:
            data = tuple(pair for number in sorted(self._chunks) for pair in self._chunks[number].data[0])
            self._chunks = {}
            self._restore(Snapshot(index, term, data, last.data[1]))
            self._queue(leader, InstallSnapshotReply(self._term, self._commit))

    def _restore(self, snapshot: Snapshot) -> None:
        if snapshot.index <= self._commit:
            return
        if not self._log.matches(snapshot.index, snapshot.term):
            self._snapshot, self._log = snapshot, Log(snapshot.index, snapshot.term, ())
        self._commit = snapshot.index

    # -- the service

    def _on_command(self, command: Command) -> None:
        if self._role is not Role.LEADER:
            self._queue(command.client, NotLeader(command.sequence, self._leader))
            return
        has_committed_in_term = self._log.term_at(self._commit) == self._term
        if READ_INDEX and command.f == "get" and has_committed_in_term:
            self._start_read(command)
            return
        self._waiting[command.client] = max(command.sequence, self._waiting.get(command.client, 0))
        if self._is_duplicate(command):
            self._answer(command.client, *self._sessions[command.client])
        elif all(entry.command != command for entry in self._log.after(self._commit)):
            self._propose(command)

    def _start_read(self, command: Command) -> None:
        """Every committed entry is already applied, so the get only has to wait for a majority."""
        if all(read.command != command for read in self._reads):
            self._last_read_id += 1
            self._reads.append(Read(command, self._last_read_id, set()))
            self._send_heartbeats()
            self._confirm_reads(self.id, self._reads[-1].request_id)

    def _confirm_reads(self, server: NodeId, request_id: int) -> None:
        """A majority for one get also confirms those that arrived before it."""
        confirmed = 0
        for count, read in enumerate(self._reads, 1):
            if read.request_id == request_id:
                read.confirmed_by.add(server)
                confirmed = count if len(read.confirmed_by) >= self._quorum else 0
        for command in (read.command for read in self._reads[:confirmed]):
            self._queue(command.client, ClientReply(command.sequence, self._machine.read(command.key)))
        del self._reads[:confirmed]

    def _apply_committed(self) -> None:
        if self._machine.last_applied < self._snapshot.index:
            self._machine.restore(MachineState(self._snapshot.index, self._snapshot.data))
            self._sessions = dict(self._snapshot.sessions)
        for index in range(self._machine.last_applied + 1, self._commit + 1):
            command = self._log.entries[index - self._log.base - 1].command
            if command is None:
                self._machine.apply(index, None)
            elif self._is_duplicate(command):
                self._machine.skip(index, command)
                self._answer(command.client, *self._sessions[command.client])
            else:
                result = self._machine.apply(index, command)
                if command.f != "get":
                    self._sessions[command.client] = (command.sequence, result)
                self._answer(command.client, command.sequence, result)

    def _compact(self) -> None:
        applied, threshold = self._machine.last_applied, self._machine.snapshot_threshold
        if threshold is not None and applied - self._snapshot.index >= threshold:
            data, sessions = self._machine.snapshot().data, tuple(sorted(self._sessions.items()))
            self._snapshot = Snapshot(applied, self._log.term_at(applied), data, sessions)
            self._log.compact(applied - threshold if KEEP_CATCH_UP_ENTRIES else applied)
            self._save()

    def _is_duplicate(self, command: Command) -> bool:
        return command.f != "get" and command.sequence <= self._sessions.get(command.client, (0, None))[0]

    def _answer(self, client: NodeId, sequence: int, result: Result) -> None:
        if self._waiting.get(client) == sequence:
            del self._waiting[client]
            self._queue(client, ClientReply(sequence, result))
