"""The instructor chooses an exam's questions, and a reprint never changes them."""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest

from grading.content.course import ROOT
from grading.exams import paper
from grading.exams.own_questions import read_questions
from grading.questions.catalog import KINDS, generate
from grading.questions.drafting import RuleParagraph
from labkit.support.errors import CourseError
from tests.grading.exams.exam_folders import EXAM, exam_command, files  # noqa: F401
from tests.grading.questions.printed_page import Page
from tests.grading.questions.question_oracles import oracle_for

MANUAL = (ROOT / "docs" / "exams.md").read_text(encoding="utf-8")
OWN = re.search(r"(?s)```toml\n(.*?)```", MANUAL)[1]
RECORD = EXAM / "used-questions.json"


def headings(page="exam-A.html"):
    """Return the title and the points of each question."""
    found = re.findall(r"<h2><span>\d+\. (.*?)</span> <small>(\d+) point", files(EXAM)[page])
    return [(title.replace("&#39;", "'"), int(points)) for title, points in found]


def questions_and_keys():
    return {name: text[text.index("<section") :] for name, text in files(EXAM).items() if "<section" in text}


@pytest.mark.slow
def test_kinds_can_be_chosen_excluded_and_weighted(exam):
    exam("--exclude", "schedules")
    assert headings() == [("Raft elections", 12), ("Raft's commit rule", 9)]
    exam(
        "--kinds",
        "raft_commit,raft_election",
        "--exclude",
        "raft_election",
        "--weights",
        "raft_commit=1",
        "--force",
    )
    assert headings() == headings("keys/key-A.html") == [("Raft's commit rule", 3)]


def test_the_criteria_of_a_weighted_question_add_up_to_its_points(exam):
    exam("--kinds", "schedules", "--weights", "schedules=5")
    key = files(EXAM)["keys/key-A.html"]
    assert sum(map(float, re.findall(r"<li><b>([\d.]+):</b>", key))) == int(re.search(r"up to (\d+)", key)[1])
    assert headings()[0][1] == 5 * KINDS["raft_schedule"].points


@pytest.mark.parametrize("weights", ["raft_schedule=2,schedules=5,", "schedules=5,raft_schedule=2"])
def test_a_weight_for_one_kind_takes_precedence_over_its_family(exam, weights):
    exam("--kinds", "schedules", "--weights", weights)
    assert headings()[0][1] == 2 * KINDS["raft_schedule"].points


@pytest.mark.slow
def test_unused_kinds_and_unused_time_are_reported(exam):
    assert "There was no time for" in exam("--minutes", 10)
    assert "No further question" in exam("--minutes", 60, "--kinds", "raft_commit", "--name", "long")


def test_the_rules_can_be_omitted_without_changing_the_answers(exam):
    options = ("--labs", "27", "--kinds", "cache_leases", "--name", EXAM.name)
    exam(*options)
    before = files(EXAM)
    exam(*options, "--no-rules", "--force")
    for name in ("exam-A.html", "keys/key-A.html"):
        rule = (
            "<p>A client with an unexpired lease reads from its cache, without contacting the server.</p>\n"
        )
        assert files(EXAM)[name] == before[name].replace(rule, "") != before[name]


@pytest.mark.parametrize("kind", [name for name, kind in KINDS.items() if not kind.reasoning])
def test_a_question_has_all_of_its_data_without_its_rules(kind):
    question = generate(kind, 0)
    bare = replace(
        question, body=tuple(block for block in question.body if not isinstance(block, RuleParagraph))
    )
    assert oracle_for(kind)(Page(bare)) == oracle_for(kind)(Page(question))
    assert (bare == question) == kind.startswith(("paxos", "raft", "two_phase"))


@pytest.mark.slow
def test_own_questions_end_every_version_and_take_their_share_of_the_time(exam):
    Path("own.toml").write_text(OWN.replace("Leases", "<Leases>"), encoding="utf-8")
    printed = exam("--append", "own.toml", "./own.toml", "--minutes", 22, "--versions", 2)
    assert "estimated 19 of its 22 minutes" in printed
    written = files(EXAM)
    for letter in "AB":
        assert headings(f"exam-{letter}.html")[2:] == [("&lt;Leases&gt; and clocks", 8)]
        assert "pause between" in written[f"keys/key-{letter}.html"]
        assert "pause between" not in written[f"exam-{letter}.html"]
    assert "with your own questions" in exam("--append", "own.toml", "--minutes", 12, status=2)


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        (OWN, "", "needs 'question'"),
        (OWN, "question = [1]", "question 1 must be a table"),
        ("[[question]]", "[[question]", "not valid TOML"),
        ("minutes =", "minuts =", "question 1 has the unknown key 'minuts'"),
        ("minutes = 10", "minutes = true", "needs 'minutes', as an integer"),
        ("points = 6", "points = -6", "question 1, part 2 needs 'points'"),
        ('"Leases and clocks"', '" "', "needs 'title'"),
        ('answer = "no"', 'answer = "never"', "part 1 has an answer that is not one of its options"),
        ('["yes", "no"]', '["no", "no"]', "two different strings"),
        ('["yes", "no"]', '[["yes"], "no"]', "two different strings"),
        ('["yes", "no"]', '[" ", "no"]', "has a blank option"),
    ],
    ids=range(11),
)
def test_a_mistake_in_own_questions_is_located(tmp_path, old, new, message):
    (path := tmp_path / "own.toml").write_text(OWN.replace(old, new), encoding="utf-8")
    with pytest.raises(CourseError, match=message):
        read_questions(path)


def test_a_list_as_the_answer_asks_for_all_options_that_apply(tmp_path):
    (path := tmp_path / "own.toml").write_text(OWN.replace('answer = "no"', 'answer = ["no", "yes"]'))
    part = read_questions(path)[0].parts[0]
    assert (part.type, part.answer) == ("subset", ("yes", "no"))
    path.write_text(path.read_text().replace('"yes"', '"None"'))
    with pytest.raises(CourseError, match="adds itself"):
        read_questions(path)


@pytest.mark.slow
def test_the_answer_sheet_has_a_row_for_each_short_question(exam):
    exam("--answer-sheet")
    assert re.findall(r'"row">\n<b>(\d+)', files(EXAM)["answer-sheet-A.html"]) == ["1", "2"]
    before = questions_and_keys()
    exam("--force")
    assert "answer-sheet-A.html" not in files(EXAM)
    assert questions_and_keys() == before


@pytest.mark.slow
def test_correcting_the_title_changes_no_question_or_key(exam):
    options = ("--name", EXAM.name, "--minutes", 60, "--versions", 2)
    exam(*options, "--title", "Midtrem")
    before = questions_and_keys()
    exam("--name", "resit", "--minutes", 60)
    exam(*options, "--title", "Midterm", "--force")
    assert questions_and_keys() == before


@pytest.mark.slow
def test_a_later_generator_leaves_an_exam_untouched(exam):
    exam()
    record = json.loads(RECORD.read_text())
    record["provenance"] = {"generator": record["provenance"]["generator"] + 1, "release": "2031.1.2.0304"}
    RECORD.write_text(json.dumps(record))
    before = files(EXAM)
    assert "written by release 2031.1.2.0304" in exam("--force", status=2)
    assert files(EXAM) == before
    exam("--name", "resit")


@pytest.mark.slow
def test_a_changed_key_is_detected_even_if_the_generator_has_the_same_version(exam, monkeypatch):
    exam()
    before = files(EXAM)

    def changed(*arguments):
        question = generate(*arguments)
        yield replace(question, parts=(replace(question.parts[0], explanation="New."), *question.parts[1:]))

    monkeypatch.setattr(paper, "variants", changed)
    assert "left untouched" in exam("--force", status=2)
    assert files(EXAM) == before


@pytest.mark.slow
def test_other_options_replace_an_exam_only_with_force_and_keep_a_copy(exam):
    exam()
    before = files(EXAM)
    assert "has an exam with other questions" in exam("--minutes", 45, status=2)
    assert files(EXAM) == before
    assert "the questions have changed" in exam("--minutes", 45, "--force")
    assert files(EXAM / "replaced-1") == before
