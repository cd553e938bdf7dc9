"""Submit lab 91 to a simulated instructor."""

from pathlib import Path

import pytest

from labkit.course.program.cell_recorder import recorder
from labkit.course.program.projects.embedding import with_embedded
from tests.testkit.instructor import Instructor, write_files
from tests.testkit.mirror import (
    NAME,
    copy_project,
    notebook,
)

NOTEBOOK, ARCHIVE = f"{NAME}.ipynb", "lab91-hand-in.zip"


@pytest.fixture
def teacher(tmp_path, capsys, monkeypatch):
    (tmp_path / "class").mkdir()
    monkeypatch.chdir(tmp_path / "class")
    monkeypatch.delenv("LABKIT_ROOT", raising=False)
    recorder.__init__()
    teacher = Instructor(tmp_path / "other", capsys)
    teacher.lab = copy_project(tmp_path)
    return teacher


def embedded(lab, text):
    return with_embedded(lab.project, notebook(lab).encode(), text).decode()


def submit(student, files):
    write_files(Path("submitted", student, NAME), files)
