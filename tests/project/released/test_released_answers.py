"""The answers, progress and predictions that students saved under earlier releases give the same results.

The files are described in ``tests/data/released/README.md``.
"""

import json
import re
import shutil
from pathlib import Path

import pytest

from labkit.__main__ import main as labkit
from labkit.course.checking.runner import check_bundle
from labkit.course.files.lab import load_lab
from labkit.course.program import answers
from labkit.course.program.check_history import awaited_by_pass, failed_check
from labkit.course.study.guesses import read_guess
from labkit.course.study.progress_record import read_progress_record
from tests.project.released.folders import (
    ELECTIVE_EXERCISES,
    FILES,
    NEWER,
    PASSED,
    lab_folder,
    marks_of_check,
    notebooks,
    releases,
    run_in_kernel,
    student_folder,
    texts,
)
from tests.testkit.released_data import copy_released
from tests.testkit.updates import ROOT, cells, editing, own_cell, run_update, source


def passed_in(folder, lab, capsys):
    """Run ``labkit check`` on a lab's notebooks with exercises, and return the ids that are ✓ or ◐."""
    capsys.readouterr()
    for path in notebooks(folder, lab):
        if any(id.startswith("ex-") for id in texts(path)):
            assert labkit(["check", "--budget", "small", str(path)]) in (0, 1)
    marks = re.findall(rf"(?m)^([✓◐✗○?]) \w+ ({int(lab)}\.\w+)", capsys.readouterr().out)
    return {id for _, id in marks} - {id for mark, id in marks if mark not in "✓◐"}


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


@releases("8140140")
@pytest.mark.parametrize(("id", "exercises"), [("01", 9), ("05", 5), ("09", 4)])
def test_saved_answers_load_as_the_students_own(course: Path, id: str, exercises: int) -> None:
    lab = load_lab(id, course)
    kept = answers.kept(lab)
    assert len(kept["answers"]) == exercises
    for exercise in kept["answers"]:
        whose, cells = answers.find(lab, exercise)
        assert whose == answers.OWN
        assert f'@exercise("{exercise}"' in cells[-1].source
        assert kept["attempts"][exercise] >= 1
        assert exercise in kept["passed"]
    assert answers.program(lab).load().problems == []


@releases("8140140")
def test_a_saved_prediction_is_loaded(course: Path) -> None:
    guesses = answers.kept(load_lab("01", course))["predictions"]
    assert guesses == {"1.2 Does a restart repeat an id?": "no"}


@releases("8140140")
@pytest.mark.slow
@pytest.mark.parametrize(("kind", "status"), [("solved", 0), ("handed_out", 1)])
def test_a_saved_notebook_gets_the_same_verdict(
    course: Path, kind: str, status: int, capsys: pytest.CaptureFixture[str]
) -> None:
    path = course / "01_messages_and_failures.ipynb"
    copy_released(f"notebooks/{kind}/{path.name}", path)
    assert labkit(["check", "--budget", "small", str(path)]) == status
    said = capsys.readouterr().out
    assert ("not written yet" in said) == (kind == "handed_out")


@releases("8140140")
def test_released_answers_are_found(course: Path) -> None:
    (course / "labs").unlink()
    folder = ROOT / "labs" / "04_primary_backup"
    shutil.copytree(folder, course / "labs" / folder.name)
    copy_released("answers_04.json", course / "labs" / folder.name / "answers.json")
    whose, cells = answers.find(load_lab("04", course), "4.1")
    assert whose == answers.RELEASED
    assert '@exercise("4.1"' in cells[-1].source


@releases("622ba01")
@pytest.mark.slow
@pytest.mark.parametrize(("id", "count"), [("11", 9), ("12", 11), ("13", 10)])
def test_saved_answers_are_found_and_pass_the_current_checks(course: Path, id: str, count: int) -> None:
    lab = load_lab(id, course)
    saved, program = answers.kept(lab), answers.program(lab)
    assert len(saved["answers"]) == count
    for exercise in saved["answers"]:
        assert answers.find(lab, exercise)[0] == answers.OWN
        assert exercise in saved["passed"]
        report = check_bundle(lab, program, exercise, budget="small")
        assert report.passed, str(report)


@releases("142a993")
@pytest.mark.parametrize(("id", "count"), ELECTIVE_EXERCISES.items())
def test_saved_answers_are_found(course, id, count):
    lab = load_lab(id, course)
    record = answers.kept(lab)
    assert len(record["answers"]) == len(record["passed"]) == count
    assert {answers.find(lab, exercise)[0] for exercise in record["answers"]} == {answers.OWN}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "student"),
    sorted({(release, student) for release in PASSED for _, student in PASSED[release]}),
)
def test_progress_is_read(release, student, updated_folder, monkeypatch):
    monkeypatch.chdir(updated_folder(student))
    for (lab, name), passed in PASSED[release].items():
        if name == student:
            assert set(answers.kept(load_lab(lab))["passed"]) == set(passed.split())


@releases("3aba0b96")
@pytest.mark.slow
@pytest.mark.parametrize("student", ["ada", "bob"])
def test_answers_and_predictions_are_read(student, updated_folder, monkeypatch):
    monkeypatch.chdir(updated_folder(student))
    assert answers.find(load_lab("27"), "27.2")[0] == answers.OWN
    assert read_guess(load_lab("24"), "unacknowledged") == "backup"


@releases("0e90a72a")
@pytest.mark.slow
def test_every_prediction_is_read(updated_folder):
    folder = updated_folder("ada")
    for id, count in (("08", 6), ("10", 12)):
        saved = json.loads((folder / ".labkit" / "answers" / f"{id}.json").read_bytes())["predictions"]
        assert len(saved) == count
        assert {key: read_guess(load_lab(id, folder), key) for key in saved} == saved


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "lab", "student"),
    [(release, *one) for release in ("3aba0b96", "0e90a72a", "4b602fab") for one in PASSED[release]],
)
def test_the_same_checks_pass(release, lab, student, updated_folder, capsys):
    assert passed_in(updated_folder(student), lab, capsys) == set(PASSED[release][lab, student].split())


@releases("3aba0b96")
@pytest.mark.slow
@pytest.mark.parametrize(("lab", "student"), [("24", "bob"), ("25", "ada"), ("26", "bob")])
def test_a_half_finished_project_runs_in_a_kernel(
    release, lab, student, updated_handout, tmp_path, monkeypatch
):
    """The student has also copied every import that the released notebook shows into an added cell."""
    folder = student_folder(release, student, tmp_path / student)
    (path,) = notebooks(folder, lab)
    released_code = "\n".join(source(cell) for cell in cells(path) if cell["cell_type"] == "code")
    imports = re.findall(r"(?m)^from \S+ import [\w, ]+$", released_code)
    with editing(path) as notebook:
        notebook["cells"].append(own_cell("own-imports", "\n".join(imports)))
    run_update(updated_handout, folder, NEWER)
    last = PASSED[release][lab, student].split()[-1]
    failing = f"{lab}.{int(last[-1]) + 1}"
    own = [text for id, text in texts(path).items() if id.startswith(("setup-", "ex-", "own-messages"))]
    code = [
        *own,
        f"assert check({last!r}, budget='small').passed",
        f"assert replay({failing!r}).has_failed",
        f"assert debug({failing!r}).trace",
        "load_project()",
        texts(path)["own-imports"],
    ]
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("LABKIT_STRICT", "0")
    run_in_kernel(code, path.parent)


@releases("eff5112a")
@pytest.mark.slow
@pytest.mark.parametrize(("lab", "student"), PASSED["eff5112a"])
def test_the_same_milestones_pass(release, lab, student, updated_handout, tmp_path, monkeypatch, capsys):
    folder = student_folder(release, student, tmp_path / student)
    before = own_work(folder, lab, student)
    run_update(updated_handout, folder, NEWER)
    monkeypatch.chdir(folder)
    passed = [id for id, marks in marks_of_check([lab], capsys).items() if marks == {"✓"}]
    assert passed == PASSED[release][lab, student].split()
    assert own_work(folder, lab, student) == before


@releases("59056155")
@pytest.mark.slow
@pytest.mark.parametrize("lab", ["28"])
def test_a_solved_lab_still_passes(lab, updated_folder, capsys):
    folder = updated_folder("ada")
    saved = set(answers.kept(load_lab(lab, folder))["passed"])
    assert passed_in(folder, lab, capsys) == saved == {f"28.{number}" for number in range(1, 7)}


@releases("3f3225f1")
@pytest.mark.slow
def test_provisional_passes_and_the_failed_check_are_read(updated_folder):
    folder = updated_folder("bob")
    raft = load_lab("09", folder)
    assert set(answers.kept(raft)["passed"]) == {"9.1", "9.2"}
    assert awaited_by_pass(raft, "9.1") == {"9.2", "9.4"}
    assert awaited_by_pass(raft, "9.2") == {"9.3", "9.4"}
    assert read_progress_record(raft).provisional == {"9.1", "9.2"}
    assert failed_check(load_lab("24", folder), "24.1") == "serves_requests"
