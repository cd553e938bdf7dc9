"""Figures in JupyterLab render, respond to mouse and keyboard, and make no requests to other hosts."""

import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import nbformat
import pytest
from playwright.sync_api import Browser, Locator

from tests.browser.accessibility import needs_axe, violations_in
from tests.browser.acts import output_of, press, wait_for, walk_to
from tests.browser.harness import Lab, Notebook, chromium, jupyterlab, open_notebook

pytestmark = pytest.mark.browser

HERE = Path(__file__).parent
CELLS = {
    "setup": "import sys; sys.path.insert(0, '.')\n"
    "from elections import cluster\n"
    "from test_figures import stale_read, two_leaders\n"
    "from labkit import panel\n"
    "from labkit.figures import charts, history_figure, spacetime\n"
    "from labkit.figures.widgets import predict_view\n"
    "from labkit.consistency.linearizability import check_linearizable\n"
    "from labkit.consistency.models import Register\n"
    "run = cluster()\n"
    "run.at(600, run.partition, ('n1', 'n2', 'c1'), ('n3', 'n4', 'n5', 'c2')).at(1400, run.heal)\n"
    "run.at(2000, run.crash, 'n3').at(2400, run.restart, 'n3')\n"
    "run = run.run(3000)",
    "diagram": "spacetime(run, title='Two leaders, one of them alone')",
    "steps": "spacetime(two_leaders())",
    "widget": "linked = spacetime(two_leaders()).widget()\nlinked",
    "history": "history = stale_read()\nhistory_figure(history, check_linearizable(history, Register()))",
    "panel": "live = panel(cluster(), speed=0.3)\nlive",
    "debugger": "from labkit import debug\ndebug(cluster(nodes=3).run(400))",
    "chart": "charts.availability(run, sides={'c1': 'minority', 'c2': 'majority'}, within_ms=200)",
    "grid": "charts.quorum_grid([{'r': r, 'w': w, 'stale': max(0, 4 - r - w) / 10}\n"
    "    for r in (1, 2, 3) for w in (1, 2, 3)], 'stale', title='How often is a read stale?')",
    "wide": "chart = charts.quorum_grid(\n"
    "    [{'r': r, 'w': r, 'stale': r} for r in (1, 2)], 'stale', title='Stale?')\n"
    "chart | chart | chart",
    "predict": "class Asked:\n"
    "    question, options, before = 'How many leaders?', ('one', 'two'), None\n"
    "    def keep(self, guess): self.before = guess\n"
    "asked = Asked()\n"
    "display(predict_view(asked), raw=True)",
}
NOTHING = "data:text/javascript,"
FITS = """() => [...document.querySelectorAll('.lk-panel, .lk-panel :is(button, .lk-tables > div)')]
  .every(element => element.scrollWidth <= element.clientWidth)"""
NUMBERS = {name: number for number, name in enumerate(CELLS)}


def write_notebook(folder: Path) -> None:
    """Write a notebook with all figures, and the modules that it imports."""
    cells = [nbformat.v4.new_code_cell(source, id=name) for name, source in CELLS.items()]
    kernel = {"name": "python3", "display_name": "Python 3"}
    made = nbformat.v4.new_notebook(cells=cells, metadata={"kernelspec": kernel})
    nbformat.write(made, folder / "figures.ipynb")
    shutil.copy(HERE / "elections.py", folder)
    shutil.copy(HERE.parent / "labkit" / "figures" / "test_figures.py", folder)


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    folder = tmp_path_factory.mktemp("figures")
    write_notebook(folder)
    with jupyterlab(folder) as server:
        yield server


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as found:
        yield found


@pytest.fixture(scope="module")
def notebook(lab: Lab, browser: Browser) -> Iterator[Notebook]:
    opened = open_notebook(browser, lab, "figures.ipynb")
    assert opened.run_all()
    opened.page.set_default_timeout(60_000)
    press(output(opened, "steps").locator("summary"), "Enter")  # unfolds the player
    yield opened
    opened.close()


def output(notebook: Notebook, name: str) -> Locator:
    """Return a cell's output, once it is scrolled into view and rendered."""
    return output_of(notebook, NUMBERS[name])


class TestSpaceTime:
    def test_the_arrow_keys_step_through_the_events_and_show_their_details(self, notebook: Notebook) -> None:
        figure = output(notebook, "steps")
        press(figure.locator("canvas[tabindex]"), "ArrowRight", "ArrowRight")
        assert "n1 receives Put('vote', 'n2') from n2" in figure.locator(".lk-what").inner_text()
        assert "voted_for: None → n2" in figure.locator(".lk-words").inner_text()
        assert figure.locator(".lk-place").inner_text() == "2 of 3, step 2"
        press(figure.locator("canvas[tabindex]"), "Escape")
        assert "Click an event" in figure.locator(".lk-words").inner_text()

    @pytest.mark.parametrize("use", [Locator.click, lambda button: press(button, "Enter")])
    def test_the_buttons_step_through_a_counterexample_and_stop_at_its_ends(
        self, notebook: Notebook, use: Any
    ) -> None:
        figure = output(notebook, "steps")
        changes = ["term: 0 → 1", "voted_for: None → n2", "voted_for: n2 → None"]
        for name, step in (
            *(("First event", 1), ("Previous event", 1)),
            *(("Next event", 2), ("Next event", 3), ("Next event", 3)),
            *(("Previous event", 2), ("Last event", 3)),
        ):
            use(figure.get_by_role("button", name=name))
            assert figure.locator(".lk-place").inner_text() == f"{step} of 3, step {step}"
            assert changes[step - 1] in figure.locator(".lk-words").inner_text()

    def test_tab_navigation_shows_a_focus_outline(self, notebook: Notebook) -> None:
        figure = output(notebook, "steps")
        first = figure.get_by_role("button", name="First event")
        for target in ("button[title='Last event']", "input[type=range]", "canvas[tabindex]"):
            walk_to(first, figure.locator(target))
            rim = figure.locator(target).evaluate("element => getComputedStyle(element).outline")
            assert "solid 2px" in rim, f"{target} has {rim}"

    def test_two_events_are_compared_by_keyboard(self, notebook: Notebook) -> None:
        figure = output(notebook, "steps")
        press(figure.locator("canvas[tabindex]"), "Escape", "ArrowRight", "Shift+ArrowRight")
        assert "fires” happened before “n1 receives" in figure.locator(".lk-relation").inner_text()
        press(figure.locator("canvas[tabindex]"), "Escape")

    def test_clicking_an_event_selects_it(self, notebook: Notebook) -> None:
        figure = output(notebook, "steps")
        canvas = figure.locator("canvas[tabindex]")
        box = canvas.bounding_box()
        assert box is not None
        share = 0.5 / 3  # the first of three steps, half a step from the left
        canvas.click(position={"x": 84 + share * (box["width"] - 98), "y": 54 + 76})
        assert "n2's timer 'election' fires" in figure.locator(".lk-what").inner_text()

    def test_a_search_shows_the_number_of_matches(self, notebook: Notebook) -> None:
        figure = output(notebook, "diagram")
        figure.locator("input[type=search]").fill("term = 2")
        assert int(figure.locator(".lk-found").inner_text().split()[0]) > 0

    def test_a_type_and_a_node_can_be_hidden(self, notebook: Notebook) -> None:
        figure = output(notebook, "diagram")
        chip = figure.get_by_role("button", name="Append messages", exact=True)
        chip.click()
        assert chip.get_attribute("aria-pressed") == "false"
        lines = figure.locator(".lk-line").count()
        node = figure.get_by_role("button", name="n1 events", exact=True)
        node.click()
        assert figure.locator(".lk-line", has_text="n1's timer").count() == 0
        assert lines > 0
        node.click()
        chip.click()

    def test_scrubbing_shows_the_current_position(self, notebook: Notebook) -> None:
        figure = output(notebook, "diagram")
        press(figure.locator("input[type=range]"), "Home", "ArrowRight")
        assert figure.locator(".lk-place").inner_text().startswith("2 of")

    def test_keys_in_a_figure_do_not_reach_the_notebook(self, notebook: Notebook) -> None:
        before = notebook.page.locator(".jp-Cell").count()
        press(output(notebook, "steps").locator("canvas[tabindex]"), "b", "a", "x")
        assert notebook.page.locator(".jp-Cell").count() == before

    def test_a_linked_view_sends_the_selection_to_python(self, notebook: Notebook) -> None:
        figure = output(notebook, "widget")
        press(figure.locator("canvas[tabindex]"), "ArrowRight", "ArrowRight")
        wait_for(notebook, "linked.chosen", "1")


class TestHistory:
    def test_the_operation_that_cannot_be_linearized_is_explained(self, notebook: Notebook) -> None:
        figure = output(notebook, "history")
        press(figure.locator("canvas[tabindex]"), *["ArrowRight"] * 4)
        assert "cannot be ordered" in figure.locator(".lk-words").inner_text()


class TestPanel:
    def test_a_link_is_cut_by_keyboard_and_healed_by_a_click(self, notebook: Notebook) -> None:
        figure = output(notebook, "panel")
        link = figure.get_by_role("button", name="link n1 to n2")
        press(link, "Enter")
        wait_for(notebook, "('n1', 'n2') in live.cuts and ('n2', 'n1') in live.cuts", "True")
        figure.locator("[aria-label='link n1 to n2: cut']").wait_for()
        figure.get_by_role("button", name="Heal every link").click()
        wait_for(notebook, "len(live.cuts)", "0")

    def test_the_logs_are_beside_the_cluster_and_nothing_is_clipped(self, notebook: Notebook) -> None:
        figure = output(notebook, "panel")
        wait_for(notebook, "live.cluster.now_ms > 1500", "True")
        figure.locator(".lk-strip .lk-cell:visible").first.wait_for()
        notebook.page.set_viewport_size({"width": 1000, "height": 1400})  # as 1280 with the file browser
        notebook.page.wait_for_function(FITS)
        ring, side = (figure.locator(part).bounding_box() for part in (".lk-ring", ".lk-side"))
        notebook.page.set_viewport_size({"width": 1280, "height": 1400})
        assert ring is not None
        assert side is not None
        assert ring["x"] + ring["width"] <= side["x"]

    def test_the_clock_is_not_announced(self, notebook: Notebook) -> None:
        figure = output(notebook, "panel")
        assert figure.get_by_role("timer").inner_text().endswith(" s")
        assert figure.get_by_role("status").count() == 0

    def test_a_node_is_crashed_restarted_paused_and_resumed(self, notebook: Notebook) -> None:
        figure = output(notebook, "panel")
        for act, seen in (
            ("crash", "down"),
            ("restart", "up"),
            ("pause", "paused"),
            ("resume", "up"),
        ):
            press(figure.get_by_role("button", name=f"{act.title()} n5", exact=True), "Enter")
            wait_for(notebook, "live.look()['nodes'][4]['status']", repr(seen))

    def test_a_preset_isolates_the_leader(self, notebook: Notebook) -> None:
        figure = output(notebook, "panel")
        figure.get_by_role("button", name="Isolate the leader").click()
        wait_for(notebook, "len(live.cuts)", "8")
        figure.get_by_role("button", name="Heal every link").click()

    def test_a_slider_changes_the_links_and_the_action_is_recorded_as_code(self, notebook: Notebook) -> None:
        figure = output(notebook, "panel")
        press(figure.locator("label", has_text="Loss").locator("input"), "ArrowRight")
        wait_for(notebook, "live.link['loss']", "0.05")
        wait_for(notebook, "'set_link(loss=0.05)' in live.actions[-1]", "True")

    def test_time_advances_while_a_cell_awaits(self, notebook: Notebook) -> None:
        wait_for(notebook, "live.cluster.now_ms > 100", "True")


class TestAnswers:
    def test_a_click_records_a_prediction(self, notebook: Notebook) -> None:
        output(notebook, "predict").get_by_role("button", name="two").click()
        wait_for(notebook, "asked.before", "'two'")

    @pytest.mark.parametrize("width", [1280, 800])
    def test_charts_are_rendered_by_the_notebook_and_fit_the_page(
        self, notebook: Notebook, width: int
    ) -> None:
        notebook.page.set_viewport_size({"width": width, "height": 1400})
        chart = output(notebook, "wide").locator(".jp-RenderedVegaCommon5")
        chart.locator("svg.marks").wait_for()
        assert chart.evaluate("element => element.scrollWidth <= element.clientWidth")
        notebook.page.set_viewport_size({"width": 1280, "height": 1400})


def test_figures_make_no_external_requests_and_cause_no_errors(notebook: Notebook) -> None:
    for name in list(NUMBERS)[1:]:
        output(notebook, name)
    assert notebook.foreign_requests == []
    assert notebook.console_errors == []
    assert notebook.errors() == []


@needs_axe
@pytest.mark.parametrize("name", ["diagram", "steps", "history", "panel", "debugger", "predict"])
def test_axe_finds_no_accessibility_violations(notebook: Notebook, name: str) -> None:
    assert violations_in(output(notebook, name).locator(".lk").first) == []


def test_a_saved_notebook_is_readable_without_a_kernel(notebook: Notebook, browser: Browser) -> None:
    exported = export_html(notebook)
    page = browser.new_page()
    asked: list[Any] = []
    page.on("request", lambda request: asked.append(request.url))
    page.goto(exported.as_uri())
    page.wait_for_selector(".lk-spacetime canvas")
    assert page.locator(".lk-history canvas").count() == 1
    assert page.locator("svg, img").count() >= 4
    assert [url for url in asked if not url.startswith(("file:", "data:", "blob:"))] == []
    page.close()


def export_html(notebook: Notebook) -> Path:
    """Export the notebook's current state to HTML with nbconvert, without network access."""
    from nbconvert import HTMLExporter

    notebook.page.evaluate("() => jupyterapp.commands.execute('docmanager:save')")
    saved = notebook.lab.root / notebook.path
    exporter = HTMLExporter(require_js_url="", mathjax_url="", mermaid_js_url="", widget_renderer_url=NOTHING)
    body, _ = exporter.from_filename(str(saved))
    target = saved.with_suffix(".html")
    target.write_text(body, encoding="utf-8")
    return target
