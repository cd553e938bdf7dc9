"""Lab 26: the bugs that are specific to one design are rejected by the check that they name."""

import pytest

from grading.authoring.bugs import bugs_in
from grading.content.course import ROOT
from tests.labs.test_projects import not_rejected, project_of


@pytest.mark.slow
def test_bugs_that_are_specific_to_one_design_are_rejected():
    bugs = list(bugs_in(ROOT / "grading" / "26_sharded_store_project" / "design_bugs.py"))
    assert bugs
    assert not_rejected(project_of("26"), bugs) == []
