"""The markers' folders and second oral attempts of release cc777ccb work with the current grader.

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
from tests.testkit.instructor import lines
from tests.testkit.released_cc777ccb import class_folder, student_folder
from tests.testkit.updates import snapshot

pytestmark = pytest.mark.slow
needs_sandbox = pytest.mark.skipif(bool(sandbox.lacking()), reason=f"no sandbox: {sandbox.lacking()}")

GRADE = "grade submitted --out grades --budget small --host local --student ada"
MARKS = "marks grades --lab 24 --marker-column Marker --roster roster.csv"
ORAL = "oral grades --lab 24 --student ada --roster roster.csv"
ORAL_SHEETS = Path("grades/oral/24")
ADAS_MARKER = Path("marks/lab24-श क षक")
"""The roster calls this marker शिक्षक. The release replaced the combining marks with spaces."""
BOBS_MARKER = Path("marks/lab24-Zoë")


@pytest.fixture(autouse=True)
def in_class_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(class_folder(tmp_path / "class"))


def run(command):
    assert main(shlex.split(command)) == 0, command


def rows(path):
    return list(csv.DictReader(lines(path)))


def summary_of(student):
    (row,) = (row for row in rows("grades/summary.csv") if row["student_id"] == student)
    return row


def mark_of(student, item):
    row = summary_of(student)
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


def test_a_hand_in_file_earns_the_same_points(tmp_path):
    for name in ("submitted", "grades", "marks"):
        shutil.rmtree(name)
    (hand_in,) = student_folder("ada", tmp_path / "ada").glob("labs/*/lab24-hand-in.zip")
    Path("downloads").mkdir()
    shutil.copy(hand_in, "downloads/ada.zip")

    run("collect downloads --lab 24 --times times_24.csv --roster roster.csv")
    run(GRADE)

    assert summary_of("ada")["score"] == "100.0"
    assert summary_of("ada")["flags"] == ""


def test_a_regrade_reads_old_and_corrected_marks_from_the_markers_folders():
    history = lines("grades/grades.jsonl")
    sheet = ADAS_MARKER / "24-design-श क षक.csv"
    sheet.write_bytes(sheet.read_bytes().replace(b",17.5,", b",19,"))
    Path("grades/summary.csv").unlink()

    run(GRADE)

    assert mark_of("ada", "24-design") == ("19.0", "स्पष्ट है।")
    assert mark_of("ada", "24-oral") == ("4.0", "Second attempt.")
    assert mark_of("bob", "24-design") == ("", "")
    assert mark_of("bob", "24-oral") == ("EX", "Ill.")
    assert lines("grades/grades.jsonl")[: len(history)] == history


def test_grades_and_marks_export_the_same_values(capsys):
    run("export nbgrader grades --to nbgrader.csv")

    assert "bob is excused" in capsys.readouterr().out
    for released, current in zip(rows("exports/nbgrader.csv"), rows("nbgrader.csv"), strict=True):
        assert released.items() <= current.items()


def test_the_same_roster_keeps_every_folder_and_sheet_without_a_warning(capsys):
    before = mark_sheets()

    run(MARKS)

    assert mark_sheets() == before
    assert set(Path("marks").iterdir()) == {ADAS_MARKER, BOBS_MARKER}
    output = capsys.readouterr().out.splitlines()
    assert [line for line in output if line.startswith("!")] == []


def test_a_markers_next_student_goes_into_the_released_folder():
    (BOBS_MARKER / "24-design-Zoë.csv").unlink()  # this sheet is still blank
    roster = Path("roster.csv")
    roster.write_text(roster.read_text(encoding="utf-8").replace("Zoë", "शिक्षक"), encoding="utf-8")
    before = mark_sheets()

    run(MARKS)

    assert set(Path("marks").iterdir()) == {ADAS_MARKER, BOBS_MARKER}
    assert before.items() < mark_sheets().items()
    page = (ADAS_MARKER / "index.html").read_text(encoding="utf-8")
    assert "Ada Example" in page
    assert "Bob Example" in page


def test_a_marker_gets_both_attempts_of_her_own_student_only():
    shutil.rmtree(ADAS_MARKER / "oral")

    run(MARKS)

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


@needs_sandbox
def test_a_second_attempt_protects_the_first_sheets(capsys):
    before = oral_files()

    run(f"{ORAL} --force")

    assert "there is a later attempt" in capsys.readouterr().out
    assert oral_files() == before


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
