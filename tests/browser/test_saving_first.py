"""In JupyterLab, a check saves the notebook first, so its verdict is the grader's."""

import json
import shutil
import subprocess
import sys
import zipfile

import nbformat
import pytest
from playwright.sync_api import expect

from tests.browser.acts import evaluate
from tests.browser.course import copy_course
from tests.browser.harness import ROOT, chromium, jupyterlab, open_notebook
from tests.labkit.course.first_lab import LAB, solutions

pytestmark = pytest.mark.browser

HEADER = '@exercise("1.1", into=EchoServer)\ndef on_echo(self, source, request):\n'
RIGHT = HEADER + "    self.send(source, EchoReply(request.text))\n"
WRONG = HEADER + "    pass\n"
STUB = HEADER + '    raise NotImplementedError("Exercise 1.1")\n'
WITH_HELPER = RIGHT.replace("request.text", "told(request.text)")
HELPER = "def told(text):\n    return text\n"
WRONG_HELPER = "def told(text):\n    return ''\n"
EXERCISE, CHECK = "ex-01-1", "check-01-1"
NAME = f"{LAB}/{LAB}.ipynb"
SELECT = """id => {
  const notebook = jupyterapp.shell.currentWidget.content;
  notebook.deselectAll();
  notebook.activeCellIndex = notebook.widgets.findIndex(cell => cell.model.id === id);
  notebook.mode = 'command';
  return notebook.scrollToItem(notebook.activeCellIndex);
}"""
ACTIVE = "jupyterapp.shell.currentWidget.content.activeCell.model"

SLOW_PREVIEW = {"markdownviewer-extension/plugin": {"renderTimeout": 600_000}}
"""The home page must not wait for this delay, which is one second by default."""


class Window:
    """A browser window with lab 01, whose set-up cell has run."""

    def __init__(self, browser, lab):
        self.notebook = open_notebook(browser, lab, NAME)
        self.page = self.notebook.page
        self.file = lab.root / NAME
        self.run(next(cell["id"] for cell in self.notebook.cells() if "from given import" in cell["source"]))

    def command(self, name, cell=None, **arguments):
        """Run a command of JupyterLab on a cell, and return the id of the cell that is then selected."""
        if cell:
            self.page.evaluate(SELECT, cell)
        self.page.evaluate(
            "async ([id, args]) => { await jupyterapp.commands.execute(id, args) }", [name, arguments]
        )
        return self.page.evaluate("jupyterapp.shell.currentWidget.content.activeCell?.model.id")

    def edit(self, cell, source):
        self.page.evaluate(SELECT, cell)
        self.page.evaluate(f"source => {ACTIVE}.sharedModel.setSource(source)", source)

    def run(self, cell, source=None):
        if source is not None:
            self.edit(cell, source)
        self.command("notebook:run-cell", cell)
        return self.text_of(cell)

    def add(self, source, below=EXERCISE):
        cell = self.command("notebook:insert-cell-below", below)
        self.run(cell, source)
        return cell

    def copy(self, cell, where):
        self.command("notebook:copy-cell", cell)
        return self.command(f"notebook:paste-cell-{where}")

    def text_of(self, cell):
        (outputs,) = (one["outputs"] for one in self.notebook.cells() if one["id"] == cell)
        parts = (output.get("data", {}).get("text/plain") or output.get("text", "") for output in outputs)
        return "".join("".join(part) for part in parts)

    def saved_source(self, cell):
        return next(one.source for one in nbformat.read(self.file, 4).cells if one.id == cell)


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    course = copy_course(tmp_path_factory.mktemp("course"))
    with jupyterlab(course, SLOW_PREVIEW) as lab, chromium() as browser:
        yield browser, lab


@pytest.fixture
def window(served):
    browser, lab = served
    shutil.rmtree(lab.root.parent / ".labkit/answers", ignore_errors=True)
    shutil.copy(ROOT / "labs" / NAME, lab.root / NAME)
    window = Window(browser, lab)
    yield window
    # A window also receives the widget messages that the kernel sends to a second window.
    errors = [error for error in window.notebook.console_errors if not error.startswith("Comm not found")]
    window.notebook.close()
    assert errors == []


def wrong_draft_below(window):
    window.run(EXERCISE, WRONG)
    window.copy(EXERCISE, "below")
    window.run(EXERCISE, RIGHT)


def right_backup_above(window):
    window.run(EXERCISE, RIGHT)
    backup = window.copy(EXERCISE, "above")
    window.run(EXERCISE, WRONG)
    window.run(backup)


def wrong_draft_above(window):
    window.run(EXERCISE, WRONG)
    window.run(window.copy(EXERCISE, "above"))
    window.run(EXERCISE, RIGHT)


def wrong_helper_in_a_copied_answer(window):
    window.run(EXERCISE, WRONG_HELPER + WITH_HELPER)
    window.copy(EXERCISE, "below")
    window.run(EXERCISE, HELPER + WITH_HELPER)


def wrong_draft_of_a_helper(window):
    window.run(EXERCISE, WITH_HELPER)
    helper = window.add(WRONG_HELPER)
    window.copy(helper, "below")
    window.run(helper, HELPER)


def right_backup_of_a_helper(window):
    window.run(EXERCISE, WITH_HELPER)
    helper = window.add(HELPER)
    backup = window.copy(helper, "above")
    window.run(helper, WRONG_HELPER)
    window.run(backup)


def deleted_helper(window):
    window.run(EXERCISE, WITH_HELPER)
    window.command("notebook:delete-cell", window.add(HELPER))


def right_answer_in_a_new_cell(window):
    window.run(EXERCISE, WRONG)
    window.add(RIGHT)


def graded_points(notebook, folder):
    submission = folder / "submitted/ada" / LAB
    submission.mkdir(parents=True)
    shutil.copy(notebook, submission)
    command = [sys.executable, "-m", "grading", "grade", folder / "submitted", "--out", folder / "out"]
    subprocess.run([*command, "--budget", "small"], cwd=ROOT, check=True, capture_output=True)
    return json.loads((folder / "out/grades.jsonl").read_text().splitlines()[-1])["score"]


@pytest.mark.parametrize(
    ("change", "mark", "points"),
    [
        (wrong_draft_below, "✗", 0),
        (right_backup_above, "✗", 0),
        (wrong_draft_above, "✓", 3),
        (wrong_helper_in_a_copied_answer, "✗", 1),
        (wrong_draft_of_a_helper, "✗", 1),
        (right_backup_of_a_helper, "✗", 1),
        (deleted_helper, "✗", 0),
        (right_answer_in_a_new_cell, "✓", 3),
    ],
)
def test_the_verdict_on_an_unsaved_change_is_the_graders(window, tmp_path, change, mark, points):
    change(window)
    report = window.run(CHECK)
    window.command("docmanager:save")

    assert f"{mark} Exercise 1.1" in report
    assert "Save it with Ctrl+S" not in report
    assert graded_points(window.file, tmp_path) == points


def test_a_file_that_another_window_saved_is_not_overwritten(served, window):
    other = Window(*served)
    other.run(EXERCISE, RIGHT)
    assert other.run(CHECK).startswith("✓")
    other.page.close()

    window.run(EXERCISE, WRONG)
    report = window.run(CHECK)
    assert report.startswith("✗")
    assert "The notebook was not saved, because its file was changed elsewhere" in report
    assert window.saved_source(EXERCISE) == RIGHT
    expect(window.page.locator(".jp-Dialog")).to_have_count(0)

    window.page.evaluate("jupyterapp.shell.currentWidget.context.revert()")
    window.run(EXERCISE, WRONG)
    assert "not saved" not in window.run(CHECK)
    assert window.saved_source(EXERCISE) == WRONG


def test_only_the_window_that_ran_the_check_saves(served, window):
    other = Window(*served)
    other.edit(EXERCISE, WRONG)
    window.run(EXERCISE, RIGHT)
    assert window.run(CHECK) == "✓ Exercise 1.1: all 2 checks passed"
    assert window.saved_source(EXERCISE) == RIGHT
    expect(other.page.locator(".jp-Dialog")).to_have_count(0)
    other.page.close()


def test_a_save_in_flight_does_not_hide_a_later_edit(window):
    window.run(EXERCISE, RIGHT)
    window.page.evaluate("""() => {
      const {contents} = jupyterapp.serviceManager, save = contents.save.bind(contents);
      contents.save = (...args) => new Promise(done => setTimeout(done, 1500)).then(() => save(...args));
      jupyterapp.shell.currentWidget.context.save();
    }""")
    window.run(EXERCISE, WRONG)
    report = window.run(CHECK)
    assert report.startswith("✗")
    assert "Save it with Ctrl+S" not in report


def test_an_unconfirmed_save_is_reported_and_the_next_check_asks_again(window):
    timeout = "setattr(__import__('sys').modules['labkit.notebook.front_end'], 'SAVE_TIMEOUT_S', {})"
    window.run(EXERCISE, RIGHT)
    evaluate(window.notebook, timeout.format(0))
    assert "JupyterLab did not confirm that it saved the notebook" in window.run(CHECK)

    evaluate(window.notebook, timeout.format(60))
    window.edit(EXERCISE, WRONG)
    report = window.run(CHECK)
    assert report.startswith("✗")
    assert "did not confirm" not in report


def test_a_renamed_notebook_is_saved_and_handed_in(window):
    window.page.evaluate("jupyterapp.shell.currentWidget.context.rename('mine.ipynb')")
    window.edit(EXERCISE, RIGHT)
    output = window.text_of(window.add("from labkit import hand_in; hand_in(budget='small')"))
    window.file.with_name("mine.ipynb").unlink()

    assert "✓ 1.1" in output
    with zipfile.ZipFile(window.file.with_name("lab01-hand-in.zip")) as archive:
        assert b"EchoReply(request.text)" in archive.read(window.file.name)


def test_run_all_saves_and_leaves_ticks_in_the_cards_own_cells(window):
    for number in range(1, 6):
        window.edit(f"ex-01-{number}", solutions()[f"1.{number}"])
    window.notebook.run_all()
    assert "once 1.6 passes" in window.text_of("check-01-4")
    assert "Save it with Ctrl+S" not in json.dumps([cell.get("outputs") for cell in window.notebook.cells()])

    window.command("docmanager:save")
    window.page.reload()  # JupyterLab forgets its display ids
    window.page.wait_for_selector(".jp-NotebookPanel .jp-Cell")
    window.notebook._settle()
    window.run("ex-01-6", solutions()["1.6"])
    window.run("check-01-6")
    assert [window.text_of(f"check-01-{number}")[:14] for number in (4, 5)] == [
        "✓ Exercise 1.4",
        "✓ Exercise 1.5",
    ]
    window.page.evaluate(SELECT, "check-01-4")
    expect(window.page.locator(".jp-Cell.jp-mod-active .jp-OutputArea")).to_contain_text("passed")


def test_the_home_page_follows_the_checks(window):
    def show(path):
        window.command("docmanager:open", path=path)

    tile = window.page.locator(".jp-MarkdownViewer:visible a", has_text="Messages").last
    window.run(CHECK)
    show("HOME.md")
    expect(tile).to_contain_text("0/12")
    for answer, count in (RIGHT, "1/12"), (STUB, "0/12"):
        show(NAME)
        window.run(EXERCISE, answer)
        window.run(CHECK)
        show("HOME.md")
        expect(tile).to_contain_text(count)

    saved = nbformat.read(window.file, 4)
    next(cell for cell in saved.cells if cell.id == EXERCISE).source = RIGHT
    nbformat.write(saved, window.file)
    subprocess.run([sys.executable, "-m", "labkit", "check", "1.1"], cwd=window.file.parent, check=True)
    expect(tile).to_contain_text("1/12", timeout=20_000)
