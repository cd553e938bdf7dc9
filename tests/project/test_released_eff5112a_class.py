"""The hand-in files, grades, mark sheets and oral sheets of release eff5112a work with the current grader.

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
from grading.untrusted import sandbox
from labkit.__main__ import main as labkit
from tests.testkit.instructor import lines
from tests.testkit.released_eff5112a import FILES, PASSED, class_folder, lab_folder, student_folder
from tests.testkit.updates import snapshot

pytestmark = pytest.mark.slow

GRADE = "grade submitted --out grades --budget small --host local"
POINTS = {
    ("24", "ada"): [20, 30, 25, 25],
    ("24", "bob"): [20, 30, 0, 0],
    ("25", "ada"): [15, 25, 20, 20, 20],
    ("25", "bob"): [15, 25, 20, 20, 20],
}
MARKS = {
    ("ada", "24-design"): ("17.5", "Clear, but says little about liveness."),
    ("ada", "24-oral"): ("5.0", ""),
    ("ada", "25-oral"): ("3.0", "Missed the vote after a restart."),
    ("bob", "24-design"): ("9.0", "Incomplete."),
    ("bob", "24-oral"): ("0.0", "Did not attend."),
}
"""Bob's row for the oral check of lab 25 is blank."""
QUICK = f"{GRADE} --lab 24 --student ada"


@pytest.fixture(autouse=True)
def in_class_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(class_folder(tmp_path / "class"))


def run(command):
    assert main(shlex.split(command)) == 0, command


def rows(path):
    return list(csv.DictReader(lines(path)))


def result(lab, student):
    """Return a submission's points for each milestone, and its flags."""
    table = rows("grades/summary.csv")
    (row,) = (one for one in table if (one["assignment"][:2], one["student_id"]) == (lab, student))
    return [float(row[key]) for key in row if key.startswith(f"{lab}.")], row["flags"]


def marks():
    return {
        (row["student_id"], item): (row[item], row[f"{item} comment"])
        for row in rows("grades/summary.csv")
        for item in ("24-design", "24-oral", "25-oral")
        if row[item]
    }


def collect(lab, student, path):
    download = Path("downloads", lab)
    download.mkdir(parents=True, exist_ok=True)
    shutil.copy(path, download / f"{student}.zip")
    run(f"collect {download.as_posix()} --lab {lab} --times times_{lab}.csv --roster roster.csv")


def start_again():
    """Delete all that the release derived from the hand-in files."""
    for name in ("submitted", "grades", "marks"):
        shutil.rmtree(name)


@pytest.mark.parametrize(("lab", "student"), PASSED)
def test_a_hand_in_file_is_collected_whole_and_earns_the_same_points(lab, student, tmp_path):
    assert result(lab, student) == (POINTS[lab, student], "")
    start_again()
    folder = lab_folder(student_folder(student, tmp_path / student), lab)
    collect(lab, student, folder / f"lab{lab}-hand-in.zip")
    run(GRADE)
    assert result(lab, student) == (POINTS[lab, student], "")

    run(f"export similarity grades --lab {lab} --to similarity")
    (exported,) = Path("similarity", "submissions").glob(f"{student}*.py")
    for name in FILES[lab, student]:
        assert (folder / name).read_text(encoding="utf-8").strip() in exported.read_text(encoding="utf-8")


@pytest.mark.parametrize(("lab", "student"), [("24", "ada"), ("24", "bob")])
def test_a_released_folder_is_handed_in_again_for_the_same_points(lab, student, tmp_path, monkeypatch):
    start_again()
    with monkeypatch.context() as patch:
        patch.chdir(student_folder(student, tmp_path / student))
        assert labkit(["hand-in", lab, "--budget", "small", "--to", str(tmp_path / "new.zip")]) in (0, 1)
    collect(lab, student, tmp_path / "new.zip")
    run(GRADE)
    assert result(lab, student) == (POINTS[lab, student], "")


def test_collecting_the_same_files_again_is_not_a_resubmission(tmp_path):
    before = snapshot(Path("submitted"))
    for lab, student in PASSED:
        folder = lab_folder(student_folder(student, tmp_path / lab / student), lab)
        collect(lab, student, folder / f"lab{lab}-hand-in.zip")
    after = snapshot(Path("submitted"))
    assert not list(Path("submitted").glob("*/.previous"))
    assert [name for name in before if name.endswith(".ipynb") and after[name] != before[name]] == []


def test_a_regrade_keeps_the_points_the_marks_and_the_history():
    history, sheets = lines("grades/grades.jsonl"), snapshot(Path("marks"))
    Path("grades/summary.csv").unlink()
    run(f"{GRADE} --lab 24 --force")
    assert {one: result(*one) for one in POINTS} == {one: (points, "") for one, points in POINTS.items()}
    assert marks() == MARKS
    assert lines("grades/grades.jsonl")[: len(history)] == history
    assert snapshot(Path("marks")) == sheets


def test_a_mark_that_is_entered_in_a_released_sheet_counts():
    sheet = Path("marks/25-oral/Ann.csv")
    sheet.write_bytes(sheet.read_bytes().replace(b"Bob Example,,5,", b"Bob Example,4,5,Good."))
    run(QUICK)
    assert marks() == MARKS | {("bob", "25-oral"): ("4.0", "Good.")}


@pytest.mark.parametrize("lab", ["24", "25"])
def test_students_on_released_sheets_get_no_second_sheet(lab):
    before = {name: data for name, data in snapshot(Path("marks")).items() if name.endswith(".csv")}
    run(f"marks grades --lab {lab} --markers Ann Ben --roster roster.csv")
    assert {name: data for name, data in snapshot(Path("marks")).items() if name.endswith(".csv")} == before


def test_grades_and_marks_export_the_same_values():
    run("export nbgrader grades --to nbgrader.csv")
    released = rows("exports/nbgrader.csv")
    assert len(released) == len(POINTS) + len(MARKS)
    assert [{column: row[column] for column in released[0]} for row in rows("nbgrader.csv")] == released

    def scores(folder):
        results = {name: json.loads(data) for name, data in snapshot(Path(folder)).items()}
        return {name: [one["score"], *(t["score"] for t in one["tests"])] for name, one in results.items()}

    run("export gradescope grades --to gradescope")
    assert scores("gradescope") == scores("exports/gradescope") != {}


def test_feedback_has_the_marks_and_the_code_of_every_module():
    run("feedback grades --lab 24")
    (page,) = (path.read_text(encoding="utf-8") for path in Path("grades", "feedback").glob("ada*.html"))
    assert "Clear, but says little about liveness." in page
    assert "The messages between replicas." in page  # the docstring of messages.py
    assert "A primary-backup store with a pipelined log." in page  # the docstring of server.py


@pytest.mark.skipif(bool(sandbox.lacking()), reason=f"no sandbox: {sandbox.lacking()}")
def test_oral_sheets_are_written_from_released_grades_and_other_sheets_are_kept(capsys):
    folder = Path("grades", "oral", "24")
    others = {name: data for name, data in snapshot(folder).items() if "bob" in name}
    assert len(others) == 3
    (folder / "student" / "ada.html").unlink()
    Path("marks/lab24-Cy").mkdir()
    Path("marks/lab24-Cy/24-oral-Cy.csv").write_text("student_id,mark\nada,\n", encoding="utf-8")
    run("oral grades --lab 24 --student ada --roster roster.csv")
    assert snapshot(Path("marks/lab24-Cy/oral")).keys() == {
        "index.html",
        "student/ada.html",
        "examiner/ada.html",
    }
    assert "ada: 3 changes, 2 questions from the bank" in capsys.readouterr().out
    assert "Ada Example" in (folder / "student" / "ada.html").read_text(encoding="utf-8")
    assert others.items() <= snapshot(folder).items()
