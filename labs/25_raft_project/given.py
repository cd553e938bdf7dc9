"""Given code for lab 25: Raft's messages, a key-value state machine and a client.

The messages are those of figures 2 and 13 in Ongaro and Ousterhout, "In Search of an Understandable
Consensus Algorithm (Extended Version)", 2014. They are one-way messages, not RPCs, so the replies have
extra fields that say which request they answer. Log indexes start at 1, and terms at 0.
"""

from __future__ import annotations

from typing import Any, ClassVar

from labkit import Client, Node, NodeId, Operation, message
from labkit.testing import trace_report

THRESHOLD_KEY = "snapshot_threshold"
"""A put to this key sets `StateMachine.snapshot_threshold`, as in put("snapshot_threshold", "10")."""

Result = str | int | None


# -- the log ---------------------------------------------------------------------------------------


@message
class Command:
    """A client's operation. `f` is "get", "put" or "append"; a get has no `value`.

    `client` and `sequence` identify the command. Each client numbers its commands from 1.
    """

    client: NodeId
    sequence: int
    f: str
    key: str
    value: str | None = None

    def short_form(self) -> str:
        return f"{self.client}#{self.sequence} {self.f}"


@message
class LogEntry:
    """An entry that the leader of `term` created. If `command` is None, it is a no-op."""

    term: int
    command: Command | None = None


# -- messages between servers ----------------------------------------------------------------------


@message
class RequestVote:
    """A candidate asks for a vote. An empty log has last index 0.

    The term at index 0 is usually 0. The checks accept any term there, also in AppendEntries.
    """

    term: int
    candidate_id: NodeId
    last_log_index: int
    last_log_term: int

    __label__ = "vote for me\nterm {0.term}"


@message
class RequestVoteReply:
    """If `vote_granted` is true, the sender votes for the receiver in `term`."""

    term: int
    vote_granted: bool

    def __label__(self) -> str:
        return "yes" if self.vote_granted else "no"


@message
class AppendEntries:
    """The leader replicates `entries`, which follow `prev_log_index`. A heartbeat has no entries.

    `request_id` is optional and yours to use, for example to match replies with requests.
    """

    term: int
    leader_id: NodeId
    prev_log_index: int
    prev_log_term: int
    entries: tuple[LogEntry, ...]
    leader_commit: int
    request_id: int = 0

    def __label__(self) -> str:
        if not self.entries:
            return f"heartbeat\nterm {self.term}"
        first, last = self.prev_log_index + 1, self.prev_log_index + len(self.entries)
        return f"entry {first}" if first == last else f"entries {first} to {last}"


@message
class AppendEntriesReply:
    """The reply to AppendEntries.

    If `success` is true, `match_index` is an acknowledgement: up to that index, the sender's log
    is the same as the log of the leader of `term`. The checks rely on this.

    The other fields are optional, and the checks ignore them. They are meant for the rejected
    `prev_log_index`, for fast backtracking (end of section 5.3), and for echoing `request_id`.
    """

    term: int
    success: bool
    match_index: int = 0
    rejected_index: int = 0
    conflict_index: int = 0
    conflict_term: int | None = None
    last_log_index: int = 0
    request_id: int = 0

    def __label__(self) -> str:
        return "ok" if self.success else "rejected"


@message
class InstallSnapshot:
    """The leader sends a snapshot that replaces the entries up to `last_included_index`.

    `data` is any plain data. Snapshots are small here, so `offset` and `done` are optional.
    """

    term: int
    leader_id: NodeId
    last_included_index: int
    last_included_term: int
    data: Any
    offset: int = 0
    done: bool = True
    request_id: int = 0

    __label__ = "snapshot\nup to {0.last_included_index}"


@message
class InstallSnapshotReply:
    """The reply to InstallSnapshot.

    `match_index` is an acknowledgement, as in a successful AppendEntriesReply; 0 acknowledges
    nothing. The other fields are optional, and the checks ignore them.
    """

    term: int
    match_index: int = 0
    offset: int = 0
    request_id: int = 0

    __label__ = "has up to {0.match_index}"


# -- messages between clients and servers ----------------------------------------------------------


@message
class ClientRequest:
    """A client asks a server to execute `command`. A retry carries the same command."""

    command: Command

    def __label__(self) -> str:
        parts = self.command.f, self.command.key, self.command.value
        return " ".join(str(part) for part in parts if part is not None)


@message
class ClientReply:
    """The receiver's command number `sequence` was executed and returned `result`."""

    sequence: int
    result: Result = None

    def __label__(self) -> str:
        return "done" if self.result is None else f"result {self.result}"


@message
class NotLeader:
    """The client should retry command number `sequence` elsewhere, at `leader_id` if that is known."""

    sequence: int
    leader_id: NodeId | None = None

    __label__ = "not the leader"


# -- the state machine -----------------------------------------------------------------------------


@message
class MachineState:
    """The contents of a state machine after the entry at `index`, as sorted (key, value) pairs."""

    index: int
    data: tuple[tuple[str, str], ...]


@message
class Applied:
    """A report to the checks: the state machine executed or skipped the entry at `index`."""

    index: int
    command: Command | None
    executed: bool
    result: str | int | None = None


def execute(data: dict[str, str], command: Command) -> Result:
    """Run `command` on `data`. A get returns the value or None, a put None, an append the new length."""
    match command.f:
        case "get":
            return data.get(command.key)
        case "put":
            data[command.key] = command.value or ""
            return None
        case "append":
            data[command.key] = data.get(command.key, "") + (command.value or "")
            return len(data[command.key])
    raise ValueError(f'unknown operation {command.f!r}; use "get", "put" or "append"')


class StateMachine:
    """The key-value store that Raft replicates. Create one in `on_start`: `StateMachine(self)`.

    It lives in memory, so it is empty after a restart. It knows nothing about client sessions.
    It reports every `apply`, `skip` and `restore` to the checks.
    """

    def __init__(self, node: Node) -> None:
        self._node = node
        self._data: dict[str, str] = {}
        self._last_applied = 0

    @property
    def last_applied(self) -> int:
        """The index of the last entry that was applied, skipped or restored; 0 at first."""
        return self._last_applied

    @property
    def snapshot_threshold(self) -> int | None:
        """How many applied entries the log may hold before a snapshot is due. None: take no snapshots."""
        setting = self._data.get(THRESHOLD_KEY, "")
        return int(setting) if setting.isdecimal() and int(setting) > 0 else None

    def apply(self, index: int, command: Command | None) -> Result:
        """Execute the command of the committed entry at `index`, and return its result. None is a no-op."""
        self._advance(index)
        result = None if command is None else execute(self._data, command)
        self._report(Applied(index, command, True, result))
        return result

    def skip(self, index: int, command: Command | None) -> None:
        """Pass over the committed entry at `index` without executing it, because it is a duplicate."""
        self._advance(index)
        self._report(Applied(index, command, False))

    def read(self, key: str) -> str | None:
        """Return the current value of `key`, for reads that bypass the log."""
        return self._data.get(key)

    def snapshot(self) -> MachineState:
        """Return the current contents as plain data, which you can save and send."""
        return MachineState(self._last_applied, tuple(sorted(self._data.items())))

    def restore(self, state: MachineState) -> None:
        """Replace the contents with a result of `snapshot`, from this server or another one."""
        if not isinstance(state, MachineState):
            raise TypeError(f"restore() takes the MachineState that snapshot() returned, but got {state!r}.")
        if state.index < self._last_applied:
            raise ValueError(
                f"{self._node.id} restored a snapshot of index {state.index} after it had applied index "
                f"{self._last_applied}. A state machine must never move backwards."
            )
        if state.index > self._last_applied:
            self._report(state)
        self._data, self._last_applied = dict(state.data), state.index

    def __repr__(self) -> str:
        return f"StateMachine(last_applied={self._last_applied}, data={self._data})"

    def _advance(self, index: int) -> None:
        if index != self._last_applied + 1:
            raise ValueError(
                f"{self._node.id} passed index {index} to its state machine, which expected index "
                f"{self._last_applied + 1}. Pass every committed entry once and in order, no-ops included."
            )
        self._last_applied = index

    def _report(self, report: Applied | MachineState) -> None:
        """Record the report in the trace, where the checks read it."""
        trace_report(self._node, "state machine report", report.index, report)


# -- the client ------------------------------------------------------------------------------------


class KVClient(Client):
    """Runs one operation at a time, and retries it until a server replies.

    It tries the servers in turn, and follows one NotLeader hint from each. It moves on `pause_ms`
    after any other refusal, or after `retry_ms` without a reply. If `give_up_ms` is set, it abandons
    an operation after that long. "read" and "write" are accepted as other names for get and put.
    """

    retry_ms: ClassVar[float] = 100
    pause_ms: ClassVar[float] = 30
    give_up_ms: ClassVar[float | None] = None

    def on_start(self) -> None:
        self.server = self.peers[0]
        self.sequence = self._turn = 0
        self.operation: Operation | None = None

    def on_invoke(self, operation: Operation) -> None:
        self.operation, self.sequence, self._redirected = operation, self.sequence + 1, False
        f = {"read": "get", "write": "put"}.get(operation.f, operation.f)
        value = None if operation.value is None else str(operation.value)
        self._request = ClientRequest(Command(self.id, self.sequence, f, str(operation.key), value))
        if self.give_up_ms is not None:
            self.set_timer("give up", self.give_up_ms)
        self._send_request()

    def on_message(self, source: NodeId, message: Any) -> None:
        if not isinstance(message, ClientReply | NotLeader):
            raise TypeError(f"{source} sent {message} to a client. Send only ClientReply or NotLeader.")
        if self.operation is None or message.sequence != self.sequence:
            return
        if isinstance(message, ClientReply):
            self.server = source
            self.complete(self.operation, message.result)
            self._finish()
        elif source == self.server:
            self._redirect(message.leader_id)

    def on_timer(self, name: str) -> None:
        if name == "give up" and self.operation is not None:
            self.give_up(self.operation)
            self._finish()
            return
        self._turn = (self._turn + 1) % len(self.peers)
        self.server, self._redirected = self.peers[self._turn], False
        self._send_request()

    def _redirect(self, hint: NodeId | None) -> None:
        if hint is not None and hint in self.peers and not self._redirected:
            self.server, self._redirected = hint, True
            self._send_request()
        else:
            self.set_timer("retry", self.pause_ms)

    def _send_request(self) -> None:
        self.send(self.server, self._request)
        self.set_timer("retry", self.retry_ms)

    def _finish(self) -> None:
        self.operation = None
        self.cancel_timer("retry")
        if self.give_up_ms is not None:
            self.cancel_timer("give up")
