"""The labs of earlier releases, with their own given code and checks, run on the current kit.

The files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import json
from itertools import groupby
from pathlib import Path

import pytest

from grading.authoring.attempt import try_answers
from grading.authoring.execute import execute
from grading.content.course import open_lab
from tests.project.released.folders import labs_of, releases
from tests.testkit.released_data import RELEASED, read_released, unpack
from tests.testkit.repeats import last_of_each_lab, sampled

pytestmark = pytest.mark.slow

NOTEBOOKS = [
    Path(name).name for name in json.loads(read_released("622ba01/laid.json")) if name.endswith(".ipynb")
]
ANSWER_FILES = {
    "8140140": (1, 1),
    "622ba01": (None, None),
    "142a993": (0, None),
    "3aba0b96": (0, 3),
    "59056155": (1, 1),
}
"""How many of a lab's files of right answers and of wrong answers are tried. None means all."""


@pytest.mark.parametrize(
    ("id", "release"),
    [
        *labs_of("8140140", 1, 10),
        *labs_of("622ba01", 1, 13),
        *labs_of("142a993", 14, 23),
        *labs_of("3aba0b96", 24, 27),
        ("28", "59056155"),
    ],
)
def test_released_labs_are_graded_by_the_current_kit(id, release, released_course):
    """Run the released checks on the first answer of each file."""
    lab, (right, wrong) = open_lab(id, released_course), ANSWER_FILES[release]
    assert lab.files("wrong")
    for path in [*lab.files("right")[:right], *lab.files("wrong")[:wrong]]:
        tried = try_answers(lab, path, host="local", budget="small", only_named=True)
        _, verdicts = next(groupby(tried, key=lambda one: one.answer))
        assert [f"{one.title}: {one.what}" for one in verdicts if not one.ok] == []


@releases("3aba0b96")
@pytest.mark.parametrize("id", ["24", "25", "26", "27"])
def test_all_public_and_hidden_checks_are_found(release, id, released_course, tmp_path):
    """The release's grades list every check of the lab."""
    grades = unpack(RELEASED / release / "class.tar.xz", tmp_path / "grades", "grades") / "grades.json"
    record = next(one for one in json.loads(grades.read_bytes()) if one["assignment"].startswith(id))
    graded = {check["column"] for question in record["questions"].values() for check in question["checks"]}
    lab = open_lab(id, released_course)
    assert {lab.column(check) for check in lab.checks if check.runtime == "simulation"} == graded
    assert set() < lab.public < {check.name for check in lab.checks}


@releases("622ba01")
@pytest.mark.parametrize("name", sampled(NOTEBOOKS, last_of_each_lab(NOTEBOOKS)))
def test_a_released_notebook_runs_on_the_current_kit(released_course: Path, name: str) -> None:
    """The notebook as it was handed out, with its exercises solved, runs in a kernel and passes."""
    lab = open_lab(name[:2], released_course)
    notebook = json.loads((lab.lab.folder / name).read_bytes())
    for cell in notebook["cells"]:
        if cell["id"].startswith("ex-"):
            _, number, exercise = cell["id"].split("-")
            cell["source"] = lab.exercises[f"{int(number)}.{exercise}"].solved
    run = execute(lab, name, json.dumps(notebook), "solved", strict=True, cluster="recorded")
    assert run
    assert [(cell.id, cell.error, cell.stderr) for cell in run if cell.error or cell.stderr] == []
