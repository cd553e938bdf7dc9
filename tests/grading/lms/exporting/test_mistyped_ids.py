"""A mistyped ID in a file name does not give the grade to another student."""

import pytest

from tests.grading.lms.export_runs import export
from tests.grading.lms.late_class import graded, grades
from tests.testkit.instructor import SOLVED, instructor, write_files, write_zip  # noqa: F401
from tests.testkit.tiny import ADD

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


@pytest.mark.parametrize("downloads", [["Ada Ben"], ["Ada", "Ben"], ["Ben", "Ada"]])
def test_two_students_who_typed_one_id_keep_their_own_work(instructor, downloads):
    write_files(".", {"course.toml": ""})
    uploads = {
        "Ada": ("Ada Okafor_7002.ipynb", instructor.notebook(ex1=ADD)),
        "Ben": ("Ben Berg_7002.ipynb", instructor.notebook(**SOLVED)),
    }
    for names in downloads * 2:  # collecting again changes nothing
        download = write_zip("d.zip", dict(uploads[name] for name in names.split()))
        instructor.run("collect", download, "--lab", "90", "--pattern", "{name}_{id}.ipynb")
    instructor.grade()
    _, rows = export(instructor, "canvas", GRADEBOOK)
    assert grades(rows) == ["3", "6"]
