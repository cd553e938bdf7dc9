"""A solved notebook gives no warning: in its kernel, after it is saved, and in the terminal."""

import os
import shutil
import time

import pytest

from grading.content.course import open_lab
from labkit.course.files.cell_kinds import exercise_of, kind_of
from labkit.course.files.cells import is_in_program
from labkit.course.files.notebook_file import read_notebook
from labkit.course.saved_work.check import main
from tests.labkit.course.first_lab import course  # noqa: F401
from tests.labkit.course.shells import shell  # noqa: F401
from tests.testkit.course_files import NOTEBOOKS, ROOT
from tests.testkit.repeats import last_of_each_lab, sampled

WITH_EXERCISES = [name for name in NOTEBOOKS if not name.startswith(("00", "01b", "07c"))]


def warnings_in(text):
    return [line for line in text.splitlines() if line.startswith("!")]


@pytest.mark.slow
@pytest.mark.parametrize("name", sampled(WITH_EXERCISES, last_of_each_lab(WITH_EXERCISES)))
def test_a_solved_notebook_gives_no_warning(shell, course, name, monkeypatch, capsys):
    lab = open_lab(name[:2])
    shutil.copytree(ROOT / "grading", course / "grading", dirs_exist_ok=True)  # for earlier notebooks
    path = course / "labs" / lab.name / name
    for other, text in lab.notebooks(solved=True).items():  # a check may need a later notebook's answer
        path.with_name(other).write_text(text, encoding="utf-8")
    monkeypatch.chdir(path.parent)
    monkeypatch.setenv("JPY_SESSION_NAME", str(path))
    cells = read_notebook(path)
    for cell in filter(is_in_program, cells):
        shell.run(cell.source, cell.id)
    check = next(cell for cell in cells if kind_of(cell.id) == "check")
    for saved_in_s in (-60, 60):  # the notebook is saved before its cells run, and then after
        os.utime(path, (time.time() + saved_in_s,) * 2)
        report = shell.run(check.source, check.id)
        assert (report[0], warnings_in(report)) == ("✓", [])
    assert main([exercise_of(check.id), name, "--budget", "small"]) == 0
    assert warnings_in(capsys.readouterr().out) == []
