"""A cell keeps its id from one build to the next."""

import pytest

from labkit.course.files.cell_digests import HISTORY_FILE
from labkit.support.errors import CourseError
from tests.testkit.updates import LAB, NOTEBOOK, build_release, exercise_cells, run_cell, snapshot, text_cell

TITLE, INTRO = text_cell("Clocks"), text_cell("Each node has its own clock, and no two agree.")
RUN, SHOW = run_cell("run = simulate(Clock, nodes=3, seed=1, loss=0.1)"), run_cell("spacetime(run)")
EXERCISE = exercise_cells("1.1", "Tick.")
FIRST = [TITLE, INTRO, RUN, SHOW, *EXERCISE, SHOW]


@pytest.fixture
def ids(tmp_path):
    return build_release(tmp_path, FIRST)


def test_a_first_build_has_the_ids_that_released_versions_gave(ids):
    assert ids[:4] == ["text-01-6fe3774f", "text-01-8f414d1b", "run-01-c8cc3143", "run-01-39cfbfd1"]


def test_inserting_removing_and_moving_cells_changes_no_other_id(ids, tmp_path):
    new = build_release(tmp_path, [text_cell("New"), TITLE, run_cell("new"), RUN, *EXERCISE, SHOW, INTRO])
    assert [new[1], *new[3:]] == [ids[0], ids[2], *ids[4:], ids[1]]
    assert not {new[0], new[2]} & set(ids), "not even the id of the removed cell is reused"


def test_an_edited_cell_keeps_its_id_next_to_an_inserted_one(ids, tmp_path):
    edited = run_cell(RUN.text.replace("seed=1", "seed=2"))
    new = build_release(tmp_path, [TITLE, INTRO, run_cell("show_source(Clock)"), edited, *FIRST[3:]])
    assert [*new[:2], *new[3:]] == ids


def test_completely_rewritten_cells_keep_their_ids(ids, tmp_path):
    assert build_release(tmp_path, [text_cell("a"), text_cell("b"), run_cell("c"), *FIRST[3:]]) == ids


def test_a_rebuild_without_the_notebook_gives_the_same_files(ids, tmp_path):
    second = [run_cell("new"), SHOW, text_cell("Clocks, reworded"), *FIRST[1:]]
    build_release(tmp_path, second)
    before = snapshot(tmp_path)
    (tmp_path / NOTEBOOK).unlink()
    build_release(tmp_path, second)
    assert snapshot(tmp_path) == before


def test_a_lab_built_without_a_history_keeps_its_ids(tmp_path):
    ids = build_release(tmp_path, FIRST, positional_ids=True)
    assert build_release(tmp_path, [text_cell("New"), *FIRST])[1:] == ids


def test_a_damaged_history_stops_the_build(ids, tmp_path):
    (tmp_path / LAB / HISTORY_FILE).write_text("<<<<<<< HEAD")
    with pytest.raises(CourseError, match="is damaged"):
        build_release(tmp_path, FIRST)
