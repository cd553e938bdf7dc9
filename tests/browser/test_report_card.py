"""The first screen of a report is enough to act on, without scripts, and it meets WCAG 2.1 AA."""

from __future__ import annotations

from functools import cache

import pytest

pytest.importorskip("playwright.sync_api", reason="needs Playwright, which is not installed")

from grading.authoring.stored import wrong_answers
from grading.content.course import open_lab
from labkit.judging.verdicts.check_types import Check, Verdict
from labkit.notebook.checking.suite import Job, Suite
from labkit.notebook.display.report import Report
from tests.browser.accessibility import needs_axe, violations
from tests.browser.harness import chromium

pytestmark = [pytest.mark.browser, pytest.mark.slow]

SCREEN_PX = 680
FAILURES = {
    "one node": ("9.8", "a majority has it, so it stays", (), ".lk-picture"),
    "an invariant": ("9.R", "a majority has it, so it stays", ("figure_8",), ".lk-views table"),
    "a history": ("1.A", "one client at a time", (), ".lk-picture"),
}
"""For each kind of failure: the question, a wrong answer, the checks to run, and the picture to expect."""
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
    suite = Suite(Job(lab.lab, answer.bundle(lab), question, names=names))
    return Report(question, tuple(map(suite.run, suite.checks)), warnings=("a warning",))


def opened(browser, report, width=980):
    page = browser.new_page(viewport={"width": width, "height": SCREEN_PX}, java_script_enabled=False)
    page.set_content(report._repr_mimebundle_()["text/html"])
    return page


@pytest.mark.parametrize("kind", FAILURES)
def test_the_first_screen_has_the_result_the_rule_the_commands_and_one_picture(browser, kind):
    page = opened(browser, report_of(kind))
    parts = [".lk-result", ".lk-rule", "text=What happened", ".lk-next", f"{FAILURES[kind][3]}:visible"]
    boxes = [page.locator(part).first.bounding_box() for part in parts]
    tops = [box["y"] for box in boxes]
    assert tops == sorted(tops)
    assert boxes[-1]["y"] + boxes[-1]["height"] <= SCREEN_PX
    assert page.locator("details[open], script").count() == 0
    assert page.locator(".lk-picture:visible").count() == 1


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
