"""A handout leaves the labs that it has not released alone, and damaged ones are repaired."""

import json
import shutil

import pytest

from labkit.course.files.minimum_kit import DECLARATION, declaration_text
from labkit.course.update import folder as updater
from labkit.course.update.record import read_record
from tests.testkit.instructor import write_files
from tests.testkit.updates import lay

CELL = {"cell_type": "markdown", "id": "text-1", "metadata": {}, "source": "Hello"}
NOTEBOOK = json.dumps({"cells": [CELL], "metadata": {}, "nbformat": 4, "nbformat_minor": 5})


def lab(number, given=""):
    files = {"given.py": f"import labkit\n{given}", "checks.py": "import labkit\n", "lab.ipynb": NOTEBOOK}
    return {f"labs/{number}_x/{name}": text for name, text in files.items()}


def contents(folder):
    return {path: path.read_bytes() for path in (folder / "labs").rglob("*") if path.is_file()}


@pytest.fixture
def folders(tmp_path, monkeypatch):
    """The installed course, a handout with lab 01, and a student's copy of the whole course."""
    labs = lab("01") | lab("02") | lab("03", 'earlier = earlier_lab("02")') | lab("04")
    course = write_files(tmp_path / "course", labs)
    handout = write_files(tmp_path / "handout", lab("01", "# the instructor's") | {"labs/.handout": ""})
    for source in (course, handout):
        write_files(source, {DECLARATION: declaration_text()})
    monkeypatch.setattr(updater, "installed_course", lambda: course)
    lay(course, tmp_path / "mine")
    notebook = tmp_path / "mine/labs/03_x/lab.ipynb"
    notebook.write_text(notebook.read_text().replace("Hello", "My work"))
    return course, handout, tmp_path / "mine"


def test_a_handout_removes_files_only_from_the_labs_that_it_has(folders):
    _, handout, mine = folders
    before = contents(mine)
    (handout / "labs/01_x/checks.py").unlink()
    assert lay(handout, mine) == []
    changed = {path.relative_to(mine).as_posix() for path, _ in before.items() ^ contents(mine).items()}
    assert changed == {"labs/.handout", "labs/01_x/given.py", "labs/01_x/checks.py"}


@pytest.mark.parametrize("from_handout", [True, False])
def test_labs_whose_code_was_deleted_recover_at_the_next_update(folders, from_handout):
    course, handout, mine = folders
    lay(handout, mine)
    shutil.rmtree(mine / "labs/04_x")  # the student does not want it, and no other lab uses it
    whole, record = contents(mine), read_record(mine)
    for name in [name for name in record.known if name.startswith(("labs/02", "labs/03", "labs/04"))]:
        del record.known[name], record.delivered[name]  # as the faulty updater did
    record.save(mine)
    shutil.rmtree(mine / "labs/02_x")
    for path in mine.glob("labs/03_x/*.py"):
        path.unlink()
    for _ in range(2):
        lay(handout if from_handout else course, mine)
        assert contents(mine) == whole


def test_files_that_macos_and_windows_add_to_a_handout_are_ignored(folders):
    _, handout, mine = folders
    names = ["labs/01_x/._lab.ipynb", "labs/.DS_Store", "labs/01_x/Thumbs.db", "labs/__MACOSX/x"]
    write_files(handout, dict.fromkeys(names, "\0\5\26\7"))
    assert lay(handout, mine) == []
    assert not [name for name in names if (mine / name).exists()]


def test_an_unreleased_lab_keeps_its_notes_and_recovers_them_with_its_code(folders):
    course, handout, mine = folders
    notes = {"labs/notes/02_x.md": "Notes", "labs/notes/figures/02_run.svg": "<svg/>"}
    write_files(course, notes | {"labs/02_x/lab.ipynb": NOTEBOOK.replace("Hello", "[N](../notes/02_x.md)")})
    lay(course, mine)
    lay(handout, mine)
    assert {name: (mine / name).read_text() for name in notes} == notes
    shutil.rmtree(mine / "labs/notes")
    (mine / "labs/02_x/given.py").unlink()
    lay(handout, mine)
    assert {name: (mine / name).read_text() for name in notes} == notes
