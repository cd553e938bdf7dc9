"""The practice questions and the practice history of earlier releases work with the current kit.

The files are described in ``tests/data/released/README.md``.
"""

import pytest

from labkit import practice
from labkit.course.files.lab import load_lab
from labkit.course.study.question_format import read_practice
from tests.project.released.folders import lab_folder, releases

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def in_adas_folder(updated_folder, monkeypatch):
    monkeypatch.chdir(updated_folder("ada"))


@releases("3aba0b96")
def test_new_questions_come_first_then_the_skipped_one_then_the_answered_ones():
    """The student answered question 1, skipped question 2 and answered question 3."""
    session, order = practice("27"), []
    count = len(session.questions)
    for _ in range(count):
        order.append(session.number)
        session.submit([part.answer_text for part in session.question.parts])
        session.show_next()
    assert count == 60
    assert order == [*range(4, count + 1), 2, 1, 3]


@releases("3aba0b96")
def test_the_history_still_applies_after_an_update_has_reworded_the_questions(released_course):
    released = read_practice(lab_folder(released_course, "27") / "practice.json")
    updated = read_practice(load_lab("27").folder / "practice.json")
    assert updated != released
    assert [question.fingerprint for question in updated] == [question.fingerprint for question in released]
    assert practice("27").number == 4


@releases("3aba0b96")
def test_an_answer_applies_to_the_question_that_was_shown_last():
    third = read_practice(load_lab("27").folder / "practice.json")[2]
    session = practice("27", answer=[part.answer_text for part in third.parts])
    assert (session.number, [mark.is_correct for mark in session.marks]) == (3, [True, True])


@releases("eff5112a")
@pytest.mark.parametrize("schedules", [False, True], ids=["short questions", "schedules"])
def test_practice_continues_with_new_then_skipped_then_answered_questions(schedules):
    """In both kinds of practice, the student answered question 1 and skipped question 2."""
    session, order = practice("01", schedules=schedules), []
    count = len(session.questions)
    for _ in range(count):
        order.append(session.number)
        if schedules:
            session.solution()
        else:
            session.submit([part.answer_text for part in session.question.parts])
        session.show_next()
    assert order == [*range(3, count + 1), 2, 1]


@releases("4b602fab")
@pytest.mark.parametrize(
    ("number", "marks"),
    [(1, [("48", True), ("27", True), ("21", True)]), (2, [("21", True), ("12", False), ("9", True)])],
)
def test_a_question_is_shown_with_its_stored_answers(number, marks):
    assert [(mark.typed, mark.is_correct) for mark in practice("01", number).marks] == marks


@releases("4b602fab")
@pytest.mark.parametrize(
    ("number", "answer"),
    [(1, "1. C1 runs connect"), (2, "It is safe. ✗ Incorrect."), (3, "It is safe. ✓ Correct.")],
)
def test_a_schedule_question_is_shown_with_its_stored_answer(number, answer):
    assert practice("01", number, schedules=True).notice.startswith(f"Your latest answer: {answer}")
