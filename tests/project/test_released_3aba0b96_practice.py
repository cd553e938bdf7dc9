"""The practice questions and the practice history of release 3aba0b96 work with the current kit.

The student answered question 1 of lab 27, skipped question 2 and answered question 3. The files are described
in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import shutil

import pytest

from grading.content.course import ROOT
from labkit import practice
from labkit.notebook.course.lab import load_lab
from labkit.notebook.study.question_format import read_practice
from tests.testkit.released_3aba0b96 import student_folder


@pytest.fixture(autouse=True)
def course(tmp_path, monkeypatch):
    monkeypatch.chdir(student_folder("ada", tmp_path))


@pytest.mark.slow
def test_new_questions_come_first_then_the_skipped_one_then_the_answered_ones():
    session, order = practice("27"), []
    count = len(session.questions)
    for _ in range(count):
        order.append(session.number)
        session.submit([part.answer_text for part in session.question.parts])
        session.show_next()
    assert count == 60
    assert order == [*range(4, count + 1), 2, 1, 3]


@pytest.mark.slow
def test_the_history_still_applies_after_an_update_has_reworded_the_questions():
    path = load_lab("27").folder / "practice.json"
    released = read_practice(path)
    shutil.copy(ROOT / "labs" / path.parent.name / path.name, path)
    updated = read_practice(path)
    assert updated != released
    assert [question.fingerprint for question in updated] == [question.fingerprint for question in released]
    assert practice("27").number == 4


@pytest.mark.slow
def test_an_answer_applies_to_the_question_that_was_shown_last():
    third = read_practice(load_lab("27").folder / "practice.json")[2]
    session = practice("27", answer=[part.answer_text for part in third.parts])
    assert (session.number, [mark.is_correct for mark in session.marks]) == (3, [True, True])
