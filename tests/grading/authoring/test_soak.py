"""``soak`` runs correct answers under many seeds and saves its progress; ``matrix`` lists rejections."""

import re
from collections import Counter
from pathlib import Path

import pytest

import labkit
from grading.__main__ import main
from grading.authoring import answer_runs
from grading.authoring.soak import soak
from grading.authoring.soak_inputs import inputs_digest
from grading.content.course import CourseLab
from tests.testkit.tiny import copy_course

UNLUCKY = """

@checks("90.2", "depends on luck", points=1)
def depends_on_luck(program):
    from labkit.testing.verdict import trial

    seed = int(trial().seed.split()[1])
    expect(seed < 3, f"seed {seed} is unlucky")
"""


@pytest.fixture
def lab(tmp_path: Path) -> CourseLab:
    return copy_course(tmp_path)


def test_correct_answers_pass_and_the_completed_seeds_are_saved(lab: CourseLab) -> None:
    assert list(soak(lab, 2)) == []
    assert '"done": 2' in (lab.lab.root / "build" / "soak" / "90.json").read_text()


@pytest.mark.parametrize(
    "changed", ["kit/runs/simulation.py", "datasets/orders/orders.csv", "datasets/orders/labels.json"]
)
def test_a_soak_starts_again_after_the_kit_or_a_data_set_changes(
    lab: CourseLab, monkeypatch: pytest.MonkeyPatch, changed: str
) -> None:
    monkeypatch.setattr(labkit, "__file__", str(lab.lab.root / "kit" / "__init__.py"))
    path, progress = lab.lab.root / changed, lab.lab.root / "build" / "soak" / "90.json"
    path.parent.mkdir(parents=True, exist_ok=True)
    for text, seeds, done in (("old", 2, 2), ("old", 1, 2), ("new", 1, 1)):
        path.write_text(text)
        assert list(soak(lab, seeds)) == []
        assert f'"done": {done}' in progress.read_text()


def test_a_seed_dependent_check_is_reported_on_every_run(lab: CourseLab) -> None:
    checks = lab.lab.folder / "checks.py"
    checks.write_text(checks.read_text() + UNLUCKY)
    for _ in range(2):
        found = list(soak(CourseLab(lab.lab, lab.own), 8))
        assert found
        assert all(re.fullmatch(r"seed (\d), .*: failed seed \1 is unlucky", line) for line in found)


def test_a_check_without_randomness_runs_once_per_answer(
    lab: CourseLab, monkeypatch: pytest.MonkeyPatch
) -> None:

    calls: Counter[tuple[str, int]] = Counter()
    run = answer_runs.run_check

    def counting(check, program, **options):
        calls[check.name, id(program)] += 1
        return run(check, program, **options)

    monkeypatch.setattr(answer_runs, "run_check", counting)
    list(soak(lab, 12))
    by_hand = {check.name for check in lab.checks if check.exercise == "90.2"}
    assert {times for (name, _), times in calls.items() if name in by_hand} == {1}
    assert max(calls.values()) > 1


@pytest.mark.parametrize(("more", "status"), [("", 0), (UNLUCKY, 1)])
def test_the_soak_command_lists_and_counts_failures(
    lab: CourseLab, more: str, status: int, capsys: pytest.CaptureFixture[str]
) -> None:
    checks = lab.lab.folder / "checks.py"
    checks.write_text(checks.read_text() + more)
    assert main(["--root", str(lab.lab.root), "soak", "90", "--seeds", "3"]) == status
    *findings, count = capsys.readouterr().out.splitlines()
    assert [line.partition(": ")[2] for line in findings] == (
        ["depends on luck: failed seed 3 is unlucky"] * status
    )
    assert count.startswith(f"lab 90: base seeds 1 to 3, {status} not passed, ")


def test_the_matrix_of_one_exercise_leaves_out_the_others(
    lab: CourseLab, capsys: pytest.CaptureFixture[str]
) -> None:
    command = ["--root", str(lab.lab.root), "matrix", "90"]
    assert main([*command, "90.2"]) == 0
    output = capsys.readouterr().out
    assert "double is square" in output
    assert "90.E sums survive a crash" in output
    assert "90.1" not in output
    assert "rejects nothing" not in output
    assert main([*command, "90.9"]) == 2
    assert "has no exercise '90.9'" in capsys.readouterr().err


def test_the_matrix_shows_rejections_and_checks_that_reject_nothing(
    lab: CourseLab, capsys: pytest.CaptureFixture[str]
) -> None:
    checks = lab.lab.folder / "checks.py"
    checks.write_text(checks.read_text() + '\n\n@checks("90.2", "idle")\ndef idle(program): ...\n')
    assert main(["--root", str(lab.lab.root), "matrix", "90"]) == 0
    lines = capsys.readouterr().out.splitlines()
    titles = [line[4:].strip() for line in lines[: lines.index("")]]
    rows = {line[:50].strip(): line[52:] for line in lines[lines.index("") + 2 :] if line[50:52] == "  "}
    (square,) = (row for answer, row in rows.items() if "double is square" in answer)
    assert [title for title, mark in zip(titles, square, strict=True) if mark == "X"] == [
        "90.2 double is twice", "90.E sums survive a crash",
    ]  # fmt: skip
    assert lines[-1] == "rejects nothing: idle"


ADDS = """

@checks("90.2", "it adds")
def adds(program):
    adds_up.function(program)
"""

SILENT = """

@answer("90.1", misconception="silence", rejected_by="adds")
def on_add(self, source, request): ...
"""


def test_the_matrix_runs_a_named_check_of_another_exercise(
    lab: CourseLab, capsys: pytest.CaptureFixture[str]
) -> None:
    for path, more in ((lab.lab.folder / "checks.py", ADDS), (lab.own / "wrong.py", SILENT)):
        path.write_text(path.read_text() + more)
    assert main(["--root", str(lab.lab.root), "matrix", "90"]) == 0
    said = capsys.readouterr().out
    assert "90.1 silence" in said
    assert "rejects nothing" not in said


LATE = """

@checks("90.E", "the fourth run is bad")
def fourth_run_is_bad(program):
    from labkit import System, scenarios

    def play(run):
        run.run(10)
        expect(not run.seed.endswith("/3"), "the fourth run")

    scenarios(program, System.of(1, "Counter"), play, runs=6)
"""


def test_the_matrix_shows_how_many_runs_a_check_needs(
    lab: CourseLab, capsys: pytest.CaptureFixture[str]
) -> None:
    checks = lab.lab.folder / "checks.py"
    checks.write_text(checks.read_text() + LATE)
    assert main(["--root", str(lab.lab.root), "matrix", "90", "--budget", "public"]) == 0
    assert capsys.readouterr().out.splitlines()[-1] == "needs 4 runs: the fourth run is bad"


def test_an_editors_files_do_not_restart_a_soak(lab: CourseLab) -> None:
    before = inputs_digest(lab)
    (lab.lab.folder / ".ipynb_checkpoints").mkdir()
    (lab.lab.folder / ".ipynb_checkpoints" / "checks-checkpoint.py").write_text("old")
    (lab.lab.folder / ".#checks.py").symlink_to("missing")
    assert inputs_digest(lab) == before
