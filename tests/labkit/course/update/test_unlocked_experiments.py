"""An update makes the experiments of an existing course folder editable."""

import nbformat
import pytest

from labkit.course.files.cell_kinds import kind_of
from tests.project.released.folders import NEWER, student_folder, update_handout
from tests.testkit.updates import (
    NOTEBOOK,
    build_release,
    cells,
    editing,
    exercise_cells,
    own_cell,
    run_cell,
    run_update,
    snapshot,
    sources,
    strip,
    text_cell,
)

EXPERIMENTS = ("run", "chart", "cluster")


def locked(path):
    return [cell["id"] for cell in cells(path) if cell["metadata"].get("editable") is False]


@pytest.fixture
def folders(tmp_path):
    """A course, and a student's folder in which the experiments are read-only."""
    course, folder = tmp_path / "course", tmp_path / "student"
    build_release(course, [text_cell("Intro"), run_cell("a = 1"), *exercise_cells("1.1", "R"), run_cell("b")])
    run_update(course, folder, "1")
    with editing(folder / NOTEBOOK) as notebook:
        for cell in notebook["cells"]:
            if kind_of(cell["id"]) == "run":
                cell["metadata"]["editable"] = False
    return course, folder


def test_unlocking_keeps_the_order_and_the_students_own_lock(folders):
    course, folder = folders
    with editing(folder / NOTEBOOK) as notebook:
        notebook["cells"].reverse()
        notebook["cells"].append(notebook["cells"][0] | {"id": "pasted"})
        notebook["cells"].append(own_cell("mine", "c = 3") | {"metadata": {"editable": False}})
    before = sources(folder / NOTEBOOK)

    assert len(run_update(course, folder)) == 1

    assert sources(folder / NOTEBOOK) == before
    assert [kind_of(id) for id in locked(folder / NOTEBOOK)] == ["check", "text", "own"]
    assert locked(folder / NOTEBOOK)[-1] == "mine"
    updated = snapshot(folder)
    assert run_update(course, folder) == []
    assert snapshot(folder) == updated


def test_a_notebook_without_ids_is_unlocked_and_stays_valid(folders):
    course, folder = folders
    with editing(folder / NOTEBOOK) as notebook:
        strip(notebook, metadata=False)
    run_update(course, folder)
    assert [kind_of(id) for id in locked(folder / NOTEBOOK)] == ["text", "check"]
    nbformat.validate(nbformat.read(folder / NOTEBOOK, as_version=4))


@pytest.mark.slow
def test_every_experiment_of_a_released_folder_is_unlocked(tmp_path):
    folder = student_folder("3f3225f1", "bob", tmp_path / "bob")
    paths = sorted(folder.glob("labs/[0-9]*/*.ipynb"))
    assert all(any(kind_of(id) in EXPERIMENTS for id in locked(path)) for path in paths)

    run_update(update_handout("3f3225f1", tmp_path / "handout"), folder, NEWER)

    for path in paths:
        assert {kind_of(id) for id in locked(path)}.isdisjoint(EXPERIMENTS)
        experiments = [cell for cell in cells(path) if kind_of(cell["id"]) in EXPERIMENTS]
        assert all(cell["metadata"]["nbgrader"]["locked"] for cell in experiments)
