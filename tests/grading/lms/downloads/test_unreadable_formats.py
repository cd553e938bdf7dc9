"""A submission without a usable notebook gets a flag and feedback that name its files, and say why."""

import html
from pathlib import Path

import pytest

from grading.classroom.reading.notebooks import UNANSWERED
from tests.grading.lms.untidy_class import c, write, zipped  # noqa: F401
from tests.testkit.instructor import LAB, instructor  # noqa: F401

pytestmark = pytest.mark.slow
WHY = "it is not a notebook (.ipynb) or a zip file from hand_in(), and no other format can be graded"
EXPORTS = ["lab.py", "lab.html", "lab.pdf", "lab.txt", "lab.md", "lab.docx", "lab", "<b>lab.PY"]


def reported(c):
    """Grade, and return the only student's flags, after asserting that their feedback shows the first."""
    c.instructor.grade("--lab", "90", status=1)
    (record,) = c.instructor.records().values()
    c.instructor.run("feedback", "grades")
    (page,) = (path.read_text("utf-8") for path in Path().rglob("feedback/*.html"))
    assert record["flags"][0] in html.unescape(page)
    assert "<b>" not in page
    return record["flags"]


@pytest.mark.parametrize("name", EXPORTS)
def test_grade_names_an_export(c, name):
    write({name: "x = 1", "timestamp.txt": "2027-02-01T12:00:00Z", ".DS_Store": ""}, f"submitted/ada/{LAB}")
    assert reported(c) == [f"{name} was not read: {WHY}"]


@pytest.mark.parametrize("name", EXPORTS)
def test_collect_names_an_export(c, name):
    printed = c.collect({f"ada/{name}": "x = 1"}, status=1)
    assert f"ada/{name} was not collected: {WHY}" in printed
    assert reported(c) == [f"{name} was not collected: {WHY}"]


def test_collect_names_an_archive_of_exports(c):
    c.collect({"ada/work.zip": zipped({"lab.py": "x = 1"})}, status=1)
    assert reported(c) == [f"work.zip was not collected: {WHY}"]


def test_an_export_is_named_beside_a_damaged_notebook(c):
    c.collect({"ada/lab.ipynb": "{", "ada/lab.py": "x = 1"}, status=1)
    (flag,) = reported(c)
    assert flag.startswith("lab.ipynb was not collected: ")
    assert flag.endswith(f"; lab.py was not collected: {WHY}")


def test_the_flag_follows_the_files_in_the_folder(c):
    folder = Path("submitted/ada", LAB)
    folder.mkdir(parents=True)
    assert reported(c) == [f"nothing handed in: there is no notebook in {LAB}"]
    write({"a.py": "", "b.pdf": ""}, folder)
    assert reported(c) == [f"a.py, b.pdf were not read: {WHY.replace('it is not', 'none is')}"]
    write({"lab.ipynb": c.full}, folder)
    assert c.flags() == {}


def test_an_export_is_named_beside_a_notebook_without_answers(c):
    write({"lab.ipynb": c.instructor.notebook(), "lab.py": "x = 1", "given.py": ""}, f"submitted/ada/{LAB}")
    c.instructor.grade()
    assert c.instructor.records()["ada"]["flags"] == [
        f"lab.py was not read: {WHY}; {UNANSWERED.format('lab.ipynb')}"
    ]


def test_the_flag_follows_the_latest_upload(c):
    c.collect({"ada/lab.py": "x = 1"}, status=1)
    c.collect({"ada/lab.pdf": "%PDF"}, source="second", status=1)
    assert reported(c) == [f"lab.pdf was not collected: {WHY}"]
    c.collect({"ada/lab.ipynb": c.full}, source="third")
    assert (c.flags(), c.instructor.scores()) == ({}, {"ada": 6})
    assert "origin" not in c.instructor.records()["ada"]


def test_a_file_outside_the_labs_folder_is_named(c):
    write({"lab.py": "x = 1"}, "submitted/ada")
    assert reported(c) == [f"there is no folder {LAB}, and files outside it are not read: lab.py"]
