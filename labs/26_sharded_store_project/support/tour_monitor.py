"""The state that the tour shows: the shards' owners, and the shards in each replica's store.

It comes from the controller's replies, and from what the given log saves and reports. A cluster has its own
copies of the message classes, so messages are recognized by name.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any
from weakref import WeakKeyDictionary

from given import CONTROLLER, SHARDS, Config, GroupId, group_of

from labkit import Cluster, NodeId
from labkit.testing import Event
from support.traces import is_report

CHANGES = "store changes"


class Monitor:
    """Follows the events of one cluster."""

    def __init__(self, ids: tuple[NodeId, ...]) -> None:
        self.ids = ids
        self.positions: dict[str, int] = {}
        self.config: Any = Config()
        self.views = dict.fromkeys(ids, 0)  # the latest view that has started at each replica
        self._applied = dict.fromkeys(ids, 0)
        self._snapshots = dict.fromkeys(ids, 0)
        self._changes: dict[GroupId, dict[int, tuple[Any, ...]]] = defaultdict(dict)  # by log index
        self._writes: dict[tuple[int, int], Any] = {}  # by shard and version

    def on_event(self, event: Event) -> None:
        """Note a new configuration, a view change, or the progress of a replica's state machine."""
        id = event.node
        if id not in self.ids:
            return
        if event.kind == "start":
            self._applied[id] = self._snapshots[id]
        elif event.kind == "save":
            self._on_save(id, dict(event.data))
        elif is_report(event):
            self._on_report(id, event.data[1])
        elif event.kind == "send" and type(event.data).__name__ == "ClientReply":
            result = event.data.result
            if type(result).__name__ == "Config" and result.number > self.config.number:
                self.config = result

    def is_leader(self, id: NodeId) -> bool:
        """Whether this replica leads the latest view that has started at it."""
        replicas = [other for other in self.ids if group_of(other) == group_of(id)]
        return replicas[self.views[id] % len(replicas)] == id

    def store(self, id: NodeId) -> dict[int, dict[str, str]]:
        """Return the keys and values of each shard in a replica's store.

        A replica that restores a snapshot reports nothing, so this replays the changes of its whole group.
        """
        versions: dict[int, int] = {}
        for index, changes in sorted(self._changes[group_of(id)].items()):
            for change in changes if index <= self._applied[id] else ():
                versions[change.shard] = change.version
                if change.kind == "delete":
                    del versions[change.shard]
        return {shard: self._contents(shard, version) for shard, version in sorted(versions.items())}

    def _contents(self, shard: int, version: int) -> dict[str, str]:
        writes = (self._writes.get((shard, number)) for number in range(1, version + 1))
        values = {write.key: write.value for write in writes if write}
        return {key: value for key, value in values.items() if value is not None}

    def _on_save(self, id: NodeId, saved: dict[str, Any]) -> None:
        self.views[id] = saved.get("vr_normal_view", self.views[id])
        if "vr_snapshot" in saved:
            self._snapshots[id] = saved["vr_snapshot"].index
            self._applied[id] = max(self._applied[id], self._snapshots[id])

    def _on_report(self, id: NodeId, report: Any) -> None:
        self._applied[id] = max(self._applied[id], report.index)
        if report.changes:
            self._changes[group_of(id)][report.index] = report.changes
        self._writes |= {(one.shard, one.version): one for one in report.changes if one.kind == "write"}


def store_changes(event: Event) -> Iterator[tuple[tuple[str, GroupId, int], frozenset[Any]]]:
    """Derive the invariant that a log entry makes the same changes to the store of every replica."""
    if is_report(event):
        report = event.data[1]
        yield (CHANGES, group_of(event.node), report.index), frozenset(report.changes)


_MONITORS: WeakKeyDictionary[Cluster, Monitor] = WeakKeyDictionary()


def monitor_of(cluster: Cluster) -> Monitor:
    """Return the cluster's monitor, after it has read the new events."""
    monitor = _MONITORS.setdefault(cluster, Monitor(cluster.system.node_ids))
    for event in cluster.unread_events(monitor.positions):
        monitor.on_event(event)
    return monitor


def states(cluster: Cluster) -> dict[NodeId, dict[str, Any]]:
    """Return each server's state for the panel."""
    monitor = monitor_of(cluster)
    found: dict[NodeId, dict[str, Any]] = {}
    for id in monitor.ids:
        if group_of(id) == CONTROLLER:
            owners = {shard: monitor.config.shards[shard] or "none" for shard in range(SHARDS)}
            found[id] = {"role": f"config {monitor.config.number}", "by_shard": owners}
        else:
            values = {shard: " ".join(data.values()) or "empty" for shard, data in monitor.store(id).items()}
            role = "leader" if monitor.is_leader(id) else "backup"
            found[id] = {"role": role, "view": monitor.views[id], "by_shard": values}
    return found


def display(_id: NodeId, state: Any, show: Any) -> None:
    """Show one column for each shard."""
    show.table("by_shard", "shards: the owner according to ctla, and the balance in each store")
    show.leads(state["role"] == "leader")
