"""Two versions of a project's notebook that differ only in the design document."""

import json
from pathlib import Path

import pytest

from tests.testkit import mirror
from tests.testkit.instructor import instructor, write_files  # noqa: F401
from tests.testkit.mirror_modules import PROGRAM

pytestmark = pytest.mark.slow

NOTEBOOK = f"{mirror.NAME}.ipynb"


@pytest.fixture
def teacher(instructor, tmp_path):
    instructor.lab = mirror.copy_project(tmp_path / "project")
    return instructor


def with_document(teacher, text):
    notebook = json.loads(mirror.notebook(teacher.lab))
    notebook["cells"].append({"cell_type": "markdown", "id": "mine", "metadata": {}, "source": text})
    return json.dumps(notebook)


def collect(teacher, download, files, time="2027-02-01 12:00"):
    write_files(Path(download, "ada"), PROGRAM | files)
    write_files(".", {"times.csv": f"Name,Time\nada,{time}\n"})
    return teacher.run("collect", download, "--lab", "91", "--times", "times.csv")


def collected():
    return "".join(path.read_text() for path in Path("submitted/ada", mirror.NAME).glob("*.ipynb"))


def test_a_copy_that_adds_the_document_is_collected_and_flagged(teacher):
    files = {NOTEBOOK: mirror.notebook(teacher.lab), "final.ipynb": with_document(teacher, "My design.")}
    collect(teacher, "download", files)
    assert "My design." in collected()
    assert "final.ipynb is the same notebook with different answers" in teacher.grade()


def test_an_older_download_does_not_replace_a_newer_document(teacher):
    collect(teacher, "new", {NOTEBOOK: with_document(teacher, "Final design.")}, "2027-02-02 12:00")
    printed = collect(teacher, "old", {NOTEBOOK: with_document(teacher, "First draft.")})
    assert ("already has a later submission" in printed, "Final design." in collected()) == (True, True)


def test_editing_the_document_in_a_home_directory_changes_the_time(teacher):
    write_files("home/ada/course", {".labkit/lock": ""})
    times = []
    for text in ("First draft.", "First draft.", "Final design."):
        write_files(Path("home/ada/course/labs", mirror.NAME), {NOTEBOOK: with_document(teacher, text)})
        teacher.run("collect", "home")
        times.append(Path("submitted/ada", mirror.NAME, "timestamp.txt").read_text())
    assert times[0] == times[1] < times[2]
