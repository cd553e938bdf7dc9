"""How `labkit serve 26` runs your store."""

from collections.abc import Mapping, Sequence
from typing import Any

from labkit import NodeId
from labkit.testing import Service

GROUPS = ("g1", "g2")
CLASSES = {"ctl": "Controller"} | dict.fromkeys(GROUPS, "ShardServer")
FROM_LEADER = ("VRPrepare", "VRCommit", "VRStartView", "RaftFromLeader")
FROM_FOLLOWER = (
    "VRPrepareOk",
    "VRStartViewChange",
    "VRDoViewChange",
    "VRGetState",
    "RaftAcknowledgement",
    "RaftMessage",
)


def role(server: NodeId, sent: Mapping[NodeId, Sequence[Any]]) -> str:
    """Infer a server's role from the latest message of its log."""
    names = (type(message).__name__ for message in sent[server])
    latest = next((name for name in names if name in FROM_LEADER + FROM_FOLLOWER), None)
    return "leader" if latest in FROM_LEADER else "follower"


def describe(config: Any) -> str:
    if config is None:
        raise ValueError(
            "the controller refused. Only a non-member can join, and a member can leave unless it is the last"
        )
    return str(config.short_form() if hasattr(config, "short_form") else config)


SERVICE = Service(
    servers={group + letter: name for group, name in CLASSES.items() for letter in "abc"},
    client="StoreClient",
    role=role,
    check="26.3",
    risk="It may lose data or stop answering when shards migrate.",
    setup=[("join", None, "g1")],
    admin={"join": GROUPS, "leave": GROUPS},
    describe=describe,
)
