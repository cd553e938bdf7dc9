"""The course's notebooks, opened in a shell and filled in with reference solutions."""

import json
import shutil

import pytest

from grading.content.course import open_lab
from tests.testkit.course_files import ROOT


class Notebook:
    """A handed-out notebook in the shell's course, on which the student is working."""

    def __init__(self, shell, course, monkeypatch, name):
        self._shell = shell
        self._lab = open_lab(name[:2], ROOT)
        self.path = course / "labs" / self._lab.name / name
        for other in self._lab.notebooks():
            if not self.path.with_name(other).exists():
                shutil.copy(self._lab.lab.folder / other, self.path.parent)
        monkeypatch.chdir(self.path.parent)
        monkeypatch.setenv("JPY_SESSION_NAME", str(self.path))
        monkeypatch.setattr("labkit.course.program.exercise.recorder._cells", {})
        shell.run("from labkit import check, exercise\nfrom given import *", "own")

    def write(self, *exercises, edit=("", "")):
        notebook = json.loads(self.path.read_bytes())
        for exercise in exercises:
            source = self._lab.exercises[exercise]
            assert edit[0] in source.solved
            (cell,) = (cell for cell in notebook["cells"] if cell["id"] == self._lab.ids[source])
            cell["source"] = source.solved.replace(*edit)
        self.path.write_text(json.dumps(notebook))

    def run_answers(self):
        for cell in json.loads(self.path.read_bytes())["cells"]:
            if cell["id"].startswith("ex-"):
                self._shell.run("".join(cell["source"]), cell["id"])


@pytest.fixture
def opened(shell, course, monkeypatch):
    return lambda name: Notebook(shell, course, monkeypatch, name)
