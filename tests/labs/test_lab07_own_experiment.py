"""Notebook 07c: the folded answers, other seeds, and its cluster cell on Ray and as a recording."""

import nbformat
import pytest

from grading.authoring.execute import execute
from grading.content.course import open_lab

NOTEBOOK = "07c_experiment.ipynb"
OTHER_SEEDS = """
WaitingPrimary.WAIT_MS = 500
for seed in range(1, 6):
    stale = [measure(WaitingPrimary, ms, seed=seed)["stale_reads"] for ms in (200, 400, 800)]
    assert stale[:2] == [0, 0] and stale[2] > 0, (seed, stale)
"""
LONGER_PARTITION = """
def partition(run):
    run.at(500, run.partition, ["n1", "writer"], ["n2", "reader"]).at(1_900, run.heal)

exec(inspect.getsource(measure).replace("< 1500", "< 1900"))
WaitingPrimary.WAIT_MS = 1_200
row = measure(WaitingPrimary, 1_100)
assert row["stale_reads"] == 0 and 0.75 < row["availability"] < 0.85, row
"""
SLOW_CLOCK = """
def partition(run):
    run.set_clock("n2", drift_ppm=-500_000)
    run.at(500, run.partition, ["n1", "writer"], ["n2", "reader"]).at(1_500, run.heal)

WaitingPrimary.WAIT_MS = 500
assert measure(WaitingPrimary, serve_ms=400)["stale_reads"] > 0
"""

pytestmark = pytest.mark.slow


def run(cluster, *further):
    """Run the notebook and its claims, and then further cells. Return the cluster cell's output."""
    lab = open_lab("07")
    notebook = nbformat.read(lab.lab.folder / NOTEBOOK, as_version=4)
    notebook.cells += map(nbformat.v4.new_code_cell, further)
    claims = lab.claims(NOTEBOOK, solved=True)
    text = nbformat.writes(notebook)
    cells = execute(lab, NOTEBOOK, text, f"07c_{cluster}", strict=True, cluster=cluster, claims=claims)
    assert [(cell.error, cell.stderr, cell.false_claims) for cell in cells] == [("", "", ())] * len(cells)
    (output,) = (cell.text for cell in cells if cell.id.startswith("cluster-"))
    return output


def test_the_folded_answers_hold_and_the_recordings_decode_the_notebooks_own_messages():
    output = run("recorded", "import inspect", OTHER_SEEDS, LONGER_PARTITION, SLOW_CLOCK)
    assert output.count("this is a recording of an earlier run") == 2


@pytest.mark.ray
def test_the_processes_on_ray_run_the_notebooks_current_values():
    output = run("ray", "assert real.availability[0] < real.availability[1], real")
    assert output.startswith("starting Ray")
