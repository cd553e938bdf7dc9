"""A printed exam has two short questions or one written question to a page, and a one-page answer sheet."""

from __future__ import annotations

import re

import pytest

from grading.exams.paper import Version
from grading.exams.printing import MAX_SHEET_ROWS, pages
from grading.questions.catalog import KINDS, generate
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
