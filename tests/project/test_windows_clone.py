"""The course in a clone with ``core.autocrlf=true``, the default of Git for Windows."""

import shutil
import subprocess
from pathlib import Path

import pytest

from grading.authoring.build import verify_notebooks
from grading.content.course import ROOT, open_lab
from labkit.course.files.datasets import dataset
from tests.testkit.released_data import copy_released

DATA_SETS = [path.parent.name for path in ROOT.glob("datasets/*/README.md")]
LABS = ("labs/0[1-9]_*", "grading/labs/0[1-9]_*")  # lab 07 builds on other labs


def windows_clone(folder: Path, *patterns: str) -> Path:
    """Commit these files of the working tree to a new repository, and clone it."""
    for path in (path for pattern in patterns for path in ROOT.glob(pattern)):
        target = folder / "origin" / path.relative_to(ROOT)
        target.parent.mkdir(parents=True, exist_ok=True)
        (shutil.copytree if path.is_dir() else shutil.copy)(path, target)
    git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
    clone = ["clone", "--config", "core.autocrlf=true", ".", "../clone"]
    for command in (["init"], ["add", "."], ["commit", "-m", "Release"], clone):
        subprocess.run([*git, *command], cwd=folder / "origin", check=True, capture_output=True)
    return folder / "clone"


def test_a_new_clone_has_the_committed_bytes(tmp_path):
    names = ["datasets/cafe_orders/cafe_orders.csv", ".ci/run", "tests/data/released/files.tar.xz"]
    with_crlf = "tests/data/grades.csv"  # Git must not convert line endings in test data
    grades = copy_released("graded/grades.csv", tmp_path / "origin" / with_crlf).read_bytes()
    assert b"\r\n" in grades
    clone = windows_clone(tmp_path, ".gitattributes", *names)
    assert [name for name in names if (clone / name).read_bytes() != (ROOT / name).read_bytes()] == []
    assert (clone / with_crlf).read_bytes() == grades


@pytest.mark.slow
def test_every_data_set_loads_in_an_older_clone_that_has_crlf(tmp_path, monkeypatch):
    expected = {name: dataset(name) for name in DATA_SETS}
    clone = windows_clone(tmp_path, "datasets", "labs/01_*/given.py")
    monkeypatch.setenv("LABKIT_ROOT", str(clone))
    assert expected
    for name, frame in expected.items():
        assert b"\r\n" in (clone / "datasets" / name / f"{name}.csv").read_bytes()
        assert dataset(name).equals(frame), name


@pytest.mark.slow
@pytest.mark.parametrize("prefix", ["01", "07a"])
def test_notebooks_run_in_an_older_clone_that_has_crlf(tmp_path, prefix):
    lab = open_lab(prefix[:2], windows_clone(tmp_path, "datasets", *LABS))
    assert b"\r\n" in (lab.lab.folder / "given.py").read_bytes()
    names = [name for name in lab.cells_by_notebook if name.startswith(prefix)]
    assert names
    assert [problem for name in names for problem in verify_notebooks(lab, name)] == []
