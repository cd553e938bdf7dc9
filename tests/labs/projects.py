"""Open a project lab, and run its checks on stored bugs."""

from functools import cache

from grading.authoring.bugs import outcome
from grading.authoring.programs import (
    open_project,
)

project_of = cache(open_project)


def not_rejected(lab, bugs):
    """Run only the named checks. The public budget costs little, since a check stops at its first failure."""
    results = [(one, one.runner(lab).run(one.rejected_by)) for one in bugs]
    return [f"{one}: {outcome(one, r)}: {r.summary}" for one, r in results if outcome(one, r) != "rejected"]
