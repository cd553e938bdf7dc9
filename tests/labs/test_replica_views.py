"""The replica comparison in the labs: reports, the debugger, feedback pages, the panel and recordings."""

import asyncio
import json
import re
from dataclasses import replace
from functools import cache
from pathlib import Path

import pytest

from grading.authoring.stored import wrong_answers
from grading.content.course import ROOT, open_lab
from grading.teaching.feedback import failures_of
from grading.untrusted.judge import judging
from labkit import Cluster, Node, System, compare_replicas, panel
from labkit.cluster.recording import load_recording
from labkit.course.checking.debugging import debug_failure
from labkit.course.checking.failures import checks_of
from labkit.debugger.view import ViewState
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.testing.display.layout import LINES_MAX
from labkit.testing.display.report import Report
from labkit.testing.reproduce import reproduce, reproduce_quickly
from labkit.testing.running.recorded_cluster import Recorded
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Verdict
from tests.testkit.cards import text_of

FIGURE_8 = "25", "(figure 8)", "leader_completeness"


@cache
def failure(id: str, bug: str, check_name: str):
    """Return the lab, the program and the verdict of a stored wrong answer."""
    lab = open_lab(id)
    bundle = next(one for one in wrong_answers(lab) if bug in one.name).bundle(lab)
    loaded, exercise = bundle.load(), next(one.exercise for one in lab.checks if one.name == check_name)
    check = next(one for one in checks_of(lab.lab, loaded, exercise) if one.name == check_name)
    return lab, bundle, run_check(check, LocalProgram(loaded.namespace))


def tables(verdict: Verdict) -> dict:
    return {table.title: table for table in verdict.counterexample.replicas.tables}


@pytest.mark.slow
@pytest.mark.lab("09")
def test_lab_09_shows_two_entries_committed_at_one_index():
    verdict = failure("09", "a majority has it, so it stays", "figure_8")[2]
    log = tables(verdict)["log"]
    column = [cells[log.differing[0]] for _, cells in log.rows]
    assert len({cell.tag for cell in column if cell.is_committed}) == 2
    assert len({cell.tag for cell in column if cell.is_conflict}) == 2
    assert [one.step for one in verdict.counterexample.replicas.origins][-1] == len(
        verdict.counterexample.steps
    )
    report = Report("9.R", (verdict,))
    assert "log: first difference at index 1" in str(report)
    assert "lk-conflict" in report._repr_mimebundle_()["text/html"]


@pytest.mark.slow
@pytest.mark.lab("09")
def test_the_comparison_is_stored_with_a_counterexample_but_does_not_change_its_name():
    _, bundle, verdict = failure("09", "a majority has it, so it stays", "figure_8")
    example, classes = verdict.counterexample, LocalProgram(bundle.load().namespace).classes
    raw = json.loads(json.dumps(example.encoded()))
    assert Counterexample.from_encoded(raw, classes).replicas.text() == example.replicas.text()
    assert example.name == replace(example, replicas=None).name
    with pytest.raises(ValueError, match="not a counterexample"):
        Counterexample.from_encoded(raw | {"replicas": ["title", [7]]}, classes)


@pytest.mark.slow
@pytest.mark.lab("25")
def test_lab_25_shows_the_logs_and_commit_points_that_its_monitor_knows():
    verdict = failure(*FIGURE_8)[2]
    (known,) = verdict.counterexample.replicas.essentials().tables
    assert known.title == "logs as last seen in messages"
    assert known.differing
    assert "log" in verdict.counterexample.replicas.others().field_names
    leader = next(cells for label, cells in known.rows if "leads" in label)
    assert leader[known.differing[0]].is_committed
    assert leader[known.differing[0]].is_conflict
    text = str(Report("25.2", (verdict,)))
    assert known.title in text
    assert len(text.splitlines()) <= LINES_MAX


@pytest.mark.slow
@pytest.mark.lab("25")
def test_the_debugger_compares_the_replicas_at_its_current_step(tmp_path):
    lab, bundle, verdict = failure(*FIGURE_8)
    view = ViewState(lambda: debug_failure(lab.lab, bundle, "25.2", verdict.counterexample.save(tmp_path)))
    view.apply({"name": "open"})
    shown = json.dumps(view.look()["replicas"])
    assert "logs as last seen in messages" in shown
    assert "first difference" in shown
    view.apply({"name": "goto", "value": 30})
    assert "Replicas after step 30" in json.dumps(view.look()["replicas"])
    assert "first difference" not in json.dumps(view.look()["replicas"])
    assert "current_term" in repr(compare_replicas(view.debugger))


@pytest.mark.slow
@pytest.mark.lab("25")
def test_a_feedback_page_compares_replicas_that_ran_in_the_sandbox():
    lab, bundle, _ = failure(*FIGURE_8)
    with judging(lab, "process") as judge:
        (verdict,) = judge.verdicts(bundle, {FIGURE_8[2]}, lambda _: "public", "hidden")
    (shown,) = failures_of(
        [{"what": verdict.what, "counterexample": json.loads(json.dumps(verdict.counterexample.encoded()))}]
    )
    assert "logs as last seen in messages" in shown.views
    assert "commit_index" in shown.views
    assert "RequestVote(" in text_of(shown.views)
    assert "field0" not in shown.views  # the page decodes messages into classes with made-up field names


@pytest.mark.slow
@pytest.mark.lab("26")
def test_lab_26_shows_each_shards_owners_and_holders():
    verdict = failure("26", "[reference] a moved shard is never deleted", "moved_shards_are_deleted")[2]
    shards = tables(verdict)["shards"]
    assert shards.differing
    column = {label: cells[shards.differing[0]].text for label, cells in shards.rows}
    assert len({text for label, text in column.items() if label.startswith("owner in config")}) > 1
    assert sum(text.startswith("v") for label, text in column.items() if label.endswith("holds")) > 1


@pytest.mark.slow
@pytest.mark.lab("25")
def test_lab_25_shows_the_indexes_that_a_failure_mentions():
    verdict = failure("25", "[reference] a server's own sessions take precedence", "snapshot_recovery")[2]
    mentioned = set(re.findall(r"index (\d+)", verdict.what))
    assert len(mentioned) == 2
    assert mentioned <= set(verdict.counterexample.replicas.tables[0].columns)


@pytest.mark.slow
@pytest.mark.lab("26")
def test_the_debugger_opens_at_the_stuck_state_if_the_only_fault_follows_the_boot(tmp_path):
    lab, bundle, verdict = failure("26", "[reference] a group jumps to the latest", "missed_configurations")
    debugger = debug_failure(lab.lab, bundle, "26.3", verdict.counterexample.save(tmp_path))
    assert debugger.step.time_ms > 0
    assert all(replica.attributes for replica in debugger.replicas().values())


@pytest.mark.parametrize(
    "name", ["24_*/recorded/failover", "25_*/recorded/leader_killed", "26_*/recorded/leader_killed_during_*"]
)
def test_a_projects_recording_reveals_no_saved_state_of_the_reference(name):
    (path,) = (ROOT / "labs").glob(f"{name}.json")
    recording = Recorded(load_recording(path))
    servers = [id for id, role in recording.system.nodes if role != "ViewService"]  # that class is given
    assert servers
    assert [id for id in servers if recording.storage(id)] == []
    assert all(set(recording.observe(id)) <= {"role"} for id in servers)
    assert "lk-strip" not in json.dumps(panel(recording).look()["replicas"])


def test_lab_09s_recording_has_logs_that_diverge_and_then_converge():
    recording = load_recording(Path(ROOT, "labs/09_raft/recorded/diverged.json"))
    (final,) = {recording.storage(id)["log"] for id in recording.system.node_ids}
    saved = [event.data["log"] for event in recording.trace.of_kind("save") if "log" in event.data]
    assert any(log != final[: len(log)] for log in saved)
    assert "tea 2" in json.dumps(panel(Recorded(recording)).look()["replicas"])


class Saver(Node):
    def on_start(self) -> None:
        self.storage.save(log=("first",), log_first_index=1)
        self.storage.save(log=("first", self.id))


@pytest.mark.slow
def test_a_real_cluster_shows_what_a_killed_node_had_saved():
    with Cluster(Saver, System.of(2, "Saver"), launcher="subprocess") as cluster:

        async def saves() -> None:
            await cluster.until(
                lambda: all(len(cluster.storage(id).get("log", ())) == 2 for id in ("n1", "n2"))
            )

        asyncio.run(saves())
        cluster.crash("n1")
        assert cluster.storage("n1") == {"log": ("first", "n1"), "log_first_index": 1}
        shown = json.dumps(panel(cluster).look()["replicas"])
    assert "n1 (down)" in shown
    assert "first difference at index 2" in shown
    assert "first difference at index 2" in repr(compare_replicas(cluster))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("id", "bug", "check_name"),
    [
        FIGURE_8,
        ("09", "a majority has it, so it stays", "figure_8"),
        ("24", "[reference] the state transfer drops a part", "state_transfer"),
    ],
)
def test_the_debugger_gets_the_same_run_without_a_new_report(id, bug, check_name):
    lab, bundle, verdict = failure(id, bug, check_name)
    loaded = bundle.load()
    program = LocalProgram(loaded.namespace)
    example = Counterexample.from_encoded(verdict.counterexample.encoded(), program.classes)
    check = next(one for one in checks_of(lab.lab, loaded, example.check) if one.name == check_name)
    full, quick = (how(check, program, example) for how in (reproduce, reproduce_quickly))
    assert quick.verdict.counterexample is None
    assert (quick.trace.digest(), quick.focus) == (full.trace.digest(), full.focus)
    assert quick.violation.what == full.violation.what
    assert quick.run.program is full.run.program is program  # the debugger needs the nodes' classes
    changed = reproduce_quickly(check, program, replace(example, what="another failure"))
    assert changed.verdict.counterexample is not None
