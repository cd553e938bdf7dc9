"""An excerpt shows the change of state that caused a failure, however much routine follows it."""

import json
from dataclasses import replace
from functools import cache

import pytest

from grading.authoring.excerpt_quality import PRINTED_STEP
from labkit import Node, System, checks, expect, message, scenarios
from labkit.figures.diagrams.columns import in_columns
from labkit.figures.diagrams.failure import failure_html
from labkit.figures.diagrams.reading import scene_of
from labkit.figures.diagrams.spacetime import spacetime
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.reports.counterexample_file import read_counterexample
from labkit.testing.display.layout import LINES_MAX
from labkit.testing.display.report import Report
from labkit.testing.reproduce import reproduce
from labkit.testing.verdict import run_check


@message
class Poll:
    count: int


class Poller(Node):
    """Polls its peers forever. n2 drops its lease when it gets poll 45 from n1."""

    def on_start(self):
        self.count, self.lease, self.latest = 0, True, {}
        self.set_timer("poll", 20)

    def on_timer(self, name):
        self.count += 1
        self.broadcast(Poll(self.count))
        self.set_timer("poll", 20)

    def on_message(self, source, message):
        self.latest[source] = message.count
        if (source, self.id, message.count) == ("n1", "n2", 45):
            self.lease = False
        if (source, self.id) == ("n2", "n3") and message.count <= 50:  # rare but irrelevant changes
            setattr(self, f"seen{message.count}", True)


PROGRAM = LocalProgram.of(Poller)


@checks("1.1", "n2 keeps its lease")
def keeps_its_lease(program):
    def play(run):
        expect(run.run(1_600).observe("n2")["lease"], "n2 has no lease")

    scenarios(program, System.of(3, "Poller"), play, runs=1)


@cache
def failure():
    return run_check(keeps_its_lease, PROGRAM)


@pytest.mark.slow
def test_a_short_report_keeps_the_most_relevant_steps_and_not_the_last_ones():
    example = failure().counterexample
    assert 12 < len(example.steps) <= 25
    assert "lease True→False" in example.text(12)
    assert {step.number for _, step in example.numbered(4)} == set(example.ranking[:4])
    assert example.ranking[:4] != [step.number for step in example.steps[::-1]][:4]
    assert "showing the 12 most relevant" in example.text(12)
    scene = scene_of(example, last=12)
    assert [scene.step_numbers[moment.at] for moment in scene.moments] == [n for n, _ in example.numbered(12)]


@pytest.mark.slow
def test_every_view_numbers_a_step_by_its_position_in_the_run():
    example = failure().counterexample
    positions = [step.number for step in example.steps]
    assert list(map(int, PRINTED_STEP.findall(example.text()))) == positions
    diagram = spacetime(example)
    assert diagram.data()["stepNumbers"] == positions
    html = failure_html(example)
    assert all(f">Step {number}<" in html for number in positions)
    # Steps that share a column have one tick, with their range.
    labels = [text for _, text in in_columns(diagram.scene).ticks]
    ticks = [[int(number) for number in text.split("\N{EN DASH}")] for text in labels]
    assert {number for tick in ticks for number in tick} <= set(positions)
    covered = [number for tick in ticks for number in positions if tick[0] <= number <= tick[-1]]
    assert covered == positions


def test_a_text_report_shows_as_many_steps_as_fit():
    text = str(Report("1.1", (failure(),)))
    assert len(PRINTED_STEP.findall(text)) > 12
    assert len(text.splitlines()) <= LINES_MAX


def test_a_saved_excerpt_keeps_its_ranking_and_opens_at_its_first_ranked_step():
    example = failure().counterexample
    saved = Counterexample.from_encoded(json.loads(json.dumps(example.encoded())), PROGRAM.classes)
    assert saved.text(5) == example.text(5)
    ((_, first),) = saved.numbered(1)
    failing = reproduce(None, PROGRAM, saved)
    event = failing.trace[failing.focus]
    assert (event.node, round(event.time_us / 1000, 1)) == (first.step.node, first.at_ms)


def test_an_excerpt_that_was_saved_without_a_ranking_shows_its_last_steps():
    example = failure().counterexample
    summary = {name: value for name, value in example.setup["summary"].items() if name != "ranking"}
    older = replace(example, setup={**example.setup, "summary": summary})
    assert [step for _, step in older.numbered(3)] == list(example.steps[-3:])
    assert "showing the last 3" in older.text(3)


def test_a_simulation_with_leaders_opens_after_its_message_classes_have_changed(tmp_path):
    example = failure().counterexample
    path = tmp_path / "saved.json"
    path.write_text(json.dumps(example.encoded() | {"leaders": [[["n1"], ["n1"]] for _ in example.steps]}))
    opened = read_counterexample(path, LocalProgram({}))
    assert (opened.steps, opened.seed) == ((), example.seed)
