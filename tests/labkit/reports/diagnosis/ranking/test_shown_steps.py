"""The steps of a report leave out counting ticks, and keep every message and each of its fields."""

import pytest

from labkit import Node, Simulation, System, checks, message, scenarios
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.reports.counterexample_summary import SHOWN
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.run_summary import FAULTS
from labkit.reports.step_listing import listing
from labkit.testing.verdict import run_check
from tests.testkit.legacy_steps import sendings


@message
class Claim:
    node: str


class Ticker(Node):
    """Each node claims to lead after 20 ticks, without an election."""

    def on_start(self):
        self.elapsed, self.leader = 0, None
        self.set_timer("tick", 10)

    def on_timer(self, name):
        self.set_timer("tick", 10)
        self.elapsed += 1
        if self.elapsed == 20:
            self.claim()

    def claim(self):
        self.leader = self.id
        self.broadcast(Claim(self.id))

    def on_message(self, source, message):
        pass

    def facts(self):
        return [(("leader", 1), self.leader)] if self.leader else []


class TimedTicker(Ticker):
    def claim(self):
        self.claimed_ms = self.now_ms
        super().claim()


def failure(node):
    def play(run):
        run.run(1_000)
        run.crash("n1")

    check = checks("1.1", "one leader")(lambda program: scenarios(program, System.of(2, node.__name__), play))
    return run_check(check, LocalProgram.of(node), minimize=False).counterexample


@pytest.mark.parametrize(("node", "kind"), [(Ticker, "schedule"), (TimedTicker, "run")])
def test_ticks_that_only_count_are_not_among_the_steps_shown(node, kind):
    example = failure(node)
    timers = [step for _, step in example.numbered(SHOWN) if step.step.kind == "timer"]
    assert example.setup["kind"] == kind
    assert [step.sent for step in timers] == [("sends n2 Claim('n1')",), ("sends n1 Claim('n2')",)]


def test_a_schedule_keeps_its_ticks_for_a_replay_and_says_that_they_are_not_shown():
    example = failure(Ticker)
    assert len(example.numbered()) == len(example.schedule) == 40
    assert example.heading(SHOWN).endswith("showing the last 2, without 38 ticks that only count")


def test_a_fault_after_the_violation_is_not_listed():
    assert dict(failure(TimedTicker).summary)[FAULTS] == "no crash, partition or lost message"


@message
class AppendEntriesResponse:
    current_term: int
    rejected_log_index: int
    conflicting_log_index: int
    conflicting_log_term: int
    follower_last_log_index: int
    success: bool


@pytest.mark.parametrize("details", [1, 3])
def test_a_reply_is_shown_whole_after_many_changes(details):
    reply = AppendEntriesResponse(1, 2, 3, 4, 5, success=False)
    changes = tuple((f"attribute_{number}", "before", "after") for number in range(20))
    step = FormattedStep(ScheduleStep("timer", "n1", None, "flush"), changes, sendings([("n2", reply)]))
    text = " ".join(" ".join(listing([(1, step)], details, None)).split())
    assert "attribute_0 before→after" in text
    assert f"sends n2 {reply!r}" in text
    assert text.endswith(f"({20 - text.count('→')} changes not shown)")


@pytest.mark.parametrize(
    ("clock", "text"),
    [
        ({"drift_ppm": 5_000_000, "skew_ms": -500}, "6 times as fast"),
        ({"drift_ppm": -900_000, "skew_ms": 90}, "at 10% of the normal rate"),
        ({"drift_ppm": 20}, "0.002% fast"),
        ({"skew_ms": 3_000}, "at the normal rate, and is 3,000 ms ahead"),
    ],
)
def test_a_clock_is_described_by_its_rate_and_its_current_offset(clock, text):
    run = Simulation(Ticker, System.of(1, "Ticker")).run(100)
    run.set_clock("n1", **clock)
    assert run.trace[len(run.trace) - 1].data == f"n1's clock runs {text}"
