"""Updating the real lab 01, starting from the folders that released versions wrote."""

import json
import shutil
import signal
import subprocess
import sys
from dataclasses import replace

import nbformat
import pytest

from grading.content.source import read_source
from labkit.__main__ import main
from labkit.course.update.course_files import learners_files
from tests.testkit.released_data import RELEASED, copy_released, unpack
from tests.testkit.updates import (
    LAB,
    NOTEBOOK,
    ROOT,
    build_release,
    cells,
    copy_lab,
    editing,
    index_of,
    own_cell,
    run_cell,
    run_update,
    snapshot,
    source,
    sources,
    strip,
    text_cell,
)

pytestmark = pytest.mark.slow

ANSWER = (
    '@exercise("1.1", into=EchoServer)\ndef on_echo(self, source, request):\n    reply(self, source, request)'
)
HELPER = "def reply(node, source, request):\n    node.send(source, EchoReply(request.text))"
KILLED_UPDATE = """
import os, signal, sys
from pathlib import Path
from labkit.course.update.folder import update
replace, calls = os.replace, []
def replace_or_die(*arguments):
    calls.append(arguments)
    if len(calls) == int(sys.argv[3]):
        os.kill(os.getpid(), signal.SIGKILL)
    replace(*arguments)
os.replace = replace_or_die
list(update(Path(sys.argv[1]), Path(sys.argv[2]), "2"))
"""


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    """The labs of each released commit."""
    first = unpack(RELEASED / "course.tar.xz", tmp_path_factory.mktemp("8140140"))
    second = unpack(RELEASED / "622ba01" / "course.tar.xz", tmp_path_factory.mktemp("622ba01"))
    return {"8140140": unpack(RELEASED / "notebooks.tar.xz", first), "622ba01": second}


@pytest.fixture
def course(tmp_path):
    return copy_lab(ROOT, tmp_path / "course")


@pytest.fixture
def lab_cells():
    """The source cells of lab 01 that are handed out."""
    (part,) = read_source([ROOT / "grading" / "labs" / "01_messages_and_failures" / "source.py"])
    return list(part.cells)


@pytest.fixture(params=["8140140", "622ba01", "622ba01 without its record", "this release"])
def mine(request, released, course, tmp_path):
    """A learner's folder, with an answer to exercise 1.1 and a helper function above it."""
    folder = tmp_path / "mine"
    if request.param == "this release":
        run_update(course, folder, "1")
    else:
        copy_lab(released[request.param[:7]], folder)
    if request.param == "622ba01":
        copy_released("622ba01/laid.json", folder / ".labkit" / "laid.json")
    with editing(folder / NOTEBOOK) as notebook:
        at = index_of(notebook, "ex-01-1")
        notebook["cells"][at]["source"] = ANSWER
        notebook["cells"].insert(at, own_cell("helper", HELPER))
    return folder


def expected(course):
    """The release's cells, with the learner's helper and answer in the place of exercise 1.1."""
    release = cells(course / NOTEBOOK)
    return [t for c in release for t in ([HELPER, ANSWER] if c["id"] == "ex-01-1" else [source(c)])]


def rewritten(lab_cells):
    """Every text differs, two cells are new and one is gone."""
    new = [
        replace(cell, text=f"# Rewritten {number}.")
        if cell.kind in ("markdown", "run", "predict", "chart", "cluster")
        else replace(cell, text=cell.text.replace('    """', '    """New: ', 1) + "\n# changed")
        for number, cell in enumerate(lab_cells)
    ]
    return [*new[:2], text_cell("New text."), run_cell("new = 1"), *new[2:7], *new[8:]]


@pytest.mark.parametrize("positional_ids", [False, True])
def test_inserted_cells_shift_nothing(course, mine, lab_cells, positional_ids):
    new = [*lab_cells[:2], text_cell("New text."), run_cell("new = 1"), *lab_cells[2:]]
    build_release(course, new, positional_ids=positional_ids)
    run_update(course, mine)
    assert sources(mine / NOTEBOOK) == expected(course)
    nbformat.validate(json.loads((mine / NOTEBOOK).read_bytes()))


@pytest.mark.parametrize("lost", ["nothing", "ids", "metadata", "both"])
def test_a_release_that_rewrites_every_cell(course, mine, lab_cells, lost):
    if lost != "nothing":
        with editing(mine / NOTEBOOK) as notebook:
            strip(notebook, ids=lost != "metadata", metadata=lost != "ids")
    before = (mine / NOTEBOOK).read_bytes()
    build_release(course, rewritten(lab_cells))
    said = run_update(course, mine)
    assert sources(mine / NOTEBOOK) == expected(course)
    assert [path.read_bytes() for path in (mine / ".labkit" / "backups").rglob("*.ipynb")] == [before]
    assert any("the requirements of exercise 1.1 have changed" in line for line in said)
    assert '"""New: Send' in (mine / LAB / "01_messages_and_failures-changes.md").read_text()
    assert not list(mine.rglob("*.old")), "unedited files of earlier releases are recognised"
    assert run_update(course, mine) == []


def test_an_update_that_is_overwritten_by_an_open_tab_is_applied_again(course, mine, lab_cells):
    in_the_tab = (mine / NOTEBOOK).read_bytes()
    build_release(course, rewritten(lab_cells))
    run_update(course, mine)
    (mine / NOTEBOOK).write_bytes(in_the_tab)
    run_update(course, mine)
    assert sources(mine / NOTEBOOK) == expected(course)


def test_a_learners_cell_stays_above_its_exercise_when_the_text_above_it_is_removed(course, mine, lab_cells):
    at = next(index for index, cell in enumerate(lab_cells) if cell.kind == "exercise")
    del lab_cells[at - 1]
    lab_cells[at + 3] = replace(lab_cells[at + 3], text="# Edited.")
    build_release(course, lab_cells)
    run_update(course, mine)
    assert sources(mine / NOTEBOOK) == expected(course)


def test_a_deleted_cell_stays_deleted_and_an_edited_one_stays_edited(course, mine, lab_cells):
    with editing(mine / NOTEBOOK) as notebook:
        del notebook["cells"][index_of(notebook, "hint-01-2")]
        notebook["cells"][index_of(notebook, "run-01-c8cc3143")]["source"] = "my_experiment()"
    build_release(course, [*lab_cells[:2], run_cell("new = 1"), *lab_cells[2:]])
    run_update(course, mine)
    release = {cell["id"]: source(cell) for cell in cells(course / NOTEBOOK)}
    texts = [text for text in expected(course) if text != release["hint-01-2"]]
    texts[texts.index(release["run-01-c8cc3143"])] = "my_experiment()"
    assert sources(mine / NOTEBOOK) == texts


@pytest.mark.parametrize("mine", ["622ba01"], indirect=True)
def test_an_update_killed_at_any_write_ends_like_an_uninterrupted_one(course, mine, lab_cells, tmp_path):
    build_release(course, rewritten(lab_cells))
    with (mine / LAB / "given.py").open("a") as file:
        file.write("# mine\n")
    (course / LAB / "given.py").write_text("# new\n")
    uninterrupted = shutil.copytree(mine, tmp_path / "uninterrupted")
    run_update(course, uninterrupted)
    for number in range(1, 30):
        folder = shutil.copytree(mine, tmp_path / str(number))
        done = subprocess.run([sys.executable, "-c", KILLED_UPDATE, course, folder, str(number)], cwd=ROOT)
        if done.returncode == 0:
            break
        assert done.returncode == -signal.SIGKILL
        run_update(course, folder)
        assert snapshot(folder) == snapshot(uninterrupted)
    assert 7 < number < 29


def test_a_notebook_built_with_its_solutions_keeps_them(course, lab_cells, tmp_path):
    """Its nbgrader checksums cover the solutions, so they look like unedited cells."""
    folder = copy_lab(ROOT, tmp_path / "mine")
    copy_released("notebooks/solved/01_messages_and_failures.ipynb", folder / NOTEBOOK)
    answers = [source(cell) for cell in cells(folder / NOTEBOOK) if cell["id"].startswith("ex-")]
    build_release(course, rewritten(lab_cells))
    run_update(course, folder)
    assert [source(cell) for cell in cells(folder / NOTEBOOK) if cell["id"].startswith("ex-")] == answers
    assert not any("NotImplementedError" in answer for answer in answers)


@pytest.mark.parametrize("mine", ["622ba01"], indirect=True)
def test_a_notebook_with_duplicates_from_the_old_merge_is_repaired(course, mine):
    with editing(mine / NOTEBOOK) as notebook:
        notebook["cells"][20:20] = [notebook["cells"][4], notebook["cells"][5]]
    run_update(course, mine)
    assert sources(mine / NOTEBOOK) == expected(course)


@pytest.mark.parametrize("mine", ["622ba01"], indirect=True)
def test_a_failing_check_points_to_changed_requirements(course, mine, lab_cells, capsys):
    build_release(course, rewritten(lab_cells))
    run_update(course, mine)
    pointer = "the requirements of exercise 1.1 changed"
    main(["check", "--budget", "small", str(mine / NOTEBOOK)])
    assert pointer not in capsys.readouterr().out, "the answer still passes"
    with editing(mine / NOTEBOOK) as notebook:
        notebook["cells"][index_of(notebook, "helper")]["source"] = "def reply(*_): pass"
    main(["check", "--budget", "small", str(mine / NOTEBOOK)])
    assert pointer in capsys.readouterr().out


@pytest.mark.parametrize("commit", ["8140140", "622ba01"])
def test_updating_an_unedited_released_course_gives_the_current_course(released, commit, tmp_path):
    folder = tmp_path / "mine"
    shutil.copytree(released[commit] / "labs", folder / "labs")
    said = run_update(ROOT, folder)
    assert [line for line in said if "kept" in line or "Yours" in line] == []
    for name, path in learners_files(ROOT).items():
        if name.endswith(".ipynb"):
            assert cells(folder / name) == cells(path), name
        else:
            assert (folder / name).read_bytes() == path.read_bytes(), name
