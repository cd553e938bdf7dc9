"""Released exams are reprinted with the same questions or left untouched, and later exams avoid them.

The files are described in ``tests/data/released/README.md``.
"""

import json
import shlex
from functools import partial
from pathlib import Path

import pytest

from grading.__main__ import main as grader
from grading.classroom.configuration.settings import read_settings
from grading.questions.catalog import generate
from tests.project.released.folders import releases
from tests.project.released.grade_tables import run
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import ROOT, snapshot

pytestmark = pytest.mark.slow

CORE = [f"{number:02}" for number in (*range(1, 14), 27)]

COMMANDS = {
    "3aba0b96": {
        "final": "exam --labs 01-13,27 --versions 2 --name final --title 'Final exam'",
        "resit": "exam --labs 01-07 --name resit --title 'Midterm resit' --minutes 90",
    },
    "eff5112a": {
        "final": "exam --labs 01-13,24-27 --versions 2 --name final --title 'Final exam'",
        "midterm": "exam --labs 01,02,04,05,07,08,24 --name midterm --title 'Midterm exam' --minutes 90 "
        "--answer-sheet --append own.toml",
    },
    "cc777ccb": {
        "midterm": "exam --labs 01-07 --name midterm --minutes 60 --versions 2",
        "final": "exam --labs 01-13 --name final --minutes 90 --versions 2",
    },
}


@pytest.fixture(autouse=True)
def in_class_folder(release, tmp_path, monkeypatch):
    monkeypatch.chdir(unpack(RELEASED / release / "exams.tar.xz", tmp_path))


def record(name):
    return json.loads(Path("exams", name, "used-questions.json").read_bytes())


def fingerprints(name):
    return set(record(name)["fingerprints"])


@pytest.mark.parametrize("name", ["midterm", "final"])
@pytest.mark.parametrize(
    ("release", "version", "page", "kept"),
    [
        ("eff5112a", "2026.12.29.1131", "exam-A.html", ["digests"]),
        ("cc777ccb", "2026.12.30.0359", "exam-B.html", ["digests", "used_kinds", "is_shuffled"]),
    ],
    ids=["eff5112a", "cc777ccb"],
)
def test_a_corrected_title_changes_no_question_or_key(release, version, page, kept, name):
    before, files = record(name), snapshot(Path("exams")).keys()
    assert before["provenance"]["release"] == version
    run(f"{COMMANDS[release][name]} --title Corrected --force")
    assert "Corrected" in Path("exams", name, page).read_text(encoding="utf-8")
    assert record(name)["fingerprints"] == before["fingerprints"]
    for key in kept:
        assert record(name)["provenance"][key] == before["provenance"][key]
    assert snapshot(Path("exams")).keys() == files


@releases("eff5112a")
def test_another_version_leaves_the_released_one_as_it_is(release):
    digests = record("midterm")["provenance"]["digests"]
    assert grader(shlex.split(f"{COMMANDS[release]['midterm']} --versions 2 --force")) == 0
    extended = record("midterm")["provenance"]["digests"]
    assert (list(extended), extended["A"]) == (["A", "B"], digests["A"])


@releases("eff5112a")
def test_a_resit_avoids_the_questions_of_released_exams(release):
    assert grader(shlex.split(f"{COMMANDS[release]['midterm']} --name resit")) == 0
    released = {*record("midterm")["fingerprints"], *record("final")["fingerprints"]}
    assert set(record("resit")["avoided"]) == released
    assert record("resit")["fingerprints"]
    assert released.isdisjoint(record("resit")["fingerprints"])
    first, second = (dict(record(name)["provenance"]["slots"]) for name in ("midterm", "resit"))
    assert list(first) == list(second)


@releases("3aba0b96")
@pytest.mark.parametrize("options", ["", "--force", "--title Corrected --force", "--versions 3 --force"])
@pytest.mark.parametrize("name", ["final", "resit"])
def test_a_released_exam_is_left_untouched_and_its_release_is_named(release, name, options, capsys):
    before = snapshot(Path("exams"))
    assert grader(shlex.split(f"{COMMANDS[release][name]} {options}")) == 2
    assert "release 2026.12.27.1519 (commit 3aba0b96)" in capsys.readouterr().err
    assert snapshot(Path("exams")) == before


@releases("3aba0b96")
def test_the_lost_pages_of_a_released_exam_are_not_replaced_by_other_questions(release):
    for path in list(Path("exams", "resit").rglob("*.html")):
        path.unlink()
    before = snapshot(Path("exams"))
    assert grader(shlex.split(COMMANDS[release]["resit"])) == 2
    assert snapshot(Path("exams")) == before


@releases("3aba0b96")
def test_released_questions_still_have_their_fingerprints():
    """Otherwise, a new exam could not avoid them. These are the seeds of version A of the final exam."""
    seed = partial(read_settings(ROOT, None, None).seed, "exam", "final", ",".join(CORE))
    kinds = ("rpc_retries", "vector_clocks", "cache_leases")
    assert {generate(kind, seed(kind, "A", "0")).fingerprint for kind in kinds} <= fingerprints("final")


@releases("3aba0b96")
def test_a_new_exam_avoids_the_questions_of_released_exams(release):
    Path("exams", "resit").rename(Path("exams", "earlier"))
    assert grader(shlex.split(COMMANDS[release]["resit"])) == 0
    released = fingerprints("earlier") | fingerprints("final")
    assert set(json.loads(Path("exams/resit/used-questions.json").read_bytes())["avoided"]) == released
    assert fingerprints("resit")
    assert not fingerprints("resit") & released
