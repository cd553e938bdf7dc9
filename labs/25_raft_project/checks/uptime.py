"""Decides from a trace whether the time limits of the specification applied during a part of a run."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from itertools import combinations, permutations

from checks.limits import HEALTHY_DELAY_MS
from labkit import NodeId, Simulation


class Uptime:
    """The state of the servers and links from row `start` of a run's trace until now."""

    def __init__(self, run: Simulation, start: int) -> None:
        self.servers = run.system.node_ids
        self.stopped: set[NodeId] = set()
        """The servers that were down or paused at some point."""
        self.inaccurate: set[NodeId] = set()
        """The servers whose clocks ran at the wrong rate at some point."""
        self.faulty: set[tuple[NodeId, NodeId]] = set()
        """The links that were cut, or that lost, delayed or duplicated a message."""
        self.used: set[tuple[NodeId, NodeId]] = set()
        """The links that delivered a message."""
        self._read_faults(run, start)
        self._read_messages(run, start)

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

    def _read_faults(self, run: Simulation, start: int) -> None:
        stopped: set[NodeId] = set()
        cuts: Collection[tuple[NodeId, NodeId]] = ()
        clocks: dict[NodeId, tuple[int, int]] = {}

        def record() -> None:
            self.stopped.update(stopped)
            self.faulty.update(cuts)
            self.inaccurate.update(id for id, (_, drift_ppm) in clocks.items() if drift_ppm)

        for row, (_, kind, node, *_) in enumerate(run.trace.rows):
            if row >= start:
                record()
            if kind in ("crash", "pause"):
                stopped.add(node)
            elif kind in ("start", "resume"):
                stopped.discard(node)
            elif kind == "net" and row in run.fault_details:
                cuts, clocks = run.fault_details[row]
        record()

    def _read_messages(self, run: Simulation, start: int) -> None:
        """Match sends with deliveries. This also finds the messages that a scenario drops or holds back."""
        rows, limit_us = run.trace.rows[start:], HEALTHY_DELAY_MS * 1000
        arrivals: dict[int, list[int]] = defaultdict(list)
        for time_us, kind, _, _, _, number in rows:
            if kind == "deliver":
                arrivals[number].append(time_us)
        for time_us, kind, source, destination, _, number in rows:
            if kind != "send":
                continue
            if arrivals[number]:
                self.used.add((source, destination))
            times = arrivals[number] or [run.now_us]  # a message that is still in flight can be late already
            if len(times) > 1 or times[0] > time_us + limit_us:
                self.faulty.add((source, destination))
