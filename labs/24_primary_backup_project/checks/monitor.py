"""Lab 24, shared by all checks: a monitor that follows a run's trace, and the size of plain data."""

from __future__ import annotations

from collections import Counter
from typing import Any

from given import INITIAL_VIEW, VIEW_SERVICE, Ping, Reply, Server, View, ViewReply

from labkit import NodeId, Simulation, expect, is_message
from labkit.testing import Mark

STORAGE_BYTES_MAX = 200


def size_of(value: Any) -> int:
    """The length of `value` when it is written without spaces or field names."""
    if isinstance(value, str | bytes):
        return len(value) + 2
    if isinstance(value, tuple | frozenset):
        return sum(map(size_of, value)) + len(value) + 1
    if is_message(value):
        return len(type(value).__name__) + size_of(tuple(getattr(value, f) for f in value.__message_fields__))
    return len(repr(value))


def largest_field(sizes: dict[str, int]) -> str:
    """Name the attribute or saved value that takes the most bytes."""
    name = max(sizes, key=sizes.__getitem__, default="")
    return f"`{name}` takes {sizes.get(name, 0):,} bytes"


def described(view: View) -> str:
    """Format a view for a failure message."""
    primary, backup = (server.short_form() if server else "none" for server in (view.primary, view.backup))
    return f"view {view.number} (primary {primary}, backup {backup})"


class Monitor:
    """What the trace shows of a run: views, incarnations and pending operations.

    It also enforces the properties that hold at every moment: the storage limit and rising incarnations.
    """

    def __init__(self, run: Simulation) -> None:
        self.run = run
        self.servers = tuple(id for id in run.system.node_ids if id != VIEW_SERVICE)
        self.view, self.is_acknowledged = INITIAL_VIEW, False
        self.running: dict[NodeId, Server] = {}  # each server that has pinged since it last started
        self.told = dict.fromkeys(self.servers, 0)  # the latest view that the view service has told it
        self.pending: dict[int, tuple[NodeId, float]] = {}  # by operation id: who invoked it, and when
        self.invoked = 0
        self.replies = 0  # how many replies were sent that a client was waiting for
        self.acknowledgements: dict[NodeId, int] = {}  # the view in each server's latest ping
        self._sequences = Counter[NodeId]()
        self._sent_in: dict[tuple[NodeId, NodeId, Any], int] = {}
        self._highest: dict[NodeId, int] = {}
        self._first_pings: dict[NodeId, Mark] = {}  # of each server's latest incarnation
        self._stored: dict[NodeId, dict[str, int]] = {id: {} for id in self.servers}
        self._position = 0

    def update(self) -> Monitor:
        """Read the events that are new since the last call."""
        rows, told = self.run.trace.rows, self.told
        start, self._position = self._position, len(rows)
        for row, (time_us, kind, node, peer, data, id) in enumerate(rows[start:], start):
            if node not in told:
                self._on_other_node(time_us, kind, node, data, id)
            elif kind == "send":
                if peer in told:
                    self._sent_in[node, peer, data] = told[node]
                elif peer == VIEW_SERVICE and isinstance(data, Ping):
                    self._on_ping(node, data, row)
                elif self.is_awaited(peer, data):
                    self.replies += 1
            elif kind == "deliver":
                if peer == VIEW_SERVICE and isinstance(data, ViewReply):
                    told[node] = max(told[node], data.view.number)
            elif kind == "save":
                self._on_save(node, data)
            elif kind == "crash":
                self.running.pop(node, None)
                told[node] = 0
        return self

    def is_from_old_view(self, source: NodeId, destination: NodeId, message: Any) -> bool:
        """Has the receiver of this replica message been told of a newer view than its sender had been?"""
        if source not in self.told or destination not in self.told:
            return False
        return self.update()._sent_in[source, destination, message] < self.told[destination]

    def is_awaited(self, client: NodeId, message: Any) -> bool:
        """Whether this is the reply to the client's pending operation. Servers may repeat earlier replies."""
        return (
            isinstance(message, Reply)
            and message.sequence == self._sequences[client]
            and any(id == client for id, _ in self.pending.values())
        )

    def is_running(self, server: Server | None) -> bool:
        """Whether this incarnation has not crashed."""
        return server is not None and self.running.get(server.id) == server

    def can_fail_over(self) -> bool:
        """Whether the current view is acknowledged and its backup is running."""
        return self.is_acknowledged and self.is_running(self.view.backup)

    def is_stuck(self) -> bool:
        """Whether the failures so far allow the system to be stuck for good."""
        return self.view.number > 0 and not self.is_running(self.view.primary) and not self.can_fail_over()

    def is_settled(self) -> bool:
        """Whether the current view is acknowledged, and has a running backup if there is a second server."""
        if not (self.is_acknowledged and self.is_running(self.view.primary)):
            return False
        is_alone = self.view.backup is None and sum(map(self.run.is_up, self.servers)) == 1
        return is_alone or self.can_fail_over()

    def _on_other_node(self, time_us: int, kind: str, node: NodeId, data: Any, id: int) -> None:
        if kind == "invoke":
            self.pending[id] = node, time_us / 1000
            self.invoked += 1
            self._sequences[node] += 1
        elif kind in ("ok", "fail", "info"):
            self.pending.pop(id, None)
        elif kind == "save" and node == VIEW_SERVICE:
            self.view = data.get("view", self.view)
            self.is_acknowledged = data["is_acknowledged"]

    def _on_ping(self, node: NodeId, ping: Ping, row: int) -> None:
        self.acknowledgements[node] = ping.acknowledged
        server, before = self.running.get(node), self._highest.get(node)
        if server is not None and server.incarnation == ping.incarnation:
            return
        step = Mark(node, row=row, claim=f"{node} pinged with incarnation {ping.incarnation}")
        expect(
            server is None and (before is None or ping.incarnation > before),
            f"property 3.3 (incarnations): {node} pinged with incarnation {before} and then, "
            + (f"without a restart, with {ping.incarnation}; expected the same number" if server else "")
            + ("" if server else f"after a restart, with {ping.incarnation}; expected a higher number"),
            "what a server saves before its first ping, and reads back in on_start",
            about=[node, self._first_pings.get(node, step), step],
            safety=True,
        )
        self.running[node], self._highest[node] = Server(node, ping.incarnation), ping.incarnation
        self._first_pings[node] = step

    def _on_save(self, node: NodeId, fields: dict[str, Any]) -> None:
        stored = self._stored[node]
        stored.update({name: len(name) + size_of(value) for name, value in fields.items()})
        expect(
            sum(stored.values()) <= STORAGE_BYTES_MAX,
            f"property 1.4 (bounded memory): {node} has {sum(stored.values()):,} bytes in storage; "
            f"the limit is {STORAGE_BYTES_MAX}; {largest_field(stored)}",
            "what you pass to storage.save: replicas keep their data in memory",
            about=[node],
            safety=True,
        )
