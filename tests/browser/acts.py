"""Browser test actions: write a small notebook, press keys, wait for output and query the kernel."""

from pathlib import Path

import nbformat
import pytest
from playwright.sync_api import Locator

from tests.browser.harness import Notebook

ANSWER = """async code => {
  const kernel = jupyterapp.shell.currentWidget.sessionContext.session.kernel;
  const future = kernel.requestExecute({code: '', user_expressions: {it: code}});
  const found = (await future.done).content.user_expressions.it;
  return found.data ? found.data['text/plain'] : found.evalue;
}"""


def write_notebook(path: Path, *sources: str) -> None:
    """Write a notebook that contains only code cells."""
    cells = [nbformat.v4.new_code_cell(source) for source in sources]
    kernel = {"name": "python3", "display_name": "Python 3", "language": "python"}
    notebook = nbformat.v4.new_notebook(cells=cells, metadata={"kernelspec": kernel})
    nbformat.write(notebook, path)


def output_of(notebook: Notebook, number: int) -> Locator:
    """Return a cell's output, once it is scrolled into view and rendered."""
    notebook.page.evaluate("number => jupyterapp.shell.currentWidget.content.scrollToItem(number)", number)
    cell = notebook.page.locator(".jp-Cell").nth(number).locator(".jp-OutputArea").first
    cell.wait_for()
    return cell


def evaluate(notebook: Notebook, code: str) -> str:
    """Evaluate an expression in the notebook's kernel."""
    return str(notebook.page.evaluate(ANSWER, code))


def wait_for(notebook: Notebook, code: str, wanted: str) -> None:
    """Wait until `code` evaluates to `wanted`. A failure reports the last value."""
    for _ in range(300):
        found = evaluate(notebook, code)
        if found == wanted:
            return
        notebook.page.wait_for_timeout(100)
    pytest.fail(f"{code} is {found}, not {wanted}")


def press(target: Locator, *keys: str) -> None:
    """Press keys on `target`, once it is visible and enabled."""
    target.click(trial=True)
    target.focus()
    for key in keys:
        target.page.keyboard.press(key)


def walk_to(start: Locator, target: Locator) -> None:
    """Move the focus from `start` to `target`, using only the Tab key."""
    start.focus()
    for _ in range(60):
        if target.evaluate("element => element === document.activeElement"):
            return
        target.page.keyboard.press("Tab")
    pytest.fail(f"the Tab key does not lead to {target}")
