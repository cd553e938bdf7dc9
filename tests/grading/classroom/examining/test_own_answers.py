"""A correct answer may rely on the student's own answers to other exercises. A wrong one gains nothing."""

import pytest

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.examining.examiner import NEEDS_OWN_ANSWERS, Examiner
from grading.classroom.examining.grade import Grading
from grading.content.course import open_lab
from tests.testkit.grader_steps import find_submissions
from tests.testkit.sample_class import save, with_answers

pytestmark = pytest.mark.slow
LAB = open_lab("01")


def edited(exercise, *replacements):
    text = LAB.exercises[exercise].solved
    for old, new in replacements:
        assert text.count(old) == 1, old
        text = text.replace(old, new)
    return text


SET_LEFT = ("self.tries = 1", "self.tries = 1; self.left = TRIES_MAX - 1")
USE_LEFT = [
    ("self.tries == TRIES_MAX", "self.left == 0"),
    ("self.tries += 1", "self.tries += 1; self.left -= 1"),
]
NO_TIMER = ('self.set_timer("retry", RETRY_MS)', "pass")
COUNTING_DOWN = {"1.4": edited("1.4", SET_LEFT), "1.5": edited("1.5", *USE_LEFT)}


def graded(tmp_path, answers, host="local"):
    sources = {LAB.exercises[id]: code for id, code in answers.items()}
    save(
        with_answers(LAB, lambda cell: sources.get(cell, cell.released)),
        tmp_path / "class" / "ada" / LAB.name,
    )
    (submission,) = find_submissions(tmp_path / "class", [LAB])
    return Grading(Settings(), tmp_path / "out", host, "small").grade(submission)


def points(record):
    return {id: question["points"] for id, question in record["questions"].items()}


RELYING = {
    "an attribute of an earlier answer": COUNTING_DOWN,
    "an attribute of an earlier answer that has another bug": COUNTING_DOWN
    | {"1.4": edited("1.4", SET_LEFT, ("send(self.server, ", "broadcast("))},
    "an attribute with a default, so that nothing raises": COUNTING_DOWN
    | {"1.5": edited("1.5", ("self.tries == TRIES_MAX", "self.tries > getattr(self, 'left', 0)"))},
}


@pytest.mark.parametrize("host", ["local", "process"])
@pytest.mark.parametrize("name", RELYING)
def test_a_correct_answer_earns_its_points(tmp_path, name, host):
    record = graded(tmp_path, RELYING[name], host)
    assert (points(record)["1.4"] < 4, points(record)["1.5"]) == ("bug" in name, 4)
    assert f"1.5: {NEEDS_OWN_ANSWERS}" in record["flags"]


def test_an_answer_may_rely_on_one_that_needed_a_retry_itself(tmp_path):
    last = edited("1.6", ('self.cancel_timer("retry")', 'self.cancel_timer("retry"); self.left = self.left'))
    record = graded(tmp_path, COUNTING_DOWN | {"1.3": edited("1.3"), "1.6": last})
    assert [points(record)[id] for id in ("1.4", "1.5", "1.6", "1.R")] == [4, 4, 6, 4]


UNFINISHED = "(self.request.number, self.request.key) == (2, 'table 6') and unfinished()"
WRONG = {
    "the attribute is used wrongly": COUNTING_DOWN | {"1.5": edited("1.5", *USE_LEFT, ("give_up", "fail"))},
    "no answer sets the attribute": COUNTING_DOWN | {"1.4": edited("1.4")},
    "another wrong answer masks the mistake": {
        "1.4": edited("1.4", ("self.tries = 1", "self.tries = 0")),
        "1.5": edited("1.5", ("== TRIES_MAX", "== TRIES_MAX - 1")),
    },
    "an unfinished branch of another answer skips the failing case": {
        "1.4": edited("1.4"),
        "1.5": edited("1.5", ("== TRIES_MAX:", "== TRIES_MAX or self.request.key == 'table 7':")),
        "1.6": edited("1.6", ('self.cancel_timer("retry")', f'{UNFINISHED}; self.cancel_timer("retry")'))
        + "\ndef unfinished():\n    raise NotImplementedError\n",
    },
    "the answers are independent": {"1.4": edited("1.4"), "1.5": edited("1.5", NO_TIMER)},
}


@pytest.mark.parametrize("name", WRONG)
def test_a_wrong_answer_gains_nothing(tmp_path, monkeypatch, name):
    record = graded(tmp_path, WRONG[name])
    assert points(record)["1.5"] < 4
    monkeypatch.setattr(Examiner, "passes_with_own_answers", lambda *_: {})
    assert graded(tmp_path, WRONG[name]) == record
