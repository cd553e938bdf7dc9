"""Hand in and grade lab 91 as a program of several files."""

import pytest

from labkit.__main__ import main as labkit
from labkit.course.program.cell_recorder import recorder
from tests.testkit.instructor import Instructor, write_files
from tests.testkit.mirror import NAME, copy_project
from tests.testkit.mirror_modules import with_addition

NOTEBOOK, ARCHIVE = f"{NAME}.ipynb", "lab91-hand-in.zip"
WRONG = with_addition("amount += 1")


@pytest.fixture
def teacher(tmp_path, capsys, monkeypatch):
    (tmp_path / "class").mkdir()
    monkeypatch.chdir(tmp_path / "class")
    monkeypatch.delenv("LABKIT_ROOT", raising=False)
    recorder.__init__()
    teacher = Instructor(tmp_path / "other", capsys)
    teacher.lab = copy_project(tmp_path)
    return teacher


def results(teacher):
    return {name: (one["score"], "; ".join(one["flags"])) for name, one in teacher.records().items()}


def graded(teacher):
    """Grade the class, and return each student's score and flags."""
    teacher.grade()
    return results(teacher)


def hand_in(lab, capsys, files):
    """Run ``labkit hand-in`` with these files in the lab's folder. Return its status and output."""
    write_files(lab.lab.folder, files)
    status = labkit(["hand-in", str(lab.lab.folder), "--budget", "small"])
    return status, "".join(capsys.readouterr())
