"""Each check has one column in ``grades.csv``, whichever titles the records were graded with."""

import csv
import json
from pathlib import Path

import pytest

from grading.classroom.check_columns import CheckColumns
from tests.testkit.instructor import LAB, SOLVED, Instructor, lines
from tests.testkit.tiny import copy_course, hand_in

SAME_TITLE = """

@checks("90.2", "double is twice", points=3)
def doubles_again(program):
    pass
"""


def record(*results, assignment=LAB):
    """Return a record with these (name, title) results for exercise 90.2. A name may be None."""
    checks = [{"title": title} | ({"name": name} if name else {}) for name, title in results]
    return {"assignment": assignment, "questions": {"90.2": {"checks": checks}}}


@pytest.fixture
def columns(tmp_path):
    return CheckColumns(copy_course(tmp_path).lab.root)


@pytest.fixture
def instructor(tmp_path, capsys, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Instructor(tmp_path / "course", capsys)


def test_a_partly_regraded_class_has_one_column_with_the_current_title(instructor, tmp_path):
    for student in ("ada", "bob"):
        hand_in(instructor.lab, tmp_path, student, **SOLVED)
    instructor.grade()
    before = instructor.table()
    path = instructor.lab.lab.folder / "checks.py"
    path.write_text(path.read_text().replace("double is twice", "returns 2n"))

    instructor.grade("--student", "bob")

    ada, bob = json.loads(Path("grades/grades.json").read_text())
    assert ada["questions"]["90.2"]["checks"][0]["title"] == "double is twice"
    assert bob["questions"]["90.2"]["checks"][0]["title"] == "returns 2n"
    after = instructor.table()
    assert list(after["ada"]) == [column.replace("double is twice", "returns 2n") for column in before["ada"]]
    assert [float(row["90.2 returns 2n"]) for row in after.values()] == [1, 1]
    for row in csv.DictReader(lines("grades/checks.csv")):
        assert after[row["student_id"]][row["grades_csv_column"]] == row["points"]


def test_checks_with_the_same_title_have_separate_columns(instructor, tmp_path):
    path = instructor.lab.lab.folder / "checks.py"
    path.write_text(path.read_text() + SAME_TITLE)
    hand_in(instructor.lab, tmp_path, "ada", **SOLVED)
    instructor.grade()
    row = instructor.table()["ada"]
    assert {column: float(row[column]) for column in row if "double is twice" in column} == {
        "90.2 double is twice (doubles)": 1,
        "90.2 double is twice (doubles_again)": 3,
    }


def test_a_stored_heading_is_ignored(columns):
    stored = record(("doubles", "the second title"))
    stored["questions"]["90.2"]["checks"][0]["column"] = "90.2 the first title"
    assert columns.headings_of(stored) == ["90.2 double is twice"]


def test_a_removed_check_keeps_one_column_with_its_stored_title(columns):
    assert columns.headings_of(record(("removed", "zero stays zero"))) == ["90.2 zero stays zero"]
    assert columns.headings_of(record(("removed", "reworded"))) == ["90.2 zero stays zero"]


def test_a_removed_check_does_not_take_the_heading_of_a_current_one(columns):
    assert columns.headings_of(record(("removed", "double is twice"))) == ["90.2 double is twice (removed)"]
    assert columns.headings_of(record(("doubles", "double is twice"))) == ["90.2 double is twice"]


def test_results_without_a_name_join_neither_a_current_check_nor_each_other(columns):
    unnamed = record((None, "double is twice"), (None, "double is twice"), (None, "other"))
    expected = ["90.2 double is twice (unnamed)", "90.2 double is twice (unnamed 2)", "90.2 other"]
    assert columns.headings_of(unnamed) == expected
    assert columns.headings_of(unnamed) == expected


def test_a_lab_that_the_course_no_longer_has_keeps_its_stored_titles(columns):
    assert columns.headings_of(record(("doubles", "stored"), assignment="91_removed")) == ["90.2 stored"]
