"""``Uptime``: the faults that a trace shows during a period.

A specification promises progress only under a premise, such as a connected majority. A check reads that
premise from the trace before it reports missing progress.

    uptime = Uptime(run, start, healthy_delay_ms=10)
    uptime.stopped  # {"n2"}, if only n2 was down at some point since row `start` of the trace
"""

from collections import defaultdict
from collections.abc import Collection, Container
from typing import Any

from labkit.nodes.events import Row
from labkit.nodes.message import NodeId
from labkit.nodes.trace import TIME
from labkit.runs.simulator.simulation import Simulation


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
        """The links that were cut, or lost, delayed or duplicated a message (even one to a stopped node)."""
        self.used: set[tuple[NodeId, NodeId]] = set()
        """The links that delivered a message."""
        self._end = len(run.trace) if end is None else end
        self._read_faults(run, start)
        self._read_messages(run, start, healthy_delay_ms * 1000, exempt)

    def _read_faults(self, run: Simulation, start: int) -> None:
        """Follow the faults from the beginning of the run, and record those in force from row `start` on."""
        stopped: set[NodeId] = set()
        cuts: Collection[tuple[NodeId, NodeId]] = ()
        clocks: dict[NodeId, tuple[int, int]] = {}

        def record_current_faults() -> None:
            self.stopped.update(stopped)
            self.faulty.update(cuts)
            self.inaccurate.update(node_id for node_id, (_, drift_ppm) in clocks.items() if drift_ppm)

        for index, (_, kind, node, *_) in enumerate(run.trace.rows[: self._end]):
            if index >= start:
                record_current_faults()
            if kind in ("crash", "pause"):
                stopped.add(node)
            elif kind in ("start", "resume"):
                stopped.discard(node)
            elif kind == "net" and index in run.fault_details:  # the cut links and the clocks from now on
                cuts, clocks = run.fault_details[index]
        record_current_faults()

    def _read_messages(self, run: Simulation, start: int, limit_us: float, exempt: Container[Any]) -> None:
        """Match sends with deliveries. This also finds the messages that a scenario drops or holds back."""
        rows = run.trace.rows[start : self._end]
        end_us = run.trace.rows[self._end][TIME] if self._end < len(run.trace) else run.now_us
        arrivals = _arrival_times(rows)
        for sent_us, kind, source, destination, message, message_id in rows:
            if kind != "send" or (source, destination, message) in exempt:
                continue
            if arrivals[message_id]:
                self.used.add((source, destination))
            times = arrivals[message_id] or [end_us]  # a message that is still in flight can be late already
            is_duplicated = len(times) > 1
            is_late = times[0] > sent_us + limit_us
            if is_duplicated or is_late:
                self.faulty.add((source, destination))


def _arrival_times(rows: Collection[Row]) -> defaultdict[int, list[int]]:
    """Map each message's id to the times at which it was delivered."""
    arrivals = defaultdict(list)
    for time_us, kind, _, _, _, message_id in rows:
        if kind == "deliver":
            arrivals[message_id].append(time_us)
    return arrivals
