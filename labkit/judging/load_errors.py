"""Decide whether a check failed because a cell or file did not load, and report that error in its place.

A learner's program is loaded in *sections*, one for each notebook cell. A *problem* is the message of a load
error. It starts with the name of its section or file, as in "exercise 1.2, line 3: NameError: ...".
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from labkit.judging.evidence import Cause
from labkit.judging.verdict import Verdict, failed_because
from labkit.loading.bundle import Section, is_in_file
from labkit.loading.statements import Uses, answers_within, marked_exercise, parsed


def with_load_error(verdict: Verdict, problems: Sequence[str], sections: Sequence[Section]) -> Verdict:
    """Replace a verdict with the load error that caused it, if one of `problems` did."""
    culprits = (problem for problem in problems if _has_caused(problem, verdict, sections))
    culprit = next(culprits, None)
    if verdict.passed or not culprit:
        return verdict
    if "NameError: " in culprit:  # an earlier error left the name undefined
        culprit = problems[0]
    source = "the file" if is_in_file(culprit) else "a cell"
    return failed_because(verdict, Cause.NOT_LOADED, f"{source} did not load: {culprit}")


def _has_caused(problem: str, verdict: Verdict, sections: Sequence[Section]) -> bool:
    """Whether a load error is in a file, in the checked answer, or in a cell that defines a missing name."""
    if is_in_file(problem):
        return True

    unanswered_prerequisite = verdict.awaits
    needed_exercises = (verdict.check.exercise, unanswered_prerequisite)
    label = re.match(r"exercise (?P<exercise>\d+\.\d+)", problem)
    if label and label["exercise"] in needed_exercises:
        return True

    for statement in _statements_of_failed_cell(problem, sections):
        if any(marked_exercise(answer) in needed_exercises for answer in answers_within(statement)):
            return True
        defined_names = statement.defined_names
        if any(_is_reported_missing(name, verdict) for name in defined_names):
            return True
    return False


def _statements_of_failed_cell(problem: str, sections: Sequence[Section]) -> list[Uses]:
    """Return all top-level statements of the section that `problem` names."""
    statements: list[Uses] = []
    for section in sections:
        if problem.startswith((f"{section.name}:", f"{section.name}, line ")):
            statements.extend(parsed(section.source).statements)
    return statements


def _is_reported_missing(name: str, verdict: Verdict) -> bool:
    """Whether the failure's message quotes `name`, as in "name 'quorum' is not defined"."""
    return any(f"{kind} {name!r}" in verdict.what for kind in ("name", "class", "function"))
