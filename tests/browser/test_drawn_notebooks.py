"""Every output of the executed notebooks renders in a real JupyterLab.

test_build.py runs the notebooks in kernels. These tests only open the executed copies.
"""

import shutil
import warnings
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import closing, suppress
from multiprocessing import get_context
from pathlib import Path
from typing import Any

import pytest

pytest.importorskip("playwright.sync_api", reason="needs Playwright, which is not installed")

import nbformat
from nbformat.sign import NotebookNotary
from playwright.sync_api import Browser, TimeoutError

from grading.authoring.build import verify_notebooks
from grading.content.course import open_lab
from labkit.figures.vega import EMBEDDED
from tests.browser.acts import write_notebook
from tests.browser.drawn import FAULTS, faults, set_theme
from tests.browser.harness import ROOT, WHOLE, Lab, Notebook, chromium, jupyterlab, open_notebook
from tests.testkit.course_files import NOTEBOOKS
from tests.testkit.dependency_graph import Graph
from tests.testkit.repeats import last_of_each_lab, sampled

pytestmark = [pytest.mark.browser, pytest.mark.usefixtures("offline_module")]

SOURCES = ".py", ".js", ".css", ".json"
LIGHT, DARK = "JupyterLab Light", "JupyterLab Dark"
TESTS_PER_PAGE = 16
"""A page retains the elements of closed notebooks, so it is replaced before they slow it down."""
REPORTS_RETRIES = pytest.mark.filterwarnings("always:Reopened:UserWarning")
# The text of each widget output, as soon as none of them is still loading.
WIDGET_TEXTS = """() => {
  const texts = jupyterapp.shell.currentWidget.content.widgets.flatMap(cell =>
    (cell.model.outputs?.toJSON() ?? []).flatMap((output, at) =>
      output.data?.['application/vnd.jupyter.widget-view+json']
        ? [cell.outputArea?.widgets[at]?.node.textContent ?? 'Loading widget'] : []));
  return !texts.some(text => text.includes('Loading widget')) && texts;
}"""


def shared_pages(browser: Browser, lab: Lab) -> Iterator[Notebook]:
    """Yield the page for each test in turn."""
    while True:
        with closing(open_notebook(browser, lab, "first.ipynb")) as opened:
            opened.page.wait_for_selector("#jupyterlab-splash", state="detached")
            yield from [opened] * TESTS_PER_PAGE


@pytest.fixture(scope="module")
def readers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Iterator[Notebook]]:
    folder = tmp_path_factory.mktemp("executed")
    (folder / "lab").mkdir()
    shutil.copytree(ROOT / "labs" / "notes", folder / "notes")  # notebooks show pictures from ../notes
    write_notebook(folder / "first.ipynb", "'nothing yet'")
    with (
        jupyterlab(folder, WHOLE) as lab,
        chromium() as browser,
        closing(shared_pages(browser, lab)) as pages,
    ):
        yield pages


@pytest.fixture
def reader(readers: Iterator[Notebook]) -> Notebook:
    """A browser page that is reused to open one notebook after another."""
    return next(readers)


def show(reader: Notebook, notebook: Path) -> None:
    """Open a copy of a notebook, trusted as it would be for the user who ran it."""
    shutil.copy(notebook, reader.lab.root / "lab")
    with NotebookNotary(data_dir=str(reader.lab.data)) as notary:
        notary.sign(nbformat.read(notebook, as_version=4))
    reader.turn_to(f"lab/{notebook.name}")


def show_with_widgets(reader: Notebook, notebook: Path) -> None:
    """Open a notebook. If JupyterLab loses a saved widget, warn and open it once more.

    The cause is a race in jupyterlab_widgets 3.0.17. Its ``get_model`` polls for a widget's model every
    100 ms for 2 s, and does not look again after its last sleep. If the notebook's widgets are restored
    during that sleep, the renderer takes the timeout as final. An earlier or later restore works, and a
    busy page makes the sleep longer. A widget whose state is not in the file fails both times.
    """
    show(reader, notebook)
    texts = reader.page.wait_for_function(WIDGET_TEXTS, polling=100).json_value()
    if any("model not found" in text for text in texts):
        warnings.warn(f"Reopened {notebook.name}: JupyterLab did not restore a saved widget", stacklevel=1)
        errors = [error for error in reader.console_errors if "widget model not found" not in error]
        requests = list(reader.foreign_requests)
        show(reader, notebook)
        reader.console_errors += errors
        reader.foreign_requests += requests


def rendering_problems(reader: Notebook, notebook: Path) -> Iterator[str]:
    """Yield the rendering faults of a notebook in a normal window, a narrow one and the dark theme."""
    show_with_widgets(reader, notebook)
    yield from reader.errors()
    views = [(1280, LIGHT), (800, LIGHT), (1280, DARK)]
    current = tuple(reader.page.evaluate("[innerWidth, document.body.dataset.jpThemeName]"))
    # start with the current view, to avoid one switch
    for width, theme in sorted(views, key=lambda view: view != current):
        reader.page.set_viewport_size({"width": width, "height": 1400})
        set_theme(reader.page, theme)
        yield from (f"{fault} ({width} pixels, {theme})" for fault in faults(reader.page))
    yield from reader.foreign_requests
    yield from reader.console_errors


def execution_problems(name: str) -> list[str]:
    return list(verify_notebooks(open_lab(name[:2]), name))


def executed(name: str, way: str) -> Path:
    """Return the executed copy of a notebook. Run it first if the copy is missing or out of date."""
    kept = ROOT / "build" / "executed" / way / name
    folders = [ROOT / "labkit", *ROOT.glob(f"labs/{name[:2]}_*"), *ROOT.glob(f"grading/labs/{name[:2]}_*")]
    files = (path for folder in folders for path in folder.rglob("*") if path.suffix in SOURCES)
    if not kept.exists() or kept.stat().st_mtime < max(path.stat().st_mtime for path in files):
        # Playwright's event loop occupies this thread, and nbclient needs a main thread for its own.
        with ProcessPoolExecutor(1, mp_context=get_context("spawn")) as process:
            assert process.submit(execution_problems, name).result() == []
    return kept


@REPORTS_RETRIES
@pytest.mark.slow
@pytest.mark.parametrize("name", NOTEBOOKS)
def test_every_output_of_a_notebook_is_rendered(reader: Notebook, name: str) -> None:
    assert list(rendering_problems(reader, executed(name, "solved"))) == []


@REPORTS_RETRIES
@pytest.mark.slow
@pytest.mark.parametrize("name", sampled(NOTEBOOKS, last_of_each_lab(NOTEBOOKS)))
def test_every_output_of_an_unsolved_notebook_is_rendered(reader: Notebook, name: str) -> None:
    assert list(rendering_problems(reader, executed(name, "released"))) == []


# Once, make the sleep in get_model end 2 s after the restore's last request, the second comm_info.
LATE_TIMER = """() => {
  const kernel = Object.getPrototypeOf(jupyterapp.shell.currentWidget.sessionContext.session.kernel);
  const {requestCommInfo} = kernel, setTimer = window.setTimeout.bind(window);
  const asleep = Promise.withResolvers();
  let requests = 0;
  window.setTimeout = (callback, ...rest) => {
    if (!new Error().stack.includes('get_model')) return setTimer(callback, ...rest);
    window.setTimeout = setTimer;
    asleep.resolve(callback);
  };
  kernel.requestCommInfo = async function (content) {
    const reply = await requestCommInfo.call(this, content);
    if (++requests === 2) {
      kernel.requestCommInfo = requestCommInfo;
      setTimer(await asleep.promise, 2000);
    }
    return reply;
  };
}"""


@REPORTS_RETRIES
def test_a_widget_that_is_restored_during_the_last_poll_causes_a_warning(
    reader: Notebook, tmp_path: Path
) -> None:
    """If this stops warning after an upgrade, the race is fixed: remove the retry."""
    model = {"model_name": "HTMLModel", "model_module": "@jupyter-widgets/controls"}
    model |= {"model_module_version": "2.0.0", "state": {"value": "restored"}}
    state = {"application/vnd.jupyter.widget-state+json": {"version_major": 2, "state": {"saved": model}}}
    view = {"application/vnd.jupyter.widget-view+json": {"model_id": "saved", "version_major": 2}}
    cell = nbformat.v4.new_code_cell("widget", outputs=[nbformat.v4.new_output("display_data", view)])
    path = tmp_path / "widget.ipynb"
    nbformat.write(nbformat.v4.new_notebook(cells=[cell], metadata={"widgets": state}), path)
    show_with_widgets(reader, path)  # loads the widget's code
    reader.page.evaluate(LATE_TIMER)
    with pytest.warns(UserWarning, match="Reopened widget.ipynb"):
        show_with_widgets(reader, path)
    assert reader.page.wait_for_function(WIDGET_TEXTS).json_value()[0].endswith("restored")
    assert reader.console_errors == []


def test_a_theme_is_applied_before_the_page_is_inspected(reader: Notebook) -> None:
    reader.console_errors.clear()
    for theme in [DARK, LIGHT] * 2:
        set_theme(reader.page, theme)
        assert reader.page.get_attribute("body", "data-jp-theme-name") == theme
        assert reader.page.locator("#jupyterlab-splash").count() == 0
    assert reader.console_errors == []


def svg(height: int, *inside: str) -> dict[str, str]:
    head = f'<svg xmlns="http://www.w3.org/2000/svg" width="300" height="{height}">'
    return {"image/svg+xml": "".join([head, *inside, "</svg>"])}


def chart(*rows: int) -> dict[str, Any]:
    across = {"x": {"field": "x", "type": "quantitative"}}
    made = {"data": {"values": [{"x": row} for row in rows]}, "mark": "point", "encoding": across}
    as_ours = {"height": 100, "usermeta": {"embedOptions": {"renderer": "svg"}}}
    return {"application/vnd.vegalite.v5+json": made | as_ours}


DOT = '<circle cx="50" cy="50" r="20"/>'
WIDGET = {"application/vnd.jupyter.widget-view+json": {"model_id": "gone", "version_major": 2}}
SHOWN: list[tuple[dict[str, Any], str]] = [
    (svg(100, DOT), ""),
    (chart(1, 2), ""),
    ({"text/plain": "no picture"}, ""),
    (svg(0, DOT), "its picture is 300 by 0 pixels"),
    (svg(4000, DOT), "endless"),
    (svg(100), "blank"),
    (chart(), "its chart is empty"),
    ({"text/html": '<div class="lk-figure"></div>'}, "its picture is 0 by 0 pixels"),
    (WIDGET, "says"),
]


@pytest.mark.parametrize(("data", "said"), SHOWN)
def test_a_picture_that_fails_to_render_is_detected(
    reader: Notebook, tmp_path: Path, data: dict[str, Any], said: str
) -> None:
    cell = nbformat.v4.new_code_cell("figure", outputs=[nbformat.v4.new_output("display_data", data)])
    nbformat.write(nbformat.v4.new_notebook(cells=[cell]), tmp_path / "figure.ipynb")
    show(reader, tmp_path / "figure.ipynb")
    if said in ("", "blank"):  # known only after rendering has finished
        found = faults(reader.page)
    else:  # a chart may have no size yet, and then no points
        awaited = f"said => ({FAULTS})().some(fault => fault.includes(said))"
        with suppress(TimeoutError):  # the assertions below report the faults that were found instead
            reader.page.wait_for_function(awaited, arg=said, timeout=30_000, polling=100)
        found = faults(reader.page, patience_s=0.5)
    assert len(found) == bool(said), found
    assert all(said in fault for fault in found), found


def test_a_static_figure_shrinks_to_fit_a_narrow_window(reader: Notebook, tmp_path: Path) -> None:
    graph = Graph([(one, other, "wr") for one in range(6) for other in range(one)])
    output = nbformat.v4.new_output("display_data", graph._repr_mimebundle_())
    cell = nbformat.v4.new_code_cell("figure", outputs=[output])
    nbformat.write(nbformat.v4.new_notebook(cells=[cell]), tmp_path / "static.ipynb")
    reader.page.set_viewport_size({"width": 600, "height": 1400})
    show(reader, tmp_path / "static.ipynb")
    found = faults(reader.page, patience_s=5)
    reader.page.set_viewport_size({"width": 1280, "height": 1400})
    assert found == []


def test_third_party_charts_keep_a_small_menu_next_to_the_kits_charts(
    reader: Notebook, tmp_path: Path
) -> None:
    drawn = [
        nbformat.v4.new_output("display_data", chart(1, 2), metadata=metadata) for metadata in (EMBEDDED, {})
    ]
    cells = [nbformat.v4.new_code_cell("figure", outputs=[output]) for output in drawn]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), tmp_path / "charts.ipynb")
    reader.page.evaluate("document.querySelector('#vega-embed-style')?.remove()")  # as on a new page
    show(reader, tmp_path / "charts.ipynb")
    assert faults(reader.page) == []
    menus = reader.page.locator(".vega-embed summary svg")
    assert [menu.bounding_box()["width"] for menu in menus.all()] == [14]
