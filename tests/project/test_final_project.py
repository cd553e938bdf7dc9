"""The example in docs/final_project.md gives the results that the page states."""

import re
import runpy
import sys
from pathlib import Path

import pytest

from labkit import (
    KeyValue,
    Register,
    check_linearizable,
    linearizable,
    model_check,
    reads_and_writes,
    simulate,
)
from labkit.runs.simulator.nemesis import KINDS

DOCS = Path(__file__).resolve().parents[2] / "docs"
PYTHON = re.compile(r"(?s)```python\n(.*?)```")
PAGE = (DOCS / "final_project.md").read_text(encoding="utf-8")
BASELINE, SWEEP, RECOMPUTE, CRASH = PYTHON.findall(PAGE)


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The student's folder, with the baseline and the tutorial's corrected chain."""
    tutorial = (DOCS / "own_protocol.md").read_text(encoding="utf-8")
    ((bug, fix),) = re.findall(r"```diff\n-(.*)\n\+(.*)\n```", tutorial)
    (tmp_path / "chain.py").write_text(PYTHON.findall(tutorial)[0].replace(bug, fix), encoding="utf-8")
    (tmp_path / "baseline.py").write_text(BASELINE, encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.chdir(tmp_path)
    yield tmp_path
    for module in ("chain", "baseline"):
        sys.modules.pop(module, None)


def run_cells(folder, *cells):
    """Run the cells as one script. Return its variables, with the chart that a cell ends in as ``chart``."""
    script = folder / "evaluate.py"
    script.write_text(re.sub(r"(?m)^charts\.", "chart = charts.", "".join(cells)), encoding="utf-8")
    return runpy.run_path(str(script))


def rows_of(chart):
    specification = chart.to_dict()
    return (specification["layer"][-1].get("data") or specification["data"])["values"]


def points_of(picture):
    """Return the descriptions of a chart's points. Unlike their positions, these do not depend on fonts."""
    return re.findall(r'aria-label="(throughput [^"]*)"', picture.read_text(encoding="utf-8"))


@pytest.mark.parametrize("nodes", [1, 3])
def test_the_baseline_is_linearizable(folder, nodes):
    from baseline import BaselineClient, Server

    setup = {"node": Server, "nodes": nodes, "client": BaselineClient, "fifo": True}
    run = simulate(**setup, workload=reads_and_writes(5, 40, keys="xy"), gap_ms=0)
    assert [op.outcome for op in run.history] == ["ok"] * 200
    assert check_linearizable(run, KeyValue())
    assert model_check(**setup, workload=reads_and_writes(2, 2), judge=linearizable(Register()))


@pytest.mark.slow
def test_the_sweep_saturates_where_the_page_says(folder):
    names = run_cells(folder, SWEEP, RECOMPUTE)
    medians = {(row["name"], row["run"]): row for row in rows_of(names["chart"]) if row["quantile"] == "p50"}
    peaks = {name: medians[name, 5]["per_second"] for name in names["SYSTEMS"]}
    assert peaks == pytest.approx({"chain": 2_000, "primary-backup": 1_430, "one server": 2_000}, rel=0.02)
    assert medians["chain", 2]["per_second"] == len(names["frame"]) / 2
    assert medians["chain", 2]["latency_ms"] == pytest.approx(names["frame"].latency_ms.median(), abs=0.01)
    for runs in names["sweep"].values():
        assert all(run.violation is None and check_linearizable(run, Register()) for run in runs)

    names["chart"].save(folder / "drawn.svg")
    assert len(points_of(folder / "drawn.svg")) >= 30
    assert points_of(DOCS / "pictures" / "throughput.svg") == points_of(folder / "drawn.svg")


@pytest.mark.slow
def test_the_sweep_rejects_a_chain_that_is_faster_because_any_replica_serves_reads(folder):
    tutorial = (DOCS / "own_protocol.md").read_text(encoding="utf-8")
    (folder / "chain.py").write_text(PYTHON.findall(tutorial)[0], encoding="utf-8")
    with pytest.raises(AssertionError, match="chain: not linearizable"):
        run_cells(folder, SWEEP.replace("for rate in rates", "for rate in rates[:2]"))


@pytest.mark.ray
@pytest.mark.slow
def test_only_the_chain_serves_reads_after_the_crash_on_ray(folder, monkeypatch):
    monkeypatch.setenv("LABKIT_CLUSTER", "ray")
    names = run_cells(folder, SWEEP.partition("rng =")[0], CRASH)
    served = {}
    for name, run in names["crashes"].items():
        assert run.is_on_ray
        assert check_linearizable(run, Register())
        (crash,) = run.trace.of_kind("crash")
        served[name] = {op.f for op in run.history if op.outcome == "ok" and op.invoked_us > crash.time_us}
    assert served == {"chain": {"read"}, "primary-backup": set()}
    assert {row["side"] for row in rows_of(names["chart"])} == set(served)


def test_the_page_lists_every_kind_of_fault():
    assert re.findall(r"`(.*?)`", PAGE.partition("Its kinds of fault are")[2].splitlines()[0]) == list(KINDS)


def test_the_rubric_has_100_points():
    assert sum(map(int, re.findall(r"(?m)^\| \w+ \| (\d+) \|", PAGE))) == 100
