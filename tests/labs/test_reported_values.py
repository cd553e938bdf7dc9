"""A core lab's report shows the values that matter, names no wrong type, and ends at the violation."""

import re

import pytest

from grading.authoring.stored import wrong_answers
from grading.content.course import open_lab
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.display.report import say
from labkit.testing.verdict import run_check


def verdict_after_edit(exercise, check_name, old, new):
    lab = open_lab(exercise.partition(".")[0].zfill(2))
    answer = Section(f"exercise {exercise}", lab.exercises[exercise].solved.replace(old, new))
    loaded = lab.program([*lab.submitted(), answer], (exercise,)).load()
    check = next(check for check in lab.checks_over(loaded.given) if check.name == check_name)
    return run_check(check, LocalProgram(loaded.namespace))


def test_the_steps_end_at_the_first_repeated_id():
    assert verdict_after_edit("1.2", "ids_differ_in_one_life", "{self.made}", "").counterexample.events == 2


@pytest.mark.slow
@pytest.mark.lab("09")
def test_a_leader_without_a_no_op_is_not_accused_of_committing_too_much(monkeypatch):
    lab = open_lab("09")
    loaded = lab.program(lab.submitted(), ()).load()
    raft, no_op = loaded.namespace["MemberRaft"], loaded.namespace["NEW_LEADER"]
    replace_from = raft.replace_from

    def skip_no_op(self, index, entries):
        replace_from(self, index, tuple(entry for entry in entries if entry.command != no_op))

    monkeypatch.setattr(raft, "replace_from", skip_no_op)
    check = next(check for check in lab.checks_over(loaded.given) if check.name == "commits_after_removal")
    verdict = run_check(check, LocalProgram(loaded.namespace))
    assert verdict.what.endswith("has committed no entry of its term; commit_index is 0, expected 1")


def test_a_shard_that_arrives_after_its_configuration_must_survive_a_crash():
    edit = (
        "self.keep()",
        "self.keep() if self.plan.number < shard.plan else setattr(self, 'keep', lambda: None)",
    )
    assert "lost it in a crash" in verdict_after_edit("12.3", "takes_in", *edit).what


def test_a_list_is_not_called_a_tuple():
    verdict = verdict_after_edit("2.8", "opens_all_channels", "set(self.peers)", "list(self.peers)")
    assert verdict.what.startswith("self.open is not a set")


def test_an_outdated_configuration_is_shown_with_one_shard():
    report = say(verdict_after_edit("12.2", "sends_copies", "shard.plan < plan.number and ", ""))
    assert "Shard 1 (plan 9, 'abc', c1#7)" in report
    assert "Shard 0" not in report


def test_the_steps_end_at_the_stale_promise_that_starts_phase_2():
    verdict = verdict_after_edit("8.3", "counts_present_promises", " or promise.ballot != self.ballot", "")
    assert verdict.counterexample.events == 5


@pytest.mark.slow
def test_the_steps_end_at_the_first_command_that_is_not_applied():
    verdict = verdict_after_edit(
        "10.1", "clients_count_for_themselves", "if number > last:", "if number > 5:"
    )
    assert verdict.what.startswith("the log contains c1 #7 append x a; c2 #3 append x b: ")
    assert "leader_commit=2" in str(verdict.counterexample.steps[-1])


@pytest.mark.slow
def test_the_steps_end_where_the_high_watermark_advances_before_any_fetch():
    verdict = verdict_after_edit("13.1", "waits_for_all", "min(ends)", "max(ends)")
    assert verdict.what.endswith("no follower has fetched; the high watermark is 1, expected 0")


def test_a_reply_of_the_wrong_class_is_shown_below_the_expected_one():
    verdict = verdict_after_edit("8.1", "promises_again", "ballot < self.promised", "ballot <= self.promised")
    assert "\nexpected: Promise(" in verdict.what
    assert "\nactual:   Nack(" in verdict.what


@pytest.mark.slow
def test_minimization_keeps_the_faults_that_the_message_names():
    verdict = verdict_after_edit("4.2", "unheard_is_unanswered", " and self.silent[member] < DEAD_TICKS", "")
    assert "lost its link to the backup and then crashed" in verdict.what
    assert len(verdict.counterexample.setup["summary"]["faults"]) == 2


def test_a_raft_log_with_misplaced_entries_is_compared_by_its_terms():
    verdict = verdict_after_edit("9.5", "appends_what_is_new", "[index - prev - 1 :]", "")
    assert "expected:(1,1,2,9)" in verdict.what.replace(" ", "")
    assert "LogEntry" not in verdict.what


def test_the_promise_of_the_model_is_not_attributed_to_the_acceptor():
    verdict = verdict_after_edit("8.1", "promises_rise", " < self.promised", " < NO_BALLOT")
    assert "a1 should have promised (2, 'p1')" in verdict.what


def test_a_backoff_report_quotes_the_wait_that_is_out_of_range():
    """Only the first operation waits correctly."""
    counts_forever = (
        "    self.refusals += 1",
        "    self.total = self.refusals = getattr(self, 'total', 0) + 1",
    )
    what = verdict_after_edit("8.5", "waits_double", *counts_forever).what
    assert what.startswith("after rejection number 1 of operation 2, p1's wait has the bounds 20 and ")
    assert "bounds 20 and 40 ms" not in what


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lab", "name", "check_name", "quoted"),
    [
        ("02", "a letter sets the clock", "lamport_clock_condition", "with timestamp 2 happened twice"),
        ("18", "the limits are exclusive", "follows_rules_and_alarms", r"holds: .*(\b[\d.]+) <= \w+ = \1 <="),
        (
            "19",
            "Mallory's certificate passes for a replica's",
            "mallory_cannot_forge",
            "with mallory's certificate",
        ),
    ],
)
def test_a_report_quotes_the_value_that_breaks_the_rule(lab, name, check_name, quoted):
    course_lab = open_lab(lab)
    answer = next(answer for answer in wrong_answers(course_lab) if answer.name == name)
    loaded = answer.bundle(course_lab).load()
    check = next(check for check in course_lab.checks_over(loaded.given) if check.name == check_name)
    assert re.search(quoted, run_check(check, LocalProgram(loaded.namespace), minimize=False).what)


def test_the_steps_end_where_a_read_chooses_the_wrong_value():
    verdict = verdict_after_edit("5.9", "read_goes_by_tags", "reply.tag)", "reply.tag[0])")
    assert "n3 → c1  QueryReply" in str(verdict.counterexample.steps[-1])


def test_the_steps_end_where_an_entry_of_an_older_term_is_committed():
    verdict = verdict_after_edit("9.8", "commits_its_own_term_only", "if is_current", "if True")
    assert "commit_index 0→1" in verdict.counterexample.steps[-1].change_texts()
    assert "2 of 3 nodes store entry 1" in verdict.what
