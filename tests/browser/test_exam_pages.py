"""A printed exam has two short questions or one written question to a page, and a one-page answer sheet."""

import re
from dataclasses import replace

import pytest

from grading.exams.paper import Version
from grading.exams.printing import MAX_SHEET_ROWS, pages
from grading.questions.catalog import KINDS, generate
from grading.schedules import bank
from tests.browser.harness import chromium

pytestmark = pytest.mark.browser


def test_no_question_spills_onto_another_page():
    short = [generate(name, 0) for name, kind in KINDS.items() if not kind.reasoning]
    written = [generate(name, 0) for name, kind in KINDS.items() if kind.reasoning]
    versions = [
        Version("A", (*short, *written)),
        Version("B", (*short[1:], *written[:1])),  # other pairs, and the first question is on the cover
        Version("C", tuple(short * 2)[:MAX_SHEET_ROWS]),
    ]
    html = pages(versions, "Final exam", 180, answer_sheet=True)
    expected = {
        "exam-A.html": 1 + len(short) // 2 + len(written),
        "exam-B.html": 1 + len(short[1:]) // 2 + 1,
        "answer-sheet-C.html": 1,
    }
    with chromium() as browser:
        page = browser.new_page()
        for name, count in expected.items():
            page.set_content(html[name])
            for paper in ("A4", "Letter"):
                assert len(re.findall(rb"/Type /Page\b", page.pdf(format=paper))) == count, (name, paper)


def test_the_headings_of_an_exam_fit_a_screen_of_320_pixels():
    short = tuple(generate(name, 0) for name, kind in KINDS.items() if not kind.reasoning)
    with chromium() as browser:
        page = browser.new_page(viewport={"width": 320, "height": 800})
        page.set_content(pages([Version("A", short)], "Final exam", 180)["exam-A.html"])
        headings = page.locator("h2").all()
        assert len(headings) >= len(short)
        overflows = "heading => heading.scrollWidth > heading.clientWidth"
        assert [heading.inner_text() for heading in headings if heading.evaluate(overflows)] == []


VISIBLE_LINES = """areas => areas.map(area => [...area.children].filter(
    line => line.getBoundingClientRect().bottom <= area.getBoundingClientRect().bottom).length)"""
LONGEST_SCHEDULE = 17
A4_TEXT_WIDTH = 688  # in CSS pixels, and narrower than that of US Letter


def test_every_change_leaves_a_line_for_the_property_and_for_each_step_of_the_longest_schedule():
    question = generate("paxos_schedule", 0)
    changes = {
        (name, title): replace(question, body=tuple(change.model.statement()))
        for name in bank.protocol_names("exam")
        for title, change in bank.load(name).changes.items()
    }
    html = pages([Version("A", tuple(changes.values()))], "Final exam", 180)["exam-A.html"]
    with chromium() as browser:
        page = browser.new_page(viewport={"width": A4_TEXT_WIDTH, "height": 1000})
        page.emulate_media(media="print")
        page.set_content(html)
        counts = page.eval_on_selector_all(".answer.text", VISIBLE_LINES)
    lines = dict(zip(changes, counts, strict=True))
    assert {change: count for change, count in lines.items() if count < 1 + LONGEST_SCHEDULE} == {}
