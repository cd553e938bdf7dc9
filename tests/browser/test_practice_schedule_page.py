"""A student who installed the package builds a failing schedule in JupyterLab, and another in a terminal."""

import os
import subprocess

import pytest
from playwright.sync_api import expect

from tests.browser.acts import output_of, write_notebook
from tests.browser.harness import chromium, open_notebook
from tests.browser.installation import install, labkit_lab

pytestmark = pytest.mark.browser

TIMEOUT_MS = 60_000
OPEN = """from labkit import practice
puzzles = (practice("01", number, schedules=True) for number in (1, 2, 3))
q = next(q for q in puzzles if "issued = 0\\n" in q.question.model.code)
"""
CLICKS = [
    "connect: C1",
    "connect: C2",
    "Drop: #2 C2 → S1: Open()",
    "Deliver: #1 C1 → S1: Open()",
    "Deliver: #3 S1 → C1: Nonce(1)",
    "Deliver: #4 C1 → S1: Call(1)",
    "Crash and restart: S1",
    "Deliver again: #1 C1 → S1: Open()",
    "Deliver again: #4 C1 → S1: Call(1)",
]
CALLS = 'print(q.fire("C2", "connect").deliver(1).deliver(2).deliver(3).crash("S1").deliver(1).deliver(3))'


def test_a_student_finds_a_failing_schedule(tmp_path):
    environment = install(tmp_path)
    with labkit_lab(environment, tmp_path) as lab, chromium() as browser:
        course = tmp_path / "distributed-systems"
        write_notebook(course / "labs" / "practice.ipynb", OPEN + "q")
        notebook = open_notebook(browser, lab, "practice.ipynb")
        assert notebook.run_all()
        form = output_of(notebook, 0).locator(".lk-practice")
        form.get_by_role("button", name="It is safe").click()
        expect(form).to_contain_text("Some schedule violates a property", timeout=TIMEOUT_MS)
        for number, name in enumerate(CLICKS, 1):
            form.get_by_role("button", name=name, exact=True).click()
            expect(form.get_by_text(f"{number}. ").last).to_be_visible(timeout=TIMEOUT_MS)
        expect(form).to_contain_text("your schedule violates “At most once”")
        form.get_by_role("button", name="Undo").click()
        expect(form).not_to_contain_text("your schedule violates", timeout=TIMEOUT_MS)
        form.get_by_role("button", name="Next question").click()
        expect(form).not_to_contain_text("1. C1 runs connect", timeout=TIMEOUT_MS)
        assert notebook.errors() == notebook.foreign_requests == []
        # Under `labkit lab`, JupyterLab's own request for /lsp/status gets a 404.
        assert [error for error in notebook.console_errors if "status of 404" not in error] == []
        notebook.close()

    variables = {name: text for name, text in os.environ.items() if name != "PYTHONPATH"}
    command = [environment / "bin" / "python", "-c", OPEN + CALLS]
    printed = subprocess.check_output(command, cwd=course, env=variables | {"PYTHONUTF8": "1"}).decode()
    assert "✓ Correct: your schedule violates “At most once”" in printed
