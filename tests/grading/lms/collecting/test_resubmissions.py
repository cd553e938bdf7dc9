"""Collecting more than once: no grade is lost, goes to another student, or comes from an outdated file."""

import shutil
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.content.course import open_lab
from tests.grading.lms.collect_runs import SETTINGS, graded
from tests.grading.lms.export_runs import CANVAS, export, saved
from tests.testkit.grader_steps import find_submissions
from tests.testkit.instructor import SOLVED, instructor, write_files, write_zip  # noqa: F401
from tests.testkit.tiny import ADD

pytestmark = pytest.mark.slow


def collect(instructor, files, *options, status=0):
    texts = {name: instructor.notebook(**answers) for name, answers in files.items()}
    return instructor.run("collect", write_zip("d.zip", texts), *options, status=status)


def test_namesakes_in_separate_downloads_keep_separate_grades(instructor):
    first = {"Wei Zhang_1_assignsubmission_file/a.ipynb": SOLVED}
    second = {"Wei Zhang_2_assignsubmission_file/a.ipynb": {"ex1": ADD}}
    for files in (first, second, first | second):
        assert "0 replaced" in collect(instructor, files)
    assert graded(instructor) == {"Wei Zhang": 6, "Wei Zhang_2": 3}


def test_an_older_canvas_upload_does_not_replace_a_newer_one(instructor):
    collect(instructor, {"bo_12_902_a.ipynb": SOLVED})
    assert "already has a later submission" in collect(instructor, {"bo_12_901_a.ipynb": {"ex1": ADD}})
    assert graded(instructor) == {"bo_12": 6}


def test_each_download_in_one_command_is_a_separate_submission(instructor):
    write_files(".", {"course.toml": SETTINGS})
    write_zip("1.zip", {"bo_12_901_a.ipynb": instructor.notebook(ex1=ADD)})
    write_zip("2.zip", {"bo_LATE_12_902_a.ipynb": instructor.notebook(**SOLVED)})
    assert "Replaced the submissions of: bo_12" in instructor.run("collect", "1.zip", "2.zip")
    assert graded(instructor) == {"bo_12": 6}
    assert "marked it late" in instructor.table()["bo_12"]["flags"]


def test_the_right_file_after_an_appeal_keeps_the_time_and_the_canvas_id(instructor):
    write_files(
        ".", {"course.toml": SETTINGS, "times.csv": "ID,Time\n11,2027-02-02 08:00\n77,2027-02-02 08:00"}
    )
    original = ({"mullerzoe_LATE_11_901_a.ipynb": {}}, "--times", "times.csv")
    assert "times that match no submission: 77" in collect(instructor, *original)
    instructor.grade()
    write_files(".", {"Zoe Muller.ipynb": instructor.notebook(**SOLVED)})
    assert "it may belong to mullerzoe_11" in instructor.run("collect", "Zoe Muller.ipynb")
    instructor.run("collect", "Zoe Muller.ipynb", "--student", "Zoë Müller")
    assert "has changed since it was graded" in export(instructor, "canvas", saved(CANVAS), status=2)[0]
    assert "already has a later submission" in collect(instructor, *original)
    assert graded(instructor) == {"mullerzoe_11": 3}
    assert export(instructor, "canvas", saved(CANVAS))[1][2][-1] == "3"


@pytest.mark.parametrize(
    ("name", "time", "flag"),
    [
        ("bo_LATE_12", "2027-01-25 08:00", "before the due date"),
        ("bo_12", "2027-02-03 08:00", "did not mark"),
    ],
)
def test_a_time_that_contradicts_canvas_is_flagged(instructor, name, time, flag):
    write_files(".", {"course.toml": SETTINGS, "times.csv": f"Student,Time\nBo,{time}"})
    collect(instructor, {f"{name}_901_a.ipynb": SOLVED}, "--times", "times.csv")
    instructor.grade()
    assert flag in instructor.table()["bo_12"]["flags"]


def test_unusual_canvas_names(instructor):
    names = [
        "शर्माराहुल_48213_9034419_a.ipynb",
        "team_2_48215_9034421_a.ipynb",
        "bo_48216_9034422_2027_a.ipynb",
    ]
    assert "team_2_48215_9034421_a.ipynb was not collected" in collect(
        instructor, dict.fromkeys(names, SOLVED)
    )
    assert list(graded(instructor)) == ["bo_48216", "शर्माराहुल_48213"]


def test_an_export_keeps_the_grades_of_excused_and_absent_students(instructor):
    files = {"mullerzoe_11_900_a.ipynb": instructor.notebook(**SOLVED), "leeann_12_901_a.pdf": ""}
    instructor.run("collect", write_zip("d.zip", files))
    instructor.grade("--lab", "90")
    roster = saved(CANVAS).replace(b"A,1.00,,", b"A,1.00,EX,")
    assert export(instructor, "canvas", roster, "--replace")[1][2:] == []
    assert "not a number" in export(instructor, "canvas", roster.replace(b"6.00", b""), status=2)[0]
    assert export(instructor, "canvas", saved(CANVAS).replace(b"6.00", b'"1,200.00"'))[1][2][-1] == "1200"
    assert export(instructor, "canvas", roster.replace(b"Lab 90", b"90. Quiz"))[1][0][-1] == "Lab 90"
    for path in (".", "grades/grades.json"):
        assert "Name a new file" in instructor.run("export", "nbgrader", "grades", "--to", path, status=2)


def test_a_duplicate_student_can_be_removed(instructor):
    for student in ("ada", "ada2"):
        instructor.submit(student, **SOLVED)
    instructor.grade()
    assert "still has a folder" in instructor.grade("--forget", "ada2", status=2)
    shutil.move("submitted/ada2", "aside")
    instructor.grade("--forget", "ada2")
    assert instructor.scores() == {"ada": 6}
    shutil.move("aside", "submitted/ada2")
    assert graded(instructor) == {"ada": 6, "ada2": 6}


def test_a_lost_secret_stops_the_regrade(instructor):
    write_files(".", {"course.toml": '[grading]\nsecret = "key"', "key": "hush"})
    instructor.submit("ada", **SOLVED)
    instructor.grade()
    Path("key").unlink()
    assert "Restore the secret" in instructor.grade(status=2)


def test_a_resubmission_of_one_notebook_keeps_the_other_and_an_earlier_lab_is_refused(tmp_path, capsys):
    lab, target = open_lab("04"), tmp_path / "submitted"
    (first, first_text), (second, second_text) = lab.notebooks().items()

    def run(files):
        return main(["collect", str(write_zip(tmp_path / "d.zip", files)), "--to", str(target)])

    assert run({f"bo_12_901_{first}": first_text, f"bo_12_902_{second}": second_text}) == 0
    for _ in range(2):
        assert run({f"bo_12_903_{second}": second_text + "\n"}) == 0
    assert "0 replaced, 1 unchanged" in capsys.readouterr().out
    (found,) = find_submissions(target, [lab])
    assert [one.path.read_text() for one in found.notebooks] == [first_text, second_text + "\n"]
    assert "taken from the one before" in found.doubt
    earlier = open_lab("01").notebooks()["01_messages_and_failures.ipynb"]
    assert run({f"bo_12_904_{second}": second_text, "al_13_905_a.ipynb": earlier}) == 2
    assert "1 notebook of lab 01, 1 notebook of lab 04" in capsys.readouterr().err
