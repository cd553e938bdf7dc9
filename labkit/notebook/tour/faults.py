"""Notice the faults that a learner injects between the steps of a tour, and undo them.

A *member* is a node or a client. The *script* is the tour's own steps, whose faults must stay. A cluster logs
each *link change* as a call on its network: (method name, arguments, keyword arguments).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict
from typing import Any, NamedTuple

from labkit.cluster import Cluster
from labkit.nodes.message import NodeId
from labkit.runs.network import Link

CHANGES = {"down": "was killed", "paused": "is paused", "up": "is running again"}


class Faults(NamedTuple):
    """The faults of a cluster at one moment: each member's status and process, and the link changes."""

    status: dict[NodeId, str]
    pids: dict[NodeId, int]
    link_changes: int  # how many there have been
    cuts: frozenset[tuple[NodeId, NodeId]]

    @classmethod
    def of(cls, cluster: Cluster) -> Faults:
        """Return the cluster's current faults."""
        members = [member for member, _ in cluster.system.members]
        status = {member: _status(cluster, member) for member in members}
        pids = {member: cluster.pid_of(member) for member in members}
        return cls(status, pids, len(cluster.link_changes), frozenset(cluster.network.cuts))

    def changes_since(self, before: Faults) -> list[str]:
        """Describe the differences from `before`, as clauses."""
        clauses = []
        for member, status in self.status.items():
            if status != before.status[member] or self.pids[member] != before.pids[member]:
                clauses.append(f"{member} (process {self.pids[member]}) {CHANGES[status]}")
        if self.link_changes != before.link_changes:
            clauses.append("the links have changed")
        return clauses


def restore(cluster: Cluster, wanted: Faults, link: Link, script_changes: Sequence[Any]) -> list[str]:
    """Return a cluster to the `wanted` faults, and describe each action as a clause.

    The links began as `link`, and the script has made the `script_changes` to them.
    """
    now = Faults.of(cluster)
    clauses = []
    if now.link_changes != wanted.link_changes:
        _restore_links(cluster, wanted, link, script_changes)
        clauses.append("restored the links")
    for member, status in wanted.status.items():
        if status != now.status[member]:
            clauses.append(_restore_member(cluster, member, status))
    return clauses


def _status(cluster: Cluster, member: NodeId) -> str:
    if cluster.is_paused(member):
        return "paused"
    return "up" if cluster.is_up(member) else "down"


def _restore_member(cluster: Cluster, member: NodeId, status: str) -> str:
    if status == "down":
        cluster.crash(member)
        return f"killed {member}"
    if cluster.is_paused(member):
        cluster.resume(member)
        return f"resumed {member}"
    cluster.restart(member)
    if status == "paused":
        cluster.pause(member)
        return f"paused {member}"
    return f"restarted {member}"


def _restore_links(cluster: Cluster, wanted: Faults, link: Link, script_changes: Sequence[Any]) -> None:
    """Heal all links only if necessary, because that briefly opens the script's partition."""
    learner_changes = cluster.link_changes[wanted.link_changes :]
    must_heal = any(method in ("heal", "slow") for method, *_ in learner_changes)
    if must_heal:
        cluster.heal()
    else:
        for source, destination in sorted(frozenset(cluster.network.cuts) - wanted.cuts):
            cluster.network.heal(source, destination)
    cluster.set_link(**asdict(link))
    for method, arguments, keywords in script_changes:
        if must_heal or method == "set_link":
            getattr(cluster.network, method)(*arguments, **keywords)
