"""The projects' reports show a store's changed entry, a transaction's steps, and the cause of a stall."""

import json
import re
from contextlib import closing

import pytest

from grading.authoring.bugs import read_bugs
from grading.authoring.edits import apply_edits
from grading.authoring.programs import bundle_of, open_project
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.examining.grade import Grading
from grading.classroom.examining.scoring import Scorer
from grading.untrusted.channel import Template
from grading.untrusted.judge import judging
from grading.untrusted.programs import TrustedProgram, remote_program
from labkit import expect, node_harness
from labkit.course.checking.runner import in_process, in_workers, run_job
from labkit.course.checking.suite import Job
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.reports.counterexample import Counterexample
from labkit.reports.run_summary import FAULTS, STATE_THEN
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.storm_ordering import is_storm
from tests.testkit.project_folders import program_of

pytestmark = pytest.mark.slow

WRITER = """
from given import *
from labkit import Node

class Log:
    def record_change(self, change):
        pass

class Writer(Node):
    def on_start(self):
        {create}
        for index in range(1, 30):
            self.put(index, f"{{index}}x6", "old")
        self.set_timer("write", 1)

    def put(self, index, key, value):
        self.store.{put}

    def on_timer(self, name):
        self.put(30, "15x6", "new")
"""
STORES = {
    "24": ("self.store = KeyValueStore()", "apply(Command('put', key, value))", "store.data"),
    "25": (
        "self.store = StateMachine(self)",
        "apply(index, Command('c1', index, 'put', key, value))",
        "store._data",
    ),
    "26": ("self.store = ShardStore(Log()); self.store.create(6)", "write(key, value)", "store._data[6]"),
}


def fails_after_a_write(program):
    node_harness(program, "Writer").fire("write")
    expect(False, "the key was written")


@pytest.mark.parametrize("id", STORES)
def test_a_write_to_the_given_store_is_shown_by_its_path_on_every_host_and_when_saved(id):
    create, put, path = STORES[id]
    source = WRITER.format(create=create, put=put)
    bundle = Bundle(open_project(id).lab.given_source, (Section("cell 1", source),))
    check, here = Check(f"{id}.1", "a write", fails_after_a_write), TrustedProgram(bundle)
    local = run_check(check, here).counterexample
    with Template() as host, closing(remote_program(host, bundle, here.given)) as there:
        remote = run_check(check, there).counterexample
    saved = Counterexample.from_encoded(json.loads(json.dumps(remote.encoded())), here.classes)
    for example in (local, remote, saved):
        assert f"{path}['15x6'] old→new" in example.steps[-1].details


@pytest.mark.lab("26")
def test_a_stalled_transaction_is_shown_with_its_steps():
    lab, misconception = open_project("26"), "a participant acknowledges a decision before it is committed"
    bug = next(one for one in read_bugs(lab) if (one.misconception, one.design) == (misconception, "pull"))
    example = bug.runner(lab).run(bug.rejected_by, shrink=True).verdict.counterexample
    assert " txn((('" in example.what
    assert "txn()" not in example.text()


@pytest.mark.lab("25")
def test_a_failed_election_is_shown_with_its_one_way_partition():
    lab, misconception = open_project("25"), "granting a pre-vote restarts the election timer"
    bug = next(one for one in read_bugs(lab) if one.misconception == misconception)
    example = bug.runner(lab).run(bug.rejected_by, shrink=True).verdict.counterexample
    faults = dict(example.summary)[FAULTS]
    assert "clock runs 6 times as fast" in faults
    assert "and all but pre-votes from it" in faults
    assert "sets timer 'election'" in " ".join(example.text().split())
    assert "AppendEntries" not in example.text()


@pytest.mark.parametrize(
    ("id", "misconception", "claims"),
    [
        ("24", "the incarnation is not persisted", ["pinged with incarnation 1"] * 2),
        (
            "24",
            "a rejoining server keeps the sessions that the state transfer lacks",
            ["answered the append", "get with None"],
        ),
        ("25", "there are no sessions", ["applied .* append"] * 2),
        ("26", "sessions do not move with their shard", ["answered with"]),
        ("26", "a duplicate of a shard is installed again", [r"made write \d+ to shard"]),
        ("26", "a session that ends with a read need not move", ["appended", "appended .* again"]),
    ],
)
def test_the_first_lines_show_the_steps_that_the_headline_names(id, misconception, claims):
    lab, name = open_project(id), (misconception, "reference")
    bug = next(one for one in read_bugs(lab) if (one.misconception, one.design) == name)
    verdict = bug.runner(lab).run(bug.rejected_by, shrink=True).verdict
    text = str(Report(verdict.check.exercise, (verdict,)))
    named = [line for line in text.splitlines()[:30] if "▶" in line]
    assert all(re.search(claim, line) for claim, line in zip(claims, named, strict=True)), text
    assert not re.search("facts? not shown", text)


REFUSES_A_MATCHED_INDEX = [
    (
        "if not self._log.matches(previous, request.prev_log_term):",
        "if not self._log.matches(previous, request.prev_log_term) or 2 < previous == self._commit:",
    ),
    ("rejected <= progress.match or ", ""),
]
VOTES_FOR_ANY_LOG = [("is_current and is_up_to_date and", "is_current and")]


def report_on_replication(edits, executor, names):
    lab = open_project("25")
    bundle = bundle_of(lab, Section("raft.py", apply_edits(program_of(lab, "ticking"), edits)))
    return run_job(Job(lab.lab, bundle, "25.2", "small", names=names), executor)


@pytest.fixture
def unsaved(monkeypatch):
    monkeypatch.setattr("labkit.course.checking.failures.save", lambda *_: None)


@pytest.mark.lab("25")
@pytest.mark.usefixtures("unsaved")
def test_a_storm_shows_the_refused_index_and_that_the_leader_counts_it_as_matched():
    verdict = report_on_replication(REFUSES_A_MATCHED_INDEX, in_process, ("agreement",)).first
    index = re.search(r"success=False, rejected_index=(\d+)", verdict.what)[1]
    assert f"match={index}," in dict(verdict.counterexample.summary)[STATE_THEN]


@pytest.mark.lab("25")
@pytest.mark.usefixtures("unsaved")
@pytest.mark.parametrize("executor", [in_process, in_workers])
def test_the_checks_go_on_after_a_storm_and_a_safety_violation_is_shown_first(executor):
    names = "agreement", "late_messages"
    report = report_on_replication(REFUSES_A_MATCHED_INDEX + VOTES_FOR_ANY_LOG, executor, names)
    assert (report.first.check.name, report.left) == ("late_messages", 0)
    assert list(map(is_storm, report.failures)) == [False, True]


@pytest.mark.lab("25")
def test_the_grader_ranks_a_safety_violation_before_a_storm(tmp_path):
    lab, names = open_project("25"), ("agreement", "late_messages")
    source = apply_edits(program_of(lab, "ticking"), REFUSES_A_MATCHED_INDEX + VOTES_FOR_ANY_LOG)
    with judging(lab, "local") as judge:
        verdicts = judge.verdicts(
            bundle_of(lab, Section("raft.py", source)), names, lambda _: "public", "hidden"
        )
    grading = Grading(Settings(), tmp_path)
    checks = Scorer(grading.settings, grading._examiner)._question_result(lab, verdicts, True)["checks"]
    unsafe, storm = sorted(checks, key=lambda check: check["rank"])
    assert (storm["name"], unsafe["name"]) == names
    assert "This cycle began at step" in storm["what"]
