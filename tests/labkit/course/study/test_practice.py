"""``practice`` asks new questions, marks typed answers, and is reproducible in automated runs."""

import json
import re
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from labkit import practice
from labkit.course.files.lab import load_lab
from labkit.course.files.notebook_file import read_notebook
from labkit.course.program import answers, progress_file
from labkit.course.study.question_format import PRACTICE_FILE, Figure, Part, Question, Table, practice_text
from labkit.support.errors import CourseError
from tests.testkit.course_files import ROOT

WIDGET = "application/vnd.jupyter.widget-view+json"
PARTS = (
    Part("Who can win?", "subset", ("S1", "S3"), "Their logs are <b>newer</b>.", ("S1", "S2", "S3")),
    Part("Which clock?", "vector", (2, 0), "Take the maximum."),
    Part("Is it safe?", "choice", "no", "Two leaders.", ("yes", "no")),
)
BODY = (Table(("node", "term"), (("S1", "4"),)), Figure("<svg/>", "Three logs."))
QUESTIONS = [Question("votes", "09", "Votes", 5, (f"Case {n} <script>", *BODY), PARTS) for n in (1, 2, 3)]
RIGHT = ["S1, S3", "2, 0", "no"]


@pytest.fixture(autouse=True)
def file(tmp_path, monkeypatch):
    path = tmp_path / "labs" / "09_raft" / PRACTICE_FILE
    path.parent.mkdir(parents=True)
    path.write_text(practice_text("09", QUESTIONS))
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    monkeypatch.delenv("LABKIT_STRICT", raising=False)
    return path


def test_each_call_asks_a_new_question_and_then_repeats_skipped_ones_first():
    asked = [practice("09"), practice(9), practice("9")]
    assert [(one.number, one.notice) for one in asked] == [(1, ""), (2, ""), (3, "")]
    practice("09", 1, answer=RIGHT)
    again = practice("09")
    assert again.number == 2
    assert repr(again).startswith("You have seen all 3 questions for lab 09. Here is one that you skipped.")
    for number in (3, 2):
        practice("09", number, answer=RIGHT)
    again = practice("09")
    assert again.number == 1
    assert "one that you have answered before" in repr(again)


def test_a_new_question_says_how_to_reopen_the_last_answered_one():
    practice("09", 1, answer=RIGHT)
    for number in (2, 3):
        asked = practice("09")
        assert asked.number == number
        assert asked.notice == 'To see your last answered question again, run practice("09", 1).'


def test_seen_questions_stay_seen_when_an_update_reorders_the_file(file):
    practice("09")
    file.write_text(practice_text("09", [QUESTIONS[2], QUESTIONS[0], QUESTIONS[1]]))
    assert [practice("09").question for _ in range(2)] == [QUESTIONS[2], QUESTIONS[1]]


def test_a_question_is_complete_as_text_and_does_not_reveal_its_answers():
    asked = practice("09")
    for text in ("node  term\nS1    4", "[Figure: Three logs.]", "Options: S1, S2, S3"):
        assert text in repr(asked)
    assert repr(asked).endswith('To answer, run practice("09", 1, answer=["...", "...", "..."]).')
    assert "Two leaders" not in json.dumps([asked.look(), asked._repr_mimebundle_()])


@pytest.mark.parametrize(
    "answer",
    [
        ["s3 and s1", "(2,0)", " No. "],
        ({"S3", "S1"}, [2, 0], False),
        {"(B)": (2, 0), "a": ["S1", "S3"], "c": "no"},
        "S1 S3; 2 0; no;",
        "\nS1, S3\n[2, 0]\nno\n",
    ],
)
def test_right_answers_are_accepted_in_many_forms(answer):
    assert "3 of 3 parts correct." in repr(practice("09", 1, answer=answer))


def test_answers_apply_to_the_last_question_shown_and_are_explained():
    with pytest.raises(CourseError, match="there is no question to answer"):
        practice("09", answer=RIGHT)
    practice("09"), practice("09")
    text = repr(practice("09", answer=[[], (2, 0), True]))
    assert "question 2 of 3" in text
    assert "✗ You answered: none\nThe correct answer is: S1, S3\nTheir logs are" in text
    assert "✓ Correct: (2, 0)\nTake the maximum." in text
    assert text.endswith('1 of 3 parts correct. For another question, run practice("09").')


@pytest.mark.parametrize("page", ["exams.md", "kit.md"])
def test_the_example_in_the_manual_fits_its_question(file, page):
    file.write_bytes((ROOT / "labs" / "09_raft" / PRACTICE_FILE).read_bytes())
    manual = (ROOT / "docs" / page).read_text(encoding="utf-8")
    (example,) = re.findall(r'practice\("09", 3, answer=.*?\)', manual)
    assert "1 of 3 parts correct." in repr(eval(example))


def test_an_unreadable_answer_reveals_nothing():
    text = repr(practice("09", 1, answer=["S7", "", "no"]))
    assert "Could not read 'S7'" in text
    assert "This part has no answer yet. Give 2 whole numbers" in text
    assert "Nothing was checked yet. Complete or retype (a), (b)" in text
    assert "Two leaders" not in text


@pytest.mark.parametrize("answer", ["S1", 4, RIGHT[:2], [*RIGHT, 1], {"a": "S1"}, [], set(RIGHT)])
def test_the_wrong_number_of_answers_is_an_error(answer):
    with pytest.raises(ValueError, match="this question has 3 parts"):
        practice("09", 1, answer=answer)


def test_a_set_is_not_a_vector():
    with pytest.raises(ValueError, match="a set has no order"):
        practice("09", 1, answer=["S1", {2, 0}, "no"])


@pytest.mark.parametrize("number", [0, 4, "S1", True])
def test_an_invalid_question_number_is_an_error(number):
    with pytest.raises(ValueError, match="has practice questions 1 to 3"):
        practice("09", number)


@pytest.mark.parametrize("section", [None, [], "text"])
def test_a_damaged_list_of_seen_questions_starts_again_and_keeps_the_other_progress(section):
    lab = load_lab("09")
    progress_file.remember(lab, "passed", "9.1", True)
    path = lab.own_folder / "answers" / "09.json"
    path.write_text(json.dumps(answers.kept(lab) | {"practice": section}))
    assert [practice("09").number for _ in range(2)] == [1, 2]
    assert answers.kept(lab)["passed"] == {"9.1": True}


def test_the_instruction_allows_a_negative_answer():
    assert Part("What is the counter's value?", "integer", -3, "").instruction == "Give an integer."


@pytest.mark.parametrize("content", ["{", practice_text("09", [])], ids=["truncated", "empty"])
def test_a_damaged_or_missing_file_is_named(file, content):
    file.write_text(content)
    with pytest.raises(CourseError, match=r"practice\.json is damaged"):
        practice("09")
    file.unlink()
    with pytest.raises(CourseError, match="lab 09 has no practice questions"):
        practice("09")


@pytest.mark.parametrize("lab", ["/", "**", "*", "0?", "²", "../labs/09"])
def test_a_path_or_pattern_is_not_a_lab_number(lab):
    with pytest.raises(CourseError, match=r"there is no lab .*available labs: .*09"):
        practice(lab)


def test_the_form_marks_answers_and_ignores_a_click_on_a_replaced_question():
    session = practice("09")
    session.apply({"number": 1, "answers": ["S1", "2 0", "no"]})
    assert session.look()["summary"] == "2 of 3 parts correct."
    for command in ({"number": 1}, {"number": 1}, {"number": 1, "answers": RIGHT}):
        session.apply(command)
    state = session.look()
    assert (state["number"], state["marked"], state["feedback"]) == (2, False, ["", "", ""])
    assert practice("09").number == 3


def test_the_form_moves_on_even_if_nothing_can_be_saved(monkeypatch):
    monkeypatch.setattr(progress_file, "remember", lambda *_: None)
    session = practice("09")
    session.apply({"number": 1})
    assert session.number == 2


def test_html_is_escaped_and_needs_no_widgets(monkeypatch):
    assert WIDGET in practice("09")._repr_mimebundle_()
    monkeypatch.setitem(sys.modules, "labkit.figures.live", None)
    assert practice("09")._repr_mimebundle_().keys() == {"text/plain", "text/html"}
    for answer in (RIGHT, ["<script>", "", ""]):
        html = practice("09", 1, answer=answer)._repr_mimebundle_()["text/html"]
        assert "<script>" not in html
        assert "<b>newer" not in html
        assert "<img" in html


@pytest.mark.parametrize(("variable", "value"), [("LABKIT_STRICT", "1"), ("NBGRADER_EXECUTION", "autograde")])
def test_automated_runs_show_the_first_question_and_save_nothing(monkeypatch, variable, value):
    first, _ = repr(practice("09")), practice("09")
    before = answers.kept(load_lab("09"))
    with monkeypatch.context() as automated:
        automated.setenv(variable, value)
        bundles = [practice("09")._repr_mimebundle_() for _ in range(2)]
        practice("09", answer=RIGHT)
    assert bundles[0] == bundles[1]
    assert bundles[0]["text/plain"] == first
    assert WIDGET not in bundles[0]
    assert answers.kept(load_lab("09")) == before


def test_a_string_answers_a_question_with_one_part(file):
    file.write_text(practice_text("09", [replace(QUESTIONS[0], parts=PARTS[:1])]))
    assert practice("09", 1, answer="S1, S3").marks == [("S1, S3", True)]


@pytest.mark.slow
@pytest.mark.parametrize("lab", [f"{number:02}" for number in (*range(1, 14), 27)])
def test_each_core_lab_ends_with_practice_and_accepts_its_own_answers(monkeypatch, lab):
    monkeypatch.setenv("LABKIT_ROOT", str(Path(__file__).resolve().parents[4]))
    monkeypatch.setenv("LABKIT_STRICT", "1")
    required = (path for path in load_lab(lab).folder.glob("*.ipynb") if path.name[:3] not in ("01b", "07c"))
    *_, last, _hand_in_advice, _links = read_notebook(max(required))
    assert last.source.endswith(f'practice("{lab}")')
    session = practice(lab)
    for number, question in enumerate(session.questions[:6], 1):
        for answer in ([p.answer for p in question.parts], [p.answer_text for p in question.parts]):
            marks = practice(lab, number, answer=answer).marks
            assert [mark.is_correct for mark in marks] == [True] * len(question.parts)


def test_a_question_is_shown_again_with_the_latest_answers_and_marks():
    practice("09", 1, answer=RIGHT)
    practice("09", 1).apply({"number": 1, "answers": ["S2", "2, 0", "no"]})
    practice("09", 1, answer=["S1", "many", "no"])  # it cannot be read, so it replaces nothing
    for _ in range(2):
        again = practice("09", 1)
        assert again.marks == [("S2", False), ("2, 0", True), ("no", True)]
        assert "You answered: S2" in again._repr_mimebundle_()["text/html"]
    assert practice("09", 2).marks == []


def test_a_question_that_comes_round_again_is_blank_and_keeps_its_stored_answers():
    for number in (1, 2, 3):
        practice("09", number, answer=RIGHT)
    repeated = practice("09")
    assert (repeated.number, repeated.marks) == (1, [])
    assert [mark.typed for mark in practice("09", 1).marks] == RIGHT


@pytest.mark.parametrize(
    "answer", [{}, *({"answer": bad} for bad in (7, ["S1"], [1, 2, 3], ["S9", "2, 0", "no"]))]
)
def test_a_question_without_a_usable_stored_answer_is_blank_and_stays_answered(answer):
    stored = {"answered": True, "turn": 1, **answer}
    progress_file.remember(load_lab("09"), "practice", QUESTIONS[0].fingerprint, stored)
    again = practice("09", 1)
    assert (again.marks, again.problems) == ([], {})
    assert progress_file.kept(load_lab("09"))["practice"][QUESTIONS[0].fingerprint]["answered"]
