"""Reports, hints and given code in the output area that an 800 px JupyterLab window leaves."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page

from labkit.course.checking.runner import check_bundle
from labkit.course.study.help import hint
from labkit.figures.listing import HighlightedCode
from tests.browser.harness import chromium
from tests.testkit.museum import COUNT, REPLY, make_lab, program

pytestmark = pytest.mark.browser

WIDTHS = {"sidebar closed": 612, "sidebar open": 370}
MEASURE = "pre => [parseFloat(getComputedStyle(pre).fontSize), pre.scrollWidth]"
LINE_STARTS = """row => {
  const range = document.createRange(), starts = new Map();
  range.selectNodeContents(row);
  for (const box of range.getClientRects()) if (!starts.has(box.top)) starts.set(box.top, box.left);
  return [...starts.values()];
}"""


@pytest.fixture(scope="module")
def page() -> Iterator[Page]:
    with chromium() as browser:
        yield browser.new_page()


def show(page: Page, html: str, width: int) -> None:
    page.set_content(f'<body style="margin: 0; width: {width}px">{html}</body>')


@pytest.mark.parametrize("width", WIDTHS.values(), ids=WIDTHS)
def test_a_report_wraps_at_full_font_size(page: Page, tmp_path: Path, width: int) -> None:
    lab = make_lab(tmp_path)
    report = check_bundle(lab, program(lab, 'print("x" * 150)', COUNT, REPLY), "5.C")
    show(page, report._repr_mimebundle_()["text/html"], width)
    card = page.locator(".lk-report")
    assert "x" * 100 in card.inner_text()
    size, right = card.evaluate(MEASURE)
    assert size == 13
    assert right <= width


def test_given_code_fits_88_columns_and_indents_what_wraps(page: Page) -> None:
    fitting, long = "    total = " + "a + " * 18 + "last", "        return " + "value + " * 15 + "1"
    assert len(fitting) == 88
    show(
        page, HighlightedCode(f"{fitting}\n{long}", language="python")._repr_html_(), WIDTHS["sidebar closed"]
    )
    first, second = (row.evaluate(LINE_STARTS) for row in page.locator("pre > span").all())
    size, _ = page.locator("pre").evaluate(MEASURE)
    assert size >= 11
    assert len(first) == 1
    assert second[1] > 8 * 0.6 * size  # to the right of "return"


def test_hints_open_one_at_a_time(page: Page, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    monkeypatch.delenv("LABKIT_STRICT", raising=False)
    make_lab(tmp_path)
    show(page, hint("5.1")._repr_html_(), WIDTHS["sidebar open"])
    for opened in range(3):
        assert page.locator("p:visible").count() == opened
        page.get_by_text(f"Hint {opened + 1}:").click()
    assert "self.storage.save" in page.locator("p:visible").last.inner_text()
