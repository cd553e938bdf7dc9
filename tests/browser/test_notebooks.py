"""Notebooks run in a real JupyterLab, with the reference solutions and with their clusters on Ray.

They all run in kernels too (test_build.py), and test_drawn_notebooks.py inspects those outputs. So a shard
runs only each lab's notebook in WITH_WIDGETS here, and the others are repeats.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("playwright.sync_api", reason="needs Playwright, which is not installed")

from playwright.sync_api import Browser

from grading.content.course import all_labs, open_lab
from tests.browser.acts import write_notebook
from tests.browser.course import copy_course
from tests.browser.harness import Lab, chromium, jupyterlab, open_notebook
from tests.testkit.course_files import NOTEBOOKS, ROOT
from tests.testkit.grader_steps import solved_notebook

pytestmark = [pytest.mark.browser, pytest.mark.usefixtures("offline_module")]

WITH_WIDGETS = (
    *("00", "01", "02a", "03a", "04b", "05b", "06a", "07a", "08b", "09b", "10a", "11b", "12b", "13a"),
    *("14b", "15d", "16b", "17b", "18b", "19a", "20b", "21a", "22b", "23a", "24", "25", "26", "27c", "28"),
    "29",
)
"""Each lab's notebook with a tour or an explorer, or else with a cluster. Lab 22 has none of these."""


@pytest.fixture(scope="module")
def lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    labs = copy_course(tmp_path_factory.mktemp("course"))
    for id in all_labs():
        open_lab(id).release_answers(labs.parent)  # for later notebooks to build on
    with pytest.MonkeyPatch.context() as settings:
        settings.setenv("LABKIT_BUDGET", "small")
        with jupyterlab(labs) as running:
            yield running


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as running:
        yield running


def check_outputs(cells: list[dict[str, Any]]) -> dict[str, str]:
    """Map the id of each check cell to its output, except for checks that are expected to fail."""
    found = {}
    for cell in cells:
        if cell["id"].startswith("check-") and 'should="fail"' not in "".join(cell["source"]):
            shown = [output.get("data", {}).get("text/plain", "") for output in cell["outputs"]]
            found[cell["id"]] = "".join("".join(text) for text in shown)
    return found


def live(name: str) -> Any:
    """Notebooks that may start real processes run one at a time; the others may share the machine."""
    (path,) = ROOT.glob(f"labs/*/{name}")
    has_cluster = re.search(r"cluster|processes|\bray\b", path.read_text(encoding="utf-8"), re.IGNORECASE)
    marks = [pytest.mark.slow]
    if has_cluster:
        marks.append(pytest.mark.ray)
    if name.partition("_")[0] not in WITH_WIDGETS:
        marks.append(pytest.mark.repeat)
    return pytest.param(name, marks=marks)


def test_each_lab_that_starts_processes_does_so_in_the_browser() -> None:
    assert [name[:2] for name in WITH_WIDGETS] == all_labs()
    for name in WITH_WIDGETS:
        notebooks = open_lab(name[:2]).cells_by_notebook
        (chosen,) = (file for file in notebooks if file.startswith(f"{name}_"))
        starting = [file for file, cells in notebooks.items() if any(c.kind == "cluster" for c in cells)]
        assert chosen in starting or not starting


NEED_A_LATER_NOTEBOOK = ("check-09-2", "check-09-9", "check-10-1")
"""These checks are only correct so far while the lab's other notebooks are blank."""


@pytest.mark.parametrize("name", list(map(live, NOTEBOOKS)))
def test_a_notebook_runs_with_the_reference_solutions(browser: Browser, lab: Lab, name: str) -> None:
    """When run from top to bottom, the notebook passes every check and causes no errors."""
    source = next(path for path in solved_notebook(name[:2]) if path.name == name)
    (home,) = lab.root.glob(f"{name[:2]}_*")
    copy = home / f"solved_{name}"
    copy.write_bytes(source.read_bytes())
    notebook = open_notebook(browser, lab, f"{home.name}/{copy.name}")
    ran = notebook.run_all()
    assert notebook.errors() == []
    assert ran, "not all cells ran"
    said = check_outputs(notebook.cells())
    assert said or name.startswith(("00", "01b", "07c"))  # these have no check that should pass
    not_passed = {id: text for id, text in said.items() if not text.startswith("✓")}
    assert all(id in NEED_A_LATER_NOTEBOOK and text[0] == "◐" for id, text in not_passed.items()), not_passed
    assert notebook.foreign_requests == []
    assert notebook.console_errors == []
    notebook.close()


def test_the_harness_detects_errors_and_external_requests(browser: Browser, lab: Lab) -> None:
    """A cell that raises, text on stderr, a request to another host, an error in the console."""
    script = "fetch('http://example.invalid/news').catch(() => 0); console.error('broken')"
    write_notebook(
        lab.root / "wrong.ipynb",
        "import sys; print('careful', file=sys.stderr)",
        f"from IPython.display import HTML; HTML({f'<script>{script}</script>'!r})",
        "1 / 0",
        "'not run'",
    )
    notebook = open_notebook(browser, lab, "wrong.ipynb")
    assert not notebook.run_all()
    assert notebook.errors() == [
        "cell 0: on stderr: careful\n",
        "cell 2: ZeroDivisionError: division by zero",
    ]
    assert notebook.foreign_requests == ["http://example.invalid/news"]
    assert any("broken" in text for text in notebook.console_errors)
    notebook.close()


def test_a_widget_and_a_long_page_are_rendered(browser: Browser, lab: Lab, tmp_path: Path) -> None:
    """Live widgets load without a network, and screenshots cover a page taller than the window."""
    write_notebook(
        lab.root / "long.ipynb",
        "import ipywidgets; ipywidgets.IntSlider(description='loss')",
        "import sys; sys.executable",
        *("print('\\n' * 30)" for _ in range(6)),
        "'the end'",
    )
    notebook = open_notebook(browser, lab, "long.ipynb")
    assert notebook.run_all()
    assert notebook.page.get_by_text("loss", exact=True).is_visible()
    assert repr(sys.executable) in notebook.cells()[1]["outputs"][0]["data"]["text/plain"]
    pictures = notebook.screenshots(tmp_path)
    assert len(pictures) >= 2
    assert notebook.page.get_by_text("'the end'").last.is_visible()
    assert (notebook.errors(), notebook.foreign_requests) == ([], [])
    assert notebook.console_errors == []
    notebook.close()


def test_a_collapsed_prediction_says_how_to_run_it_and_shows_its_question_once(browser, lab):
    path = "01_messages_and_failures/01_messages_and_failures.ipynb"
    notebook = open_notebook(browser, lab, path)
    page, kinds = notebook.page, [cell["id"].split("-")[0] for cell in notebook.cells()]
    for kind in ("setup", "predict"):
        select = "n => { const book = jupyterapp.shell.currentWidget.content; book.activeCellIndex = n }"
        page.evaluate(select, kinds.index(kind))
        page.evaluate("n => jupyterapp.shell.currentWidget.content.scrollToItem(n)", kinds.index(kind))
        page.locator(".jp-Cell.jp-mod-active").focus()  # a click would expand the cell
        page.keyboard.press("Shift+Enter")
    cell = page.locator(".jp-CodeCell", has_text="to make a prediction").first
    cell.locator(".jp-OutputArea button").first.wait_for()
    assert "Run this cell (Shift+Enter)" in cell.inner_text()
    assert "predict(" not in cell.inner_text()
    cell.locator(".jp-Placeholder-content").click()
    assert "predict(" in cell.locator(".cm-content").inner_text()
    notebook.close()
