"""The debugger in JupyterLab: opened by a click, used by keyboard, narrow, and saved."""

import shutil

import pytest
from playwright.sync_api import Expect

from tests.browser.acts import evaluate, output_of, write_notebook
from tests.browser.harness import DARK, ROOT, WHOLE, chromium, jupyterlab, open_notebook

pytestmark = pytest.mark.browser

expect = Expect()
expect.set_options(timeout=30_000)

MARKUP = "<img src=x onerror=window.injected=1>"
RUN = f"""
from labkit import debug
from tests.testkit.debugged import Voter, election

class Marked(Voter):
    def on_start(self):
        super().on_start()
        self.note = {MARKUP!r}

run = election(Marked)
debug(run)
"""


def test_the_debugger_works_in_a_narrow_dark_notebook(tmp_path):
    folder = shutil.copytree(ROOT / "labs" / "00_start_here", tmp_path / "labs" / "00_start_here")
    write_notebook(folder / "try.ipynb", "from labkit import check\nfrom given import *", 'check("0.C")', RUN)
    with jupyterlab(tmp_path, {**DARK, **WHOLE}) as lab, chromium() as browser:
        notebook = open_notebook(browser, lab, "labs/00_start_here/try.ipynb", width=800)
        assert notebook.run_all()
        keyboard = notebook.page.keyboard

        report = output_of(notebook, 1)
        report.get_by_role("button", name="Open the debugger").click()
        expect(report.locator(".lk-verdict")).to_contain_text("both claim to be the leader")
        expect(report.locator(".lk-debugger .lk-conflict")).to_have_count(2)
        report.get_by_role("button", name="n1 set role = captain").click()
        expect(report.locator(".lk-current")).to_contain_text("n1 boots")
        expect(report.locator(".lk-debugger .lk-conflict")).to_have_count(0)

        view = output_of(notebook, 2).locator(".lk-debugger")
        current = view.locator(".lk-current")
        cell = view.locator(".lk-replicas .lk-cell", has_text="<img").first
        cell.click()
        assert MARKUP in cell.evaluate("cell => getComputedStyle(cell, '::after').content")
        view.focus()
        for key, shown in [("s", "Step 9 "), ("Shift+F", "n3 restarts"), ("ArrowLeft", "n3 crashes")]:
            keyboard.press(key)
            expect(current).to_contain_text(shown)
        expect(view.locator(".lk-replicas")).to_contain_text("n3 (before its crash)")
        keyboard.press("/")
        keyboard.type("voting for n2\n")
        expect(current).to_contain_text("prints voting for n2")
        view.get_by_role("region", name="n3").get_by_role("button", name="last change of voted_for").press(
            "Enter"
        )
        expect(current).to_contain_text("voted_for: 'n1' → None")

        view.get_by_text("What if").press("Enter")
        view.get_by_role("button", name="Crash n2").press("Enter")
        expect(view.locator(".lk-verdict")).to_contain_text("No invariant is violated on this branch")
        line = view.locator(".lk-replay code").inner_text()
        assert evaluate(notebook, f"{line}.step") == "step 7a at 40.0 ms: n2 crashes"

        expect(view.get_by_role("region", name="n1")).to_contain_text(MARKUP)
        assert notebook.page.evaluate("() => window.injected") is None
        assert view.evaluate("view => view.scrollWidth <= view.clientWidth")
        (saved,) = (out["data"] for out in notebook.cells()[2]["outputs"] if "data" in out)
        assert "Steps 1 to 10" in saved["image/svg+xml"]
        assert "data:image/svg+xml" in saved["text/html"]
        assert MARKUP not in saved["text/html"]
        assert (len(notebook.cells()), notebook.errors(), notebook.console_errors) == (3, [], [])
        notebook.close()


HELD_SEARCH = """
import os, time
from labkit.debugger.view import ViewState

def held_search(view, query, search=ViewState._search):
    while not os.path.exists("continue"):
        time.sleep(0.05)
    search(view, query)

ViewState._search = held_search
"""


def test_a_slow_search_says_that_it_is_working(tmp_path):
    write_notebook(tmp_path / "try.ipynb", HELD_SEARCH, RUN)
    with jupyterlab(tmp_path, WHOLE) as lab, chromium() as browser:
        notebook = open_notebook(browser, lab, "try.ipynb")
        assert notebook.run_all()
        view = output_of(notebook, 1).locator(".lk-debugger")
        view.get_by_role("searchbox").press_sequentially("voting for n2\n")
        expect(view.locator(".lk-notice")).to_contain_text("Working…")
        (tmp_path / "continue").touch()
        expect(view.locator(".lk-current")).to_contain_text("prints voting for n2")
        expect(view.locator(".lk-notice")).to_be_empty()


def test_the_debugger_shows_a_verdict_of_several_lines(tmp_path):
    cell = f"""{RUN}
view = debug(run)
type(view).verdict = "wrong reply\\nexpected: 1\\nactual:   2"
view
"""
    write_notebook(tmp_path / "try.ipynb", cell)
    with jupyterlab(tmp_path, WHOLE) as lab, chromium() as browser:
        notebook = open_notebook(browser, lab, "try.ipynb")
        assert notebook.run_all()
        expect(output_of(notebook, 0).locator(".lk-verdict .lk-aligned")).to_contain_text("expected: 1")
