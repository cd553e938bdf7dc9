"""A notebook's navigation links open their pages in JupyterLab with one click."""

import nbformat
import pytest
from playwright.sync_api import expect

from grading.content.course import ROOT
from grading.teaching.handouts.handout import hand_out
from labkit.course.files.folder import HOME_PAGE
from labkit.course.files.notebook_file import read_notebook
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


def test_links_lead_to_a_section_and_to_the_next_lab_in_the_handout(tmp_path):
    list(hand_out(ROOT, tmp_path, ["05", "09"], []))
    last = "05_quorums/05c_sloppy.ipynb"
    notebook = nbformat.read(tmp_path / "labs" / last, as_version=4)
    # JupyterLab renders only the cells near the viewport.
    notebook.cells = [cell for cell in notebook.cells if "../notes/" in cell.source]
    nbformat.write(notebook, tmp_path / "labs" / last)

    with jupyterlab(tmp_path / "labs") as server, chromium() as browser:
        page = open_notebook(browser, server, last).page

        def click(link):
            page.evaluate(
                "async path => { await jupyterapp.commands.execute('docmanager:open', {path}) }", last
            )
            page.get_by_role("link", name=link).first.click()

        def expect_section(heading):
            section = page.get_by_role("heading", name=heading)
            section.wait_for()
            page.wait_for_function(  # a picture that loads late could push the section away
                "[...document.querySelectorAll('.jp-MarkdownViewer img')].every(img => img.naturalWidth)"
            )
            expect(section).to_be_in_viewport(timeout=TIMEOUT_MS)

        for _ in ("a new tab", "an open tab"):
            click("the notes on sloppy quorums")
            expect_section("Sloppy quorums and hinted handoff")
            page.locator("h1:visible").scroll_into_view_if_needed()

        page.evaluate(
            "async () => { await jupyterapp.commands.execute('docmanager:open', {path: 'README.md'}) }"
        )
        page.locator("a[href='#Troubleshooting']").first.click()
        expect_section("Troubleshooting")

        click("Next lab: 09")
        expect(page.locator("h1:visible")).to_contain_text("Lab 09a", timeout=TIMEOUT_MS)
