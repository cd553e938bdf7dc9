"""Describe the faults of a run in the rows of an examiner's sheet."""

from __future__ import annotations

from collections.abc import Iterable

from grading.oral.continuation import REPAIRED
from grading.oral.wording import joined
from labkit.nodes.network_change import NetworkChange
from labkit.nodes.trace import Event

FAULT_MAX = 150
FAULT_KINDS = ("crash", "pause", "resume", "net", "note")


def is_fault(event: Event) -> bool:
    """Whether a sheet lists an event as a fault. A copy of a message shows where it arrives."""
    if event.kind == "net":
        return event.data.action not in ("copy", "end copy", "clock", "normal clock")
    return event.kind in FAULT_KINDS or (event.kind == "start" and event.id > 1)


def is_repair(event: Event) -> bool:
    """Whether an event only ends a fault of the network."""
    if event.kind == "net":
        return event.data.action in ("heal", "lift", "reliable")
    return event.kind == "note" and event.data == REPAIRED


def fault_text(events: Iterable[Event]) -> str:
    """Describe simultaneous faults, with crashes and restarts first."""
    verbs = {"crash": "crash", "start": "restart", "pause": "pause", "resume": "resumption"}
    groups: dict[str, list[str]] = {}
    is_repaired = False
    for event in events:
        if event.data == REPAIRED:  # this says more than the other changes to the network
            groups, is_repaired = {text: ids for text, ids in groups.items() if ids} | {REPAIRED: []}, True
        if event.kind in verbs:
            groups.setdefault(f"{verbs[event.kind]} of ", []).append(event.node)
        elif not is_repaired:
            groups.setdefault(_network_text(event), [])
    ordered = sorted(groups.items(), key=lambda item: not item[1])
    return joined([text + ", ".join(ids) for text, ids in ordered], FAULT_MAX)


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
    heals_all = change.action == "heal" and not (change.links or change.nodes)
    return "all links connected" if heals_all else str(change)
