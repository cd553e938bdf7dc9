"""A student answers a practice question in JupyterLab, and asks for another."""

import shutil

import pytest
from playwright.sync_api import expect

from labkit.course.study.question_format import PRACTICE_FILE, read_practice
from tests.browser.acts import output_of, write_notebook
from tests.browser.harness import ROOT, chromium, jupyterlab, open_notebook

pytestmark = pytest.mark.browser

TIMEOUT_MS = 60_000


def answer_correctly(form, question):
    for group, part in zip(form.locator("fieldset").all(), question.parts, strict=True):
        if not part.options:
            group.get_by_role("textbox").fill(part.answer_text)
            continue
        for option in (part.answer or ["none"]) if part.type == "subset" else [part.answer]:
            group.get_by_label(option, exact=True).check()


def test_a_question_is_marked_and_explained_and_another_follows(tmp_path):
    folder = shutil.copytree(ROOT / "labs" / "09_raft", tmp_path / "labs" / "09_raft")
    first, second, *_ = read_practice(folder / PRACTICE_FILE)
    write_notebook(tmp_path / "practice.ipynb", 'from labkit import practice\npractice("09")')
    with jupyterlab(tmp_path) as lab, chromium() as browser:
        notebook = open_notebook(browser, lab, "practice.ipynb")
        assert notebook.run_all()
        form = output_of(notebook, 0).locator(".lk-practice")
        check = form.get_by_role("button", name="Check answers")
        check.click()
        expect(form).to_contain_text("Nothing was checked yet", timeout=TIMEOUT_MS)
        answer_correctly(form, first)
        check.click()
        count = len(first.parts)
        expect(form).to_contain_text(f"{count} of {count} parts correct.", timeout=TIMEOUT_MS)
        expect(form).to_contain_text(first.parts[0].explanation)
        form.get_by_role("button", name="Next question").click()
        expect(form).to_contain_text("question 2 of", timeout=TIMEOUT_MS)
        expect(form.locator("fieldset")).to_have_count(len(second.parts))
        expect(check).to_be_enabled()
        assert notebook.errors() == notebook.console_errors == notebook.foreign_requests == []
        notebook.close()
