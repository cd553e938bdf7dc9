"""The question banks, and how questions are drawn from them."""

import pytest

from grading.content.course import open_lab
from grading.oral.changes.bank import Bank, BankQuestion, read_bank
from labkit.support.errors import CourseError
from tests.testkit.counter_project import CounterProject

QUESTION = '[[question]]\nmilestone = "92.1"\ntext = "Why?"\nanswer = "Because."\n'
VALID = "grading_events = 100\n" + QUESTION * 5
BANK = Bank(tuple(BankQuestion(f"92.{n % 4}", f"question {n}", "") for n in range(12)), 1, (), {})


@pytest.mark.slow
@pytest.mark.parametrize("id", ["24", "25", "26"])
def test_each_project_has_ten_questions_that_cover_its_milestones(id):
    lab = open_lab(id)
    questions = read_bank(lab).questions
    assert len({question.text for question in questions}) >= 10
    assert {question.milestone for question in questions} == lab.points.keys()


@pytest.mark.slow
@pytest.mark.parametrize("id", ["24", "25", "26"])
def test_a_bank_names_only_properties_that_the_checks_have(id):
    lab = open_lab(id)
    bank, files = read_bank(lab), (lab.lab.root / "labs" / lab.name / "checks").glob("*.py")
    source = "".join(path.read_text(encoding="utf-8") for path in files)
    names = {*bank.synonyms, *bank.synonyms.values(), *bank.clients.roles}
    assert [name for name in names if f'"{name}"' not in source] == []
    assert bank.clients.roles


def test_the_draw_depends_on_the_seed_alone_and_spreads_over_milestones():
    everything = {question.milestone for question in BANK.questions}
    draws = [tuple(BANK.draw(2, everything, str(seed))) for seed in range(20)]
    assert draws == [tuple(BANK.draw(2, everything, str(seed))) for seed in range(20)]
    assert len(set(draws)) > 10
    assert all(first.milestone != second.milestone for first, second in draws)


def test_questions_about_unfinished_milestones_come_only_after_all_others():
    assert {question.milestone for question in BANK.draw(3, {"92.1"}, "seed")} == {"92.1"}
    five = BANK.draw(5, {"92.1"}, "seed")
    assert (len(set(five)), [question.milestone for question in five].count("92.1")) == (5, 3)


def test_questions_of_an_earlier_attempt_are_repeated_only_if_no_others_are_left():
    first = BANK.draw(3, {"92.1"}, "seed")
    assert not {*BANK.draw(5, {"92.1"}, "seed", first)} & {*first}
    assert {*BANK.draw(5, {"92.1"}, "seed", BANK.questions[2:])} > {*BANK.questions[:2]}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (None, "Lab 92 has no oral checks"),
        ("grading_events = ", "is invalid"),
        (VALID.replace("100", "0"), "grading_events must be"),
        ("colour = 1\n" + VALID, "unknown key 'colour'"),
        ('skipped_checks = ["nothing"]\n' + VALID, "skipped_checks must be"),
        ("synonyms = 3\n" + VALID, "must map names"),
        ("clients = { key = 3 }\n" + VALID, "a list roles"),
        (VALID.removesuffix(QUESTION), "at least 5"),
        (VALID + QUESTION.replace("Because.", " "), "question 6 must have"),
        (VALID + QUESTION.replace("92.1", "92.7"), "question 6 must be one of 92.1, 92.2"),
    ],
)
def test_an_invalid_bank_gives_a_clear_error(tmp_path, capsys, text, message):
    project = CounterProject(tmp_path, capsys)
    if text:
        (project.own / "oral.toml").write_text(text)
    with pytest.raises(CourseError, match=message):
        read_bank(project.open())
