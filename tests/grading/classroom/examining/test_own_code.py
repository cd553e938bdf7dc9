"""The code on a feedback page is the student's own, whichever release the notebook comes from."""

from types import SimpleNamespace

from grading.classroom.examining.own_cells import own_code
from grading.content.course import open_lab
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.notebook_file import read_notebook
from tests.testkit.released_data import copy_released


def test_unedited_cells_of_an_earlier_release_are_left_out(tmp_path):
    lab = open_lab("01")
    solved = copy_released("notebooks/solved", tmp_path)
    cells = read_notebook(solved / "01_messages_and_failures.ipynb")
    submission = SimpleNamespace(cells=[*cells, Cell("mine", "x = 1")])
    answers = [cell.source for cell in cells if cell.id.startswith("ex-")]
    assert [cell["source"] for cell in own_code(submission, lab)] == [*answers, "x = 1"]
