"""The counterexamples that earlier releases saved open whole, and replay with the same results.

The files are described in ``tests/data/released/README.md``.
"""

import json
from pathlib import Path

import nbformat
import pytest

from grading.content.course import open_lab
from labkit.__main__ import main as labkit
from labkit.course.checking.runner import check_bundle
from labkit.course.files.lab import lab_of, load_lab
from labkit.loading.sections import Section
from labkit.nodes.plain_data.classes import program_classes
from labkit.reports.counterexample import Counterexample
from tests.project.released.folders import NEWER, class_folder, releases, run_in_kernel, student_folder
from tests.testkit.released_data import RELEASED, copy_released, released_names
from tests.testkit.updates import run_update

pytestmark = pytest.mark.slow

FIRST_COUNTEREXAMPLES = [*released_names("graded/counterexamples"), *released_names("kept/counterexamples")]
WRONG_ANSWERS = {
    (release, name): answer
    for release in ("622ba01", "142a993")
    for name, answer in json.loads((RELEASED / release / "wrong_answers.json").read_bytes()).items()
}
COUNTEREXAMPLES = {
    ("9.8", "cc777ccb"): ("bob", "a5b96893"),  # a unit test
    ("9.R", "cc777ccb"): ("bob", "3bb72a2e"),  # a schedule
    ("24.4", "cc777ccb"): ("bob", "bca8bbbe"),  # a sweep
    ("9.8", "3ab2a09b"): ("bob", "c181a966"),  # a unit test
    ("9.R", "3ab2a09b"): ("bob", "11742268"),  # a schedule
    ("24.1", "3ab2a09b"): ("ada", "bd710cd5"),  # a timed run that stalls
    ("24.4", "3ab2a09b"): ("bob", "68ad08e7"),  # a timed run that is unsafe
    ("9.8", "5002c2c1"): ("bob", "03f82e13"),  # a unit test
    ("9.R", "5002c2c1"): ("bob", "11742268"),  # a schedule
    ("25.4", "5002c2c1"): ("bob", "58a7769f"),  # a timed run that is unsafe
    ("24.1", "3f3225f1"): ("bob", "40bcfca6"),  # a timed run that stalls
    ("1.2", "0e90a72a"): ("bob", "7bfbb4ee"),  # a unit test
    ("29.1", "0e90a72a"): ("bob", "1f97e4cf"),  # a run with crashes
}


def unpack_counterexample(release, exercise, folder):
    student, name = COUNTEREXAMPLES[exercise, release]
    return student_folder(release, student, folder) / ".labkit" / "counterexamples" / f"{name}.json"


def reference_solution(lab):
    solved = open_lab(lab)
    return solved.program(solved.submitted(), [])


def read_counterexample(lab, path):
    classes = program_classes(reference_solution(lab).load().namespace)
    return Counterexample.from_encoded(json.loads(path.read_bytes()), classes)


@releases("8140140")
@pytest.mark.parametrize("name", FIRST_COUNTEREXAMPLES, ids=lambda name: Path(name).stem)
def test_a_counterexample_replays_on_the_current_code(course: Path, name: str) -> None:
    """On the reference solution, the check that originally failed passes or is inconclusive."""
    path = copy_released(name, course / Path(name).name)
    exercise = json.loads(path.read_text())["check"]
    lab = lab_of(exercise, course)
    solved = open_lab(lab.id)
    report = check_bundle(lab, solved.program(solved.submitted(), ()), exercise, budget="small", file=path)
    assert report.verdicts
    assert {verdict.status for verdict in report.verdicts} <= {"passed", "unknown"}, str(report)


@pytest.mark.parametrize(("release", "name"), WRONG_ANSWERS)
def test_a_counterexample_fails_only_the_answer_that_caused_it(release, course, name):
    path, wrong = course / ".labkit" / "counterexamples" / f"{name}.json", WRONG_ANSWERS[release, name]
    exercise = json.loads(path.read_bytes())["check"]
    lab = lab_of(exercise, course)
    reference = open_lab(lab.id)

    def replay(sections, exercises):
        program = reference.program([*reference.submitted(), *sections], exercises)
        (verdict,) = check_bundle(lab, program, exercise, budget="small", file=path).verdicts
        return verdict.status

    assert replay([Section(*one) for one in wrong["sections"]], wrong["exercises"]) == "failed"
    assert replay([], []) == "passed"


@releases("cc777ccb")
def test_a_counterexample_keeps_its_name_conflicts_and_leaders(release, tmp_path):
    path = unpack_counterexample(release, "9.R", tmp_path)

    example = read_counterexample("09", path)

    assert example.name == path.stem
    assert [(origin.step, origin.node) for origin in example.replicas.origins] == [(16, "n1"), (27, "n3")]
    cells = [cell for table in example.replicas.tables for cell in table.cells]
    assert [cell.text for cell in cells if cell.is_conflict] == ["tea", "jam"]
    assert "n3" in example.steps[-1].leaders_after


@releases("3ab2a09b")
def test_a_counterexample_keeps_its_name_and_the_order_of_its_effects(release, tmp_path):
    path = unpack_counterexample(release, "9.R", tmp_path)

    example = read_counterexample("09", path)

    assert example.name == path.stem
    vote = max(example.steps, key=lambda step: len(step.effects))
    assert [effect.kind for effect in vote.effects] == ["save", "cancel_timer", "save", "set_timer", "send"]
    assert vote.effects[2].text == "saves voted_for = 'n1'"
    assert list(vote.effects[-1].peers) == ["n1"]


@releases("5002c2c1")
@pytest.mark.parametrize("exercise", ["9.8", "9.R", "25.4"])
def test_a_counterexample_keeps_its_name_and_message_labels(release, exercise, tmp_path):
    path = unpack_counterexample(release, exercise, tmp_path)

    example = read_counterexample(exercise.partition(".")[0].zfill(2), path)

    assert example.name == path.stem
    labels = [[step.label, *(effect.label for effect in step.effects)] for step in example.steps]
    assert labels == json.loads(path.read_bytes())["labels"]


@releases("3ab2a09b")
def test_a_stall_keeps_its_name_and_evidence(release, tmp_path):
    path = unpack_counterexample(release, "24.1", tmp_path)

    example = read_counterexample("24", path)

    assert example.name == path.stem
    assert example.key_steps(3)
    assert "`not source.startswith('c')` was false" in example.text()


@pytest.mark.parametrize(("exercise", "release"), COUNTEREXAMPLES)
def test_a_counterexample_still_fails_the_students_program(
    exercise, release, updated_handout, tmp_path, monkeypatch, capsys
):
    path = unpack_counterexample(release, exercise, tmp_path)
    monkeypatch.chdir(tmp_path)
    run_update(updated_handout, tmp_path, NEWER)

    status = labkit(["check", exercise, "--budget", "small", "--replay", str(path)])

    assert status == 1
    assert "broken rule" in capsys.readouterr().out


@pytest.mark.parametrize(("exercise", "release"), COUNTEREXAMPLES)
def test_a_counterexample_passes_the_reference_solution(exercise, release, updated_handout, tmp_path):
    lab = exercise.partition(".")[0].zfill(2)
    path = unpack_counterexample(release, exercise, tmp_path)
    run_update(updated_handout, tmp_path, NEWER)
    program = reference_solution(lab)

    report = check_bundle(load_lab(lab, tmp_path), program, exercise, budget="small", file=path)

    assert [verdict.status for verdict in report.verdicts] == ["passed"]


@releases("0e90a72a")
def test_every_counterexample_of_a_student_or_the_grader_replays(
    release, updated_folder, tmp_path, monkeypatch, capsys
):
    monkeypatch.chdir(folder := updated_folder("bob"))
    graded = class_folder(release, tmp_path / "class") / "grades" / "counterexamples" / "bob"
    paths = [*folder.glob(".labkit/counterexamples/*.json"), *graded.glob("*/*.json")]
    assert len(paths) == 9
    for path in paths:
        stored = json.loads(path.read_bytes())
        lab = lab_of(stored["check"], folder)
        capsys.readouterr()

        labkit(["check", stored["check"], "--budget", "small", "--replay", str(path)])

        output = " ".join(capsys.readouterr().out.split())
        if stored["setup"]["name"] in open_lab(lab.id).public:
            assert output.count("✗") == 1, output
            report = check_bundle(lab, reference_solution(lab.id), stored["check"], budget="small", file=path)
            assert [verdict.status for verdict in report.verdicts] == ["passed"], path.name
        else:
            assert "It comes from a hidden check" in output


@releases("3f3225f1")
def test_the_counterexample_of_a_direct_search_opens_in_the_debugger(updated_folder):
    folder = updated_folder("bob") / "labs"
    (cell,) = nbformat.read(folder / "chain.ipynb", as_version=4).cells
    classes = cell.source.rpartition("\n")[0]
    code = "from labkit import debug\ndebug(file='.labkit/counterexamples/9bb31fbb.json')"

    shown = run_in_kernel([classes, code], folder)[-1].outputs[-1].data["text/plain"]

    assert "Step 8 of 8: c3 receives" in shown
    assert "read() = None by c3 cannot be ordered" in shown
