"""Updating a home directory from an earlier release does not change the time of its collected work.

The files are described in ``tests/data/released/README.md``.
"""

from pathlib import Path

import pytest

from tests.project.released.folders import NEWER, releases, student_folder
from tests.project.released.grade_tables import run
from tests.testkit.updates import run_update

pytestmark = pytest.mark.slow


def times():
    return {path.parent.name: path.read_text() for path in Path("submitted").glob("*/*/timestamp.txt")}


@releases("0e90a72a")
@pytest.mark.parametrize("student", ["ada", "bob"])
def test_an_update_keeps_the_time_of_every_lab(release, student, updated_handout, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    course = student_folder(release, student, tmp_path / "home" / student / "course")
    run("collect home --homes")
    before = times()

    run_update(updated_handout, course, NEWER)
    run("collect home --homes")

    assert list(Path("submitted").glob("*/.previous/*")), "the update must change some notebooks"
    assert {lab: time for lab, time in times().items() if lab in before} == before
