"""The printed layout of an examiner's sheet."""

from __future__ import annotations

import re
import shutil

import pytest

from grading.oral.bank import Question
from grading.oral.layout import marked
from grading.oral.sheets import sheet_paths, write_sheets
from grading.oral.wording import joined


def change(words):
    text = "AppendEntries(term=1, leader_id='n1') " * words
    line = "        if " + "self.a_long_name < other.name and " * words
    context = [(" ", 1, line)] * 4
    marks = ["decisive", "violation", "first", *[""] * 22]
    rows = [
        {"time": "1,000", "event": text[:150], "results": [text] * 3, "mark": mark, "rank": rank}
        for rank, mark in enumerate(marks)
    ]
    return {
        "place": "file" * words, "function": "Function" * words, "kind": "guard_dropped", "milestone": "1",
        "diff": [*context, ("-", 5, f"{line}a:"), ("+", None, f"{line}b:"), *context],
        "invariant": "a rule", "check": {"title": "a check", "what": text}, "rows": rows,
        "harm": "a lost write", "harm_text": text[:250], "values": [text],
        "contrast": {"submitted": [text] * 9, "changed": [text] * 9, "both": [text] * 9, "later": text[:300]},
        "is_first": False, "is_decisive": True, "violates_at_once": True, "is_about_history": False,
    }  # fmt: skip


@pytest.mark.slow
@pytest.mark.browser
def test_a_sheet_prints_on_two_pages_even_with_long_lines_and_names(tmp_path):
    from tests.browser.harness import chromium

    questions = [Question("1", "Why is this so? " * 12, "Because of that. " * 25)] * 2
    with chromium(shutil.which("chromium")) as browser:
        page = browser.new_page()
        for words in 1, 3, 40:
            prepared = {
                "changes": [change(words)] * 3,
                "shortfall": "",
                "sources": [("a.py", "pass\n" * 500)],
            }
            paths = sheet_paths(tmp_path, "ada")
            write_sheets(paths, "Ada Lovelace, " * words, "Lab 25", prepared, questions)
            page.set_content(paths[1].read_text(encoding="utf-8"))
            pages = [len(re.findall(rb"/Type\s*/Page\b", page.pdf(format=size))) for size in ("A4", "Letter")]
            assert pages == [2, 2], words


def printed(tmp_path, **fields):
    paths = sheet_paths(tmp_path, "ada")
    write_sheets(
        paths, "Ada", "Lab 25", {"changes": [change(1) | fields], "shortfall": "", "sources": []}, []
    )
    return paths[1].read_text(encoding="utf-8")


@pytest.mark.parametrize(
    "guess",
    [
        " (n2 has restarted during this run)",
        ". Before that, n1 restarted, and 10 messages arrived late (Request)",
        ". The read is stale, or a write was lost, repeated or reordered.",
    ],
)
def test_the_checks_guess_about_the_cause_is_not_printed(tmp_path, guess):
    page = printed(tmp_path, check={"title": "a check", "what": f"n2 voted twice{guess}"})
    assert "The check reports: n2 voted twice</p>" in page


def test_a_report_that_names_its_scenario_is_not_presented_as_the_cause(tmp_path):
    what = "no operation completed after a client stopped"
    page = printed(tmp_path, invariant="", check={"title": "a check", "what": what})
    assert f"(its scenario need not be the cause): {what}" in page


def test_a_marked_step_after_the_violation_is_not_presented_as_its_cause(tmp_path):
    rows, warning = change(1)["rows"][:2], "has already caused the violation"
    assert warning in printed(tmp_path, rows=rows[::-1])
    assert warning not in printed(tmp_path, rows=rows)


def test_whole_tokens_are_marked_where_two_lines_differ():
    old, new = marked([("-", 1, "if term < own and base:"), ("+", None, "if term <= own and base:")])
    assert (old.start, old.marked, new.marked, new.end) == ("if term ", "<", "<=", " own and base:")


def test_repeated_items_do_not_crowd_out_another_kind():
    items = [*(f"saves entry_{number} = None" for number in range(9)), "sends Ack(1) to n2"]
    assert joined(items, 45) == "saves entry_0 = None; sends Ack(1) to n2 (and 8 others)"
