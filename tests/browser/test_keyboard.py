"""A student edits and runs cells with the keyboard and the mouse, and never through JupyterLab's API."""

import pytest
from playwright.sync_api import expect

from labkit.course.program.edited_experiment import NOTICE
from tests.browser.course import copy_course
from tests.browser.harness import READY_S, WHOLE, chromium, jupyterlab, open_notebook

pytestmark = pytest.mark.browser
FIRST_LAB = "01_messages_and_failures/01_messages_and_failures.ipynb"
WAIT = {"timeout": READY_S * 1000}
RIGHT = "self.send(source, EchoReply(request.text))"


@pytest.fixture
def notebook(tmp_path):
    """Lab 01, after its setup cell has run."""
    # JupyterLab discards completions that take more than a second, as they may on a busy machine.
    settings = {**WHOLE, "completer-extension/manager": {"providerTimeout": WAIT["timeout"]}}
    with jupyterlab(copy_course(tmp_path), settings) as lab, chromium() as browser:
        notebook = open_notebook(browser, lab, FIRST_LAB)
        run(cell_with(notebook, "from given import *"))
        yield notebook


def cell_with(notebook, text):
    """Return the first code cell that contains `text`, by its position, so that edits do not lose it."""
    cells = notebook.cells()
    index = next(n for n, cell in enumerate(cells) if cell["cell_type"] == "code" and text in cell["source"])
    return notebook.page.locator(".jp-Notebook .jp-Cell").nth(index)


def press(cell, *keys):
    """Click into a cell's editor, and press `keys`."""
    cell.locator(".cm-line").first.click()
    for key in keys:
        cell.page.keyboard.press(key)


def run(cell):
    """Run a cell with Ctrl+Enter, wait until it has finished, and return its output."""
    prompt = cell.locator(".jp-InputPrompt")
    before = prompt.inner_text()
    press(cell, "Control+Enter")
    expect(prompt).not_to_have_text(before, **WAIT)
    expect(prompt).not_to_contain_text("*", **WAIT)
    return cell.locator(".jp-OutputArea").first


def test_an_edited_experiment_says_so_until_the_edit_is_undone(notebook):
    keyboard = notebook.page.keyboard
    experiment = cell_with(notebook, "seed=0, loss=0.25")
    outcome = cell_with(notebook, "def report_tab")
    outcome.locator(".jp-InputPlaceholder").click()  # it is collapsed

    press(experiment, "Control+End", "ArrowUp", "ArrowUp", "End", "ArrowLeft")
    keyboard.press("Shift+ArrowLeft")
    keyboard.press("Shift+ArrowLeft")
    keyboard.type("0")
    expect(experiment).to_contain_text("loss=0.0)")
    output = run(experiment)
    expect(output).to_contain_text(NOTICE)
    expect(output.locator("details pre").last).to_be_hidden()
    output.get_by_text(NOTICE).click()
    expect(output.locator("details pre").last).to_contain_text("loss=0.25", use_inner_text=True)
    expect(run(outcome)).to_contain_text("'espresso;tea;'")

    press(experiment, "Control+z")
    expect(experiment.locator(".cm-content")).to_contain_text("loss=0.25)")
    run(experiment)
    expect(run(outcome)).to_contain_text("'espresso;espresso;tea;'")
    expect(output).not_to_contain_text(NOTICE)
    assert notebook.errors() == []


def retype(cell, *lines):
    """Replace everything below the ``def`` line of exercise 1.1. The editor indents the first line."""
    press(cell, "Control+Home", "ArrowDown", "End", "Control+Shift+End", "Enter")
    cell.page.keyboard.type("\n".join(lines))


def save(notebook):
    with notebook.page.expect_response(
        lambda response: response.request.method == "PUT" and ".ipynb" in response.url
    ):
        notebook.page.keyboard.press("Control+s")


def test_the_editor_helps_and_a_check_judges_the_screen(notebook):
    page, keyboard = notebook.page, notebook.page.keyboard
    answer = cell_with(notebook, '@exercise("1.1"')

    # Tab and Shift+Tab.
    retype(answer, "self.")
    keyboard.press("Tab")
    expect(page.locator(".jp-Completer-item", has_text="cancel_timer")).to_be_visible(**WAIT)
    keyboard.press("Escape")
    retype(answer, "self.send(")
    keyboard.press("Shift+Tab")
    expect(page.locator(".jp-Tooltip")).to_contain_text("Docstring: Send", **WAIT)
    keyboard.press("Escape")
    retype(answer, "self.send(source, EchoReply(")
    keyboard.press("Shift+Tab")
    expect(page.locator(".jp-Tooltip")).to_contain_text("EchoReply(text: ", **WAIT)
    keyboard.press("Escape")

    # A check in the answer's own cell.
    for body, verdict in [(RIGHT, "checks passed"), ("pass", "✗")]:
        retype(answer, body, "")
        keyboard.press("Shift+Home")
        keyboard.type('check("1.1")')
        expect(run(answer)).to_contain_text(verdict)

    # A draft below the corrected answer, which is then deleted.
    retype(answer, "pass")
    for key in ("Escape", "c", "v"):
        keyboard.press(key)
    draft = answer.locator("xpath=following-sibling::*[1]")
    expect(draft).to_contain_text("def on_echo")
    retype(answer, RIGHT)
    run(answer)
    save(notebook)
    report = run(cell_with(notebook, 'check("1.1")'))
    expect(report).to_contain_text("✗")
    expect(report).to_contain_text("exercise 1.1 has two copies, and only the last one counts")

    run(draft)
    press(draft, "Escape", "d", "d")
    expect(draft.locator(".cm-content").first).not_to_contain_text("def on_echo")
    save(notebook)
    report = run(cell_with(notebook, 'check("1.1")'))
    expect(report).to_contain_text("checks passed")
    expect(report).not_to_contain_text("exercise 1.1 has")
