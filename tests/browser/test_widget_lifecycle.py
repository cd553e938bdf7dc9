"""Widgets in JupyterLab when cells run again, the kernel ends, a handler hangs or the notebook is saved."""

import json
import os
import signal
from collections.abc import Callable, Iterator

import pytest
from nbconvert import HTMLExporter
from playwright.sync_api import Browser, Expect, Locator

from tests.browser.acts import evaluate, output_of, wait_for, write_notebook
from tests.browser.course import copy_course
from tests.browser.harness import WHOLE, Lab, Notebook, _call, chromium, jupyterlab, open_notebook
from tests.browser.tour_controls import advance

pytestmark = [pytest.mark.browser, pytest.mark.lab("00")]

expect = Expect()
expect.set_options(timeout=60_000)
Run = Callable[..., Notebook]

OTHER_SERVER = {
    "@jupyter-widgets/jupyterlab-manager/plugin": {"saveState": True},
    "apputils-extension/kernels-settings": {"commsOverSubshells": "perCommTarget"},
}
on_both_servers = pytest.mark.parametrize("lab", [{}, OTHER_SERVER], ids=["ours", "other"], indirect=True)
SETUP = """
from labkit import check, compare_replicas, debug, panel, practice, predict, simulate
from given import *
"""
TOUR = "from tours import naive_election\ntour = await naive_election.start()\ntour"
PANEL = "panel(simulate(Crew, nodes=5, until_ms=400))"
WIDGETS = (
    PANEL,
    'check("0.C")',
    "debug(simulate(Crew, until_ms=100))",
    'predict("0.9", "Pay $5 or $10?", ["yes", "no"])',
    'practice("01")',
)
LOOPING = """
from labkit import Node
hangs = []
class Looping(Node):
    def on_start(self):
        self.set_timer("tick", 10)
    def on_timer(self, name):
        while hangs:
            pass
        self.set_timer("tick", 10)
"""
KERNEL = "jupyterapp.shell.currentWidget.sessionContext.session.kernel"
RUN_CELL = """async number => {
  jupyterapp.shell.currentWidget.content.activeCellIndex = number;
  await jupyterapp.commands.execute("notebook:run-cell");
}"""
ENDED = "The kernel has ended"


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as found:
        yield found


@pytest.fixture
def lab(tmp_path, monkeypatch, request) -> Iterator[Lab]:
    monkeypatch.setenv("LABKIT_CLUSTER", "subprocess")
    with jupyterlab(copy_course(tmp_path), {**WHOLE, **getattr(request, "param", {})}) as server:
        yield server


@pytest.fixture
def run(browser: Browser, lab: Lab) -> Iterator[Run]:
    """A function that runs a new notebook. Its arguments are the cells from number 1 on."""

    def run_cells(*cells: str, folder: str = "00_start_here") -> Notebook:
        write_notebook(lab.root / folder / "try.ipynb", SETUP, *cells)
        notebook = open_notebook(browser, lab, f"{folder}/try.ipynb")
        assert notebook.run_all(), notebook.errors()
        notebook.page.set_default_timeout(60_000)
        return notebook

    yield run_cells
    for context in browser.contexts:
        context.close()


def live(notebook: Notebook, number: int) -> Locator:
    """Return a cell's widget, once its controls have appeared."""
    widget = output_of(notebook, number).locator("[data-lk-widget][data-live]")
    widget.locator("button:enabled, input:enabled").first.wait_for()
    return widget


def saved(notebook: Notebook) -> bytes:
    notebook.page.evaluate("() => jupyterapp.shell.currentWidget.context.save()")
    return (notebook.lab.root / notebook.path).read_bytes()


def exported(notebook: Notebook) -> str:
    saved(notebook)
    return HTMLExporter().from_filename(str(notebook.lab.root / notebook.path))[0]


def kernel_url(notebook: Notebook) -> str:
    return "/api/kernels/" + notebook.page.evaluate(f"{KERNEL}.id")


def assert_ended(widget: Locator) -> None:
    expect(widget).to_contain_text(ENDED)
    assert widget.locator("button:enabled, input:enabled, select:enabled").count() == 0
    assert "nodes are running" not in widget.inner_text()
    assert "Live" not in widget.inner_text()


def falls_silent(notebook: Notebook) -> bool:
    """Whether the kernel's last activity, which a culler reads, comes to rest for several heartbeats."""
    before = None
    for _ in range(8):
        activity = _call(notebook.lab, "GET", kernel_url(notebook))["last_activity"]
        if activity == before:
            return True
        before = activity
        notebook.page.wait_for_timeout(6000)
    return False


@on_both_servers
def test_running_cells_again_adds_nothing_to_the_notebook(run: Run) -> None:
    notebook = run('check("0.C")', "shown = " + PANEL, "shown")
    live(notebook, 1)
    live(notebook, 3)
    widgets = "len(get_ipython().kernel.comm_manager.comms)"
    size, count = len(saved(notebook)), evaluate(notebook, widgets)
    for number in (1, 3, 1, 3, 1):
        notebook.page.evaluate(RUN_CELL, number)
        live(notebook, number)
    assert len(saved(notebook)) < size + 10_000
    assert evaluate(notebook, widgets) == count
    live(notebook, 3).get_by_role("button", name="Crash n1").click()
    expect(live(notebook, 3)).to_contain_text("4 of 5 nodes are running")
    assert (notebook.errors(), notebook.console_errors) == ([], [])


@pytest.mark.parametrize("lab", [OTHER_SERVER], ids=["other"], indirect=True)
def test_after_a_restart_every_widget_says_so_and_leaves_no_state(run: Run) -> None:
    notebook = run(*WIDGETS, TOUR)
    widgets = [live(notebook, number) for number in range(1, len(WIDGETS) + 2)]
    assert b"_esm" in saved(notebook)
    notebook.page.evaluate(f"{KERNEL}.restart()")
    for widget in widgets:
        assert_ended(widget)
    assert b"_esm" not in saved(notebook)
    assert not [error for error in notebook.console_errors if "Cannot send" in error]


ENDINGS = {
    "killed": lambda notebook: os.kill(int(evaluate(notebook, "__import__('os').getpid()")), signal.SIGKILL),
    "culled": lambda notebook: _call(notebook.lab, "DELETE", kernel_url(notebook)),
    "restarted elsewhere": lambda notebook: _call(notebook.lab, "POST", kernel_url(notebook) + "/restart"),
}


@pytest.mark.parametrize("ending", ENDINGS)
def test_a_widget_notices_other_ends_of_its_kernel(run: Run, ending: str) -> None:
    notebook = run(PANEL)
    panel = live(notebook, 1)
    ENDINGS[ending](notebook)
    assert_ended(panel)


def test_a_busy_kernel_or_a_dropped_connection_has_not_ended(run: Run) -> None:
    notebook = run(PANEL)
    panel = live(notebook, 1)
    evaluate(notebook, "__import__('time').sleep(5)")
    notebook.page.evaluate(f"{KERNEL}._ws.close()")
    notebook.page.evaluate(f"{KERNEL}.reconnect()")
    panel.get_by_role("button", name="Crash n1").click()
    expect(panel).to_contain_text("4 of 5 nodes are running")
    expect(panel.locator(".lk-kernel-notice")).to_have_count(0)


@on_both_servers
def test_an_endless_handler_is_stopped_in_a_panel_and_at_a_later_click(run: Run) -> None:
    simulation = "simulate(Looping, until_ms=50)"
    notebook = run(LOOPING, f"debug({simulation})", f"panel({simulation})", "print('hangs:', hangs)")
    debugger = live(notebook, 2).locator(".lk-debugger")
    for key in ("Home", "ArrowRight", "End"):
        debugger.press(key)
        expect(debugger).not_to_have_attribute("aria-busy", "true")
    panel = live(notebook, 3)
    evaluate(notebook, "hangs.append(True)")
    expect(panel.get_by_role("alert")).to_contain_text("on_timer does not return")
    debugger.get_by_text("What if").click()
    debugger.get_by_role("button", name="Rerun on my current code").click()
    expect(debugger).to_contain_text("on_timer does not return")
    notebook.page.evaluate(RUN_CELL, 4)
    expect(output_of(notebook, 4)).to_contain_text("hangs: [True]")


def test_an_export_has_the_narration_so_far_even_after_a_reload(run: Run, browser: Browser) -> None:
    notebook = run(TOUR)
    advance(live(notebook, 1).locator(".lk-tour"))
    evaluate(notebook, "None")  # all earlier messages have arrived
    page = exported(notebook)
    assert "<b>Five nodes choose a leader" in page
    assert "<b>Step 1 of 5: Watch the heartbeats</b></p><p>Each node broadcast" in page
    assert "Step 2 of 5" not in page
    notebook.page.close()

    notebook = open_notebook(browser, notebook.lab, notebook.path)
    tour = live(notebook, 1).locator(".lk-tour")
    element = tour.element_handle()
    advance(tour)
    evaluate(notebook, "None")
    assert "<b>Step 2 of 5: Kill n1" in exported(notebook)
    assert element.evaluate("tour => tour.contains(document.activeElement)")


def test_a_stopped_tour_is_silent_and_can_be_restarted(run: Run) -> None:
    notebook = run(TOUR)
    tour = live(notebook, 1).locator(".lk-tour")
    advance(tour)
    evaluate(notebook, "tour.cluster.close()")
    expect(tour).to_contain_text("The processes have stopped")
    assert falls_silent(notebook)
    advance(tour)
    tour.get_by_text("Break things yourself", exact=True).click()
    tour.get_by_role("button", name="Crash n1").click()
    expect(tour).to_contain_text("4 of 5 nodes are running")


def test_a_panel_is_silent_while_its_user_is_away(run: Run) -> None:
    notebook = run(PANEL)
    clock = live(notebook, 1).get_by_role("timer")
    notebook.page.evaluate("() => { const now = Date.now; Date.now = () => now() + 11 * 60 * 1000; }")
    assert falls_silent(notebook)
    before = clock.inner_text()
    clock.hover()
    expect(clock).not_to_have_text(before)


def test_without_anywidget_on_the_server_the_outputs_say_what_to_do(run: Run, lab: Lab) -> None:
    config = lab.data.with_name("config") / "labconfig" / "page_config.json"
    config.parent.mkdir(exist_ok=True)
    config.write_text(json.dumps({"disabledExtensions": {"anywidget": True}}))
    replicas = "compare_replicas({'n1': {'note': 'pay $5 and $10'}, 'n2': {'note': ''}})"
    formula = "from IPython.display import HTML\nHTML('$x$')"
    notebook = run(*WIDGETS, TOUR, "await tour.play(); tour", replicas, formula)
    for number in range(1, 7):
        expect(output_of(notebook, number).get_by_text("pip install anywidget")).to_be_visible()
    expect(output_of(notebook, 6)).to_contain_text("await tour.play(); tour")
    assert "Step 1 of 5" in advance(output_of(notebook, 7).locator(".lk-tour"))

    output_of(notebook, 9).locator("mjx-container").wait_for()
    expect(output_of(notebook, 4)).to_contain_text("Pay $5 or $10?")
    expect(output_of(notebook, 8)).to_contain_text("pay $5 and $10")


@pytest.mark.parametrize("lab", [OTHER_SERVER], ids=["other"], indirect=True)
def test_the_explorers_have_the_same_life_cycle(run: Run) -> None:
    setup = "from explorer import cap_explorer, pacelc_explorer\npacelc = pacelc_explorer()"
    notebook = run(setup, "cap_explorer()", "pacelc", folder="07_cap_trade_offs")
    live(notebook, 3)
    notebook.page.evaluate(RUN_CELL, 3)
    cap, pacelc = live(notebook, 2), live(notebook, 3)
    pacelc.get_by_role("checkbox").click()
    wait_for(notebook, "pacelc.settings['write_back']", "True")
    cap.locator(".lk-next").click()
    expect(cap.locator(".lk-done")).to_have_count(1)
    evaluate(notebook, "None")
    assert "<p>Step 1 of" in exported(notebook)
    assert notebook.console_errors == []
    notebook.page.evaluate(f"{KERNEL}.restart()")
    assert_ended(cap)
    assert_ended(pacelc)
    expect(pacelc.locator(".cx-grids img:visible")).to_have_count(4)


def test_only_the_tab_in_use_counts_as_edited(run: Run, browser: Browser, lab: Lab) -> None:
    is_edited = "jupyterapp.shell.currentWidget.context.model.dirty"
    first = run(TOUR)
    live(first, 1)
    saved(first)
    second = open_notebook(browser, lab, first.path)
    second.page.emulate_media(reduced_motion="reduce")  # or its button would first skip the animation
    live(second, 1)
    assert not second.page.evaluate(is_edited)

    document = "jupyterapp.shell.currentWidget.context.model.toString()"
    for used, forgotten in ((first, second), (second, first)):
        before = forgotten.page.evaluate(document)
        advance(live(used, 1).locator(".lk-tour"))
        forgotten.page.wait_for_function(f"before => {document} !== before", arg=before)
        assert [tab.page.evaluate(is_edited) for tab in (used, forgotten)] == [True, False]
        if used is first:
            saved(first)
