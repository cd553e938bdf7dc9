"""The sanitized HTML export keeps a notebook's formatting and pictures, and nothing that can run."""

import re

import pytest
from bs4 import BeautifulSoup
from nbconvert import HTMLExporter
from nbformat import v4

from labkit.course.study.overview import labs_in, read_overview
from labkit.course.study.overview_html import render_overview
from labkit.figures.assets import image
from labkit.figures.listing import HighlightedCode
from labkit.figures.live import NO_CONTROLS
from labkit.notebook.html_export import clean_html
from labkit.notebook.saving import EXPORT_PREPROCESSOR
from tests.testkit.course_files import ROOT


@pytest.mark.parametrize(
    "html",
    [
        "<h2>Raft</h2><p>a &lt; b</p>",
        '<details open=""><summary>Steps</summary><pre class="lk-aligned">&lt;script&gt;</pre></details>',
        '<a href="../notes/09_raft.md#Terms">Notes</a><a href="https://example.invalid/">Paper</a>',
        '<a href="#Exercise-1.1:-echo">Above</a><a href="HTTPS://example.invalid/">Paper</a>',
        image("<svg/>", "A diagram"),
    ],
)
def test_formatting_links_and_pictures_are_kept(html):
    assert clean_html(html) == html


@pytest.mark.parametrize(
    ("html", "expected"),
    [
        (
            '<div class="lk"><script>go()</script><style>* {color: red}</style>x</div>',
            '<div class="lk">x</div>',
        ),
        ('<img src="a.png" onerror="go()">', '<img src="a.png">'),
        ('<a href="javascript:go()">x</a>', "<a>x</a>"),
        ('<a href="data:text/html,x">x</a>', "<a>x</a>"),
        ('<a href="java&#9;script:go()//#">x</a>', "<a>x</a>"),
        ('<p style="position: fixed; background: url(a.png)" src="a.png">x</p>', "<p>x</p>"),
        ('<iframe src="a.html"></iframe><object data="a.svg"></object><form action="a">x</form>', "x"),
        ('<svg onload="go()"><text>label</text></svg>x', "x"),
        ("</div></div><b>x", "<b>x</b>"),
    ],
)
def test_active_content_is_removed(html, expected):
    assert clean_html(html) == expected


def inline_styles(html):
    elements = BeautifulSoup(html, "html.parser").find_all(style=True)
    return {re.sub(r"\s", "", style) for element in elements for style in element["style"].split(";")} - {""}


@pytest.mark.slow
def test_listings_and_the_progress_page_keep_their_layout():
    listing = HighlightedCode("def f():\n    pass\n", language="python")._repr_html_()
    progress = render_overview(read_overview(labs_in(ROOT)), ROOT, is_home_page=False)
    assert {"font-family:monospace", "padding-left:8ch"} <= inline_styles(clean_html(listing))
    for html in listing, progress:
        assert inline_styles(clean_html(html)) == inline_styles(html)


@pytest.mark.slow
@pytest.mark.parametrize("is_sanitized", [True, False])
def test_an_export_has_no_advice_on_widgets(is_sanitized):
    html = f"<b>Who leads?</b>{NO_CONTROLS.substitute(from_code='')}<script>go()</script>"
    output = v4.new_output("display_data", {"text/html": html})
    notebook = v4.new_notebook(cells=[v4.new_markdown_cell("# Raft"), v4.new_code_cell(outputs=[output])])
    exporter = HTMLExporter(preprocessors=[EXPORT_PREPROCESSOR], sanitize_html=is_sanitized)
    page = BeautifulSoup(exporter.from_notebook_node(notebook)[0], "html.parser")
    assert page.h1.text.startswith("Raft")
    assert page.select_one(".jp-RenderedHTML b").text == "Who leads?"
    assert (".lk.lk-report {" in str(page.head)) == is_sanitized
    assert "anywidget" not in page.body.text
    assert (page.select_one(".jp-RenderedHTML script") is None) == is_sanitized
