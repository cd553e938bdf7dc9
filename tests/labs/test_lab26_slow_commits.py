"""Lab 26: the sweep over timeouts accepts a coordinator that aborts on a timeout and checks that in apply."""

from dataclasses import replace
from pathlib import Path

import pytest

from grading.authoring.bugs import read_bugs
from grading.authoring.programs import open_project

LAB = open_project("26", Path(__file__).parents[2])
CHECK_IN_APPLY = (
    "case Expire(id) if id in self.coordinating:",
    "case Expire(id) if id in self.coordinating and self.coordinating[id].decision is None:",
)


@pytest.mark.slow
@pytest.mark.parametrize("timeout_ms", [400, 2_200])
def test_a_timeout_that_races_with_a_vote_fails_only_without_a_check_in_apply(timeout_ms):
    stored = next(
        bug
        for bug in read_bugs(LAB)
        if bug.misconception.startswith("a timeout checks for a decision") and bug.design == "reference"
    )
    wrong = replace(stored, edits=(*stored.edits, ("1_300", str(timeout_ms))))
    right = replace(wrong, edits=(*wrong.edits, CHECK_IN_APPLY))
    assert not wrong.runner(LAB).run(stored.rejected_by, budget="public").verdict.passed
    assert right.runner(LAB).run(stored.rejected_by, budget="public").verdict.passed
