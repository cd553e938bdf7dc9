"""``StepCapture``: the events and states of one step, from which its picture is made."""

from __future__ import annotations

import sys
from bisect import bisect_left
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from copy import copy, deepcopy
from operator import itemgetter
from typing import Any

from labkit.figures.cards import Card, Value
from labkit.figures.diagrams.columns import in_columns
from labkit.figures.diagrams.partitions import band_lanes
from labkit.figures.diagrams.reading import scene_of
from labkit.figures.diagrams.scene import MarkerCode, Scene, Span, arrow_type
from labkit.nodes.facts import RAISED
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.trace import KIND, NODE, TIME, Event, Trace
from labkit.notebook.tour.cards import add_request, state_cards
from labkit.notebook.tour.panel import TourPanel
from labkit.notebook.tour.picture import StepPicture
from labkit.notebook.tour.run import Drawing, event_key
from labkit.notebook.tour.script import Script
from labkit.notebook.tour.selection import Message, messages_in, ranked, without_repeats, without_routine

ARROWS_MAX = 24
FAILED_ARROWS_MAX = 14
COLUMNS_MAX = 12
LANES_MAX = 5
"""Idle servers are drawn only if the picture then has at most this many lanes."""
ROUTINE_US = 1_000_000
"""How far before a step to look for routine messages, at a time scale of 1."""
FAULT_CAPTIONS = {"crash": "killed", "start": "restarts", "pause": "paused", "resume": "resumes"}
EVENTS_MAX = 20_000
"""Of a longer step, only the beginning is drawn or, if it failed, the end."""


class StepCapture:
    """Create it just before a step, and call ``finish`` just after it."""

    def __init__(self, script: Script, panel: TourPanel) -> None:
        self._script = script
        self._panel = panel
        self._before = panel.public_replicas()
        self._cuts = panel.cuts
        self.began_us = panel.cluster.now_ms * 1000 * script.time_scale
        """When the step began, on the trace's clock."""
        self.end = sys.maxsize
        """The length of the trace after the step."""

    def finish(self, drawing: Drawing, *, has_failed: bool) -> None:
        """Read the step's outcome. `drawing` has the choices of its author."""
        panel = self._panel
        self._drawing = drawing
        self._suspects = {mark.node for mark in panel.latest_marks} if has_failed else None
        self._arrows_max = FAILED_ARROWS_MAX if has_failed else ARROWS_MAX
        after = panel.public_replicas()
        self._cuts = panel.cuts or self._cuts

        earliest_us = min(
            (key.time_us for key in (*(drawing.sends or ()), *drawing.timers)), default=self.began_us
        )
        if earliest_us < self.began_us:  # the state at that time is unknown
            self.began_us = earliest_us
            self._before = {}
        self._read_trace(panel.cluster.trace)
        self._cards = state_cards(self._script, self._before, after, panel.marked_cells)
        self._requests: dict[NodeId, list[Operation]] = {}
        for operation in panel.cluster.history:
            if operation.returned_us is None or operation.returned_us >= self.began_us:
                self._requests.setdefault(operation.client, []).append(copy(operation))

    def _read_trace(self, trace: Trace) -> None:
        def index_at(time_us: float) -> int:
            return bisect_left(trace.rows, time_us, key=itemgetter(TIME))

        self._sent = sum(row[KIND] == "send" for row in trace.rows[index_at(self.began_us) :])
        self.end = len(trace)
        culprits = {
            row: text for row, text in self._culprit_rows() if index_at(self.began_us) <= row < self.end
        }
        self._culprits = {event_key(trace[row]): text for row, text in culprits.items()}
        last = max(culprits, default=self.end)
        if self._suspects is not None and last >= EVENTS_MAX:
            self.began_us = max(self.began_us, trace[last - EVENTS_MAX + 1].time_us or 0)
        end = index_at(self.began_us) + EVENTS_MAX
        self._trace = excerpt(trace, self.began_us, end)

        recent = trace.rows[index_at(self.began_us - ROUTINE_US * self._script.time_scale) : end]
        messages = messages_in(Trace(trace.nodes, recent), self._culprits)
        self._earlier = [message for message in messages if (message.send.time_us or 0) < self.began_us]
        self._messages = messages[len(self._earlier) :]

    def _culprit_rows(self) -> Iterator[tuple[int, str]]:
        """Yield the rows of the trace that a violation or the step's failure names, each with its callout."""
        if violation := self._panel.known_violation:
            yield from ((mark.row, mark.claim) for mark in violation.marks if mark.row is not None)
            yield violation.at, "raises an exception" if violation.rule == RAISED else "violation"
        yield from ((mark.row, mark.claim) for mark in self._panel.latest_marks if mark.row and mark.claim)

    def picture(self, given_classes: Collection[str] | None = None) -> StepPicture:
        """Return the picture. With `given_classes`, it has no other messages, timers or disk writes."""
        is_public = given_classes is not None
        candidates = self._candidates()
        if given_classes is not None:
            candidates = [one for one in candidates if arrow_type(one.send.data) in given_classes]
        for selection in self._selections(candidates):
            scene = self._scene(selection, is_public)
            if len(scene.arrows) <= self._arrows_max and scene.ends[1] <= COLUMNS_MAX:
                break
        folded = [member for member in self._panel.nodes if member not in scene.nodes]
        cards = [self._cards_of(member, selection) for member in scene.nodes]
        return StepPicture(scene, cards, self._sent, folded)

    def _cards_of(self, member: NodeId, messages: Sequence[Message]) -> tuple[Card, Card]:
        before, after = deepcopy(self._cards[member])
        if requests := self._requests.get(member):
            last = (self._drawn_requests(member, messages) or requests)[-1]
            add_request(self._script, before, after, last)
            if len(requests) > 1:
                after.beside.append(Value(f"request {requests.index(last) + 1} of {len(requests)}"))
        if self._suspects is not None:  # a result is not shown as a success
            after.tone = "wrong" if member in self._suspects or after.tone == "wrong" else ""
        if flaw := self._drawing.flaws.get(member):
            after.tone = "wrong"
            after.lines.append(Value(f"✗ {flaw}", is_wrong=True))
        return before, after

    def _drawn_requests(self, client: NodeId, messages: Sequence[Message]) -> list[Operation]:
        ids = {one.request for one in messages if client in (one.send.node, one.send.peer)}
        return [operation for operation in self._requests.get(client, ()) if operation.id in ids]

    def _candidates(self) -> list[Message]:
        sends = self._drawing.sends
        everyone = self._trace.nodes if sends is not None else {*self._panel.nodes, *self._requests}
        members = self._drawing.lanes or everyone
        messages = [one for one in self._messages if one.send.node in members and one.send.peer in members]
        if sends is not None:
            return [message for message in messages if event_key(message.send) in sends]
        if self._culprits and self._suspects is not None:
            failed_us = max(key.time_us for key in self._culprits)
            messages = [one for one in messages if ((one.handler or one.send).time_us or 0) <= failed_us]
        return without_routine(messages, self._earlier)

    def _selections(self, candidates: list[Message]) -> Iterator[list[Message]]:
        """Yield ever smaller selections of the candidates."""
        yield candidates
        groups = ranked(without_repeats(candidates), self._suspects)
        for count in range(min(len(groups), ARROWS_MAX), 0, -1):
            selection = [message for group in groups[:count] for message in group]
            if len(selection) <= self._arrows_max or count == 1:
                yield selection

    def _scene(self, messages: Sequence[Message], is_public: bool) -> Scene:
        shown = {event_key(message.send) for message in messages}
        notes = self._culprits | self._drawing.notes
        accusations = {notes[key] for key in self._culprits}

        def note(event: Event) -> str | None:
            if is_public and event.kind in ("timer", "set_timer", "save", "sync"):
                return None
            return notes.get(event_key(event))

        scene = scene_of(
            self._trace,
            notes=note,
            show=lambda send: event_key(send) in shown,
            timers=lambda timer: None if is_public else self._drawing.timers.get(event_key(timer)),
            labels=self._drawing.labels,
        )
        for moment in scene.moments:
            if moment.at * 1000 < self.began_us:  # an earlier fault
                moment.marks = ""
            if moment.note and moment.note in accusations:
                moment.marks += MarkerCode.VIOLATION
        lanes = self._drawing.lanes or self._lanes(messages)
        scene.spans = _faults_among(lanes, scene, self.began_us, messages)
        scene.spans = [span for span in scene.spans if not span.links or _explains(span, messages, lanes)]
        columns = in_columns(scene, lanes)
        arrow_ends = {end for arrow in columns.arrows for end in (arrow.start, arrow.end)}
        for index, moment in enumerate(columns.moments):
            # The cards have the state, and a timer that matters has a bar.
            moment.marks = moment.marks.replace(MarkerCode.TIMER, "").replace(MarkerCode.DISK_WRITE, "")
            if (
                self._suspects is None
                and index in arrow_ends
                and len(self._drawn_requests(columns.nodes[moment.node], messages)) <= 1
            ):
                moment.caption = ""  # the cards have the call and the result
            if moment.marks.startswith((MarkerCode.CRASH, MarkerCode.RESTART, MarkerCode.NOTE)):
                moment.caption = FAULT_CAPTIONS.get(moment.kind, moment.caption)
        return columns

    def _lanes(self, messages: Sequence[Message]) -> list[NodeId]:
        """Choose the members to draw. The sides of a partition stay together, with their clients outside."""
        active = {end for message in messages for end in (message.send.node, message.send.peer)}
        active |= self._requests.keys() | {
            key.node for key in (*self._culprits, *self._drawing.notes, *self._drawing.timers)
        }
        active |= {*self._drawing.flaws, *(self._suspects or ())}
        for member, (before, after) in self._cards.items():
            if after.tone or before.status != after.status or any(one.is_changed for one in after.values):
                active.add(member)
        servers = self._script.system.node_ids
        with_idle = active | {member for member in self._panel.nodes if member in servers}
        drawn = with_idle if len(with_idle) <= LANES_MAX or not active else active
        members = [member for member in dict.fromkeys((*self._panel.nodes, *self._cards)) if member in drawn]

        members = members or list(self._panel.nodes)
        sides: list[list[NodeId]] = []
        links = Counter((message.send.node, message.send.peer) for message in messages)
        for member in members:
            reachable = [side for side in sides if any((member, other) not in self._cuts for other in side)]
            if reachable:
                sent = [sum(links[member, other] for other in side) for side in reachable]
                reachable[sent.index(max(sent))].append(member)
            else:
                sides.append([member])
        sides.sort(key=len)
        top_client = [member for side in sides[:1] for member in side if member not in servers][:1]
        return top_client + [member for side in sides for member in side if member not in top_client]


def _faults_among(
    lanes: Collection[NodeId], scene: Scene, began_us: float, messages: Sequence[Message]
) -> list[Span]:
    """Return the faults, with only the cut links between `lanes`. Earlier faults start at the edge.

    A one-way cut is left out unless it stops one of the `messages`, so that a partition keeps its band.
    """
    lossy = {(one.send.node, one.send.peer) for one in messages if one.fate == "drop"}
    faults: list[Span] = []
    for span in sorted(scene.spans, key=lambda span: bool(span.links)):
        links = tuple(link for link in span.links if link[0] in lanes and link[1] in lanes)
        links = tuple((a, b) for a, b in links if (b, a) in links or (a, b) in lossy)
        if (span.links and not links) or not span.extent:
            continue
        start, (first, last) = span.start, span.extent
        if links and faults and (faults[-1].links, faults[-1].end) == (links, start):
            previous = faults.pop()
            start, (first, _) = previous.start, previous.extent or span.extent
        elif start * 1000 < began_us:
            first = -0.5
        text = _links_text(links) if links else span.text
        faults.append(span._replace(start=start, links=links, extent=(first, last), text=text))
    return faults


def _links_text(links: Collection[tuple[NodeId, NodeId]]) -> str:
    one_way = [f"{a} → {b}" for a, b in links if (b, a) not in links]
    texts = one_way + [f"{a} ↔ {b}" for a, b in links if a < b and (b, a) in links]
    return ", ".join(texts) if len(texts) <= 2 else f"{len(texts)} links"


def _explains(cut: Span, messages: Sequence[Message], lanes: Sequence[NodeId]) -> bool:
    """Whether a cut stops one of the messages, or is a partition that none of them crosses."""
    during = [
        one for one in messages if cut.start <= (one.ended_us or one.send.time_us or 0) / 1000 <= cut.end
    ]
    bands = band_lanes(cut, lanes)
    is_crossed = any(
        (one.send.node in lanes[:band]) != (one.send.peer in lanes[:band])
        for one in during
        for band in bands
        if (one.send.node, one.send.peer) not in cut.links
    )
    if bands and not is_crossed:
        return bool(during) or not messages
    return any(one.fate == "drop" and (one.send.node, one.send.peer) in cut.links for one in during)


def excerpt(trace: Trace, start_us: float, end: int) -> Trace:
    """Return the events from `start_us` to the index `end`, after the faults that may still affect them."""
    start = bisect_left(trace.rows, start_us, key=itemgetter(TIME))
    earlier = trace.rows[:start]
    latest = {row[NODE]: row for row in earlier if row[KIND] in ("start", "crash", "pause", "resume")}
    faults = [row for row in earlier if row[KIND] == "net"]
    faults += [row for row in latest.values() if row[KIND] in ("crash", "pause")]
    moved: list[Any] = [(int(start_us) - 1, *fields) for _time, *fields in faults]
    return Trace(trace.nodes, moved + trace.rows[start:end])
