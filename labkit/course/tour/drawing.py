"""Choose the contents of a step's picture from its record: the messages, the lanes and the cards."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from copy import deepcopy

from labkit.course.tour.capture import StepRecord
from labkit.course.tour.cards import add_request
from labkit.course.tour.cuts import add_heals, drawn_faults, without_superseded_cuts
from labkit.course.tour.failure import conflict_sides
from labkit.course.tour.picture import StepPicture
from labkit.course.tour.run import event_key
from labkit.course.tour.selection import Message, ranked, with_requests, without_repeats, without_routine
from labkit.figures.cards import Card, Value
from labkit.figures.diagrams.causes import ends_of
from labkit.figures.diagrams.columns import in_columns
from labkit.figures.diagrams.reading import scene_of
from labkit.figures.diagrams.scene import MarkerCode, Scene, Span, arrow_type
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.trace import Event

ARROWS_MAX = 24
FAILED_ARROWS_MAX = 14
COLUMNS_MAX = 14
LANES_MAX = 5
"""Idle servers are drawn only if the picture then has at most this many lanes."""
FAULT_CAPTIONS = {"crash": "killed", "start": "restarts", "pause": "paused", "resume": "resumes"}


def draw_step(step: StepRecord, given_classes: Collection[str] | None = None) -> StepPicture:
    """Return the picture. With `given_classes`, it has no other messages, and names no timers or saves."""
    members = set(step.drawing.lanes or step.trace.nodes)
    drawable = [message for message in step.messages if members.issuperset(message.link)]
    if given_classes is not None:
        drawable = [message for message in drawable if arrow_type(message.send.data) in given_classes]
    arrows_max = FAILED_ARROWS_MAX if step.has_failed else ARROWS_MAX
    for selection in _selections(step, _candidates(step, drawable), arrows_max):
        messages = with_requests(selection, drawable)
        scene = _scene(step, messages, is_public=given_classes is not None)
        if len(scene.arrows) <= arrows_max and scene.ends[1] <= COLUMNS_MAX:
            break
    folded = [member for member in step.members if member not in scene.nodes]
    cards = [_cards(step, member, messages) for member in scene.nodes]
    return StepPicture(scene, cards, len(messages), step.sent, folded)


def _candidates(step: StepRecord, messages: Sequence[Message]) -> list[Message]:
    if step.drawing.sends is not None:
        return [message for message in messages if event_key(message.send) in step.drawing.sends]
    members = {*step.drawing.lanes, *step.members, *step.requests}
    messages = [message for message in messages if members.issuperset(message.link)]
    if step.has_failed and step.culprits:
        failed_us = max(step.culprits).time_us
        messages = [one for one in messages if ((one.handler or one.send).time_us or 0) <= failed_us]
    return without_routine(messages, step.earlier)


def _selections(step: StepRecord, candidates: list[Message], arrows_max: int) -> Iterator[list[Message]]:
    """Yield ever smaller selections of the candidates. A client's request keeps its replies."""
    yield candidates
    replies = [one for one in candidates if one.answers and one.send.peer in step.script.system.client_ids]
    suspects = {mark.node for mark in step.marks}
    groups = ranked(without_repeats(candidates), suspects, has_failed=step.has_failed)
    for count in range(min(len(groups), arrows_max), 0, -1):
        selection = [message for group in groups[:count] for message in group]
        if len(selection) <= arrows_max or count == 1:
            yield selection + [reply for reply in replies if reply.answers[-1] in selection]


def _scene(step: StepRecord, messages: Sequence[Message], is_public: bool) -> Scene:
    scene = _annotated_scene(step, messages, is_public)
    lanes = step.drawing.lanes or _lanes(step, messages)
    scene.spans = drawn_faults(list(_faults(step, scene)), lanes)
    columns = in_columns(scene, lanes)
    _leave_to_cards(step, columns, messages)
    add_heals(columns)
    columns.spans = without_superseded_cuts(columns.spans)
    return columns


def _annotated_scene(step: StepRecord, messages: Sequence[Message], is_public: bool) -> Scene:
    shown = {event_key(message.send) for message in messages}
    notes = {**step.culprits, **step.drawing.notes}

    def note(event: Event) -> str | None:
        if is_public and event.kind in ("timer", "set_timer", "save", "sync"):
            return None
        return notes.get(event_key(event))

    scene = scene_of(
        step.trace,
        notes=note,
        show=lambda send: event_key(send) in shown,
        timers=lambda timer: None if is_public else step.drawing.timers.get(event_key(timer)),
        labels=step.drawing.labels,
    )
    claims = {notes[key] for key in step.culprits} - {""}
    for moment in scene.moments:
        if moment.at < step.began_us / 1000:  # an earlier fault
            moment.marks = ""
        if moment.note in claims:
            moment.marks += MarkerCode.CONFLICT if step.is_conflict else MarkerCode.VIOLATION
    return scene


def _faults(step: StepRecord, scene: Scene) -> Iterator[Span]:
    """Yield the faults that last into the step. Those that began earlier start at the left edge."""
    for span in scene.spans:
        if span.start >= step.began_us / 1000:
            yield span
        elif span.extent and (span.end > span.start or span.extent[1] == len(scene.moments)):
            yield span._replace(extent=(-0.5, span.extent[1]))


def _leave_to_cards(step: StepRecord, columns: Scene, messages: Sequence[Message]) -> None:
    """Remove the disk writes, calls and results that the cards have, and name the faults."""
    arrow_ends = ends_of(columns.arrows)
    for index, moment in enumerate(columns.moments):
        moment.marks = moment.marks.replace(MarkerCode.DISK_WRITE, "")
        is_on_card = len(_drawn_requests(step, columns.nodes[moment.node], messages)) <= 1
        if is_on_card and index in arrow_ends and not step.has_failed:
            moment.caption = ""
        if moment.marks.startswith((MarkerCode.CRASH, MarkerCode.RESTART, MarkerCode.NOTE)):
            moment.caption = FAULT_CAPTIONS.get(moment.kind, moment.caption)


def _lanes(step: StepRecord, messages: Sequence[Message]) -> list[NodeId]:
    """Order the members to draw. The sides of a partition stay together, with their clients outside."""
    sides: list[list[NodeId]] = []
    links = Counter(message.link for message in messages)
    for member in _drawn_members(step, messages) or step.members:
        reachable = [side for side in sides if any((member, other) not in step.cuts for other in side)]
        if reachable:
            sent = [sum(links[member, other] for other in side) for side in reachable]
            reachable[sent.index(max(sent))].append(member)
        else:
            sides.append([member])
    sides.sort(key=len)
    top_client = [member for member in sides[0] if member in step.script.system.client_ids][:1]
    return top_client + [member for side in sides for member in side if member not in top_client]


def _drawn_members(step: StepRecord, messages: Sequence[Message]) -> list[NodeId]:
    active = {end for message in messages for end in message.link}
    active.update(step.requests, step.drawing.flaws, (mark.node for mark in step.marks))
    active.update(key.node for key in (*step.culprits, *step.drawing.notes, *step.drawing.timers))
    for member, (before, after) in step.cards.items():
        if after.tone or before.status != after.status or any(one.is_changed for one in after.values):
            active.add(member)
    with_idle = active | {member for member in step.members if member in step.script.system.node_ids}
    drawn = with_idle if len(with_idle) <= LANES_MAX or not active else active
    return [member for member in dict.fromkeys((*step.members, *step.cards)) if member in drawn]


def _cards(step: StepRecord, member: NodeId, messages: Sequence[Message]) -> tuple[Card, Card]:
    before, after = deepcopy(step.cards[member])
    marks = [mark for mark in step.marks if mark.node == member and not mark.claim]
    if requests := step.requests.get(member):
        drawn = _drawn_requests(step, member, messages)
        last = drawn[-1] if drawn and not marks else requests[-1]
        add_request(step.script, before, after, last)
        if len(requests) > 1:
            after.beside.append(Value(f"request {requests.index(last) + 1} of {len(requests)}"))
    if step.has_failed and after.tone == "ok":  # a result is not shown as a success
        after.tone = ""
    if marks and after.tone != "wrong":  # they name a client's result, or a field that the member lacks
        after.tone = "wrong"
        after.lines += [Value(f"✗ {mark.field}", is_wrong=True) for mark in marks[:1] if mark.field]
    sides = [mark.node for mark in conflict_sides(step.marks)]
    if member in sides:
        rivals = [node for node in sides if node != member]
        after.lines.append(Value(f"conflicts with {', '.join(rivals) or 'itself'}"))
    if flaw := step.drawing.flaws.get(member):
        after.tone = "wrong"
        after.lines.append(Value(f"✗ {flaw}", is_wrong=True))
    return before, after


def _drawn_requests(step: StepRecord, client: NodeId, messages: Sequence[Message]) -> list[Operation]:
    ids = {message.request for message in messages if client in message.link}
    return [operation for operation in step.requests.get(client, ()) if operation.id in ids]
