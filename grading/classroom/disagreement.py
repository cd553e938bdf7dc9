"""Flag questions that fail in the grader although they passed, or may have passed, on the student's machine.

A hidden check that finds a protocol bug is no disagreement, because the student could not run it.
"""

from __future__ import annotations

import platform
import re
from collections.abc import Callable, Sequence
from typing import NamedTuple

from grading.classroom.flags import EDITED_GIVEN, FLAG_CHARS_MAX, cause_of
from labkit.judging.evidence import Cause
from labkit.judging.verdict import Verdict
from labkit.loading.bundle import Bundle
from labkit.notebook.program.hand_in_file import LocalResults
from labkit.notebook.program.newer_syntax import RUNNING
from labkit.notebook.program.portability import obstacles_in

LOAD_FAILURES = frozenset({Cause.NOT_LOADED, Cause.PARTLY_LOADED, Cause.MISSING_FUNCTION})
OF_VERSION = re.compile(r"\b(?:Syntax|Name|Import|ModuleNotFound|Attribute|Type)Error: ")
"""Matches the exceptions that another version of Python can cause."""
OF_SANDBOX = re.compile(r"\b(?:Import|Permission|OS|FileNotFound|Recursion)Error: |can't start new thread")
"""Matches the exceptions that the grader's packages, sandbox or processes can cause."""


class Disagreement(NamedTuple):
    """The text of a question's flag, and the cause (see ``flags.cause_of``) whose own flag it replaces."""

    text: str
    replaces: str


def disagreement(
    verdicts: Sequence[Verdict], local: LocalResults, program: Callable[[], Bundle]
) -> Disagreement | None:
    """Compare one question's verdicts with its `local` results. `program` returns the graded code."""
    results = local.results.get(verdicts[0].check.exercise, {})
    theirs = int(local.python.split(".")[1]) if local.python else None
    failed = [verdict for verdict in verdicts if not verdict.passed]
    errors = list(filter(_may_depend_on_version, failed))
    obstacle = _obstacle(program(), theirs) if errors else ""
    has_passed, has_other_python = set(results.values()) == {"passed"}, theirs not in (None, RUNNING)
    suspects = errors if obstacle or (has_other_python and (has_passed or not results)) else []
    contradicted = [verdict for verdict in failed if results.get(verdict.check.name) == "passed"]
    if has_passed:
        suspects += [one for one in failed if cause_of(one) or OF_SANDBOX.search(one.what)] + contradicted
    else:
        # The program has a known bug, which the grader's seeds may reveal in more of the checks.
        is_total = len(contradicted) > 1 and len(failed) == len(verdicts)
        suspects += [one for one in contradicted if is_total or cause_of(one) or _may_depend_on_version(one)]
    if not suspects:
        return None

    verdict = suspects[0]
    what = verdict.what.partition("\n")[0][:FLAG_CHARS_MAX]
    cause = f"{obstacle} ({what})" if obstacle else cause_of(verdict) or f"{verdict.check.title}: {what}"
    is_explained = obstacle or cause_of(verdict) or OF_SANDBOX.search(verdict.what)
    if verdict in contradicted and not is_explained:
        cause = f"{cause.rstrip('.')}; the grader's runs may have found a rare bug, or {EDITED_GIVEN}"
    student = f"Python {local.python}" + f", labkit {local.labkit}" * bool(local.labkit)
    grader = f"the grader (Python {platform.python_version()})"
    if has_passed or verdict in contradicted:
        subject = "passed" if has_passed else "a check passed"
        where = f"{subject} on the student's machine ({student}), but not in {grader}"
    else:
        where = f"fails in {grader}" + f", and was written with {student}" * bool(local.python)
    return Disagreement(f"{where}: {cause}", cause_of(verdict))


def _may_depend_on_version(verdict: Verdict) -> bool:
    return not LOAD_FAILURES.isdisjoint(verdict.causes) or bool(OF_VERSION.search(verdict.what))


def _obstacle(program: Bundle, theirs: int | None) -> str:
    """Describe the first line that this Python cannot run, but that the student's Python may have run."""
    for one in obstacles_in(program):
        if RUNNING not in one.versions and (theirs is None or theirs in one.versions):
            return str(one)
    return ""
