"""No text in a report or in the debugger overflows or is clipped, in a 1,280 px window in either theme."""

import pytest
from playwright.sync_api import Expect

from tests.browser.acts import output_of, write_notebook
from tests.browser.drawn import set_theme
from tests.browser.harness import WHOLE, chromium, jupyterlab, open_notebook

pytestmark = pytest.mark.browser

expect = Expect()
expect.set_options(timeout=60_000)

# Returns the visible text that extends beyond the side of the output, or of a box that clips or scrolls it.
# A table may scroll sideways. Any box may scroll down, but none may hide its last lines.
UNREADABLE = """root => {
  const found = [], walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  for (let text; (text = walker.nextNode());) {
    const parent = text.parentElement, range = document.createRange();
    if (!text.data.trim() || !parent.checkVisibility() || parent.closest('svg, select')) continue;
    const words = [...text.data.matchAll(/\\S+/g)].map(word => {  // a space may hang beyond a wrapped line
      range.setStart(text, word.index);
      range.setEnd(text, word.index + word[0].length);
      return range.getBoundingClientRect();
    });
    const [right, bottom] = ['right', 'bottom'].map(side => Math.max(...words.map(word => word[side])));
    for (let box = parent; root.contains(box); box = box.parentElement) {
      const style = getComputedStyle(box), edge = box.getBoundingClientRect();
      if (style.overflowX === 'auto' && box !== root && box.contains(parent.closest('table'))) break;
      const isBounded = box === root || style.overflowX !== 'visible';
      const isHidden = style.overflowY === 'hidden' && bottom > edge.bottom + 2;
      if (isHidden || (isBounded && right > edge.right + 1)) found.push(text.data);
      if (isBounded) break;
    }
  }
  return found;
}"""
FIGURE_8 = """
from grading.authoring.bugs import read_bugs
from grading.authoring.programs import bundle_of, open_project
from labkit.testing.verdict import run_check
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.display.report import Report

lab = open_project("25")
bug = next(bug for bug in read_bugs(lab) if "(figure 8)" in bug.misconception and bug.design == "reference")
loaded = bundle_of(lab, bug.program(lab)).load()
check = next(check for check in lab.checks_over(loaded.given) if check.name == bug.rejected_by)
program = LocalProgram(loaded.namespace)
Report(check.exercise, (run_check(check, program),))
"""
DEBUGGER = """
from labkit import System, debug
from labkit.runs.simulator.simulation import Simulation

debug(Simulation(program, System.of(5, "Raft")).run(1_000))
"""


def test_the_figure_8_report_and_the_debugger_are_readable(tmp_path):
    write_notebook(tmp_path / "try.ipynb", FIGURE_8, DEBUGGER)
    with jupyterlab(tmp_path, WHOLE) as lab, chromium() as browser:
        notebook = open_notebook(browser, lab, "try.ipynb", width=1280)
        assert notebook.run_all()
        assert notebook.errors() == []
        report, debugger = output_of(notebook, 0), output_of(notebook, 1)
        report.evaluate("output => output.querySelectorAll('details').forEach(one => { one.open = true })")
        expect(report.locator(".lk-whole").last).to_contain_text("prev_log_index=")
        expect(debugger.locator(".lk-steps")).to_contain_text("AppendEntries(term=")
        for theme in ("JupyterLab Light", "JupyterLab Dark"):
            set_theme(notebook.page, theme)
            assert (report.evaluate(UNREADABLE), debugger.evaluate(UNREADABLE)) == ([], [])
        notebook.close()


@pytest.mark.parametrize("style", ["", "overflow: auto", "overflow: hidden; text-overflow: ellipsis"])
def test_the_measurement_finds_a_line_that_does_not_fit(style):
    with chromium() as browser:
        page = browser.new_page()
        line = f'<p style="white-space: nowrap; {style}">a line that is far too long</p>'
        page.set_content(f'<main style="width: 80px"><p>fits</p>{line}</main>')
        assert page.locator("main").evaluate(UNREADABLE) == ["a line that is far too long"]
