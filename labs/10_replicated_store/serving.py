"""How `labkit serve 10` runs your store."""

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


SERVICE = Service(
    servers=dict.fromkeys(("n1", "n2", "n3"), "SnapshotStore"),
    client="Clerk",
    role=role,
    check="10.C",
    risk="It needs your answers from notebooks 10a and 10c.",
    has_append=False,  # this lab's append returns no length
)
