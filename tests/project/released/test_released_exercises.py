"""Exercises and projects keep the ids, signatures and class names that stored answers depend on.

The files are described in ``tests/data/released/README.md``.
"""

import ast
import json
from pathlib import Path

import pytest

from labkit.course.files.cell_answers import Definition, parameters
from labkit.course.files.lab import load_lab
from labkit.course.program.projects.project import project_of
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import ROOT


def exercise_cells(course: Path) -> dict[str, list[str]]:
    """The ids of exercise, check and hint cells, each with the definitions that a learner has to write."""
    found = {}
    for path in course.glob("labs/*/*.ipynb"):
        for cell in json.loads(path.read_bytes())["cells"]:
            if cell["id"].startswith(("check-", "hint-")):
                found[cell["id"]] = []
            elif cell["id"].startswith("ex-"):
                body = ast.parse("".join(cell["source"])).body
                starter_classes = [node.name for node in body if isinstance(node, ast.ClassDef)]
                decorated = [
                    f"@{ast.unparse(node.decorator_list[0])} {node.name}{parameters(node)}"
                    for node in body
                    if isinstance(node, Definition) and node.decorator_list
                ]
                found[cell["id"]] = sorted(decorated or starter_classes)  # a project has no decorators
                assert found[cell["id"]], cell["id"]
    return found


@pytest.mark.parametrize(
    "archive",
    [
        "notebooks.tar.xz",
        "622ba01/course.tar.xz",
        "142a993/course.tar.xz",
        pytest.param("3aba0b96/notebooks.tar.xz", marks=pytest.mark.slow),
        pytest.param("eff5112a/notebooks.tar.xz", marks=pytest.mark.slow),
        pytest.param("cc777ccb/notebooks.tar.xz", marks=pytest.mark.slow),
        pytest.param("3ab2a09b/notebooks.tar.xz", marks=pytest.mark.slow),
        pytest.param("59056155/course.tar.xz", marks=pytest.mark.slow),
        pytest.param("0e90a72a/notebooks.tar.xz", marks=pytest.mark.slow),
    ],
)
def test_exercises_keep_their_ids_and_signatures(archive: str, tmp_path: Path) -> None:
    released, current = exercise_cells(unpack(RELEASED / archive, tmp_path)), exercise_cells(ROOT)
    assert released
    assert {id: current.get(id) for id in released} == released


def test_projects_keep_their_file_classes_and_milestones(tmp_path: Path) -> None:
    paths = sorted(unpack(RELEASED / "3aba0b96" / "course.tar.xz", tmp_path, "labs").glob("*/project.json"))
    assert len(paths) == 3
    for path in paths:
        released, current = json.loads(path.read_bytes()), project_of(load_lab(path.parent.name[:2], ROOT))
        assert (current.file, list(current.classes)) == (released["file"], released["classes"])
        assert list(current.milestones)[: len(released["milestones"])] == released["milestones"]
