"""Count the replies to a request, for a store that declares its quorums.

The class that collects the replies, either the client or the replica in its region, declares how many
each phase of a "read" or a "write" needs. A replica that collects replies counts itself.

    @classmethod
    def quorum_sizes(cls, kind):
        return (3, 3)
"""

from __future__ import annotations

from typing import NamedTuple

from labkit import Operation

from .messages import Handler
from .regions import REGIONS, region_of
from .stores import StoreLike


class Phase(NamedTuple):
    """One phase of a request: its quorum size, and when each region's reply was counted."""

    needed: int
    start_ms: float
    replies: dict[str, float]


def phases_of(request: Operation, caused: list[Handler], store: StoreLike) -> list[Phase]:
    """The phases that a request has begun, or none if the store declares no quorums or ignores them."""
    local = next(id for id, region in REGIONS.items() if region == region_of(request.client))
    for coordinator, role in ((request.client, store.client), (local, store.nodes[local])):
        if callable(declared := getattr(role, "quorum_sizes", None)):
            phases = _count(caused, coordinator, list(declared(request.f)))
            is_misdeclared = request.outcome == "ok" and not all(map(_has_quorum, phases))
            return [] if is_misdeclared else phases
    return []


def _count(caused: list[Handler], coordinator: str, sizes: list[int]) -> list[Phase]:
    """A reply counts for the phase whose message it answers, so late and duplicate replies do not."""
    phases: list[Phase] = []
    phase_of: dict[Handler | None, Phase | None] = {}
    for handler in caused:
        event = handler.event
        phase = phase_of[handler] = phase_of.get(handler.cause)
        if event.node != coordinator:
            continue
        if phase and event.peer in REGIONS and not _has_quorum(phase):
            phase.replies.setdefault(REGIONS[event.peer], handler.time_ms)
        asks_replicas = any(message.destination in REGIONS for message in handler.sent)
        while sizes and (not phases or (asks_replicas and _has_quorum(phases[-1]))):
            own_reply = {REGIONS[coordinator]: handler.time_ms} if coordinator in REGIONS else {}
            phases.append(Phase(sizes.pop(0), handler.time_ms, own_reply))
        phase_of[handler] = phases[-1] if phases else None
    return phases


def _has_quorum(phase: Phase) -> bool:
    return len(phase.replies) >= phase.needed
