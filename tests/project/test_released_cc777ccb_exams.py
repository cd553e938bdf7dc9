"""The shuffled exams of release cc777ccb are reprinted with the same questions in the same order.

The files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import json
import shlex
from pathlib import Path

import pytest

from grading.__main__ import main
from tests.testkit.released_cc777ccb import PINNED
from tests.testkit.released_data import unpack

pytestmark = pytest.mark.slow

COMMANDS = {
    "midterm": "exam --labs 01-07 --name midterm --minutes 60 --versions 2",
    "final": "exam --labs 01-13 --name final --minutes 90 --versions 2",
}


@pytest.mark.parametrize("name", COMMANDS)
def test_a_corrected_title_changes_no_question_or_key(name, tmp_path, monkeypatch):
    monkeypatch.chdir(unpack(PINNED / "exams.tar.xz", tmp_path))
    record = Path("exams", name, "used-questions.json")
    before = json.loads(record.read_bytes())

    assert main(shlex.split(f"{COMMANDS[name]} --title Corrected --force")) == 0

    after = json.loads(record.read_bytes())
    assert "Corrected" in Path("exams", name, "exam-B.html").read_text(encoding="utf-8")
    assert after["fingerprints"] == before["fingerprints"]
    for key in ("digests", "used_kinds", "is_shuffled"):
        assert after["provenance"][key] == before["provenance"][key]
