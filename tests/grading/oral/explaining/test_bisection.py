"""The call that is blamed for a stall."""

import pytest

from grading.oral.changes.harm import NO_PROGRESS, Harm
from grading.oral.changes.observation import Observation
from grading.oral.explaining.bisection import _blamed_index
from labkit import History, Node, simulate
from labkit.reports.recording.run_step import RunStep


class Retrying(Node):
    def on_start(self):
        self.set_timer("retry", 100)

    def on_timer(self, timer):
        self.set_timer("retry", 100)


@pytest.mark.parametrize("skew_us", [0, 60_000_000, -300_000])
def test_the_first_call_of_a_stall_is_blamed_whatever_the_nodes_clock_shows(skew_us):
    run = simulate(Retrying, nodes=1, until_ms=950)
    calls = [
        RunStep(number, event._replace(time_us=event.time_us + skew_us), [])
        for number, event in enumerate(run.trace.of_kind("start", "timer"), 1)
    ]
    stuck = History().invoke("c1", "get", "x", time_us=450_000)
    observation = Observation(calls, run, harm=Harm(NO_PROGRESS, "", stuck))
    assert _blamed_index(observation, range(1, 10)) == 5
