"""A figure follows the page's theme while it is shown, and is garbage collected once it is closed."""

from collections.abc import Iterator

import pytest

pytest.importorskip("playwright.sync_api", reason="needs Playwright, which is not installed")

from playwright.sync_api import Page

from labkit.figures import history_figure, spacetime
from tests.browser.harness import chromium
from tests.labkit.figures.sample_runs import lost_reply, stale_read

pytestmark = pytest.mark.browser

FIGURES = {"diagram": lambda: spacetime(lost_reply()), "history": lambda: history_figure(stale_read())}
DETACH, ATTACH = "output.remove()", "document.body.append(output)"
HIDE, SHOW = "output.hidden = true", "output.hidden = false"
DARK, LIGHT = (f"document.body.dataset.jpThemeLight = '{is_light}'" for is_light in ("false", "true"))
CORNER_BRIGHTNESS = "output.querySelector('canvas').getContext('2d').getImageData(0, 0, 1, 1).data[0]"


@pytest.fixture(scope="module")
def tab() -> Iterator[Page]:
    with chromium() as browser:
        yield browser.new_page()


@pytest.fixture(params=FIGURES)
def page(tab: Page, request: pytest.FixtureRequest) -> Page:
    """A page that shows one figure, whose container is in the global variable `output`."""
    tab.set_content(FIGURES[request.param]().html())
    if request.param == "diagram":
        tab.get_by_text("Explore this run").click()
    tab.wait_for_function("document.querySelector('.lk[data-drawn]') !== null")
    run(tab, "window.output = document.querySelector('.lk-figure')")
    return tab


def run(page: Page, *scripts: str) -> None:
    """Run each script, and wait for the observers and the redraw that it triggers."""
    wait = "for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame)"
    for script in scripts:
        page.evaluate(f"async () => {{ {script}; {wait} }}")


@pytest.mark.parametrize("closing", [[DETACH], [HIDE, DETACH]], ids=["visible", "hidden"])
def test_a_closed_figure_is_garbage_collected(page: Page, closing: list[str]) -> None:
    run(page, *closing, "window.weak = new WeakRef(output); delete window.output")
    page.context.new_cdp_session(page).send("HeapProfiler.collectGarbage")
    assert page.evaluate("weak.deref() === undefined")


@pytest.mark.parametrize(
    "scripts",
    [[DETACH, DARK, ATTACH], [HIDE, DARK, SHOW], [f"{DETACH}; {DARK}; await null; {ATTACH}"]],
    ids=["detached", "hidden", "detached for less than a frame"],
)
def test_a_figure_that_is_shown_again_follows_the_theme(page: Page, scripts: list[str]) -> None:
    run(page, *scripts)
    assert page.evaluate(CORNER_BRIGHTNESS) == 0x14  # the dark --lk-paper
    run(page, LIGHT)
    assert page.evaluate(CORNER_BRIGHTNESS) == 255
