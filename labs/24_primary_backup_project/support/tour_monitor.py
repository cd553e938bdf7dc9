"""The state that the tour shows: the current view, the view that each server was last told, and the reads.

A cluster has its own copies of the message classes, so messages are recognized by name.
"""

from __future__ import annotations

from typing import Any
from weakref import WeakKeyDictionary

from given import INITIAL_VIEW, VIEW_SERVICE

from labkit import Cluster, NodeId
from labkit.testing import Event, Text


class Monitor:
    """Follows the view service's state, and its messages with the servers, in one cluster."""

    def __init__(self, ids: tuple[NodeId, ...]) -> None:
        self.view, self.is_acknowledged = INITIAL_VIEW, False
        self.told = {id: INITIAL_VIEW for id in ids if id != VIEW_SERVICE}
        self.incarnations: dict[NodeId, int] = {}  # of the servers that have pinged since they started
        self.positions: dict[str, int] = {}

    def on_event(self, event: Event) -> None:
        """Note a restart, a ping or its reply."""
        id, data = event.node, event.data
        if id not in self.told:
            return
        match event.kind, type(data).__name__:
            case "start", _:
                self.told[id] = INITIAL_VIEW
                self.incarnations.pop(id, None)
            case "send", "Ping":
                self.incarnations[id] = data.incarnation
            case "deliver", "ViewReply" if data.view.number > self.told[id].number:
                self.told[id] = data.view

    def role(self, id: NodeId) -> str:
        """Return a server's role in the latest view that it was told."""
        view, itself = self.told[id], (id, self.incarnations.get(id))
        for role, server in (("primary", view.primary), ("backup", view.backup)):
            if server and (server.id, server.incarnation) == itself:
                return role
        return "idle"


_MONITORS: WeakKeyDictionary[Cluster, Monitor] = WeakKeyDictionary()


def monitor_of(cluster: Cluster) -> Monitor:
    """Return the cluster's monitor, after it has read the new events."""
    monitor = _MONITORS.setdefault(cluster, Monitor(cluster.system.node_ids))
    for event in cluster.unread_events(monitor.positions):
        monitor.on_event(event)
    saved = cluster.storage(VIEW_SERVICE)
    monitor.view = saved.get("view", INITIAL_VIEW)
    monitor.is_acknowledged = saved.get("is_acknowledged", False)
    return monitor


def states(cluster: Cluster) -> dict[NodeId, dict[str, Any]]:
    """Return the state of the view service, of each server and of each client for the panel."""
    monitor = monitor_of(cluster)
    acknowledged = "yes" if monitor.is_acknowledged else "no"
    found = {VIEW_SERVICE: _columns(monitor.view) | {"view_acknowledged": acknowledged}}
    for id, view in monitor.told.items():
        found[id] = _columns(view) | {"role": monitor.role(id), "is_up": cluster.is_up(id)}
    for id in cluster.system.client_ids:
        found[id] = {"latest_get": _latest_get(cluster, id)}
    return found


def display(id: NodeId, state: Any, show: Any) -> None:
    """Show a client's latest get, or a node's latest view."""
    if "latest_get" in state:
        show.field("latest_get", "latest get")
        return
    show.field("view_number", "latest view", agrees=True)
    show.field("view_primary", "primary")
    show.field("view_backup", "backup")
    if id == VIEW_SERVICE:
        show.field("view_acknowledged", "acknowledged")
    show.leads(state.get("role") == "primary")


def _latest_get(cluster: Cluster, id: NodeId) -> Text:
    gets = [operation for operation in cluster.history if (operation.client, operation.f) == (id, "get")]
    if not gets:
        return Text("none")
    latest = gets[-1]
    return Text(repr(latest.result) if latest.outcome == "ok" else "waiting")


def _columns(view: Any) -> dict[str, Any]:
    primary, backup = (server.short_form() if server else "none" for server in (view.primary, view.backup))
    return {"view_number": view.number, "view_primary": primary, "view_backup": backup}
