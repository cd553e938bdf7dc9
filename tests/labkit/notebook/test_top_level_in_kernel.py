"""``check`` in IPython accepts the cells that the grader accepts, and names the same statements."""

from __future__ import annotations

import sys

import pytest
from IPython.core.interactiveshell import InteractiveShell

import labkit
from labkit.notebook.program.exercise import recorder
from tests.labkit.notebook.test_typed import Shell
from tests.tiny import copy_course
from tests.top_level_cases import CALLS, GRADED, NAMED, TWICE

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


@pytest.mark.slow
@pytest.mark.parametrize("name", GRADED)
def test_check_passes_cells_that_work_in_the_kernel(kernel, name):
    for number, source in enumerate(GRADED[name]):
        kernel.run(source, f"own{number}")
    assert kernel.run("double(21)", "try") == "42"
    report = kernel.run('check("90.2")', "check-90-2")
    assert report.startswith("✓")
    assert "\n!" not in report


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMED)
def test_check_names_a_statement_that_cannot_be_graded(kernel, name):
    cells, message = NAMED[name]
    for number, source in enumerate(cells):
        recorder.note(source, f"own{number}")
    assert message in kernel.run('check("90.2")', "check-90-2")


def test_check_names_a_helper_in_a_demonstration_cell(kernel):
    kernel.run(TWICE, "run-90-0123abcd")
    kernel.run(CALLS, "ex-90-2")
    assert "a demonstration cell is not graded. Define twice in a new" in kernel.run('check("90.2")')
