"""Decides from a trace whether the time limits of the specification applied during a part of a run."""

from __future__ import annotations

from collections.abc import Collection
from itertools import combinations, permutations

from checks.limits import HEALTHY_DELAY_MS
from labkit import NodeId, Simulation
from labkit.testing import Uptime


class MajorityUptime(Uptime):
    """Finds the majorities that were healthy from row `start` of a run's trace until now."""

    def __init__(self, run: Simulation, start: int) -> None:
        super().__init__(run, start, HEALTHY_DELAY_MS)
        self.servers = run.system.node_ids

    def is_healthy(
        self, group: Collection[NodeId], clients: Collection[NodeId] = (), despite: Collection[NodeId] = ()
    ) -> bool:
        """Whether `group` was a healthy majority that `clients` could reach, and the others were cut off.

        The servers in `despite` may have had inaccurate clocks, and need not have been cut off.
        """
        members = set(group)
        outsiders = set(self.servers) - members - set(despite)
        return (
            2 * len(members) > len(self.servers)
            and members.isdisjoint(self.stopped | self.inaccurate.difference(despite))
            and self.faulty.isdisjoint(permutations([*group, *clients], 2))
            and not any(members.intersection(link) and outsiders.intersection(link) for link in self.used)
        )

    def has_healthy_majority(self, clients: Collection[NodeId]) -> bool:
        """Whether `is_healthy` holds for any group of servers."""
        sizes = range(len(self.servers), 0, -1)
        groups = (group for size in sizes for group in combinations(self.servers, size))
        return any(self.is_healthy(group, clients) for group in groups)
