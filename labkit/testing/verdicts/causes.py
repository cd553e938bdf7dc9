"""Add to a verdict the causes of failure that lie outside the protocol.

An ``Inspector`` finds them. For example, if all nodes share one ``votes`` list through a class attribute, the
report should say so, instead of blaming the election algorithm.
"""

from collections.abc import Mapping
from dataclasses import replace

from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.evidence import Cause
from labkit.testing.verdicts.inspector import ALWAYS_FAIL, EXPLAIN


def explained(verdict: Verdict, causes: Mapping[Cause, str]) -> Verdict:
    """Return the verdict with the causes that an ``Inspector`` found, each of which has a message.

    A cause in ALWAYS_FAIL, such as shared state, fails even a check that passed. One in EXPLAIN, such as
    a method that never runs, only goes before the message of a check that failed anyway.
    """
    lacks_an_answer = verdict.status in ("unwritten", "waits")
    if not causes or lacks_an_answer:
        return verdict
    for fatal in ALWAYS_FAIL:
        if fatal in causes:
            return failed_because(verdict, fatal, causes[fatal])
    verdict = replace(verdict, causes={**verdict.causes, **causes})
    if cause := main_cause(verdict):
        return replace(verdict, what=f"{causes[cause]}\nThis may be why the check failed: {verdict.what}")
    return verdict


def main_cause(verdict: Verdict) -> Cause | None:
    """Return the cause that a report must name in place of the property that the check tests, if any."""
    if verdict.status not in ("failed", "not exercised"):
        return None
    return next(
        (cause for cause in (Cause.NOT_LOADED, *ALWAYS_FAIL, *EXPLAIN) if cause in verdict.causes), None
    )


def failed_because(verdict: Verdict, cause: Cause, what: str) -> Verdict:
    """Replace a verdict with a failure that only `cause` explains."""
    return replace(
        verdict, status="failed", what=what, evidence="", counterexample=None, causes={cause: what}
    )
