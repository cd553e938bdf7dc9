"""A student who has installed the wheel follows a notebook's link to the notes."""

import pytest
from playwright.sync_api import expect

from tests.browser.harness import chromium, open_notebook
from tests.browser.installation import install, labkit_lab

pytestmark = pytest.mark.browser


def test_the_notes_open_rendered_with_their_pictures(tmp_path):
    with labkit_lab(install(tmp_path), tmp_path) as lab, chromium() as browser:
        page = open_notebook(browser, lab, "25_raft_project/25_raft_project.ipynb").page
        page.get_by_role("link", name="the notes on Raft").click()
        notes = page.locator(".jp-MarkdownViewer")
        notes.get_by_role("heading", name="Notes for lab 09").wait_for()
        expect(notes).not_to_contain_text("<!--")
        picture = notes.locator("img").first.element_handle()
        page.wait_for_function("picture => picture.naturalWidth > 0", arg=picture)
        expect(notes.get_by_role("heading", name="Raft in outline")).to_be_in_viewport()
