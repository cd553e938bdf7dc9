"""A sample of ``tests/testkit/sample_class.py``: every kind of submission, each to one of the three labs."""

import json

import pytest

from grading.__main__ import main
from grading.untrusted import sandbox
from tests.testkit.sample_class import LABS, STUDENTS, surprises, write

pytestmark = [pytest.mark.slow, pytest.mark.skipif(bool(sandbox.lacking()), reason="needs a sandbox")]


@pytest.mark.parametrize(("name", "id"), [(name, LABS[n % len(LABS)]) for n, name in enumerate(STUDENTS)])
def test_a_submission_gets_its_known_grade_or_flag(name, id, tmp_path):
    write(tmp_path / "class", name, id)
    command = ["grade", str(tmp_path / "class"), "--out", str(tmp_path), "--lab", id, "--budget", "small"]
    assert main(command) == 0
    (record,) = json.loads((tmp_path / "grades.json").read_text())
    assert surprises(record) == []
