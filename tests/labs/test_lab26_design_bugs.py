"""Lab 26: the bugs that depend on a design are rejected by the check that they name."""

import pytest

from grading.authoring.bugs import bugs_in
from grading.authoring.programs import public_checks
from grading.content.course import ROOT
from tests.labs.projects import not_rejected, project_of

FOLDER = ROOT / "grading" / "labs" / "26_sharded_store_project"


@pytest.mark.slow
@pytest.mark.parametrize("file", sorted(path.name for path in FOLDER.glob("design_bugs*.py")))
def test_bugs_that_are_specific_to_one_design_are_rejected(file):
    bugs = list(bugs_in(FOLDER / file))
    assert bugs
    assert not_rejected(project_of("26"), bugs) == []


@pytest.mark.slow
def test_a_bug_needs_the_sweep_of_slow_commits_across_a_migration(monkeypatch):
    lab = project_of("26")
    (bug,) = (
        one
        for one in bugs_in(FOLDER / "design_bugs_migration.py")
        if one.misconception.startswith("an acknowledgement's number is checked before submit")
    )
    runner = bug.runner(lab)
    assert runner.run(bug.rejected_by).verdict.rejects
    module = runner._checks[bug.rejected_by].function.__globals__
    monkeypatch.setitem(module, "sweep_slow_commits", lambda *_: None)
    names = [check.name for check in public_checks(lab) if check.exercise == bug.milestone]
    assert [name for name in names if not runner.run(name).verdict.passed] == []
