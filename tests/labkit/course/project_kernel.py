"""Fixtures for a kernel in lab 91's folder."""

import sys

import pytest

from labkit.course.checking import workers
from labkit.course.program.cell_recorder import recorder
from tests.testkit.mirror import FILE, copy_project

ANSWER = "ex-91-1"


@pytest.fixture
def lab(tmp_path, monkeypatch):
    """A kernel in the lab's folder that has run the setup and the starter cell."""
    lab = copy_project(tmp_path)
    monkeypatch.chdir(lab.lab.folder)
    monkeypatch.syspath_prepend(lab.lab.folder)
    monkeypatch.setattr(workers, "PROCESSES", 0)
    for name in ("LABKIT_ROOT", "LABKIT_STRICT"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.delitem(sys.modules, "given", raising=False)
    recorder.__init__()
    recorder.note("from given import *", "setup-91-1")
    recorder.note(lab.project.starter, ANSWER)
    yield lab
    recorder.__init__()
    sys.modules.pop("given", None)


@pytest.fixture
def file(lab):
    return lab.lab.folder / FILE
