"""Remember which code passed each check, to tell later whether an answer is still the one that passed.

A pass is saved with a *fingerprint*: a hash of the syntax of the learner's answer and of the helpers that it
uses. After ``record_pass``, ``standing`` returns PASSED even if the learner edits a comment or an unrelated
cell, but CHANGED once the learner edits the code of the answer or of a helper.

A pass is *provisional* if its checks skipped cases that need unwritten exercises. Learners see it as "correct
so far". Its standing is still PASSED.
"""

from collections.abc import Iterable
from contextlib import suppress
from enum import Enum
from typing import Any

from labkit.course.files.lab_contents import Lab
from labkit.course.files.settings import read_course_settings
from labkit.course.program import progress_file
from labkit.course.program.fingerprint import (
    answer_fingerprint,
    fingerprint,
)
from labkit.course.program.projects.project import project_of
from labkit.loading.bundle import Bundle
from labkit.support.errors import CourseError
from labkit.testing.display.report import Report
from labkit.testing.verdicts.causes import main_cause
from labkit.testing.verdicts.check_types import Verdict

# Sections of the progress file, by exercise. The files of older releases may lack them.
FAILED_CHECK = "failed_check"
LATEST_FAILED = "latest_failed"
PASSED_CODE = "passed_code"
SKIPPED_FOR = "skipped_for"


class Standing(Enum):
    """An answer's status, according to the checks so far."""

    PASSED = "passed"
    FAILED = "failed"
    CHANGED = "changed"
    NEVER_PASSED = "never passed"


def record_result(lab: Lab, bundle: Bundle, report: Report) -> None:
    """Remember a pass or a failure of the program in `bundle`. An unwritten exercise is neither."""
    if report.is_correct:
        record_pass(lab, bundle, report.exercise, report.skipped_for)
    elif report.has_failed:
        record_failure(lab, report.exercise, report.first)


def withdraw_pass(lab: Lab, report: Report) -> None:
    """Stop counting an earlier pass if `report` does not repeat it, as after the answer was erased."""
    record = progress_file.kept(lab)
    has_passed = report.exercise in record["passed"] or report.exercise in record.get(PASSED_CODE, {})
    if has_passed and not report.is_correct:
        record_failure(lab, report.exercise)


def record_pass(lab: Lab, bundle: Bundle, exercise: str, skipped_for: Iterable[str] = ()) -> None:
    """Remember that the program in `bundle` has passed all checks of an exercise or a milestone."""
    code = fingerprint(lab, bundle, exercise)
    # After a kernel restart, the later answers are missing again. That does not undo a complete pass.
    if not _has_complete_pass(progress_file.kept(lab), exercise, code):
        progress_file.remember(lab, SKIPPED_FOR, exercise, sorted(skipped_for))
    progress_file.remember(lab, PASSED_CODE, exercise, code)
    progress_file.remember(lab, LATEST_FAILED, exercise, value=False)
    if failed_check(lab, exercise):
        progress_file.remember(lab, FAILED_CHECK, exercise, "")


def _has_complete_pass(record: dict[str, Any], exercise: str, code: str) -> bool:
    return (
        record.get(PASSED_CODE, {}).get(exercise) == code
        and record.get(SKIPPED_FOR, {}).get(exercise) == []
        and not record.get(LATEST_FAILED, {}).get(exercise)
    )


def awaited_by_pass(lab: Lab, exercise: str) -> set[str]:
    """Return the exercises for which the recorded pass skipped cases."""
    return set(progress_file.kept(lab).get(SKIPPED_FOR, {}).get(exercise, ()))


def awaited(lab: Lab, exercise: str, skipped_for: Iterable[str]) -> set[str]:
    """Return those of `skipped_for` that make a pass provisional. Required work awaits no optional work."""
    exercises = set(skipped_for)
    with suppress(CourseError):  # the home page and ``hand_in()`` report damaged settings
        optional = read_course_settings(lab.root).optional_questions if exercises else frozenset()
        if exercise not in optional:
            exercises -= optional
    return exercises


def provisional_passes(lab: Lab, record: dict[str, Any]) -> dict[str, set[str]]:
    """Map each exercise whose latest result in a progress file is provisional to those that it awaits."""
    passes = {}
    for exercise, skipped_for in record.get(SKIPPED_FOR, {}).items():
        if not record.get(LATEST_FAILED, {}).get(exercise) and (
            needed := awaited(lab, exercise, skipped_for)
        ):
            passes[exercise] = needed
    return passes


def passed_exercises(lab: Lab) -> set[str]:
    """Return the exercises whose latest check passed, even if only provisionally."""
    record = progress_file.kept(lab)
    failing = {exercise for exercise, has_failed in record.get(LATEST_FAILED, {}).items() if has_failed}
    return set(record.get(PASSED_CODE, {})) - failing


def ready_to_settle(lab: Lab) -> set[str]:
    """Return the provisional passes whose awaited exercises have all passed."""
    passed = {"", *passed_exercises(lab)}  # "" stands for a stub that names no exercise
    provisional = provisional_passes(lab, progress_file.kept(lab))
    return {exercise for exercise, needed in provisional.items() if needed <= passed}


def record_failure(lab: Lab, exercise: str, failure: Verdict | None = None) -> None:
    """Remember that a check of an exercise or a milestone has failed, and in a project, which one."""
    progress_file.remember(lab, LATEST_FAILED, exercise, value=True)
    # Code that does not load, for example, has one cause that fails every check.
    if failure and project_of(lab) and not main_cause(failure):
        progress_file.remember(lab, FAILED_CHECK, exercise, failure.check.name)


def failed_check(lab: Lab, exercise: str) -> str:
    """Return the name of the check that failed last, or "" if the exercise has passed since."""
    return str(progress_file.kept(lab).get(FAILED_CHECK, {}).get(exercise, ""))


def standing(lab: Lab, bundle: Bundle, exercise: str) -> Standing:
    """Compare the answer in `bundle` with the record. Comments, docstrings and formatting do not matter."""
    record = progress_file.kept(lab)
    if record.get(LATEST_FAILED, {}).get(exercise):
        return Standing.FAILED
    passed_digests = _passed_digests(record, exercise)
    if not passed_digests:
        return Standing.NEVER_PASSED
    current_digests = {bundle.digest, fingerprint(lab, bundle, exercise)}
    return Standing.PASSED if current_digests & passed_digests else Standing.CHANGED


def _passed_digests(record: dict[str, Any], exercise: str) -> set[str]:
    """Return the digests of the code that has passed, in each format that the progress file has."""
    digests = {record.get(PASSED_CODE, {}).get(exercise)}
    # Older releases recorded no fingerprint, only the whole bundle's digest and the answer's source.
    digests.add(record["passed"].get(exercise))
    if saved := record["answers"].get(exercise):
        helper_cells = saved.get("own", ())
        digests.add(answer_fingerprint([*helper_cells, saved["source"]], exercise))
    return digests - {None}
