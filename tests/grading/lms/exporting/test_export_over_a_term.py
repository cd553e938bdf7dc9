"""Grades stay right, or a message names the student, as labs are added and the settings change."""

import csv
import html
import json
import shutil
from pathlib import Path

import pytest

from grading.authoring.build import build
from grading.content.course import open_lab
from tests.grading.lms.export_runs import export
from tests.grading.lms.late_class import ADA, BEN, LATE, MOODLE, graded, grades
from tests.testkit.instructor import SOLVED, instructor, lines, write_files, write_zip  # noqa: F401

pytestmark = pytest.mark.slow

CANVAS = b"""Student,ID,SIS User ID,SIS Login ID,Section,Lab 90 (77),Lab 91 (78)
    Points Possible,,,,,6.00,6.00
"Okafor, Ada",48001,S1,aokafor,A,,
"Berg, Ben",48002,S2,bberg,A,,
"""
SLIP_DAYS = LATE.replace("[late]", "[late]\nslip_days = 3") + "[labs.91]\ndue = 2027-02-08\n"


@pytest.fixture
def two_labs(instructor):
    """The test course, with a copy of its lab as lab 91."""
    root = instructor.lab.lab.root
    for path in sorted(root.glob("**/labs/90_tiny/*.py")):
        write_files(path.parent.with_name("91_tiny"), {path.name: path.read_text().replace("90", "91")})
    build(open_lab("91", root))
    return instructor


def submit_second_lab(instructor, name=ADA, time=""):
    (text,) = open_lab("91", instructor.lab.lab.root).notebooks().values()
    notebook = json.loads(text)
    for cell in notebook["cells"]:
        if answer := SOLVED.get(cell["id"].replace("-91-", "")):
            cell["source"] = answer.replace("90", "91")
    instructor.run("collect", write_zip("d.zip", {name: json.dumps(notebook)}), "--lab", "91", *times(time))


def times(time):
    write_files(".", {"times.csv": f'Student,ID,Submitted\n"Okafor, Ada",48001,{time}\n'})
    return ("--times", "times.csv") if time else ()


def late(name):
    return name.replace("_48", "_LATE_48")


def test_slip_days_carry_over_and_an_extension_gives_them_back(two_labs):
    graded(two_labs, SLIP_DAYS, late(ADA), options=times("2027-02-03 12:00"))
    submit_second_lab(two_labs, late(ADA), "2027-02-11 12:00")
    assert "0 flagged" in two_labs.grade("--lab", "91")
    assert export(two_labs, "canvas", CANVAS)[1][2][-2:] == ["6", "4.8"]
    write_files(".", {"course.toml": SLIP_DAYS + '[labs.90.extensions]\n"48001" = 2027-02-02'})
    assert "91_tiny: 5.4 of 6 (3 days late, 2 slip days used: -0.6)" in two_labs.grade("--lab", "90")
    assert export(two_labs, "canvas", CANVAS)[1][2][-2:] == ["6", "5.4"]


@pytest.mark.parametrize(
    ("settings", "submitted", "grade"),
    [
        (SLIP_DAYS, "2027-02-11", ""),  # 5.4 with the extension, and 4.8 without it
        (SLIP_DAYS, "2027-02-09", "6"),  # the last slip day is enough
        (SLIP_DAYS + "max_slip_days = 0", "2027-02-11", "4.2"),
        (LATE + "[labs.91]\ndue = 2027-02-08", "2027-02-11", "4.2"),
        (SLIP_DAYS.replace("02-08", "01-28"), "2027-02-01", "5.4"),  # lab 91 is due first
    ],
    ids=["lacks slip days", "has enough", "may use none", "no slip days", "earlier lab"],
)
def test_an_extension_that_matches_no_submission_holds_back_the_penalties_that_it_can_change(
    two_labs, settings, submitted, grade
):
    settings += '\n[labs.90.extensions]\n"S1" = 2027-02-02'
    graded(two_labs, settings, late(ADA), options=times("2027-02-03 12:00"))
    submit_second_lab(two_labs, late(ADA), f"{submitted} 12:00")
    two_labs.grade()
    printed, rows = export(two_labs, "canvas", CANVAS, "--lab", "91", status=0 if grade else 1)
    assert grades(rows) == [grade, ""]
    assert ("'S1' in [labs.90.extensions] was not applied" in printed) == (not grade)


@pytest.mark.parametrize(("name", "grade"), [("S1", ""), ("Ada Okafur", ""), ("48001", "5.4"), ("S2", "")])
def test_adjusting_the_lab_of_a_missed_extension_settles_no_later_lab(two_labs, name, grade):
    entries = f'[labs.90.extensions]\n"{name}" = 2027-02-02\n[labs.90.adjustments]\n48001 = {{ points = -1 }}'
    graded(two_labs, SLIP_DAYS + entries, late(ADA), options=times("2027-02-03 12:00"))
    submit_second_lab(two_labs, late(ADA), "2027-02-11 12:00")
    two_labs.grade()
    assert grades(export(two_labs, "canvas", CANVAS, "--lab", "90")[1]) == ["5", ""]
    rows = export(two_labs, "canvas", CANVAS, "--lab", "91", status=0 if grade else 1)[1]
    assert grades(rows) == [grade, ""]


def test_slip_days_are_flagged_if_the_lateness_of_an_earlier_lab_is_unknown(two_labs):
    graded(two_labs, SLIP_DAYS, late(ADA))
    submit_second_lab(two_labs, late(ADA), "2027-02-11 12:00")
    assert "slip days that lab 90 used are unknown" in two_labs.grade("--lab", "91")
    printed, rows = export(two_labs, "canvas", CANVAS, "--lab", "91", status=1)
    assert (grades(rows), "a guess: the slip days that lab 90 used" in printed) == (["", ""], True)


def test_a_limit_on_slip_days_without_any_slip_days_gives_a_warning(instructor):
    assert "[late] has no slip_days" in graded(instructor, LATE + "max_slip_days = 2", ADA)


@pytest.mark.parametrize("options", [(), ("--lab", "91")], ids=["all labs", "one lab"])
def test_points_for_a_lab_that_a_student_skipped_reach_every_output(two_labs, options):
    graded(
        two_labs, '[labs.91.adjustments]\n"48002" = { points = 4, comment = "Oral exam." }', f"{BEN}.ipynb"
    )
    submit_second_lab(two_labs)
    assert "bergben_48002/91_tiny: 4 of 6" in two_labs.grade(*options)
    assert grades(export(two_labs, "canvas", CANVAS, "--lab", "91")[1]) == ["6", "4"]
    two_labs.run("export", "nbgrader", "grades", "--to", "nbgrader.csv")
    for table in ("grades/grades.csv", "grades/summary.csv", "nbgrader.csv"):
        rows = {(row["student_id"], row["assignment"]): row["score"] for row in csv.DictReader(lines(table))}
        assert rows["bergben_48002", "91_tiny"] == "4.0"
    two_labs.run("feedback", "grades", "--lab", "91", "--roster", "roster.csv")
    page = Path("grades/feedback/bergben_48002.html").read_text(encoding="utf-8")
    assert ("Oral exam." in page, "Berg, Ben" in page) == (True, True)
    submit_second_lab(two_labs, f"{BEN}.ipynb")
    assert "is new or has changed" in export(two_labs, "canvas", CANVAS, status=2)[0]
    assert "the checks gave 0 when points were given by hand" in two_labs.grade(*options)


def test_points_for_an_unknown_student_are_explained_and_checked(instructor):
    printed = graded(instructor, '[labs.90.adjustments]\n"Ben Berg" = { points = 40 }', ADA)
    assert "only export canvas and export moodle can apply it" in printed
    printed, rows = export(instructor, "canvas", CANVAS)
    assert (rows[3][-1], "above the maximum of 6" in printed) == ("40", True)


def test_points_given_by_hand_are_flagged_after_a_change_of_scale(instructor):
    entry = '[labs.90.adjustments]\n"48002" = { points = 5 }'
    graded(instructor, entry, ADA, f"{BEN}.pdf")
    write_files(".", {"course.toml": "[labs.90]\nscale = 10\n" + entry})
    assert "the lab had 6 points when points were given by hand, and now has 60" in instructor.grade()


def test_a_missing_submission_follows_a_change_of_scale(two_labs):
    graded(two_labs, "", f"{BEN}.ipynb")
    submit_second_lab(two_labs)
    two_labs.grade("--lab", "91")
    write_files(".", {"course.toml": "[labs.91]\nscale = 0.5"})
    assert "another scale" not in two_labs.grade()
    assert grades(export(two_labs, "canvas", CANVAS)[1]) == ["6", ""]


def test_stale_grades_are_noticed_after_the_class_folder_has_moved(instructor, monkeypatch):
    graded(instructor, "", ADA)
    monkeypatch.chdir(shutil.copytree(".", Path("../moved").resolve()))
    assert export(instructor, "canvas", CANVAS)[1][2][-1] == "6"
    write_files(".", {"course.toml": LATE})
    assert "course.toml has changed" in export(instructor, "canvas", CANVAS, status=2)[0]
    write_files(".", {"course.toml": ""})
    instructor.submit("okaforada_48001")
    assert "is new or has changed" in export(instructor, "canvas", CANVAS, status=2)[0]


@pytest.mark.parametrize("comment", ["Use >= here, not <=.", "=1+1", "-1 for style; +2 for <b>tests</b>"])
def test_a_comment_reaches_moodle_unchanged_and_not_as_a_formula(instructor, comment):
    settings = f'[labs.90.adjustments]\n"Ada Okafor" = {{ comment = "{comment}" }}'
    graded(instructor, settings, "Ada Okafor_15_assignsubmission_file/lab.ipynb")
    cell = export(instructor, "moodle", MOODLE.replace(b"Please see me about 1.7.", b""), "--replace")[1][1][
        -1
    ]
    assert (html.unescape(cell), "<" in cell) == (comment, False)
    assert not any(part.strip().startswith(tuple("=+-@")) for part in cell.split(";"))
    assert "Not added" not in export(instructor, "moodle", Path("out.csv").read_bytes())[0]


def test_feedback_omits_attribution_warnings(instructor):
    instructor.submit("ada", "yesterday", **SOLVED)
    write_files("submitted/ada", {".90_tiny.json": '{"notes": "it may be from the same person as Ben Berg"}'})
    assert "Ben Berg" in instructor.grade()
    instructor.run("feedback", "grades")
    page = Path("grades/feedback/ada.html").read_text(encoding="utf-8")
    assert ("Ben Berg" in page, "is not a time" in page) == (False, True)


def test_the_maximum_is_found_after_the_gradebooks_columns_were_reordered(instructor):
    graded(instructor, "", ADA)
    roster = b'ID,Student,SIS User ID,Lab 90 (77)\n,  Points Possible,,12\n48001,"Okafor, Ada",S1,\n'
    assert export(instructor, "canvas", roster)[1][2:] == [["Okafor, Ada", "48001", "S1", "12"]]
