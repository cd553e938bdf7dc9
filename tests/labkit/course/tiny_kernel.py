"""Fixtures for a kernel in lab 90's folder."""

import sys

import pytest
from IPython.core.interactiveshell import InteractiveShell

import labkit
from labkit.course.program.cell_recorder import recorder
from tests.labkit.course.shells import Shell
from tests.testkit.tiny import copy_course

SETUP = "from labkit import check, exercise, hint\nfrom given import *"


@pytest.fixture
def tiny(tmp_path):
    return copy_course(tmp_path)


@pytest.fixture
def kernel(tiny, monkeypatch):
    """A new IPython shell in lab 90's folder, after its setup cell."""
    monkeypatch.chdir(tiny.lab.folder)
    monkeypatch.setattr(sys, "path", [str(tiny.lab.folder), *sys.path])
    monkeypatch.setattr(sys, "meta_path", list(sys.meta_path))
    monkeypatch.setattr(recorder, "_cells", {})
    monkeypatch.setattr(recorder, "_released", {})
    for name in ("JPY_SESSION_NAME", "LABKIT_ROOT", "LABKIT_STRICT"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.delitem(sys.modules, "given", raising=False)
    for name in ("check", "exercise"):  # the first use begins to record cells
        monkeypatch.delitem(vars(labkit), name, raising=False)
    shell = Shell(monkeypatch)
    shell.run(SETUP, "setup-90-00000000")
    yield shell
    sys.modules.pop("given", None)
    InteractiveShell.clear_instance()
