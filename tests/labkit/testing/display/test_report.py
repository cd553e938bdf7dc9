"""A report shows each cause once, and shows a run up to the step that lost the data."""

from dataclasses import replace

from labkit.course.checking.runner import check_bundle
from labkit.course.files.lab import load_lab
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.message import message
from labkit.nodes.node import Node
from labkit.nodes.system import System
from labkit.reports.counterexample_summary import CONDENSED_MAX, SHOWN
from labkit.testing.display.card import _warning
from labkit.testing.display.report import Report
from labkit.testing.node_harness import node_harness
from labkit.testing.seeded_runs.simulation_testing import scenarios
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.assertions import expect
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.verdict_encoding import decoded, encoded
from tests.labkit.course.first_lab import bundle_with, solutions


def report_on(exercise, into, answer):
    """Return the report for this answer to an exercise of lab 01."""
    mine = f'@exercise("{exercise}", into={into})\n{answer}'
    right = bundle_with()
    sections = [Section(s.name, mine) if s.name.endswith(exercise) else s for s in right.sections]
    assert solutions()[exercise] != mine
    return str(check_bundle(load_lab("01"), Bundle(right.given, tuple(sections)), exercise))


def test_a_failed_expectation_can_override_the_look_at_hint_of_its_check():
    """A failure without its own hint keeps the hint of its check."""

    def first(_program):
        expect(False, "the timer is still set", look_at="the timer, after the end")

    def second(_program):
        expect(False, "nobody was answered")

    checks = [Check("1.1", function.__name__, function, look_at="the reply") for function in (first, second)]
    verdicts = [run_check(check, LocalProgram({})) for check in checks]
    assert [decoded(check, encoded(one), {}) for check, one in zip(checks, verdicts, strict=True)] == verdicts
    assert [one.check.look_at for one in verdicts] == ["the timer, after the end", "the reply"]


def test_an_exception_is_reported_once_with_the_students_source_line():
    text = report_on(
        "1.4", "RetryingClient", "def on_invoke(self, operation):\n    self.send(self.server, operation)"
    )
    assert text.count("tried to send") == 1
    assert "exercise 1.4, line 3, in on_invoke: self.send(self.server, operation)" in text
    assert "3 more checks stopped at the same exception" in text
    assert "look at" not in text
    assert "reference" not in text


def test_an_exception_in_another_exercise_points_to_the_values_that_it_uses():
    answer = "def recover(self):\n    self.tabs, self.answered = {}, self.storage.get('answered', ())"
    text = report_on("1.8", "RecoveringServer", answer)
    assert "exercise 1.7, line" in text
    assert "the values that the traceback's last line uses, and where your code produces them" in " ".join(
        text.split()
    )


def test_a_handler_that_returns_a_message_gets_advice_to_use_send():
    text = report_on("1.1", "EchoServer", "def on_echo(self, s, r):\n    return EchoReply(r.text)")
    assert "a handler's return value is ignored; use self.send" in text


@message
class Up:
    pass


@message
class Down:
    pass


@message
class Odd:
    pass


class Counter(Node):
    """Counts the messages it receives."""

    def on_start(self):
        self.count = 0

    def on_message(self, source, message):
        self.count += 1


class Forgetful(Node):
    """Adds an item on each tick, and drops the first item once it has four."""

    def on_start(self):
        self.items = ()
        self.set_timer("tick", 10)

    def on_timer(self, name):
        self.items = (*self.items, f"n1.{len(self.items)}") if len(self.items) < 4 else self.items[1:]
        if len(self.items) != 3 or "n1.0" in self.items:
            self.set_timer("tick", 10)


def forgets(program):
    def scenario(run):
        run.run(200)
        expect("n1.0" in dict(run.observe("n1"))["items"], "n1.0 was lost")

    scenarios(program, System.of(1, "Forgetful"), scenario, runs=1)


def test_a_counterexample_ends_at_the_step_that_lost_the_missing_item():
    verdict = run_check(Check("1.1", "nothing is lost", forgets), LocalProgram({"Forgetful": Forgetful}))
    last = verdict.counterexample.steps[-1]
    assert (last.at_ms, last.details[0]) == (50, "n1.0 is gone from n1")
    assert "at 50 ms" in str(Report("1.1", (verdict,)))


def test_a_long_counterexample_shows_its_last_steps_and_can_be_expanded():
    def count(program):
        node = node_harness(program, "Counter", peers=("n2", "n3"))
        for number in range(20):
            node.deliver("n2" if number % 3 else "n3", (Up, Down, Odd)[number * number % 7 % 3]())
        expect(False, "no")

    program = LocalProgram.of(Counter)
    verdict = run_check(Check("1.1", "it counts", count), program)
    report = Report("1.1", (verdict,))
    steps = len(verdict.counterexample.steps)
    assert SHOWN < steps <= CONDENSED_MAX
    assert f"counterexample: {steps} steps, showing the last 12" in str(report)
    assert f"<summary>{steps} steps</summary>" in report._repr_mimebundle_()["text/html"]
    assert "its last" not in str(replace(report, whole=True))


def test_a_warning_shows_code_in_its_font_and_stays_text():
    assert "! Rename <code>a&lt;b&gt;</code>, not `c." in _warning("Rename `a<b>`, not `c.")
