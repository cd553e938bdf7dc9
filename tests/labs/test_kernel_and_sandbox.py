"""Whatever a student's editing habits, a check in a real kernel agrees with the grader's sandbox.

One kernel goes through all habits in a seeded order, each on a random exercise, so it also keeps the code of
the earlier ones.
"""

import ast
import json
import os
import random
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from jupyter_client.blocking import BlockingKernelClient
from jupyter_client.manager import start_new_kernel

from grading.classroom.examining.examiner import Examiner
from grading.classroom.examining.work import Work
from grading.classroom.reading.answer_cells import repaired
from grading.content.course import CourseLab, open_lab
from grading.untrusted.judge import judging
from labkit.course.files.cell_kinds import Cell, exercise_of, kind_of
from labkit.course.files.notebook_file import cells_in, read_notebook
from tests.grading.untrusted.markers import needs_sandbox
from tests.testkit.course_files import ROOT
from tests.testkit.repeats import sampled

TIMEOUT_S = 600
NOTEBOOKS = ("01_messages_and_failures.ipynb", "02a_clocks.ipynb", "05a_nrw.ipynb", "08a_single.ipynb")
BREAK = "raise KeyError('a mistake')"


class Editor:
    """Edits, runs and saves the cells of a solved notebook, as JupyterLab does."""

    def __init__(self, lab: CourseLab, path: Path, kernel: BlockingKernelClient, seed: str) -> None:
        self.path, self.kernel, self.random = path, kernel, random.Random(seed)
        self.solved = cells_in(lab.notebooks(solved=True)[path.name].encode(), path)
        self.blank = cells_in(lab.notebooks()[path.name].encode(), path)
        self.given = (lab.lab.folder / "given.py").read_text(encoding="utf-8")
        self.cells = list(self.solved)
        self.functions = [
            cell
            for cell in self.solved
            if kind_of(cell.id) == "ex" and not lab.exercises[str(exercise_of(cell.id))].is_class
        ]
        self.answer = self.functions[0]

    def restore(self) -> None:
        """Undo the last habit, and choose the next one's exercise."""
        self.cells = list(self.solved)
        self.answer = self.random.choice(self.functions)
        self.write("given.py", self.given)
        self.save()

    def write(self, name: str, text: str) -> None:
        self.path.with_name(name).write_text(text, encoding="utf-8")

    def save(self) -> None:
        modified = self.path.stat().st_mtime + 1  # even on a file system with coarse times
        cells = [{"id": cell.id, "cell_type": cell.cell_type, "source": cell.source} for cell in self.cells]
        self.write(self.path.name, json.dumps({"nbformat": 4, "cells": cells}))
        os.utime(self.path, (modified, modified))

    def run(self, cell: Cell) -> str:
        """Run a cell, and return the text that it displays, or its exception."""
        session = self.kernel.session
        content = {"code": cell.source, "silent": False, "allow_stdin": False, "stop_on_error": False}
        request = session.msg("execute_request", content, metadata={"cellId": cell.id})
        self.kernel.shell_channel.send(request)
        texts = []
        while True:
            message = self.kernel.get_iopub_msg(timeout=TIMEOUT_S)
            if message["parent_header"].get("msg_id") == request["header"]["msg_id"]:
                content = message["content"]
                if content.get("execution_state") == "idle":
                    return "\n".join(filter(None, texts))
                texts.append(content.get("data", {}).get("text/plain") or content.get("evalue"))

    def edit(self, source: str) -> Cell:
        cell = Cell(self.answer.id, source)
        self.cells[self.index] = cell
        return cell

    def add(self, source: str, *, below: bool) -> Cell:
        cell = Cell(f"{self.random.getrandbits(32):08x}", source)
        self.cells.insert(self.index + below, cell)
        return cell

    def run_in_any_order(self, *cells: Cell) -> None:
        for cell in self.random.sample(cells, len(cells)):
            self.run(cell)

    @property
    def index(self) -> int:
        return [cell.id for cell in self.cells].index(self.answer.id)

    def starting_with(self, statements: str, *, is_decorated: bool = True) -> str:
        """Return the answer, with more statements at the start of each of its functions."""
        tree = ast.parse(self.answer.source)
        for function in tree.body:
            if isinstance(function, ast.FunctionDef) and function.decorator_list:
                function.body[:0] = ast.parse(statements).body
                function.decorator_list = function.decorator_list if is_decorated else []
        return ast.unparse(tree)


Habit = Callable[[Editor], bool | None]
"""It edits the notebook, and returns whether the check must pass, or None if that depends on the exercise."""


def draft_below(editor: Editor) -> bool:
    editor.run_in_any_order(editor.answer, editor.add(editor.starting_with(BREAK), below=True))
    return False


def draft_above(editor: Editor) -> bool:
    draft = editor.add(editor.starting_with(BREAK), below=False)
    editor.save()
    editor.run_in_any_order(editor.answer, draft)
    return True


def draft_without_its_decorator(editor: Editor) -> None:
    editor.add(editor.starting_with(BREAK, is_decorated=False), below=True)
    editor.save()
    editor.run(editor.answer)


def deleted_draft(editor: Editor) -> bool:
    editor.run(editor.add(editor.starting_with(BREAK), below=True))
    del editor.cells[editor.index + 1]
    editor.save()
    return True


def leftover_stub(editor: Editor) -> bool:
    moved = editor.add(editor.answer.source, below=False)
    stub = editor.edit(next(cell.source for cell in editor.blank if cell.id == editor.answer.id))
    editor.run_in_any_order(moved, stub)
    return True


def new_helper(editor: Editor) -> bool:
    helper = editor.add("def my_helper():\n    return 1", below=False)
    editor.run_in_any_order(helper, editor.edit(editor.starting_with("my_helper()")))
    return True


def draft_of_a_helper(editor: Editor) -> bool:
    new_helper(editor)
    editor.add(f"def my_helper():\n    {BREAK}", below=True)
    editor.save()
    return False


def deleted_helper(editor: Editor) -> bool:
    new_helper(editor)
    del editor.cells[editor.index - 1]
    editor.save()
    return False


def edit_after_running(editor: Editor) -> bool:
    is_fixed = editor.random.random() < 0.5
    wrong, right = editor.starting_with(BREAK), editor.answer.source
    editor.run(editor.edit(wrong if is_fixed else right))
    editor.edit(right if is_fixed else wrong)
    editor.save()
    return is_fixed


def blank_later_exercises(editor: Editor) -> bool:
    editor.cells[editor.index + 1 :] = editor.blank[editor.index + 1 :]
    editor.save()
    return True


def helper_in_given(editor: Editor) -> bool:
    editor.write("given.py", f"{editor.given}\n\ndef added_to_given():\n    return 1\n")
    editor.run(editor.edit(editor.starting_with("import given\ngiven.added_to_given()")))
    return False


def writes_a_file(editor: Editor) -> bool:
    editor.run(editor.edit(editor.starting_with("open('debug.txt', 'a').close()")))
    return False


def reads_a_file(editor: Editor) -> bool:
    editor.write("data.txt", "1")
    editor.run(editor.edit(editor.starting_with("open('data.txt').close()")))
    return False


def imports_an_own_module(editor: Editor) -> bool:
    editor.write("mine.py", "def same():\n    return 1\n")
    editor.run(editor.add("from mine import same", below=False))
    editor.run(editor.edit(editor.starting_with("same()")))
    return False


def reads_the_wall_clock(editor: Editor) -> None:
    editor.run(editor.edit(editor.starting_with("import time\ntime.time()")))


def compares_with_is(editor: Editor) -> None:
    editor.run(editor.edit(editor.answer.source.replace(" == ", " is ").replace(" != ", " is not ")))


HABITS: list[Habit] = [
    draft_below,
    draft_above,
    draft_without_its_decorator,
    deleted_draft,
    leftover_stub,
    new_helper,
    draft_of_a_helper,
    deleted_helper,
    edit_after_running,
    blank_later_exercises,
    helper_in_given,
    writes_a_file,
    reads_a_file,
    imports_an_own_module,
    reads_the_wall_clock,
    compares_with_is,
]


@pytest.fixture
def editor(name: str, seed: int, tmp_path: Path) -> Iterator[Editor]:
    """A notebook in a copy of its lab's folder, after its setup cells have run."""
    lab = open_lab(name[:2])
    path = Path(shutil.copytree(lab.lab.folder, tmp_path / lab.name), name)
    inherited = {key: value for key, value in os.environ.items() if not key.startswith("LABKIT_")}
    variables = {"JPY_SESSION_NAME": str(path), "LABKIT_BUDGET": "small", "PYTHONPATH": str(ROOT)}
    manager, kernel = start_new_kernel(TIMEOUT_S, cwd=str(path.parent), env=inherited | variables)
    try:
        editor = Editor(lab, path, kernel, f"{name} {seed}")
        for cell in editor.solved:
            if kind_of(cell.id) in ("setup", "given"):
                editor.run(cell)
        yield editor
    finally:
        kernel.stop_channels()
        manager.shutdown_kernel(now=True)


def passes_in_the_sandbox(path: Path, exercise: str) -> bool:
    """Grade the saved notebook, which is its lab's first, on the public checks of an exercise."""
    lab = open_lab(path.name[:2])
    public = {check.name for check in lab.lab.load_checks(lab.given) if check.exercise == exercise}
    checks = [check for check in lab.checks if check.name in public]
    work = Work(lab, {0: repaired(lab, read_notebook(path)).cells})
    with judging(lab, "sandbox") as judge:
        verdicts = Examiner("sandbox", "small", lambda _check: "public").verdicts(judge, work, checks)
    return all(verdict.passed for verdict in verdicts)


@pytest.mark.slow
@needs_sandbox
@pytest.mark.parametrize("seed", sampled([1, 2, 3], [1]))
@pytest.mark.parametrize("name", sampled(NOTEBOOKS, NOTEBOOKS[:3]))
def test_a_check_in_a_kernel_agrees_with_the_sandbox(editor: Editor) -> None:
    disagreements: list[Any] = []
    for habit in editor.random.sample(HABITS, len(HABITS)):
        editor.restore()
        expected = habit(editor)
        exercise = str(exercise_of(editor.answer.id))
        report = editor.run(Cell(editor.answer.id.replace("ex-", "check-"), f'check("{exercise}")'))
        (result, *_) = [line for line in report.splitlines() if f" Exercise {exercise}: " in line] or [report]
        accepted = "✓◐" if habit is blank_later_exercises else "✓"

        editor.save()
        is_graded_as_a_pass = passes_in_the_sandbox(editor.path, exercise)
        if (result[0] in accepted) != is_graded_as_a_pass or expected not in (None, is_graded_as_a_pass):
            disagreements.append((habit.__name__, result, is_graded_as_a_pass))
    assert disagreements == []


DEEP = "(deep := lambda n: n and deep(n - 1))(1500)"
KERNEL_ADDITIONS = [  # (a cell that only the kernel has run, the answer's first lines, whether that passes)
    ("", "display(request, clear=False)", True),
    ("", "shown = display\nshown(request)", True),
    ("", "get_ipython()", False),
    ("", "__IPYTHON__", False),
    ("", "from IPython import get_ipython\nassert get_ipython() is None", True),
    ("import builtins; builtins.added = 1", "added", False),
    ("import xml.dom.minidom", "import xml\nxml.dom.minidom.Node", True),
    ("import email.mime.text", "from email import mime as kinds\nkinds.text.MIMEText", True),
    ("import sys; sys.setrecursionlimit(5000)", DEEP, False),
]


@pytest.mark.slow
@needs_sandbox
@pytest.mark.parametrize(("name", "seed"), [(NOTEBOOKS[0], 1)])
def test_a_program_inherits_nothing_from_its_kernel(editor: Editor) -> None:
    for earlier, statements, passes in KERNEL_ADDITIONS:
        editor.run(Cell("deleted", earlier))
        editor.run(editor.edit(editor.starting_with(statements)))
        editor.save()
        report = editor.run(Cell("check-01-1", 'check("1.1")'))
        assert ("✓ Exercise 1.1" in report) == passes_in_the_sandbox(editor.path, "1.1") == passes, report
        if "display" in statements:
            assert "Not defined" not in report
            assert "Echo(" in report.partition("Output of your handlers")[2]


@pytest.mark.slow
@pytest.mark.parametrize(("name", "seed"), [(NOTEBOOKS[0], 1)])
def test_an_own_test_records_what_a_handler_displays(editor: Editor) -> None:
    source = """
from labkit import Node, model_check
class Loud(Node):
    def on_start(self):
        display(["started"])
model_check(Loud, 1, invariant=lambda run: True)
display("afterwards")
"""
    first, *_, shown, last = editor.run(Cell("own", source)).splitlines()
    assert first.startswith("✓")
    assert (shown.strip(), last) == ("printed: ['started']", "'afterwards'")
