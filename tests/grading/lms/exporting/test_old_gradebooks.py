"""An export is neither undone by an old download nor skipped by Moodle without a message."""

from pathlib import Path

import pytest

from tests.grading.lms.export_runs import export
from tests.grading.lms.late_class import ADA, BEN, MOODLE, graded
from tests.testkit.instructor import instructor  # noqa: F401

pytestmark = pytest.mark.slow

CANVAS = b"""Student,ID,SIS User ID,SIS Login ID,Section,Lab 90 (77),Resit (78)
    Points Possible,,,,,6.00,6.00
"Okafor, Ada",48001,S1,aokafor,A,,
"Berg, Ben",48002,S2,bberg,A,,
"""
EMPTY_MOODLE = MOODLE.replace(b"1.00,6.00", b",6.00").replace(b"6.00,6.00", b",6.00")
IN_MOODLE = "Ada Okafor_15_assignsubmission_file/lab.ipynb", "Ben Berg_16_assignsubmission_file/lab.ipynb"


def again(instructor, service, *options, status=0):
    command = ["export", service, "grades", "--roster", "roster.csv", "--to", "next.csv", *options]
    return instructor.run(*command, status=status)


@pytest.mark.parametrize(
    ("service", "gradebook", "uploads"),
    [
        ("canvas", CANVAS, (ADA, f"{BEN}.ipynb")),
        ("canvas", CANVAS.replace(b"Lab 90", b"Quiz"), (ADA, f"{BEN}.ipynb")),
        ("moodle", EMPTY_MOODLE, IN_MOODLE),
    ],
    ids=["canvas", "new column", "moodle"],
)
def test_an_old_download_is_refused_unless_the_result_is_identical(instructor, service, gradebook, uploads):
    graded(instructor, "", uploads[0])
    export(instructor, service, gradebook)
    again(instructor, service)
    graded(instructor, "", *uploads)
    for options in ((), ("--replace",)):
        assert "Get a fresh download" in again(instructor, service, *options, status=2)
    assert Path("next.csv").read_bytes() == Path("out.csv").read_bytes()
    assert "Berg" in str(export(instructor, service, gradebook)[1])


def test_an_old_download_serves_for_a_column_that_was_not_exported(instructor):
    graded(instructor, "", ADA)
    export(instructor, "canvas", CANVAS)
    assert "Wrote" in again(instructor, "canvas", "--column", "Resit")


@pytest.mark.parametrize(
    ("points", "changeable", "old", "problem", "new"),
    [
        (1, "Yes", "1.00", "skip 7, because it is above the maximum of 6", "1.00"),
        (0.004, "Yes", "1.00", "", "6.00"),
        (0, "No", "1.00", "skip 6, because it is locked", "1.00"),
        (0, "Nein", "", "skip 6, because it is locked", ""),
        (0, "No", "6.00", "", "6.00"),
    ],
)
def test_a_row_that_moodle_would_skip_is_not_exported(instructor, points, changeable, old, problem, new):
    graded(instructor, f'[labs.90.adjustments]\n"Ada Okafor" = {{ points = {points} }}', IN_MOODLE[0])
    worksheet = MOODLE.replace(b"1.00,6.00,Yes", f"{old},6.00,{changeable}".encode())
    printed, rows = export(instructor, "moodle", worksheet, "--replace", status=1 if problem else 0)
    assert rows[1][2] == new
    if problem:
        assert f"! Not exported: Ada Okafor, lab 90: Moodle would {problem}" in printed
        assert "Changed the existing grade" not in printed
