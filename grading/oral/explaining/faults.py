"""Find the faults in a run's trace, and describe them for the examiner's sheet of an oral check.

Faults are crashes, restarts, pauses and changes to the network. Simultaneous ones share a row of the sheet.
``REPAIRED`` is the trace's note "the network is reliable from here on".
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby, islice

from grading.oral.changes.continuation import REPAIRED
from grading.oral.explaining.wording import joined
from labkit.nodes.text.network_change import NetworkChange
from labkit.nodes.trace import Event, Trace
from labkit.reports.recording.run_step import RunStep

FAULT_MAX = 150
"""The number of characters for one row's faults."""
EARLIER_FAULTS_MAX = 3
"""How many groups of faults before the decisive step are considered."""
FAULT_KINDS = ("crash", "pause", "resume", "net", "note")
"""Kinds of trace event. A "net" event has a NetworkChange as its data, and a "note" has a text."""
REPAIR_ACTIONS = ("heal", "lift", "reliable")  # "lift" stops dropping or holding back selected messages
DUPLICATION_ACTIONS = ("copy", "end copy")
CLOCK_ACTIONS = ("clock", "normal clock")
NODE_FAULTS = {"crash": "crash", "start": "restart", "pause": "pause", "resume": "resumption"}
"""The noun for each kind of fault that affects one node."""


@dataclass(frozen=True, eq=False)
class FaultGroup:
    """Faults at the same instant. `row` is the index of the first one in the trace."""

    row: int
    events: list[Event]

    @property
    def outages(self) -> set[str]:
        """The nodes that crash or restart."""
        return {event.node for event in self.events if event.kind in ("crash", "start")}

    @property
    def only_repairs(self) -> bool:
        """Whether the events only end faults of the network."""
        return all(is_repair(event) for event in self.events)


def ranked_faults(trace: Trace, outline: Sequence[RunStep], end: int | None) -> list[FaultGroup]:
    """Return the faults before the row `end`, most relevant first. `outline` starts with the decisive step.

    Crashes and restarts of the outline's nodes, and the faults just before and after the decisive step, come
    first. Repairs of the network come last. A restart that the outline shows is left out.
    """
    decisive_row = outline[0].row
    shown = {step.row for step in outline}
    events = {row: event for row, event in islice(enumerate(trace), end) if row not in shown}
    groups = _fault_groups(events, split_at=decisive_row)
    earlier = [group for group in groups if group.row < decisive_row]
    later = groups[len(earlier) :]
    adjacent = earlier[-1:] + later[:1]
    outline_nodes = {step.node for step in outline}

    def irrelevance(group: FaultGroup) -> tuple[int, ...]:
        is_related = group in adjacent or bool(group.outages & outline_nodes)
        distance = abs(group.row - decisive_row)
        return group.only_repairs, not is_related, not group.outages, distance

    return sorted(earlier[-EARLIER_FAULTS_MAX:] + later, key=irrelevance)


def _fault_groups(events: Mapping[int, Event], split_at: int) -> list[FaultGroup]:
    """Group the faults among `events`, which are keyed by trace row. No group spans the row `split_at`."""
    fault_rows = [row for row, event in events.items() if is_fault(event)]
    groups = []
    for _, simultaneous in groupby(fault_rows, key=lambda row: (events[row].time_us, row > split_at)):
        rows = list(simultaneous)
        groups.append(FaultGroup(rows[0], [events[row] for row in rows]))
    return groups


def is_fault(event: Event) -> bool:
    """Whether a sheet lists an event as a fault. A duplicated message is shown where it arrives instead."""
    if event.kind == "net":
        return event.data.action not in (*DUPLICATION_ACTIONS, *CLOCK_ACTIONS)
    is_restart = event.kind == "start" and event.id > 1  # the id counts the node's boots
    return event.kind in FAULT_KINDS or is_restart


def is_repair(event: Event) -> bool:
    """Whether an event only ends a fault of the network."""
    if event.kind == "net":
        return event.data.action in REPAIR_ACTIONS
    return event.kind == "note" and event.data == REPAIRED


def fault_text(events: Iterable[Event]) -> str:
    """Describe simultaneous faults, with crashes and restarts first."""
    nodes_by_fault: dict[str, list[str]] = {}
    network_texts: list[str] = []
    is_repaired = False
    for event in events:
        if event.data == REPAIRED:  # this says more than the other changes to the network
            network_texts = [REPAIRED]
            is_repaired = True
        if event.kind in NODE_FAULTS:
            nodes_by_fault.setdefault(NODE_FAULTS[event.kind], []).append(event.node)
        elif not is_repaired:
            network_texts.append(_network_text(event))

    node_texts = [f"{fault} of {', '.join(nodes)}" for fault, nodes in nodes_by_fault.items()]
    return joined([*node_texts, *dict.fromkeys(network_texts)], FAULT_MAX)


def _network_text(event: Event) -> str:
    change = event.data
    if not isinstance(change, NetworkChange):  # a note
        return str(change)
    if change.action == "cut" and len(change.links) == 1:
        ((source, destination),) = change.links
        return f"link cut: {source} → {destination}"
    if change.action == "cut":
        return f"partition {change}"
    if change.action == "reliable":
        return "reliable delivery"
    heals_all = change.action == "heal" and not change.links and not change.nodes
    return "all links connected" if heals_all else str(change)
