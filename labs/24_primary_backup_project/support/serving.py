"""How `labkit serve 24` runs your store."""

from collections.abc import Mapping, Sequence
from types import SimpleNamespace
from typing import Any

from labkit import NodeId
from labkit.testing import Service


def role(server: NodeId, sent: Mapping[NodeId, Sequence[Any]]) -> str:
    """Return a server's role in the latest view that the view service has sent."""
    if server == "vs":
        return "view service"
    if not sent.get("vs"):
        return "unknown"
    view = sent["vs"][0].view
    if view.primary and view.primary.id == server:
        return "primary"
    return "backup" if view.backup and view.backup.id == server else "idle"


def ask_first(client: Any, server: NodeId) -> None:
    """Give a `StoreClient` an outdated view whose primary is `server`. Any real view replaces it."""
    if server == "vs":
        raise ValueError("the view service handles no requests. Choose n1, n2 or n3")
    client.view = SimpleNamespace(number=0, primary=SimpleNamespace(id=server))


SERVICE = Service(
    servers={"vs": "ViewService"} | dict.fromkeys(("n1", "n2", "n3"), "Replica"),
    client="StoreClient",
    role=role,
    check="24.4",
    risk="It may lose data or stop answering after a fault.",
    ask_first=ask_first,
)
