"""Raft driven by one periodic tick, with a Ready loop in the style of etcd.

Handlers change only memory and queue their messages in an outbox. Each handler ends with `_ready`, which
saves the whole persistent state atomically, applies the committed entries, and then flushes the outbox.

The leader collects commands, gets included, and appends them as one batch on its next tick. It probes each
follower until their logs match, and then pipelines a bounded number of messages. A new leader appends a
no-op. Heartbeats are 25 ms apart, and an election timeout lasts at least 150 ms.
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

TICK_MS = 12.5
HEARTBEAT_TICKS = 2
ELECTION_TICKS = (13, 25)  # the first tick can come at once, so 13 ticks guarantee 150 ms
MAX_ENTRIES = 32
MAX_INFLIGHT = 4


@message
class Snapshot:
    index: int
    term: int
    machine: MachineState
    sessions: tuple[tuple[NodeId, tuple[int, Result]], ...]


class Role(Enum):
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


@dataclass
class Progress:
    """The leader's knowledge of a follower. `inflight` has the last index of each unacknowledged message."""

    next: int
    match: int = 0
    probing: bool = True
    inflight: list[int] = field(default_factory=list)


class Log:
    """A snapshot and the entries that follow it."""

    def __init__(self, snapshot: Snapshot, entries: tuple[LogEntry, ...]) -> None:
        self.snapshot, self.entries = snapshot, entries

    @property
    def base(self) -> int:
        return self.snapshot.index

    @property
    def last(self) -> int:
        return self.base + len(self.entries)

    def term_at(self, index: int) -> int:
        return self.snapshot.term if index == self.base else self.entries[index - self.base - 1].term

    def after(self, index: int) -> tuple[LogEntry, ...]:
        return self.entries[index - self.base :]

    def matches(self, index: int, term: int) -> bool:
        return index < self.base or (index <= self.last and self.term_at(index) == term)

    def merge(self, previous: int, entries: tuple[LogEntry, ...]) -> None:
        for offset, entry in enumerate(entries):
            if not self.matches(previous + offset + 1, entry.term):
                self.entries = self.entries[: previous + offset - self.base] + entries[offset:]
                return

    def conflict_index(self, rejected: int) -> int:
        if rejected > self.last:
            return self.last + 1
        index = rejected
        while index > self.base + 1 and self.term_at(index - 1) == self.term_at(rejected):
            index -= 1
        return index

    def compact(self, snapshot: Snapshot) -> None:
        self.entries = self.after(snapshot.index) if self.matches(snapshot.index, snapshot.term) else ()
        self.snapshot = snapshot


class Raft(Node):
    def on_start(self) -> None:
        self._term: int = self.storage.get("term", 0)
        self._vote: NodeId | None = self.storage.get("vote")
        snapshot = self.storage.get("snapshot", Snapshot(0, 0, MachineState(0, ()), ()))
        self._log = Log(snapshot, self.storage.get("entries", ()))
        self._commit = self._log.base
        self._machine = StateMachine(self)
        self._sessions: dict[NodeId, tuple[int, Result]] = {}
        self._role = Role.FOLLOWER
        self._leader: NodeId | None = None
        self._quorum = (len(self.peers) + 1) // 2 + 1
        self._votes: set[NodeId] = set()
        self._progress: dict[NodeId, Progress] = {}
        self._batch: list[Command] = []
        self._waiting: set[tuple[NodeId, int]] = set()
        self._outbox: list[tuple[NodeId, Any]] = []
        self._reset_timeout()
        self.set_timer("tick", TICK_MS)
        self._ready()

    def on_timer(self, name: str) -> None:
        self.set_timer("tick", TICK_MS)
        self._elapsed += 1
        if self._role is Role.LEADER:
            self._lead(heartbeat=self._elapsed >= HEARTBEAT_TICKS)
        elif self._elapsed >= self._timeout:
            self._campaign()
        self._ready()

    def on_message(self, source: NodeId, message: Any) -> None:
        if isinstance(message, ClientRequest):
            self._on_command(message.command)
        else:
            if message.term > self._term:
                self._term, self._vote = message.term, None
                self._follow(None)
            self._step(source, message)
        self._ready()

    def _ready(self) -> None:
        log, applied = self._log, self._machine.last_applied
        threshold = self._machine.snapshot_threshold
        if threshold is not None and applied - log.base >= threshold:
            sessions = tuple(sorted(self._sessions.items()))
            log.compact(Snapshot(applied, log.term_at(applied), self._machine.snapshot(), sessions))
        state = {"term": self._term, "vote": self._vote, "snapshot": log.snapshot, "entries": log.entries}
        if any(self.storage.get(name) != value for name, value in state.items()):
            self.storage.save(**state)
        self._apply_committed()
        for destination, queued in self._outbox:
            self.send(destination, queued)
        self._outbox.clear()

    def _step(self, source: NodeId, message: Any) -> None:
        is_current = message.term == self._term
        match message:
            case RequestVote():
                own = (self._log.term_at(self._log.last), self._log.last)
                is_up_to_date = (message.last_log_term, message.last_log_index) >= own
                granted = is_current and is_up_to_date and self._vote in (None, source)
                if granted:
                    self._vote = source
                    self._reset_timeout()
                self._outbox.append((source, RequestVoteReply(self._term, granted)))
            case RequestVoteReply(vote_granted=True) if is_current and self._role is Role.CANDIDATE:
                self._count_vote(source)
            case AppendEntries() | InstallSnapshot() if not is_current:
                self._outbox.append((source, AppendEntriesReply(self._term, False)))
            case AppendEntries():
                self._follow(source)
                self._outbox.append((source, self._append(message)))
            case InstallSnapshot(last_included_index=index):
                self._follow(source)
                if index > self._commit:
                    self._log.compact(message.data)
                    self._commit = index
                self._outbox.append((source, InstallSnapshotReply(self._term, index)))
            case AppendEntriesReply(success=False) if is_current and self._role is Role.LEADER:
                self._on_rejection(source, message)
            case AppendEntriesReply() | InstallSnapshotReply() if is_current and self._role is Role.LEADER:
                self._on_acknowledgement(self._progress[source], message.match_index)

    # -- elections

    def _reset_timeout(self) -> None:
        self._elapsed = 0
        self._timeout = self.random.randint(*ELECTION_TICKS)

    def _follow(self, leader: NodeId | None) -> None:
        if leader is not None or self._role is Role.LEADER:
            self._reset_timeout()
        self._role, self._leader = Role.FOLLOWER, leader
        self._batch, self._waiting = [], set()

    def _campaign(self) -> None:
        self._term += 1
        self._role, self._leader, self._vote = Role.CANDIDATE, None, self.id
        self._votes.clear()
        self._reset_timeout()
        request = RequestVote(self._term, self.id, self._log.last, self._log.term_at(self._log.last))
        self._outbox += [(peer, request) for peer in self.peers]
        self._count_vote(self.id)

    def _count_vote(self, voter: NodeId) -> None:
        self._votes.add(voter)
        if len(self._votes) >= self._quorum:
            self._role, self._leader = Role.LEADER, self.id
            self._progress = {peer: Progress(self._log.last + 1) for peer in self.peers}
            self._log.entries += (LogEntry(self._term),)
            self._lead(heartbeat=True)

    # -- replication

    def _lead(self, heartbeat: bool) -> None:
        self._log.entries += tuple(LogEntry(self._term, command) for command in self._batch)
        self._batch.clear()
        if heartbeat:
            self._elapsed = 0
        self._advance_commit()
        for peer in self.peers:
            self._replicate(peer, heartbeat)

    def _replicate(self, peer: NodeId, force: bool) -> None:
        log, progress = self._log, self._progress[peer]
        if progress.next <= log.base and len(progress.inflight) < MAX_INFLIGHT:
            install = InstallSnapshot(self._term, self.id, log.base, log.snapshot.term, log.snapshot)
            self._outbox.append((peer, install))
            progress.next, progress.probing = log.base + 1, False
            progress.inflight.append(log.base)
            return
        previous = max(progress.next - 1, log.base)
        entries = log.after(previous)[:MAX_ENTRIES] if len(progress.inflight) < MAX_INFLIGHT else ()
        if entries and not progress.probing:
            progress.next += len(entries)
            progress.inflight.append(progress.next - 1)
        elif not force:
            return
        request = AppendEntries(self._term, self.id, previous, log.term_at(previous), entries, self._commit)
        self._outbox.append((peer, request))

    def _append(self, request: AppendEntries) -> AppendEntriesReply:
        previous = request.prev_log_index
        if not self._log.matches(previous, request.prev_log_term):
            hint = self._log.conflict_index(previous)
            return AppendEntriesReply(self._term, False, rejected_index=previous, conflict_index=hint)
        self._log.merge(previous, request.entries)
        matched = previous + len(request.entries)
        self._commit = max(self._commit, min(request.leader_commit, matched))
        return AppendEntriesReply(self._term, True, matched)

    def _on_rejection(self, peer: NodeId, reply: AppendEntriesReply) -> None:
        progress, rejected = self._progress[peer], reply.rejected_index
        if rejected <= progress.match or (progress.probing and rejected != progress.next - 1):
            return
        progress.next = max(progress.match + 1, reply.conflict_index)
        progress.probing, progress.inflight = True, []
        self._replicate(peer, force=True)

    def _on_acknowledgement(self, progress: Progress, index: int) -> None:
        progress.match = max(progress.match, index)
        progress.inflight = [last for last in progress.inflight if last > index]
        if index >= progress.next - 1:
            progress.next, progress.probing = index + 1, False
        self._advance_commit()

    def _advance_commit(self) -> None:
        held = [self._log.last, *(progress.match for progress in self._progress.values())]
        index = sorted(held)[-self._quorum]
        if index > self._commit and self._log.term_at(index) == self._term:
            self._commit = index

    # -- the service

    def _on_command(self, command: Command) -> None:
        if self._role is not Role.LEADER:
            self._outbox.append((command.client, NotLeader(command.sequence, self._leader)))
            return
        self._waiting.add((command.client, command.sequence))
        if self._is_duplicate(command):
            self._answer_duplicate(command)
        elif command not in self._batch + [entry.command for entry in self._log.after(self._commit)]:
            self._batch.append(command)

    def _apply_committed(self) -> None:
        if self._machine.last_applied < self._log.base:
            self._machine.restore(self._log.snapshot.machine)
            self._sessions = dict(self._log.snapshot.sessions)
        for index in range(self._machine.last_applied + 1, self._commit + 1):
            command = self._log.entries[index - self._log.base - 1].command
            if command is None:
                self._machine.apply(index, None)
            elif self._is_duplicate(command):
                self._machine.skip(index, command)
                self._answer_duplicate(command)
            else:
                result = self._machine.apply(index, command)
                if command.f != "get":
                    self._sessions[command.client] = (command.sequence, result)
                self._answer(command, result)

    def _is_duplicate(self, command: Command) -> bool:
        session = self._sessions.get(command.client)
        return command.f != "get" and session is not None and command.sequence <= session[0]

    def _answer_duplicate(self, command: Command) -> None:
        sequence, result = self._sessions[command.client]
        if sequence == command.sequence:
            self._answer(command, result)
        self._waiting.discard((command.client, command.sequence))

    def _answer(self, command: Command, result: Result) -> None:
        if (command.client, command.sequence) in self._waiting:
            self._waiting.remove((command.client, command.sequence))
            self._outbox.append((command.client, ClientReply(command.sequence, result)))
