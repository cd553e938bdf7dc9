"""The page for lecturers quotes figures, cells and predictions that the notebooks really contain."""

import ast
import json
import re

import pytest

from tests.testkit.course_files import ROOT

PAGE = ROOT / "docs" / "lecturers.md"
WEEKS = re.split(r"^## Week ", PAGE.read_text(encoding="utf-8"), flags=re.MULTILINE)[1:]
REFERENCE = re.compile(r"\[\d\d[a-z]?\]\((\S+\.ipynb)\)([^\[\n]*)")
QUOTATION = re.compile(r'`([^`]+)`|"([^"]+)"')


def code_cells(link):
    cells = json.loads((PAGE.parent / link).read_text(encoding="utf-8"))["cells"]
    return ["".join(cell["source"]) for cell in cells if cell["cell_type"] == "code"]


def strings(code):
    return {node.value for node in ast.walk(ast.parse(code)) if isinstance(node, ast.Constant)}


def test_every_week_of_the_plan_has_figures_one_demonstration_and_three_polls():
    assert [int(week.partition(":")[0]) for week in WEEKS] == list(range(1, 15))
    for week in WEEKS:
        assert week.count("**Figures:**") == week.count("**Demonstration:**") == 1
        assert week.count("\n  - [") == 3


@pytest.mark.parametrize("week", WEEKS, ids=lambda week: f"week {week.partition(':')[0]}")
def test_every_quotation_is_in_the_notebook_that_it_names(week):
    for link, text in REFERENCE.findall(week):
        cells, quotations = code_cells(link), QUOTATION.findall(text)
        assert quotations, link
        for code, string in quotations:
            if code:
                assert any(code in cell for cell in cells), code
            else:
                assert any(string in strings(cell) for cell in cells), string
