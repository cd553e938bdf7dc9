"""The search for changes, in the sandbox."""

from __future__ import annotations

import pytest

from grading.authoring.mutants import Kind
from grading.authoring.programs import Runner, bundle_of, designs, open_project, public_checks, read_program
from grading.oral import search
from grading.oral.candidates import candidates_in
from grading.oral.probes import TAKES_EFFECT
from grading.oral.runs import Budget
from grading.untrusted import sandbox
from grading.untrusted.judge import judging
from labkit.judging.verdict import run_check
from labkit.loading.bundle import Section
from labkit.nodes.counterexample import Counterexample, FormattedStep, Step
from labkit.nodes.handle import origin
from labkit.nodes.program import LocalProgram
from tests.counter_project import COURSE

pytestmark = pytest.mark.skipif(bool(sandbox.lacking()), reason="this machine cannot create a sandbox")

COUNTER = open_project("92", COURSE)
REFERENCE = read_program(designs(COUNTER)["reference"]).source


@pytest.fixture(scope="module")
def judge():
    with judging(COUNTER, "sandbox") as judge:
        yield judge


def searched(judge, source=REFERENCE, *, events=1_000_000, seed="a", lab=COUNTER, checks=None):
    program, checks = bundle_of(lab, Section("program.py", source)), checks or public_checks(lab)
    one = search.Search(judge, program, checks, lambda *names: "-".join((seed, *names)), Budget(events))
    one.run()
    return one


def test_each_finding_is_a_different_failure_that_the_changed_program_really_has(judge):
    result = searched(judge)
    names = [finding.verdict.check.name for finding in result.found]
    assert len(set(names)) == len(names) >= 2
    for finding, name in zip(result.found, names, strict=True):
        changed = Runner(COUNTER, finding.failure.candidate.applied_to(result.program))
        verdict = changed.run(name, finding.failure.outcome.scenario.seed).verdict
        assert (verdict.status, verdict.what) == ("failed", finding.verdict.what)


def test_a_check_that_the_original_fails_is_not_used(judge):
    forgetful = REFERENCE.replace("self.storage.save(total=self.total, last=self.last)", "pass")
    checks = [check for check in public_checks(COUNTER) if check.name == "survives_a_crash"]
    result = searched(judge, forgetful, checks=checks)
    assert (result.found, result.tried) == ([], set())


def test_a_change_that_raises_is_not_used(judge):
    source = REFERENCE.replace(
        "self.total += request.amount", "self.total += 0 * (1 // (request.id - self.last))"
    )
    source = source.replace("self.last = request.id", "self.total, self.last = 3, request.id")
    checks = [check for check in public_checks(COUNTER) if check.name == "ignores_duplicates"]
    (finding,) = searched(judge, source, checks=checks).found  # changes to the guard divide by zero
    assert finding.failure.candidate.mutant.after == "pass"
    assert not origin(finding.verdict.what)


def test_the_answer_describes_the_plain_change_even_if_a_condition_has_a_side_effect(judge, monkeypatch):
    def only_the_condition(program):
        return [one for one in candidates_in(program) if one.mutant.before == "self.is_new(request)"]

    monkeypatch.setattr(search, "candidates_in", only_the_condition)
    source = REFERENCE.replace("if request.id > self.last:", "if self.is_new(request):")
    source = source.replace("Sum(self.total)", "Sum(self.total + 1 - self.tests)")
    source = source.replace("source, request):", "source, request):\n        self.tests = 0")
    source += (
        "\n    def is_new(self, request):\n        self.tests += 1\n        return request.id > self.last\n"
    )
    checks = [check for check in public_checks(COUNTER) if check.name == "ignores_duplicates"]
    result = searched(judge, source, checks=checks)
    (finding,) = result.found
    changed = Runner(COUNTER, finding.failure.candidate.applied_to(result.program))
    assert (
        changed.run("ignores_duplicates", finding.failure.outcome.scenario.seed).verdict.what
        == finding.verdict.what
    )


@pytest.mark.parametrize(
    ("affected", "positions", "omitted", "shows_cause"),
    [
        ([1, 2, 3], [], [1, 2, 3], False),
        ([1, 2, 3, 10], [1], [1, 2, 3], False),
        ([1, 2, 10], [1], [1, 2], True),
        ([10, 11, 12, 13, 21, 22], [1], [11, 12, 13], True),
    ],
)
def test_an_excerpt_shows_the_cause_if_it_has_the_first_effect_or_a_third_of_them(
    affected, positions, omitted, shows_cause
):
    def steps(numbers):
        return tuple(FormattedStep(Step("timer", "n1"), number=number) for number in numbers)

    candidates = candidates_in(bundle_of(COUNTER, Section("program.py", REFERENCE)))
    guard = next(one for one in candidates if one.mutant.kind == Kind.GUARD_DROPPED)
    excerpt = Counterexample("92.1", "", "", steps([10, 20]), 30, "", {})
    finding = search.Finding(search.Failure(guard, None, ""), None, excerpt, steps(affected))
    assert (finding.positions, [step.number for step in finding.omitted]) == (positions, omitted)
    assert finding.shows_cause == shows_cause


def test_the_search_stays_within_its_budget(judge):
    result = searched(judge, events=5_000)
    assert result.budget.spent <= 5_000
    assert 0 < len(result.tried) < 3


@pytest.mark.slow
def test_the_seed_determines_the_choice(judge):
    def choice(seed):
        return tuple(one.failure.candidate.mutant.text for one in searched(judge, seed=seed).found)

    assert choice("a") == choice("a")
    assert len({choice(seed) for seed in "abcd"}) > 1


@pytest.mark.slow
@pytest.mark.lab("25")
def test_raft_gets_three_changes_whose_counterexamples_replay_outside_the_sandbox(monkeypatch):
    lab = open_project("25")
    checks = [check for check in public_checks(lab) if check.exercise in ("25.1", "25.3")]
    monkeypatch.setattr(search, "SHRINK_EVENTS", 3_000)  # so that long runs fall back to an excerpt
    with judging(lab, "sandbox") as judge:
        result = searched(judge, read_program(designs(lab)["reference"]).source, lab=lab, checks=checks)
    assert len({finding.counterexample.rule for finding in result.found}) == 3

    def replay(bundle, finding):
        loaded = bundle.load()
        program = LocalProgram(loaded.namespace)
        (check,) = (one for one in lab.checks_over(loaded.given) if one.name == finding.verdict.check.name)
        example = Counterexample.from_encoded(finding.counterexample.encoded(), program.classes)
        return run_check(check, program, replaying=example, minimize=False)

    for finding in result.found:
        assert replay(result.program, finding).passed
        again = replay(finding.failure.candidate.applied_to(result.program), finding)
        assert (again.status, again.what) == ("failed", finding.verdict.what)
        printing = [step for step in finding.counterexample.steps if TAKES_EFFECT in step.printed]
        assert finding.affected_steps
        assert {str(step) for step in printing if step.number} <= set(map(str, finding.affected_steps))
