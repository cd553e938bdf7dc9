"""The projects of several files and the practice history of release eff5112a work with the current kit.

The files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import json
import re

import pytest

from grading.__main__ import main as grader
from labkit import debug, practice
from labkit.__main__ import main
from labkit.notebook.course.lab import load_lab
from labkit.notebook.program import answers
from tests.testkit.released_data import unpack
from tests.testkit.released_eff5112a import FILES, PASSED, PINNED, lab_folder, student_folder
from tests.testkit.updates import cells, run_update, source

pytestmark = pytest.mark.slow


def update(folder):
    """Update the released handout with the current grader, and `folder` from it."""
    handout = unpack(PINNED / "course.tar.xz", folder.with_name("handout"))
    assert grader(["handout", str(handout)]) == 0
    run_update(handout, folder, "9999")


def own_work(folder, lab, student):
    """Return a student's files, hand-in file, program cell and design document."""
    place = lab_folder(folder, lab)
    names = [*FILES[lab, student], f"lab{lab}-hand-in.zip"]
    texts = [source(cell) for cell in cells(place / f"{place.name}.ipynb")]
    written = [
        text for text in texts if re.match(r"### My design|.*\nfrom (messages|state) ", text, re.DOTALL)
    ]
    assert len(written) == {"ada": 1, "bob": 2}[student]
    return [(place / name).read_bytes() for name in names], written


def marks_of_check(arguments, capsys):
    """Run ``labkit check``, and return the set of marks that each milestone's checks got."""
    capsys.readouterr()
    assert main(["check", "--budget", "small", *arguments]) in (0, 1)
    found = re.findall(r"(?m)^([✓✗○?]) \w+ (\d\d\.\d)", capsys.readouterr().out)
    return {id: {mark for mark, other in found if other == id} for _, id in found}


@pytest.mark.parametrize("student", ["ada", "bob"])
def test_progress_is_read(student, tmp_path, monkeypatch):
    monkeypatch.chdir(student_folder(student, tmp_path))
    for lab in ("24", "25"):
        assert set(answers.kept(load_lab(lab))["passed"]) == set(PASSED[lab, student].split())


@pytest.mark.parametrize("is_updated", [False, True], ids=["released", "updated"])
@pytest.mark.parametrize(("lab", "student"), PASSED)
def test_the_same_milestones_pass(lab, student, is_updated, tmp_path, monkeypatch, capsys):
    folder = student_folder(student, tmp_path / student)
    before = own_work(folder, lab, student)
    if is_updated:
        update(folder)
    monkeypatch.chdir(folder)
    passed = [id for id, marks in marks_of_check([lab], capsys).items() if marks == {"✓"}]
    assert passed == PASSED[lab, student].split()
    assert own_work(folder, lab, student) == before


@pytest.mark.parametrize("milestone", ["24.3", "24.4"])
def test_a_counterexample_fails_until_the_program_is_complete(milestone, tmp_path, monkeypatch, capsys):
    ada, bob = (student_folder(student, tmp_path / student) for student in ("ada", "bob"))
    monkeypatch.chdir(bob)
    assert marks_of_check([milestone, "--replay"], capsys) == {milestone: {"✗"}}
    latest = (bob / ".labkit" / "latest_failures" / f"{milestone}.txt").read_text()
    monkeypatch.chdir(ada)
    saved = bob / ".labkit" / "counterexamples" / f"{latest}.json"
    assert marks_of_check([milestone, "--replay", str(saved)], capsys) == {milestone: {"✓"}}


def test_the_saved_run_of_a_students_test_opens_in_the_debugger(tmp_path, monkeypatch):
    monkeypatch.chdir(student_folder("bob", tmp_path))
    saved = tmp_path / ".labkit" / "counterexamples" / "5e2196c8.json"
    assert "sources" in json.loads(saved.read_bytes())["setup"]
    assert "Reply(3, 'aa')" in repr(debug(file=saved))


@pytest.mark.parametrize("is_updated", [False, True], ids=["released", "updated"])
@pytest.mark.parametrize("schedules", [False, True], ids=["short questions", "schedules"])
def test_practice_continues_with_new_then_skipped_then_answered_questions(
    schedules, is_updated, tmp_path, monkeypatch
):
    """In both kinds of practice, the student answered question 1 and skipped question 2."""
    folder = student_folder("ada", tmp_path / "ada")
    if is_updated:
        update(folder)
    monkeypatch.chdir(folder)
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
