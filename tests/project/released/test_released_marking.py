"""The mark sheets, markers' folders and oral sheets of earlier releases work with the current grader.

The files are described in ``tests/data/released/README.md``.
"""

import json
import shutil
from pathlib import Path

import pytest

from grading.untrusted import sandbox
from tests.project.released.folders import class_folder, releases
from tests.project.released.grade_tables import GRADE, POINTS, result, rows, run, summary_of
from tests.testkit.instructor import lines
from tests.testkit.updates import snapshot

pytestmark = pytest.mark.slow

needs_sandbox = pytest.mark.skipif(bool(sandbox.lacking()), reason=f"no sandbox: {sandbox.lacking()}")

WRITE_SHEETS = "marks grades --lab 24 --marker-column Marker --roster roster.csv"

ORAL = "oral grades --lab 24 --student ada --roster roster.csv"

ORAL_SHEETS = Path("grades/oral/24")

ADAS_MARKER = Path("marks/lab24-श क षक")
"""The roster calls this marker शिक्षक. The release replaced the combining marks with spaces."""

BOBS_MARKER = Path("marks/lab24-Zoë")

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
def in_class_folder(release, tmp_path, monkeypatch):
    monkeypatch.chdir(class_folder(release, tmp_path / "class"))


def marks():
    return {
        (row["student_id"], item): (row[item], row[f"{item} comment"])
        for row in rows("grades/summary.csv")
        for item in ("24-design", "24-oral", "25-oral")
        if row[item]
    }


def mark_of(student, item):
    row = summary_of("24", student)
    return row[item], row[f"{item} comment"]


def mark_sheets():
    return {path: path.read_bytes() for path in Path("marks").rglob("*.csv")}


def oral_files():
    files = snapshot(ORAL_SHEETS)
    del files[".lock"]  # every run rewrites it
    return files


def changed_lines(search):
    """Return the numbers of the lines that a saved search for an oral check has changed."""
    saved = json.loads((ORAL_SHEETS / "examiner" / ".searches" / search).read_bytes())
    numbers = set()
    for change in saved["changes"]:
        numbers.update(number for sign, number, _ in change["diff"] if sign == "-")
    return numbers


@releases("eff5112a")
def test_a_regrade_keeps_the_points_the_marks_and_the_history():
    history, sheets = lines("grades/grades.jsonl"), snapshot(Path("marks"))
    Path("grades/summary.csv").unlink()
    run(f"{GRADE} --lab 24 --force")
    assert {one: result(*one) for one in POINTS} == {one: (points, "") for one, points in POINTS.items()}
    assert marks() == MARKS
    assert lines("grades/grades.jsonl")[: len(history)] == history
    assert snapshot(Path("marks")) == sheets


@releases("eff5112a")
def test_a_mark_that_is_entered_in_a_released_sheet_counts():
    sheet = Path("marks/25-oral/Ann.csv")
    sheet.write_bytes(sheet.read_bytes().replace(b"Bob Example,,5,", b"Bob Example,4,5,Good."))
    run(QUICK)
    assert marks() == MARKS | {("bob", "25-oral"): ("4.0", "Good.")}


@releases("eff5112a")
@pytest.mark.parametrize("lab", ["24", "25"])
def test_students_on_released_sheets_get_no_second_sheet(lab):
    before = {name: data for name, data in snapshot(Path("marks")).items() if name.endswith(".csv")}
    run(f"marks grades --lab {lab} --markers Ann Ben --roster roster.csv")
    assert {name: data for name, data in snapshot(Path("marks")).items() if name.endswith(".csv")} == before


@releases("eff5112a")
def test_feedback_has_the_marks_and_the_code_of_every_module():
    run("feedback grades --lab 24")
    (page,) = (path.read_text(encoding="utf-8") for path in Path("grades", "feedback").glob("ada*.html"))
    assert "Clear, but says little about liveness." in page
    assert "The messages between replicas." in page  # the docstring of messages.py
    assert "A primary-backup store with a pipelined log." in page  # the docstring of server.py


@releases("eff5112a")
@needs_sandbox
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


@releases("cc777ccb")
def test_a_regrade_reads_old_and_corrected_marks_from_the_markers_folders():
    history = lines("grades/grades.jsonl")
    sheet = ADAS_MARKER / "24-design-श क षक.csv"
    sheet.write_bytes(sheet.read_bytes().replace(b",17.5,", b",19,"))
    Path("grades/summary.csv").unlink()

    run(f"{GRADE} --student ada")

    assert mark_of("ada", "24-design") == ("19.0", "स्पष्ट है।")
    assert mark_of("ada", "24-oral") == ("4.0", "Second attempt.")
    assert mark_of("bob", "24-design") == ("", "")
    assert mark_of("bob", "24-oral") == ("EX", "Ill.")
    assert lines("grades/grades.jsonl")[: len(history)] == history


@releases("cc777ccb")
def test_grades_and_marks_export_the_same_values(capsys):
    run("export nbgrader grades --to nbgrader.csv")

    assert "bob is excused" in capsys.readouterr().out
    for released, current in zip(rows("exports/nbgrader.csv"), rows("nbgrader.csv"), strict=True):
        assert released.items() <= current.items()


@releases("cc777ccb")
def test_the_same_roster_keeps_every_folder_and_sheet_without_a_warning(capsys):
    before = mark_sheets()

    run(WRITE_SHEETS)

    assert mark_sheets() == before
    assert set(Path("marks").iterdir()) == {ADAS_MARKER, BOBS_MARKER}
    output = capsys.readouterr().out.splitlines()
    assert [line for line in output if line.startswith("!")] == []


@releases("cc777ccb")
def test_a_markers_next_student_goes_into_the_released_folder():
    (BOBS_MARKER / "24-design-Zoë.csv").unlink()  # this sheet is still blank
    roster = Path("roster.csv")
    roster.write_text(roster.read_text(encoding="utf-8").replace("Zoë", "शिक्षक"), encoding="utf-8")
    before = mark_sheets()

    run(WRITE_SHEETS)

    assert set(Path("marks").iterdir()) == {ADAS_MARKER, BOBS_MARKER}
    assert before.items() < mark_sheets().items()
    page = (ADAS_MARKER / "index.html").read_text(encoding="utf-8")
    assert "Ada Example" in page
    assert "Bob Example" in page


@releases("cc777ccb")
def test_a_marker_gets_both_attempts_of_her_own_student_only():
    shutil.rmtree(ADAS_MARKER / "oral")

    run(WRITE_SHEETS)

    copies = snapshot(ADAS_MARKER / "oral")
    index = copies.pop("index.html").decode()
    assert copies.keys() == {
        "student/ada.html",
        "student/ada.attempt-2.html",
        "examiner/ada.html",
        "examiner/ada.attempt-2.html",
    }
    for name, page in copies.items():
        assert name in index
        assert page == (ORAL_SHEETS / name).read_bytes()


@releases("cc777ccb")
@needs_sandbox
def test_a_second_attempt_protects_the_first_sheets(capsys):
    before = oral_files()

    run(f"{ORAL} --force")

    assert "there is a later attempt" in capsys.readouterr().out
    assert oral_files() == before


@releases("cc777ccb")
@needs_sandbox
def test_a_third_attempt_avoids_the_lines_of_both_released_attempts():
    before = oral_files()

    run(f"{ORAL} --attempt 3")

    third = changed_lines("attempt-3/ada.json")
    assert third
    assert third.isdisjoint(changed_lines("ada.json"))
    assert third.isdisjoint(changed_lines("attempt-2/ada.json"))
    assert before.items() < oral_files().items()
    assert (ADAS_MARKER / "oral" / "examiner" / "ada.attempt-3.html").is_file()
