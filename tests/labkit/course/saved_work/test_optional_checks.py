"""``labkit check`` and nbval without the grader run an optional notebook only if it is named."""

import json
import shutil
import subprocess
import sys

import pytest

from grading.content.course import ROOT, open_lab
from labkit.course.files.settings import SETTINGS_FILE
from labkit.course.saved_work.check_targets import targets_of

pytestmark = pytest.mark.slow

SLOPPY = "05c_sloppy.ipynb"
NBVAL = (
    "import sys, pathlib, pytest, labkit.command.nbval_plugin as plugin\n"
    "pytest.main(['--nbval-lax', '-p', 'no:labkit', '-k', '05c and setup', *sys.argv[1:]], [plugin])"
)


@pytest.fixture
def optional(tmp_path, monkeypatch):
    """Work in lab 05 of a course in which 05c is optional, and return that notebook's questions."""
    shutil.copytree(ROOT / "labs", tmp_path / "labs")
    questions = list(open_lab("05").parts[2].of_kind("check"))
    settings = {"title": "", "optional": {SLOPPY: questions}, "points": {}}
    (tmp_path / SETTINGS_FILE).write_text(json.dumps(settings))
    monkeypatch.delenv("LABKIT_ROOT", raising=False)
    monkeypatch.chdir(tmp_path / "labs/05_quorums")
    return questions


def checked(*arguments):
    return [target.exercise for target in targets_of(arguments)]


def nbval(path):
    return subprocess.check_output([sys.executable, "-c", NBVAL, path], text=True).splitlines()[-1]


def test_check_skips_an_optional_notebook_unless_it_is_named(optional):
    assert set(checked("05")) == open_lab("05").points.keys() - optional
    assert targets_of(["05"])[0].warnings[-1].endswith(f"name it: labkit check {optional[0]}")
    assert checked("5.11") == ["5.11"]
    assert checked(SLOPPY) == optional


@pytest.mark.usefixtures("optional")
def test_nbval_skips_an_optional_notebook_unless_it_is_named():
    assert "skipped" in nbval(".")
    assert "passed" in nbval(SLOPPY)
