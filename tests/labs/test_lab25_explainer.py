"""Lab 25's short scenarios accuse no correct program, find real mistakes, and never change a verdict."""

import re
from dataclasses import replace
from functools import cache

import pytest

from grading.authoring.bugs import read_bugs
from grading.authoring.edits import apply_edits
from grading.authoring.programs import bundle_of, designs, open_project
from grading.authoring.variants import Variants
from labkit.course.checking.explainer import load_explainer, with_broken_rules
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.display.card import as_html
from labkit.testing.display.report import Report
from labkit.testing.display.verdict_fields import CHECK_HEADING
from labkit.testing.verdicts import watchdog
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.trials import Trial, activated
from tests.testkit.cards import first_screen_of, text_of
from tests.testkit.project_folders import program_of, python, student_folder

pytestmark = pytest.mark.slow

LAB = open_project("25")
KEEPS_VOTE = ("self.current_term, self.voted_for = term, None", "self.current_term = term")
VOTES_TWICE = (" and self.voted_for in (None, source)", "")
FORGETS_VOTE = ("self.storage.save(voted_for=source)", "pass")
ON_VOTE = "        if self.role is Role.CANDIDATE and reply.vote_granted:"
ADOPTS = "if message.term > self.current_term:"
ACKNOWLEDGES = "AppendEntriesReply(self.current_term, True, matched)"
COMMITS = "self.commit(min(request.leader_commit, matched))"
MATCHES = "self.match_index[peer], self.next_index[peer] = match_index, match_index + 1"
REDIRECTS = "self.send(command.client, NotLeader(command.sequence, self.leader_id))"

MISTAKES = {
    "first_election": [("self.load_snapshot()\n        self.reset_election_timer()", "self.load_snapshot()")],
    "term_of_a_vote": [(ADOPTS, "if message.term > self.current_term and type(message) is not RequestVote:")],
    "term_of_a_refusal": [
        (
            ADOPTS,
            "if message.term > self.current_term and not (type(message) is RequestVote and "
            "(message.last_log_term, message.last_log_index) < (self.last_term(), self.last_index)):",
        )
    ],
    "first_vote": [(">= (self.last_term(),", "> (self.last_term(),")],
    "vote_in_a_new_term": [KEEPS_VOTE],
    "own_vote": [("self.current_term + 1, self.id", "self.current_term + 1, None")],
    "term_of_a_reply": [(ACKNOWLEDGES, "AppendEntriesReply(0, True, matched)")],
    "refused_votes": [(" and reply.vote_granted", "")],
    "heartbeats_prevent_elections": [("leader_id\n        self.reset_election_timer()", "leader_id")],
    "leader_and_older_term": [("pass  # a reply from an earlier term", "self.follow(source)")],
    "empty_log": [("self.id, self.last_index, self", "self.id, self.last_index - 1, self")],
    "new_entries": [(ACKNOWLEDGES, "AppendEntriesReply(self.current_term, True)")],
    "repeated_entries": [
        (" and self.term_at(index) != entry.term", ""),
        ("replace_after(index - 1,", "replace_after(self.last_index,"),
    ],
    "uncommitted_entries": [(COMMITS, "self.commit(matched)")],
    "duplicate_acknowledgement": [
        (" or match_index <= self.match_index[peer]", ""),
        (
            MATCHES,
            "if self.match_index[peer] == match_index:\n"
            f"            self.commit(match_index)\n        {MATCHES}",
        ),
    ],
    "late_acknowledgement": [("(source, message.match_index)", "(source, self.last_index)")],
    "initial_match_index": [
        ("dict.fromkeys(self.peers, 0)", "dict.fromkeys(self.peers, self.last_index + 1)")
    ],
    "command_at_a_follower": [(REDIRECTS, "self.log += (LogEntry(self.current_term, command),)")],
    "two_elect": [("self.send(source, RequestVoteReply(self.current_term, granted))", "pass")],
    "commands_complete": [("[-self.majority]", "[0]")],
    "no_retry_needed": [
        ("[-self.majority]", "[-self.majority] - 1"),
        ("sequence <= self.waiting", "sequence < self.waiting"),
    ],
    "heartbeats_to_all": [("self.send(peer, AppendEntries(", "self.send(self.peers[0], AppendEntries(")],
    "follower_applies": [(COMMITS, f"if request.entries:\n            {COMMITS}")],
    "log_repair": [("max(reply.conflict_index, self.match_index[peer] + 1)", "reply.rejected_index + 1")],
    "unreliable_link": [
        (
            "self.entries_after(prev)[:BATCH_MAX]",
            "self.entries_after(prev)\n            self.next_index[peer] += len(entries)",
        ),
        ("reply.rejected_index == self.next_index[peer] - 1", "not self.match_index[peer]"),
    ],
    "apply_after_restart": [
        ("self.commit_index = self.snapshot.index", "self.commit_index = self.storage.get('commit', 0)"),
        (
            "self.commit_index = max(self.commit_index, index)",
            "if index <= self.commit_index:\n            return\n"
            "        self.commit_index = index\n        self.storage.save(commit=index)",
        ),
    ],
    "early_reply": "a put can be confirmed as soon as the leader has appended it",
    "inherited_command": "without a no-op, a retry that is already in the log needs no new entry",
    "fast_backtracking": "the leader backs up one entry per rejection",
    "prompt_replication": "new entries can wait for the next heartbeat",
    "minority_of_copies": "the median of an even cluster is on a majority",
    "follower_times_out": "a deposed leader needs no election timer until it hears from the next leader",
    "one_vote": "a server may vote again in the same term",
    "vote_after_a_heartbeat": "a heartbeat clears the vote of the current term",
    "late_votes": "a vote from an earlier term still counts",
    "duplicate_votes": "every reply is a new vote, even a duplicate",
    "leftover_votes": "the votes of the last election carry over",
    "minority_of_votes": "half of the cluster is a majority",
    "majority_of_votes": "a candidate needs a majority besides itself",
    "older_term": "a RequestVote from an older term can be granted",
    "higher_term": "only requests carry news of a higher term",
    "random_timeouts": "the election timeout is fixed",
    "vote_restarts_timer": "granting a vote does not restart the election timer",
    "older_term_and_timer": "any AppendEntries restarts the election timer, even from an older term",
    "stable_leader": "a leader's election timer keeps running",
    "next_election": "a candidate that does not win waits forever",
    "outdated_candidate": "the longer log is the more up-to-date one",
    "up_to_date_candidate": "the longer log is the more up-to-date one",
    "refusal_and_timer": "a higher term always restarts the election timer",
    "late_request": "every AppendEntries truncates the log after its entries",
    "conflicting_entries": "an entry at the same index is the same entry",
    "consistency_check": "the consistency check needs only the index",
    "heartbeat_check": "a heartbeat needs no consistency check",
    "unverified_commit": "a follower may commit up to the end of its log, not just the matched prefix",
    "unverified_acknowledgement": "a follower acknowledges its whole log, not just the matched prefix",
    "earlier_terms_entry": "old entries may be counted once the leader's log ends in its own term",
    "earlier_terms_acknowledgement": "an acknowledgement from an earlier term still counts",
    "leftover_match_index": "match_index survives from one term as leader to the next",
    "cluster_of_one": "only a reply can advance the commit index, even with one server",
    "overwritten_command": "whatever is applied at a request's index answers that request",
    "last_entry": "a candidate advertises its current term as its last log term",
    "rejection_and_timer": "only a successful AppendEntries restarts the election timer",
    "durable_vote": "a granted vote is not saved",
    "durable_term": "a candidate saves its term after it has asked for votes",
    "durable_entries": "a follower saves entries after it has acknowledged them",
    "durable_command": "a leader need not save its own entries",
    "commit_after_restart": "everything in the saved log is committed",
    "role_after_restart": "a restarted server that voted for itself is still the leader",
    "retried_command": "there are no sessions",
    "newest_write": "sequence numbers have no gaps",
    "unconfirmed_read": "a leader can answer a get from its own state",
    "log_after_snapshot": "a snapshot belongs to the current term",
}
"""For each scenario, edits of the reference solution that it must catch, or the name of a stored bug."""


def edited(*edits):
    return bundle_of(LAB, Section("raft.py", apply_edits(program_of(LAB), edits)))


@cache
def stored_bugs():
    return {bug.misconception: bug for bug in reversed(read_bugs(LAB))}


def with_mistake(name):
    mistake = MISTAKES[name]
    return (
        bundle_of(LAB, stored_bugs()[mistake].program(LAB)) if isinstance(mistake, str) else edited(*mistake)
    )


def scenarios_of(loaded):
    explainer = load_explainer(LAB.lab, loaded.given)
    return explainer, {scenario.function.__name__: scenario for scenario in explainer.SCENARIOS}


def complaints(bundle, *names):
    """Run the named scenarios, or all. Return (the scenario's title, the reported rule) for each failure."""
    loaded = bundle.load()
    explainer, scenarios = scenarios_of(loaded)
    with activated(Trial(Check("25.1", "", complaints), explains=False)):
        runner = explainer.Runner(LocalProgram(loaded.namespace))
        chosen = [scenarios[name] for name in names or scenarios]
        return [(one.title, rule) for one in chosen if (rule := runner.simplest_broken_rule(one))]


def explained(bundle, milestone="25.1", status="failed"):
    report = Report(milestone, (Verdict(Check(milestone, "progress", explained), status, "a stall"),))
    result = with_broken_rules(report, LAB.lab, bundle)
    assert replace(result, broken_rules=()) == report
    return result


@pytest.mark.parametrize("design", designs(LAB))
def test_no_scenario_complains_about_a_correct_program_or_its_variants(design):
    assert complaints(bundle_of(LAB, Section("raft.py", program_of(LAB, design)))) == []
    variants = Variants(LAB)
    sample = [variants.random_variant(design, str(seed)) for seed in range(3)]
    if design == "reference":
        sample += [variant for variant in variants.singles() if variant.design == design]
    for variant in sample:
        assert complaints(variants.bundle(variant)) == [], str(variant)


@pytest.mark.parametrize("name", MISTAKES)
def test_a_scenario_shows_its_mistake_under_its_own_rule_in_twenty_lines(name):
    ((title, rule),) = complaints(with_mistake(name), name)
    assert rule.title == title
    assert 0 < len(rule.steps) <= 20


def test_a_leader_that_repairs_a_log_but_does_not_commit_is_shown_the_commit_rule():
    stops_at_old_entry = "[-self.majority]", "[-self.majority] * (self.term_at(1) == self.current_term)"
    ((_, rule),) = complaints(edited(stops_at_old_entry), "log_repair")
    assert rule.title == "a command that a majority stores is committed, applied and answered"
    assert rule.source.startswith("rules 12 and 13")


def test_a_shortened_scenario_keeps_the_reply_that_the_leader_mishandles_every_time():
    edits = [
        ("= max(reply.conflict_index, self.match_index[peer] + 1)\n            self.replicate(peer)", "-= 1"),
        ("reply.rejected_index == self.next_index[peer] - 1", "True"),
        ("rejected_index=prev, ", ""),
    ]
    ((_, rule),) = complaints(edited(*edits), "fast_backtracking")
    assert "not shown" in rule.steps[0]
    assert any("n2 → n1  AppendEntriesReply" in line for line in rule.steps)
    assert any("state, the first time: next_index['n2']" in line for line in rule.steps)


@pytest.mark.parametrize("name", ["minority_of_votes", "minority_of_copies"])
def test_a_missing_majority_is_stated_with_the_size_of_the_cluster(name):
    ((_, rule),) = complaints(with_mistake(name), name)
    assert "in a cluster of 4" in rule.what


def test_every_scenario_has_a_mistake_and_names_only_existing_invariants_and_checks():
    _, scenarios = scenarios_of(edited(KEEPS_VOTE).load())
    assert set(scenarios) == set(MISTAKES)
    source = "".join(path.read_text(encoding="utf-8") for path in LAB.lab.files("checks"))
    names = {name for scenario in scenarios.values() for name in scenario.about}
    assert {name for name in names if f'"{name}"' not in source} <= set(LAB.public)


def test_scenarios_run_neither_after_a_pass_nor_with_the_faults_of_a_later_milestone():
    bundle = edited(FORGETS_VOTE)
    assert explained(bundle, "25.3").broken_rules[0].title.startswith("a vote is saved")
    assert not explained(bundle, "25.3", "passed").broken_rules
    assert not explained(bundle, "25.2").broken_rules


def test_a_report_shows_one_rule_and_names_two_others_before_the_failure_of_the_check():
    names = "vote_in_a_new_term", "refused_votes", "heartbeats_prevent_elections", "own_vote"
    report = explained(edited(*(edit for name in names for edit in MISTAKES[name])))
    for text in (str(report), text_of(as_html(report))):
        scenario, check = text.split(CHECK_HEADING)
        assert "a higher term clears the vote" in scenario
        assert "RequestVoteReply(term=7, vote_granted=False)" in scenario
        assert scenario.lower().count("also broken") == 2
        assert "a stall" in check


def test_a_card_shows_the_scenario_and_folds_the_run_of_the_check_with_its_debugger():
    html = as_html(explained(edited(KEEPS_VOTE)), button="<button>")
    screen = text_of(first_screen_of(html))
    assert re.search(r"Last step\nn\d → n1  RequestVote\(term=7, .*\nOutput\n", screen)
    assert "a stall" not in screen
    assert html.index(CHECK_HEADING) < html.index("<button>")


def test_a_step_in_which_the_server_crashed_has_only_the_effects_that_took_place():
    ((_, rule),) = complaints(with_mistake("durable_entries"), "durable_entries")
    (crashed,) = [call for call in rule.calls if call.step.cut is not None]
    assert crashed.effects[-1].kind == "send"
    assert "NOT DONE: saves" in crashed.note


@pytest.mark.parametrize(
    "statement",
    [
        "1 / 0",
        "raise SystemExit",
        "raise NotImplementedError",
        "while True: pass",
        "print('noise')",
        "breakpoint()",
        "self.send(self.id, reply)",
    ],
)
def test_a_handler_that_misbehaves_in_a_scenario_leaves_the_report_intact(statement, capfd, monkeypatch):
    monkeypatch.setattr(watchdog, "CPU_S", 0.2)
    on_refusal = ON_VOTE, f"        if not reply.vote_granted:\n            {statement}\n{ON_VOTE}"
    report = explained(edited(KEEPS_VOTE, on_refusal))
    assert [rule.title for rule in report.broken_rules] == ["a higher term clears the vote"]
    assert capfd.readouterr() == ("", "")


def output_of(tmp_path, edits, *arguments):
    return python(student_folder(LAB, tmp_path, apply_edits(program_of(LAB), edits)), *arguments).stdout


def cell_output(tmp_path, edits, code):
    cells = ["from labkit import check, check_project", code]
    script = f"from IPython import InteractiveShell as Shell; [*map(Shell.instance().run_cell, {cells!r})]"
    return output_of(tmp_path, edits, "-c", script)


def test_the_terminal_starts_with_the_scenario_for_the_violated_invariant(tmp_path):
    edits = [VOTES_TWICE, ("ELECTION_MS = (150, 300)", "ELECTION_MS = (200, 200)")]
    output = output_of(tmp_path, edits, "-m", "labkit", "check", "25.1", "-k", "initial_election")
    scenario, check = output.split(CHECK_HEADING)
    assert "a server votes for one candidate per term" in scenario.splitlines()[1]
    assert "also broken     an election timeout is" in scenario
    assert 'debug("25.1"' in check
    assert 'replay("25.1"' in check


def test_check_project_shows_a_short_run_with_the_exception_that_stopped_the_check(tmp_path):
    edits = [("self.votes.add(source)", "self.votes.append(source)")]
    output = cell_output(tmp_path, edits, "check_project(budget='small')")
    scenario, _ = output.split(CHECK_HEADING)
    assert "self.votes.append(source)" in scenario
    assert "raises the exception" in scenario


def test_no_scenario_runs_when_a_notebook_is_graded(tmp_path):
    script = "import os; os.environ['LABKIT_STRICT'] = '1'; check('25.1', budget='small')"
    output = cell_output(tmp_path, MISTAKES["first_election"], script)
    assert output.startswith("✗ Exercise 25.1")
    assert CHECK_HEADING not in output


@pytest.mark.parametrize("name", ["unverified_commit", "uncommitted_entries"])
def test_the_steps_end_where_a_follower_commits_too_much(name):
    ((_, rule),) = complaints(with_mistake(name), name)
    report = replace(explained(with_mistake(name)), broken_rules=(rule,))
    last_step = text_of(first_screen_of(as_html(report))).split("Last step")[1]
    assert "commit_index 0→" in last_step
