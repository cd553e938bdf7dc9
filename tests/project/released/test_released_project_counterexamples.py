"""The counterexamples that earlier releases saved for labs 24 to 27 still lead to the same runs.

The files are described in ``tests/data/released/README.md``.
"""

import json
import os

import pytest

from grading.authoring.programs import bundle_of, designs, open_project, read_program
from grading.content.course import open_lab
from labkit import debug
from labkit.course.checking import failures
from labkit.course.checking.runner import check_bundle
from labkit.course.files.lab import lab_of, load_lab
from labkit.course.program import answers
from labkit.course.program.projects.project import program_bundle, project_of
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample_file import read_counterexample
from labkit.testing.verdict import run_check
from tests.project.released.folders import marks_of_check, notebooks, releases
from tests.testkit.project_experiments import experiments_of
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import ROOT, cells, source

KEPT_A_CLUSTER_OF_ONE = ("agreement", "restarts", "key_value_service")


def course_of(release, student, tmp_path):
    """Return the student's saved files, and the current course with the student's ``.labkit`` folder."""
    saved, course = (
        unpack(RELEASED / release / "students.tar.xz", tmp_path / "saved", student),
        tmp_path / "course",
    )
    course.mkdir()
    (saved / ".labkit").rename(course / ".labkit")
    for name in ("labs", "datasets", "grading"):
        (course / name).symlink_to(ROOT / name)
    return saved, course


def programs(lab, saved):
    """Return the student's program, which caused the counterexamples, and the reference solution."""
    notebook = notebooks(saved, lab.id)[0]
    own = [source(cell) for cell in cells(notebook) if cell["id"] in ("own-messages", f"ex-{lab.id}-1")]
    if project := project_of(lab):
        file = notebook.with_name(project.file)
        text = file.read_text(encoding="utf-8") if file.exists() else "\n\n".join(own)
        return program_bundle(lab, text), program_bundle(lab, answers.course_answer(lab, f"{lab.id}.1"))
    solved = open_lab(lab.id)
    wrong = solved.program([*solved.submitted(), Section("exercise 27.1", own[0])], ["27.1"])
    return wrong, solved.program(solved.submitted(), [])


def replay(lab, program, path):
    exercise = json.loads(path.read_bytes())["check"]
    (verdict,) = check_bundle(lab, program, exercise, budget="small", file=path).verdicts
    return verdict


def replay_file(lab, program_file, path):
    loaded = bundle_of(lab, read_program(program_file)).load()
    program = LocalProgram(loaded.namespace)
    example = read_counterexample(path, program)
    check = failures.originating_check(lab.checks_over(loaded.given), program, example)
    return run_check(check, program, replaying=example)


@releases("3aba0b96")
@pytest.mark.slow
@pytest.mark.parametrize(
    ("id", "student", "count"), [("24", "bob", 8), ("25", "ada", 9), ("26", "bob", 27), ("27", "bob", 2)]
)
def test_a_counterexample_fails_its_program_and_passes_the_reference(release, id, student, count, tmp_path):
    saved, course = course_of(release, student, tmp_path)
    lab, every = load_lab(id, course), sorted(course.glob(".labkit/counterexamples/*.json"))
    paths = [path for path in every if json.loads(path.read_bytes())["check"].startswith(id)]
    assert len(paths) == count
    both, paths = programs(lab, saved), paths[:9]  # a replay in lab 26 takes half a second
    statuses = {path.stem: [replay(lab, program, path).status for program in both] for path in paths}
    assert statuses == {path.stem: ["failed", "passed"] for path in paths}


@releases("3aba0b96")
@pytest.mark.slow
@pytest.mark.parametrize(("id", "student"), [("24", "bob"), ("25", "ada"), ("27", "bob")])
def test_counterexamples_from_the_grader_replay(release, id, student, tmp_path):
    """A student cannot rerun a hidden check, so the replay of its counterexample shows the saved steps."""
    saved, course = course_of(release, student, tmp_path)
    lab, public = load_lab(id, course), open_lab(id).public
    wrong, reference = programs(lab, saved)
    folder = unpack(
        RELEASED / release / "class.tar.xz", tmp_path / "graded", f"grades/counterexamples/{student}"
    )
    are_public = set()
    for path in sorted(folder.glob(f"{id}_*/*.json")):
        stored, verdict = json.loads(path.read_bytes()), replay(lab, wrong, path)
        are_public.add(is_public := stored["setup"]["name"] in public)
        if is_public:
            assert (verdict.status, replay(lab, reference, path).status) == ("failed", "passed"), path.name
        else:
            assert (verdict.status, len(verdict.counterexample.steps)) == ("unknown", len(stored["steps"]))
    assert are_public == {True, False}


@releases("3aba0b96")
def test_the_latest_failure_is_the_recorded_one_and_not_the_newest_file(release, tmp_path):
    _, course = course_of(release, "bob", tmp_path)
    records = sorted(course.glob(".labkit/latest_failures/*.txt"))
    assert len(records) == 6
    for record in records:
        expected = course / ".labkit" / "counterexamples" / f"{record.read_text()}.json"
        os.utime(expected, (0, 0))
        assert failures.path_of(lab_of(record.stem, course), record.stem, "", None) == expected


@releases("eff5112a")
@pytest.mark.slow
@pytest.mark.parametrize("milestone", ["24.3", "24.4"])
def test_a_counterexample_fails_until_the_program_is_complete(milestone, updated_folder, monkeypatch, capsys):
    ada, bob = updated_folder("ada"), updated_folder("bob")
    monkeypatch.chdir(bob)
    assert marks_of_check([milestone, "--replay"], capsys) == {milestone: {"✗"}}
    latest = (bob / ".labkit" / "latest_failures" / f"{milestone}.txt").read_text()
    monkeypatch.chdir(ada)
    saved = bob / ".labkit" / "counterexamples" / f"{latest}.json"
    assert marks_of_check([milestone, "--replay", str(saved)], capsys) == {milestone: {"✓"}}


@releases("eff5112a")
@pytest.mark.slow
def test_the_saved_run_of_a_students_test_opens_in_the_debugger(updated_folder, monkeypatch):
    monkeypatch.chdir(folder := updated_folder("bob"))
    saved = folder / ".labkit" / "counterexamples" / "5e2196c8.json"
    assert "sources" in json.loads(saved.read_bytes())["setup"]
    assert "Reply(3, 'aa')" in repr(debug(file=saved))


@releases("3ab2a09b")
@pytest.mark.slow
@pytest.mark.parametrize(("id", "count"), [("24", 3), ("25", 12), ("26", 3)])
def test_a_counterexample_fails_its_program_on_its_cluster_and_passes_the_reference(
    release, id, count, tmp_path
):
    lab = open_project(id)
    paths = sorted(unpack(RELEASED / release / "projects.tar.xz", tmp_path, id).glob("*/*.json"))
    assert len(paths) == count
    for path in paths:
        saved = json.loads(path.read_bytes())
        verdict = replay_file(lab, path.with_name("program.py"), path)
        assert verdict.rejects, path
        assert verdict.counterexample.setup["nodes"] == saved["setup"]["nodes"], path
        assert replay_file(lab, designs(lab)["reference"], path).passed, path


@releases("3ab2a09b")
@pytest.mark.slow
@pytest.mark.parametrize("id", ["24", "25", "26"])
def test_every_experiment_keeps_its_number(release, id, tmp_path):
    """A saved counterexample finds its experiment by number, so add new ones at the end of a check."""
    released = json.loads(
        (unpack(RELEASED / release / "projects.tar.xz", tmp_path, id) / "experiments.json").read_bytes()
    )
    current = experiments_of(id)
    assert released.keys() == current.keys()
    for name, expected in released.items():
        if id == "25" and name not in KEPT_A_CLUSTER_OF_ONE:
            expected = [[scenario, max(nodes, 3)] for scenario, nodes in expected]
        assert current[name][: len(expected)] == expected, name
