"""A course folder of release 3aba0b96 gives the same results on the current kit, before and after an update.

Each project is written once in notebook cells and once in a file, and one of the two is half finished. The
files are described in ``tests/data/released/README.md``.
"""

from __future__ import annotations

import json
import re

import nbformat
import pytest
from nbclient import NotebookClient

from labkit.__main__ import main
from labkit.notebook.course.lab import load_lab
from labkit.notebook.program import answers
from labkit.notebook.study.predictions import saved_guess
from tests.testkit.released_3aba0b96 import (
    NEWER,
    PASSED,
    notebooks,
    released_handout,
    student_folder,
    update_from_current_handout,
)
from tests.testkit.updates import ROOT, cells, run_update, snapshot, source

PROGRAM_FILES = {"ada": ["raft.py", "sharded_store.py"], "bob": ["primary_backup.py"]}


def passed_in(folder, lab, capsys):
    """Run ``labkit check`` on a lab's notebooks, and return the ids whose checks all pass."""
    capsys.readouterr()
    for path in notebooks(folder, lab):
        assert main(["check", "--budget", "small", str(path)]) in (0, 1)
    marks = re.findall(rf"(?m)^([✓✗○?]) \w+ ({lab}\.\w+)", capsys.readouterr().out)
    return {id for _, id in marks} - {id for mark, id in marks if mark != "✓"}


def texts(notebook):
    return {cell["id"]: source(cell) for cell in cells(notebook)}


@pytest.mark.slow
@pytest.mark.parametrize("student", PROGRAM_FILES)
def test_progress_and_predictions_are_read(student, tmp_path, monkeypatch):
    monkeypatch.chdir(student_folder(student, tmp_path))
    for lab in ("24", "25", "26", "27"):
        assert set(answers.kept(load_lab(lab))["passed"]) == set(PASSED[lab, student].split())
    assert answers.find(load_lab("27"), "27.2")[0] == answers.OWN
    assert saved_guess("24", "unacknowledged") == "backup"


@pytest.mark.slow
@pytest.mark.parametrize(("lab", "student"), [one for one in PASSED if one != ("26", "bob")])
def test_the_same_checks_pass_without_an_update(lab, student, tmp_path, capsys):
    """The half-finished project 26 is slow to fail, so only the kernel test runs it without an update."""
    assert passed_in(student_folder(student, tmp_path), lab, capsys) == set(PASSED[lab, student].split())


@pytest.mark.slow
@pytest.mark.parametrize(("lab", "student"), PASSED)
def test_the_same_checks_pass_after_an_update(lab, student, tmp_path, capsys):
    update_from_current_handout(folder := student_folder(student, tmp_path / student))
    assert passed_in(folder, lab, capsys) == set(PASSED[lab, student].split())


@pytest.mark.slow
@pytest.mark.parametrize("student", PROGRAM_FILES)
def test_an_update_keeps_the_students_work_and_replaces_the_rest(student, tmp_path):
    old, folder = (student_folder(student, tmp_path / name) for name in ("old", "updated"))
    handout = update_from_current_handout(folder)

    own_files = [path for name in ["*.zip", *PROGRAM_FILES[student]] for path in old.glob(f"labs/*/{name}")]
    assert len(own_files) == 4 + len(PROGRAM_FILES[student])
    state = [path for path in old.glob(".labkit/*/*") if path.is_file()]
    for path in [*own_files, *state]:
        assert (folder / path.relative_to(old)).read_bytes() == path.read_bytes(), path.name

    released = released_handout(tmp_path / "released")
    for name in (path.relative_to(old) for path in old.glob("labs/2*/*.ipynb")):
        stubs = texts(released / name)
        own = {id: text for id, text in texts(old / name).items() if text != stubs.get(id)}
        assert texts(folder / name) == texts(handout / name) | own, name
        nbformat.validate(json.loads((folder / name).read_bytes()))

    # A check file left at its old path would be loaded in addition to the current one.
    code = {name: data for name, data in snapshot(folder / "labs").items() if name.endswith((".py", ".old"))}
    for path in own_files:
        code.pop(path.relative_to(old / "labs").as_posix(), None)
    assert code == {name: data for name, data in snapshot(handout / "labs").items() if name.endswith(".py")}
    assert run_update(handout, folder, NEWER) == []


@pytest.mark.slow
@pytest.mark.parametrize("is_updated", [False, True], ids=["released", "updated"])
@pytest.mark.parametrize(("lab", "student"), [("24", "bob"), ("25", "ada"), ("26", "bob")])
def test_a_half_finished_project_runs_in_a_kernel(lab, student, is_updated, tmp_path, monkeypatch):
    """An update keeps edited cells, so every import that the released notebook shows must still work."""
    folder = student_folder(student, tmp_path / student)
    (path,) = notebooks(folder, lab)
    released_code = "\n".join(source(cell) for cell in cells(path) if cell["cell_type"] == "code")
    imports = re.findall(r"(?m)^from \S+ import [\w, ]+$", released_code)
    if is_updated:
        update_from_current_handout(folder)
    last = PASSED[lab, student].split()[-1]
    failing = f"{lab}.{int(last[-1]) + 1}"
    own = [text for id, text in texts(path).items() if id.startswith(("setup-", "ex-", "own-messages"))]
    code = [
        *own,
        f"assert check({last!r}, budget='small').passed",
        f"assert replay({failing!r}).has_failed",
        f"assert debug({failing!r}).trace",
        "load_project()",
        *imports,
    ]
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("LABKIT_STRICT", "0")
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(text) for text in code])
    NotebookClient(notebook, timeout=300, resources={"metadata": {"path": str(path.parent)}}).execute()
