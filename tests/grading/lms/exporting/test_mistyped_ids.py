"""A mistyped ID in a file name does not give the grade to another student."""

from __future__ import annotations

import pytest

from tests.grading.lms.export_runs import export
from tests.grading.lms.late_class import graded, grades
from tests.testkit.instructor import instructor  # noqa: F401

GRADEBOOK = b"""\
Student,ID,SIS User ID,Lab 90 (77)
Points Possible,,,6
"Okafor, Ada",48001,7001,
"Berg, Ben",48002,7002,
"""


@pytest.mark.parametrize(
    ("name", "pattern", "expected"),
    [
        ("Ada Okafor_7002", "{name}_{id}.ipynb", ["6", ""]),
        ("Benny Berg_7002", "{name}_{id}.ipynb", ["", "6"]),
        ("lab_7002", "lab_{id}.ipynb", ["", "6"]),
    ],
)
def test_an_id_does_not_outweigh_another_students_name(instructor, name, pattern, expected):
    graded(instructor, "", f"{name}.ipynb", options=("--pattern", pattern))
    _, rows = export(instructor, "canvas", GRADEBOOK)
    assert grades(rows) == expected
