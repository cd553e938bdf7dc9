"""``cluster.network``: the interface of a simulation's ``network``, for links between real processes."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit.nodes import network_change
from labkit.nodes.message import NodeId
from labkit.runs.network import Network


class Links:
    """Inspects and changes a cluster's links. Each change is sent to all node and client processes."""

    def __init__(self, cluster: Any, network: Network, heal: Callable[..., None]) -> None:
        self._network, self._heal, self.is_cut = network, heal, network.is_cut
        self.cut, self.partition = cluster.cut, cluster.partition
        self.set_link, self.slow = cluster.set_link, cluster.slow

    @property
    def cuts(self) -> frozenset[tuple[NodeId, NodeId]]:
        """The (source, destination) pairs that are currently cut."""
        return self._network.cuts

    def heal(self, source: NodeId | None = None, destination: NodeId | None = None) -> None:
        """Restore a one-way link (two arguments), a node's links (one argument) or all links (default)."""
        self._heal("", network_change.heal_link(source, destination), "heal", source, destination)
