"""Properties of seeded runs: a message diagram keeps the order, folds only repeats and counts the rest."""

from collections import Counter, defaultdict
from itertools import combinations, pairwise
from types import SimpleNamespace

import pytest

from labkit.figures.diagrams.columns import in_columns
from labkit.figures.diagrams.message_diagram import MessageDiagram
from labkit.figures.diagrams.reading import scene_of
from labkit.figures.diagrams.repeats import find_repeats
from labkit.figures.diagrams.scene import NETWORK, NO_MOMENT, Arrow, Scene, SceneEvent, Span
from labkit.nodes.history import Annotation
from labkit.nodes.trace import ENDS, HANDLERS, Trace
from tests.labkit.figures.diagrams.untidy_runs import faulty_run

SEEDS = range(24)
VAGUE = dict.fromkeys(("Put", "Append", "Appended", "RequestVote"), "message")
"""With these labels, only their consequences tell messages apart."""


def laid_out(seed):
    """Return a scene and its columns. An event's text is its index. Two in three seeds have a selection."""
    show = [None, lambda send: "c" in send.node + send.peer, lambda send: send.id % 3][seed % 3]
    scene = scene_of(faulty_run(seed), show=show, labels=VAGUE)
    for index, moment in enumerate(scene.moments):
        moment.text = str(index)
    return scene, in_columns(scene)


@pytest.mark.parametrize("seed", SEEDS)
def test_left_to_right_is_the_true_order(seed):
    _, columns = laid_out(seed)
    events = sorted(columns.moments, key=lambda event: int(event.text))
    assert all(earlier.at <= later.at for earlier, later in pairwise(events))
    assert len({(event.node, event.at) for event in events}) == len(events) > 10
    for arrow in columns.arrows:
        assert columns.moments[arrow.start].at == arrow.sent < arrow.received
        assert arrow.end < 0 or columns.moments[arrow.end].at == arrow.received


@pytest.mark.parametrize("seed", SEEDS)
def test_an_operation_is_drawn_after_those_that_had_returned_and_after_no_other(seed):
    run = faulty_run(seed)
    ends = {"invoke": "from", **dict.fromkeys(ENDS, "to")}
    scene = scene_of(
        run, notes=lambda event: f"{ends[event.kind]} {event.id}" if event.kind in ends else None
    )
    column = {event.note: event.at for event in in_columns(scene).moments}
    pairs = [(one, other) for one in run.history if one.returned is not None for other in run.history]
    assert pairs
    for one, other in pairs:
        assert (column[f"to {one.id}"] < column[f"from {other.id}"]) == (one.returned < other.invoked)


@pytest.mark.parametrize("seed", SEEDS)
def test_every_message_is_drawn_or_counted(seed):
    scene, columns = laid_out(seed)
    drawn = Counter()
    for arrow in columns.arrows:
        link = columns.nodes[arrow.source], columns.nodes[arrow.destination]
        drawn[*link, arrow.type, arrow.fate] += arrow.repeats
    selected = (arrow for arrow in scene.arrows if arrow.is_selected)
    assert drawn == Counter(
        (scene.nodes[a.source], scene.nodes[a.destination], a.type, a.fate) for a in selected
    )

    trace = faulty_run(seed).trace
    copies = Counter((event.peer, event.id) for event in trace.of_kind("deliver", "drop"))
    total = sum(max(1, copies[send.node, send.id]) for send in trace.of_kind("send"))
    assert drawn.total() + columns.omitted.messages == total
    assert {*columns.nodes, *columns.omitted.nodes} == set(trace.nodes)


def consequences(trace):
    """For each send, return what its first copy led to, as nested lists. This reads only the trace."""
    outcomes, effects, disks = {}, {}, {}
    for index, event in enumerate(trace):
        if event.kind in (*HANDLERS, "drop"):
            outcome = [event.kind]
            if event.peer and not outcomes[event.peer, event.id]:
                outcomes[event.peer, event.id].append(outcome)
            if event.kind != "drop":
                effects[event.node] = outcome
        elif event.kind == "send":
            outcome = outcomes[event.node, event.id] = []
            effects[event.node].append([event.peer, type(event.data), outcome])
        elif event.kind in ENDS:
            effects[event.node].append(index)
        elif event.kind == "save" and not event.data.items() <= disks.setdefault(event.node, {}).items():
            disks[event.node] |= event.data
            effects[event.node].append(index)
    return list(outcomes.values())


def test_only_messages_with_the_same_label_and_consequences_are_folded():
    fates = Counter()
    for seed in SEEDS:
        trace = faulty_run(seed).trace
        scene = scene_of(trace, labels=VAGUE if seed % 2 else None)
        first_copies = {}
        for index, arrow in enumerate(scene.arrows):
            first_copies.setdefault((arrow.start, arrow.destination, arrow.text), index)
        if len(first_copies) < len(trace.of_kind("send")):  # a handler sent the same message twice
            continue
        outcomes = dict(zip(first_copies.values(), consequences(trace), strict=True))
        for repeat, original in find_repeats(scene, landmarks=(), faults=()).items():
            one, other = scene.arrows[repeat], scene.arrows[original]
            assert (one.source, one.destination) == (other.source, other.destination)
            assert (one.label or one.text) == (other.label or other.text)
            assert outcomes.get(repeat) == outcomes.get(original), seed
            fates[one.fate] += 1
    assert min(fates["lost"], fates["arrived"]) > 50


@pytest.mark.parametrize("seed", SEEDS)
def test_an_event_is_drawn_within_a_fault_only_if_it_happened_then(seed):
    scene, columns = laid_out(seed)
    (true,) = (span for span in scene.spans if span.kind == "cut")
    for band in (span for span in columns.spans if span.kind == "cut"):
        for event in columns.moments:
            time = scene.moments[int(event.text)].at
            if time not in (true.start, true.end):
                assert (band.start < event.at < band.end) == (true.start < time < true.end)
    (outage,) = (span for span in columns.spans if span.kind == "down")
    assert not any(
        event.node == outage.node and outage.start < event.at < outage.end for event in columns.moments
    )


@pytest.mark.parametrize("seed", SEEDS[:8])
def test_every_label_is_drawn_and_none_overlap(seed):
    columns = in_columns(scene_of(faulty_run(seed, 330)))
    diagram = MessageDiagram(columns)
    boxes = diagram.layout.boxes
    assert {box.lines[0].split()[0] for box in boxes} >= set(columns.types)
    assert all(box.half_width <= box.x <= diagram.frame.width - box.half_width for box in boxes)
    for one, other in combinations(boxes, 2):
        is_beside = abs(one.x - other.x) >= one.half_width + other.half_width
        assert is_beside or abs(one.y - other.y) >= one.half_height + other.half_height


def test_no_fold_spans_a_unique_message_or_a_crash_on_its_senders_line():
    folds = 0
    for seed in SEEDS:
        scene, columns = laid_out(seed)
        kinds = defaultdict(list)
        for arrow in columns.arrows:
            kinds[arrow.source, arrow.destination, arrow.type, arrow.fate] += [arrow] * arrow.repeats
        singles = {end for one, *others in kinds.values() if not others for end in (one.start, one.end)}
        news = [one for index, one in enumerate(columns.moments) if index in singles or one.kind == "crash"]
        for index, arrow in enumerate(columns.arrows):
            if index not in columns.last_sends:
                continue
            first = int(columns.moments[arrow.start].text)
            link = scene.moments[first].node, scene.nodes.index(columns.nodes[arrow.destination]), arrow.type
            sends = [a for a in scene.arrows if (a.source, a.destination, a.type) == link and a.start > first]
            last = sorted(sends)[arrow.repeats - 2]
            assert columns.last_sends[index] == f"{round(last.sent)} ms", seed
            assert not any(one.node == arrow.source and first < int(one.text) <= last.start for one in news)
            folds += 1
    assert folds > 50


@pytest.mark.parametrize("seed", SEEDS)
def test_a_column_has_one_instant_or_the_deliveries_of_one_hop(seed):
    scene, columns = laid_out(seed)
    departures = {arrow.end: arrow.sent for arrow in columns.arrows}
    for index, (one, other) in enumerate(pairwise(columns.moments)):
        if one.at == other.at and scene.moments[int(one.text)].at != scene.moments[int(other.text)].at:
            assert abs(departures[index] - departures[index + 1]) < 1
            assert other.at - departures[index + 1] < 2


def test_a_message_in_flight_outlasts_every_event():
    in_flight = 0
    for seed in SEEDS:
        _, columns = laid_out(seed)
        for arrow in columns.arrows:
            if arrow.fate == "open":
                assert arrow.received > columns.moments[-1].at, seed
                in_flight += 1
    assert in_flight > 5


def test_every_cross_of_several_arrows_has_their_count():
    shared = 0
    for seed in SEEDS[:8]:
        diagram = MessageDiagram(in_columns(scene_of(faulty_run(seed, 330))))
        crosses = defaultdict(list)
        for arrow in diagram.scene.arrows:
            if arrow.fate == "lost":
                _, _, x, y = diagram.geometry.arrow_ends(arrow)
                crosses[round(x), round(y)].append(arrow.repeats)
        expected = [f"{sum(repeats)} lost" for repeats in crosses.values() if len(repeats) > 1]
        counts = Counter(box.lines[0] for box in diagram.layout.boxes if box.lines[0].endswith(" lost"))
        assert Counter(expected) <= counts <= Counter(f"{sum(each)} lost" for each in crosses.values())
        shared += len(expected)
    assert shared


@pytest.mark.parametrize("to_scale", [False, True])
@pytest.mark.parametrize("seed", SEEDS[:4])
def test_only_a_span_without_an_end_outlasts_the_run(seed, to_scale):
    trace = faulty_run(seed, 330).trace
    annotations = [Annotation(50_000, None, "open"), Annotation(0, trace.rows[-1][0] - 20_000, "closed")]
    run = SimpleNamespace(trace=trace, history=SimpleNamespace(annotations=annotations))
    columns = in_columns(scene_of(run), to_scale=to_scale)
    ends = {span.text: span.end for span in columns.spans}
    assert ends["closed"] < ends["open"] == columns.ends[1] + 1


def test_a_message_from_before_the_scene_starts_before_its_senders_first_event():
    moments = [SceneEvent(1, 0, "timer", "", "", note="times out"), SceneEvent(2, 1, "deliver", "", "")]
    hello = Arrow(NO_MOMENT, 1, 0, 1, sent=0.5, received=2, type="Hello", text="", fate="arrived")
    columns = in_columns(Scene("", "step", ("n1", "n2"), moments, [hello]))
    assert columns.arrows[0].sent < columns.moments[0].at


def test_a_fault_may_begin_at_an_event_of_a_node_without_a_lane():
    moments = [SceneEvent(1, 0, "timer", ""), SceneEvent(2, 1, "timer", "", note="late")]
    scene = Scene("", "ms", ("n1", "n2"), moments, spans=[Span("cut", NETWORK, 1, 3, "slow")])
    columns = in_columns(scene, ["n2"])
    assert columns.spans[0].start < columns.moments[0].at < columns.spans[0].end


def test_a_partition_without_a_band_is_counted():
    moments = [
        SceneEvent(1, 0, "timer", "", note="before"),
        SceneEvent(2, NETWORK, "net", "cut"),
        SceneEvent(3, NETWORK, "net", "heal"),
        SceneEvent(4, 0, "timer", "", note="after"),
    ]
    columns = in_columns(
        Scene("", "ms", ("n1",), moments, spans=[Span("cut", NETWORK, 2, 3, "", (1.5, 2.5))])
    )
    assert (columns.spans, columns.omitted.events) == ([], 2)


def test_a_violation_is_marked_on_its_own_node_if_handlers_overlap():
    rows = [
        (1, "timer", "n1", None, "t", 0),
        (2, "timer", "n2", None, "t", 0),
        (3, "error", "n1", None, "", 0),
    ]
    run = SimpleNamespace(trace=Trace(("n1", "n2"), rows), violation=SimpleNamespace(at=2))
    assert ["V" in moment.marks for moment in scene_of(run).moments] == [True, False]
