"""An update migrates the old imports in the learner's cells and files, after a backup."""

import json

import pytest

from labkit.course.files.lab_contents import Lab
from labkit.course.program.check_history import Standing, standing
from labkit.course.update.folder_update import BACKUPS
from labkit.course.update.old_imports import RENAMED_IN_LABS
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from tests.testkit.instructor import write_files
from tests.testkit.updates import (
    LAB,
    NOTEBOOK,
    ROOT,
    build_release,
    editing,
    own_cell,
    run_cell,
    run_update,
    snapshot,
    sources,
    strip,
    text_cell,
)

OLD = "from labkit import dice"
NEW = "from labkit import seeded_random as dice"
CELLS = [text_cell("Intro"), run_cell("first = 1"), run_cell("second = 2")]


@pytest.fixture
def course(tmp_path):
    build_release(tmp_path / "course", CELLS)
    return write_files(tmp_path / "course", {f"{LAB}/scorecard.py": "released = True"})


@pytest.fixture
def mine(course, tmp_path):
    run_update(course, tmp_path / "mine")
    return tmp_path / "mine"


def add_cell(folder, text):
    with editing(folder / NOTEBOOK) as notebook:
        notebook["cells"].append(own_cell("own", text))


def move_scorecard(course):
    (course / LAB / "scorecard.py").unlink()
    write_files(course, {f"{LAB}/support/scorecard.py": "released = True"})


@pytest.mark.parametrize("has_ids", [True, False])
@pytest.mark.parametrize("has_changed", [True, False])
def test_a_kept_cell_is_migrated_once_after_a_backup(course, mine, has_changed, has_ids):
    add_cell(mine, OLD)
    with editing(mine / NOTEBOOK) as notebook:
        strip(notebook, ids=not has_ids, metadata=False)
    before = (mine / NOTEBOOK).read_bytes()
    if has_changed:
        build_release(course, [text_cell("Introduction"), *CELLS[1:]])

    assert "old imports replaced in 1 cell" in run_update(course, mine)[0]
    assert sources(mine / NOTEBOOK) == [*sources(course / NOTEBOOK), NEW]
    assert list(snapshot(mine / BACKUPS).values()) == [before]
    after = snapshot(mine)
    assert (run_update(course, mine), snapshot(mine)) == ([], after)


def test_edited_cells_keep_their_order_and_markdown_is_not_migrated(course, mine):
    with editing(mine / NOTEBOOK) as notebook:
        notebook["cells"].reverse()
        notebook["cells"][0]["source"] = notebook["cells"][2]["source"] = OLD
    run_update(course, mine)
    assert sources(mine / NOTEBOOK) == [NEW, "first = 1", OLD]


def test_a_cell_with_its_released_text_is_left_unedited(course, mine):
    build_release(course, [*CELLS, run_cell(OLD)])
    run_update(course, mine)
    assert run_update(course, mine) == []
    assert sources(mine / NOTEBOOK) == sources(course / NOTEBOOK)


def test_own_files_are_migrated_with_their_encoding_and_line_endings(course, mine):
    untouched = {f"{LAB}/{name}": OLD for name in ("env/pyvenv.cfg", "env/a.py", ".hidden/a.py", "notes.txt")}
    write_files(mine, untouched | {f"{LAB}/tests/test_mine.py": ""})
    path, content = mine / LAB / "tests/test_mine.py", f"# caf\xe9\r\n{OLD}\r\n".encode("latin-1")
    path.write_bytes(content)

    (notice,) = run_update(course, mine)
    assert "tests/test_mine.py: old imports were replaced" in notice
    assert path.read_bytes() == content.replace(OLD.encode(), NEW.encode())
    assert list(snapshot(mine / BACKUPS).values()) == [content]
    assert {name: (mine / name).read_text() for name in untouched} == untouched
    assert run_update(course, mine) == []


def test_own_notebooks_are_migrated_unless_they_need_nothing_or_are_damaged(course, mine):
    def notebook(source):
        return json.dumps({"cells": [{"cell_type": "code", "source": source}], "metadata": {"é": 1}})

    untouched = {f"{LAB}/current.ipynb": notebook(NEW), f"{LAB}/damaged.ipynb": notebook(OLD)[:-1]}
    write_files(mine, untouched | {f"{LAB}/scratch.ipynb": notebook(OLD)})

    (notice,) = run_update(course, mine)
    assert "scratch.ipynb: old imports were replaced" in notice
    assert json.loads((mine / LAB / "scratch.ipynb").read_bytes()) == json.loads(notebook([NEW]))
    assert list(snapshot(mine / BACKUPS).values()) == [notebook(OLD).encode()]
    assert {name: (mine / name).read_text() for name in untouched} == untouched


@pytest.mark.parametrize("is_edited", [True, False])
def test_the_import_of_a_moved_module_follows_it(course, mine, is_edited):
    add_cell(mine, "from scorecard import released\nimport scorecard, traces")
    if is_edited:
        write_files(mine, {f"{LAB}/scorecard.py": "mine = True"})
    move_scorecard(course)
    run_update(course, mine)
    assert sources(mine / NOTEBOOK)[-1] == (
        "from support.scorecard import released\nimport support.scorecard as scorecard, traces"
    )
    assert (mine / LAB / "scorecard.py").exists() == is_edited


def test_the_import_of_an_own_module_with_a_moved_name_stays(course, mine):
    move_scorecard(course)
    run_update(course, mine)
    write_files(mine, {f"{LAB}/scorecard.py": "mine = True"})
    add_cell(mine, "from scorecard import mine")
    assert run_update(course, mine) == []


@pytest.mark.parametrize("new", RENAMED_IN_LABS.values())
def test_a_moved_module_exists_in_a_lab(new):
    package, module = new.split(".")[:2]
    assert any(ROOT.glob(f"labs/2[4-7]_*/{package}/{module}.py"))


def test_a_saved_answer_still_counts_as_passed(mine):
    answer = f'{OLD}\n@exercise("1.1")\ndef roll(): return dice(1)'
    progress = {"answers": {"1.1": {"source": answer, "own": []}}, "passed_code": {"1.1": "of the old text"}}
    write_files(mine, {".labkit/answers/01.json": json.dumps(progress)})
    program = Bundle(sections=(Section("cell", answer.replace(OLD, NEW)),))
    assert standing(Lab("01", mine / LAB), program, "1.1") is Standing.PASSED
