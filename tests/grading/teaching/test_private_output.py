"""Other users can read what is written for students, and nothing about a class."""

import os
import stat
from pathlib import Path

import pytest

from tests.grading.nbval.class_runs import run
from tests.testkit.instructor import SOLVED, instructor, write_files, write_zip  # noqa: F401

pytestmark = pytest.mark.skipif(os.name == "nt", reason="Windows has no permissions for other users")


@pytest.fixture
def umask():
    previous = os.umask(0o022)
    yield
    assert os.umask(previous) == 0o022, "a command restores the umask"


def test_only_the_handout_is_readable_by_other_users(instructor, umask):
    download = write_zip("../d.zip", {"leeann_12_901_a.ipynb": instructor.notebook(**SOLVED)})
    instructor.run("init")
    with Path("course.toml").open("a") as settings:
        settings.write("\n[labs.90.items]\ndesign = { max = 20 }\n")
    instructor.run("collect", download)
    instructor.grade()
    instructor.run("marks", "grades", "--lab", "90", "--markers", "Ann")
    instructor.run("feedback", "grades", "--zip", "feedback.zip")
    instructor.run("export", "nbgrader", "grades", "--to", "export.csv")
    assert [path for path in Path().rglob("*") if path.stat().st_mode & stat.S_IRWXO] == []
    assert all(path.stat().st_mode & stat.S_IRGRP for path in Path("marks").rglob("*"))

    instructor.run("handout", "handout")
    assert all(path.stat().st_mode & stat.S_IROTH for path in Path("handout").rglob("*"))


def test_a_stricter_umask_is_kept(instructor, umask):
    os.umask(0o077)
    instructor.run("init")
    assert os.umask(0o022) == 0o077
    assert stat.S_IMODE(Path("course.toml").stat().st_mode) == 0o600


@pytest.mark.slow
def test_the_output_of_nbval_is_private(tmp_path, umask):
    write_files(tmp_path, {"submitted/ada/01_messages_and_failures.ipynb": "damaged"})
    run(tmp_path, "--points-csv", "points.csv", "--junitxml", "junit.xml", "--lab-host", "process")
    for name in ("students.csv", "points.csv", "junit.xml"):
        assert stat.S_IMODE((tmp_path / name).stat().st_mode) == 0o640
