"""A report accuses another exercise only if a rerun shows its guilt."""

import pytest

from grading.authoring.edits import apply_edits
from grading.authoring.stored import wrong_answers
from grading.content.course import open_lab
from labkit.course.checking import blame
from labkit.course.checking.answer_calls import AnswerCalls
from labkit.course.checking.runner import in_process, in_workers, run_job
from labkit.course.checking.suite import Job
from labkit.course.files.lab import load_lab
from labkit.loading.sections import Section
from labkit.testing.verdicts.explanation import look_at
from tests.labkit.course.checking.seeded_slips import edited, lab_with, program, report_of
from tests.testkit.course_files import ROOT
from tests.testkit.in_order import named_in, one_of

pytestmark = pytest.mark.slow

ANY_LOG = """@exercise("9.1", into=Raft)
def grants_vote(self, request):
    return request.term == self.current_term and self.voted_for in (None, request.candidate_id)"""


@pytest.fixture(autouse=True)
def course_without_solutions(tmp_path, monkeypatch):
    (tmp_path / "labs").symlink_to(ROOT / "labs")
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))


def advice(question, answers, executor=in_process):
    """Return the advice of each failure, with `answers` in place of those exercises' solutions."""
    lab = open_lab(question.split(".")[0].zfill(2))
    own = [Section(f"exercise {id}", source) for id, source in answers.items()]
    job = Job(load_lab(lab.id), lab.program([*lab.submitted(), *own], answers), question, "small")
    return {look_at(one) for one in run_job(job, executor).verdicts if one.status == "failed"}


def assert_names_second(report, other):
    """The check's own advice comes first, and nothing says to fix `other` first."""
    listing = f"This check calls exercise {other}, which fails its own checks and may be the cause."
    assert (report.first.blame, report.first.aside) == ("", listing)
    assert look_at(report.first).startswith(report.first.check.look_at)


def without_saving_the_vote():
    solved = open_lab("09").exercises["9.2"].solved
    return apply_edits(solved, [(", voted_for=self.voted_for", "")])


def test_a_part_names_a_failing_exercise_of_an_earlier_notebook():
    expected = {"exercise 9.1, which fails its own checks: fix that first"}
    assert advice("9.R", {"9.1": ANY_LOG}, in_workers) == expected


def test_an_exercise_names_the_later_exercise_that_breaks_its_check():
    assert_names_second(report_of("9.1", {"9.2": without_saving_the_vote()}), "9.2")


def test_a_wrong_exercise_keeps_its_own_advice_if_a_later_one_is_wrong_too():
    found = advice("9.1", {"9.1": ANY_LOG, "9.2": without_saving_the_vote()})
    assert found
    assert not any("9.2, which fails" in text for text in found)


@pytest.mark.parametrize("question", ["9.2", "9.E"])
def test_an_answer_is_not_cleared_by_a_check_that_skips_its_failing_case(question):
    """The case needs the correct 9.4, whose checks need the wrong 9.2. So no rerun decides."""
    keeps_leader = edited("9.2", ("role, self.leader_id = Role.CANDIDATE, None", "role = Role.CANDIDATE"))

    failure = report_of(question, keeps_leader).first

    assert not failure.blame
    assert failure.aside == one_of("9.2", "9.4")


@pytest.mark.parametrize(
    ("question", "wrong", "name"),
    [
        ("9.R", "9.5", "entries up to leader_commit need no consistency check"),
        ("9.E", "9.2", "votes begin anew when a follower stands"),
        ("9.M", "9.18", "one member is enough"),
    ],
)
def test_a_part_accuses_no_correct_exercise_if_the_wrong_one_passes_without_it(question, wrong, name):
    answer = next(one for one in wrong_answers(lab_with(wrong)) if one.name.startswith(name))

    failure = report_of(question, {wrong: answer.sections[-1].source}).first

    assert not failure.blame
    assert f"exercise {wrong}" in failure.aside


ANY_BALLOT = ("len(acceptors) >=", "len(set().union(*self.accepted.values())) >=")
ALWAYS = ("if self.match_index[self.transfer_to] == self.last_log_index:", "if True:")


@pytest.mark.parametrize("question", ["8.3", "8.5", "8.S"])
def test_an_exercise_is_not_named_if_two_others_fail_without_it(question):
    failure = report_of(question, edited("8.4", ANY_BALLOT)).first
    assert failure.added_advice == one_of("8.3", "8.4")


def test_two_answers_that_run_in_the_failing_step_are_both_listed_and_neither_is_accused():
    failure = report_of("9.T", edited("9.21", ALWAYS)).first
    assert not failure.blame
    assert failure.aside == one_of("9.20", "9.21")


def test_an_unrelated_earlier_fault_follows_the_checks_own_advice():
    saves_twice = (
        "self.storage.save(tabs=pairs(self.tabs), ",
        "self.storage.save(tabs=pairs(self.tabs))\n        self.storage.save(",
    )
    answers = edited("1.8", ('dict(self.storage.get("tabs", ()))', "{}")) | edited("1.9", saves_twice)

    failure = report_of("1.9", answers).first

    assert look_at(failure).startswith("how many saves a request makes")
    assert not failure.blame


def test_an_unrelated_earlier_fault_does_not_replace_an_exception():
    returns_value = ("return None", "return request.value")
    answers = edited("1.3", returns_value) | edited("1.7", ("get(request.session)", "get(request.sesion)"))

    failure = report_of("1.7", answers).first

    assert "Did you mean session?" in failure.what
    assert not failure.blame


def test_an_answer_that_is_a_class_counts_as_called_only_if_it_runs():
    job = Job(load_lab("23"), program("23.2", {}), "23.2", "small")
    assert AnswerCalls(job).called == {"23.2"}


def test_a_part_does_not_name_a_wrong_exercise_that_it_does_not_use():
    lab = open_lab("01")
    wrong = {one.name: one.sections[-1].source for one in wrong_answers(lab)}
    answers = {"1.1": wrong["the message itself can go back"], "1.7": wrong["one client at a time"]}
    assert advice("1.A", answers, in_workers) == {"exercise 1.7, which fails its own checks: fix that first"}


def test_a_helper_in_a_later_exercises_cell_does_not_make_its_user_a_suspect():
    solved = {id: cell.solved for id, cell in open_lab("09").exercises.items()}
    answers = {
        "9.1": solved["9.1"].replace("self.current_term", "term_of(self)"),
        "9.2": without_saving_the_vote(),
        "9.3": solved["9.3"] + "\n\ndef term_of(node):\n    return node.current_term",
    }
    assert_names_second(report_of("9.1", answers), "9.2")


def test_an_answer_that_passes_its_checks_is_found_only_with_the_reference_solutions(tmp_path, monkeypatch):
    monkeypatch.setattr(blame, "_is_failing", lambda *_: False)
    assert not any("exercise 9.1" in text for text in advice("9.R", {"9.1": ANY_LOG}, in_workers))
    (tmp_path / "grading").symlink_to(ROOT / "grading")
    expected = {"exercise 9.1: this check passes when the reference solution replaces yours"}
    assert advice("9.R", {"9.1": ANY_LOG}, in_workers) == expected


def test_an_exercise_that_overrides_a_method_of_the_kit_is_not_told_to_rename_it():
    lab = open_lab("09")
    silent = Section(
        "exercise 9.11", '@exercise("9.11", into=DurableRaft)\ndef send(self, peer, message): ...'
    )
    report = run_job(
        Job(load_lab("09"), lab.program([*lab.submitted(), silent], ["9.11"]), "9.11"), in_process
    )
    assert report.has_failed
    assert "another name" not in str(report)


@pytest.mark.parametrize(
    ("caller", "callee", "part", "edit"),
    [
        ("4.4", "4.3", "4.V", ("self.next_view()", "self.next_view(self.view)")),
        ("9.18", "9.17", "9.M", ("self.configuration()", "self.configuration(self.log)")),
    ],
)
def test_a_wrong_call_does_not_accuse_the_called_exercise(caller, callee, part, edit):
    answers = {caller: lab_with(caller).exercises[caller].solved.replace(*edit)}
    reports = [report_of(question, answers) for question in (caller, callee, part)]
    assert {report.first.added_advice for report in reports} == {one_of(callee, caller)}


@pytest.mark.parametrize("parameters", ["", "self, view"])
@pytest.mark.parametrize("question", ["4.3", "4.4", "4.V"])
def test_a_wrong_signature_does_not_accuse_the_caller(question, parameters):
    report = report_of(question, edited("4.3", ("next_view(self)", f"next_view({parameters})")))
    assert named_in(report) == {"4.3"}
