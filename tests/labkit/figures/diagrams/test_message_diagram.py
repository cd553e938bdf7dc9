"""A short run's diagram: labels, selections, bands, bars and untidy input."""

import math
import os
import subprocess
import sys

import pytest

from labkit import Node, message, show_source, simulate, spacetime
from labkit.course.study.scripted_runs import scripted
from labkit.figures.diagrams.causes import caused_by
from labkit.figures.diagrams.columns import in_columns
from labkit.figures.diagrams.message_diagram import Frame, MessageDiagram
from labkit.figures.diagrams.reading import scene_of
from labkit.figures.diagrams.text_boxes import along
from labkit.nodes.message import encode
from labkit.nodes.trace import Trace
from tests.browser.elections import cluster
from tests.labkit.figures.diagrams.untidy_runs import NODES, UNTIDY, Say, net, sent, trace_of
from tests.labkit.figures.sample_runs import Done, lost_reply, svg_texts

TIMES = "\N{MULTIPLICATION SIGN}"


@message
class Shout(Say):
    pass


@message
class Share:
    parts: int

    def __label__(self):
        return f"{12 // self.parts} each"


def texts(source, **options):
    return svg_texts(spacetime(source, **options).svg())


@pytest.mark.parametrize("to_scale", [False, True])
@pytest.mark.parametrize("name", UNTIDY)
def test_untidy_runs_are_drawn(name, to_scale):
    make, expected = UNTIDY[name]
    assert expected in texts(make(), to_scale=to_scale)


@pytest.mark.parametrize(
    ("content", "label"),
    [
        (Say("hi"), "hi"),
        (Share(3), "4 each"),
        (Share(0), "Share"),
        (Shout("hi"), "Shout"),
        (Done("x"), "Done"),
    ],
)
def test_an_arrow_has_its_declared_label_or_else_its_class_name(content, label):
    assert label in texts(scripted(NODES, [(0, "n1", "n2", content)]))


def test_a_label_is_no_part_of_the_message_or_of_its_listing(capsys):
    assert encode(Say("hi")) == {"message": ["Say", "hi"]}
    listing = show_source(Say, Share)
    source = listing.data if listing else capsys.readouterr().out
    assert source.strip() == "@message\nclass Say:\n    text: str\n\n\n@message\nclass Share:\n    parts: int"


def test_the_alt_text_tells_the_run():
    alt = spacetime(lost_reply(), labels={"Put": "put {0.value}"}).alt()
    assert alt.endswith(
        "c1: put('x', 'a'). c1 to n1: put a. n1 to c1: Done (lost). c1 to n1: put a. n1 to c1: Done. "
        "c1: returns None."
    )


def test_a_selection_is_counted_and_the_player_has_the_whole_run():
    figure = spacetime(lost_reply(), show=lambda send: send.node == "c1")
    assert "Not shown: 2 messages." in svg_texts(figure.svg())
    assert "Done" not in svg_texts(figure.svg())
    assert figure.data() == spacetime(lost_reply()).data()


def test_an_unknown_lane_is_an_error():
    with pytest.raises(ValueError, match="no node 'n7'; its nodes are n1, c1"):
        spacetime(lost_reply(), nodes=["n7"])


def test_repeats_are_folded_but_not_across_a_fault_or_another_message():
    def labels(*between):
        first, second, third = (sent(ms, "n1", "n2", "hi", "deliver") for ms in (10, 20, 40))
        return sorted(text for text in texts(trace_of(first, second, *between, third)) if "hi" in text)

    assert labels() == [f"hi {TIMES}3"]
    for between in (
        net(30, "n3 ✗ n1"),
        sent(30, "n1", "n2", "no", "deliver"),
        sent(30, "n3", "n2", "no", "deliver"),
    ):
        assert labels(between) == ["hi", f"hi {TIMES}2"]


@pytest.mark.parametrize("fate", ["deliver", "drop"])
@pytest.mark.parametrize("stops_ms", [[110], [110, 115]])
def test_a_sender_does_not_seem_to_obey_a_message_that_it_ignores(fate, stops_ms):
    beats = [sent(ms, "n1", "n2", "beat", fate) for ms in range(20, 401, 20)]
    stops = [sent(ms, "n3", "n1", "stop", "deliver") for ms in stops_ms]
    before, after = spacetime(trace_of(*sorted(beats + stops))).alt().split("n3 to n1: stop")
    assert f"beat {TIMES}5 until 100 ms" in before
    assert f"beat {TIMES}15 until 400 ms" in after


class Beating(Node):
    def on_start(self):
        if self.id == "n1":
            self.set_timer("beat", 20)

    def on_timer(self, name):
        self.broadcast(Say("beat"))
        self.set_timer("beat", 20)

    def on_message(self, source, message):
        if source == "n1":
            self.send(source, Say("ok"))


def test_overlapping_round_trips_fold_however_long_the_run_is():
    runs = (simulate(Beating, 2, until_ms=ms, delay_ms=(15, 15)) for ms in (400, 2000))
    short, long = (len(in_columns(scene_of(run)).arrows) for run in runs)
    assert short == long < 10


def test_the_lost_copies_of_a_folded_broadcast_are_counted():
    run = simulate(Beating, 3, until_ms=110, delay_ms=(2, 2), script=lambda run: run.isolate("n3"))
    assert {f"beat {TIMES}5", "5 lost"} <= set(texts(run))


def test_a_slow_message_arrives_in_a_column_of_its_own():
    slow = sent(1, "n1", "n2", "slow")
    arrival = [(125_000, "deliver", "n2", "n1", Say("slow"), 1)]
    quick = sent(3, "n3", "n1", "a", "deliver") + sent(6, "n1", "n3", "b", "deliver")
    ticks = in_columns(scene_of(trace_of(slow, quick, arrival))).ticks
    assert [text for _, text in ticks[-2:]] == ["7", "125"]


def test_a_broadcast_that_ends_in_one_cross_is_counted():
    sends = [(1000, "send", "n1", peer, Say("hi"), id) for id, peer in enumerate(NODES[1:])]
    drops = [(2000, "drop", peer, "n1", Say("hi"), id) for id, peer in enumerate(NODES[1:])]
    assert {"2 lost", "to n2, n3"} <= set(texts(trace_of(net(0, "n1 | n2 n3"), sends, drops)))


def test_equal_messages_share_no_label_across_a_different_one():
    def count(*words):
        messages = [(0, "c1", node, Say(word)) for node, word in zip(NODES, words, strict=True)]
        return texts(scripted(("c1", *NODES), messages)).count("yes")

    assert (count("yes", "yes", "yes"), count("yes", "no", "yes")) == (1, 2)


def test_a_partition_groups_its_sides_and_stops_messages_between_them():
    columns = in_columns(scene_of(trace_of(net(0, "n1 n3 | n2"), sent(1, "n1", "n2", "hi", "drop"))))
    geometry = MessageDiagram(columns).geometry
    assert columns.nodes == ("n1", "n3", "n2")
    assert geometry.arrow_ends(columns.arrows[0]).y2 == (geometry.y(1) + geometry.y(2)) / 2
    assert geometry.x(columns.spans[0].end) == geometry.right  # it never heals


def test_each_partial_heal_ends_the_cut_of_its_links():
    trace = trace_of(net(0, "n1 | n2 n3"), net(1, "n1 → n2 healed"), net(2, "n2 → n1 healed"))
    assert scene_of(trace).spans[-1].links == (("n1", "n3"), ("n3", "n1"))


def test_a_timer_bar_starts_where_the_timer_was_last_set():
    beats = [
        [
            *sent(ms, "n1", "n2", "hi", "deliver"),
            (ms * 1000 + 1000, "set_timer", "n2", None, ("dead", 9, 9), 0),
        ]
        for ms in (5, 10, 15)
    ]
    trace = trace_of(*beats, [(25_000, "timer", "n2", None, "dead", 0)])
    columns = in_columns(scene_of(trace, timers=lambda event: "timeout" if event.data == "dead" else None))
    (bar,) = columns.timers
    assert [arrow.repeats for arrow in columns.arrows] == [2, 1]
    assert (bar.text, bar.start, bar.end) == ("timeout", columns.arrows[-1].received, columns.moments[-1].at)


def test_columns_can_be_proportional_to_time():
    events = in_columns(scene_of(lost_reply()), to_scale=True).moments
    assert [57 * event.at / events[-1].at for event in events] == pytest.approx([0, 4, 50, 54, 57])


def test_a_send_whose_timer_was_filtered_out_keeps_its_place():
    trace = lost_reply()
    trace.rows = [row for row in trace.rows if row[1] != "timer"]
    _, lost, retry, _ = in_columns(scene_of(trace)).arrows
    assert retry.sent > lost.received


def test_a_request_causes_its_replication_but_no_election_or_heartbeat():
    trace = cluster(nodes=3, calls=2).run(1000).trace
    request = trace.of_kind("invoke")[-1]
    sends = filter(caused_by(trace, [request]), trace.of_kind("send"))
    names = sorted(type(send.data).__name__ for send in sends)
    # The same round of replication commits the other client's entry.
    assert names == ["Append"] * 2 + ["Appended"] * 2 + ["Done"] * 2 + ["Put"] * 3


@pytest.mark.slow
def test_the_output_does_not_depend_on_the_hash_seed():
    code = (
        "from labkit import spacetime\n"
        "from tests.labkit.figures.diagrams.untidy_runs import faulty_run\n"
        "for seed in range(3): print(ascii(spacetime(faulty_run(seed, 330)).still()))"
    )
    first, second = (
        subprocess.check_output([sys.executable, "-c", code], env={**os.environ, "PYTHONHASHSEED": seed})
        for seed in "12"
    )
    assert b"lk-picture" in first
    assert first == second


def test_a_change_to_the_scene_is_drawn_even_after_a_first_display():
    figure = spacetime(lost_reply())
    figure._repr_mimebundle_()

    figure.scene.title = "Retitled"
    figure.scene.moments[figure.scene.arrows[0].end].note = "Annotated"

    bundle = figure._repr_mimebundle_()
    assert {"Retitled", "Annotated"} <= set(svg_texts(bundle["image/svg+xml"]))
    assert "Annotated" in figure.alt()


@pytest.mark.parametrize(
    ("is_timed", "lanes", "gap"),
    [
        (False, 4, ""),
        (False, 3, "heard from n3"),
        (False, 2, "via n2: 2 messages\nheard from n3"),
        (True, 4, ""),
        (True, 3, "heard from n3"),
        (True, 2, "heard from n2, n3"),
    ],
)
def test_an_omitted_round_trip_is_marked_where_the_reply_starts(is_timed, lanes, gap):
    steps = ["invoke c1 -", "send c1 n1", "deliver n1 c1", "send n1 n2", "send n1 n3"]
    for backup in "n3", "n2":
        steps += [f"deliver {backup} n1", f"send {backup} n1", f"deliver n1 {backup}"]
    steps += ["timer n1 -"] * is_timed + ["send n1 c1", "deliver c1 n1", "ok c1 -"]
    names = "c1", *NODES
    rows = []
    for time, (kind, node, peer) in enumerate(map(str.split, steps)):
        if peer == "-":
            rows.append((time, kind, node, None, ("get", None, None), 0))
        else:
            rows.append((time, kind, node, peer, Say("hi"), names.index(peer if kind == "send" else node)))
    columns = in_columns(scene_of(Trace(names, rows)), names[:lanes])
    assert columns.moments[columns.arrows[-1].start].gap == gap
    assert sum("g" in moment.marks for moment in columns.moments) == bool(gap)


@pytest.mark.parametrize(
    ("killed", "time_us", "is_in_flight"),
    [("n1", 5000, False), ("n2", 5000, False), ("n2", 0, False), ("n3", 5000, True)],
)
def test_a_message_from_or_to_a_killed_process_is_not_called_in_flight(killed, time_us, is_in_flight):
    crash = [(time_us, "crash", killed, None, None, 0)]
    figure = spacetime(trace_of(*sorted([sent(1, "n1", "n2", "hi"), crash])))
    for form in figure.svg(), figure.alt(), figure.text():
        assert ("in flight" in form) == is_in_flight
        assert ("not delivered" in form) != is_in_flight


def test_a_cross_moves_off_a_longer_lost_arrow():
    columns = in_columns(scene_of(trace_of(sent(1, "n1", "n2", "hi", "drop"))))
    (short,) = columns.arrows
    columns.arrows.append(short._replace(destination=2, received=2.17 * short.received))  # in line
    near, far = map(MessageDiagram(columns).geometry.arrow_ends, columns.arrows)
    assert min(math.dist(near[2:], along(far, part / 200)) for part in range(201)) > 7


def test_a_send_starts_at_its_handler_even_if_a_fault_is_logged_between_them():
    timer, *rest = sent(1, "n1", "n2", "hi", "deliver")
    scene = scene_of(trace_of([timer, (1000, "pause", "n1", None, None, 0), *rest]))
    assert scene.moments[scene.arrows[0].start].kind == "timer"


def test_a_callers_own_frame_prints_no_node_ids():
    timer, *to_n2 = sent(1, "n1", "n2", "hi", "drop")
    to_n3 = [(2000, "drop", "n3", "n1", Say("hi"), 2)]
    sends = [timer, (1000, "send", "n1", "n3", Say("hi"), 2)]
    columns = in_columns(scene_of(trace_of(net(0, "n1 | n2 n3"), sends, to_n2, to_n3)))
    assert "to n3, n2" in "".join(MessageDiagram(columns).parts())
    assert "n2" not in "".join(MessageDiagram(columns, Frame(410, 84, 10, 52, 62)).parts())


def test_an_undelivered_message_does_not_hide_the_cross_of_a_lost_one():
    timer, send, drop = sent(1, "n1", "n2", "a", "drop")
    second_send = 1000, "send", "n1", "n2", Say("b"), 2
    crash = 0, "crash", "n2", None, None, 0
    columns = in_columns(scene_of(trace_of([crash, timer, send, second_send, drop])))
    assert [arrow.fate for arrow in columns.arrows] == ["lost", "unknown"]
    lost, undelivered = map(MessageDiagram(columns).geometry.arrow_ends, columns.arrows)
    assert math.dist(lost[2:], undelivered[2:]) > 13


@pytest.mark.parametrize("node", NODES)
def test_the_cross_of_a_message_to_oneself_does_not_move_onto_the_lane(node):
    columns = in_columns(scene_of(trace_of(sent(1, node, node, "hi", "drop", "deliver"))))
    geometry = MessageDiagram(columns).geometry
    lost, delivered = map(geometry.arrow_ends, columns.arrows)
    lane = geometry.y(NODES.index(node))
    assert abs(lost.y2 - lane) > abs(delivered.y2 - lane)
