"""A notebook's navigation links open their pages in JupyterLab with one click."""

import pytest
from playwright.sync_api import expect

from grading.content.course import ROOT
from grading.teaching.handout import hand_out
from labkit.notebook.course.cells import read_notebook
from labkit.notebook.course.folder import HOME_PAGE
from tests.browser.harness import chromium, jupyterlab, open_notebook

pytestmark = pytest.mark.browser

NOTEBOOK = "05_quorums/05b_abd.ipynb"
TIMEOUT_MS = 60_000


def follow(page, link, heading):
    page.get_by_role("link", name=link).first.click()
    expect(page.locator("h1:visible")).to_contain_text(heading, timeout=TIMEOUT_MS)
    page.evaluate("async path => { await jupyterapp.commands.execute('docmanager:open', {path}) }", NOTEBOOK)
    expect(page.locator("h1:visible")).to_contain_text("Lab 05b", timeout=TIMEOUT_MS)


def test_each_link_opens_its_page_and_saving_keeps_the_link_to_the_map(tmp_path):
    list(hand_out(ROOT, tmp_path, ["05"], []))
    labs = tmp_path / "labs"
    with jupyterlab(labs) as server, chromium() as browser:
        (labs / HOME_PAGE.name).write_text("# My progress")
        page = open_notebook(browser, server, NOTEBOOK).page
        follow(page, "Home", "My progress")
        follow(page, "Notes", "Notes for lab 05")
        follow(page, "Previous: Read and write quorums", "Lab 05a")
        follow(page, "Next: Sloppy quorums", "Lab 05c")

        before = (labs / NOTEBOOK).read_bytes()
        page.evaluate("() => jupyterapp.commands.execute('docmanager:save')")
        assert (labs / NOTEBOOK).read_bytes() != before
        assert read_notebook(labs / NOTEBOOK) == read_notebook(ROOT / "labs" / NOTEBOOK)
        page.close()

        (labs / HOME_PAGE.name).unlink()
        follow(open_notebook(browser, server, NOTEBOOK).page, "Home", "the course map")
