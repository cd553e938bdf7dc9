"""Lab 26: milestone 5 accepts a store in the style of Percolator, and rejects mistakes in its mechanisms.

The design is test data, because every file in the project's ``programs/`` is also soaked in all variants.
"""

from pathlib import Path

import pytest

from grading.authoring.bugs import bugs_in, outcome
from grading.authoring.edits import apply_edits
from grading.authoring.programs import Runner, all_checks, read_program
from labkit.loading.sections import Section
from tests.labs.projects import project_of

FOLDER = Path(__file__).parents[1] / "data" / "designs" / "percolator"


@pytest.mark.slow
def test_the_percolator_store_passes_and_each_of_its_mistakes_fails_the_named_check() -> None:
    lab, design = project_of("26"), read_program(FOLDER / "sharded_store.py")
    bugs = list(bugs_in(FOLDER / "wrong.py"))
    assert bugs
    named = {one.rejected_by for one in bugs}
    assert named <= set(lab.public)

    right = Runner(lab, design)
    for check in all_checks(lab):
        if check.exercise == "26.5":
            result = right.run(check.name, budget="public" if check.name in named else "small")
            assert result.verdict.passed, f"{check.name}: {result.summary}"

    outcomes = {}
    for one in bugs:
        wrong = Runner(lab, Section(design.name, apply_edits(design.source, one.edits)))
        outcomes[one.misconception] = outcome(one, wrong.run(one.rejected_by))
    assert outcomes == dict.fromkeys(outcomes, "rejected")
