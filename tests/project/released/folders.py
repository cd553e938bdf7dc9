"""Rebuild the folders that each release wrote; see ``tests/data/released/README.md``."""

import re
import shutil

import nbformat
import pytest
from nbclient import NotebookClient

from grading.__main__ import main as grader
from labkit.__main__ import main as labkit
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import cells, source

NEWER = "9999"
PASSED = {
    "3aba0b96": {
        ("24", "ada"): "24.1 24.2 24.3 24.4",
        ("24", "bob"): "24.1 24.2",
        ("25", "ada"): "25.1 25.2 25.3",
        ("25", "bob"): "25.1 25.2 25.3 25.4 25.5",
        ("26", "ada"): "26.1 26.2 26.3 26.4 26.5",
        ("26", "bob"): "26.1 26.2",
        ("27", "ada"): "27.1 27.2 27.3 27.L 27.4 27.5 27.C 27.6 27.7 27.8 27.9 27.F",
        ("27", "bob"): "27.2",
    },
    "eff5112a": {
        ("24", "ada"): "24.1 24.2 24.3 24.4",
        ("24", "bob"): "24.1 24.2",
        ("25", "ada"): "25.1 25.2 25.3 25.4 25.5",
        ("25", "bob"): "25.1 25.2 25.3 25.4 25.5",
    },
    "cc777ccb": {("24", "bob"): "24.1 24.2 24.3"},
    "0e90a72a": {
        ("01", "ada"): "1.1 1.2 1.3 1.4 1.5 1.6 1.7 1.8 1.9 1.A 1.D 1.R",
        ("01", "bob"): "1.1 1.3 1.4",
        ("08", "ada"): "8.1 8.2 8.3 8.4 8.5 8.S",
        ("09", "ada"): "9.1 9.2 9.3 9.4 9.5 9.6 9.7 9.8 9.9 9.10 9.11 9.12 9.13 9.14 9.C 9.E 9.L 9.P 9.R",
        ("10", "ada"): "10.1 10.2 10.3 10.4 10.5 10.6 10.7 10.8 10.R 10.S",
        ("24", "bob"): "24.1 24.2 24.3 24.4",
        ("29", "ada"): "29.1",
        ("29", "bob"): "",
    },
    "4b602fab": {
        ("01", "ada"): "1.1 1.2 1.3 1.4 1.5 1.6 1.7 1.8 1.9 1.A 1.D 1.R",
        ("01", "bob"): "1.1 1.2 1.3 1.4 1.5",
        ("24", "ada"): "24.1 24.2 24.3 24.4",
    },
}
"""The milestones and exercises that passed each release's public checks, by lab and student."""
FILES = {
    ("24", "ada"): ["messages.py", "primary_backup.py", "server.py"],
    ("24", "bob"): ["messages.py"],
    ("25", "ada"): ["raft.py", "state.py", "timing.py"],
    ("25", "bob"): ["state.py", "timing.py"],
}
"""The Python files of eff5112a's programs. Ada has a main file, and Bob imports his modules in a cell."""
ELECTIVE_EXERCISES = {
    "14": 9,
    "15": 12,
    "16": 10,
    "17": 8,
    "18": 7,
    "19": 9,
    "20": 9,
    "21": 8,
    "22": 7,
    "23": 7,
}
"""The number of exercises that 142a993's student solved in each lab."""


def releases(*commits):
    """Run a test once for each of these releases."""
    return pytest.mark.parametrize("release", commits)


def labs_of(release, first, last):
    """Return the parameters (lab, release) for a range of labs."""
    return [(f"{number:02}", release) for number in range(first, last + 1)]


def handout_folder(release, folder):
    """Unpack the handout, without the sources that some archives have beside it."""
    unpack(RELEASED / release / "course.tar.xz", folder)
    if (folder / "grading").exists():
        shutil.rmtree(folder / "grading")
    return folder


def student_folder(release, student, folder):
    """Unpack a student's course folder: the handout's files, overwritten by the student's own."""
    shutil.rmtree(handout_folder(release, folder) / ".labkit")
    unpack(RELEASED / release / "students.tar.xz", folder, student)
    _restore_paths(folder, ".labkit/counterexamples/*.json", b"COURSE")
    return folder


def class_folder(release, folder):
    """Unpack the instructor's class folder."""
    unpack(RELEASED / release / "class.tar.xz", folder)
    _restore_paths(folder, "grades/.last_run*.json", b"CLASS")
    _restore_paths(folder, "submitted/.homes.json", b"CLASS")
    return folder


def _restore_paths(folder, pattern, placeholder):
    for path in folder.glob(pattern):
        path.write_bytes(path.read_bytes().replace(placeholder, folder.resolve().as_posix().encode()))


def update_handout(release, folder):
    """Unpack the handout, and update it with the current grader."""
    is_from_another_clone = (handout_folder(release, folder) / ".labkit" / "source.json").exists()
    options = ["--replace"] if is_from_another_clone else []
    assert grader(["handout", str(folder), *options]) == 0
    return folder


def lab_folder(course, lab):
    """Return a lab's folder in a course folder."""
    (folder,) = course.glob(f"labs/{lab}_*")
    return folder


def notebooks(course, lab):
    """Return the notebooks of one lab in a course folder."""
    found = sorted(lab_folder(course, lab).glob("*.ipynb"))
    assert found
    return found


def texts(notebook):
    return {cell["id"]: source(cell) for cell in cells(notebook)}


def run_in_kernel(code, folder):
    """Run each string of `code` as a cell of a notebook in `folder`. Return the cells, with their outputs."""
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(text) for text in code])
    NotebookClient(notebook, timeout=300, resources={"metadata": {"path": str(folder)}}).execute()
    return notebook.cells


def marks_of_check(arguments, capsys):
    """Run ``labkit check``, and return the set of marks that each milestone's checks got."""
    capsys.readouterr()
    assert labkit(["check", "--budget", "small", *arguments]) in (0, 1)
    found = re.findall(r"(?m)^([✓✗○?]) \w+ (\d\d\.\d)", capsys.readouterr().out)
    return {id: {mark for mark, other in found if other == id} for _, id in found}
