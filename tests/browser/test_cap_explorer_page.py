"""A new student installs the wheel, opens 07a without any saved answers, and uses both explorers."""

import re
import time

import psutil
import pytest
from playwright.sync_api import expect

from tests.browser.accessibility import needs_axe, violations_in
from tests.browser.acts import evaluate, press
from tests.browser.harness import chromium, open_notebook
from tests.browser.installation import install, labkit_lab

pytestmark = [pytest.mark.browser, pytest.mark.lab("07")]

NOTEBOOK = "07_cap_trade_offs/07a_stores.ipynb"
RUN_THROUGH = """async ([wanted, replacement]) => {
  const notebook = jupyterapp.shell.currentWidget.content;
  const source = cell => cell.model.sharedModel.getSource();
  const isWanted = cell => cell.model.type === "code" && source(cell).includes(wanted);
  const index = notebook.widgets.findIndex(isWanted);
  const cell = notebook.widgets[index];
  cell.model.sharedModel.setSource(source(cell).replace(wanted, replacement));
  notebook.activeCellIndex = index;
  await jupyterapp.commands.execute("notebook:run-all-above");
  notebook.activeCellIndex = index;
  await jupyterapp.commands.execute("notebook:run-cell");
  await notebook.scrollToItem(index, "start");
}"""
OPACITY_BEFORE_LAST_ARRIVAL = """root => {
  root.querySelector(".cx-replay").click();
  const all = root.getAnimations({subtree: true});
  const moves = all.filter(each => each.animationName === "cx-move");
  const last = Math.max(...moves.map(each => each.effect.getComputedTiming().endTime));
  for (const each of all) each.currentTime = last - 1;
  return getComputedStyle(root.querySelector(".cx-conclusion")).opacity;
}"""
COUNT_TRAVELLING = """root => {
  root.querySelector(".cx-replay").click();
  return root.getAnimations({subtree: true}).filter(each => each.animationName === "cx-move").length;
}"""


@pytest.fixture(scope="module")
def environment(tmp_path_factory):
    return install(tmp_path_factory.mktemp("installed"))


@pytest.fixture(scope="module")
def lab(environment, tmp_path_factory):
    with labkit_lab(environment, tmp_path_factory.mktemp("learner")) as started:
        yield started


@pytest.fixture
def notebook(lab):
    path = lab.root / NOTEBOOK
    handed_out = path.read_bytes()
    with chromium() as browser:
        opened = open_notebook(browser, lab, NOTEBOOK, width=800)
        opened.console_errors.clear()  # messages from JupyterLab's startup, before any cell has run
        try:
            yield opened
            assert (opened.errors(), opened.console_errors, opened.foreign_requests) == ([], [], [])
        finally:
            opened.close()
            path.write_bytes(handed_out)  # JupyterLab may have saved it


class View:
    """The CAP explorer on the page. Each pair is what the CP store and the AP store show."""

    def __init__(self, notebook, call):
        notebook.page.evaluate(RUN_THROUGH, ["cap_explorer()", call])
        assert notebook.errors() == []
        self.root = notebook.page.locator(".cx").first
        self.wait()

    def wait(self):
        self.root.locator("[aria-busy=false]").wait_for()

    def button(self, name):
        return self.root.get_by_role("button", name=name).first

    def click(self, name):
        self.button(name).click()
        self.wait()

    def texts(self, selector):
        return self.root.locator(selector).all_text_contents()

    def outcomes(self):
        return [re.sub(r" \(.*\)$", "", text) for text in self.texts(".cx-outcome")]

    def replicas(self):
        return [
            " ".join(map.locator(".cx-value").all_text_contents())
            for map in self.root.locator(".cx-map").all()
        ]


def partition_write_read_and_heal(view):
    view.click("Skip the tour")
    assert view.replicas() == ["€3 €3 €3 €3 €3"] * 2
    for other in ("Amsterdam", "Virginia", "São Paulo", "Tokyo"):
        assert not view.texts(".cx-network")[0].startswith("Partition")
        view.click(f"Cut the link between {other} and Singapore")
    assert view.texts(".cx-network")[0].startswith("Partition: Singapore is cut off")

    view.click("Write in Amsterdam")
    assert view.outcomes() == ["✓ Write €4 in Amsterdam: OK"] * 2
    assert view.replicas() == ["€4 €4 €4 €4 €3"] * 2
    view.click("Read in Singapore")
    assert view.outcomes() == ["✕ Read in Singapore: timeout", "⚠ Read in Singapore: €3, stale"]
    view.click("Write in Singapore")
    assert view.outcomes() == ["✕ Write €5 in Singapore: timeout", "✓ Write €5 in Singapore: OK"]
    assert view.replicas() == ["€4 €4 €4 €4 €3", "€4 €4 €4 €4 €5"]

    view.click("Heal")
    view.click("Read in Singapore")
    assert view.outcomes() == ["✓ Read in Singapore: €4, fresh", "✓ Read in Singapore: €5, fresh"]
    assert view.replicas() == ["€4 €4 €4 €4 €4", "€5 €5 €5 €5 €5"]
    assert view.texts("[data-figure='lost writes'] b") == ["0", "1"]
    assert [count != "0" for count in view.texts("[data-figure='stale reads'] b")] == [False, True]
    verdicts = view.texts("[data-property=Consistency] .cx-verdict")
    assert verdicts == ["? no violation in this run", "✕ not linearizable"]
    cp, ap = view.root.locator("[data-strip=Singapore]").all()
    assert (cp.locator("[fill*=unavailable]").count() > 0, cp.locator("[fill*=stale]").count()) == (True, 0)
    assert ap.locator("[fill*=stale]").count() > 0

    view.click(re.compile("^Reset$"))
    assert view.replicas() == ["€3 €3 €3 €3 €3"] * 2
    assert view.texts("[data-figure='lost writes'] b") == ["0", "0"]


def take_the_tour_on_a_laptop(view):
    view.root.page.set_viewport_size({"width": 1280, "height": 800})
    view.root.evaluate("root => root.scrollIntoView()")
    for step in range(1, 11):
        view.click({1: "Start the tour", 5: "Wait until"}.get(step, "Next"))
        assert view.texts(".lk-guide-words b")[0].startswith(f"Step {step} of 10")
        expect(view.root.locator(".cx-tour")).to_be_in_viewport(ratio=1)
        if step == 5:
            cp, ap = view.root.locator(".cx-map").all()
            assert (cp.locator("[data-kind=lost]").count(), ap.locator("[data-route]").count()) == (3, 0)
            assert view.texts(".cx-tally") == ["2 of 3", "1 of 1"]
        if step == 8:
            assert view.texts(".cx-lost") == ["€4"] * 3
    assert "Read: €6, fresh" in view.texts(".cx-race")[0]
    view.click("Back")
    assert "✕ No: Asia got no answers" in view.texts(".cx-verdict")
    view.click("Next")
    assert view.texts(".lk-next") == ["Explore on your own"]


def test_the_explorer_runs_in_the_simulator(notebook, environment):
    view = View(notebook, "cap_explorer()")
    assert str(environment) in evaluate(notebook, "__import__('labkit').__file__")
    assert evaluate(notebook, "__import__('importlib.util').util.find_spec('grading')") == "None"
    partition_write_read_and_heal(view)
    assert view.root.evaluate("root => root.scrollWidth <= root.clientWidth")

    press(view.button("Start the tour"), "Enter", "Enter", "Space", "Enter")  # the button keeps the focus
    expect(view.button("Answer €3")).to_be_focused(timeout=60_000)
    notebook.page.keyboard.press("Enter")
    expect(view.button("Next: Can any store")).to_be_focused(timeout=60_000)
    notebook.page.keyboard.press("Enter")
    expect(view.root.locator(".cx-lesson")).to_contain_text("That is the CAP theorem.", timeout=60_000)
    view.click("Skip the tour")
    view.click("Cut off Asia")
    press(view.button("Cut the link between Amsterdam and Tokyo"), "Space")
    view.wait()
    assert view.button("Cut the link between Amsterdam and Tokyo").get_attribute("aria-pressed") == "false"

    View(notebook, "cap_explorer()")  # an explorer that nobody has used saves its preview
    saved = [
        output["data"] for cell in notebook.cells() for output in cell.get("outputs", ()) if "data" in output
    ]
    pictures = "".join(data["text/plain"] for data in saved if "<img" in data.get("text/html", ""))
    assert "Read in Singapore: €3, stale" in pictures


@needs_axe
def test_axe_finds_no_accessibility_violations_in_the_explorer(notebook):
    view = View(notebook, "cap_explorer()")
    notebook.page.emulate_media(reduced_motion="reduce")
    for _ in range(10):
        view.click(re.compile("Start the tour|Next|Answer"))
        assert violations_in(view.root) == []
    for name in ("Explore on your own", "Cut off Asia", "Write in Amsterdam", "Read in Singapore"):
        view.click(name)
    assert violations_in(view.root) == []


@pytest.mark.parametrize("has_file_browser", [False, True])
def test_the_tour_fits_a_laptop_screen(notebook, has_file_browser):
    if has_file_browser:
        notebook.page.evaluate("() => jupyterapp.shell.activateById('filebrowser')")
    expect(notebook.page.locator("#filebrowser")).to_be_visible(visible=has_file_browser)
    take_the_tour_on_a_laptop(View(notebook, "cap_explorer()"))


def test_messages_travel_before_the_conclusion_unless_motion_is_reduced(notebook):
    view = View(notebook, "cap_explorer()")
    view.click("Start the tour")
    assert view.root.evaluate(OPACITY_BEFORE_LAST_ARRIVAL) == "0"
    expect(view.root.locator(".cx-conclusion")).to_have_css("opacity", "1")
    view.click("Skip the tour")
    view.click("Cut off Asia")
    view.click("Read in Singapore")
    assert view.root.evaluate(COUNT_TRAVELLING) == 11  # to Tokyo and back, and three times to three regions
    notebook.page.emulate_media(reduced_motion="reduce")
    view.click("Write in Singapore")
    assert view.root.evaluate("root => root.getAnimations({subtree: true}).length") == 0
    assert view.texts(".cx-tally") == ["2 of 3", "1 of 1"]


def test_jupyterlab_gets_ctrl_s_but_no_letters_from_the_explorer(notebook, lab):
    view = View(notebook, "cap_explorer()")
    view.click("Start the tour")
    page, count = notebook.page, "jupyterapp.shell.currentWidget.content.widgets.length"
    cells, saved = page.evaluate(count), (lab.root / NOTEBOOK).read_bytes()
    page.keyboard.type("ddbb")
    with page.expect_response(lambda reply: reply.request.method == "PUT" and NOTEBOOK in reply.url):
        page.keyboard.press("Control+s")
    assert page.evaluate(count) == cells
    assert (lab.root / NOTEBOOK).read_bytes() != saved


def test_a_double_click_takes_one_step(notebook):
    view = View(notebook, "cap_explorer()")
    for step, name in enumerate(["Start the tour", "Next", "Next", "Next", "Wait until", "Next"], 1):
        view.button(name).dblclick()
        view.wait()
        assert view.texts(".lk-guide-words b")[0].startswith(f"Step {step} of 10")


@pytest.mark.ray
def test_the_explorer_runs_on_ray(notebook):
    view = View(notebook, 'cap_explorer(on="ray")')
    members = "(m for side in cap.session.sides for m in side.deployment.run._fleet.members.values())"
    pids = evaluate(notebook, f"' '.join(str(m.pid) for m in {members})").strip("'").split()
    processes = {psutil.Process(int(pid)) for pid in pids}
    assert len(processes) == 20
    assert all("ray::" in process.cmdline()[0] for process in processes)
    partition_write_read_and_heal(view)
    take_the_tour_on_a_laptop(view)

    view.click("Stop processes")
    assert view.texts(".lk-guide-words b") == ["Stopped"]
    deadline = time.monotonic() + 60
    while any(process.is_running() for process in processes):
        assert time.monotonic() < deadline, "processes outlived the explorer"
        time.sleep(0.1)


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
def test_axe_finds_no_accessibility_violations_in_the_pacelc_explorer(pacelc):
    assert violations_in(pacelc) == []
