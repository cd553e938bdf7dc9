"""Notebook 01b on Ray, which an ordinary build turns off, and what it shows without Ray."""

import nbformat
import pytest

from grading.authoring.execute import execute
from grading.content.course import open_lab

NOTEBOOK = "01b_ray.ipynb"
SKIPPED = "Skipped: this cell needs Ray.\n"
RETRY_AFTER_TIMEOUT = """
tab = Tab.remote()
with frozen(tab):
    try:
        ray.get(tab.add.remote(5), timeout=1)
    except ray.exceptions.GetTimeoutError:
        tab.add.remote(5)
print(ray.get(tab.read.remote()))
"""
IDS_IN_MEMORY = """
class ForgetfulTill(Till):
    def __init__(self, folder):
        super().__init__(folder)
        self.executed = set()

    def charge(self, request_id, amount):
        if request_id not in self.executed:
            self.executed.add(request_id)
            super().charge(request_id, amount)

print(charge_once(ForgetfulTill))
"""
THINGS_TO_TRY = {
    RETRY_AFTER_TIMEOUT: "10\n",
    "print(charge_once(Till, retries=0))": "The call raised RayActorError.\n['order-1 5']\n",
    IDS_IN_MEMORY: "['order-1 5', 'order-1 5']\n",
}
LEFTOVERS = """
import psutil
from labkit.cluster.processes import launchers
print(psutil.Process().children(recursive=True), launchers._idle_timer._users)
"""

pytestmark = pytest.mark.slow


def run(cluster, before_last=(), after_last=()):
    """Run the notebook and its claims, with its start cell twice and with further cells."""
    lab = open_lab("01")
    notebook = nbformat.read(lab.lab.folder / NOTEBOOK, as_version=4)
    setup, start, *body, last = (cell for cell in notebook.cells if cell.cell_type == "code")
    new = nbformat.v4.new_code_cell
    notebook.cells = [setup, start, new(start.source), *body]
    notebook.cells += [*map(new, before_last), last, new(last.source), *map(new, after_last)]
    claims = lab.claims(NOTEBOOK, solved=True)
    text = nbformat.writes(notebook)
    cells = execute(lab, NOTEBOOK, text, f"01b_{cluster}", strict=True, cluster=cluster, claims=claims)
    assert [(cell.error, cell.stderr, cell.false_claims) for cell in cells] == [("", "", ())] * len(cells)
    return [cell.text for cell in cells]


@pytest.mark.ray
def test_the_claims_and_the_folded_answers_hold_on_ray_and_no_process_is_left(monkeypatch):
    monkeypatch.setenv("LABKIT_RAY_IDLE_SECONDS", "0")  # the notebook must keep Ray running
    _, start, again, *outputs, stop, stop_again, leftovers = run("ray", THINGS_TO_TRY, [LEFTOVERS])
    assert start.startswith("starting Ray")
    assert SKIPPED not in outputs  # the claims hold vacuously without Ray
    assert outputs[-3:] == list(THINGS_TO_TRY.values())
    assert (again, stop, stop_again, leftovers) == ("", "", "", "[] set()\n")


@pytest.mark.parametrize("cluster", ["subprocess", "recorded"])
def test_without_ray_only_the_cells_that_need_it_are_skipped(cluster):
    restart = ["ray = start_ray()", "charge_once(Till)"]
    unrelated = ["tab = 3\nprint('an array. ray.get')", "print(tab)"]
    _, start, *outputs, again, after_restart, text, tab = run(cluster, THINGS_TO_TRY, restart + unrelated)
    assert (again, after_restart) == (start, SKIPPED)
    assert start.endswith("You can still read on: the text gives every result.\n")
    assert all(output == SKIPPED or "no guess yet" in output for output in outputs[1:])
    assert (text, tab) == ("an array. ray.get\n", "3\n")
