"""A report's views depend only on the kind of counterexample, and show only what was recorded."""

import json
import re
from dataclasses import replace

import pytest

from grading.classroom.records.stored_counterexamples import counterexample_of
from labkit import message
from labkit.figures import spacetime
from labkit.figures.diagrams.columns import in_columns
from labkit.figures.diagrams.failure import failure_html, first_screen
from labkit.figures.diagrams.failure_diagram import failure_diagram
from labkit.figures.diagrams.scene import MarkerCode
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.trace import Event
from labkit.reports.counterexample import NODE_HARNESS, Counterexample
from labkit.reports.effect_lines import Describer, effect_lines
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import ChangeSummary
from labkit.support.state.cell_notation import Cell
from labkit.support.state.node_table import Table
from labkit.support.state.tables import Comparison, ValueOrigin
from tests.testkit.cards import first_screen_of, text_of

ROOM = 260
MARKUP = "<img src=x>"


@message
class Order:
    item: str

    __label__ = "append {0.item}"


@message
class Receipt:
    number: int

    __label__ = "receipt {0.number}"


@message
class Noise:
    number: int


def delivery(data, *changes, effects=()):
    lines = effect_lines(effects, Describer())
    return FormattedStep.of(ScheduleStep("deliver", "n1", "c1", data), lines, ChangeSummary(changes, 0))


def failure(*steps, what="key 'tab' is wrong", kind="schedule", **setup):
    return Counterexample("1.A", "at most once", what, steps, len(steps), "1", {"kind": kind, **setup})


def timed_run(*steps, **summary):
    numbered = [replace(step, number=10 * place, at_ms=place) for place, step in enumerate(steps, 1)]
    return replace(failure(*numbered, kind="run", broke=False, summary=summary), events=500)


def screen(example, room=ROOM):
    return text_of(first_screen(example, room)).split("\n")


REPLY = Event(None, "send", "n1", "c1", Receipt(1))
SAVE = Event(None, "save", "n1", None, {"tab": "tea"})
FACT = Event(None, "fact", "n1", None, ("owner", "n1"))
FIRST = delivery(Order("tea"), ("count", "0", "1"), effects=[REPLY])
AGAIN = delivery(Order("tea"), ("count", "1", "2"))
NOISE = [delivery(Noise(number)) for number in range(30)]
TIMER = FormattedStep.of(ScheduleStep("timer", "c1", None, "retry"), [], None)
KINDS = {
    "one node": failure(FIRST, AGAIN, kind=NODE_HARNESS),
    "schedule": failure(FIRST, AGAIN),
    "long schedule": failure(FIRST, AGAIN, *NOISE),
    "timed run": timed_run(FIRST, AGAIN, ranking=[20, 10]),
    "stall": replace(timed_run(FIRST, AGAIN, ranking=[20, 10]), evidence=(("ignored", "an Order"),)),
}


@pytest.mark.parametrize("kind", KINDS)
def test_no_view_depends_on_the_wording_of_the_failure(kind):
    reworded = replace(KINDS[kind], rule="the timer is saved", what="self.count is 2, and 'tea' is on disk")
    assert failure_html(reworded) == failure_html(KINDS[kind])


@pytest.mark.parametrize("kind", KINDS)
def test_only_a_short_schedule_is_drawn(kind):
    assert ("<img" in failure_html(KINDS[kind])) == (kind == "schedule")


@pytest.mark.parametrize("kind", KINDS)
def test_a_fold_has_every_step(kind):
    html = failure_html(KINDS[kind])
    labels = re.findall(r"(?m)^Step (\d+)$", text_of(html.removeprefix(first_screen_of(html))))
    assert labels == [str(number) for number, _ in KINDS[kind].numbered()]


@pytest.mark.parametrize("kind", KINDS)
def test_text_from_a_program_stays_text(kind):
    step = replace(delivery(Order(MARKUP), (MARKUP, MARKUP, "1")), note=MARKUP, printed=(MARKUP,))
    example = KINDS[kind]
    steps = tuple(replace(step, number=old.number) for old in example.steps)
    replicas = Comparison(MARKUP, [], [ValueOrigin(example.numbered()[0][0], "n1", MARKUP)])
    html = failure_html(replace(example, steps=steps, replicas=replicas))
    assert MARKUP not in html
    assert f"Order(item='{MARKUP}')" in text_of(html)


# -- A test of one node --


def test_the_last_step_has_its_input_output_and_state_change():
    last = delivery(Order("jam"), ("count", "1", "2"), effects=[REPLY, FACT, SAVE])
    cells = [Cell("2", is_changed=True), Cell("open"), Cell("tea")]
    state = Comparison("", [Table("", ["node", "count", "door", "saved tab"], [("n1", cells)])])
    assert screen(replace(failure(FIRST, last, kind=NODE_HARNESS), replicas=state)) == [
        *("Step 1", "c1 → n1  Order(item='tea')", "⇒ sends c1 Receipt(1); count 0→1"),
        *("Last step (2)", "c1 → n1  Order(item='jam')"),
        *("Output", "sends c1 Receipt(1)", "saves tab = 'tea'"),
        *("State change", "count 1→2"),
        *("Unchanged", "door = open"),
    ]


@pytest.mark.parametrize(
    ("step", "output", "change"),
    [
        (NOISE[0], "none", "none"),
        (TIMER, "none", "not recorded"),
        (FormattedStep(FIRST.step), "not recorded", "not recorded"),
    ],
)
def test_none_is_said_only_of_what_was_recorded(step, output, change):
    assert screen(failure(step, kind=NODE_HARNESS))[2:] == ["Output", output, "State change", change]


def test_earlier_steps_give_way_to_the_last_one():
    example = failure(*NOISE[:12], kind=NODE_HARNESS)
    labels = [[line for line in screen(example, room) if "tep" in line] for room in (0, 115)]
    assert labels == [["Last step (12)"], ["Step 10", "Step 11", "Last step (12)"]]


def test_a_box_without_room_counts_the_effects_that_it_omits():
    replies = [REPLY._replace(data=Receipt(number)) for number in range(6)]
    lines = screen(failure(delivery(Order("tea"), effects=replies), kind=NODE_HARNESS), room=0)
    assert lines[3:5] == ["sends c1 Receipt(0)", "sends 5 other messages"]


def test_a_test_that_omits_steps_does_not_number_the_others():
    text = text_of(failure_html(replace(KINDS["one node"], events=300)))
    assert "an excerpt of 300" in text
    assert not re.search(r"[Ss]tep \(?\d", text)


# -- A run of several nodes --


def test_a_schedule_lists_and_marks_the_named_steps_the_last_step_and_the_crashes():
    restart = FormattedStep.of(ScheduleStep("start", "n1"), [], None)
    named = Comparison("", [], [ValueOrigin(1, "n1", "n1 voted for n3")])
    html = first_screen(replace(failure(FIRST, restart, *NOISE[:6]), replicas=named), room=245)
    assert re.findall(r"Step (\d+)", text_of(html)) == re.findall(r"n1: (\d+)\.", html) == ["1", "2", "8"]
    assert re.findall(r'"lk-claim">([^<]+)', html) == ["n1 voted for n3"]


def test_a_schedule_is_not_drawn_if_it_delivers_a_message_whose_send_was_not_recorded():
    replies = [REPLY._replace(data=Receipt(number)) for number in range(20)]
    sender = delivery(Order("tea"), effects=replies)
    sender = replace(sender, step=ScheduleStep("timer", "n1", None, "flush"))
    for number, is_drawn in (0, True), (19, False):
        reply = FormattedStep.of(ScheduleStep("deliver", "c1", "n1", Receipt(number)), [], None)
        assert ("<img" in failure_html(failure(sender, reply))) == is_drawn


def test_a_schedule_without_messages_is_not_drawn():
    assert "<img" not in failure_html(failure(TIMER))


def test_a_diagram_gives_way_to_the_failing_step():
    html = first_screen(KINDS["schedule"], room=50)
    assert "<img" not in html
    assert "Step 2" in html


def test_a_timed_run_shows_its_symptom_and_not_its_last_step():
    lines = screen(timed_run(*NOISE[:3], ranking=[20, 10, 30]), room=0)
    assert lines[:2] == ["Key steps of a run of 500", "Step 20"]
    assert "Step 30" not in lines


def test_a_timed_run_shows_only_the_tables_with_a_conflict():
    tables = [
        Table("log", ["index", "1"], [("n1", [Cell("jam", is_conflict=True)])]),
        Table("store", ["key", "x"], [("n1", [Cell("bun")])]),
    ]
    html = failure_html(replace(KINDS["timed run"], replicas=Comparison("", tables)))
    assert ("jam" in first_screen_of(html), "bun" in first_screen_of(html), "bun" in html) == (
        True,
        False,
        True,
    )


def test_long_evidence_is_cut_on_the_first_screen_and_whole_in_the_fold():
    lines = [f"lock {number}" for number in range(40)]
    html = failure_html(replace(KINDS["stall"], evidence=(("left over", "\n".join(lines)),)))
    assert re.match(r"Left over\nlock 0\n[^…]+ …\nStep", text_of(first_screen_of(html)))
    assert "\n".join(lines) in text_of(html)


def test_a_feedback_page_has_the_same_diagram_without_the_classes():
    example = KINDS["schedule"]
    stored = counterexample_of({"counterexample": json.loads(json.dumps(example.encoded()))})
    assert failure_diagram(stored, [2], 160).svg() == failure_diagram(example, [2], 160).svg()
    assert "c1 → n1  Order('tea')" in text_of(failure_html(stored))


def test_a_counterexample_without_labels_keeps_its_name_and_shows_class_names():
    raw = failure(FIRST).encoded()
    del raw["labels"]
    stored = counterexample_of({"counterexample": raw})
    assert stored.name == failure(FIRST).name
    assert "c1 to n1: Order." in failure_html(stored)


def test_an_error_in_the_diagram_does_not_hide_the_report(monkeypatch):
    monkeypatch.setattr("labkit.figures.diagrams.failure_diagram.in_columns", lambda *_: 1 / 0)
    with pytest.warns(RuntimeWarning, match="ZeroDivisionError"):
        html = failure_html(KINDS["schedule"])
    assert "could not be drawn" in html
    assert "count 1→2" in first_screen_of(html)


# -- spacetime --


@pytest.mark.parametrize("kind", ["schedule", NODE_HARNESS, "run"])
def test_a_message_whose_send_is_not_shown_starts_left_of_every_step(kind):
    steps = TIMER, NOISE[0], TIMER, FIRST
    example = timed_run(*steps, ranking=[40, 30, 20, 10]) if kind == "run" else failure(*steps, kind=kind)
    figure = spacetime(example)
    for scene in figure.scene, in_columns(figure.scene):
        assert len(scene.arrows) == 2
        assert max(arrow.sent for arrow in scene.arrows) < min(moment.at for moment in scene.moments)
    assert "its send is not shown" in figure.svg()


def test_spacetime_counts_the_steps_that_it_omits():
    assert "Not shown: 498 steps." in spacetime(KINDS["timed run"]).svg()
    assert "Not shown: 27 steps." in spacetime(KINDS["long schedule"], last=5).svg()


@pytest.mark.parametrize(
    ("kind", "is_marked"), [("schedule", True), ("one node", False), ("timed run", False)]
)
def test_spacetime_marks_only_a_step_that_is_known_to_violate_the_rule(kind, is_marked):
    marks = "".join(moment.marks for moment in spacetime(KINDS[kind]).scene.moments)
    assert (MarkerCode.VIOLATION in marks) == is_marked


def test_a_selection_from_the_last_steps_counts_steps_only():
    example = KINDS["long schedule"]
    columns = in_columns(spacetime(example, last=5, show=lambda send: False).scene)
    assert columns.omitted.steps == len(example.steps) - len(columns.moments) > 27
    assert columns.omitted.messages == columns.omitted.events == 0
