"""The figures' messages when there is nothing to draw, and their summaries."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from labkit.consistency.linearizability import check_linearizable
from labkit.consistency.models import Register
from labkit.figures import charts, history_figure, spacetime
from labkit.nodes.facts import UNWRITTEN, Violation
from labkit.nodes.history import History
from labkit.nodes.trace import Trace
from tests.browser.elections import cluster
from tests.labkit.figures.sample_runs import lost_reply, stale_read


@dataclass
class Unfinished:
    """A run that ended because an exercise is not written."""

    trace: Trace
    history: History
    violation: Violation


@pytest.mark.slow
@pytest.mark.parametrize("draw", [spacetime, history_figure, charts.message_counts, charts.latency])
def test_a_run_with_an_unwritten_exercise_shows_a_message(draw: Callable[[Unfinished], object]) -> None:
    lacking = Violation(UNWRITTEN, "Exercise 4.2: not written yet")
    figure = draw(Unfinished(lost_reply(), stale_read(), lacking))
    bundle = figure._repr_mimebundle_()  # type: ignore[attr-defined]
    data = bundle[0] if isinstance(bundle, tuple) else bundle
    assert data["text/plain"].endswith("Nothing to draw yet: exercise 4.2 is not written.")
    assert "text/html" not in data


def test_a_count_of_one_is_singular() -> None:
    assert spacetime(lost_reply()).scene.summary() == "2 nodes, 4 messages, 1 lost, 0.0 to 57.0 ms"
    history = History()
    history.ok(history.invoke("c1", "write", "x", 1).id)
    figure = history_figure(history, check_linearizable(history, Register()))
    title, summary, *_ = figure.text().splitlines()
    assert title == "linearizable: 1 operation"
    assert summary == "(1 operation by 1 process, 0 with unknown outcome.)"


def test_a_figure_can_be_saved_as_svg_or_html(tmp_path: Path) -> None:
    figure = spacetime(cluster().run(50))
    assert figure.save(tmp_path / "run.svg").read_text() == figure.svg()
    page = figure.save(str(tmp_path / "run.html")).read_text()
    assert page.startswith("<!doctype html>")
    assert figure.html() in page


def test_a_pause_is_drawn_as_a_span() -> None:
    run = cluster()
    figure = spacetime(run.at(20, run.pause, "n2").at(60, run.resume, "n2").run(100))
    (span,) = (span for span in figure.scene.spans if span.kind == "paused")
    assert span[1:5] == (1, 20, 60, "n2 is paused")


def test_an_empty_chart_explains_why() -> None:
    empty = charts.log_table({"n1": {"log": ()}, "n2": {}})
    flat = charts.sweep([{"w": 1, "lost": 0}, {"w": 2, "lost": 0}], "w", "lost", title="?")
    for chart, why in ((empty, "all logs are empty."), (flat, "lost is 0 everywhere.")):
        assert chart._repr_mimebundle_()[0]["text/plain"].endswith(why)


def test_the_simulators_link_faults_are_recognized_in_its_trace() -> None:
    run = cluster()
    run.at(10, run.partition, ["n1"], ["n2"]).at(20, run.heal)
    run.at(30, run.cut, "n1", "n2").at(40, run.heal)
    run.at(50, run.slow, "n1", (20, 30)).at(60, run.heal)
    spans = spacetime(run.run(100).trace).scene.spans
    assert [(span.start, span.end) for span in spans] == [(10, 20), (30, 40), (50, 60)]
