"""The state that the tour shows: each server's role, term and log, as its messages reveal them.

A cluster has its own copies of the message classes, so messages are recognized by name.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from labkit import Cluster, NodeId
from labkit.testing import Event

APPLIED = "command applied at index"
UNCONFIRMED = "log as last known"
KEY = "x"
"""The key that the tour uses. The log leaves it out of an append, to fit more entries."""


class Entry(NamedTuple):
    """A log entry, with its command as text."""

    term: int
    command: str


@dataclass
class Server:
    """A server's state, as seen in messages. `log` has the entries that it has sent or acknowledged."""

    role: str = "follower"
    term: int = 0
    log: dict[int, Entry] = field(default_factory=dict)
    last_applied: int = 0
    confirmed_index: int | None = 0
    """How much of `log` its messages have shown since its last crash, or None if they have said nothing."""

    @property
    def shown_log(self) -> dict[int, Entry]:
        """The confirmed entries or, until a message tells what a crash has left, the earlier ones."""
        last = self.confirmed_index
        return {index: entry for index, entry in self.log.items() if last is None or index <= last}

    def confirm(self, index: int, term: int | None = None) -> None:
        """Note that the log reaches `index`. An entry of another `term` there says nothing about `log`."""
        is_known = index in self.log and term in (None, self.log[index].term)
        if is_known or index == 0:
            self.confirmed_index = max(self.confirmed_index or 0, index)

    def index_of(self, command: str) -> int | None:
        """Return the first index that holds this command, or None."""
        return min((index for index, entry in self.log.items() if entry.command == command), default=None)

    def has_applied(self, command: str) -> bool:
        """Whether the log holds this command, and the state machine has reached it."""
        index = self.index_of(command)
        return index is not None and index <= self.last_applied

    def store(self, index: int, entry: Entry) -> None:
        """Add an entry. If it conflicts with an existing one, delete that one and all that follow it."""
        if self.log.get(index, entry) != entry:
            self.log = {earlier: kept for earlier, kept in self.log.items() if earlier < index}
        self.log[index] = entry
        self.confirm(index)


class Monitor:
    """Follows the events of one cluster."""

    def __init__(self, ids: tuple[NodeId, ...]) -> None:
        self.servers = {id: Server() for id in ids}
        self.positions: dict[str, int] = {}
        self._leader_logs: dict[int, dict[int, Entry]] = {}  # by term

    def on_event(self, event: Event) -> None:
        """Update the server at which the event happened."""
        server = self.servers.get(event.node)
        if server is None:
            return
        if event.kind == "start":
            server.role, server.last_applied = "follower", 0
        elif event.kind == "crash":
            server.confirmed_index = None
        elif event.kind == "fact" and type(event.data[1]).__name__ in ("Applied", "MachineState"):
            server.last_applied = event.data[1].index
        elif event.kind == "send":
            self._on_send(server, event.data)

    def _on_send(self, server: Server, message: Any) -> None:
        match type(message).__name__:
            case "RequestVote":
                server.role, server.term = "candidate", message.term
                server.confirm(message.last_log_index, message.last_log_term)
            case "AppendEntries" | "InstallSnapshot":
                server.role, server.term = "leader", message.term
                if hasattr(message, "prev_log_index"):
                    server.confirm(message.prev_log_index, message.prev_log_term)
                for index, entry in enumerate(getattr(message, "entries", ())):
                    server.store(message.prev_log_index + 1 + index, Entry(entry.term, _text(entry.command)))
                self._leader_logs[message.term] = dict(server.log)
            case "AppendEntriesReply" | "InstallSnapshotReply" if getattr(message, "success", True):
                server.role, server.term = "follower", message.term
                for index, entry in sorted(self._leader_logs.get(message.term, {}).items()):
                    if index <= message.match_index:
                        server.store(index, entry)
            case "AppendEntriesReply" | "RequestVoteReply" if message.term > server.term:
                server.role, server.term = "follower", message.term
            case "NotLeader" if server.role == "leader":  # it has stepped down, as with CheckQuorum
                server.role = "follower"


def applied_commands(event: Event) -> Iterator[tuple[tuple[str, int], str]]:
    """Derive State Machine Safety: every server applies the same command at an index."""
    if event.kind == "fact" and type(event.data[1]).__name__ == "Applied":
        yield (APPLIED, event.data[1].index), command_of(event)


def command_of(report: Event) -> str:
    """Return the command that a state machine reports having applied."""
    return _text(report.data[1].command)


_MONITORS: WeakKeyDictionary[Cluster, Monitor] = WeakKeyDictionary()


def servers_of(cluster: Cluster) -> dict[NodeId, Server]:
    """Read the cluster's new events, and return what is known of each server, even if it is down."""
    monitor = _MONITORS.setdefault(cluster, Monitor(cluster.system.node_ids))
    for event in cluster.unread_events(monitor.positions):
        monitor.on_event(event)
    return monitor.servers


def states(cluster: Cluster) -> dict[NodeId, dict[str, Any]]:
    """Return each server's state for the panel."""
    return {
        id: {
            "role": one.role,
            "term": one.term,
            "known_log": one.shown_log,
            "applied": one.last_applied,
            "caveat": UNCONFIRMED if one.confirmed_index is None else "",
        }
        for id, one in servers_of(cluster).items()
    }


def display(_id: NodeId, state: Any, show: Any) -> None:
    """Show the logs by index, with the applied entries underlined."""
    if "known_log" not in state:  # a client
        return
    show.log(
        "known_log",
        "logs as last seen in messages",
        first_index=None,
        commit_index=state["applied"],
        facts=[APPLIED],
    )
    show.leads(state["role"] == "leader")


def _text(command: Any) -> str:
    if command is None:
        return "no-op"
    key = None if (command.f, command.key) == ("append", KEY) else command.key
    return " ".join(str(part) for part in (command.f, key, command.value) if part is not None)
