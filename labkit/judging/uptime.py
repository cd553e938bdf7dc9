"""``Uptime``: the faults that a trace shows during a period.

A specification promises progress only under a premise, such as a connected majority. A check reads that
premise from the trace before it reports missing progress.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Container
from typing import Any

from labkit.nodes.message import NodeId
from labkit.runs.simulation import Simulation


class Uptime:
    """The state of the nodes and links from row `start` of a run's trace up to row `end`, or until now.

    A healthy link delivers each message once, within `healthy_delay_ms`. `exempt` has the messages whose loss
    the specification does not count as a fault, each as (source, destination, message).
    """

    def __init__(
        self,
        run: Simulation,
        start: int,
        healthy_delay_ms: float,
        exempt: Container[Any] = (),
        *,
        end: int | None = None,
    ) -> None:
        self.stopped: set[NodeId] = set()
        """The nodes that were down or paused at some point."""
        self.inaccurate: set[NodeId] = set()
        """The nodes whose clocks ran at the wrong rate at some point."""
        self.faulty: set[tuple[NodeId, NodeId]] = set()
        """The links that were cut, or that lost, delayed or duplicated a message, also to a stopped node."""
        self.used: set[tuple[NodeId, NodeId]] = set()
        """The links that delivered a message."""
        self._end = len(run.trace) if end is None else end
        self._read_faults(run, start)
        self._read_messages(run, start, healthy_delay_ms * 1000, exempt)

    def _read_faults(self, run: Simulation, start: int) -> None:
        stopped: set[NodeId] = set()
        cuts: Collection[tuple[NodeId, NodeId]] = ()
        clocks: dict[NodeId, tuple[int, int]] = {}

        def record() -> None:
            self.stopped.update(stopped)
            self.faulty.update(cuts)
            self.inaccurate.update(id for id, (_, drift_ppm) in clocks.items() if drift_ppm)

        for row, (_, kind, node, *_) in enumerate(run.trace.rows[: self._end]):
            if row >= start:
                record()
            if kind in ("crash", "pause"):
                stopped.add(node)
            elif kind in ("start", "resume"):
                stopped.discard(node)
            elif kind == "net" and row in run.fault_details:
                cuts, clocks = run.fault_details[row]
        record()

    def _read_messages(self, run: Simulation, start: int, limit_us: float, exempt: Container[Any]) -> None:
        """Match sends with deliveries. This also finds the messages that a scenario drops or holds back."""
        rows = run.trace.rows[start : self._end]
        end_us = run.trace.rows[self._end][0] if self._end < len(run.trace) else run.now_us
        arrivals: dict[int, list[int]] = defaultdict(list)
        for time_us, kind, _, _, _, number in rows:
            if kind == "deliver":
                arrivals[number].append(time_us)
        for time_us, kind, source, destination, message, number in rows:
            if kind != "send" or (source, destination, message) in exempt:
                continue
            if arrivals[number]:
                self.used.add((source, destination))
            times = arrivals[number] or [end_us]  # a message that is still in flight can be late already
            if len(times) > 1 or times[0] > time_us + limit_us:
                self.faulty.add((source, destination))
