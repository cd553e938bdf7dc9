"""The scorecard that the project labs share."""

import json

import pytest

from labkit import Node, Simulation, System, expect
from labkit.course.study.scorecard import Scorecard, measuring


@pytest.fixture
def recording(tmp_path, monkeypatch):
    monkeypatch.delenv("LABKIT_RECORD", raising=False)
    path = tmp_path / "scorecard.json"
    path.write_text(json.dumps({"put": 8, "get": 4, "scan": 20}))
    return path


def test_the_table_marks_only_figures_above_their_limits(recording):
    figures = [("put", 1_200.04), ("get", 30), ("scan", 99)]
    card = Scorecard.measure([lambda: figures], recording, {"put": 1_000, "get": 30})
    assert repr(card).splitlines() == [
        "Lower is better      yours  reference   limit",
        "put                1,200.0        8.0   1,000  too high",
        "get                   30.0        4.0      30",
        "scan                  99.0       20.0",
    ]


def test_a_failed_measurement_keeps_its_figures_and_does_not_stop_the_others(recording):
    def stalls():
        yield "put", 9
        expect(False, "a get did not complete\nmore details")

    card = Scorecard.measure([stalls, lambda: [("scan", 21)]], recording, {"get": 30})
    assert (card.yours, card.problems) == ({"put": 9, "scan": 21}, ["a get did not complete"])
    assert repr(card).splitlines()[2].split() == ["get", "-", "4.0", "30"]


def test_a_row_that_is_measured_several_times_gets_its_highest_value(recording):
    assert Scorecard.measure([lambda: [("put", 2), ("put", 7), ("put", 3)]], recording).yours == {"put": 7}


class Faulty(Node):
    def on_start(self):
        self.set_timer("fail", 10)

    def on_timer(self, name):
        raise KeyError("missing")


@pytest.mark.parametrize(
    ("duration_ms", "has_progress", "problem"),
    [(5, False, "no progress"), (20, False, "KeyError"), (20, True, "KeyError")],
)
def test_the_problem_is_the_violation_if_the_run_has_one(recording, duration_ms, has_progress, problem):
    def measurement():
        run = Simulation(Faulty, System.of(1, "Faulty"))
        with measuring(run):
            run.run(duration_ms)
            expect(has_progress, "no progress")
        return [("put", 1)]

    card = Scorecard.measure([measurement], recording)
    assert card.yours == {}
    assert problem in card.problems[0]
