"""A student's own Altair charts are drawn offline, without any set-up."""

import pytest

from tests.browser.acts import write_notebook
from tests.browser.harness import WHOLE, chromium, jupyterlab, open_notebook

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.usefixtures("offline_module")]
IMPORTS = {
    "altair_first": "import altair as alt\nimport labkit",
    "kit_first": "import sys, labkit\nassert 'altair' not in sys.modules\nimport altair as alt",
}
CHARTS = (
    "import pandas\nbars = alt.Chart(pandas.read_csv('data.csv')).mark_bar().encode(x='x:Q', y='y:N')\nbars",
    "(bars + bars.mark_point()).interactive().show()",
    "alt.Chart('data.csv').mark_bar().encode(x='x:Q', y='y:N')",
)
CHOSEN_RENDERER = """from labkit.figures.vega import chart_of
alt.renderers.enable('json')
chart_of([])
bars"""


def test_a_plain_chart_is_drawn_and_a_chosen_renderer_is_kept(tmp_path):
    (tmp_path / "data.csv").write_text("x,y\n1,a\n2,b\n")
    with jupyterlab(tmp_path, WHOLE) as lab, chromium() as browser:
        for name, imports in IMPORTS.items():
            write_notebook(tmp_path / f"{name}.ipynb", imports, *CHARTS, CHOSEN_RENDERER)
            notebook = open_notebook(browser, lab, f"{name}.ipynb")
            assert notebook.run_all(60)
            assert notebook.errors() == []
            notebook.page.locator("svg.marks .mark-rect path").nth(2 * len(CHARTS) - 1).wait_for()
            notebook.screenshots(tmp_path)
            assert "application/json" in notebook.cells()[len(CHARTS) + 1]["outputs"][0]["data"]
            assert notebook.foreign_requests == []
            notebook.close()
