"""Given code for lab 27a: a coordination service. One reliable node stands for a replicated ensemble."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from given_a_api import (
    BAD_VERSION,
    COUNTER_PATHS,
    LOCK_PATHS,
    NO_NODE,
    NODE_EXISTS,
    SESSION_TIMEOUT_MS,
    Create,
    Delete,
    Exists,
    GetChildren,
    GetData,
    SessionExpired,
    SessionPing,
    SetData,
    WatchEvent,
    ZkPacket,
    ZkReply,
    ZkRequest,
)

from labkit import Node, NodeId


@dataclass
class Znode:
    """One node of the tree. `owner` is the session of an ephemeral znode."""

    data: Any = field(default=None, repr=False)
    version: int = 0
    owner: str | None = None
    next_sequence: int = field(default=0, repr=False)


@dataclass
class ZkSession:
    """The server's record of a session. A watch is a pair of "data" or "children" and a path."""

    client: NodeId
    is_expired: bool = False
    last_xid: int = 0
    watches: set[tuple[str, str]] = field(default_factory=set)
    events: list[WatchEvent] = field(default_factory=list)

    def __repr__(self) -> str:
        return "expired" if self.is_expired else "live"


def parent_znode(path: str) -> str:
    return path.rpartition("/")[0] or "/"


class ZooKeeper(Node):
    """Executes one request at a time. A session begins with its first message."""

    def on_start(self) -> None:
        self.znodes = {path: Znode() for path in ("/", *COUNTER_PATHS, *LOCK_PATHS)}
        self.sessions: dict[str, ZkSession] = {}

    def on_message(self, source: NodeId, message: ZkPacket | SessionPing) -> None:
        session = self.sessions.setdefault(message.session, ZkSession(source))
        if session.is_expired:
            self.send(source, SessionExpired(message.session))
            return
        self.set_timer(f"expire {message.session}", SESSION_TIMEOUT_MS)
        if isinstance(message, SessionPing):
            for event in session.events[message.events_received :]:
                self.send(source, event)
        elif message.xid > session.last_xid:  # FIFO client order: ignore duplicate and overtaken requests
            session.last_xid = message.xid
            reply = self.execute(message.session, message.body)
            self.send(source, ZkPacket(message.session, message.xid, reply))

    def on_timer(self, name: str) -> None:
        session = name.removeprefix("expire ")
        self.sessions[session].is_expired = True
        self.sessions[session].watches.clear()
        for path in [path for path, znode in self.znodes.items() if znode.owner == session]:
            self.delete(path)

    def execute(self, session: str, request: ZkRequest) -> ZkReply:
        if isinstance(request, Create):
            return self.create(session, request)
        path, znode = request.path, self.znodes.get(request.path)
        if getattr(request, "watch", False) and (znode or isinstance(request, Exists)):
            kind = "children" if isinstance(request, GetChildren) else "data"
            self.sessions[session].watches.add((kind, path))
        if znode is None:
            return ZkReply(NO_NODE)
        match request:
            case GetData():
                return ZkReply(data=znode.data, version=znode.version)
            case GetChildren():
                return ZkReply(children=self.children(path))
            case SetData() | Delete() if request.version not in (-1, znode.version):
                return ZkReply(BAD_VERSION)
            case Delete() if self.children(path):
                return ZkReply("NotEmpty")
            case Delete():
                self.delete(path)
                return ZkReply()
            case SetData():
                znode.data, znode.version = request.data, znode.version + 1
                self.notify("data", path)
        return ZkReply(version=znode.version)

    def create(self, session: str, request: Create) -> ZkReply:
        path, parent = request.path, self.znodes.get(parent_znode(request.path))
        if parent is None:
            return ZkReply(NO_NODE)
        if parent.owner:
            return ZkReply("NoChildrenForEphemerals")
        if request.sequential:
            path += f"{parent.next_sequence:010}"
        if path in self.znodes:
            return ZkReply(NODE_EXISTS)
        parent.next_sequence += 1
        self.znodes[path] = Znode(request.data, owner=session if request.ephemeral else None)
        self.notify("data", path)
        self.notify("children", parent_znode(path))
        return ZkReply(path=path)

    def delete(self, path: str) -> None:
        del self.znodes[path]
        self.notify("data", path)
        self.notify("children", path)
        self.notify("children", parent_znode(path))

    def children(self, parent: str) -> tuple[str, ...]:
        """List the names out of order, because ZooKeeper promises none."""
        names = [p.rpartition("/")[2] for p in self.znodes if p != parent and parent_znode(p) == parent]
        return (*names[1::2], *names[::2])

    def notify(self, kind: str, path: str) -> None:
        for id, session in self.sessions.items():
            if (kind, path) in session.watches:
                session.watches.remove((kind, path))
                session.events.append(WatchEvent(id, len(session.events), path))
                self.send(session.client, session.events[-1])

    def __display__(self, show: Any) -> None:
        show.table("znodes")
        show.table("sessions")
