"""Lab 01 tells a beginner what to do next, at the first exercise and after a restart of the kernel."""

import nbformat
import pytest
from playwright.sync_api import expect

from tests.browser.acts import output_of
from tests.browser.course import copy_course
from tests.browser.harness import chromium, jupyterlab, open_notebook
from tests.labkit.course.first_lab import LAB, solutions

pytestmark = pytest.mark.browser

RUN = """([index, command]) => {
  jupyterapp.shell.currentWidget.content.activeCellIndex = index;
  return jupyterapp.commands.execute(command);
}"""


def test_a_new_kernel_checks_saved_answers_and_says_how_to_run_the_cells_above(tmp_path):
    labs = copy_course(tmp_path)
    name = f"{LAB}/{LAB}.ipynb"
    saved = nbformat.read(labs / name, 4)
    for cell in saved.cells:
        if cell.id in [f"ex-01-{number}" for number in range(3, 8)]:
            cell.source = solutions()[f"1.{cell.id[-1]}"]
    nbformat.write(saved, labs / name)

    with jupyterlab(labs) as lab, chromium() as browser:
        notebook = open_notebook(browser, lab, name)

        def run(code, command="notebook:run-cell"):
            index = next(index for index, cell in enumerate(saved.cells) if code in cell.source)
            notebook.page.evaluate(RUN, [index, command])
            return index

        def output(code):
            return output_of(notebook, run(code))

        run("from given import *")
        run('@exercise("1.1"')
        expect(notebook.page.locator(".jp-Cell.jp-mod-active .cm-lineNumbers")).to_be_visible()
        expect(output('check("1.1")')).to_contain_text("replace the raise line")
        expect(output('check("1.A")')).to_contain_text("all 2 checks passed")  # 1.3 to 1.7 are only saved

        reveal = 'report_tab(run, "naive_tab")'
        index = run(reveal)
        advice = str(notebook.cells()[index]["outputs"])
        assert "A cell above defines `run`" in advice
        assert "Run > Run All Above Selected Cell" in advice
        run(reveal, "notebook:run-all-above")
        output(reveal)
        expect(notebook.page.locator(".lk-outcome")).to_contain_text("Outcome: one order twice")
