"""Detect work that may fail only because the student's Python is newer than the grader's.

Such work gets no total until it is graded with that version. The student controls the evidence, so it can
postpone a grade, but never earn a point.
"""

import platform
from collections.abc import Mapping, Sequence

from grading.classroom.examining.work import Work
from grading.classroom.reading.local_results import LocalResults, minor_version
from labkit.course.program.projects.project_source import syntax_error
from labkit.nodes.text.exception_text import read_exception
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.evidence import Cause

LOAD_FAILURES = frozenset({Cause.NOT_LOADED, Cause.PARTLY_LOADED, Cause.MISSING_FUNCTION})


def needed_python(
    work: Work, verdicts: Mapping[str, Sequence[Verdict]], local: Mapping[int, LocalResults]
) -> str:
    """Return the version to grade with, such as "3.13", or "" if the grader's own will do.

    `local` has each notebook's results on the student's machine, by the notebook's index.
    """
    grader_minor = minor_version(platform.python_version())
    newest = max((minor_version(results.python) for results in local.values() if results.python), default=0)
    if newest <= grader_minor:
        return ""

    failures = [
        verdict
        for question_verdicts in verdicts.values()
        for verdict in question_verdicts
        if not verdict.passed and not work.is_blank(verdict.check.exercise)
    ]
    has_new_exception = any(_has_raised(failure) and _may_have_passed(failure, local) for failure in failures)
    return f"3.{newest}" if has_new_exception or (failures and _has_syntax_error(work)) else ""


def no_total_flag(version: str) -> str:
    """Return the flag for work that needs this version of Python."""
    return (
        f"no total: this work was written with Python {version}, and does not run on the grader's "
        f"Python {platform.python_version()}. It must be graded with Python {version}"
    )


def _has_raised(failure: Verdict) -> bool:
    if Cause.TIME_LIMIT in failure.causes or Cause.NEVER_RETURNED in failure.causes:
        return False  # its traceback only shows where the code was interrupted
    is_load_failure = Cause.OMISSION in failure.causes or not LOAD_FAILURES.isdisjoint(failure.causes)
    return is_load_failure or bool(read_exception(failure.what).frames)


def _may_have_passed(failure: Verdict, local: Mapping[int, LocalResults]) -> bool:
    """Whether the check passed on the student's machine, or no results tell, as for a plain notebook."""
    check = failure.check
    recorded = [statuses for results in local.values() if (statuses := results.results.get(check.exercise))]
    return not recorded or any(statuses.get(check.name) == "passed" for statuses in recorded)


def _has_syntax_error(work: Work) -> bool:
    return any(syntax_error(section.source) for section in (*work.sections, *work.modules))
