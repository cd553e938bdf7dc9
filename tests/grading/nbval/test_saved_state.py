"""Calls that need a student's saved state are left out under nbval, and all other code still runs."""

import pytest

from grading.content.course import open_lab
from grading.nbval.saved_state import without_saved_state
from labkit.command.nbval_outputs import IGNORE_OUTPUT
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.notebook_file import read_notebook

LAB = open_lab("00")


def executed(*sources):
    cells = without_saved_state(LAB, [Cell("mine", source) for source in sources])
    return [cell.source.removesuffix(IGNORE_OUTPUT).strip() for cell in cells]


@pytest.mark.parametrize(
    ("setup", "call"),
    [
        ("", 'replay("1.1", "809deabf").print_steps("n1")'),
        ("", 'debug(\n    file="é.json",\n)'),
        ("", 'solution = solution("1.1")'),
        ("", 'practice("01", answer=[1, 2])'),
        ("", '%time print(replay("1.1"))'),
        ("", 'for question in ["1.1"]:\n    debug(question)'),
        ("import labkit as kit", 'kit.replay("1.1")'),
        ("from labkit import replay as again", 'again("1.1")'),
        ('def look(): return debug("1.1")', "look()"),
    ],
)
def test_a_call_is_left_out_however_it_is_written(setup, call):
    assert executed(setup, call) == [setup, "pass"]


def test_its_result_is_not_used_until_the_name_is_assigned_again():
    cells = ['d = debug("1.1"); N = 3', "state = d.state(N)\n1 / 0", "print(state)", "d = 2", "print(d)"]
    assert executed(*cells) == ["pass; N = 3", "pass\n1 / 0", "pass", "d = 2", "print(d)"]


@pytest.mark.parametrize(
    "source",
    [
        "def table(): debug('hello')\ndef debug(text): ...\nTABLE = table()",
        "from logging import debug\ndebug('hello')",
        "log.replay()",
        "class Server:\n    def on_start(self): debug('1.1')\nSERVER = Server()",
        "replay(",
    ],
)
def test_other_code_is_unchanged(source):
    assert executed(source) == [source]


def test_the_labs_own_demonstrations_of_the_debugger_still_run():
    cells = read_notebook(LAB.lab.folder / "00b_debugging.ipynb")
    assert list(without_saved_state(LAB, cells)) == cells
