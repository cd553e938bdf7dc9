"""A student starts on the home page, works, leaves, and is back with one click."""

import shutil

import pytest
from playwright.sync_api import expect

from tests.browser.harness import (
    NO_SPINNERS,
    READY_S,
    ROOT,
    Notebook,
    chromium,
    jupyterlab,
    open_first_page,
)

pytestmark = pytest.mark.browser
RUN = """async source => {
  const notebook = jupyterapp.shell.currentWidget.content;
  notebook.model.sharedModel.insertCell(0, {cell_type: 'code', source});
  notebook.activeCellIndex = 0;
  await jupyterapp.commands.execute('notebook:run-cell');
}"""


def arrive(browser, lab):
    page = browser.new_page(viewport={"width": 1280, "height": 800})
    page.set_default_timeout(READY_S * 1000)
    open_first_page(page, lab)
    page.add_style_tag(content=NO_SPINNERS)
    page.locator(".jp-MarkdownViewer h1").wait_for()
    page.locator("#jupyterlab-splash").wait_for(state="detached")
    return page


def follow(page, link, notebook):
    page.get_by_role("link", name=link).click()
    page.wait_for_function("name => jupyterapp.shell.currentWidget.title.label === name", arg=notebook)


def test_a_returning_student_continues_with_one_click(tmp_path):
    labs = shutil.copytree(ROOT / "labs", tmp_path / "labs")
    with jupyterlab(labs) as lab, chromium() as browser:
        page = arrive(browser, lab)
        expect(page.locator(".jp-DirListing-item", has_text="00_start_here")).to_be_in_viewport()
        expect(page.get_by_role("link", name="Open design challenges")).to_be_in_viewport()
        follow(page, "Quorums", "05a_nrw.ipynb")
        Notebook(page, lab, "05_quorums/05a_nrw.ipynb")._settle()
        page.evaluate(RUN, "import labkit; from given import *")
        page.evaluate(RUN, "labkit.check('5.1'); labkit.progress()")
        follow(page, "Time and order", "02a_clocks.ipynb")
        page.close()
        follow(arrive(browser, lab), "Continue →", "05a_nrw.ipynb")
