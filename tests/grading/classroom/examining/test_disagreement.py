"""The hand-in file's local results: they earn no points, and a grade that contradicts them is flagged."""

import json
import platform
import zipfile
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from grading.classroom.ray_workers import _files
from grading.classroom.reading import fingerprints
from grading.classroom.reading.submissions import Location
from grading.untrusted import sandbox
from labkit.__main__ import main as labkit
from labkit.course.program.hand_in_file import MANIFEST, kit_version
from labkit.course.saved_work.saved import SavedNotebook
from tests.grading.classroom.examining.hand_in_files import (
    NEWER,
    NOTEBOOK,
    PYTHON_MINOR,
    all_passed,
    graded,
    hand_in_file,
)
from tests.testkit.instructor import FORGETFUL, LAB, SOLVED, instructor, write_files  # noqa: F401
from tests.testkit.tiny import ADD, DOUBLE

OURS = platform.python_version()
PASSED = (
    f"passed on the student's machine (Python {NEWER}, labkit 1.2), but not in the grader (Python {OURS})"
)


def handed_in(instructor, monkeypatch):
    """Run labkit hand-in on the solved notebook, and write a.zip."""
    monkeypatch.setattr("labkit.course.program.exercise.recorder._cells", {})
    write_files(instructor.lab.lab.folder, {NOTEBOOK: instructor.notebook(**SOLVED)})
    labkit(["hand-in", str(instructor.lab.lab.folder / NOTEBOOK), "--budget", "small", "--to", "a.zip"])


def manifest_of(path):
    with zipfile.ZipFile(path) as archive:
        return json.loads(archive.read(MANIFEST))


def test_hand_in_records_the_versions_and_results(instructor, monkeypatch):
    handed_in(instructor, monkeypatch)
    manifest = manifest_of("a.zip")
    assert (manifest["python"], manifest["labkit"]) == (OURS, kit_version())
    assert manifest["files"][0]["results"] == all_passed(instructor.lab)


def test_an_interrupted_hand_in_records_the_results_so_far(instructor, monkeypatch):
    def report(notebook, question, budget, executor, real=SavedNotebook.report):
        if question == "90.2":
            raise KeyboardInterrupt
        return real(notebook, question, budget, executor)

    monkeypatch.setattr(SavedNotebook, "report", report)
    with suppress(KeyboardInterrupt):
        handed_in(instructor, monkeypatch)
    assert list(manifest_of("a.zip")["files"][0]["results"]) == ["90.1"]


ONLY_THERE = {
    "syntax": ("x = (1 ?? 2)\n" + DOUBLE, "line 1"),
    "a missing module": (
        "import only_there\n" + DOUBLE.replace("2 *", "only_there.TWO *"),
        "imports only_there",
    ),
    "a missing method": (DOUBLE.replace("2 * number", "number.doubled()"), "has no attribute 'doubled'"),
    "a missing argument": (DOUBLE.replace("2 * number", "abs(number, double=True)"), "TypeError"),
    "another result": (DOUBLE.replace("2 *", "3 *"), "may have found a rare bug, or the student may"),
}


@pytest.mark.parametrize(("answer", "cause"), ONLY_THERE.values(), ids=ONLY_THERE)
@pytest.mark.parametrize("is_collected", [False, True])
def test_a_local_pass_earns_nothing_and_is_flagged(instructor, answer, cause, is_collected):
    path = "download/ada.zip" if is_collected else f"submitted/ada/{LAB}/a.zip"
    hand_in_file(instructor, path, {"ex1": ADD, "ex2": answer})
    if is_collected:
        instructor.run("collect", "download")
    record = graded(instructor)
    assert (record["score"], record["python"], record["student_python"]) == (3, OURS, NEWER)
    (flag,) = (flag for flag in record["flags"] if flag.startswith("90.2"))
    assert (PASSED in flag, cause in flag) == (True, True), flag


@pytest.mark.slow
def test_an_exception_that_only_the_sandbox_raises_is_flagged(instructor):
    if reason := sandbox.lacking():
        pytest.skip(reason)
    answer = "import os\n" + DOUBLE.replace("    return", "    os.pipe()\n    return")
    hand_in_file(instructor, f"submitted/ada/{LAB}/a.zip", {"ex1": ADD, "ex2": answer}, python=OURS)
    flag = graded(instructor, "--host", "sandbox")["flags"][0]
    assert ("passed on the student's machine" in flag, "PermissionError" in flag) == (True, True)


@pytest.mark.parametrize(("version", "is_flagged"), [(NEWER, True), (OURS, False), (["3.14"], False)])
def test_a_plain_notebook_is_compared_by_its_kernels_version(instructor, version, is_flagged):
    notebook = json.loads(instructor.notebook(ex1=ADD, ex2=ONLY_THERE["a missing method"][0]))
    notebook["metadata"]["language_info"] = {"version": version}
    write_files(f"submitted/ada/{LAB}", {NOTEBOOK: json.dumps(notebook)})
    flags = " ".join(graded(instructor)["flags"])
    assert (f"(Python {OURS}), and was written with Python {NEWER}" in flags, bool(flags)) == (
        is_flagged,
    ) * 2


def test_a_bug_that_only_a_hidden_check_finds_is_no_disagreement(instructor):
    capped = ADD.replace("request.amount", "min(request.amount, 5)")
    hand_in_file(instructor, f"submitted/ada/{LAB}/a.zip", {"ex1": capped, "ex2": DOUBLE})
    record = graded(instructor)
    failed = [check for one in record["questions"].values() for check in one["checks"] if not check["points"]]
    assert ({check["public"] for check in failed}, record["flags"]) == ({False}, [])


def test_a_failure_that_the_student_saw_is_no_disagreement(instructor):
    results = {id: dict.fromkeys(checks, "failed") for id, checks in all_passed(instructor.lab).items()}
    answers = {"ex1": FORGETFUL, "ex2": ONLY_THERE["a missing method"][0]}
    hand_in_file(instructor, f"submitted/ada/{LAB}/a.zip", answers, results)
    assert graded(instructor)["flags"] == []


@pytest.mark.parametrize(
    "damage",
    [
        {"python": "=cmd|<img src=x>"},
        {"python": "3." + "9" * 5000},
        {"python": 3.14},
        {"files": "none"},
        {"files": [None, 3, {"sha256": [], "results": 3}]},
        {"results": {"90.2": ["passed"], "90.1": {"x": {}}}},
        {"results": ["90.2"]},
    ],
)
def test_malformed_local_results_are_ignored(instructor, damage):
    hand_in_file(instructor, f"submitted/ada/{LAB}/a.zip", {"ex1": ADD}, **damage)
    record = graded(instructor)
    assert (record["score"], record["flags"]) == (3, [])


def test_a_malformed_kit_version_is_not_shown(instructor):
    hand_in_file(instructor, f"submitted/ada/{LAB}/a.zip", {"ex1": ADD}, labkit="1;=<img src=x>")
    assert f"machine (Python {NEWER}), but" in graded(instructor)["flags"][0]


def test_an_unzipped_manifest_counts_only_for_the_notebook_that_it_lists(instructor):
    with zipfile.ZipFile(hand_in_file(instructor, "a.zip", {"ex1": ADD})) as archive:
        archive.extractall(f"submitted/ada/{LAB}")
    assert PASSED in graded(instructor)["flags"][0]
    instructor.submit("ada", ex1=f"{ADD}# edited")
    assert graded(instructor)["flags"] == []


@pytest.mark.parametrize("versions", [{}, {"python": "3.12.1", "labkit": "2.0"}, {"results": {}}])
def test_the_same_work_handed_in_again_is_the_same_submission(instructor, versions):
    write_files(".", {"times.csv": "Student,Time\nada,2027-01-25 08:00 UTC"})
    hand_in_file(instructor, "download/ada.zip", SOLVED)
    instructor.run("collect", "download", "--times", "times.csv")
    before = graded(instructor)
    hand_in_file(instructor, "download/ada.zip", SOLVED, **versions)
    assert "1 unchanged" in instructor.run("collect", "download")
    assert "0 graded, 1 unchanged" in instructor.grade()
    assert (instructor.records()["ada"], Path("submitted/ada/.previous").exists()) == (before, False)


def test_new_results_for_the_same_work_keep_its_time(instructor):
    write_files(".", {"times.csv": "Student,Time\nada,2027-01-25 08:00 UTC"})
    hand_in_file(instructor, "download/ada.zip", {"ex1": ADD}, results={})
    instructor.run("collect", "download", "--times", "times.csv")
    before = graded(instructor)
    hand_in_file(instructor, "download/ada.zip", {"ex1": ADD})
    assert "1 unchanged" in instructor.run("collect", "download")
    after = graded(instructor)
    assert (before["flags"], PASSED in after["flags"][0]) == ([], True)
    assert after["timestamp"] == before["timestamp"] is not None


def test_a_manifest_without_local_results_does_not_change_a_fingerprint(instructor):
    instructor.submit("ada", **SOLVED)
    before = fingerprints.of_files(folder := Path("submitted/ada", LAB))
    write_files(folder, {MANIFEST: '{"format": "labkit-hand-in", "version": 1, "lab": "90", "files": []}'})
    assert fingerprints.of_files(folder) == before


def test_a_ray_task_gets_the_local_results(instructor):
    hand_in_file(instructor, "download/ada.zip", SOLVED)
    instructor.run("collect", "download")
    assert f"{LAB}/{LAB}.{MANIFEST}" in _files(Location("ada", LAB, "90", Path("submitted/ada", LAB)))


def test_another_python_regrades_the_class(instructor, monkeypatch):
    instructor.submit("ada", **SOLVED)
    instructor.grade()
    monkeypatch.setattr(fingerprints, "sys", SimpleNamespace(version_info=(3, PYTHON_MINOR + 1, 0)))
    monkeypatch.setattr(fingerprints, "_of_engine", fingerprints._of_engine.__wrapped__)
    assert "1 graded, 0 unchanged" in instructor.grade()
