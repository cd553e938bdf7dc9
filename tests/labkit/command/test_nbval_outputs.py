"""Which saved outputs ``pytest --nbval`` compares."""

import json

import pytest

from grading.content.course import ROOT
from labkit.command.nbval_notebook import _ignores_output
from labkit.command.nbval_outputs import varying_cells
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.notebook_file import read_notebook

ABOVE = [
    Cell("predict-01-a", 'predict("1.1", "How many?", key="count")'),
    Cell("run-01-a", "def report(key):\n    return reveal(key, 1)\nrun = simulate(Echo)"),
    Cell("cluster-01-a", "from labkit import spacetime\ncluster = launch()"),
    Cell("run-01-b", "times = cluster.history"),
    Cell("run-01-c", "# NBVAL_IGNORE_OUTPUT\netcd = experiment()"),
]


@pytest.mark.parametrize(
    ("source", "varies"),
    [
        ('hint("1.1")', True),
        ("report(name)", True),
        ('demos.compare("count")', True),
        ("await on_processes()", True),
        ("print(times)", True),
        ("etcd.faults", True),
        ("spacetime(run)", False),
        ("print(1 + 1)", False),
        ("not Python at all", False),
    ],
)
def test_only_outputs_from_saved_state_or_real_processes_vary(source, varies):
    cell = Cell("mine", source)
    assert (cell in varying_cells([*ABOVE, cell], has_other_answers=False)) == varies


def test_simulations_vary_if_earlier_answers_are_replaced():
    cells = [Cell("run-05-a", "run = simulate(Store)"), Cell("mine", "run.history"), Cell("sum", "1 + 1")]
    assert list(varying_cells(cells, has_other_answers=True)) == cells[:2]


def test_no_result_from_a_real_database_is_compared():
    path = ROOT / "labs" / "22_capstone" / "22b_testing_real_databases.ipynb"
    cells, raw_cells = read_notebook(path), json.loads(path.read_bytes())["cells"]
    tagged = [cell for cell, raw in zip(cells, raw_cells, strict=True) if _ignores_output(raw)]
    experiments = {cell for cell in cells if cell.cell_type == "code" and "figures_b." in cell.source}
    assert experiments
    assert experiments <= set(varying_cells(cells, has_other_answers=False, tagged=tagged))
    assert not any("NBVAL" in cell.source for cell in cells)
