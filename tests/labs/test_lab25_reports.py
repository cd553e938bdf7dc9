"""The first 30 lines of a report on a beginner's Raft are true, and show the events of their headline."""

import re
from functools import cache

import pytest

from grading.authoring.edits import apply_edits
from grading.authoring.programs import bundle_of
from labkit.figures.diagrams.failure import failure_html
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.display.report import Report
from labkit.testing.verdict import run_check
from tests.labs.projects import project_of
from tests.testkit.cards import first_screen_of, text_of
from tests.testkit.project_folders import program_of

pytestmark = [pytest.mark.slow, pytest.mark.lab("25")]

ADOPT = "if message.term > self.current_term:"
FOLLOW = "self.role, self.leader_id = Role.FOLLOWER, leader_id"
REDIRECT = "self.send(command.client, NotLeader(command.sequence, self.leader_id))"
COMMIT = "self.commit(min(request.leader_commit, matched))"
ON_APPEND = "request: AppendEntries) -> None:"

PLACEHOLDER_TERM = ('"current_term", 0)', '"current_term", 1)'), ("Snapshot(0, 0,", "Snapshot(0, 1,")
VOTES_IN_OLD_TERM = (
    (ADOPT, "if message.term > self.current_term and not isinstance(message, RequestVote):"),
    ("granted = request.term ==", "granted = request.term >="),
)
FORGETS_VOTE = ((FOLLOW, f"{FOLLOW}; self.voted_for = None"),)
FORWARDS_TO_ITSELF = ((REDIRECT, "self.send(self.leader_id or self.id, ClientRequest(command))"),)
COMMITS_TOO_FAR = (("entries, self.commit_index)", "entries, self.commit_index and self.commit_index + 1)"),)
WRONG_PREVIOUS_TERM = (("prev, prev_term, entries", "prev, 0, entries"),)
IGNORES_HEARTBEATS = (
    (COMMIT, f"if request.entries: {COMMIT}"),
    ('self.cancel_timer("election")', "pass"),
    ("self.start_election()", "if self.role is not Role.LEADER: self.start_election()"),
)
RESETS_TIMER_FIRST = ((ON_APPEND, f"{ON_APPEND}\n        self.reset_election_timer()"),)


@cache
def first_failure(edits, selected):
    """Run a check or a milestone on the edited reference solution."""
    lab = project_of("25")
    loaded = bundle_of(lab, Section("raft.py", apply_edits(program_of(lab, "reference"), edits))).load()
    checks = [check for check in lab.checks_over(loaded.given) if selected in (check.name, check.exercise)]
    assert checks
    verdicts = (run_check(check, LocalProgram(loaded.namespace)) for check in checks)
    return next((verdict for verdict in verdicts if not verdict.passed), None)


def first_lines(edits, selected):
    verdict = first_failure(edits, selected)
    lines = str(Report(verdict.check.exercise, (verdict,))).splitlines()[:30]
    return " ".join(" ".join(lines).split())


def test_any_term_is_accepted_at_index_zero():
    assert first_failure(PLACEHOLDER_TERM, "agreement") is None


def test_a_vote_on_a_newer_request_breaks_the_rule_about_higher_terms():
    text = first_lines(VOTES_IN_OLD_TERM, "25.1")
    assert "a server adopts a higher term" in text
    assert "older term" not in text


def test_both_votes_are_shown_with_the_step_that_forgot_the_first():
    text = first_lines(FORGETS_VOTE, "25.1")
    voter, first, second = re.search(r"(n\d) voted for (n\d) and then for (n\d)", text).groups()
    card = text_of(first_screen_of(failure_html(first_failure(FORGETS_VOTE, "25.1").counterexample)))
    for view, mark in (text, "▶ "), (card, "\n"):
        assert view.index(f"{mark}{voter} voted for {first}") < view.index(
            f"{mark}{voter} voted for {second}"
        )
        assert f"voted_for {first}→None" in view


def test_a_storm_shows_the_loop_and_not_the_request_that_started_it():
    _, step = first_failure(FORWARDS_TO_ITSELF, "agreement").what.splitlines()
    assert re.match(r"(n\d) → \1 ", step)


def test_an_entry_that_does_not_exist_is_not_said_to_be_on_the_leader():
    text = first_lines(COMMITS_TOO_FAR, "agreement")
    assert "is beyond the log" in text
    assert "known to be on" not in text


def test_a_wrong_term_is_named_by_its_field():
    assert "sent prev_log_term 0 for index" in first_lines(WRONG_PREVIOUS_TERM, "agreement")


def test_a_leader_that_ignores_its_election_timer_is_not_blamed():
    evidence = first_failure(IGNORES_HEARTBEATS, "25.2").counterexample.evidence
    assert not re.search("timer|'election'", str(evidence))


def test_a_timer_that_a_stale_request_restarts_is_shown():
    text = first_lines(RESETS_TIMER_FIRST, "election_timers")
    assert re.search(r"sets timer 'election' [\w ]+ sends n\d AppendEntriesReply\(.{0,20}False", text)


def test_a_needless_election_is_blamed_on_the_server_that_started_it():
    text = first_lines((('self.cancel_timer("election")', "pass"),), "25.1")
    assert re.search(r"(n\d) led term \d+ and nothing failed, but \1 went on to term", text)
    assert text.count("went on to term") == 2  # also beside its step


def test_a_restart_between_two_votes_is_shown():
    text = first_lines((('get("voted_for"', 'get("vote"'),), "25.3")
    assert re.search(r"(n\d) voted for n\d and then .* \1 restarted", text)
