"""Labs 24 to 27 as release 3aba0b96 handed them out, with all files in one folder, run on the current kit.

The files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import json
from itertools import groupby

import pytest

from grading.authoring.attempt import try_answers
from grading.content.course import open_lab
from labkit.cluster.recording import load_recording
from tests.testkit.released_3aba0b96 import PINNED
from tests.testkit.released_data import unpack

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("id", ["24", "25", "26", "27"])]


@pytest.fixture
def course(tmp_path):
    """The handout, with the sources and hidden checks beside it."""
    return unpack(PINNED / "course.tar.xz", tmp_path)


def test_all_public_and_hidden_checks_are_found(id, course, tmp_path):
    """The release's grades list every check of the lab."""
    grades = unpack(PINNED / "class.tar.xz", tmp_path / "grades", "grades") / "grades.json"
    record = next(one for one in json.loads(grades.read_bytes()) if one["assignment"].startswith(id))
    graded = {check["column"] for question in record["questions"].values() for check in question["checks"]}
    lab = open_lab(id, course)
    assert {lab.column(check) for check in lab.checks if check.runtime == "simulation"} == graded
    assert set() < lab.public < {check.name for check in lab.checks}


def test_released_checks_reject_wrong_answers(id, course):
    lab = open_lab(id, course)
    assert lab.files("wrong")
    for path in lab.files("wrong")[:3]:
        tried = try_answers(lab, path, host="local", budget="small", only_named=True)
        _, verdicts = next(groupby(tried, key=lambda one: one.answer))
        assert [f"{one.title}: {one.what}" for one in verdicts if not one.ok] == []


def test_recordings_load_with_all_their_events(id, course):
    measurements = ("scorecard", "transaction_latency")  # only the lab's own code reads these
    paths = [path for path in course.glob(f"labs/{id}_*/recorded/*.json") if path.stem not in measurements]
    assert paths
    for path in paths:
        assert load_recording(path).trace.encoded() == json.loads(path.read_bytes())["trace"], path.name
