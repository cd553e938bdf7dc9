"""An export respects manually entered grades and comments, and never releases a stale grade."""

import json
import shutil
from pathlib import Path

import pytest

from tests.grading.lms.export_runs import export
from tests.grading.lms.late_class import ADA, BEN, LATE, MOODLE, graded, grades
from tests.testkit.instructor import SOLVED, instructor, lines, write_files, write_zip  # noqa: F401

pytestmark = pytest.mark.slow

CANVAS = b"""Student,ID,SIS User ID,SIS Login ID,Section,Lab 90 (77)
    Points Possible,,,,,6.00
"Okafor, Ada",48001,S1,aokafor,A,
"Berg, Ben",48002,S2,bberg,A,
"""


@pytest.fixture
def from_moodle(instructor):
    Path("times.csv").write_bytes(MOODLE)
    names = (f"{name}_assignsubmission_file/lab.ipynb" for name in ("Ada Okafor_15", "Ben Berg_16"))
    graded(instructor, LATE, *names, options=("--times", "times.csv"))
    return instructor


def entered(grade):
    """Return the gradebook with this grade for Ada."""
    return CANVAS.replace(b"aokafor,A,", b"aokafor,A," + grade)


@pytest.mark.parametrize("old", ["5.125", "0", "complete"])
def test_a_different_canvas_grade_is_replaced_only_on_request(from_moodle, old):
    printed, rows = export(from_moodle, "canvas", entered(old.encode()), status=1)
    assert grades(rows) == ["", "6"]
    assert f"Okafor, Ada, lab 90: the gradebook has {old}, and the grader gives 4.8" in printed
    printed, rows = export(from_moodle, "canvas", entered(old.encode()), "--replace")
    assert grades(rows) == ["4.8", "6"]
    assert [line for line in printed.splitlines() if "existing" in line] == [
        f"Changed the existing grade of Okafor, Ada, lab 90: {old} -> 4.8"
    ]


def test_an_equal_canvas_grade_is_not_repeated(from_moodle):
    printed, rows = export(from_moodle, "canvas", entered(b"4.80"))
    assert (grades(rows), "Okafor" in printed) == (["", "6"], False)


def test_moodles_comments_stay_and_its_grades_are_replaced_only_on_request(from_moodle):
    printed, rows = export(from_moodle, "moodle", MOODLE, status=1)
    assert (rows[1][2], "the gradebook has 1, and the grader gives 4.8" in printed) == ("1.00", True)
    printed, rows = export(from_moodle, "moodle", MOODLE, "--replace")
    assert [(row[2], row[-1]) for row in rows[1:]] == [
        ("4.80", "Please see me about 1.7."),
        ("6.00", "- good start; -1 for style"),
    ]
    assert "Changed the existing grade of Ada Okafor, lab 90: 1 -> 4.8" in printed
    assert "Not added: 2 days late: -1.2" in printed
    assert "Ben" not in printed


@pytest.mark.parametrize("files", [(ADA, f"{BEN}.pdf"), (ADA,)], ids=["a PDF", "no submission"])
@pytest.mark.parametrize(
    ("entry", "grade"),
    [
        ("points = 4", "4"),
        ("points = 0", "0"),
        ('questions = { "90.1" = { points = 2.5 } }', "2.5"),
        ('comment = "See me."', ""),
    ],
)
def test_points_given_by_hand_are_exported_without_a_notebook(instructor, files, entry, grade):
    graded(instructor, f'[labs.90.adjustments]\n"Ben Berg" = {{ {entry} }}', *files)
    printed, rows = export(instructor, "canvas", CANVAS)
    assert grades(rows) == ["6", grade]
    assert ("left unchanged: Berg, Ben" in printed) == (not grade)


@pytest.mark.parametrize(("name", "said"), [("S1", "graded under another name"), ("Cem", "0 rows")])
def test_an_adjustment_that_cannot_be_placed_fails_the_export(instructor, name, said):
    graded(instructor, f"[labs.90.adjustments]\n{name} = {{ points = 1 }}", ADA)
    printed, rows = export(instructor, "canvas", CANVAS, status=1)
    assert (grades(rows), said in printed) == (["6", ""], True)
    assert name in instructor.run("export", "nbgrader", "grades", "--to", "out.csv", status=1)


def test_a_name_matches_a_row_only_without_conflicting_evidence(instructor):
    graded(instructor, "", "Ada Okafor.ipynb", "Okafor Ada.ipynb", "Berg Ben.ipynb")
    roster = CANVAS.replace(b'"Berg, Ben"', b"Ben Berg").replace(b'"Okafor, Ada"', b"Ada Okafor")
    printed, rows = export(instructor, "canvas", roster, status=1)
    assert grades(rows) == ["6", "6"]
    assert "Not exported: Okafor Ada/90_tiny" in printed
    assert "Check that Berg Ben/90_tiny is Ben Berg" in printed


def test_a_namesake_with_another_id_does_not_take_the_row(instructor):
    graded(instructor, "", ADA.replace("48001", "48777"))
    printed, rows = export(instructor, "canvas", CANVAS, status=1)
    assert (grades(rows), "has another Canvas ID (48001)" in printed) == (["", ""], True)


def test_canvas_split_names_and_test_student(instructor):
    graded(instructor, "", ADA, "studenttest_48099_9002_lab.ipynb")
    printed, rows = export(instructor, "canvas", CANVAS + b'"Student, Test",48099,,x9,A,\n')
    assert (grades(rows), "Test Student" in printed) == (["6", ""], True)
    split = b"LastName,FirstName,ID,SIS User ID,SIS Login ID,Section,Lab 90 (77)\n Points Possible,,,,,,6\n"
    assert export(instructor, "canvas", split + b"Okafor,Ada,48001,S1,aokafor,A,")[1] == [
        ["LastName", "FirstName", "ID", "SIS User ID", "SIS Login ID", "Section", "Lab 90 (77)"],
        ["    Points Possible", "", "", "", "", "", "6"],
        ["Okafor", "Ada", "48001", "S1", "aokafor", "A", "6"],
    ]


@pytest.mark.parametrize("change", ["scale", "limits", "secret", "checks"])
def test_a_stale_record_from_a_partial_run_is_not_exported(instructor, change):
    graded(instructor, "", ADA, f"{BEN}.ipynb")
    hidden = instructor.lab.own / "hidden.py"
    files = {
        "scale": {"course.toml": "[labs.90]\nscale = 0.5"},
        "limits": {"course.toml": "[limits]\ncheck_s = 50"},
        "secret": {"course.toml": '[grading]\nsecret = "key"', "key": "hush"},
        "checks": {hidden: hidden.read_text() + "\n# corrected\n"},
    }
    write_files(".", files[change])
    instructor.grade("--student", "48001")
    printed, _ = export(instructor, "canvas", CANVAS, status=2)
    assert ("bergben_48002" in printed, "okaforada" in printed) == (True, False)
    assert "1 graded, 1 unchanged" in instructor.grade()
    printed, rows = export(instructor, "canvas", CANVAS)
    assert (grades(rows), "flag" in printed) == (["6", "6"], False)


def test_grades_from_different_budgets_are_reported(instructor):
    graded(instructor, "", ADA, f"{BEN}.ipynb")
    instructor.grade("--student", "48001", "--budget", "small")
    assert "hidden for bergben_48002 and small for okaforada_48001" in export(instructor, "canvas", CANVAS)[0]


def test_a_copy_of_the_class_folder_does_not_depend_on_the_original(instructor, monkeypatch):
    instructor.submit("ada")
    instructor.grade()
    copy = shutil.copytree(".", Path("../copy").resolve())
    instructor.submit("ada", **SOLVED)
    monkeypatch.chdir(copy)
    assert "1 unchanged" in instructor.grade()
    instructor.run("export", "nbgrader", "grades", "--to", "out.csv")
    assert lines("out.csv")[1].strip().endswith(",0.0,6.0")


def test_a_change_in_any_folder_that_was_graded_is_noticed(instructor):
    instructor.submit("ada")
    instructor.grade()
    instructor.submit("ben", folder="appeal")
    instructor.grade(folder="appeal")
    instructor.submit("ada", **SOLVED)
    assert "ada/90_tiny is new or has changed" in instructor.run("feedback", "grades", status=2)


def test_records_without_digests_export_unless_their_scales_differ(instructor):
    graded(instructor, "", ADA, f"{BEN}.ipynb")
    newer = ("scale", "settings_digest", "policy_flags", "code")
    records = [json.loads(line) for line in lines("grades/grades.jsonl")]
    records = [{key: one[key] for key in one if key not in newer} | {"inputs": "old"} for one in records]
    store = "".join(json.dumps(one) + "\n" for one in records)
    write_files("grades", {"grades.jsonl": store, "grades.json": json.dumps(records)})
    Path("grades/.last_run_details.json").unlink()
    assert grades(export(instructor, "canvas", CANVAS)[1]) == ["6", "6"]
    write_files("grades", {"grades.json": json.dumps([records[0] | {"max_score": 3}, records[1]])})
    assert "out of 3 for bergben_48002" in export(instructor, "canvas", CANVAS, status=2)[0]
    write_files(".", {"course.toml": "[labs.90]\nscale = 0.5"})
    instructor.grade("--student", "48001")
    assert (
        "bergben_48002/90_tiny was graded with another scale"
        in export(instructor, "canvas", CANVAS, status=2)[0]
    )


def test_a_tidy_class_has_no_flags_or_warnings(instructor):
    settings = LATE + '[labs.90.adjustments]\n"48002" = { points = -1 }'
    printed = graded(instructor, settings, ADA, f"{BEN}.ipynb")
    assert ("0 flagged" in printed, "Warning" in printed, "!" in printed) == (True, False, False)
    printed, rows = export(instructor, "canvas", CANVAS)
    assert printed.splitlines() == ["Lab 90 is in the column 'Lab 90 (77)'.", "Wrote out.csv"]
    assert grades(rows) == ["6", "5"]


def test_an_export_in_another_format_keeps_the_earlier_one(instructor):
    graded(instructor, "", ADA)
    export(instructor, "canvas", CANVAS)
    earlier = Path("out.csv").read_bytes()
    instructor.run("export", "nbgrader", "grades", "--to", "out.csv")
    assert Path("out.old-1.csv").read_bytes() == earlier
