"""Choose the title, advice and reference that a failure shows, in a report and in the grader's feedback.

A check's title, advice and reference are about the rule that it tests. They are not shown if the check
stopped for another reason, such as an exception, because the code may well obey that rule.
"""

from __future__ import annotations

from labkit.judging.evidence import Cause
from labkit.judging.verdict import Verdict, main_cause
from labkit.loading.sections import REFERENCE
from labkit.nodes.facts import STORM
from labkit.nodes.legacy_text import read_exception

STOPPED_BY = {
    Cause.NEVER_RETURNED: "your code did not return",
    Cause.MISSING_FUNCTION: "a function that the check calls is missing",
    Cause.MALFORMED_RESULT: "the check could not use a result of your code",
}
RAISED, TOO_MANY_MESSAGES = "an exception was raised", "the nodes send too many messages"
STOPPED = (*STOPPED_BY.values(), RAISED, TOO_MANY_MESSAGES)
"""The titles of the failures that stopped a check before it could judge its rule."""


def broken_rule(verdict: Verdict) -> str:
    """Return the title of a verdict: the rule that was tested, or the reason why the check stopped."""
    return _why_stopped(verdict) or verdict.check.title


def reference(verdict: Verdict) -> str:
    """Return the source of the broken rule, or "" if the failure is not about that rule."""
    return "" if main_cause(verdict) or _why_stopped(verdict) else verdict.check.source


def look_at(verdict: Verdict) -> str:
    """Return the advice on where to look for the cause of a failure, or "" if there is none."""
    if main_cause(verdict):
        return ""
    if verdict.blame:
        return verdict.blame
    if not _why_stopped(verdict):
        return verdict.check.look_at
    exercise, frames = verdict.check.exercise, _frames(verdict)
    # A frame is in a file, or in a section such as "exercise 1.2, cell 7".
    sections = [file.partition(",")[0] for file, _ in frames]
    is_part = not exercise[-1].isdigit()
    if not frames or is_part or f"exercise {exercise}" in sections or Cause.NEVER_RETURNED in verdict.causes:
        return ""
    file, line = frames[-1]
    if file.startswith(REFERENCE):
        return "the values that your answer returns or stores, which the code in the traceback could not use"
    return f"{file}, line {line}, and where your code produces the values that this line uses"


def fix_first(exercise: str) -> str:
    """Return the advice for a failure that the answer to `exercise` probably causes."""
    return f"exercise {exercise}, which fails its own checks: fix that first"


def _why_stopped(verdict: Verdict) -> str:
    """Return the reason why a failed check stopped before it could judge its rule, or ""."""
    if verdict.status != "failed" or main_cause(verdict):
        return ""
    if reasons := [reason for cause, reason in STOPPED_BY.items() if cause in verdict.causes]:
        return reasons[0]
    if _frames(verdict):
        return RAISED
    if verdict.counterexample and verdict.counterexample.rule == STORM:
        return TOO_MANY_MESSAGES
    return ""


def _frames(verdict: Verdict) -> tuple[tuple[str, int], ...]:
    return read_exception(verdict.what.removesuffix(verdict.causes.get(Cause.PARTLY_LOADED, ""))).frames
