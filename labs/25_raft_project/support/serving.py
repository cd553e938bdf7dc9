"""How `labkit serve 25` runs your store."""

from collections.abc import Mapping, Sequence
from typing import Any

from labkit import NodeId
from labkit.testing import Service

SENDERS = {
    "AppendEntries": "leader",
    "InstallSnapshot": "leader",
    "RequestVote": "candidate",
    "AppendEntriesReply": "follower",
}


def role(server: NodeId, sent: Mapping[NodeId, Sequence[Any]]) -> str:
    """Infer a server's role from its latest message that shows one."""
    names = (type(message).__name__ for message in sent[server])
    return next((SENDERS[name] for name in names if name in SENDERS), "follower")


def ask_first(client: Any, server: NodeId) -> None:
    """Make a `KVClient` send its next request to `server`. Without a reply, it tries the others as usual."""
    client.server = server


SERVICE = Service(
    servers=dict.fromkeys(("n1", "n2", "n3"), "Raft"),
    client="KVClient",
    role=role,
    check="25.5",
    risk="Without the snapshots of milestone 5, it slows down as its log grows.",
    setup=[("put", "snapshot_threshold", "50")],
    ask_first=ask_first,
)
