"""An interrupted ``collect`` loses nothing, and a full disk is named."""

import errno
import shutil
from pathlib import Path

import pytest

from grading.lms.collecting.delivery import Delivery
from tests.grading.lms.untidy_class import c, snapshot, write  # noqa: F401
from tests.testkit.instructor import LAB, instructor  # noqa: F401

pytestmark = pytest.mark.slow


def raising(error):
    def fail(*_):
        raise error

    return fail


@pytest.mark.parametrize("is_killed", [False, True])
def test_a_replacement_that_stops_halfway_is_rolled_back(c, monkeypatch, is_killed):
    c.collect({"ada.ipynb": c.half})
    before = snapshot()
    with monkeypatch.context() as patch:
        patch.setattr(Delivery, "_move_into_place", raising(KeyboardInterrupt))
        if is_killed:
            patch.setattr("grading.lms.collecting.interruptions._roll_back", lambda _: None)
        c.instructor.run("collect", write({"ada.ipynb": c.full}, "in"), status=1)
    if is_killed:
        write({"ada.ipynb": c.full}, "submitted/.collecting-x")
    else:
        assert snapshot() == before

    assert "1 replaced" in c.collect({"ada.ipynb": c.full})
    assert [path.name for path in Path("submitted").iterdir()] == ["ada"]
    assert [path.read_text() for path in Path("submitted/ada/.previous").glob("*/*.ipynb")] == [c.half]


def test_a_submission_that_was_deleted_by_hand_is_not_restored(c):
    for text in (c.blank, c.half):
        c.collect({"ada.ipynb": text})
    shutil.rmtree(Path("submitted/ada", LAB))
    assert "1 new" in c.collect({"ada.ipynb": c.full})


@pytest.mark.parametrize(("paths", "named"), [((), "A file cannot be written"), (("from", None, "to"), "to")])
def test_a_full_disk_is_named(c, monkeypatch, paths, named):
    monkeypatch.setattr(Delivery, "run", raising(OSError(errno.ENOSPC, "No space left on device", *paths)))
    printed = c.instructor.run("collect", write({"ada.ipynb": c.full}, "in"), status=2)
    assert f"\n{named}: No space left on device. Free some space" in printed
