"""Exams that release eff5112a wrote are reprinted with the same questions, and later exams avoid those.

The files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import json
import shlex
from pathlib import Path

import pytest

from grading.__main__ import main
from tests.testkit.released_data import unpack
from tests.testkit.released_eff5112a import PINNED
from tests.testkit.updates import snapshot

pytestmark = pytest.mark.slow

COMMANDS = {
    "final": "exam --labs 01-13,24-27 --versions 2 --name final --title 'Final exam'",
    "midterm": "exam --labs 01,02,04,05,07,08,24 --name midterm --title 'Midterm exam' --minutes 90 "
    "--answer-sheet --append own.toml",
}


@pytest.fixture(autouse=True)
def class_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(unpack(PINNED / "exams.tar.xz", tmp_path))


def record(name):
    return json.loads(Path("exams", name, "used-questions.json").read_bytes())


@pytest.mark.parametrize("name", COMMANDS)
def test_a_corrected_title_changes_no_question_or_key(name):
    before, files = record(name), snapshot(Path("exams")).keys()
    assert before["provenance"]["release"] == "2026.12.29.1131"
    assert main(shlex.split(f"{COMMANDS[name]} --title Corrected --force")) == 0
    assert "Corrected" in Path("exams", name, "exam-A.html").read_text(encoding="utf-8")
    assert record(name)["fingerprints"] == before["fingerprints"]
    assert record(name)["provenance"]["digests"] == before["provenance"]["digests"]
    assert snapshot(Path("exams")).keys() == files


def test_another_version_leaves_the_released_one_as_it_is():
    digests = record("midterm")["provenance"]["digests"]
    assert main(shlex.split(f"{COMMANDS['midterm']} --versions 2 --force")) == 0
    extended = record("midterm")["provenance"]["digests"]
    assert (list(extended), extended["A"]) == (["A", "B"], digests["A"])


def test_a_resit_avoids_the_questions_of_released_exams():
    assert main(shlex.split(f"{COMMANDS['midterm']} --name resit")) == 0
    released = {*record("midterm")["fingerprints"], *record("final")["fingerprints"]}
    assert set(record("resit")["avoided"]) == released
    assert record("resit")["fingerprints"]
    assert released.isdisjoint(record("resit")["fingerprints"])
    first, second = (dict(record(name)["provenance"]["slots"]) for name in ("midterm", "resit"))
    assert list(first) == list(second)
