"""Hand-in files and project grades of release 3aba0b96 give the same results under the current grader.

The files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import csv
import json
import shlex
import shutil
from pathlib import Path

import pytest

from grading.__main__ import main
from labkit.__main__ import main as labkit
from tests.testkit.instructor import lines
from tests.testkit.released_3aba0b96 import PASSED, PINNED, student_folder
from tests.testkit.released_data import unpack
from tests.testkit.updates import snapshot

GRADE = "grade submitted --out grades --budget small --host local"
PROSE = ("flags", "comment")


@pytest.fixture(autouse=True)
def class_folder(tmp_path, monkeypatch):
    """Work in the class folder, with the absolute paths that the archive leaves out."""
    monkeypatch.chdir(unpack(PINNED / "class.tar.xz", tmp_path / "class"))
    for path in Path("grades").glob(".last_run*.json"):
        path.write_text(path.read_text().replace("CLASS", Path.cwd().resolve().as_posix()))


def run(command):
    assert main(shlex.split(command)) == 0, command


def hand_in_file(lab, student, tmp_path):
    """Return the hand-in file that the release wrote for a student."""
    (path,) = unpack(PINNED / "students.tar.xz", tmp_path / student, student).glob(f"labs/{lab}_*/*.zip")
    return path


def collect(lab, student, path):
    download = Path("downloads", lab)
    download.mkdir(parents=True, exist_ok=True)
    shutil.copy(path, download / f"{student}.zip")
    run(f"collect {download.as_posix()} --lab {lab} --times times_{lab}.csv --roster roster.csv")


def rows(path):
    return list(csv.DictReader(lines(path)))


def points(lab, student):
    """Return a submission's final score, and the points for each question of its lab."""
    table = rows("grades/summary.csv")
    (row,) = (one for one in table if (one["assignment"][:2], one["student_id"]) == (lab, student))
    return {key: float(row[key]) for key in row if key == "score" or key.startswith(f"{lab}.")}


def forget_grade(lab, student):
    """Delete a submission and its grade. The other grades stay, because slip days depend on them."""
    (folder,) = Path("submitted", student).glob(f"{lab}_*")
    shutil.rmtree(folder)
    folder.with_name(f".{folder.name}.json").unlink()
    records = map(json.loads, lines("grades/grades.jsonl"))
    others = [one for one in records if (one["student"], one["assignment"]) != (student, folder.name)]
    Path("grades/grades.jsonl").write_text("".join(f"{json.dumps(one)}\n" for one in others))
    Path("grades/summary.csv").unlink()
    return folder


@pytest.mark.slow
@pytest.mark.parametrize(("lab", "student"), [one for one in PASSED if one != ("26", "ada")])
def test_a_hand_in_file_is_collected_and_earns_the_same_points(lab, student, tmp_path):
    released = points(lab, student)
    forget_grade(lab, student)
    collect(lab, student, hand_in_file(lab, student, tmp_path))
    run(f"{GRADE} --lab {lab} --student {student}")
    assert points(lab, student) == released


@pytest.mark.slow
@pytest.mark.parametrize(("lab", "student"), [("24", "ada"), ("27", "ada")])
def test_a_hand_in_file_is_graded_without_collecting(lab, student, tmp_path):
    released = points(lab, student)
    folder = forget_grade(lab, student)
    folder.mkdir()
    shutil.copy(hand_in_file(lab, student, tmp_path), folder)
    run(f"{GRADE} --lab {lab} --student {student}")
    assert points(lab, student) == released


@pytest.mark.slow
@pytest.mark.parametrize(("lab", "student"), [("24", "bob")])
def test_a_released_folder_is_handed_in_again_for_the_same_points(lab, student, tmp_path, monkeypatch):
    released, target = points(lab, student), tmp_path / "new.zip"
    forget_grade(lab, student)
    with monkeypatch.context() as patch:
        patch.chdir(student_folder(student, tmp_path / student))
        assert labkit(["hand-in", lab, "--budget", "small", "--to", str(target)]) in (0, 1)
    collect(lab, student, target)
    run(f"{GRADE} --lab {lab} --student {student}")
    assert points(lab, student) == released


@pytest.mark.slow
@pytest.mark.parametrize(("lab", "student"), [("25", "ada")])
def test_a_collected_project_is_regraded_with_the_same_points_and_history(lab, student):
    released, history = points(lab, student), lines("grades/grades.jsonl")
    run(f"{GRADE} --lab {lab} --student {student} --force")
    assert lines("grades/grades.jsonl")[: len(history)] == history
    assert len(lines("grades/grades.jsonl")) > len(history)
    assert points(lab, student) == released


@pytest.mark.slow
def test_collecting_the_same_files_again_is_not_a_resubmission(tmp_path):
    before = snapshot(Path("submitted"))
    for lab, student in PASSED:
        collect(lab, student, hand_in_file(lab, student, tmp_path))
    after = snapshot(Path("submitted"))
    assert not list(Path("submitted").glob("*/.previous"))
    assert [name for name in before if name.endswith(".ipynb") and after[name] != before[name]] == []


@pytest.mark.slow
def test_old_grades_export_the_same_values():
    run("export nbgrader grades --to nbgrader.csv")
    released = [{k: v for k, v in row.items() if k not in PROSE} for row in rows("exports/nbgrader.csv")]
    assert len(released) == len(PASSED)
    assert [{column: row[column] for column in released[0]} for row in rows("nbgrader.csv")] == released

    def scores(folder):
        results = {name: json.loads(data) for name, data in snapshot(Path(folder)).items()}
        return {name: [one["score"], *(t["score"] for t in one["tests"])] for name, one in results.items()}

    run("export gradescope grades --to gradescope")
    assert scores("gradescope") == scores("exports/gradescope") != {}


@pytest.mark.slow
def test_old_grades_give_feedback_and_an_overview():
    run("feedback grades --lab 25")
    run("overview grades --roster roster.csv")
    (page,) = (path.read_text(encoding="utf-8") for path in Path("grades", "feedback").glob("ada*.html"))
    assert "Appeal accepted." in page
    assert "TODO milestone 5" in page  # a comment in the student's raft.py
    assert "image/svg+xml" in page
    assert "Bob Example" in Path("grades", "overview.html").read_text(encoding="utf-8")
