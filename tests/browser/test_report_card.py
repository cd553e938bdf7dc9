"""Each kind of report fits on the screen without scripts, and meets WCAG 2.1 AA."""

from functools import cache

import pytest

pytest.importorskip("playwright.sync_api", reason="needs Playwright, which is not installed")

from playwright.sync_api import expect

from grading.authoring.stored import wrong_answers
from grading.content.course import open_lab
from labkit.course.checking.explainer import with_broken_rules
from labkit.course.checking.suite import Job, Suite
from labkit.testing.display.card import as_html
from labkit.testing.display.report import Report
from labkit.testing.verdicts.check_types import Check, Verdict
from tests.browser.accessibility import needs_axe, violations
from tests.browser.acts import write_notebook
from tests.browser.harness import chromium, jupyterlab, open_notebook

pytestmark = [pytest.mark.browser, pytest.mark.slow]

WIDTH = 830
"""The width of an output in a JupyterLab window of 1280 pixels, with the sidebar open."""
HEIGHT_MAX = 450
BUTTON = "<button>Open the debugger</button>"
FAILURES = {
    "function": ("6.7", "keys are sorted without regard to case", (), ".lk-rule"),
    "one node": ("9.8", "a majority has it, so it stays", (), ".lk-box"),
    "schedule": ("1.A", "one client at a time", (), ".lk-picture"),
    "timed run": ("9.R", "a majority has it, so it stays", ("figure_8",), ".lk-conflict"),
    "stall": ("26.5", "[no_wait] a participant without writes needs no decision", None, "text=Left over"),
    "exception": ("1.8", "there is always something on the disk", (), "pre"),
    "scenario": ("25.1", "[ticking] a candidate that has stepped down still counts votes", None, ".lk-box"),
}
"""For each kind: the question, a wrong answer, the checks to run (None for the one it names), and a view."""
LONG_MESSAGE = """
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.display.report import Report

Report("1.1", (Verdict(Check("1.1", "a rule", print), "failed", "a traceback" + "\\nline" * 60),))
"""
MARKUP = "<img src=x onerror=alert(1)> $a$"


@pytest.fixture(scope="module")
def browser():
    with chromium() as running:
        yield running


@cache
def report_of(kind):
    question, mistake, names, _ = FAILURES[kind]
    lab = open_lab(question.split(".")[0].zfill(2))
    answer = next(one for one in wrong_answers(lab) if one.name == mistake)
    bundle = answer.bundle(lab)
    suite = Suite(Job(lab.lab, bundle, question, names=(answer.rejected_by,) if names is None else names))
    report = Report(question, tuple(map(suite.run, suite.checks)), warnings=("a warning",))
    return with_broken_rules(report, lab.lab, bundle)


def opened(browser, report, width=WIDTH):
    page = browser.new_page(viewport={"width": width, "height": 800}, java_script_enabled=False)
    page.set_content(f'<body style="margin: 0">{as_html(report, BUTTON)}')
    return page


@pytest.mark.parametrize("kind", FAILURES)
def test_a_card_fits_on_the_screen_with_its_view_and_one_row_of_folds(browser, kind):
    page = opened(browser, report_of(kind))
    parts = [".lk-result", ".lk-rule", f"{FAILURES[kind][3]} >> visible=true", ".lk-next"]
    boxes = [page.locator(part).first.bounding_box() for part in parts]
    tops = [box["y"] for box in boxes]
    assert tops == sorted(tops)
    assert page.locator(".lk-report").bounding_box()["height"] <= HEIGHT_MAX
    assert boxes[-1]["height"] < 40
    assert page.locator("details[open], script").count() == 0
    assert page.locator(".lk-picture:visible").count() == (kind == "schedule")


def test_a_fold_opens_below_the_row_and_its_summary_stays_in_place(browser):
    page = opened(browser, report_of("one node"))
    summary = page.locator(".lk-next > details > summary").first
    before = summary.bounding_box()
    summary.click()
    assert [summary.bounding_box()[axis] for axis in "xy"] == [before["x"], before["y"]]
    assert page.locator(".lk-whole").first.bounding_box()["y"] > before["y"] + before["height"]


def test_shift_enter_shows_the_top_of_a_card_that_is_too_tall(browser, tmp_path):
    write_notebook(tmp_path / "try.ipynb", LONG_MESSAGE, *["pass"] * 30)
    with jupyterlab(tmp_path) as lab:
        notebook = open_notebook(browser, lab, "try.ipynb")
        page = notebook.page
        page.set_viewport_size({"width": 1280, "height": 800})
        page.locator(".jp-Cell .cm-content").first.click()
        page.keyboard.press("Shift+Enter")
        expect(page.locator(".jp-Cell").nth(0).locator(".lk-report")).to_be_visible(timeout=60_000)
        page.wait_for_timeout(2_000)  # JupyterLab scrolls first, and then the card
        assert page.locator(".lk-report").bounding_box()["height"] > 800
        expect(page.locator(".lk-result")).to_be_in_viewport(ratio=1, timeout=60_000)
        assert notebook.console_errors == []
        notebook.close()


@pytest.mark.parametrize("kind", FAILURES)
def test_a_report_fits_a_narrow_output(browser, kind):
    box = opened(browser, report_of(kind), width=420).locator(".lk-report").bounding_box()
    assert box["x"] + box["width"] <= 420


def test_a_pass_takes_one_line(browser):
    passed = Verdict(Check("1.1", "a rule", print), "passed", evidence="3 runs")
    assert opened(browser, Report("1.1", (passed,) * 9)).locator(".lk-report").bounding_box()["height"] < 30


def test_text_from_a_program_stays_text(browser):
    check = Check("1.1", MARKUP, print, source=MARKUP, look_at=MARKUP, not_shown=MARKUP)
    failed = Verdict(check, "failed", f"{MARKUP}\n{MARKUP * 50}", printed=((MARKUP, (MARKUP,)),))
    others = Verdict(check, "unknown", MARKUP), Verdict(check, "waits", MARKUP), Verdict(check, "passed")
    page = opened(browser, Report("1.1", (failed, *others), warnings=(MARKUP,)))
    assert page.locator("img").count() == 0
    assert MARKUP in page.locator(".lk-advice").inner_text()


@needs_axe
@pytest.mark.parametrize("kind", FAILURES)
def test_a_report_meets_wcag_in_both_themes(browser, kind):
    assert violations(browser, report_of(kind)._repr_mimebundle_()["text/html"]) == []
