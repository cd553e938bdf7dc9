"""The search for changes, in the sandbox."""

import re
from dataclasses import replace

import pytest

from grading.authoring.programs import Runner, bundle_of, designs, open_project, public_checks, read_program
from grading.oral import search
from grading.oral.changes import sampling
from grading.oral.changes.bank import read_bank
from grading.oral.changes.candidates import candidates_in
from grading.oral.changes.harm import DUPLICATE, LOST_WRITE
from grading.oral.changes.runs import EventBudget
from grading.oral.preparation import run_search
from grading.oral.sheets import sheet_paths, write_sheets
from grading.untrusted import sandbox
from grading.untrusted.judge import judging
from labkit.loading.sections import Section
from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.inspection.tracebacks import origin
from labkit.reports.counterexample import Counterexample
from labkit.testing.verdict import run_check
from tests.testkit.counter_project import COURSE

pytestmark = pytest.mark.skipif(bool(sandbox.lacking()), reason="this machine cannot create a sandbox")

COUNTER = open_project("92", COURSE)
REFERENCE = read_program(designs(COUNTER)["reference"]).source


@pytest.fixture(scope="module")
def judge():
    with judging(COUNTER, "sandbox") as judge:
        yield judge


def searched(judge, source=REFERENCE, *, events=1_000_000, seed="a", lab=COUNTER, checks=None):
    program, checks = bundle_of(lab, Section("program.py", source)), checks or public_checks(lab)
    one = search.MutantSearch(
        judge, program, checks, lambda *names: "-".join((seed, *names)), EventBudget(events)
    )
    one.run()
    return one


def what_of(finding):
    return finding.failure.outcome.verdict.what


@pytest.mark.slow
def test_each_finding_is_a_different_failure_that_the_changed_program_really_has(judge):
    result = searched(judge)
    names = [finding.failure.outcome.scenario.check.name for finding in result.found]
    assert len(set(names)) == len(names) >= 2
    for finding, name in zip(result.found, names, strict=True):
        changed = Runner(COUNTER, finding.failure.candidate.applied_to(result.program))
        verdict = changed.run(name, finding.failure.outcome.scenario.seed).verdict
        assert (verdict.status, verdict.what) == ("failed", what_of(finding))


def test_a_check_that_the_original_fails_is_not_used(judge):
    forgetful = REFERENCE.replace("self.storage.save(total=self.total, last=self.last)", "pass")
    checks = [check for check in public_checks(COUNTER) if check.name == "survives_a_crash"]
    result = searched(judge, forgetful, checks=checks)
    assert (result.found, result.tried) == ([], set())


@pytest.mark.slow
def test_a_change_that_raises_is_not_used(judge):
    source = REFERENCE.replace(
        "self.total += request.amount", "self.total += 0 * (1 // (request.id - self.last))"
    )
    source = source.replace("self.last = request.id", "self.total, self.last = 3, request.id")
    checks = [check for check in public_checks(COUNTER) if check.name == "ignores_duplicates"]
    (finding,) = searched(judge, source, checks=checks).found  # changes to the guard divide by zero
    assert finding.failure.candidate.mutant.after == "pass"
    assert not origin(what_of(finding))


@pytest.mark.slow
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
    assert changed.run("ignores_duplicates", finding.failure.outcome.scenario.seed).verdict.what == what_of(
        finding
    )


def only(monkeypatch, before, after):
    def matching(program):
        return [
            one for one in candidates_in(program) if (one.mutant.before, one.mutant.after) == (before, after)
        ]

    monkeypatch.setattr(search, "candidates_in", matching)


def test_the_decisive_step_shows_both_versions_and_the_values_of_the_condition(judge, monkeypatch):
    only(monkeypatch, "request.id > self.last", "request.id >= self.last")
    checks = [check for check in public_checks(COUNTER) if check.name == "ignores_duplicates"]
    (finding,) = searched(judge, checks=checks).found
    cause = finding.cause
    assert (cause.place, cause.values, cause.is_decisive) == (2, ["request.id = 1, self.last = 1"], True)
    assert cause.contrast["submitted"] == ["sends c1 Sum(3)", "ends with total = 3"]
    assert cause.contrast["changed"][-2:] == ["sends c1 Sum(6)", "ends with total = 6"]
    assert cause.run.harm is None


@pytest.mark.slow
def test_a_checks_remarks_about_the_cause_are_not_printed(judge, monkeypatch, tmp_path):
    only(monkeypatch, "request.id > self.last", "request.id >= self.last")
    result = searched(judge)
    (finding,) = result.found
    violation = Violation("a rule", "n2 voted twice, perhaps by chance", remarks=(", perhaps by chance",))
    outcome = replace(finding.failure.outcome, violation=violation)
    result.found = [replace(finding, failure=replace(finding.failure, outcome=outcome))]
    monkeypatch.setattr(result, "run", lambda: None)
    paths = sheet_paths(tmp_path, "ada")
    write_sheets(paths, "Ada", "Lab 92", run_search(result, ""), [])
    assert "The check reports: n2 voted twice</p>" in paths[1].read_text(encoding="utf-8")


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


def question_for(monkeypatch, check_name, before, after, lab_id="25"):
    """Return the program, the search's finding and the question for one change to the reference solution."""
    lab = open_project(lab_id)
    program, bank = bundle_of(lab, read_program(designs(lab)["reference"])), read_bank(lab)
    checks = [check for check in public_checks(lab) if check.name == check_name]
    only(monkeypatch, before, after)
    monkeypatch.setattr(sampling, "SAMPLE_EVENTS", 4_000)
    with judging(lab, "sandbox") as judge:
        one = search.MutantSearch(
            judge, program, checks, lambda *_: "a", EventBudget(bank.budget), bank.synonyms, bank.clients
        )
        (question,) = run_search(one, "")["changes"]
    return lab, program, one.found[0], question


@pytest.mark.slow
@pytest.mark.lab("25")
def test_a_run_continues_past_the_violation_until_a_client_sees_harm(monkeypatch):
    change = "command.sequence > sequence", "command.sequence >= sequence"
    lab, program, finding, question = question_for(monkeypatch, "exactly_once", *change)
    assert (question["invariant"], question["harm"]) == ("exactly-once semantics", DUPLICATE)
    assert any("executed=False" in text for text in question["contrast"]["submitted"])
    assert any("executed=True" in text for text in question["contrast"]["changed"])
    assert finding.cause.run.harm.witness.returned_us > finding.failure.outcome.failed_run.run.now_us

    def replay(bundle):
        loaded = bundle.load()
        local = LocalProgram(loaded.namespace)
        (check,) = (one for one in lab.checks_over(loaded.given) if one.name == "exactly_once")
        example = Counterexample.from_encoded(question["check"]["counterexample"], local.classes)
        return run_check(check, local, replaying=example, minimize=False)

    assert replay(program).passed
    assert replay(finding.failure.candidate.applied_to(program)).what == question["check"]["what"]


@pytest.mark.slow
@pytest.mark.lab("25")
def test_a_removed_save_is_explained_by_a_restart_after_the_decisive_step(monkeypatch):
    *_, question = question_for(monkeypatch, "restarts", "self.storage.save(log=self.log)", "pass")
    assert question["harm"] == LOST_WRITE
    assert [text.split()[:2] for text in question["contrast"]["submitted"]] == [["saves", "log"]]
    assert re.search(r"Servers in this run: n1(, n\d)*\.$", question["harm_text"])
    marks = [row["mark"] for row in question["rows"]]
    assert any("restarts" in row["event"] for row in question["rows"][marks.index("decisive") :])


@pytest.mark.slow
@pytest.mark.lab("25")
def test_a_vote_for_an_old_request_claims_no_harm(monkeypatch):
    rest = "self.voted_for in (None, source) and up_to_date"
    *_, question = question_for(
        monkeypatch, "votes_and_terms", f"request.term == self.current_term and {rest}", rest
    )
    assert (question["invariant"], question["harm"]) == ("a request from an older term is rejected", "")


@pytest.mark.slow
@pytest.mark.lab("26")
def test_a_sheet_shows_the_entries_that_are_applied_and_not_the_given_log(monkeypatch):
    change = "command.sequence <= last.sequence", "command.sequence < last.sequence"
    *_, finding, question = question_for(monkeypatch, "store_under_faults", *change, lab_id="26")
    (marked,) = [row["event"] for row in question["rows"] if row["mark"] == "decisive"]
    assert re.match(r"g\d\w applies ", marked)
    assert repr(finding.cause.run.harm.value) in marked
    original = re.search(r"REPEATED: .*? in step (\d+)", marked)[1]
    assert original in [row["step"] for row in question["rows"] if row["rank"] < question["rows_min"]]
    assert not re.search(r"vr_|VR|log\._", str([question["rows"], question["contrast"]]))
