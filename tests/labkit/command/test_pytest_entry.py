"""The pytest plugin loads the grader for nbval, and leaves other projects alone."""

import re
import zipfile
from types import SimpleNamespace

import pytest

from grading.content.course import ROOT
from labkit.cluster.processes import limits
from labkit.command import nbval_kernel
from labkit.command.pytest_entry import GRADER_OPTIONS, pytest_xdist_auto_num_workers
from tests.testkit.project_folders import python

pytestmark = pytest.mark.slow
PYTEST = "-P", "-m", "pytest", "-p", "no:cacheprovider"
WITH_AND_WITHOUT_NBVAL = pytest.mark.parametrize("nbval", [[], ["--nbval-lax"]], ids=["plain", "nbval"])
OWN_OPTION = "def pytest_addoption(parser): parser.addoption('--course')"


def assert_passes(folder, test, *options):
    (folder / "test_one.py").write_text(f"import sys\ndef test_one(request):\n    {test}\n")
    done = python(folder, *PYTEST, *options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_without_nbval_neither_the_grader_nor_the_simulator_is_imported(tmp_path):
    assert_passes(tmp_path, "assert not {'grading', 'labkit.nodes.node'} & sys.modules.keys()")


@WITH_AND_WITHOUT_NBVAL
def test_a_project_keeps_its_own_course_option(tmp_path, nbval):
    (tmp_path / "conftest.py").write_text(OWN_OPTION)
    assert_passes(tmp_path, "assert request.config.option.course == 'math'", *nbval, "--course", "math")


@WITH_AND_WITHOUT_NBVAL
def test_a_project_keeps_its_own_grading_module(tmp_path, nbval):
    (tmp_path / "grading.py").write_text("BEST = 'A'")
    assert_passes(tmp_path, "import grading; assert grading.BEST == 'A'", *nbval)


def test_the_value_of_an_option_may_be_too_long_for_a_file_name(tmp_path):
    (tmp_path / "conftest.py").write_text(OWN_OPTION)
    assert_passes(tmp_path, "assert len(request.config.option.course) == 300", "--course", "x" * 300)


def test_an_unrelated_project_keeps_its_conftest_beside_an_archive(tmp_path):
    (tmp_path / "conftest.py").write_text(OWN_OPTION)
    with zipfile.ZipFile(tmp_path / "data.zip", "w") as archive:
        archive.writestr("data.csv", "1,2")
    assert_passes(tmp_path, "assert request.config.option.course is None", "--nbval-lax")


@pytest.mark.parametrize("name", ["ada/work.ipynb", "ada.zip"])
def test_a_submission_is_graded_without_any_option(tmp_path, name):
    text = (ROOT / "labs/00_start_here/00b_debugging.ipynb").read_bytes()
    (tmp_path / "ada").mkdir()
    (tmp_path / "conftest.py").write_text("raise RuntimeError('not to be loaded')")
    if name.endswith(".zip"):
        with zipfile.ZipFile(tmp_path / name, "w") as archive:
            archive.writestr("work.ipynb", text)
    else:
        (tmp_path / name).write_bytes(text)
    assert "runs in the sandbox" in python(tmp_path, *PYTEST, "--nbval-lax", "--collect-only").stdout


def test_the_clones_own_labs_run_in_place():
    done = python(ROOT, *PYTEST, "--nbval-lax", "--collect-only", "labs/01_messages_and_failures")
    assert "run in place" in done.stdout
    assert "check 1.1" in done.stdout


def test_the_entry_point_lists_every_option_of_the_grader():
    plugin = (ROOT / "grading" / "nbval" / "plugin.py").read_text(encoding="utf-8")
    assert sorted(re.findall(r'addoption\(\s*"(--[\w-]+)"', plugin)) == sorted(GRADER_OPTIONS)


def test_the_graders_options_work_without_nbval_or_name_what_hides_them(tmp_path):
    assert_passes(tmp_path, "assert request.config.option.lab_budget == 'small'", "--lab-budget=small")
    assert "--points-csv" in python(tmp_path, *PYTEST, "--help").stdout
    (tmp_path / "grading.py").touch()
    done = python(tmp_path, "-m", "pytest", "--nbval-lax", "--points-csv", "a.csv")
    assert "grading.py hides it" in done.stderr


def test_n_auto_fits_the_allowance_only_for_course_notebooks(tmp_path, monkeypatch):
    def workers(folder, **options):
        config = SimpleNamespace(args=[str(folder)], option=SimpleNamespace(**options))
        return pytest_xdist_auto_num_workers(config)

    monkeypatch.delenv("PYTEST_XDIST_AUTO_NUM_WORKERS", raising=False)
    monkeypatch.setattr(limits, "cores", lambda: 64)
    monkeypatch.setattr(limits, "free_bytes", lambda: int(3.9 * limits.JOB_BYTES))
    (tmp_path / "other.ipynb").write_text('{"nbformat": 4, "cells": []}')
    assert workers(ROOT / "labs", nbval_lax=True) == 3
    assert workers(ROOT / "labs") is None
    assert workers(tmp_path, nbval_lax=True) is None
    monkeypatch.setenv("PYTEST_XDIST_AUTO_NUM_WORKERS", "9")
    assert workers(ROOT / "labs", nbval_lax=True) is None


def test_timeouts_grow_with_the_workers_for_each_allowed_core(monkeypatch):
    monkeypatch.setattr(nbval_kernel, "cores", lambda: 3)
    assert nbval_kernel.slowdown(SimpleNamespace(workerinput={"workercount": 12})) == 4
