"""Lab 15d's word count in plain Ray tasks, which an ordinary build of the notebook skips."""

import nbformat
import pytest

from grading.authoring.execute import Executed, execute
from grading.content.course import open_lab

NOTEBOOK = "15d_mapreduce.ipynb"
REFUSE_RAY = """
from labkit.cluster import ClusterError
from labkit.cluster.processes import launchers, ray_refusals

def refuse(name, address):
    raise ClusterError(f"Ray cannot start.", alternative=ray_refusals.WITHOUT)

launchers.launcher_for = refuse
"""


def run_ray_cell(keep: str, *, times: int = 1, before: str = "") -> list[Executed]:
    """Run the notebook's imports and then its Ray cell in a kernel, and return the latter's results."""
    lab = open_lab("15")
    notebook = nbformat.read(lab.lab.folder / NOTEBOOK, as_version=4)
    sources = [cell.source for cell in notebook.cells if cell.cell_type == "code"]
    (job,) = (source for source in sources if "demos.with_ray(" in source)
    setup = f"{sources[0]}\nimport demos\n{before}"
    notebook.cells = [nbformat.v4.new_code_cell(source) for source in (setup, *[job] * times)]
    cells = execute(lab, NOTEBOOK, nbformat.writes(notebook), keep, strict=True, cluster="ray")
    assert [(cell.error, cell.stderr) for cell in cells] == [("", "")] * len(cells)
    return cells[1:]


@pytest.mark.ray
@pytest.mark.slow
def test_word_count_on_ray_is_correct_and_can_be_rerun(capfd: pytest.CaptureFixture[str]) -> None:
    first, second = run_ray_cell("ray", times=2)
    assert first.text.startswith("starting Ray")
    assert first.text.endswith("Correct: True\n")
    assert second.text == "Correct: True\n"
    assert "KeyboardInterrupt" not in capfd.readouterr().err


@pytest.mark.slow
def test_cell_explains_why_ray_did_not_start() -> None:
    (cell,) = run_ray_cell("without_ray", before=REFUSE_RAY)
    assert cell.text == "This job did not run. Ray cannot start. No other cell needs Ray.\n"
