"""Using answers from earlier notebooks and labs in a later program."""

import json
import shutil

import pytest

from labkit.course.checking.check import check
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.lab import load_lab
from labkit.course.program import answers
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.earlier import earlier_lab, use_answers
from labkit.course.program.earlier_cells import OtherNotebooks
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import LocalProgram, Unwritten
from labkit.testing.node_harness import node_harness
from tests.labkit.course.first_lab import SETUP, course, notebook, solutions, wrong  # noqa: F401


@pytest.mark.slow
def test_a_later_notebook_uses_the_students_passing_answers(notebook, capsys):
    notebook("own", "def twice(x):\n    return x")
    notebook("ex-01-1", solutions()["1.1"])
    assert check("1.1").passed
    recorder.__init__()
    use_answers("1.1", "1.2")
    assert capsys.readouterr().out.splitlines()[-1] == "1.1: your answer; 1.2: reference solution"
    own, first, second = recorder.sections()
    assert own.source.startswith("def twice")
    assert first.source == solutions()["1.1"]
    assert (first.name, second.name) == ("exercise 1.1", "exercise 1.2")
    notebook("setup-01-1", SETUP)
    assert check("1.2").passed


@pytest.mark.slow
def test_a_failing_answer_is_not_saved(notebook, capsys):
    _, text = wrong("everybody should hear it")
    notebook("ex-01-1", f'@exercise("1.1", into=EchoServer)\n{text}')
    check("1.1")
    recorder.__init__()
    use_answers("1.1")
    assert capsys.readouterr().out.splitlines()[-1] == "1.1: reference solution"


@pytest.mark.slow
def test_a_saved_notebook_includes_the_answers_named_in_its_setup_cell(notebook):
    setup = Cell("setup-01-1", SETUP + 'use_answers("1.1", "1.2")')
    cells = [setup, Cell("ex-01-3", "x = 1")]
    named = [cell.id for cell in OtherNotebooks(load_lab("01"), cells, (), ()).with_earlier_answers(cells)]
    assert named == ["setup-01-1", "ex-01-1", "ex-01-2", "ex-01-3"]


LATER = """
from labkit import earlier_lab

lab01 = earlier_lab("01")


class Parrot(lab01.EchoServer):
    pass
"""


@pytest.mark.slow
def test_a_lab_builds_on_the_answers_of_an_earlier_one(notebook, course):
    bundle = Bundle(LATER, (), answers.bases(LATER, course))
    again = Bundle.from_encoded(json.loads(json.dumps(bundle.encoded())))
    assert again == bundle
    program, parrot = parrot_of(again)
    parrot.deliver("c1", program.classes["Echo"]("hello"))
    assert parrot.sent == [("c1", program.classes["EchoReply"]("hello"))]


def parrot_of(bundle):
    program = LocalProgram(bundle.load().namespace)
    return program, node_harness(program, "Parrot", "n1", clients=("c1",))


@pytest.mark.slow
def test_a_missing_answer_from_an_earlier_lab_raises_unwritten(notebook, course):
    shutil.rmtree(course / "grading")
    program, parrot = parrot_of(Bundle(LATER, (), answers.bases(LATER, course)))
    with pytest.raises(Unwritten, match=r"Exercise 1\.1"):
        parrot.deliver("c1", program.classes["Echo"]("hello"))


@pytest.mark.slow
def test_a_notebook_lists_the_missing_answers_from_earlier_labs(notebook, course, capsys):
    earlier_lab("01")
    assert capsys.readouterr().out == ""
    shutil.rmtree(course / "grading")
    earlier_lab("01")
    assert "This lab builds on exercises 1.1" in capsys.readouterr().out
