"""Record the events and states of one step, from which ``drawing`` makes its picture."""

from bisect import bisect_left
from collections.abc import Collection, Mapping, Sequence
from copy import copy
from dataclasses import dataclass
from operator import itemgetter
from typing import Any, NamedTuple

from labkit.course.tour.cards import state_cards
from labkit.course.tour.panel import TourPanel
from labkit.course.tour.run import Drawing, EventKey, event_key
from labkit.course.tour.script import Script
from labkit.course.tour.selection import Message, messages_in
from labkit.figures.cards import Card
from labkit.nodes.facts import RAISED
from labkit.nodes.history import History, Operation
from labkit.nodes.message import NodeId
from labkit.nodes.text.network_change import LinkEnds
from labkit.nodes.trace import KIND, NODE, TIME, Trace
from labkit.support.state.conflicts import Mark
from labkit.support.state.replica_rows import Replica

ROUTINE_US = 1_000_000
"""How far before a step to look for routine messages, at a time scale of 1."""
EVENTS_MAX = 20_000
"""Of a longer step, only the beginning is drawn or, if it failed, the end."""


class StepStart(NamedTuple):
    """The cluster just before a step. `time_us` is on the trace's clock."""

    replicas: Mapping[NodeId, Replica]
    cuts: Collection[LinkEnds]
    time_us: float


@dataclass(frozen=True)
class StepRecord:
    """The events and states of one step."""

    script: Script
    drawing: Drawing
    members: Sequence[NodeId]  # those that the tour shows
    began_us: float
    end: int  # the length of the cluster's trace after the step
    trace: Trace  # a result of ``excerpt``
    sent: int  # the number of messages, including those beyond EVENTS_MAX
    messages: Sequence[Message]
    earlier: Sequence[Message]  # from shortly before the step
    cuts: Collection[LinkEnds]  # after the step or, if there are none, before it
    cards: Mapping[NodeId, tuple[Card, Card]]
    requests: Mapping[NodeId, Sequence[Operation]]
    has_failed: bool
    marks: Sequence[Mark]  # of its failure
    culprits: Mapping[EventKey, str]  # the events that a violation or the marks name, with their callouts
    is_conflict: bool  # they name several events, some perhaps before the step, and any one may be correct


def record_step(
    script: Script, panel: TourPanel, start: StepStart, drawing: Drawing, *, has_failed: bool
) -> StepRecord:
    """Read the outcome of the step that has just ended. `drawing` has the choices of its author."""
    after = panel.public_replicas()
    trace = panel.cluster.trace
    began_us = min([start.time_us, *(key.time_us for key in (*(drawing.sends or ()), *drawing.timers))])
    before = start.replicas if began_us == start.time_us else {}  # an earlier state is unknown
    first = index_at(trace, began_us)

    marks = tuple(panel.latest_marks) if has_failed else ()
    claims = _claims(panel, marks)
    rows = {row: text for row, text in claims.items() if first <= row < len(trace)}
    culprits = {event_key(trace[row]): text for row, text in rows.items()}
    last = max(rows, default=len(trace))
    if has_failed and last >= EVENTS_MAX:
        began_us = max(began_us, trace[last - EVENTS_MAX + 1].time_us or 0)
    limit = index_at(trace, began_us) + EVENTS_MAX

    recent = trace.rows[index_at(trace, began_us - ROUTINE_US * script.time_scale) : limit]
    messages = messages_in(Trace(trace.nodes, recent), culprits, script.system.client_ids)
    earlier = [message for message in messages if (message.send.time_us or 0) < began_us]
    return StepRecord(
        script=script,
        drawing=drawing,
        members=tuple(panel.nodes),
        began_us=began_us,
        end=len(trace),
        trace=excerpt(trace, began_us, limit),
        sent=sum(row[KIND] == "send" for row in trace.rows[first:]),
        messages=messages[len(earlier) :],
        earlier=earlier,
        cuts=panel.cuts or start.cuts,
        cards=state_cards(script, before, after, panel.marked_cells),
        requests=_requests_since(panel.cluster.history, began_us),
        has_failed=has_failed,
        marks=marks,
        culprits=culprits,
        is_conflict=len(claims) > 1,
    )


def _claims(panel: TourPanel, marks: Sequence[Mark]) -> dict[int, str]:
    """Return the callouts of the events that the marks name, or else the violation, by their rows."""
    claims = {mark.row: mark.claim for mark in marks if mark.row and mark.claim}
    if not claims and (violation := panel.known_violation):
        claims = {mark.row: mark.claim for mark in violation.marks if mark.row and mark.claim}
        claims.setdefault(violation.at, "raises an exception" if violation.rule == RAISED else "violation")
    return claims


def _requests_since(history: History, time_us: float) -> dict[NodeId, list[Operation]]:
    requests: dict[NodeId, list[Operation]] = {}
    for operation in history:
        if operation.returned_us is None or operation.returned_us >= time_us:
            requests.setdefault(operation.client, []).append(copy(operation))
    return requests


def index_at(trace: Trace, time_us: float) -> int:
    """Return the index of the first event from `time_us` on."""
    return bisect_left(trace.rows, time_us, key=itemgetter(TIME))


def excerpt(trace: Trace, start_us: float, end: int) -> Trace:
    """Return the events from `start_us` to the index `end`, after the faults that may still affect them."""
    start = index_at(trace, start_us)
    earlier = trace.rows[:start]
    latest = {row[NODE]: row for row in earlier if row[KIND] in ("start", "crash", "pause", "resume")}
    faults = [row for row in earlier if row[KIND] == "net"]
    faults += [row for row in latest.values() if row[KIND] in ("crash", "pause")]
    moved: list[Any] = [(int(start_us) - 1, *fields) for _time, *fields in faults]
    return Trace(trace.nodes, moved + trace.rows[start:end])
