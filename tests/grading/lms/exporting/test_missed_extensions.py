"""A late penalty is not exported if the student's extension may have been missed."""

from pathlib import Path

import pytest

from tests.grading.lms.export_runs import export
from tests.grading.lms.late_class import LATE, grades
from tests.testkit.instructor import SOLVED, instructor, write_files  # noqa: F401

GRADEBOOK = b"""\
Student,ID,SIS User ID,SIS Login ID,Lab 90 (77)
Points Possible,,,,6
"Okafor, Ada",48001,7001,ajo42@example.edu,
"Berg, Ben",48002,7002,bb7@example.edu,
"""


@pytest.mark.parametrize(
    ("extension", "grade"),
    [
        ('"ajo42@example.edu" = 2027-02-09', ""),  # only the gradebook has this address
        ('"7001" = 2027-02-09', ""),
        ('"Ada Okafur" = 2027-02-09', ""),
        ('"Ada Okafor" = 2026-02-09', ""),
        ('"Ada Okafor" = 2027-02-09', "6"),
        ('"bb7@example.edu" = 2027-02-09', ""),  # nothing that was collected shows that this is not Ada
        ('"bb7@example.edu" = 2027-02-01', "3.6"),  # it could not change the penalty
        ('"Ada Okafor" = 2027-01-30', "3.6"),  # the class's due date has since been moved
        ('"7001" = 2027-02-09\n[labs.90.adjustments]\n"Ada Okafor" = { points = 0 }', "3.6"),
    ],
)
def test_a_penalty_is_left_out_only_if_an_extension_may_be_missed(instructor, extension, grade):
    write_files(".", {"course.toml": f"{LATE}[labs.90.extensions]\n{extension}"})
    instructor.submit("Ada Okafor", "2027-02-05 12:00", **SOLVED)
    instructor.grade()
    printed, rows = export(instructor, "canvas", GRADEBOOK, status=0 if grade else 1)
    assert grades(rows) == [grade, ""]
    assert ("would be a guess" in printed) == (not grade)
    instructor.run("export", "nbgrader", "grades", "--to", "nbgrader.csv", status=0 if grade else 1)
    instructor.run("feedback", "grades")
    assert ("total is provisional" in Path("grades/feedback/Ada Okafor.html").read_text()) == (not grade)
