"""Every lab: its right answers pass, and each of its checks rejects some wrong answer."""

import ast
import json
from pathlib import Path

import pytest

from grading.authoring.attempt import try_answers
from grading.authoring.kill_matrix import format_matrix, witnesses
from grading.authoring.programs import is_project
from grading.content.course import all_labs, open_lab
from grading.untrusted.judge import judging
from labkit.loading.bundle import Bundle

ROOT = Path(__file__).resolve().parents[2]
LABS = all_labs(ROOT)


def answers_of(kind):
    """Return the wrong or right answer files as (lab, relative path). Projects have their own tests."""
    labs = [lab for lab in map(open_lab, LABS) if not is_project(lab)]
    return [(lab.id, str(path.relative_to(lab.own))) for lab in labs for path in lab.files(kind)]


WRONG, RIGHT = answers_of("wrong"), answers_of("right")

GRADED = sorted({id for id, _ in WRONG})
KNOWN_WITNESSES = json.loads((ROOT / "tests" / "data" / "witnesses.json").read_text(encoding="utf-8"))
"""For each check that no wrong answer names, an answer that it rejects. A stale entry only costs time."""


@pytest.mark.slow
@pytest.mark.parametrize(("id", "file"), RIGHT)
def test_right_answers_written_differently_pass_every_check(id, file):
    lab = open_lab(id)
    tried = list(try_answers(lab, lab.own / file, host="local", budget="small"))
    odd = [f"{t.answer}: {t.title}: {t.status} {t.what}" for t in tried if t.status != "passed"]
    assert len({t.answer for t in tried}) >= 2, f"add a second correct answer to {lab.own / file}"
    assert odd == []


def test_every_lab_with_exercises_has_wrong_and_right_answers():
    exercises = [id for id in LABS if (lab := open_lab(id)).exercises and not is_project(lab)]
    assert exercises == GRADED == sorted({id for id, _ in RIGHT}), "a lab lacks wrong.py or right.py"


@pytest.mark.slow
@pytest.mark.parametrize("id", LABS)
def test_check_names_are_unique_within_a_lab(id):
    """The judge selects checks by name, so a duplicate would not count."""
    assert open_lab(id).repeated_checks == []


@pytest.mark.slow
@pytest.mark.parametrize("id", GRADED)
def test_every_check_rejects_some_wrong_answer(id):
    lab = open_lab(id)
    rejected = witnesses(lab, "small", try_first=KNOWN_WITNESSES.get(id))
    print(format_matrix(lab, rejected))
    idle = [c.title for c in lab.checks if not any(c.name in names for names in rejected.values())]
    assert idle == [], "add an answer to wrong.py that each of these checks rejects"


def bound_in(path):
    """Map each name in a given file to (file or module, name), except imports from other given files."""
    for statement in ast.parse(path.read_text()).body:
        if isinstance(statement, ast.ImportFrom) and not (statement.module or "").startswith("given"):
            yield from ((one.asname or one.name, (statement.module, one.name)) for one in statement.names)
        elif isinstance(statement, ast.ClassDef | ast.FunctionDef):
            yield statement.name, (path.name, statement.name)
        elif isinstance(statement, ast.Assign):
            names = [target.id for target in statement.targets if isinstance(target, ast.Name)]
            yield from ((name, (path.name, name)) for name in names)


@pytest.mark.slow
@pytest.mark.parametrize("id", LABS)
def test_the_given_files_of_a_lab_agree_about_names(id):
    """A program merges them into one module, where a later definition shadows an earlier one."""
    meanings = {}
    for path in open_lab(id).lab.files("given"):
        for name, meaning in bound_in(path):
            assert meanings.setdefault(name, meaning) == meaning, f"{name} in {path.name}"


@pytest.mark.slow
@pytest.mark.parametrize("id", GRADED)
def test_an_exercises_public_checks_pass_before_the_later_exercises_are_written(id):
    lab = open_lab(id)
    solved = list(lab.submitted())
    with judging(lab, "local") as judge:
        for exercise in lab.exercises:
            solved.append(lab.solution(exercise))
            names = {check.name for check in lab.checks if check.exercise == exercise} & lab.public
            program = Bundle(lab.lab.given_source, tuple(solved), lab.bases)
            verdicts = judge.verdicts(program, names, lambda _: "public", "small")
            assert [(v.check.name, v.what) for v in verdicts if not v.passed] == []
