"""The diagrams' guarantees hold for tours' steps, over links that delay, duplicate, reorder and lose.

The expected values are read from the trace alone.
"""

import json
import math
import random
import re
from collections import Counter, defaultdict
from dataclasses import replace
from functools import cache
from itertools import combinations, permutations, takewhile
from types import SimpleNamespace
from unittest.mock import patch
from xml.etree import ElementTree

import pytest

from labkit import Tour
from labkit.course.tour.capture import StepStart, record_step
from labkit.course.tour.cuts import add_heals, drawn_faults, without_superseded_cuts
from labkit.course.tour.drawing import draw_step
from labkit.course.tour.picture import StepPicture
from labkit.course.tour.run import Drawing, event_key, one_per_link
from labkit.course.tour.selection import Message, with_requests
from labkit.figures.diagrams.gaps import GAP_LEGEND
from labkit.figures.diagrams.message_diagram import MessageDiagram
from labkit.figures.diagrams.reading import _EventTexts
from labkit.figures.diagrams.scene import NETWORK, MarkerCode, Scene, SceneEvent, Span
from labkit.figures.diagrams.signs import SIGN_NAMES
from labkit.figures.diagrams.text_boxes import along
from labkit.figures.theme import BAND, WASH
from labkit.nodes.trace import HANDLERS
from labkit.support.state.conflicts import Mark
from tests.browser.elections import cluster

pytestmark = pytest.mark.slow

START_MS, END_MS = 400, 900
SELECTIONS = (
    lambda sends: None,
    one_per_link,
    lambda sends: [send for send in sends if send.peer == "c1"],
    lambda sends: [send for send in sends if send.id % 7 == 0],
    lambda sends: [send for send in sends if type(send.data).__name__ == "Append"],
    lambda sends: [send for send in sends if (send.node, send.peer) == (sends[0].node, sends[0].peer)],
)


def simulated(choose, seed):
    """Return a run with overlapping cuts, and the links that are cut from each row of its trace on."""
    delay_ms = choose.choice([(1, 10), (1, 70)])
    loss, duplication = choose.choice([0, 0.1]), choose.choice([0, 0.2])
    run = cluster(nodes=3, calls=6, seed=seed, delay_ms=delay_ms, loss=loss, duplication=duplication)
    cuts = {0: set()}

    def change(method, *arguments):
        method(*arguments)
        cuts[len(run.trace)] = set(run.network.cuts)

    a, b, c, *rest = choose.sample(run.trace.nodes, 5)
    faults = [(run.partition, (a,), (b, c, *rest)), (run.partition, (b,), (c,)), (run.cut, *rest)]
    for fault in (*faults, (run.heal, a), (run.heal,)):
        run.at(choose.randrange(200, 1100), change, *fault)
    crash_ms = choose.randrange(200, 1500)
    run.at(crash_ms, run.crash, "n2").at(crash_ms + 120, run.restart, "n2")
    if seed % 4 == 1:  # some of its messages neither arrive nor are dropped, as on real processes
        run.at(END_MS - 5, run.crash, "n1")
    return run.run(END_MS), cuts


class Step:
    """A simulated step and its picture. `rows` has the trace's index of each drawn event."""

    def __init__(self, seed):
        choose = random.Random(seed)
        run, self.cuts = simulated(choose, seed)
        self.events = list(run.trace)
        self.sends = [send for send in run.trace.of_kind("send") if send.time_us >= START_MS * 1000]
        chosen = SELECTIONS[seed % len(SELECTIONS)](self.sends)
        drawing = Drawing(None if chosen is None else set(map(event_key, chosen)))
        drawing.lanes = choose.choice([(), (), ("c1", "n1", "n3")])
        panel = SimpleNamespace(
            cluster=run,
            nodes=run.trace.nodes,
            cuts=run.network.cuts,
            public_replicas=dict,
            marked_cells=[],
            known_violation=None,
            latest_marks=[Mark("n1", row=self.events.index(self.sends[-1]), claim="too late")]
            * (seed % 10 == 0),
        )
        start = StepStart({}, (), START_MS * 1000)
        record = record_step(Tour("", "", "", run.system), panel, start, drawing, has_failed=seed % 10 == 0)
        self.record = record
        self.given = ("Put", "Done") if seed % 7 == 0 else None
        rows = {repr(event): str(row) for row, event in enumerate(self.events)}
        with patch.object(_EventTexts, "sentence", lambda _, event: rows.get(repr(event), "")):
            drawn = draw_step(record, self.given)
        self.rows = [int(moment.text) for moment in drawn.scene.moments if moment.node != NETWORK]
        self.picture = StepPicture.from_encoded(json.loads(json.dumps(drawn.encoded())))
        self.scene = self.picture.scene
        self.drawn = dict(zip(self.rows, self.scene.moments, strict=False))
        self.arrivals = {self.rows[arrow.end] for arrow in self.scene.arrows if arrow.end >= 0}

        self.triggers = {}  # a row, by (sender, message id)
        for row, event in enumerate(self.events):
            if event.kind in HANDLERS:
                handler = row
            elif event.kind == "send":
                self.triggers[event.node, event.id] = handler

    def link(self, arrow):
        return self.scene.nodes[arrow.source], self.scene.nodes[arrow.destination]

    def causes(self, row):
        """Yield the rows of the deliveries that led to `row` within the step, backwards."""
        while (event := self.events[row]).kind == "deliver":
            trigger = self.triggers[event.peer, event.id]
            if self.events[trigger].time_us < START_MS * 1000:
                return
            yield row
            row = trigger

    def cut_at(self, row):
        return self.cuts[max(first for first in self.cuts if first <= row)]


@cache
def steps():
    return [Step(seed) for seed in range(240)]


def arrows():
    return [(step, arrow) for step in steps() for arrow in step.scene.arrows]


def test_events_and_operations_are_drawn_in_their_true_order():
    for step in steps():
        assert step.rows == sorted(step.rows)
        for earlier, later in combinations(step.drawn.values(), 2):
            assert earlier.at <= later.at
            is_next_operation = MarkerCode.SUCCEEDED in earlier.marks and MarkerCode.INVOKED in later.marks
            assert earlier.at < later.at or not (is_next_operation or earlier.node == later.node)


def test_every_message_starts_at_its_trigger_which_is_drawn_or_marked():
    marks = {"timer": MarkerCode.TIMER, "invoke": MarkerCode.INVOKED, "deliver": MarkerCode.GAP}
    seen = Counter()
    for step, arrow in arrows():
        start = step.rows[arrow.start]
        assert step.drawn[start].at == arrow.sent < arrow.received
        if arrow.end >= 0:
            delivery = step.events[step.rows[arrow.end]]
            assert start == step.triggers[delivery.peer, delivery.id]
        if start not in step.arrivals:
            assert marks[step.events[start].kind] in step.drawn[start].marks
            seen[step.events[start].kind] += 1
    assert min(seen[kind] for kind in marks) > 20


def test_an_acknowledgement_is_drawn_with_the_copy_that_caused_it():
    replies = [(step, arrow) for step, arrow in arrows() if arrow.type in ("Appended", "Vote")]
    assert len(replies) > 100
    for step, arrow in replies:
        start = step.rows[arrow.start]
        assert start in step.arrivals or not list(step.causes(start))


def test_no_message_seems_to_precede_its_trigger_because_a_slower_copy_is_drawn():
    overtaken = 0
    for step, arrow in arrows():
        start = step.rows[arrow.start]
        trigger = step.events[start]
        later = [step.events[row] for row in step.arrivals if row > start]
        has_slower_copy = any(
            (one.peer, one.node, one.data) == (trigger.peer, trigger.node, trigger.data) for one in later
        )
        if has_slower_copy and list(step.causes(start)):
            assert start in step.arrivals
            overtaken += 1
    assert overtaken > 20


def test_a_result_has_its_request_and_names_the_omitted_round_trip():
    gaps = 0
    for step, arrow in arrows():
        if arrow.end < 0 or MarkerCode.SUCCEEDED not in step.scene.moments[arrow.end].marks:
            continue
        start, done = step.rows[arrow.start], step.events[step.rows[arrow.end]]
        causes = list(step.causes(start))
        if len(causes) != 3 or step.events[causes[2]].peer != done.node:
            continue
        acknowledgement, append, request = causes
        if step.events[request].data.id == done.data.id:
            assert request in step.arrivals
            if acknowledgement not in step.arrivals:
                names, count = step.drawn[start].gap.split(": ")
                assert step.events[acknowledgement].peer in names
                assert int(count.split()[0]) >= len({acknowledgement, append} - step.arrivals)
                gaps += 1
    assert gaps > 10


def test_every_link_between_the_lanes_is_cut_exactly_while_it_was():
    inside = 0
    for step in steps():
        links = set(permutations(step.scene.nodes, 2))
        for row, moment in step.drawn.items():
            spans = [span for span in step.scene.spans if span.start < moment.at < span.end]
            assert {link for span in spans for link in span.links} == step.cut_at(row) & links
            assert not any(span.kind == "down" and span.node == moment.node for span in spans)
            inside += bool(spans)
    assert inside > 500


def test_a_heal_is_shown_before_a_message_that_needed_it():
    needed = 0
    for step, arrow in arrows():
        start, link = step.rows[arrow.start], step.link(arrow)
        during = [row for row in step.rows if row < start and link in step.cut_at(row)]
        if during and link not in step.cut_at(start):
            heals = [moment.at for moment in step.scene.moments if moment.node == NETWORK]
            assert any(step.drawn[during[-1]].at < heal < arrow.sent for heal in heals)
            needed += 1
    assert needed > 20


@pytest.mark.parametrize(("peer", "caption"), [("n3", "healed: n1 → n2"), ("n4", "healed")])
def test_a_heal_names_its_links_if_another_cut_remains_between_the_lanes(peer, caption):
    healed = Span("cut", NETWORK, -1, 1, "", links=(("n1", "n2"),))
    lasting = Span("cut", NETWORK, 0, 9, "", links=(("n2", peer),))
    columns = Scene("", "hop", ("n1", "n2", "n3"), [SceneEvent(2, 0, "timer", "", "")])
    columns.spans = drawn_faults([healed, lasting], columns.nodes)
    add_heals(columns)
    assert [heal.caption for heal in columns.moments[1:]] == [caption]


@pytest.mark.parametrize(("column", "peer", "is_drawn"), [(0, "n2", False), (0, "n4", True), (1, "n2", True)])
def test_a_cut_is_left_out_only_if_it_grows_before_the_first_column(column, peer, is_drawn):
    first = Span("cut", NETWORK, -1, column, "", links=(("n1", "n2"),))
    second = Span("cut", NETWORK, column, 9, "", links=(("n1", peer), ("n1", "n3")))
    assert without_superseded_cuts([first, second]) == ([first, second] if is_drawn else [second])


def test_a_fold_has_equal_messages_and_spans_no_news_at_its_sender():
    folds = [(step, arrow) for step, arrow in arrows() if arrow.repeats > 1]
    assert len(folds) > 20
    for step, arrow in folds:
        first = step.rows[arrow.start]
        singles = {end for one in step.scene.arrows if one.repeats == 1 for end in (one.start, one.end)}
        news = [step.rows[end] for end in singles - {-1} if step.scene.moments[end].node == arrow.source]
        until = min((row for row in news if row > first), default=len(step.events))
        sends = [
            one
            for one in step.events[first:until]
            if (one.kind, one.node, one.peer) == ("send", *step.link(arrow))
        ]
        assert max(Counter(send.data for send in sends).values()) >= arrow.repeats


def test_every_message_and_member_is_drawn_or_counted():
    for step in steps():
        messages = defaultdict(list)  # the network's duplicates are one message
        for arrow in step.scene.arrows:
            messages[arrow.start, arrow.destination, arrow.type].append(arrow.repeats)
        assert sum(map(max, messages.values())) <= step.picture.shown
        assert step.picture.shown <= sum(
            arrow.repeats for arrow in step.scene.arrows if arrow.fate != "again"
        )
        assert step.picture.sent == len(step.sends)
        assert sorted([*step.scene.nodes, *step.picture.folded]) == ["c1", "c2", "n1", "n2", "n3"]
        assert not step.given or {*step.scene.types} <= {*step.given}


def test_coinciding_losses_are_counted_and_no_labels_overlap():
    shared = 0
    for step in steps()[:50]:
        diagram = MessageDiagram(step.scene)
        crosses = defaultdict(list)
        for arrow in step.scene.arrows:
            if arrow.fate == "lost":
                crosses[tuple(map(round, diagram.geometry.arrow_ends(arrow)[2:]))].append(arrow.repeats)
        expected = [f"{sum(repeats)} lost" for repeats in crosses.values() if len(repeats) > 1]
        assert [box.lines[0] for box in diagram.layout.boxes if box.lines[0].endswith(" lost")] == expected
        assert not any(one.overlaps(other) for one, other in combinations(diagram.layout.boxes, 2))
        shared += len(expected)
    assert shared


def test_the_legend_has_exactly_the_marks_in_use():
    for step in steps()[:30]:
        texts = set(ElementTree.fromstring(step.picture.svg()).itertext())
        marks = "".join(moment.marks for moment in step.scene.moments)
        for mark in MarkerCode.GAP, MarkerCode.TIMER, MarkerCode.CRASH, MarkerCode.VIOLATION:
            assert (SIGN_NAMES[mark] in texts) == (mark in marks)
        for words, meaning in GAP_LEGEND.items():
            assert (f"{words}: {meaning}" in texts) == any(words in one.gap for one in step.scene.moments)
        assert ("lost" in texts) == any(arrow.fate == "lost" for arrow in step.scene.arrows)
        assert ("succeeded" in texts) == any(after.tone == "ok" for _, after in step.picture.cards)


def test_via_names_only_triggers_and_heard_from_only_earlier_deliveries():
    seen = Counter()
    for step in steps():
        if any(arrow.repeats > 1 for arrow in step.scene.arrows):  # a fold has only its first arrival
            continue
        for row, moment in step.drawn.items():
            node = step.events[row].node
            via, _, heard = moment.gap.partition("heard from ")
            omitted = set(range(row + 1)) - step.arrivals
            if via:
                chain = [step.events[one].peer for one in takewhile(omitted.__contains__, step.causes(row))]
                names, count = via.removeprefix("via ").split(": ")
                assert ({*names.split(", ")}, int(count.split()[0])) == ({*chain} - {node}, len(chain))
            if heard:
                events = [step.events[one] for one in omitted - {row}]
                senders = {one.peer for one in events if (one.kind, one.node) == ("deliver", node)}
                assert {*heard.split(", ")} <= senders
            seen.update(via=bool(via), heard=bool(heard))
    assert seen["via"] > 10
    assert seen["heard"]


def test_a_message_is_in_flight_only_if_neither_end_has_been_down_since():
    fates = Counter()
    for step, arrow in arrows():
        if arrow.fate in ("open", "unknown"):
            changes = [(row, one) for row, one in enumerate(step.events) if one.kind in ("crash", "start")]
            latest = {one.node: one.kind for _, one in changes}
            crashed = {node for node, kind in latest.items() if kind == "crash"}
            crashed |= {one.node for row, one in changes if row > step.rows[arrow.start]}
            assert (arrow.fate == "open") == crashed.isdisjoint(step.link(arrow))
            fates[arrow.fate] += 1
    assert min(fates["open"], fates["unknown"]) > 3


@cache
def diagrams():
    return [MessageDiagram(step.scene) for step in steps()]


def test_no_cross_touches_a_message_that_was_not_lost():
    crosses = 0
    for diagram in diagrams():
        shafts = [(arrow.fate, diagram.geometry.arrow_ends(arrow)) for arrow in diagram.scene.arrows]
        kept = [ends for fate, ends in shafts if fate not in ("lost", "unknown")]
        points = [along(ends, part / 200) for ends in kept for part in range(201)]
        for cross in {ends[2:] for fate, ends in shafts if fate in ("lost", "unknown")}:
            assert all(math.dist(cross, point) > 7 for point in points)
            crosses += 1
    assert crosses > 200


def test_a_label_in_a_cuts_colour_stays_within_the_cut():
    labels = 0
    for diagram in diagrams():
        x = diagram.geometry.x
        for column, markup in diagram.layers():
            for box in ElementTree.fromstring(f"<g>{markup}</g>").iterfind("rect[@rx]"):
                if box.get("fill") in (BAND, WASH):
                    end = max(span.end for span in diagram.scene.spans if span.start == column)
                    assert x(column) - 1 < float(box.get("x")) < x(end) - float(box.get("width")) + 1
                    labels += 1
    assert labels > 100


def points_on(markup):
    """Yield points on the lines and bends of an arrow's SVG."""
    parts = [part / 100 for part in range(101)]
    for line in ElementTree.fromstring(f"<g>{markup}</g>").iter("line"):
        start, end = (complex(float(line.get(f"x{n}")), float(line.get(f"y{n}"))) for n in (1, 2))
        yield from (start + (end - start) * t for t in parts)
    for command, numbers in re.findall(
        r"([MLQ])([\d. ]+)", "".join(re.findall(r'd="([^"]*Q[^"]*)"', markup))
    ):
        points = [complex(float(x), float(y)) for x, y in re.findall(r"(\S+) (\S+)", numbers)]
        control, end = points[0], points[-1]
        if command != "M":
            yield from ((1 - t) ** 2 * start + 2 * t * (1 - t) * control + t**2 * end for t in parts)
        start = end


def test_no_arrow_passes_through_an_event_of_a_third_node():
    bends = 0
    for diagram in diagrams():
        for arrow in diagram.scene.arrows:
            markup = diagram._arrow(arrow)
            points = list(points_on(markup))
            for event in diagram.scene.moments:
                if event.node not in (arrow.source, arrow.destination, NETWORK):
                    centre = complex(*diagram.geometry.centre(event))
                    assert min(abs(point - centre) for point in points) > 5
            bends += "Q" in markup
    assert bends > 20


def test_a_gaps_box_does_not_touch_another_nodes_line():
    gaps = 0
    for diagram in diagrams():
        events = [event for event in diagram.scene.moments if event.gap and not event.note]
        boxes = [box for box in diagram.layout.boxes if box.lines[0].startswith(tuple(GAP_LEGEND))]
        for event, box in zip(events, boxes, strict=True):
            others = set(range(len(diagram.scene.nodes))) - {event.node}
            assert not any(box.covers(box.x, diagram.geometry.y(lane), margin=3) for lane in others)
            gaps += 1
    assert gaps > 10


def test_a_reduced_picture_keeps_the_reply_to_a_clients_request():
    replies = 0
    for step in steps()[:60]:
        answered = [one for one in step.record.messages if one.send.peer == "c1" and one.answers]
        for reply in [one for one in answered if one.answers[-1] in step.record.messages][:1]:
            request = reply.answers[-1]
            drawing = Drawing({event_key(one.send) for one in step.record.messages})
            with patch("labkit.course.tour.drawing.ranked", return_value=[[request]]):
                scene = draw_step(replace(step.record, drawing=drawing)).scene
            assert reply.link in {
                (scene.nodes[one.source], scene.nodes[one.destination]) for one in scene.arrows
            }
            replies += 1
    assert replies > 10


def test_a_timers_reply_is_not_paired_with_an_attempt_that_has_its_own_reply():
    first, lost_reply, retry, reply = messages = [Message(None, "", None, None, 1) for _ in range(4)]
    lost_reply.answers, reply.answers = [first], [first, retry]
    assert with_requests([first, reply], messages) == [first, reply]
    assert with_requests([lost_reply, reply], messages) == messages


def test_a_shading_never_covers_a_partitions_band():
    both = 0
    for diagram in diagrams():
        rectangles = ElementTree.fromstring(f"<g>{''.join(diagram.parts())}</g>").iter("rect")
        fills = [one.get("fill") for one in rectangles if not one.get("rx")]
        if BAND in fills and WASH in fills:
            assert WASH not in fills[fills.index(BAND) :]
            both += 1
    assert both > 10


def test_a_timer_at_the_very_start_of_a_step_keeps_its_mark():
    inexact = 0
    for step in steps():
        for message in step.record.messages:
            timer = message.handler
            if timer and timer.kind == "timer" and timer.time_us / 1000 * 1000 < timer.time_us:
                drawing = Drawing({event_key(message.send)})
                scene = draw_step(replace(step.record, began_us=timer.time_us, drawing=drawing)).scene
                assert MarkerCode.TIMER in scene.moments[scene.arrows[0].start].marks
                inexact += 1
    assert inexact
