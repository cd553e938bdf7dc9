"""The labs' tests for ``check(..., on="ray")`` accept right answers, and reject blatantly wrong ones."""

import pytest

from grading.authoring.programs import bundle_of, designs, read_program
from grading.content.course import all_labs
from labkit import Simulation
from labkit.testing import cluster_tests
from labkit.testing.seeded_runs.real_runs import OTHER_CAUSES
from tests.labs.cluster_tests import Subject, lab_with, reference, wrong_answer
from tests.labs.loaded_labs import lab_of

BLATANT = {
    "4.P": "every request that comes is a new one",
    "5.A": "the last to arrive is the newest",
    "9.P": "the log is in memory",
    "10.S": "the log has each command once",
    "24.4": "the primary answers reads on its own",
    "25.4": "a leader can answer a get from its own state",
    "25.5": "an empty log ends in term 0, even after a snapshot",
    "26.3": "a group that joins starts with empty shards",
    "26.5": "locks are not in the snapshot",
    "29.1": "always proposes its own value",
}
"""A stored wrong answer for each question that has a test."""


def cases(*questions):
    return [pytest.param(one, marks=pytest.mark.lab(one.partition(".")[0].zfill(2))) for one in questions]


def with_reference(question):
    return Subject(question, reference(lab_with(question)))


def with_blatant_bug(question):
    return Subject(question, wrong_answer(lab_with(question), BLATANT[question]))


def test_exactly_these_questions_have_a_test():
    assert [question for id in all_labs() for question in lab_of(id).lab.real_questions()] == list(BLATANT)


@pytest.mark.slow
@pytest.mark.parametrize("question", cases(*BLATANT))
def test_the_notebook_offers_the_test_but_does_not_run_it(question):
    cells = [cell for part in lab_with(question).parts for cell in part.cells]
    (offer,) = [cell for cell in cells if f'check("{question}", on="ray")' in cell.text]
    assert offer.kind == "markdown"
    assert "earns no points" in offer.text


@pytest.mark.slow
@pytest.mark.parametrize("question", cases(*BLATANT))
def test_the_reference_passes_in_the_simulator(question):
    verdict = with_reference(question).simulated(runs=5)
    assert verdict.status == "passed", verdict.what


@pytest.mark.slow
@pytest.mark.parametrize("question", cases("24.4", "25.5", "26.5"))
def test_every_design_passes_in_the_simulator(question):
    lab = lab_with(question)
    for name, path in designs(lab).items():
        verdict = Subject(question, bundle_of(lab, read_program(path))).simulated(runs=1, seed=name)
        assert verdict.status == "passed", f"{name}: {verdict.what}"


@pytest.mark.slow
@pytest.mark.parametrize("question", cases(*BLATANT))
def test_a_blatant_bug_fails_in_the_simulator(question):
    assert with_blatant_bug(question).simulated(runs=20).status == "failed"


@pytest.mark.slow
@pytest.mark.lab("24")
def test_a_stall_is_reported_as_missing_progress():
    bundle = wrong_answer(lab_with("24.4"), "a lost operation is never retransmitted")
    verdict = Subject("24.4", bundle).simulated(runs=20)
    assert (verdict.status, verdict.check.title) == ("failed", cluster_tests.RECOVERY.title)


@pytest.mark.slow
@pytest.mark.parametrize("question", cases("4.P", "24.4"))
@pytest.mark.parametrize("crashed", [("primary",), ("backup",), ("primary", "backup")], ids="+".join)
def test_primary_backup_must_recover_unless_its_data_is_lost(question, crashed):
    subject = with_reference(question)
    run = Simulation(subject.program, subject.test.system(), seed=1).run(1_000)
    view = run.observe("vs")["view"]
    for role in crashed:
        server = getattr(view, role)
        run.crash(server[0] if question == "4.P" else server.id)
    is_excused = not subject.test.unrecovered(run, 1_000)
    assert is_excused == (len(crashed) == 2)

    run.run(3_000)
    assert not subject.test.unrecovered(run, 1_000)


@pytest.fixture
def one_short_run(monkeypatch):
    monkeypatch.setenv("LABKIT_CLUSTER", "subprocess")
    monkeypatch.setattr(cluster_tests, "FAULTS_MS", 2_500)
    monkeypatch.setattr(cluster_tests, "REAL_RUNS", 1)


@pytest.mark.slow
@pytest.mark.parametrize("question", cases("9.P", "24.4", "25.5", "26.5"))
def test_the_reference_never_fails_on_processes(question, one_short_run):
    verdict = with_reference(question).real(seed=1)
    assert verdict.status in ("passed", "unknown"), verdict.what
    # A busy machine may cause an inconclusive result, but an exception in the judge must not.
    assert not verdict.causes
    assert OTHER_CAUSES not in verdict.what


@pytest.mark.slow
@pytest.mark.lab("29")
def test_a_bug_that_needs_no_fault_has_a_counterexample(one_short_run):
    verdict = with_blatant_bug("29.1").real(seed=1)
    assert verdict.status == "failed", verdict.what
    assert verdict.counterexample.rule.startswith("agreement")
