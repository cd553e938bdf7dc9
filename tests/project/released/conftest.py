"""Fixtures for the release that a test's parameter `release` names."""

from functools import cache

import pytest

from tests.project.released.folders import NEWER, student_folder, update_handout
from tests.testkit.released_data import RELEASED, copy_released, unpack
from tests.testkit.updates import ROOT, run_update

FIRST = "8140140"


@pytest.fixture
def released_course(release, tmp_path_factory):
    """The released labs, with their sources, checks and answers. Tests share the folder."""
    return _released_course(release, tmp_path_factory.mktemp)


@pytest.fixture
def updated_handout(release, tmp_path_factory):
    """The handout after an update without a ``course.toml``. Tests share the folder."""
    return _updated_handout(release, tmp_path_factory.mktemp)


@pytest.fixture
def updated_folder(release, updated_handout, tmp_path):
    """A function that returns a student's course folder, after an update from the updated handout."""

    def update(student):
        folder = student_folder(release, student, tmp_path / student)
        run_update(updated_handout, folder, NEWER)
        return folder

    return update


@pytest.fixture
def course(release, tmp_path):
    """The current course, with the ``.labkit`` folder that a student saved under the release."""
    saved, linked = tmp_path / ".labkit", ["labs", "datasets"]
    if release == FIRST:
        copy_released("kept", saved)
    elif release == "622ba01":
        copy_released("622ba01/saved", saved)
        linked.append("grading")  # lab 12 builds on the reference solutions of earlier labs
    else:
        unpack(RELEASED / release / "student.tar.xz", saved, ".labkit")
    for name in linked:
        (tmp_path / name).symlink_to(ROOT / name)
    return tmp_path


@cache
def _released_course(release, new_folder):
    folder = RELEASED if release == FIRST else RELEASED / release
    return unpack(folder / "course.tar.xz", new_folder(release))


@cache
def _updated_handout(release, new_folder):
    return update_handout(release, new_folder("handout"))
