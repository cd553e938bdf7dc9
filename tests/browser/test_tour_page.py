"""A tour in JupyterLab: live and recorded, with only the keyboard, in both themes."""

from collections.abc import Iterator
from pathlib import Path

import pytest

pytest.importorskip("playwright.sync_api", reason="needs Playwright, which is not installed")

from playwright.sync_api import expect

from tests.browser.accessibility import needs_axe, violations_in
from tests.browser.acts import evaluate, output_of, press, write_notebook
from tests.browser.course import copy_course
from tests.browser.harness import WHOLE, Notebook, chromium, jupyterlab, open_notebook
from tests.browser.tour_controls import WAIT_MS, advance

pytestmark = [pytest.mark.browser, pytest.mark.lab("00")]

CELLS = (
    "from labkit import check\nfrom tours import naive_election\nawait naive_election.start(recorded=True)",
    "tour = await naive_election.start()\ntour",
    "has_run_all = True",
)


@pytest.fixture(scope="module")
def notebook(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Notebook]:
    labs = copy_course(tmp_path_factory.mktemp("course"))
    write_notebook(labs / "00_start_here" / "tour.ipynb", *CELLS)
    with pytest.MonkeyPatch.context() as settings:
        settings.setenv("LABKIT_CLUSTER", "subprocess")
        with jupyterlab(labs, WHOLE) as lab, chromium() as browser:
            opened = open_notebook(browser, lab, "00_start_here/tour.ipynb")
            assert opened.run_all(), opened.errors()
            yield opened
            assert opened.console_errors == []
            opened.close()


def test_a_recorded_tour_says_so_and_shows_the_state_of_each_step(notebook: Notebook) -> None:
    tour = output_of(notebook, 0).locator(".lk-tour")
    assert "recording of the reference solution" in tour.inner_text()
    advance(tour)
    assert "Step 2 of 5: Kill n1" in advance(tour)
    assert tour.locator(".lk-circle[data-status=down]").count() == 1
    press(tour.get_by_role("button", name="Back"), "Enter")
    assert tour.locator(".lk-circle[data-status=down]").count() == 0
    expect(tour.locator(".lk-step-footer")).to_contain_text("This is a recording")
    press(tour.get_by_text("All state"), "Enter")
    expect(tour.get_by_role("button")).to_have_text(["Next: Kill n1", "Back", "Replay"])


def test_a_live_tour_waits_for_clicks_and_follows_free_play(notebook: Notebook) -> None:
    assert evaluate(notebook, "has_run_all, tour.steps") == "(True, [])"
    tour = output_of(notebook, 1).locator(".lk-tour")
    pid = evaluate(notebook, "tour.cluster.pid_of('n1')")
    expect(tour.locator(".lk-pid").first).to_have_text(f"pid {pid}")
    expect(tour.get_by_role("button")).to_have_count(1)
    advance(tour)
    press(tour.get_by_text("Break things yourself", exact=True), "Enter")
    press(tour.get_by_role("button", name="Crash n1"), "Enter")
    expect(tour.get_by_role("status")).to_contain_text(f"n1 (process {pid}) was killed", timeout=WAIT_MS)
    expect(tour.locator(".lk-step")).to_be_hidden()
    assert tour.locator(".lk-ring").bounding_box()["y"] - tour.get_by_role("status").bounding_box()["y"] < 250
    press(tour.get_by_role("button", name="Back"), "Enter")
    expect(tour.get_by_role("status")).to_contain_text("Step 1 of 5")
    expect(tour.locator(".lk-step")).to_be_visible()
    press(tour.locator(".lk-next"), "Enter")
    expect(tour.get_by_role("status")).to_contain_text("Free play")
    assert "the tour restarted n1" in advance(tour)
    assert "two leaders" in [advance(tour) for _ in range(3)][1]
    assert evaluate(notebook, "tour.passed") == "True"

    evaluate(notebook, "tour.close()")
    expect(tour.get_by_role("status")).to_contain_text("The processes have stopped", timeout=WAIT_MS)
    assert "nodes are running" not in tour.inner_text()
    assert "Click a link" not in tour.inner_text()
    assert "Five nodes choose a leader" in advance(tour)
    assert evaluate(notebook, "tour.cluster.is_closed") == "False"


@needs_axe
@pytest.mark.parametrize("cell", [0, 1])
def test_axe_finds_no_accessibility_violations_in_a_tour(notebook: Notebook, cell: int) -> None:
    assert violations_in(output_of(notebook, cell).locator(".lk-tour")) == []


def test_a_step_is_revealed_until_a_click_and_not_with_reduced_motion(notebook: Notebook) -> None:
    tour = output_of(notebook, 0).locator(".lk-tour")
    click_and_count = """(tour, selector) => {
      tour.querySelector(selector).click();
      return tour.getAnimations({subtree: true}).length;
    }"""
    assert tour.evaluate(click_and_count, ".lk-next") > 0
    assert tour.evaluate(click_and_count, ".lk-step") == 0
    notebook.page.emulate_media(reduced_motion="reduce")
    assert tour.evaluate(click_and_count, ".lk-next") == 0
    notebook.page.emulate_media(reduced_motion="no-preference")


def test_the_main_button_reads_skip_during_a_reveal(notebook: Notebook) -> None:
    tour = output_of(notebook, 0).locator(".lk-tour")
    labels = """tour => {
      const main = tour.querySelector(".lk-next");
      const replay = tour.querySelector("[aria-label='Replay this step']");
      return [replay, main, replay].map(button => (button.click(), main.textContent));
    }"""
    during, skipped, replayed = tour.evaluate(labels)
    assert (during, replayed) == ("Skip", "Skip")
    assert skipped.startswith("Next: ")
    expect(tour.locator(".lk-next")).to_have_text(skipped, timeout=WAIT_MS)  # the reveal ends by itself


def test_shift_enter_shows_a_tour_whose_steps_fit_the_window(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LABKIT_CLUSTER", "subprocess")
    labs = copy_course(tmp_path)
    tall = "pass\n" * 30
    start = "from labkit import check\nfrom tours import naive_election\nawait naive_election.start()"
    write_notebook(labs / "00_start_here" / "tour.ipynb", tall + start, tall, tall, tall)
    with jupyterlab(labs) as lab, chromium() as browser:
        notebook = open_notebook(browser, lab, "00_start_here/tour.ipynb")
        page = notebook.page
        page.set_viewport_size({"width": 1280, "height": 800})
        page.locator(".jp-Cell .cm-line").first.click()
        page.keyboard.press("Shift+Enter")
        tour = page.locator(".lk-tour")
        expect(tour).to_be_in_viewport(ratio=0.99, timeout=WAIT_MS)
        expect(page.get_by_text("Starting the processes")).to_have_count(0)
        for _ in range(4):
            advance(tour)
            expect(tour).to_be_in_viewport(ratio=0.99)

        tour.get_by_role("button", name="Back").click()
        expect(tour.get_by_role("status")).to_contain_text("Step 3 of 5")
        expect(tour.locator("[data-tone=wrong]")).to_have_count(0)
        tour.locator(".lk-next").click()
        tour.locator(".lk-step").click()
        expect(tour.locator("[data-tone=wrong]")).to_have_count(2)
        expect(tour.locator(".lk-ring")).to_be_hidden()
        advance(tour)
        ring = tour.locator(".lk-ring")
        expect(ring).to_be_visible()
        ring.evaluate("ring => ring.scrollIntoView({block: 'start'})")
        tour.get_by_role("button", name="Crash n1").click()
        expect(tour.locator(".lk-step")).to_be_hidden(timeout=WAIT_MS)
        expect(ring).to_be_in_viewport(ratio=0.99)
        tour.get_by_role("button", name="Show all").click()
        expect(tour.locator(".lk-diagram canvas").first).to_be_visible(timeout=WAIT_MS)

        assert notebook.run_all()
        page.wait_for_timeout(2000)  # nothing must happen
        expect(tour).not_to_be_in_viewport()
        assert notebook.console_errors == []

        page.evaluate("() => jupyterapp.shell.currentWidget.context.save()")
        notebook.turn_to(notebook.path)
        tour.wait_for()
        page.wait_for_timeout(2000)
        expect(page.locator(".jp-Cell .cm-line").first).to_be_in_viewport()
        notebook.close()
