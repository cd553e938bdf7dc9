"""``--only-lab`` with some of a lab's notebooks."""

import csv

import pytest

from grading.classroom.configuration.adaptation import Adaptation
from grading.classroom.configuration.weights import Weights, questions_in
from grading.content.course import ROOT, open_lab
from grading.nbval.selection import Selection, parse_selection
from labkit.support.errors import CourseError
from tests.grading.nbval.class_runs import run
from tests.testkit.sample_class import prefixed, save, with_answers

pytestmark = pytest.mark.slow
FIRST, SECOND = "02a_clocks.ipynb", "02b_order.ipynb"


@pytest.mark.parametrize(
    ("text", "letters"),
    [
        ("09", "abcdefg"),
        ("9", "abcdefg"),
        ("09a", "a"),
        ("09c,09a,09b", "abc"),
        ("9A, 09b,09b,", "ab"),
        ("09b_log.ipynb", "b"),
        ("09a,09", "abcdefg"),
    ],
)
def test_the_names_select_notebooks(text, letters):
    selection = parse_selection(text, ROOT)
    chosen = [name for name in selection.lab.cells_by_notebook if name not in selection.left_out]
    assert (selection.lab_id, "".join(name[2] for name in chosen)) == ("09", letters)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("09z", "only the notebooks 09a, 09b"),
        ("08a,09a", "labs 08 and 09"),
        ("77a", "77"),
        ("09a,b", "'b'"),
        (",", "names no lab"),
        (" ", "names no lab"),
        ("01b", "only optional notebooks"),
        ("09g", "only optional notebooks"),
    ],
)
def test_a_selection_that_cannot_be_graded_is_refused(text, message):
    adaptation = Adaptation(labs={"09": Weights(["09g_transfer.ipynb"])})
    with pytest.raises(CourseError, match=message):
        parse_selection(text, ROOT).narrowed(adaptation)


def test_an_empty_option_selects_every_lab():
    assert parse_selection("", ROOT) == Selection()


def questions(row):
    return {name: points for name, points in row.items() if name[0].isdigit()}


def test_the_first_weeks_notebook_has_its_own_maximum_and_no_failures(tmp_path):
    lab = open_lab("02")
    first_week = questions_in(lab, FIRST)
    notebooks = with_answers(lab, lambda cell: cell.solved if cell.name in first_week else cell.released)
    save(notebooks, tmp_path / "submitted/ada")
    save({FIRST: notebooks[FIRST]}, tmp_path / "submitted/bob")
    (tmp_path / "course.toml").write_text('[points]\n"2.1" = 7\n"2.9" = 1\n[labs.02]\nscale = 2')

    result = run(tmp_path, "--only-lab", "02a", "--points-csv", "points.csv", "--lab-budget=small")

    assert result.status == 0, result.text
    for row in result.rows.values():
        assert (row["total"], row["flags"]) == (row["max_points"], "")
        assert questions(row).keys() == set(first_week)
    with (tmp_path / "points.csv").open() as file:
        assert {row["question"] for row in csv.DictReader(file)} == set(first_week)


def test_the_points_equal_those_of_the_whole_lab_if_an_answer_uses_an_earlier_notebooks_helper(tmp_path):
    lab = open_lab("02")
    using, wrong = list(lab.parts[1].exercises)[:2]

    def answer(cell):
        if cell.name == "2.1":
            return f"def helper(): pass\n{cell.solved}"
        return {using: prefixed(cell.solved, "helper()"), wrong: cell.released}.get(cell.name, cell.solved)

    notebooks = with_answers(lab, answer)
    for cell in notebooks[SECOND]["cells"]:  # without this call, an optional notebook is not loaded
        cell["source"] = cell["source"].replace("use_answers(", "print(")
    save(notebooks, tmp_path / "submitted/ada")

    options = ("--lab-budget=small",)
    whole, part = (run(tmp_path, "--only-lab", name, *options).rows["ada"] for name in ("02", "02b"))

    assert questions(part) == {question: whole[question] for question in questions_in(lab, SECOND)}
    assert float(part[using]) == lab.points[using]
    assert float(part[wrong]) == 0
    assert float(part["max_points"]) == sum(lab.points[question] for question in questions(part))
