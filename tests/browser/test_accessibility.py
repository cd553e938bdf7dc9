"""axe-core on outputs that need no kernel, and the themes of a report's picture."""

import re
from collections.abc import Iterator

import pytest
from playwright.sync_api import Browser

from labkit.figures.assets import stylesheet
from labkit.figures.diagrams.failure import PAGE_ROOM, first_screen
from tests.browser.accessibility import needs_axe, violations
from tests.browser.harness import chromium
from tests.labkit.figures.sample_runs import two_leaders

pytestmark = pytest.mark.browser

IMAGE = re.search(r"<img[^>]+>", first_screen(two_leaders(), PAGE_ROOM))[0]
PICTURE = f'<style>{stylesheet("base")}</style><div class="lk">{IMAGE}</div>'


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as found:
        yield found


@needs_axe
def test_a_reports_picture_has_no_violations(browser: Browser) -> None:
    assert violations(browser, PICTURE) == []


@needs_axe
def test_a_fault_of_one_theme_is_found_in_that_theme(browser: Browser) -> None:
    (found,) = violations(
        browser, '<details><summary>More</summary><p style="color: #222">text</p></details>'
    )
    assert found.startswith("dark: color-contrast")


def test_a_reports_picture_follows_the_notebooks_theme_and_not_the_systems(browser: Browser) -> None:
    page, shots = browser.new_page(), {}
    for is_light, system in (("true", "light"), ("true", "dark"), ("false", "light")):
        page.emulate_media(color_scheme=system)
        page.set_content(f'<body data-jp-theme-light="{is_light}">{PICTURE}')
        shots[is_light, system] = page.screenshot(clip={"x": 40, "y": 40, "width": 600, "height": 100})
    assert shots["true", "dark"] == shots["true", "light"] != shots["false", "light"]
    page.close()
