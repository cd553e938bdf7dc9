"""The hints that an instructor withheld under an earlier release stay withheld.

The files are described in ``tests/data/released/README.md``.
"""

import shutil

import pytest

from grading.__main__ import main as grader
from labkit import hint
from labkit.course.files.lab import load_lab
from tests.project.released.folders import handout_folder, releases
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import ROOT

ALLOWED = {"24": 2, "25": 0, "26": 2, "27": 3}
"""How many of each exercise's three hints the released policy allows, by lab."""


def assert_policy_is_applied(folder):
    """The hint files in `folder` have the current text of the allowed hints, and none of the others."""
    for id, count in ALLOWED.items():
        current, delivered = load_lab(id, ROOT).hints(), load_lab(id, folder).hints()
        assert current
        for exercise, texts in current.items():
            assert [text for text in texts if text in delivered[exercise]] == list(texts[:count]), exercise


@releases("3aba0b96")
@pytest.mark.slow
def test_a_student_sees_only_the_allowed_hints(updated_folder, monkeypatch):
    monkeypatch.chdir(updated_folder("ada"))
    for id, count in ALLOWED.items():
        shown = "".join(repr(hint(f"{id}.1", 3)).split())
        texts = ["".join(text.split()) for text in load_lab(id, ROOT).hints()[f"{id}.1"]]
        assert [text in shown for text in texts] == [number < count for number in range(3)], id


@releases("3aba0b96")
@pytest.mark.slow
@pytest.mark.parametrize("kept_in", ["course.toml", "hint_policy.json", "hints.json"])
def test_an_updated_handout_follows_the_released_policy(release, kept_in, tmp_path, monkeypatch):
    """Each of the three files is enough by itself."""
    monkeypatch.chdir(tmp_path)
    handout = tmp_path / "handout"
    if kept_in == "course.toml":
        monkeypatch.chdir(unpack(RELEASED / release / "exams.tar.xz", tmp_path / "class"))
    elif kept_in == "hint_policy.json":
        for path in handout_folder(release, handout).glob("labs/*/hints.json"):
            path.unlink()
    else:
        shutil.rmtree(handout_folder(release, handout) / ".labkit")
    assert grader(["handout", str(handout), "--labs", "24-27"]) == 0
    assert_policy_is_applied(handout)


@releases("3aba0b96")
@pytest.mark.slow
def test_updating_a_students_folder_releases_no_hints(updated_folder):
    assert_policy_is_applied(updated_folder("ada"))
