"""The panel and the debugger, drawn from a fixed state without a kernel."""

import base64
from collections.abc import Iterator
from typing import Any

import pytest
from playwright.sync_api import Browser, Page

from labkit import debug
from labkit.debugger.view import ViewState
from labkit.figures.assets import module, stylesheet
from labkit.figures.cluster_panel.panel import Panel
from labkit.figures.display import script_text
from labkit.figures.replicas import compare_replicas, elements
from labkit.figures.theme import node_colour, on_dark
from tests.browser.elections import cluster
from tests.browser.harness import chromium
from tests.testkit.debugged import Voter, election

pytestmark = [pytest.mark.browser, pytest.mark.slow]

FIELDS = {f"long_field_{number}": "follower" for number in range(6)}
LINES_OF = """cell => {
  const text = new Range();
  text.selectNodeContents(cell);
  return text.getClientRects().length;
}"""
CLIENT = {"clients": ["c1"], "prefilled": {"c1": ["put", "x", "1"]}}


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as found:
        yield found


def drawn(browser: Browser, script: str, state: dict[str, Any]) -> Page:
    """Return a dark page with the view. The commands that it sends are in ``window.sent``."""
    page = browser.new_page(viewport={"width": 830, "height": 900})
    style = "".join(map(stylesheet, ("figures", "debugger", "replicas")))
    page.set_content(f"""<style>{style}</style><body data-jp-theme-light="false"><script>
        {module(("core", script))}
        window.sent = [];
        const model = offlineModel({{ state: {script_text(state)} }});
        model.send = (command) => command.do === "alive" || sent.push(command.do);
        render({{ model, el: document.body }});</script>""")
    return page


def test_a_wide_table_continues_below_and_no_word_is_broken(browser: Browser) -> None:
    tables = elements(compare_replicas({"n1": FIELDS, "n2": FIELDS}).comparison)
    page = drawn(browser, "panel", Panel(cluster()).look() | {"replicas": tables})
    assert page.locator(".lk-values").count() > 1
    assert page.locator("th", has_text="long_field").all_inner_texts() == list(FIELDS)
    assert page.locator(".lk-values").evaluate_all("all => all.every(e => e.scrollWidth <= e.clientWidth)")
    cells = page.locator(".lk-values :is(th, td)").evaluate_all(f"all => all.map({LINES_OF})")
    assert max(cells) <= 1
    page.set_viewport_size({"width": 1100, "height": 900})
    page.wait_for_function("document.querySelector('.lk-values tr').cells.length > 5")


def test_a_double_click_acts_once(browser: Browser) -> None:
    page = drawn(browser, "panel", Panel(cluster()).look() | CLIENT)
    for control in (".lk-circle", ".lk-pair button", "[type=submit]"):
        page.locator(control).first.dblclick()
    assert page.evaluate("sent") == ["node", "node", "invoke"]


def test_a_simulation_with_a_violation_does_not_offer_to_run(browser: Browser) -> None:
    page = drawn(browser, "panel", Panel(cluster()).look() | {"violation": "two leaders"})
    assert page.get_by_role("button", name="Stopped").is_disabled()


def test_the_debuggers_nodes_keep_their_colours_in_the_dark_theme(browser: Browser) -> None:
    view = ViewState(lambda: debug(election(Voter)))
    view.apply({"name": "open"})
    state = view.look()
    picture = drawn(browser, "debugger", state).locator(".lk-diagram img")
    style = "image => [getComputedStyle(image).filter, getComputedStyle(image).colorScheme]"
    assert picture.evaluate(style) == ["none", "dark"]
    assert on_dark(node_colour("n1")) in base64.b64decode(state["picture"]).decode()
