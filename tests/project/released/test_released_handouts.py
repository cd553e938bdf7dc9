"""The handouts of earlier releases can be updated, and an update keeps a student's work.

The files are described in ``tests/data/released/README.md``.
"""

import json
import shutil
from pathlib import Path

import nbformat
import pytest

from grading.__main__ import main as grader
from grading.content.course import open_lab
from grading.teaching.handouts.handout_source import stored_source
from labkit.__main__ import main as labkit
from labkit.course.files import minimum_kit
from labkit.course.files.settings import CourseSettings, read_course_settings
from labkit.course.update.course_files import learners_files
from tests.project.released.folders import (
    ELECTIVE_EXERCISES,
    NEWER,
    handout_folder,
    releases,
    student_folder,
    texts,
)
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import ROOT, cells, run_update, snapshot, sources

pytestmark = pytest.mark.slow

SETTINGS = {
    "3ab2a09b": CourseSettings(
        title="CS 425: Distributed Systems",
        optional={"09g_transfer.ipynb": ["9.20", "9.21", "9.22", "9.T"]},
        points={"1.1": 5, "1.2": 0},
    ),
    "0bbb2870": CourseSettings(
        optional={
            "05b_abd.ipynb": ["5.6", "5.7", "5.8", "5.9", "5.10", "5.A"],
            "05c_sloppy.ipynb": ["5.11", "5.12", "5.13", "5.14", "5.H"],
        }
    ),
}
PROGRAM_FILES = {"ada": ["raft.py", "sharded_store.py"], "bob": ["primary_backup.py"]}
MIGRATED_IMPORTS = {
    "from labkit import by_hand, dice": "from labkit import node_harness as by_hand, seeded_random as dice",
    "from labkit import by_hand, load_project": "from labkit import node_harness as by_hand, load_project",
    "from labkit.notebook.demonstrations import": "from labkit.course.study.demonstrations import",
    "from labkit.judging.goals import": "from labkit.testing.verdicts.goals import",
    "from checks import KeyValueModel": "from checks.limits import KeyValueModel",
    "from checks_driver import": "from checks.driver import",
    "from failover import": "from support.failover import",
    "from normal_case import": "from support.normal_case import",
    "from scorecard import": "from support.scorecard import",
    "from traces import": "from support.traces import",
}
"""The old imports in the archived students' own code, and what an update replaces them with."""


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    """The student's solved notebooks and ``.labkit`` folder, as the release wrote them."""
    return unpack(RELEASED / "142a993" / "student.tar.xz", tmp_path_factory.mktemp("saved"))


@pytest.fixture(scope="module")
def handout(tmp_path_factory):
    """The handout, after the current grader has updated it and added the solutions of 14b."""
    folder = unpack(RELEASED / "142a993" / "course.tar.xz", tmp_path_factory.mktemp("handout"))
    shutil.rmtree(folder / "grading")
    assert grader(["handout", str(folder), "--solutions", "14b"]) == 0
    return folder


@pytest.fixture(scope="module")
def student(handout, saved, tmp_path_factory):
    """The student's folder, after an update from that handout."""
    folder = unpack(RELEASED / "142a993" / "course.tar.xz", tmp_path_factory.mktemp("student"))
    shutil.rmtree(folder / "grading")
    shutil.copytree(saved, folder, dirs_exist_ok=True)
    run_update(handout, folder, NEWER)
    return folder


def migrated(code):
    for old, new in MIGRATED_IMPORTS.items():
        code = code.replace(old, new)
    return code


def solutions(folder: Path) -> set[str]:
    return {id for path in folder.glob("labs/*/answers.json") for id in json.loads(path.read_bytes())}


@releases("cc777ccb", "0bbb2870", "0e90a72a", "4b602fab")
def test_the_updated_handout_is_copied_whole(updated_handout, tmp_path):
    run_update(updated_handout, tmp_path, NEWER)

    for name, data in snapshot(updated_handout / "labs").items():
        copy = tmp_path / "labs" / name
        if copy.suffix == ".ipynb":  # its metadata gets the kit's version
            assert sources(copy) == sources(updated_handout / "labs" / name)
        else:
            assert copy.read_bytes() == data


@releases(*SETTINGS)
def test_a_copy_of_the_updated_handout_has_its_settings(release, updated_handout, tmp_path):
    run_update(updated_handout, tmp_path, NEWER)

    assert read_course_settings(tmp_path) == SETTINGS[release]
    assert minimum_kit.kit_problem(tmp_path) == ""


@releases("3aba0b96", "0e90a72a")
def test_a_folder_that_waits_for_a_new_handout_is_unchanged(release, tmp_path):
    before = snapshot(student_folder(release, "ada", tmp_path))

    (notice,) = run_update(ROOT, tmp_path, NEWER)

    assert "Ask your instructor for a new handout" in notice
    assert snapshot(tmp_path) == before


@releases("3ab2a09b")
def test_the_handouts_source_is_read(release, tmp_path):
    source = stored_source(handout_folder(release, tmp_path))

    assert (source.description, source.digest) == ("a clone", "c1c3f9df0ccbd3a6")


@releases("3ab2a09b")
def test_an_update_keeps_the_settings_and_the_answers(release, updated_handout, tmp_path, monkeypatch):
    monkeypatch.chdir(student_folder(release, "ada", tmp_path))

    run_update(updated_handout, tmp_path, NEWER)

    assert read_course_settings(updated_handout) == read_course_settings(tmp_path) == SETTINGS[release]
    assert labkit(["check", "01", "--budget", "small"]) == 0


@releases("142a993")
def test_the_handout_is_updated_and_keeps_its_solutions(released_course, handout):
    added = set(open_lab("14").parts[1].of_kind("exercise"))
    assert solutions(handout) == solutions(released_course) | added
    assert added - solutions(released_course)
    for name, path in learners_files(ROOT).items():
        if not (released_course / name).parent.exists() or name.endswith(".md"):
            continue  # a later lab, or a page whose links depend on the labs that were handed out
        if name.endswith(".ipynb"):
            assert texts(handout / name) == texts(path), name
        elif name == str(minimum_kit.DECLARATION):
            assert minimum_kit.minimum_kit(handout) == minimum_kit.INTERFACE_VERSION
        else:
            assert (handout / name).read_bytes() == path.read_bytes(), name


def test_a_new_student_gets_the_released_solutions(handout, tmp_path):
    run_update(handout, tmp_path, NEWER)
    assert solutions(tmp_path) == solutions(handout) >= {"9.1", "14.1"}
    assert learners_files(tmp_path).keys() == learners_files(handout).keys()


def test_an_update_keeps_the_students_work_and_replaces_the_rest(saved, handout, student):
    notebooks = sorted(path.relative_to(saved) for path in saved.glob("labs/*/*.ipynb"))
    assert {name.name[:2] for name in notebooks} == set(ELECTIVE_EXERCISES)
    for name in notebooks:
        assert json.loads((saved / name).read_bytes())["metadata"]["labkit"]
        own = {id: text for id, text in texts(saved / name).items() if id.startswith("ex-")}
        assert list(texts(student / name).items()) == list((texts(handout / name) | own).items()), name
        nbformat.validate(json.loads((student / name).read_bytes()))
    for folder in ("answers", "counterexamples"):
        assert snapshot(student / ".labkit" / folder) == snapshot(saved / ".labkit" / folder)
    assert not list(student.rglob("*.old"))
    assert run_update(handout, student, NEWER) == []


@pytest.mark.parametrize("id", ELECTIVE_EXERCISES)
def test_the_solved_notebooks_pass_after_the_update(student, id, capsys):
    notebooks = sorted(student.glob(f"labs/{id}_*/*.ipynb"))
    assert notebooks
    for path in notebooks:
        assert labkit(["check", "--budget", "small", str(path)]) == 0, capsys.readouterr().out


@releases("3aba0b96")
@pytest.mark.parametrize("student", PROGRAM_FILES)
def test_an_update_keeps_the_students_projects_and_replaces_the_rest(
    release, student, updated_folder, updated_handout, tmp_path
):
    old, folder = student_folder(release, student, tmp_path / "old"), updated_folder(student)
    handout = updated_handout

    own_files = [path for name in ["*.zip", *PROGRAM_FILES[student]] for path in old.glob(f"labs/*/{name}")]
    assert len(own_files) == 4 + len(PROGRAM_FILES[student])
    state = [path for path in old.glob(".labkit/*/*") if path.is_file()]
    for path in [*own_files, *state]:
        assert (folder / path.relative_to(old)).read_bytes() == path.read_bytes(), path.name

    released = handout_folder(release, tmp_path / "released")
    for name in (path.relative_to(old) for path in old.glob("labs/2*/*.ipynb")):
        stubs = texts(released / name)
        own = {id: migrated(text) for id, text in texts(old / name).items() if text != stubs.get(id)}
        assert texts(folder / name) == texts(handout / name) | own, name
        nbformat.validate(json.loads((folder / name).read_bytes()))

    # A check file left at its old path would be loaded in addition to the current one.
    code = {name: data for name, data in snapshot(folder / "labs").items() if name.endswith((".py", ".old"))}
    for path in own_files:
        code.pop(path.relative_to(old / "labs").as_posix(), None)
    assert code == {name: data for name, data in snapshot(handout / "labs").items() if name.endswith(".py")}
    assert run_update(handout, folder, NEWER) == []


@releases("0e90a72a")
@pytest.mark.parametrize(("student", "experiments"), [("ada", 9), ("bob", 1)])
def test_an_update_keeps_edited_experiments_and_changes_only_old_imports(
    release, student, experiments, updated_folder, updated_handout, released_course, tmp_path
):
    old = unpack(RELEASED / release / "students.tar.xz", tmp_path / "old", student)
    folder = updated_folder(student)

    edited = []
    for name in (path.relative_to(old) for path in old.glob("labs/*/*.ipynb")):
        stubs = texts(released_course / name)
        own = {id: migrated(text) for id, text in texts(old / name).items() if text != stubs.get(id)}
        assert texts(folder / name) == texts(updated_handout / name) | own, name
        assert [id for id in texts(folder / name) if id in own] == list(own), name
        outputs = {cell["id"]: cell.get("outputs") for cell in cells(folder / name)}
        assert all(
            outputs[cell["id"]] == cell.get("outputs") for cell in cells(old / name) if cell["id"] in own
        )
        nbformat.validate(json.loads((folder / name).read_bytes()))
        edited += [id for id in own if id.startswith(("run-", "chart-"))]
    assert len(edited) == experiments

    for name, data in snapshot(old).items():
        if name.endswith(".py"):
            assert (folder / name).read_text(encoding="utf-8") == migrated(data.decode()), name
        elif not name.endswith((".ipynb", "lock", ".labkit/course.json")):
            assert (folder / name).read_bytes() == data, name
    assert not list(folder.rglob("*.old"))
    assert run_update(updated_handout, folder, NEWER) == []
