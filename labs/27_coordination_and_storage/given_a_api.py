"""Given code for lab 27a: the requests, replies and session messages of the coordination service."""

from __future__ import annotations

from typing import Any

from labkit import message
from labkit.testing import brief

ZOOKEEPER = "zk"
COUNTER_PATHS = ("/invoices", "/orders")
LOCK_PATHS = ("/lock", "/lock2")

ZK_REQUEST_TIMEOUT_MS = 60
ZK_PING_MS = 100
SESSION_TIMEOUT_MS = 400

NO_NODE = "NoNode"
NODE_EXISTS = "NodeExists"
BAD_VERSION = "BadVersion"
CONNECTION_LOSS = "ConnectionLoss"


@message
class Create:
    """Create a znode. The reply has its full `path`."""

    path: str
    data: Any = None
    ephemeral: bool = False
    sequential: bool = False

    def __label__(self) -> str:
        return f"Create\n{'sequential' if self.sequential else _znode_name(self.path)}"


@message
class Delete:
    """Delete a znode if it has this version. -1 matches any version."""

    path: str
    version: int = -1

    def __label__(self) -> str:
        return f"Delete\n{_znode_name(self.path)}"


@message
class Exists:
    """Test for a znode. The reply's `error` is NO_NODE if there is none."""

    path: str
    watch: bool = False

    def __label__(self) -> str:
        return f"Exists{', watch' if self.watch else ''}\n{_znode_name(self.path)}"


@message
class GetData:
    """Read a znode's `data` and `version`."""

    path: str
    watch: bool = False

    def __label__(self) -> str:
        return "GetData\nand watch" if self.watch else "GetData"


@message
class SetData:
    """Replace a znode's data if it has this version. -1 matches any version."""

    path: str
    data: Any
    version: int = -1

    def __label__(self) -> str:
        return f"SetData {brief(self.data)}" + (f"\nif version {self.version}" if self.version >= 0 else "")


@message
class GetChildren:
    """List the names of a znode's `children`, in no particular order."""

    path: str
    watch: bool = False

    def __label__(self) -> str:
        return "GetChildren\nand watch" if self.watch else "GetChildren"


@message
class WaitForEvent:
    """Take the session's next watch event, waiting if necessary. This sends no message."""


@message
class ZkReply:
    """The result of a request. `error` is None on success, and unused fields are None."""

    error: str | None = None
    path: str | None = None
    data: Any = None
    version: int | None = None
    children: tuple[str, ...] | None = None

    def __label__(self) -> str:
        if self.path:
            return f"created\n{_znode_name(self.path)}"
        if self.children is not None:
            return f"children:\n{', '.join(map(_znode_name, self.children)) or 'none'}"
        if self.version is not None:
            data = "ok" if self.data is None else f"data {brief(self.data)}"
            return f"{data}\nversion {self.version}"
        return self.error or "ok"

    def short_form(self) -> str:
        fields = {"path": self.path, "data": self.data, "version": self.version, "children": self.children}
        shown = ", ".join(f"{name}={value!r}" for name, value in fields.items() if value is not None)
        return f"ZkReply({self.error or shown or 'ok'})"


ZkRequest = Create | Delete | Exists | GetData | SetData | GetChildren


@message
class ZkPacket:
    """A request or its reply on the network. `xid` numbers the requests of a session."""

    session: str
    xid: int
    body: Any

    def __label__(self) -> str:
        return str(self.body.__label__())

    def short_form(self) -> str:
        return brief(self.body)


@message
class WatchEvent:
    """A watch on `path` has fired. `index` numbers the events of a session, from 0."""

    session: str
    index: int
    path: str

    def __label__(self) -> str:
        return f"watch event\n{_znode_name(self.path)}"

    def short_form(self) -> str:
        return f"WatchEvent({self.path!r})"


@message
class SessionPing:
    """A heartbeat. The server responds by resending any watch events that the client has missed."""

    session: str
    events_received: int

    __label__ = "ping"


@message
class SessionExpired:
    """The response to any message of an expired session."""

    session: str

    __label__ = "session\nexpired"


def sequence_number(name: str) -> int:
    """Return the number at the end of a sequential znode's name or path."""
    return int(name[-10:])


def _znode_name(path: str) -> str:
    """Shorten a path for a diagram: a sequential znode is shown by its number."""
    return f"znode {sequence_number(path)}" if path[-10:].isdecimal() else path.rpartition("/")[2]
