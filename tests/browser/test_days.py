"""A notebook's outputs stay visible when it is run, saved, reopened on later days and exported."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Browser

from labkit.command.server import SETTINGS
from tests.browser.acts import output_of, wait_for, write_notebook
from tests.browser.course import LABS
from tests.browser.harness import ROOT, TOKEN, Lab, Notebook, chromium, jupyterlab, open_notebook

pytestmark = pytest.mark.browser

CELLS = (
    "from labkit import panel, simulate, spacetime\nfrom labkit.figures.widgets import predict_view\n"
    "from given import *\nrun = simulate(Crew, nodes=5, seed=7, until_ms=400)",
    "panel(run)",
    "class Asked:\n"
    "    question, options, before = 'Who leads?', ('n1', 'nobody'), None\n"
    "    def keep(self, guess): self.before = guess\n"
    "    def _repr_mimebundle_(self, **_): return predict_view(self)\n"
    "asked = Asked()\nasked",
    "spacetime(run).widget()",
    "import ipywidgets\nipywidgets.Button(description='an old widget')",
)
PICTURES = ("img", "b", ".lk-diagram-picture img")
"""Selectors for the static versions of the panel, the question and the linked figure."""


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    folder = tmp_path_factory.mktemp("days")
    shutil.copy(LABS / "00_start_here" / "given.py", folder)
    write_notebook(folder / "days.ipynb", *CELLS)
    notebook = json.loads((folder / "days.ipynb").read_text())
    notebook["cells"][0]["id"] = "setup-00-days"  # dead widgets are removed only from course notebooks
    (folder / "days.ipynb").write_text(json.dumps(notebook))
    with jupyterlab(folder) as server:
        yield server


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as found:
        yield found


def save(notebook: Notebook) -> list[list[str]]:
    """Save the notebook, and return the MIME types of each output in the file."""
    notebook.page.evaluate("() => jupyterapp.commands.execute('docmanager:save')")
    saved = json.loads((notebook.lab.root / notebook.path).read_text())
    return [sorted(output["data"]) for cell in saved["cells"] for output in cell["outputs"]]


def test_reopened_widgets_are_live_while_the_kernel_runs_and_static_afterwards(
    browser: Browser, lab: Lab
) -> None:
    first = open_notebook(browser, lab, "days.ipynb")
    assert first.run_all()
    output_of(first, 1).get_by_role("button", name="link n1 to n2").wait_for()
    output_of(first, 2).get_by_role("button", name="nobody").click()
    output_of(first, 2).get_by_text("your guess: nobody").wait_for()
    save(first)
    first.page.close()  # the kernel keeps running

    again = open_notebook(browser, lab, "days.ipynb")
    output_of(again, 1).get_by_role("button", name="Split into 2 and 3").click()
    wait_for(again, "len(run.network.cuts)", "12")
    output_of(again, 2).get_by_role("button", name="n1").click()
    wait_for(again, "asked.before", "'n1'")
    save(again)
    again.close()

    for _ in range(3):  # open, save and close the notebook on three later days
        later = open_notebook(browser, lab, "days.ipynb")
        for number, shown in enumerate(PICTURES, 1):
            output_of(later, number).locator(shown).first.wait_for()
        assert later.page.locator("[data-lk-widget] .lk-panel").count() == 0
        kinds = save(later)
        assert later.console_errors == []
        later.close()
    assert kinds[-1] == ["text/plain"], (
        "a widget that is gone is an error there, and its words stand beside it"
    )
    later = open_notebook(browser, lab, "days.ipynb")
    assert "an old widget" in output_of(later, 4).inner_text()
    assert later.page.get_by_text("Error displaying widget").count() == 0
    later.close()


def test_an_exported_page_has_every_picture_and_loads_no_external_resources(
    browser: Browser, lab: Lab
) -> None:
    """Export by command and by JupyterLab's menu, after nbconvert has saved the outputs as widgets."""
    shutil.copy(lab.root / "days.ipynb", lab.root / "page.ipynb")
    convert(lab.root, "notebook", "--execute", "--inplace")
    assert "widget-view+json" in (lab.root / "page.ipynb").read_text()
    convert(lab.root, "html")
    for address in (
        (lab.root / "page.html").as_uri(),
        f"{lab.base}/nbconvert/html/page.ipynb?download=false&token={TOKEN}",
    ):
        page = browser.new_page()
        asked: list[str] = []
        page.on("request", lambda request, asked=asked: asked.append(request.url))
        page.goto(address)
        shown = page.locator(".jp-OutputArea-output")
        for number in (0, 2):
            shown.nth(number).locator("svg, img").first.wait_for()
        assert "Asked" in shown.nth(1).inner_text()
        assert "an old widget" in shown.nth(3).inner_text()
        assert [url for url in asked if not url.startswith(("data:", "blob:", address))] == []
        page.close()


def convert(folder: Path, to: str, *how: str) -> None:
    """Run nbconvert on the page's notebook, with only the course's settings."""
    ours = {"JUPYTER_CONFIG_DIR": str(folder / "none")}
    config = f"--config={SETTINGS / 'jupyter_lab_config.json'}"
    command = [sys.executable, "-m", "nbconvert", config, "--to", to, *how, "page.ipynb"]
    environment = os.environ | ours | {"PYTHONPATH": str(ROOT)}
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def test_the_export_dialogs_defaults_give_a_readable_page(browser: Browser, lab: Lab) -> None:
    write_notebook(lab.root / "defaults.ipynb", *CELLS[:4], "spacetime(run)")
    notebook = open_notebook(browser, lab, "defaults.ipynb")
    notebook.run_all()
    save(notebook)
    notebook.page.evaluate("void jupyterapp.commands.execute('notebook:export-to-format', {format: 'html'})")
    dialog = notebook.page.locator(".jp-Dialog")
    assert dialog.get_by_role("checkbox").is_checked()
    with notebook.page.expect_download() as download:
        dialog.locator(".jp-mod-accept").click()
    download.value.save_as(lab.root / "defaults.html")
    notebook.close()

    page = browser.new_page()
    page.goto((lab.root / "defaults.html").as_uri())
    shown = page.locator(".jp-OutputArea-output")
    for number in (0, 2, 3):
        assert shown.nth(number).locator("img").first.evaluate("image => image.naturalWidth") > 0
    assert shown.nth(1).locator("b").inner_text() == "Who leads?"
    assert shown.locator("script, style, svg").count() == 0
    text = "".join(shown.all_text_contents())
    assert [word for word in ("<", "{", "anywidget") if word in text] == []
    page.close()
