"""``labkit check`` says why it found nothing to check."""

import shutil

import pytest

from labkit.course.files.location import installed_course
from labkit.course.files.notebook_file import NOTEBOOK_BYTES_MAX
from labkit.course.saved_work.check_targets import targets_of
from labkit.support.errors import CourseError

LAB = "labs/01_messages_and_failures"


@pytest.mark.slow
def test_a_notebook_above_the_size_limit_is_named_although_another_is_readable(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(installed_course() / LAB, tmp_path / LAB))
    assert [target.exercise for target in targets_of(["1.1"])] == ["1.1"]
    with open("01_messages_and_failures.ipynb", "a") as notebook:
        notebook.write(" " * NOTEBOOK_BYTES_MAX)
    with pytest.raises(CourseError, match=r"01_messages_and_failures\.ipynb .*limit") as error:
        targets_of(["1.1"])
    assert "no check cells" not in str(error.value)
