"""Decide whether a check failed because a cell or file did not load, and report that error in its place.

A *problem* is the message of a load error. It starts with the name of its section or file, as in "exercise
1.2, line 3: NameError: ...".

A ``TopLevelStatement`` is one top-level statement, with the global names that it defines and reads.
"""

import re
from collections.abc import Sequence

from labkit.loading.analysis.def_use import TopLevelStatement
from labkit.loading.analysis.exercise_markers import answers_within, marked_exercise
from labkit.loading.analysis.statements import parsed
from labkit.loading.loaded import is_in_file
from labkit.loading.sections import Section
from labkit.testing.verdicts.causes import failed_because
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.evidence import Cause


def with_load_error(verdict: Verdict, problems: Sequence[str], sections: Sequence[Section]) -> Verdict:
    """Replace a verdict with the load error that caused it, if one of `problems` did."""
    if verdict.passed:
        return verdict
    for problem in problems:
        if _has_caused(problem, verdict, sections):
            return _failed_to_load(verdict, _root_cause(problem, problems))
    return verdict


def _root_cause(problem: str, problems: Sequence[str]) -> str:
    """Trace a NameError back to the first load error, which probably left the name undefined."""
    return problems[0] if "NameError: " in problem else problem


def _failed_to_load(verdict: Verdict, problem: str) -> Verdict:
    source = "the file" if is_in_file(problem) else "a cell"
    return failed_because(verdict, Cause.NOT_LOADED, f"{source} did not load: {problem}")


def _has_caused(problem: str, verdict: Verdict, sections: Sequence[Section]) -> bool:
    """Whether a load error is in a file, in the checked answer, or in a cell that defines a missing name."""
    if is_in_file(problem) or _needs_exercise(verdict, _exercise_named_by(problem)):
        return True
    statements = _statements_of_failed_cell(problem, sections)
    return any(_needs_statement(verdict, statement) for statement in statements)


def _exercise_named_by(problem: str) -> str | None:
    """Return "1.2" for "exercise 1.2, line 3: ...", or None if the section is not an exercise."""
    label = re.match(r"exercise (?P<exercise>\d+\.\d+)", problem)
    return label["exercise"] if label else None


def _needs_exercise(verdict: Verdict, exercise: str | None) -> bool:
    """Whether the check tests this exercise, or is waiting for its answer."""
    return exercise in (verdict.check.exercise, verdict.awaits)


def _needs_statement(verdict: Verdict, statement: TopLevelStatement) -> bool:
    """Whether a statement contains an answer that the check needs, or defines a name that it misses."""
    if any(_needs_exercise(verdict, marked_exercise(answer)) for answer in answers_within(statement)):
        return True
    return any(_is_reported_missing(name, verdict) for name in statement.defined_names)


def _statements_of_failed_cell(problem: str, sections: Sequence[Section]) -> list[TopLevelStatement]:
    """Return all top-level statements of the section that `problem` names."""
    statements: list[TopLevelStatement] = []
    for section in sections:
        if problem.startswith((f"{section.name}:", f"{section.name}, line ")):
            statements.extend(parsed(section.source).statements)
    return statements


def _is_reported_missing(name: str, verdict: Verdict) -> bool:
    """Whether the failure's message quotes `name`, as in "name 'quorum' is not defined"."""
    return any(f"{kind} {name!r}" in verdict.what for kind in ("name", "class", "function"))
