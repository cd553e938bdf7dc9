"""A project's report shows the student's protocol and, for a stall, its blocker, within 30 lines."""

import json
import re
from functools import cache
from typing import NamedTuple

import pytest

from grading.authoring.bugs import read_bugs
from grading.authoring.programs import bundle_of, open_project
from labkit.course.checking.debugging import debug_failure
from labkit.debugger.view import ViewState
from labkit.figures.diagrams.failure import failure_html
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Verdict

pytestmark = [pytest.mark.slow, pytest.mark.lab("26")]

KEEPS_A_LOCK = "no_wait", "a participant without writes needs no decision"
IGNORES_A_PREPARE = "reference", "a repeated Prepare gets no vote"
INSTALLS_TWICE = "pull", "a duplicate of a shard is installed again"
DELETES_A_SHARD = "pull", "a pending deletion is not cancelled when the shard comes back"
NEVER_RESENDS = "reference", "only the leader that applied a configuration sends its shards"
STOPS_A_TIMER = "pull", "a timer that fires on a backup is not set again"


class Failure(NamedTuple):
    source: str
    bundle: Bundle
    program: LocalProgram
    verdict: Verdict

    @property
    def text(self):
        return str(Report(self.verdict.check.exercise, (self.verdict,)))

    @property
    def first_lines(self):
        return "\n".join(self.text.splitlines()[:30])


@cache
def failure_of(name):
    lab = open_project("26")
    bug = next(bug for bug in read_bugs(lab) if (bug.design, bug.misconception) == name)
    section = bug.program(lab)
    bundle = bundle_of(lab, section)
    loaded = bundle.load()
    check = next(check for check in lab.checks_over(loaded.given) if check.name == bug.rejected_by)
    program = LocalProgram(loaded.namespace)
    return Failure(section.source, bundle, program, run_check(check, program))


def test_a_stall_names_the_rule_about_progress_and_the_lock_that_was_left_over():
    text = failure_of(KEEPS_A_LOCK).first_lines
    assert re.search(r"broken rule +progress: an operation completes", text)
    assert re.search(r"left over +g\da: locks\['x\d'\] = \('c1', \d+\), since step \d+", text)
    assert "key steps" in text


def test_an_ignored_entry_is_shown_with_the_line_of_its_guard():
    failure = failure_of(IGNORES_A_PREPARE)
    found = re.search(
        r"applies Prepare\(.*: no effect .*\n +\S+\.py, line (\d+): `(.+)` was", failure.first_lines
    )
    assert found[2] in failure.source.splitlines()[int(found[1]) - 1]


def test_a_shard_that_is_never_sent_again_is_left_over_and_its_lost_message_is_shown():
    text = failure_of(NEVER_RESENDS).first_lines
    assert re.search(r"left over +g\d\w: outgoing contains \d", text)
    assert "LOST: its InstallShard" in text


def test_the_observations_say_nothing_about_timers():
    assert "timer" not in str(failure_of(STOPS_A_TIMER).verdict.counterexample.evidence)


def test_evidence_is_saved_and_drawn_but_does_not_change_the_id():
    failure = failure_of(KEEPS_A_LOCK)
    example = failure.verdict.counterexample
    raw = json.loads(json.dumps(example.encoded()))
    html = failure_html(Counterexample.from_encoded(raw, failure.program.classes))
    assert html.index("Left over") < html.index(">Step ") < html.index("<details")
    del raw["evidence"]
    assert Counterexample.from_encoded(raw, failure.program.classes).name == example.name


@pytest.mark.parametrize("bug", [KEEPS_A_LOCK, INSTALLS_TWICE, DELETES_A_SHARD])
def test_the_steps_show_applied_entries_and_nothing_of_the_given_log(bug):
    steps = failure_of(bug).verdict.counterexample.steps_text()
    assert " applies " in steps
    assert not re.search(r"vr_|VR[A-Z]|log\._", steps)


def test_a_faulted_message_is_named_by_its_type():
    assert re.search(r"after g\d's [A-Z]\w+ to g\d was delayed", failure_of(DELETES_A_SHARD).verdict.what)


def test_a_duplicate_is_marked_where_it_is_applied_in_the_report_and_the_debugger(tmp_path):
    failure = failure_of(INSTALLS_TWICE)
    example = failure.verdict.counterexample
    step = next(step for _, step in example.key_steps(3) if step.application and "DUPLICATE" in step.note)
    debugger = debug_failure(open_project("26").lab, failure.bundle, example.check, example.save(tmp_path))
    view = ViewState(lambda: debugger.goto(step.number))
    view.apply({"name": "open"})
    shown = view.look()["step"]
    assert shown["title"].startswith(f"{step.step.node} applies ")
    assert "DUPLICATE" in shown["more"]
    assert "log._commit" not in str(shown)
    view.apply({"name": "private", "value": True})
    assert "log._commit" in str(view.look()["step"])
