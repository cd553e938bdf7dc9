"""The exceptions with which a step of a tour fails, and their messages."""

from collections.abc import Iterable, Sequence

from labkit.nodes.facts import RAISED, Violation
from labkit.nodes.plain_data.plain_text import listed
from labkit.support.state.conflicts import Mark
from labkit.support.state.text import cut_message

ERROR_LENGTH_MAX = 400
NAMED_MAX = 4
"""A list of more checks or exercises than this is shortened to its first and last."""


class StepFailed(Exception):
    """A step did not have the outcome that a correct program has. The message is the step's narration.

    `marks` names the displayed values that are wrong. `checks` has the ids of the checks to suggest, in place
    of the step's own. If the tour `continues`, its later steps can show the harm, but it can no longer pass.
    """

    def __init__(
        self, *text: object, marks: Iterable[Mark] = (), checks: Sequence[str] = (), continues: bool = False
    ) -> None:
        super().__init__(*text)
        self.marks = tuple(marks)
        self.checks = checks
        self.continues = continues


class ClusterStopped(StepFailed):
    """The cluster was closed or did not respond, so the step could not judge the learner's program."""


def conflict_sides(marks: Iterable[Mark]) -> list[Mark]:
    """Return the marks that are contradicting assertions of a fact. Either may be the correct one."""
    assertions = [mark for mark in marks if mark.fact and mark.claim]
    return assertions if len(assertions) > 1 else []


def raised(error: str) -> StepFailed:
    """Return the failure for an exception in a handler."""
    return StepFailed(f"A handler raised an exception. {cut_message(error, ERROR_LENGTH_MAX)}")


def violated(violation: Violation) -> StepFailed:
    """Return the failure for a violation that the tour does not explain in its own words."""
    if violation.rule == RAISED:
        return raised(violation.what)
    message = cut_message(violation.what, ERROR_LENGTH_MAX)
    if violation.is_unwritten:  # the run reached an exercise that has no answer yet
        return StepFailed(message)
    return StepFailed(f"An invariant was violated: {message}", marks=violation.marks)


def advice(checks: Sequence[str]) -> str:
    """Tell the learner to run these checks.

    >>> advice(["8.6", "8.7"])
    'To look for the bug, run check("8.6") and check("8.7").'
    """
    calls = [f'check("{check_id}")' for check_id in checks]
    if len(calls) > NAMED_MAX:
        return f"To look for the bug, run the checks from {calls[0]} to {calls[-1]}."
    return f"To look for the bug, run {listed(calls)}."
