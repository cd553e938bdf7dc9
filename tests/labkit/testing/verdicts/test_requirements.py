"""A failure's title, advice and reference are those of the rule that was broken."""

import pytest

from labkit import Node, Requirement, System, checks, expect, node_harness, scenarios, walks
from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.explanation import broken_rule, look_at, reference
from labkit.testing.verdicts.verdict_encoding import decoded, encoded

RULE = Requirement("the rule", look_at="its advice", source="its source")
OF_RULE = "the rule", "its advice", "its source"
OF_CHECK = "the title", "the check's advice", "the check's source"


class Ticking(Node):
    def on_start(self):
        self.ticks = 0
        self.set_timer("tick", 10)

    def on_timer(self, name):
        self.ticks += 1

    def on_message(self, source, message):
        raise KeyError(message)


def shown(function, **options):
    """Return the title, advice and reference of a check's failure, which must survive a worker's encoding."""
    check = checks("1.1", OF_CHECK[0], look_at=OF_CHECK[1], source=OF_CHECK[2], **options)(function)
    verdict = run_check(check, LocalProgram.of(Ticking))
    assert verdict.status == "failed"
    assert decoded(check, encoded(verdict), {}).check == verdict.check
    return broken_rule(verdict), look_at(verdict), reference(verdict)


def directly(assertion):
    return lambda _program: assertion()


def in_a_scenario(assertion):
    def play(run):
        run.run(20)
        assertion()

    return lambda program: scenarios(program, System.of(1, "Ticking"), play, runs=1)


@pytest.mark.parametrize("place", [directly, in_a_scenario])
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, OF_CHECK),
        ({"look_at": "here"}, ("the title", "here", "the check's source")),
        ({"rule": RULE}, OF_RULE),
        ({"rule": RULE, "look_at": "here"}, ("the rule", "here", "its source")),
        ({"rule": Requirement("bare")}, ("bare", "", "")),
        ({"rule": checks("1.1", "the rule", look_at="its advice", source="its source")(print)}, OF_RULE),
    ],
)
def test_an_assertion_can_name_its_rule_and_advice(place, options, expected):
    assert shown(place(lambda: expect(False, "no", **options))) == expected


def test_the_innermost_requirement_covers_a_failure_of_the_harness():
    @RULE
    def replies(node):
        node.sent_to("n2")

    def check(program):
        with Requirement("outer"):
            replies(node_harness(program, "Ticking", peers=["n2"]))

    assert shown(check) == OF_RULE


def test_a_requirement_around_a_scenario_also_names_its_counterexample():
    check = checks("1.1", "the title")(RULE(in_a_scenario(lambda: expect(False, "no"))))
    verdict = run_check(check, LocalProgram.of(Ticking))
    assert (broken_rule(verdict), verdict.counterexample.rule) == ("the rule", "the rule")


def test_an_invariant_reports_the_requirement_that_is_declared_for_it():
    def judge(run):
        return Violation("no tick", "n1 ticked") if run.observe("n1")["ticks"] else None

    def check(program):
        walks(program, System.of(1, "Ticking"), count=5, judge=judge)

    assert shown(check, invariants={"no tick": RULE}) == OF_RULE
    assert shown(check, invariants={"another": RULE}) == OF_CHECK


def test_an_exception_is_not_reported_as_a_broken_rule():
    @RULE
    def check(program):
        node_harness(program, "Ticking", peers=["n2"]).deliver("n2", "hello")

    title, advice, source = shown(check)
    assert (title, source) == ("an exception was raised", "")
    assert "advice" not in advice
