"""A pass that skipped cases is provisional. ``tests/benchmarks/bench_blame.py`` plays more students."""

import pytest

from grading.authoring.stored import wrong_answers
from labkit.course.checking import blame
from labkit.course.checking.runner import in_process, in_workers
from labkit.course.files.settings import CourseSettings
from labkit.course.program import answers, check_history, progress_file
from labkit.course.program.check_history import Standing, awaited_by_pass, standing
from labkit.course.saved_work.seed_sweep import SeedSweep
from labkit.loading.sections import Section
from labkit.testing.display.card import as_html
from labkit.testing.verdicts.explanation import look_at
from tests.labkit.course.checking.seeded_slips import edited
from tests.testkit.cards import first_screen_of, text_of
from tests.testkit.course_files import ROOT
from tests.testkit.in_order import Student, named_in, one_of
from tests.testkit.released_data import RELEASED, unpack

pytestmark = pytest.mark.slow

KEEPS_VOTES = (
    "self.voted_for, self.votes = self.id, {self.id}",
    "self.voted_for = self.id\n    self.votes.add(self.id)",
)


@pytest.fixture(autouse=True)
def course_without_solutions(tmp_path, monkeypatch):
    (tmp_path / "labs").symlink_to(ROOT / "labs")
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))


def cell(exercise, edit):
    return Section(f"exercise {exercise}", edited(exercise, edit)[exercise])


def student_at(last, wrong=None):
    """Return a student who has written the answers up to `last`, and passed those before it."""
    student = Student(last.partition(".")[0].zfill(2))
    for exercise in student.source.exercises:
        student.write(exercise, *(wrong or {}).get(exercise, ()))
        if exercise == last:
            return student
        assert student.check(exercise).is_correct
    raise KeyError(last)


def stored(exercise, name):
    lab = Student(exercise.partition(".")[0].zfill(2)).source
    return {exercise: next(one for one in wrong_answers(lab) if one.name.startswith(name)).sections}


@pytest.mark.parametrize(
    "executor",
    [in_process, in_workers, SeedSweep(["1", "2"])],
    ids=["here", "workers", "seeds"],
)
def test_the_card_says_correct_so_far_and_names_the_exercises_that_cases_need(executor):
    report = student_at("9.2").check("9.2", executor)

    line = "Go on: the remaining cases will run automatically once 9.3, 9.4 and 9.5 pass."
    assert str(report) == f"◐ Exercise 9.2: correct so far\n  {line}"
    assert not report
    assert f'<div class="lk-hint">{line}</div>' in as_html(report)


def test_an_exercise_of_another_notebook_is_awaited_unless_it_is_optional(monkeypatch):
    student = student_at("10.1")
    assert "once 10.10 passes" in str(student.check("10.1"))

    settings = CourseSettings(optional={"10c.ipynb": ["10.10"]})
    monkeypatch.setattr(check_history, "read_course_settings", lambda _root: settings)
    assert student.check("10.1").passed
    assert awaited_by_pass(student.lab, "10.1") == {"10.10"}


def test_a_stub_that_names_no_exercise_makes_a_pass_provisional():
    student = student_at("4.3")
    head = student.source.exercises["4.4"].solved.partition('    """')[0]
    student.write("4.4", Section("exercise 4.4", f"{head}    raise NotImplementedError"))
    assert "Some cases need code that still raises NotImplementedError" in str(student.check("4.3"))


def test_a_provisional_pass_counts_until_a_complete_one_replaces_it():
    student = student_at("4.4")
    assert awaited_by_pass(student.lab, "4.3") == {"4.4"}
    assert standing(student.lab, student.job("4.3").bundle, "4.3") is Standing.PASSED
    assert answers.find(student.lab, "4.3").origin == answers.OWN

    assert student.check("4.3").passed
    assert awaited_by_pass(student.lab, "4.3") == set()


def test_a_complete_pass_survives_a_restart_but_not_an_edit():
    student_at("4.4").check("4.3")
    assert awaited_by_pass(student_at("4.4").lab, "4.3") == set()

    other_code = cell("4.3", ("next_view(self)", "next_view(self, unused=None)"))
    assert awaited_by_pass(student_at("4.4", {"4.3": [other_code]}).lab, "4.3") == {"4.4"}


def test_a_pass_is_trusted_while_its_skipped_cases_cannot_run_and_once_it_is_complete(monkeypatch):
    student = student_at("9.3")
    student.check("9.3")
    monkeypatch.setattr(blame, "fails", lambda _job: True)

    assert not blame._is_failing(student.job("9.E"), "9.3")
    student.write("9.4")
    assert blame._is_failing(student.job("9.E"), "9.3")
    student.check("9.3")
    assert not blame._is_failing(student.job("9.E"), "9.3")


def test_a_pass_in_an_old_progress_file_is_trusted(tmp_path):
    unpack(RELEASED / "59056155" / "students.tar.xz", tmp_path / ".labkit", "bob/.labkit")
    student = Student("09")
    student.write("9.1")
    student.write("9.2", cell("9.2", KEEPS_VOTES))
    student.write("9.3")
    assert named_in(student.check("9.3")) == set()


def test_both_cards_say_the_same_and_reruns_record_nothing():
    student = student_at("9.3", {"9.2": [cell("9.2", KEEPS_VOTES)]})
    before = progress_file.kept(student.lab)

    later = student.check("9.3").first

    before["latest_failed"]["9.3"] = True
    assert progress_file.kept(student.lab) | {"position": None} == before | {"position": None}
    assert later.added_advice == student.check("9.2").first.added_advice == one_of("9.2", "9.3")


@pytest.mark.parametrize(
    ("wrong", "name", "later"),
    [
        ("2.8", "one list for all channels", "2.10"),
        ("9.2", "votes begin anew when a follower stands", "9.3"),
        ("9.10", "the state machine starts as a tuple, like the log", "9.11"),
    ],
)
def test_a_later_failure_names_the_wrong_answer_that_passed(wrong, name, later):
    assert wrong in named_in(student_at(later, stored(wrong, name)).check(later))


@pytest.mark.parametrize(
    ("wrong", "name", "aside"),
    [
        ("4.4", "view 0 has to be acknowledged too", one_of("4.3", "4.4")),
        ("2.10", "the money must still be credited", one_of("2.8", "2.10")),
        ("9.4", "a leader leads until it fails", one_of("9.3", "9.4")),
        (
            "8.5",
            "a refused ballot begins anew",
            "The checks of exercise 8.3, exercise 8.4 and exercise 8.5 now fail together: "
            "one of these three has a mistake.",
        ),
    ],
)
def test_a_correct_provisional_answer_is_named_only_in_a_group_after_the_checks_advice(wrong, name, aside):
    failure = student_at(wrong, stored(wrong, name)).check(wrong).first
    assert (failure.blame, failure.aside) == ("", aside)
    assert look_at(failure).startswith(failure.check.look_at)


@pytest.mark.parametrize(
    ("condition", "effect"),
    [
        ("if True", "stops at exercise 9.9, which is not written yet"),
        ("if {}['Exercise 9.9']", "raises KeyError"),
    ],
)
def test_the_last_step_tells_an_unwritten_exercise_from_an_exception(condition, effect):
    student = Student("09")
    for number in range(1, 8):
        student.write(f"9.{number}")
    student.write("9.8", cell("9.8", ("if is_current", condition)))
    assert effect in text_of(first_screen_of(as_html(student.check("9.8")))).split("Last step")[1]
