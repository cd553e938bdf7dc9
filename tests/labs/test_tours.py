"""Every lab's guided tours: they pass on real processes, and their notebooks and recordings fit them."""

import json
import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from grading.content.course import open_lab

ROOT = Path(__file__).resolve().parents[2]
FILES = {path.relative_to(ROOT).parts[1][:2]: path for path in sorted(ROOT.glob("labs/**/tours.py"))}
TOURS = [
    (lab, variable, name)
    for lab, path in FILES.items()
    for variable, name in re.findall(
        r'^(\w+) = Tour\(\s*"(\w+)"', path.read_text(encoding="utf-8"), re.MULTILINE
    )
]
FAILURES = [
    (path.parent.name[:2], failure)
    for path in sorted(ROOT.glob("grading/labs/*/tour_failures.toml"))
    for failure in tomllib.loads(path.read_text(encoding="utf-8"))["failure"]
]
each_tour = pytest.mark.parametrize(("lab", "variable", "name"), TOURS)


def play(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", "grading.authoring.tours", *arguments],
        cwd=ROOT,
        env=os.environ | {"PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        timeout=900,
        check=False,
    )


def test_every_tour_is_discovered() -> None:
    sources = [path.read_text(encoding="utf-8") for path in FILES.values()]
    assert {*FILES} == {f"{lab:02}" for lab in (*range(14), *range(24, 28))} - {"07"}  # 07 has the explorer
    assert 0 < len(TOURS) == sum(len(re.findall(r"\bTour\(", source)) for source in sources)


@pytest.mark.slow
@each_tour
def test_a_tour_passes_with_the_reference_solution(lab: str, variable: str, name: str) -> None:
    played = play(lab, name)
    assert played.returncode == 0, played.stdout + played.stderr
    assert f"{name}: passed" in played.stdout


@pytest.mark.slow
@pytest.mark.ray
@pytest.mark.lab("09")
def test_a_tour_passes_on_ray() -> None:
    played = play("09", "replication_tour", "--ray")
    assert played.returncode == 0, played.stdout + played.stderr


def test_every_tour_of_the_learners_code_has_a_wrong_answer() -> None:
    covered = {(lab, failure["tour"]) for lab, failure in FAILURES}
    assert covered == {(lab, name) for lab, _, name in TOURS if lab != "00"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lab", "failure"),
    [pytest.param(lab, failure, id=f"{lab}-{failure['wrong']}") for lab, failure in FAILURES],
)
def test_a_tour_fails_without_its_mechanism(lab: str, failure: dict) -> None:
    played = play(lab, failure["tour"], "--wrong", failure["wrong"])
    assert f"{failure['tour']}: failed" in played.stdout, played.stdout + played.stderr
    for pattern in failure["narration"]:
        assert re.search(pattern, played.stdout), played.stdout


@each_tour
def test_a_short_cell_starts_the_tour(lab: str, variable: str, name: str) -> None:
    cells = [cell for part in open_lab(lab).parts for cell in part.cells if cell.kind == "cluster"]
    (cell,) = [cell for cell in cells if cell.name == name]
    assert f"await {variable}.start(" in cell.text
    assert len(cell.text.splitlines()) <= 3


@each_tour
def test_a_recording_has_three_to_six_steps_and_no_solution(lab: str, variable: str, name: str) -> None:
    folder = open_lab(lab).lab.folder
    raw = json.loads((folder / "recorded" / f"{name}.json").read_text(encoding="utf-8"))
    steps = re.findall(rf"^@{variable}\.step\(", FILES[lab].read_text(encoding="utf-8"), re.MULTILINE)
    assert 3 <= len(steps) <= 6
    assert len(raw["snapshots"]) == 1 + len(steps), "record the tour again"
    assert raw["snapshots"][-1]["tone"] == "passed"
    assert not raw["bundle"]["sections"]
    assert not raw["observations"]


@pytest.mark.parametrize(
    ("lab", "variable", "name"), [tour for tour in TOURS if tour[0] in ("24", "25", "26")]
)
def test_a_projects_recording_draws_only_given_messages(lab: str, variable: str, name: str) -> None:
    raw = json.loads((open_lab(lab).lab.folder / "recorded" / f"{name}.json").read_text(encoding="utf-8"))
    given = set(re.findall(r"class (\w+)", json.dumps(raw["bundle"])))
    for step in filter(None, (snapshot.get("step") for snapshot in raw["snapshots"])):
        assert {arrow["type"] for arrow in step["arrows"]} <= given
        assert not step["timers"]
        assert not any(arrow["text"] for arrow in step["arrows"])


@pytest.mark.slow
@pytest.mark.parametrize("lab", FILES)
def test_no_request_that_the_client_form_accepts_makes_a_handler_raise(lab: str) -> None:
    command = [sys.executable, "-m", "tests.labs.tour_forms", lab]
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    typed = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert (typed.returncode, typed.stdout) == (0, ""), typed.stderr
