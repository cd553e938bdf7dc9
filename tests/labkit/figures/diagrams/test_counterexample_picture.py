"""A counterexample's picture, the labels of steps, and the tint of a leader's line."""

import base64
import re
from dataclasses import replace
from xml.etree import ElementTree

import pytest

from labkit.figures import history_figure, spacetime
from labkit.figures.diagrams.failure import PAGE_ROOM, first_screen
from labkit.figures.diagrams.step_labels import step_labels
from labkit.figures.theme import VIOLATION
from labkit.nodes.facts import STORM
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.reports.counterexample import Counterexample
from labkit.reports.formatted_step import FormattedStep
from tests.browser.elections import cluster
from tests.labkit.figures.sample_runs import HOSTILE, Done, lost_reply, svg_texts, two_leaders


def found(*steps: FormattedStep) -> Counterexample:
    return replace(two_leaders(), steps=steps)


def test_only_the_violating_step_and_its_legend_are_red() -> None:
    assert spacetime(two_leaders()).svg().count(VIOLATION) == 2
    assert VIOLATION not in spacetime(lost_reply()).svg()


@pytest.mark.parametrize("nodes", [2, 3, 5, 7])
def test_twelve_steps_take_at_most_420_pixels(nodes: int) -> None:
    steps = (
        ScheduleStep("deliver", f"n{n % nodes + 1}", f"n{(n + 1) % nodes + 1}", Done("x")) for n in range(30)
    )
    svg = spacetime(found(*map(FormattedStep, steps)), title="", last=12).svg()
    assert float(ElementTree.fromstring(svg).attrib["height"]) <= 420
    assert {"19", "30"} <= set(svg_texts(svg))


def test_no_single_step_of_a_message_storm_is_red() -> None:
    assert VIOLATION not in spacetime(replace(two_leaders(), rule=STORM)).svg()


def test_a_label_points_away_from_the_next_step_of_its_node() -> None:
    steps = (FormattedStep(ScheduleStep("timer", node, None, "beat")) for node in ("n2", "n1", "n1"))
    sides = {index: side for index, side, _ in step_labels(spacetime(found(*steps)).scene)}
    assert sides == {0: 1, 1: -1, 2: 1}


def test_a_reports_picture_escapes_a_students_text() -> None:
    steps = ScheduleStep("timer", "n1", None, HOSTILE), ScheduleStep("deliver", "n1", "n2", Done(HOSTILE))
    html = first_screen(found(*map(FormattedStep, steps)), PAGE_ROOM)
    (data,) = re.findall(r'<img class="lk-picture" alt="[^"<]+" src="[^"]+base64,([^"]+)">', html)
    ElementTree.fromstring(base64.b64decode(data))


def test_a_label_that_does_not_fit_is_dropped() -> None:
    changes = ("log", "", "+ " + "entry " * 40), ("data", "1", "(0, … 9 more)"), ("term", "1", "2")
    texts = svg_texts(
        spacetime(found(FormattedStep(ScheduleStep("timer", "n1", None, "beat"), changes))).svg()
    )
    assert "term 1→2" in texts
    assert [text for text in texts if "…" in text or text.startswith(("log", "data"))] == []


def test_a_leader_is_tinted_even_if_it_takes_no_step() -> None:
    step = FormattedStep(
        ScheduleStep("timer", "n2", None, "n1"), leaders_before=("n1",), leaders_after=("n1", "n2")
    )
    scene = spacetime(found(step)).scene
    assert scene.moments[0].text == "n2's timer 'n1' fires"
    assert [(span.text, span.start) for span in scene.leaders] == [("n1 leads", 0.4), ("n2 leads", 1)]


def test_leading_ends_with_a_crash_and_is_not_a_fault() -> None:
    run = cluster()
    run.at(50, run.crash, "n1").run(200)
    run.trace.leadership = [(0, "n1", True)]
    assert [span[1:4] for span in spacetime(run).scene.leaders] == [(0, 0, 50)]
    assert [band[2] for band in history_figure(run).data()["bands"]] == ["n1 is down"]
