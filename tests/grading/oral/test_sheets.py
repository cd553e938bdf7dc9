"""The printed layout of an examiner's sheet."""

import re
import shutil

import pytest

from grading.oral.changes.bank import BankQuestion
from grading.oral.diff_lines import marked
from grading.oral.layout import answers_fitted_to_pages
from grading.oral.sheets import sheet_paths, write_sheets

PAGE_PIXELS = 680
POINT_SIZES = """[...document.querySelectorAll("body *")]
    .filter(element => element.checkVisibility())
    .map(element => parseFloat(getComputedStyle(element).fontSize) * 0.75)"""


def change(words):
    text = "AppendEntries(term=1, leader_id='n1') " * words
    line = "        if " + "self.a_long_name < other.name and " * words
    context = [(" ", 1, line)] * 4
    effects = [text[:200]]
    marks = ["decisive", "violation", "first", *[""] * 22]
    rows = [
        {
            "step": "1234",
            "time": "1,000",
            "event": text[:110],
            "results": [text[:140]],
            "mark": mark,
            "rank": rank,
        }
        for rank, mark in enumerate(marks)
    ]
    return {
        "place": "file" * words, "function": "Function" * words, "kind": "guard_dropped", "milestone": "1",
        "diff": [*context, ("-", 5, f"{line}a:"), ("+", None, f"{line}b:"), *context],
        "invariant": "a rule", "check": {"title": "a check", "what": text}, "rows": rows, "rows_min": 6,
        "harm": "a lost write", "harm_text": text[:250], "values": [text[:240]], "report": text,
        "contrast": {"before": [], "submitted": effects, "changed": effects, "after": effects, "later": ""},
        "is_first": False, "is_decisive": True, "violates_at_once": True, "is_about_history": False,
    }  # fmt: skip


@pytest.mark.slow
@pytest.mark.browser
def test_the_sheets_print_in_ten_points_and_only_long_answers_take_a_third_page(tmp_path):
    from tests.browser.harness import chromium

    questions = [BankQuestion("1", "Why is this so? " * 12, "Because of that. " * 25)] * 2
    with chromium(shutil.which("chromium")) as browser:
        page = browser.new_page()
        page.set_viewport_size({"width": PAGE_PIXELS, "height": 1000})
        page.emulate_media(media="print")
        for words, page_count in (1, 2), (3, 3), (40, 3):
            prepared = {
                "changes": [change(words)] * 3,
                "shortfall": "",
                "sources": [("a.py", "pass\n" * 500)],
            }
            paths = sheet_paths(tmp_path, "ada")
            write_sheets(paths, "Ada Lovelace, " * words, "Lab 25", prepared, questions)
            for path in paths:
                page.set_content(path.read_text(encoding="utf-8"))
                assert round(min(page.evaluate(POINT_SIZES)), 2) >= 10, path
                assert page.evaluate("document.documentElement.scrollWidth") <= PAGE_PIXELS  # or it is shrunk
            pages = [len(re.findall(rb"/Type\s*/Page\b", page.pdf(format=size))) for size in ("A4", "Letter")]
            assert pages == [page_count, page_count], words


def test_essential_rows_are_kept_however_long_the_sheet_is():
    answers = answers_fitted_to_pages(
        [change(40) | {"rows_min": 9}] * 3, [BankQuestion("1", "Why?", "Because. " * 900)]
    )
    assert [len(answer.rows) for answer in answers] == [9, 9, 9]


def printed(tmp_path, **fields):
    paths = sheet_paths(tmp_path, "ada")
    write_sheets(
        paths, "Ada", "Lab 25", {"changes": [change(1) | fields], "shortfall": "", "sources": []}, []
    )
    return paths[1].read_text(encoding="utf-8")


def test_a_report_that_names_its_scenario_is_not_presented_as_the_cause(tmp_path):
    what = "no operation completed after a client stopped"
    page = printed(tmp_path, invariant="", report=what)
    assert f"(its scenario need not be the cause): {what}" in page


def test_a_marked_step_after_the_violation_is_not_presented_as_its_cause(tmp_path):
    rows, warning = change(1)["rows"][:2], "has already caused the violation"
    assert warning in printed(tmp_path, rows=rows[::-1])
    assert warning not in printed(tmp_path, rows=rows)


def test_whole_tokens_are_marked_where_two_lines_differ():
    old, new = marked([("-", 1, "if term < own and base:"), ("+", None, "if term <= own and base:")])
    assert (old.start, old.marked, new.marked, new.end) == ("if term ", "<", "<=", " own and base:")
