"""The experiments under load, which the projects' pages offer after their tours, run on real processes."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from grading.authoring.kernel_setup import course_copy
from grading.authoring.programs import designs, open_project

ROOT = Path(__file__).resolve().parents[2]
SCRIPT = """
import asyncio
from IPython import InteractiveShell
InteractiveShell.instance()  # load_project works only in a notebook
from labkit import check_linearizable, load_project
{}
assert run.violation is None
"""
EXPERIMENTS = {
    "24": """
from support.failover import kill_primaries, verdict
from support.failover_chart import failover_chart
run = asyncio.run(kill_primaries(load_project().Replica))
assert failover_chart(run)
assert len(run.trace.of_kind("crash")) == 2
assert verdict(run).startswith("linearizable")
""",
    "25": """
from checks.limits import KeyValueModel
from support.run_charts import timeline
from support.under_load import kill_leader_under_load
run = asyncio.run(kill_leader_under_load(load_project().Raft))
assert timeline(run)
assert len(run.trace.of_kind("crash")) == 1
assert [one.outcome for one in run.history] == ["ok"] * 150
assert check_linearizable(run.history, KeyValueModel())
""",
    "26": """
from support.run_charts import timeline
from support.traces import handoffs, in_transit, time_ms
from support.under_load import join_and_kill_leader, verdict
run = asyncio.run(join_and_kill_leader(load_project()))
assert timeline(run)
(crash,) = run.trace.of_kind("crash")
assert "g2" in [move.source for move in in_transit(run, time_ms(crash))]
assert [move.destination for move in handoffs(run) if move.end_ms] == ["g3"] * 3
assert {one.outcome for one in run.history} == {"ok"}
assert verdict(run)
""",
}


@pytest.mark.slow
@pytest.mark.parametrize("id", EXPERIMENTS)
def test_the_reference_solution_survives_the_experiment(id: str) -> None:
    lab = open_project(id)
    assert lab.project
    with course_copy(lab, f"{lab.name}.ipynb") as folder:
        (folder / lab.project.file).write_bytes(designs(lab)["reference"].read_bytes())
        done = subprocess.run(
            [sys.executable, "-c", SCRIPT.format(EXPERIMENTS[id])],
            cwd=folder,
            env=os.environ | {"LABKIT_CLUSTER": "subprocess", "PYTHONPATH": str(ROOT)},
            capture_output=True,
            text=True,
            timeout=900,
            check=False,
        )
    assert done.returncode == 0, done.stdout + done.stderr
