"""Lab 26: the notebook's experiment and scorecard work for every design, and for unfinished programs."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
LAB = "26_sharded_store_project"
PROGRAMS = ROOT / "grading" / "labs" / LAB / "programs"
SCRIPT = """
import json, sys, types
from support.run_charts import timeline
from support.scorecard import latency_chart, scorecard, transaction_latency
from support.traces import in_transit, time_ms
from support.under_load import is_relayed, rehearse, verdict

project = sys.modules["project"] = types.ModuleType("project")
exec(sys.stdin.read(), vars(project))
run, problem = rehearse(project, transactions=sys.argv[1] == "True")
if is_relayed(run):
    run, problem = rehearse(project, relayed=True)
card = scorecard(project)
timeline(run), latency_chart(transaction_latency(project))
crashes = run.trace.of_kind("crash")
print(json.dumps({
    "problem": problem,
    "is_serializable": bool(verdict(run)),
    "moving_from": sorted({move.source for crash in crashes for move in in_transit(run, time_ms(crash))}),
    "missing_rows": len(card.reference) - len(card.yours),
}))
"""


def page_results(source, transactions=True):
    """Use a separate process, because every lab has a module named `given`."""
    output = subprocess.check_output(
        [sys.executable, "-c", SCRIPT, str(transactions)],
        input=source,
        cwd=ROOT / "labs" / LAB,
        env=os.environ | {"PYTHONPATH": str(ROOT), "LABKIT_RECORD": "0"},
        text=True,
    )
    return json.loads(output)


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted(PROGRAMS.glob("*.py")), ids=lambda path: path.stem)
def test_the_leader_is_killed_while_its_shards_are_in_transit(path):
    results = page_results(path.read_text(encoding="utf-8"))
    assert (results["problem"], results["missing_rows"]) == ("", 0)
    assert "g2" in results["moving_from"]
    assert results["is_serializable"]


@pytest.mark.slow
def test_a_program_without_transactions_gets_the_other_results():
    source = (PROGRAMS / "reference.py").read_text(encoding="utf-8")
    source += "\nShardServer.begin = lambda self, transaction: None\n"
    assert "waited more than 30 s" in page_results(source)["problem"]
    results = page_results(source, transactions=False)
    assert (results["problem"], results["moving_from"], results["missing_rows"]) == ("", ["g2"], 2)
