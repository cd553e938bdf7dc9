"""Flag questions that fail in the grader although they passed, or may have passed, on the student's machine.

Such a failure may not be the student's fault, so ``Grading`` adds a *flag*, a request to review the grade::

    passed on the student's machine (Python 3.13.1), but not in the grader (Python 3.11.9): <likely cause>

The *local results*, the statuses of the checks on the student's machine, are handed in with the notebook.
A *verdict* is the grader's result for one check, and ``verdict.what`` is its message. ``cause_of(verdict)``
is "" for an ordinary wrong answer, and otherwise names a problem such as a missing module.

A bug that only the grader's hidden checks find is no disagreement, because the student could not run them.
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
VERSION_ERROR = re.compile(r"\b(?:Syntax|Name|Import|ModuleNotFound|Attribute|Type)Error: ")
"""Matches the exceptions that another version of Python can cause."""
SANDBOX_ERROR = re.compile(r"\b(?:Import|Permission|OS|FileNotFound|Recursion)Error: |can't start new thread")
"""Matches the exceptions that the grader's packages, sandbox or processes can cause."""


class Disagreement(NamedTuple):
    """The flag for one question."""

    text: str
    replaces: str
    """The ``cause_of`` the failure that `text` explains. That cause needs no flag of its own."""


def disagreement(
    verdicts: Sequence[Verdict], local: LocalResults, program: Callable[[], Bundle]
) -> Disagreement | None:
    """Compare one question's verdicts with its `local` results. `program` returns the graded code."""
    comparison = _LocalComparison(verdicts, local, program)
    suspects = comparison.version_suspects() + comparison.result_suspects()
    if not suspects:
        return None

    verdict = suspects[0]
    text = f"{comparison.where_it_fails(verdict)}: {comparison.likely_cause(verdict)}"
    return Disagreement(text, replaces=cause_of(verdict))


class _LocalComparison:
    """One question's verdicts and its local results. A *suspect* is a failure that deserves a flag."""

    def __init__(
        self, verdicts: Sequence[Verdict], local: LocalResults, program: Callable[[], Bundle]
    ) -> None:
        self._local = local
        self._local_statuses = local.results.get(verdicts[0].check.exercise, {})
        self._all_passed_locally = set(self._local_statuses.values()) == {"passed"}
        self._student_minor = int(local.python.split(".")[1]) if local.python else None
        """The minor version of the student's Python, such as 12. ``RUNNING`` is the grader's."""

        self._failures = [verdict for verdict in verdicts if not verdict.passed]
        self._all_failed = len(self._failures) == len(verdicts)
        self._version_errors = list(filter(_may_depend_on_version, self._failures))
        self._unsupported_line = (
            _unsupported_line(program(), self._student_minor) if self._version_errors else ""
        )

    def version_suspects(self) -> list[Verdict]:
        """Return the failures that the grader's version of Python may have caused."""
        has_other_python = self._student_minor is not None and self._student_minor != RUNNING
        may_have_passed = self._all_passed_locally or not self._local_statuses
        if self._unsupported_line or (has_other_python and may_have_passed):
            return self._version_errors
        return []

    def result_suspects(self) -> list[Verdict]:
        """Return the failures that are surprising, given the local results."""
        contradicted = list(filter(self._passed_locally, self._failures))
        if self._all_passed_locally:
            return list(filter(_has_known_cause, self._failures)) + contradicted
        # If nothing passes here although several checks passed there, a rare bug is an unlikely explanation.
        if self._all_failed and len(contradicted) > 1:
            return contradicted
        # A program that already failed locally may fail more checks with the grader's random seeds. That is
        # surprising only if the failure does not look like an ordinary wrong answer.
        return [verdict for verdict in contradicted if cause_of(verdict) or _may_depend_on_version(verdict)]

    def where_it_fails(self, verdict: Verdict) -> str:
        """Return the first half of the flag, which names the versions on both machines."""
        grader = f"the grader (Python {platform.python_version()})"
        student = f"Python {self._local.python}"
        if self._local.labkit:
            student += f", labkit {self._local.labkit}"

        if self._all_passed_locally:
            return f"passed on the student's machine ({student}), but not in {grader}"
        if self._passed_locally(verdict):
            return f"a check passed on the student's machine ({student}), but not in {grader}"
        if self._local.python:
            return f"fails in {grader}, and was written with {student}"
        return f"fails in {grader}"

    def likely_cause(self, verdict: Verdict) -> str:
        """Return the second half of the flag, which explains the failure."""
        message = verdict.what.partition("\n")[0][:FLAG_CHARS_MAX]
        if self._unsupported_line:
            return f"{self._unsupported_line} ({message})"

        cause = cause_of(verdict) or f"{verdict.check.title}: {message}"
        if self._passed_locally(verdict) and not _has_known_cause(verdict):
            return f"{cause.rstrip('.')}; the grader's runs may have found a rare bug, or {EDITED_GIVEN}"
        return cause

    def _passed_locally(self, verdict: Verdict) -> bool:
        return self._local_statuses.get(verdict.check.name) == "passed"


def _has_known_cause(verdict: Verdict) -> bool:
    """Whether the failure needs review in any case, or may come from the sandbox."""
    return bool(cause_of(verdict) or SANDBOX_ERROR.search(verdict.what))


def _may_depend_on_version(verdict: Verdict) -> bool:
    return not LOAD_FAILURES.isdisjoint(verdict.causes) or bool(VERSION_ERROR.search(verdict.what))


def _unsupported_line(program: Bundle, student_minor: int | None) -> str:
    """Describe the first line that this Python cannot run, but that the student's Python may have run."""
    for obstacle in obstacles_in(program):
        supported_minors = obstacle.versions
        may_run_for_student = student_minor is None or student_minor in supported_minors
        if RUNNING not in supported_minors and may_run_for_student:
            return str(obstacle)
    return ""
