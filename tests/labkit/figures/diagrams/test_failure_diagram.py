"""A report's diagram shows the failing step and the changes that its headline is about."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from grading.classroom.records.stored_counterexamples import counterexample_of
from labkit import message
from labkit.figures.diagrams.failure import failure_html
from labkit.figures.diagrams.failure_diagram import failure_diagram
from labkit.figures.diagrams.scene import MarkerCode
from labkit.nodes.schedule_step import ScheduleStep
from labkit.nodes.trace import Event
from labkit.reports.counterexample import NODE_HARNESS, Counterexample
from labkit.reports.effect_lines import Describer, effect_lines
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import ChangeSummary
from labkit.state.tables import Comparison, ValueOrigin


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


def callouts(example):
    return [moment.note for moment in failure_diagram(example, 12).scene.moments if moment.note]


REPLY = Event(None, "send", "n1", "c1", Receipt(1))
FIRST = delivery(Order("tea"), ("count", "0", "1"), ("data['tab']", "None", "tea"), effects=[REPLY])
AGAIN = delivery(Order("tea"), ("count", "1", "2"), ("data['tab']", "tea", "teatea"))
NOISE = [delivery(Noise(number)) for number in range(30)]


def test_both_executions_of_a_duplicate_are_marked_however_early():
    example = failure(FIRST, AGAIN, *NOISE)
    assert callouts(example) == [
        "step 1: data['tab'] = tea",
        "step 2: same message as step 1\ndata['tab'] tea→teatea",
        "step 32: does nothing",
    ]
    scene = failure_diagram(example, 12).scene
    assert (len(scene.moments), scene.omitted.steps) == (12, 20)


def test_a_named_step_has_its_claim():
    named = Comparison("", [], [ValueOrigin(2, "n1", "n1 voted for n3")])
    assert callouts(replace(failure(*NOISE), replicas=named))[0].startswith("step 2: n1 voted for n3")


def test_a_timed_run_marks_its_symptom_and_not_its_last_step():
    steps = [replace(step, number=10 * place, at_ms=1) for place, step in enumerate(NOISE[:3], 1)]
    example = failure(*steps, kind="run", broke=False, summary={"ranking": [20, 10, 30]})
    assert callouts(example) == ["step 20: does nothing"]


def test_a_reply_reaches_a_unit_test_but_stays_in_flight_in_a_schedule():
    for kind, fate in (NODE_HARNESS, "arrived"), ("schedule", "open"):
        example = failure(FIRST, kind=kind)
        arrows = failure_diagram(example, 12).scene.arrows
        assert [(each.label, each.fate) for each in arrows] == [
            ("append tea", "arrived"),
            ("receipt 1", fate),
        ]
        assert "lk-picture" in failure_html(example, 12).partition("<details")[0]


def test_a_headline_about_the_disk_gets_the_order_of_sends_and_saves():
    step = delivery(Order("tea"), effects=[REPLY, Event(None, "save", "n1", None, {"tab": "tea"})])
    assert callouts(failure(step, what="n1 replied before it saved")) == ["step 1: sends, then saves"]


def test_a_feedback_page_has_the_same_diagram_without_the_classes():
    example = failure(FIRST, AGAIN, kind=NODE_HARNESS)
    stored = counterexample_of({"counterexample": json.loads(json.dumps(example.encoded()))})
    assert failure_diagram(stored, 12).svg() == failure_diagram(example, 12).svg()


def test_a_counterexample_without_labels_keeps_its_name_and_shows_class_names():
    raw = failure(FIRST).encoded()
    del raw["labels"]
    stored = counterexample_of({"counterexample": raw})
    assert stored.name == failure(FIRST).name
    assert "c1 to n1: Order." in failure_diagram(stored, 12).description()


def test_an_error_in_the_diagram_does_not_hide_the_report(monkeypatch):
    monkeypatch.setattr("labkit.figures.diagrams.failure_diagram.in_columns", lambda *_: 1 / 0)
    with pytest.warns(RuntimeWarning, match="ZeroDivisionError"):
        html = failure_html(failure(FIRST, AGAIN), 12)
    assert "could not be drawn" in html
    assert "teatea" in html


def test_an_input_of_a_unit_test_starts_after_the_previous_reply():
    arrows = failure_diagram(failure(FIRST, FIRST, FIRST, kind=NODE_HARNESS), 12).scene.arrows
    inputs, replies = arrows[:3], arrows[3:]
    assert replies[0].received < inputs[1].sent < replies[1].received < inputs[2].sent


def test_a_message_from_start_up_starts_before_the_steps_of_its_sender():
    timer = FormattedStep.of(ScheduleStep("timer", "c1", None, "retry"), [], None)
    scene = failure_diagram(failure(timer, FormattedStep.of(FIRST.step, [], None, message_id=1)), 12).scene
    assert scene.arrows[0].sent < scene.moments[0].at


def test_a_step_is_not_red_just_because_it_ranks_first():
    steps = [replace(step, number=place, at_ms=1) for place, step in enumerate(NOISE[:2], 1)]
    example = failure(*steps, kind="run", broke=False, summary={"ranking": [1, 2]})
    for is_unsafe in True, False:
        moments = failure_diagram(replace(example, is_unsafe=is_unsafe), 12).scene.moments
        assert [MarkerCode.VIOLATION in each.marks for each in moments] == [False, False]


def test_a_missing_change_is_shown_only_if_the_state_was_recorded():
    ignored = delivery(Order("jam"), effects=[REPLY])
    example = failure(NOISE[0], FormattedStep.of(FIRST.step, [], None), ignored, what="self.data lacks jam")
    assert [each.caption for each in failure_diagram(example, 12).scene.moments[:2]] == ["no change", ""]
    assert callouts(example)[-1].endswith("data is unchanged")
