"""Labs 24 and 26: the sweeps reject real bugs that the scripted schedules of the same check let pass."""

import pytest

from grading.authoring.bugs import read_bugs
from tests.labs.projects import project_of


@pytest.mark.slow
@pytest.mark.parametrize(
    ("id", "report", "sweep", "late_message"),
    [
        ("24", "Elasticsearch PR 28790", "sweep_old_messages", "Update"),
        ("26", "TiKV 7364", "sweep_old_commit_messages", "Prepare"),
    ],
)
def test_a_real_bug_needs_the_sweep_whose_failure_names_the_late_message(
    id, report, sweep, late_message, monkeypatch
):
    lab = project_of(id)
    (bug,) = (one for one in read_bugs(lab) if one.known_from and one.known_from[0] == report)
    runner = bug.runner(lab)
    verdict = runner.run(bug.rejected_by).verdict
    assert verdict.rejects
    assert late_message in verdict.what.partition("Before that")[2]
    monkeypatch.setitem(runner._checks[bug.rejected_by].function.__globals__, sweep, lambda _: None)
    assert runner.run(bug.rejected_by).verdict.passed


def failure_that_needs(sweep, id, misconception, monkeypatch):
    """Return the message that rejects a stored bug, whose check must pass without this sweep."""
    lab = project_of(id)
    bug = next(one for one in read_bugs(lab) if misconception in one.misconception)
    runner = bug.runner(lab)
    verdict = runner.run(bug.rejected_by).verdict
    assert verdict.rejects
    monkeypatch.setitem(runner._checks[bug.rejected_by].function.__globals__, sweep, lambda _: None)
    assert runner.run(bug.rejected_by).verdict.passed
    return verdict.what


@pytest.mark.slow
def test_a_server_that_acts_for_its_earlier_incarnation_fails_with_the_restart_and_both_appends(monkeypatch):
    what = failure_that_needs("sweep_earlier_incarnations", "24", "meant for its earlier", monkeypatch)
    cause, _, context = what.partition("Before that")
    assert "c1's append of '6;' returned the same length" in cause
    assert "n2 restarted" in context
    assert "Transfer" in context


@pytest.mark.slow
def test_an_abort_that_is_dropped_at_a_configuration_change_blocks_later_transactions(monkeypatch):
    sweep = "sweep_aborts_across_configurations"
    assert failure_that_needs(sweep, "26", "stops repeating an abort", monkeypatch).startswith("progress:")
