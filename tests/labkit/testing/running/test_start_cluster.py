"""``start_cluster`` without Ray: falling back to a recording or to plain processes."""

import json
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from labkit import panel
from labkit.cluster import Cluster, ClusterError
from labkit.cluster.processes import launchers
from labkit.cluster.processes.launch_subprocess import SubprocessLauncher
from labkit.cluster.processes.ray_refusals import WITHOUT
from labkit.loading.bundle import Bundle
from labkit.support.errors import CourseError
from labkit.testing.running.recorded_cluster import Recorded
from labkit.testing.running.start_cluster import start_cluster
from tests.testkit import cluster_programs

ROOT = Path(__file__).resolve().parents[4]
LIVE_ONLY = {"since"}
"""What only a panel asks, and of a cluster that goes on."""


def test_a_recorded_run_has_every_public_cluster_method_that_cells_use():
    """A cell that sets a clock or cuts a link must also work on a recording."""
    empty = dict.fromkeys(("system", "trace", "history", "violation", "now_us"))
    run = Recorded(SimpleNamespace(observations={}, **empty))
    methods = {name for name in vars(Cluster) if not name.startswith("_")} - LIVE_ONLY
    assert "set_clock" in methods
    assert [name for name in sorted(methods) if not hasattr(run, name)] == []


def test_a_recorded_run_can_be_shown_in_a_panel():
    trace = SimpleNamespace(nodes=("n1",), rows=[])
    empty = dict.fromkeys(("system", "history", "violation", "now_us"))
    run = Recorded(SimpleNamespace(trace=trace, observations={}, **empty))
    assert panel(run).cuts == frozenset()


def test_a_cell_shows_the_recording_in_a_browser(monkeypatch, capsys):
    monkeypatch.chdir(ROOT / "labs" / "00_start_here")
    monkeypatch.setattr(sys, "platform", "emscripten")
    run = start_cluster(cluster_programs.Beat, recorded="crew")
    assert isinstance(run, Recorded)
    assert run.observe("n3")["captain"] == "n3"
    assert "this is a recording" in capsys.readouterr().out


def test_a_cell_without_a_recording_says_that_it_can_be_skipped(monkeypatch):
    monkeypatch.setenv("LABKIT_CLUSTER", "recorded")
    with pytest.raises(CourseError, match="skip it, no later cell needs it"):
        start_cluster(cluster_programs.Beat)


@pytest.mark.slow
def test_the_alternative_suggested_by_a_cluster_error_works_in_a_notebook():
    run = start_cluster(cluster_programs.Beat, nodes=1, **eval(f"dict({WITHOUT.split()[-1][:-1]})"))
    assert isinstance(run._fleet._launcher, SubprocessLauncher)
    run.close()


@pytest.mark.slow
def test_a_recording_for_students_contains_no_solutions(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("LABKIT_RECORD", "1")
    run = start_cluster(cluster_programs.Beat, nodes=1, recorded="beats", launcher="subprocess")
    run.close()
    assert run.is_closed
    raw = json.loads((tmp_path / "recorded" / "beats.json").read_text())
    assert raw["trace"]
    assert raw["bundle"]["sections"] == []
    earlier = {"given": "...", "sections": [["exercise 9.1", "secret"]], "modules": [["log.py", "secret"]]}
    bundle = Bundle.from_encoded({**earlier, "bases": [["09", earlier]]})
    assert "secret" not in str(bundle.without_answers().encoded())


def test_plain_processes_are_used_if_ray_cannot_start(monkeypatch, capsys):
    def refuse(*_given):
        raise ClusterError("Ray needs more memory.", alternative=WITHOUT)

    monkeypatch.setattr(launchers, "_running", {})
    monkeypatch.setattr(launchers, "RayLauncher", refuse)
    first = launchers.launcher_for("either", None)
    assert isinstance(first, SubprocessLauncher)
    assert launchers.launcher_for("either", None) is first
    said = capsys.readouterr().out
    assert said == "Ray needs more memory. Using plain processes instead of Ray.\n"
