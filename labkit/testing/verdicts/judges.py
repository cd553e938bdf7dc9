"""Interpret the result of a *judge*, the function that tests a finished run."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from labkit.consistency.linearizability.judgement import Judgement
from labkit.nodes.facts import Violation
from labkit.reports.shrinking.replica_state import JudgeWithView
from labkit.runs.schedules.experiment import Judge
from labkit.testing.verdicts.check_types import Undecided
from labkit.testing.verdicts.failed_assertions import assertion_text, violation_of_assertion
from labkit.testing.verdicts.trials import trial


def checked_judge(judge: Callable[[Any], object] | None) -> Judge | None:
    """Wrap a judge, so that it may also return a checker's result, which is truthy for a pass."""
    if not judge and not isinstance(judge, Judgement):
        return None
    if not callable(judge):
        raise TypeError(f"judge must be a function of a run, such as linearizable(Register()), not {judge!r}")

    is_own_test = trial().is_own_test  # the debugger calls the judge after the trial has ended

    def checked(run: Any) -> Violation | None:
        try:
            result = judge(run)
        except AssertionError as error:
            if not is_own_test:
                raise
            return violation_of_assertion(error, "the judge's assertions must hold", assertion_text(error))
        return violation_from("a judge", result)

    return replace(judge, judge=checked) if isinstance(judge, JudgeWithView) else checked


def violation_from(source: str, result: object) -> Violation | None:
    """Validate and return the result of a judge or a monitor. False must not count as a pass."""
    if isinstance(result, Judgement):
        return violation_in(result)
    if result is None or isinstance(result, Violation):
        return result
    raise TypeError(
        f"{source} must return None or a Violation(rule, what), but returned {result!r}. It may also return "
        "the result of a checker such as check_linearizable. A condition that must be True belongs in an "
        "assert statement, or in invariant= or at_rest="
    )


def violation_in(judgement: Judgement) -> Violation | None:
    """Convert a checker's result to a judge's. Raise Undecided if it has no verdict."""
    if judgement.verdict == "unknown":
        raise Undecided(judgement.reason)
    if judgement:
        return None
    remarks = (judgement.violation.remark,) if judgement.violation else ()
    about = subjects_of(judgement)  # empty for convergence, which is not a safety property
    rule = "the run must satisfy its consistency model"
    return Violation(rule, str(judgement), about=about, safety=bool(about), remarks=remarks)


def subjects_of(judgement: Judgement) -> tuple[Any, ...]:
    """Choose the operations and the value that the report of a linearizability violation should focus on.

    The result contains up to three operations, starting with the one that cannot be linearized. If those
    operations read or wrote any nonempty strings, the result ends with one of the strings.
    """
    violation = judgement.violation
    if violation is None:
        return ()

    stuck_then_newest = sorted(
        violation.shown, key=lambda operation: (operation != violation.stuck, -operation.invoked)
    )
    operations = stuck_then_newest[:3]
    for operation in operations:
        for value in (operation.result, operation.value):
            if value and type(value) is str:
                return (*operations, value)
    return tuple(operations)
