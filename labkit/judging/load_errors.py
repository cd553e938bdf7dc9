"""Decide whether a check failed because a cell or file did not load, and report that error in its place."""

from __future__ import annotations

import re
from collections.abc import Sequence

from labkit.judging.evidence import Cause
from labkit.judging.verdict import Verdict, failed_because
from labkit.loading.bundle import Section, is_in_file
from labkit.loading.statements import answers_within, marked_exercise, parsed


def with_load_error(verdict: Verdict, problems: Sequence[str], sections: Sequence[Section]) -> Verdict:
    """Replace a verdict with the load error that caused it, if one of `problems` did."""
    problem = next((one for one in problems if _causes(one, verdict, sections)), "")
    if verdict.passed or not problem:
        return verdict
    if "NameError: " in problem:  # an earlier error left the name undefined
        problem = problems[0]
    what = f"{'the file' if is_in_file(problem) else 'a cell'} did not load: {problem}"
    return failed_because(verdict, Cause.NOT_LOADED, what)


def _causes(problem: str, verdict: Verdict, sections: Sequence[Section]) -> bool:
    """Whether a load error is in a file, in the checked answer, or in a cell that defines a missing name."""
    exercise = re.match(r"exercise (\d+\.\d+)", problem)
    checked = verdict.check.exercise, verdict.awaits
    if is_in_file(problem) or (exercise and exercise[1] in checked):
        return True
    failed = (one for one in sections if problem.startswith((f"{one.name}:", f"{one.name}, line ")))
    uses = [use for one in failed for use in parsed(one.source).every]
    if any(marked_exercise(one) in checked for use in uses for one in answers_within(use)):
        return True
    names = (name for use in uses for name in use.made)
    return any(f"{kind} {name!r}" in verdict.what for name in names for kind in ("name", "class", "function"))
