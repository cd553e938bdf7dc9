"""``cluster.network``: the interface of a simulation's ``network``, for links between real processes."""

from collections.abc import Callable
from typing import Any

from labkit.nodes.message import NodeId
from labkit.runs.network import Network


class Links:
    """Inspects and changes a cluster's links. Each change is sent to all node and client processes.

    `network` is the cluster's local copy of the link settings, and `heal` restores links. The other changes
    are delegated to the methods of `cluster`, a ``Cluster``.
    """

    def __init__(
        self, cluster: Any, network: Network, heal: Callable[[NodeId | None, NodeId | None], None]
    ) -> None:
        self._network = network
        self._heal = heal
        self.is_cut = network.is_cut
        self.cut = cluster.cut
        self.partition = cluster.partition
        self.set_link = cluster.set_link
        self.slow = cluster.slow

    @property
    def cuts(self) -> frozenset[tuple[NodeId, NodeId]]:
        """The (source, destination) pairs that are currently cut."""
        return self._network.cuts

    def heal(self, source: NodeId | None = None, destination: NodeId | None = None) -> None:
        """Restore a one-way link (two arguments), a node's links (one argument) or all links (default)."""
        self._heal(source, destination)
