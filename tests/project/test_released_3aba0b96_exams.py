"""Exams that release 3aba0b96 wrote can be reprinted, and later exams avoid their questions.

The files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import json
import re
import shlex
import shutil
from pathlib import Path

import pytest

from grading.__main__ import main
from tests.released_3aba0b96 import PINNED
from tests.released_data import unpack
from tests.updates import snapshot

pytestmark = pytest.mark.slow

COMMANDS = {
    "final": "exam --labs 01-13,27 --versions 2 --name final --title 'Final exam'",
    "resit": "exam --labs 01-07 --name resit --title 'Midterm resit' --minutes 90",
}


@pytest.fixture(autouse=True)
def class_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(unpack(PINNED / "exams.tar.xz", tmp_path))


def fingerprints(name):
    return set(json.loads(Path("exams", name, "used-questions.json").read_bytes())["fingerprints"])


def contents(name):
    """Map each page to its code, which is a hash of its questions in order, and a key to its answers too."""
    found = {}
    for path in Path("exams", name).rglob("*.html"):
        page = path.read_text(encoding="utf-8")
        (code,) = set(re.findall(r"Version [A-Z] \(([0-9a-f]{6})\)", page))
        answers = re.findall(r"Answer: (.*?)</", page)
        assert bool(answers) == path.name.startswith("key")
        found[path.name] = code, answers
    return found


@pytest.mark.parametrize(("name", "pages"), [("final", 4), ("resit", 2)])
def test_a_reprint_has_the_same_questions_and_answers(name, pages):
    """The reprint needs only the secret, the command and the exam's ``used-questions.json``."""
    released = fingerprints(name), contents(name)
    assert len(released[1]) == pages
    for path in list(Path("exams", name).rglob("*.html")):
        path.unlink()
    (other,) = COMMANDS.keys() - {name}
    shutil.rmtree(Path("exams", other))
    assert main(shlex.split(COMMANDS[name])) == 0
    assert (fingerprints(name), contents(name)) == released


def test_a_released_exam_is_not_replaced_without_force():
    before = snapshot(Path("exams"))
    assert main([*shlex.split(COMMANDS["resit"]), "--title", "Another title"]) == 2
    assert snapshot(Path("exams")) == before


def test_a_new_exam_avoids_the_questions_of_released_exams():
    """The new exam has the seeds of the renamed one, so it would otherwise draw the same questions."""
    Path("exams", "resit").rename(Path("exams", "earlier"))
    assert main(shlex.split(COMMANDS["resit"])) == 0
    assert fingerprints("resit")
    assert not fingerprints("resit") & (fingerprints("earlier") | fingerprints("final"))
