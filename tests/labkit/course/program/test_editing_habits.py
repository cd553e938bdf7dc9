"""A check judges the notebook that the grader will get, and names the cell that makes it fail."""

import json
import os

import pytest

from grading.content.course import all_labs, open_lab
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.lab import load_lab
from labkit.course.files.notebook_file import NOTEBOOK_BYTES_MAX, cells_in
from labkit.course.program import progress_file
from labkit.course.program.current import checked_bundle, current_program
from labkit.course.program.drafts import replaced_code
from labkit.course.program.notebook_program import NotebookProgram
from labkit.course.program.run_order import RunOrder
from tests.labkit.course.first_lab import SETUP, course, solutions  # noqa: F401
from tests.labkit.course.saved_work.hand_in_folder import NOTEBOOK, folder, run, write  # noqa: F401
from tests.labkit.course.shells import shell  # noqa: F401
from tests.labkit.course.tiny_kernel import kernel, tiny  # noqa: F401
from tests.testkit.tiny import ADD, DOUBLE

HEADER = '@exercise("1.1", into=EchoServer)\ndef on_echo(self, source, request):\n'
RIGHT = HEADER + "    self.send(source, EchoReply(request.text))\n"
WRONG = HEADER + "    pass\n"
STUB = HEADER + '    raise NotImplementedError("Exercise 1.1")\n'
WITH_HELPER = RIGHT.replace("request.text", "told(request.text)")
HELPER = "def told(text):\n    return text\n"
WRONG_HELPER = "def told(text):\n    return ''\n"
FUNCTION = '@exercise("1.1")\n' + HELPER
CHECK = 'check("1.1")'
EXERCISE, COPY = "ex-01-1", "4b1f0a77"
TWO_COPIES = "exercise 1.1 has two copies"
UNSAVED = "This result depends on a new cell"
TOLD_TWICE = "told is defined twice"
TOLD_LOST = "told is no longer in your saved notebooks"
RAFT = "class Raft(Node):\n    def on_start(self):\n        self.term = 0\n"
RAFT_STUB = "class Raft(Node):\n    def on_start(self):\n        raise NotImplementedError\n"


@pytest.fixture
def save(shell, tmp_path, monkeypatch):
    """``save({id: source})`` saves the notebook. The disk's clock is years behind the kernel's."""
    path = tmp_path / "01.ipynb"
    monkeypatch.setenv("JPY_SESSION_NAME", str(path))

    def save(sources, as_text=()):
        time = path.stat().st_mtime + 1 if path.exists() else 1e9
        cells = [
            {"id": id, "cell_type": "markdown" if id in as_text else "code", "source": source}
            for id, source in {"setup-01-1": SETUP, **sources}.items()
        ]
        path.write_text(json.dumps({"nbformat": 4, "cells": cells}))
        os.utime(path, (time, time))

    save({EXERCISE: STUB})
    shell.run(SETUP, "setup-01-1")
    return save


def checked(shell):
    """Return the mark of the check's report, and its warnings up to their first comma or full stop."""
    report = shell.run(CHECK, "check-01-1")
    warnings = [line[2:] for line in report.splitlines() if line.startswith("! ")]
    return report[0], [warning.split(", ")[0].split(". ")[0] for warning in warnings]


@pytest.mark.slow
def test_a_tick_says_if_the_notebook_is_too_large_for_the_grader(shell, save):
    shell.run(RIGHT, EXERCISE)
    save({EXERCISE: RIGHT, "large": " " * NOTEBOOK_BYTES_MAX})
    assert checked(shell) == ("✓", ["The grader cannot read this notebook"])
    save({EXERCISE: RIGHT})
    assert checked(shell) == ("✓", [])


@pytest.mark.slow
@pytest.mark.parametrize("id", [EXERCISE, None])
@pytest.mark.parametrize("layout", ["{answer}\n{check}", "report = {check}\n{answer}\nreport"])
def test_a_check_in_the_answers_cell_judges_that_cell(shell, save, id, layout):
    cells = [layout.format(answer=answer, check=CHECK) for answer in (RIGHT, WRONG, RIGHT)]
    assert [shell.run(cell, id)[0] for cell in cells] == ["✓", "✗", "✓"]


@pytest.mark.slow
def test_a_check_judges_the_cell_that_imports_labkit(shell):
    assert shell.run(SETUP + RIGHT + CHECK, COPY)[0] == "✓"


@pytest.mark.slow
def test_a_check_in_a_helpers_cell_judges_that_helper_unless_it_is_an_experiment(shell, save):
    shell.run(WITH_HELPER, EXERCISE)
    assert shell.run(WRONG_HELPER + CHECK, COPY)[0] == "✗"
    assert shell.run(HELPER + CHECK, COPY)[0] == "✓"
    assert shell.run(WRONG_HELPER + CHECK, "run-01-0a0a0a0a")[0] == "✓"


@pytest.mark.slow
def test_a_saved_draft_that_never_ran_is_judged_and_named(shell, save):
    save({EXERCISE: WRONG, COPY: WRONG})
    assert checked(shell) == ("✗", [])
    shell.run(RIGHT, EXERCISE)  # not saved yet
    assert checked(shell) == ("✗", [TWO_COPIES])
    report = shell.run(CHECK, "check-01-1")
    assert "(a cell below exercise 1.1, line 2: `def on_echo(self, source, request):`)" in report
    assert "Keep the right code in the exercise's own cell, delete the copy, and save." in report
    shell.run(RIGHT, COPY)
    assert checked(shell) == ("✓", [])


@pytest.mark.slow
def test_an_unsaved_draft_counts_until_the_notebook_is_saved_without_it(shell, save):
    shell.run(WRONG, COPY)
    shell.run(RIGHT, EXERCISE)
    assert checked(shell) == ("✗", [TWO_COPIES, UNSAVED])
    save({EXERCISE: RIGHT})
    assert checked(shell) == ("✓", [])


@pytest.mark.slow
def test_a_draft_is_given_a_position_only_once_it_is_saved(shell, save):
    save({"own": HELPER, EXERCISE: WITH_HELPER})
    shell.run(WRONG_HELPER, COPY)
    assert "(a cell that you added since the last save, line 1: `def told" in shell.run(CHECK, "check-01-1")
    save({"own": HELPER, COPY: WRONG_HELPER, EXERCISE: WITH_HELPER})
    assert "(a cell above the first exercise, line 1: `def told" in shell.run(CHECK, "check-01-1")
    save({"own": WRONG_HELPER, EXERCISE: WITH_HELPER, "check-01-1": CHECK, COPY: HELPER})
    assert "below its check (a cell below exercise 1.1, line 1: `def told" in shell.run(CHECK, "check-01-1")


@pytest.mark.slow
def test_a_half_typed_cell_that_was_saved_is_quoted_below_a_failure(shell, save):
    save({EXERCISE: WRONG, COPY: "x = 1\nids = [1, 2"})
    assert "line 2: '[' was never closed, in `ids = [1, 2`" in shell.run(CHECK, "check-01-1")


@pytest.mark.slow
def test_a_draft_of_a_helper_is_judged_and_named(shell, save):
    save({"own": HELPER, COPY: WRONG_HELPER, EXERCISE: WITH_HELPER})
    shell.run(HELPER, "own")
    shell.run(WITH_HELPER, EXERCISE)
    assert checked(shell) == ("✗", [TOLD_TWICE])
    shell.run(WRONG_HELPER, COPY)
    save({"own": HELPER, EXERCISE: WITH_HELPER})
    assert checked(shell) == ("✓", [])


@pytest.mark.slow
@pytest.mark.parametrize(("original", "draft", "marks"), [(RIGHT, WRONG, "✗✓"), (WRONG, RIGHT, "✓✗")])
@pytest.mark.parametrize("order", [(EXERCISE, COPY), (COPY, EXERCISE)])
@pytest.mark.parametrize("remedy", ["delete", "turn into text"])
def test_a_removed_draft_is_neither_judged_nor_mentioned(shell, save, original, draft, marks, order, remedy):
    cells = {EXERCISE: original, COPY: draft}
    save(cells)
    for id in order:
        shell.run(cells[id], id)
    assert checked(shell) == (marks[0], [TWO_COPIES] if draft == WRONG else [])
    save({EXERCISE: original} if remedy == "delete" else cells, as_text=[COPY])
    assert checked(shell) == (marks[1], [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("helper", "answer"),
    [
        (HELPER, WITH_HELPER),
        ("from builtins import str as told", WITH_HELPER),
        ("EchoServer.told = staticmethod(str)", WITH_HELPER.replace("told", "self.told")),
    ],
)
def test_a_deleted_helper_is_named(shell, save, helper, answer):
    shell.run(helper, COPY)
    shell.run("def unused(): ...", "scratch")
    shell.run(answer, EXERCISE)
    assert checked(shell) == ("✓", [UNSAVED])
    save({EXERCISE: answer})
    mark, warnings = checked(shell)
    assert (mark, [warning for warning in warnings if "no longer" in warning]) == ("✗", [TOLD_LOST])


@pytest.mark.slow
def test_an_answer_is_judged_as_saved_whether_or_not_it_has_run(shell, save):
    save({EXERCISE: RIGHT})
    assert checked(shell) == ("✓", [])
    shell.run(RIGHT, EXERCISE)
    save({EXERCISE: WRONG})
    assert checked(shell) == ("✗", [])
    shell.run(STUB, EXERCISE)
    assert "not written yet: replace the raise line" in shell.run(CHECK, "check-01-1")


@pytest.mark.slow
def test_merged_copies_are_judged_as_the_grader_reads_them(shell, save):
    shell.run(WRONG, COPY)
    shell.run(RIGHT, EXERCISE)
    save({"merged": RIGHT + WRONG})
    assert checked(shell) == ("✗", [])


@pytest.mark.slow
def test_an_answer_that_moved_to_a_new_cell_is_no_copy(shell, save):
    shell.run(WRONG, EXERCISE)
    save({EXERCISE: WRONG})
    shell.run(HELPER + WITH_HELPER, "merged")
    assert checked(shell) == ("✓", [UNSAVED])
    save({"merged": HELPER + WITH_HELPER})
    assert checked(shell) == ("✓", [])


@pytest.mark.slow
def test_a_leftover_stub_does_not_replace_the_answer(shell, save):
    save({COPY: RIGHT, EXERCISE: STUB})
    assert checked(shell) == ("✓", [])


@pytest.mark.slow
def test_new_cells_load_before_the_cells_that_need_them(shell, save):
    save({EXERCISE: STUB, "check-01-1": CHECK})
    shell.run("convert = repr", "first")
    shell.run("chosen = convert", "second")
    shell.run("told = chosen\n" + WITH_HELPER, EXERCISE)
    assert checked(shell)[0] == "✗"
    shell.run("convert = str", "first")
    assert checked(shell) == ("✓", [UNSAVED])


@pytest.mark.slow
def test_an_experiment_below_the_check_does_not_break_it(shell, save):
    save({EXERCISE: HELPER + WITH_HELPER, "check-01-1": CHECK, COPY: WRONG_HELPER})
    shell.run(WRONG_HELPER, COPY)
    assert checked(shell) == ("✓", [])


@pytest.mark.slow
def test_an_editor_with_its_own_cell_ids_judges_the_edited_answer(shell, save, monkeypatch):
    monkeypatch.setattr("labkit.course.program.exercise.recorder._cells", {})
    save({EXERCISE: WRONG, "check-01-1": CHECK})
    for answer, mark in (RIGHT, "✓"), (WRONG + "    pass", "✗"), (WRONG, "✗"):
        shell.run(answer, "vscode-notebook-cell:/01.ipynb#W1")
        report = shell.run(CHECK, "vscode-notebook-cell:/01.ipynb#W2")
        assert (report[0], TWO_COPIES in report) == (mark, False)


@pytest.mark.slow
def test_an_answer_that_became_text_says_how_to_turn_it_back(shell, save):
    shell.run(RIGHT, EXERCISE)
    save({EXERCISE: RIGHT}, as_text=[EXERCISE])
    assert checked(shell) == ("○", ["exercise 1.1 is in a text cell"])


@pytest.mark.slow
def test_replay_and_debug_run_the_program_that_the_check_judged(shell, save):
    save({EXERCISE: RIGHT, COPY: WRONG + "    print('draft')"})
    shell.run(RIGHT, EXERCISE)
    assert checked(shell) == ("✗", [TWO_COPIES])
    assert TWO_COPIES in shell.run('replay("1.1")', "own")
    assert "draft" in shell.run('debug("1.1").prints', "own")
    save({EXERCISE: RIGHT})
    assert shell.run('replay("1.1")', "own")[0] == "✓"


@pytest.mark.slow
def test_a_part_stores_only_the_answers_above_its_check(shell, save):
    save({f"ex-01-{id[2:]}": source for id, source in solutions().items()})
    assert shell.run('check("1.R")', "check-01-R")[0] == "✓"
    stored = progress_file.kept(load_lab("01"))["answers"]
    assert ("1.6" in stored, "1.9" in stored) == (True, False)


def causes(cells, question="1.1"):
    program = NotebookProgram(load_lab("01"), [Cell(id, source) for id, source in cells.items()])
    return [warning.partition(", ")[0] for warning in program.possible_causes(question)]


@pytest.mark.parametrize(
    ("upper", "lower", "cause"),
    [
        (RIGHT, WRONG, TWO_COPIES),
        (HELPER + WITH_HELPER, WRONG_HELPER + WITH_HELPER, TOLD_TWICE),
        (RIGHT, RIGHT + "# a comment", None),
        (RIGHT, STUB, None),
        (STUB, RIGHT, None),
        (WRONG + RIGHT, RIGHT, None),
        (RIGHT, WRONG.replace("1.1", "1.2"), None),
        (RIGHT, WRONG.replace("on_echo", "on_other"), None),
    ],
)
def test_only_copies_that_the_grader_chooses_between_are_named(course, upper, lower, cause):
    assert causes({EXERCISE: upper, COPY: lower}) == ([cause] if cause else [])


@pytest.mark.parametrize(
    ("cells", "is_named"),
    [
        ({EXERCISE: FUNCTION, COPY: WRONG_HELPER}, True),
        ({EXERCISE: HELPER + WITH_HELPER, COPY: WRONG_HELPER}, True),
        ({"own": "told = str", EXERCISE: WITH_HELPER, COPY: "told = repr"}, True),
        ({COPY: WRONG_HELPER, EXERCISE: FUNCTION}, False),
        ({EXERCISE: HELPER + WITH_HELPER, COPY: HELPER}, False),
        ({EXERCISE: HELPER + WITH_HELPER, COPY: "told = staticmethod(told)"}, False),
        ({EXERCISE: HELPER + RIGHT, COPY: WRONG_HELPER}, False),
        ({EXERCISE: FUNCTION, "run-01-0a1b2c3d": WRONG_HELPER}, False),
        ({EXERCISE: FUNCTION, "check-01-1": CHECK, COPY: WRONG_HELPER}, False),
        ({EXERCISE: FUNCTION, COPY: FUNCTION.replace("return text", "raise NotImplementedError")}, False),
        ({EXERCISE: FUNCTION.replace("return text", "raise NotImplementedError"), COPY: HELPER}, False),
        ({EXERCISE: RIGHT, COPY: WRONG.partition("\n")[2]}, False),
    ],
)
def test_a_draft_without_a_decorator_is_named_if_it_replaces_needed_code(course, cells, is_named):
    assert causes(cells) == ([TOLD_TWICE] if is_named else [])


@pytest.mark.slow
def test_a_projects_draft_is_judged_and_named_until_it_is_deleted(shell, save, course, monkeypatch):
    monkeypatch.chdir(course / "labs" / "25_raft_project")
    lab = load_lab("25")
    save({"ex-25-1": RAFT, COPY: RAFT.replace("0", "1")})
    shell.run(RAFT, "ex-25-1")
    assert "self.term = 1" in checked_bundle(lab, "25.1").sections[-2].source
    assert current_program(lab).possible_causes("25.1")[0].startswith("Raft is defined twice")
    save({"ex-25-1": RAFT, COPY: RAFT_STUB})
    assert not any("self.term = 1" in section.source for section in checked_bundle(lab, "25.1").sections)
    assert current_program(lab).possible_causes("25.1") == []


@pytest.mark.slow
def test_a_projects_cell_can_load_its_own_class(shell, course, monkeypatch):
    monkeypatch.chdir(course / "labs" / "25_raft_project")
    shell.run("from labkit import Node, load_project", "setup-25-1")
    for term in "12":
        cell = RAFT + f"    TERM = {term}\nproject = load_project()\nproject.Raft.TERM"
        assert shell.run(cell, "ex-25-1") == term


@pytest.mark.slow
def test_a_cell_that_loads_the_program_does_not_load_itself_forever(shell, save):
    cell = (
        "from labkit.course.files.lab import load_lab\n"
        "from labkit.course.program.current import current_bundle\n"
        "problems = current_bundle(load_lab('01')).load().problems\n"
        "problems"
    )
    assert "this line runs your program" in shell.run(cell, COPY)


@pytest.mark.parametrize(
    ("draft", "cause"),
    [
        (DOUBLE.replace("2 *", "3 *"), "exercise 90.2 has two copies"),
        ("def double(number):\n    return None", "double is defined twice"),
    ],
)
def test_hand_in_names_a_draft(write, run, draft, cause):
    path = write(NOTEBOOK, ex1=ADD, ex2=DOUBLE)
    notebook = json.loads(path.read_text())
    index = [cell["id"] for cell in notebook["cells"]].index("check-90-2")
    notebook["cells"].insert(index, {"id": COPY, "cell_type": "code", "metadata": {}, "source": draft})
    path.write_text(json.dumps(notebook))
    _, output = run()
    assert "✗ 90.2" in output
    assert f"! {cause}, and only the last one counts (a cell below exercise 90.2, line " in output
    assert ", and save." in output


def test_hand_in_names_a_helper_that_was_deleted_after_its_answer_passed(write, run, kernel, monkeypatch):
    answer = DOUBLE.replace("2 * number", "twice(number)")
    kernel.run("def twice(number):\n    return 2 * number", COPY)
    kernel.run(answer, "ex-90-2")
    kernel.run('check("90.2")', "check-90-2")
    monkeypatch.setattr("labkit.course.program.exercise.recorder._cells", {})  # a terminal has no kernel
    write(NOTEBOOK, ex1=ADD, ex2=answer)
    assert "! twice is no longer in your saved notebooks" in run()[1]


@pytest.mark.slow
@pytest.mark.parametrize("id", all_labs())
def test_no_solved_notebook_has_a_draft(id, tmp_path):
    lab = open_lab(id)
    for name, text in lab.notebooks(solved=True).items():
        cells = cells_in(text.encode(), tmp_path / name)
        order = RunOrder(cells, vars(lab.given))
        assert list(replaced_code(order, question="")) == []


@pytest.mark.slow
def test_another_editor_says_that_a_result_depends_on_an_unsaved_cell(shell, save):
    save({EXERCISE: RIGHT})
    shell.run("unrelated = 1", "a1")
    assert checked(shell) == ("✓", [])
    shell.run(WITH_HELPER, EXERCISE)
    shell.run(HELPER, COPY)
    assert checked(shell) == ("✓", [UNSAVED])
    save({EXERCISE: WITH_HELPER, COPY: HELPER})
    assert checked(shell) == ("✓", [])
