"""A new student uses the PACELC explorer in 07a, from the installed wheel."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from tests.browser.accessibility import needs_axe, violations_in
from tests.browser.acts import press
from tests.browser.test_cap_explorer_page import RUN_THROUGH, environment, lab, notebook  # noqa: F401

pytestmark = [pytest.mark.browser, pytest.mark.lab("07")]


@pytest.fixture
def pacelc(notebook):
    notebook.page.evaluate(RUN_THROUGH, ["pacelc_explorer()", "pacelc_explorer()"])
    root = notebook.page.locator(".cx", has=notebook.page.locator(".cx-pacelc"))
    root.get_by_role("slider", name="R (read quorum)").wait_for()
    return root


def availability_of(pacelc, name):
    """Wait for this setting, and return reads and writes on the majority, then the minority side."""
    expect(pacelc.get_by_role("rowheader")).to_have_text(name, timeout=60_000)
    return pacelc.locator("td > b").all_text_contents()[:4]


def test_a_cell_or_a_slider_chooses_a_setting(notebook, pacelc):
    expect(pacelc.locator(".cx-grids img:visible")).to_have_count(4)
    assert availability_of(pacelc, "R = 1, W = 1") == ["100%"] * 4

    grid = pacelc.locator(".cx-cells").first
    size = grid.bounding_box()["width"]
    grid.click(position={"x": 0.7 * size, "y": 0.7 * size})
    assert availability_of(pacelc, "R = 2, W = 4") == ["100%", "0%", "100%", "0%"]
    expect(pacelc.locator(".cx-proof img")).to_have_attribute("alt", re.compile("new-old inversion"))

    press(pacelc.get_by_role("slider").first, "ArrowRight")
    assert availability_of(pacelc, "R = 3, W = 4") == ["100%", "0%", "0%", "0%"]
    press(pacelc.get_by_role("slider").last, "ArrowLeft")
    pacelc.get_by_role("checkbox").click()
    assert availability_of(pacelc, "R = 3, W = 3, ABD") == ["100%", "100%", "0%", "0%"]
    expect(pacelc.locator(".cx-verdict")).to_have_text("✓ proven linearizable")
    expect(pacelc.locator(".cx-proof")).to_have_count(0)
    assert pacelc.evaluate("root => root.scrollWidth <= root.clientWidth")

    saved = [output.get("data", {}) for cell in notebook.cells() for output in cell.get("outputs", ())]
    pictures = "".join(data["text/plain"] for data in saved if "<img" in data.get("text/html", ""))
    assert "R = 1, W = 1: not linearizable" in pictures


@needs_axe
def test_axe_finds_no_accessibility_violations(pacelc):
    assert violations_in(pacelc) == []
