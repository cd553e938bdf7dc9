"""Fault localization: find the exercise that makes another exercise's check, or a part, fail.

A check runs on all answers together, so one wrong answer can fail the checks of several exercises. An
exercise is *at fault* if it still fails when the other suspects are replaced by stubs. An answer may also
pass its checks and still break a part. Such an answer is found by replacing it with its reference solution.

A *part*, such as "9.E", is a group of checks on the system that several answers form together. A *stub* is a
function that only raises NotImplementedError. A check that reaches one gets the status "waits".
"""

from __future__ import annotations

import ast
from collections.abc import Collection, Sequence
from dataclasses import replace

from labkit.judging.explanation import fix_first
from labkit.judging.verdict import Check, Trial, Verdict, run_trial
from labkit.loading.bundle import Section
from labkit.loading.statements import answers_within, marked_exercise, parsed, rewritten
from labkit.notebook.checking import workers
from labkit.notebook.checking.suite import Job, Suite
from labkit.notebook.course.cells import Cell, answered_in, is_part, written_in
from labkit.notebook.program.answers import course_answer

UNSUCCESSFUL = ("failed", "not exercised", "unknown")


def advice_for_part(job: Job, failure: Verdict) -> str:
    """Return advice that names the exercise behind a part's `failure`, or "" if none can be identified."""
    part = replace(job, names=(failure.check.name,))
    suspects: list[str] = []
    for exercise in _written_exercises(job):
        is_suspect = _fails(job, exercise) and _needs(part, exercise)
        if not is_suspect:
            continue
        isolated = _with_stubs(job, [*suspects, *_written_after(job, exercise)])
        if _fails(isolated, exercise):
            return fix_first(exercise)
        suspects.append(exercise)

    if exercise := _fixed_by_reference(part):
        return f"exercise {exercise}: this check passes when the reference solution replaces yours"
    return fix_first(suspects[0]) if suspects else ""


def advice_for_exercise(job: Job) -> str:
    """Return advice that names a later exercise, if only that one is at fault. Otherwise, return ""."""
    later = _written_after(job, job.exercise)
    if not later or _fails(_with_stubs(job, later), job.exercise):
        return ""
    for exercise in later:
        isolated = _with_stubs(job, [job.exercise, *_written_after(job, exercise)])
        if _fails(isolated, exercise) and _fails(job, exercise):
            return fix_first(exercise)
    return ""


def failing_prerequisites(job: Job, verdicts: Sequence[Verdict]) -> list[str]:
    """Return the earlier exercises that the failed checks use, and that do not pass their own checks."""
    failing = {verdict.awaits for verdict in verdicts if verdict.awaits}
    failed_names = tuple(verdict.check.name for verdict in verdicts if verdict.status in UNSUCCESSFUL)
    if failed_names:
        failed_checks = replace(job, names=failed_names)
        for exercise in _written_exercises(job):
            if _is_failing_prerequisite(failed_checks, exercise):
                failing.add(exercise)
    return [exercise for exercise in job.lab.questions() if exercise in failing]


def _is_failing_prerequisite(job: Job, exercise: str) -> bool:
    """Whether `exercise` precedes the job's exercise, fails its own checks, and is used by the job's."""
    is_earlier = is_part(job.exercise) or _number(exercise) < _number(job.exercise)
    if not (is_earlier and _fails(job, exercise)):
        return False
    return _has_status(_with_stubs(job, [exercise]), "waits")


def _written_exercises(job: Job) -> list[str]:
    """Return the lab's exercises that the program answers with more than a stub, in order."""
    written: set[str] = set()
    for section in job.bundle.sections:
        written |= written_in(Cell(id="", source=section.source))
    return sorted(written.intersection(job.lab.questions()), key=_number)


def _written_after(job: Job, exercise: str) -> list[str]:
    return [other for other in _written_exercises(job) if _number(other) > _number(exercise)]


def _number(exercise: str) -> int:
    """Return an exercise's number within its lab: 5 for "9.5"."""
    return int(exercise.partition(".")[2])


def _with_stubs(job: Job, exercises: Collection[str]) -> Job:
    """Return the job with stubs in place of the functions that answer these exercises."""
    return _with_sections(job, [_stubbed(section, exercises) for section in job.bundle.sections])


def _stubbed(section: Section, exercises: Collection[str]) -> Section:
    """Return the section with a ``raise`` as the first statement of each answer to these exercises."""
    stubs: dict[ast.stmt, str] = {}
    for statement in parsed(section.source).statements:
        for answer in answers_within(statement):
            exercise = marked_exercise(answer)
            if isinstance(answer, ast.FunctionDef) and exercise in exercises:
                stubs[answer.body[0]] = f'raise NotImplementedError("Exercise {exercise}: not written yet")'
    return replace(section, source=rewritten(section.source, stubs))


def _with_sections(job: Job, sections: list[Section]) -> Job:
    return replace(job, bundle=replace(job.bundle, sections=tuple(sections)))


def _needs(part: Job, exercise: str) -> bool:
    """Whether the part's check uses the answer to `exercise` before it fails. It always uses a node class."""
    stubbed = _with_stubs(part, [exercise])
    return stubbed == part or not _has_status(stubbed, "failed")


def _fails(job: Job, exercise: str) -> bool:
    """Whether the job's program fails any of the checks of `exercise`."""
    return _has_status(replace(job, exercise=exercise, names=()), "failed")


def _fixed_by_reference(part: Job) -> str:
    """Return the exercise whose reference solution makes the part's check pass, or "" if there is none."""
    for index, section in enumerate(part.bundle.sections):
        for exercise in answered_in(section.source):
            if reference := course_answer(part.lab, exercise):
                sections = list(part.bundle.sections)
                sections[index] = replace(section, source=reference)
                if _has_status(_with_sections(part, sections), "passed"):
                    return exercise
    return ""


def _has_status(job: Job, status: str) -> bool:
    """Whether one of the job's checks gets this status. What the program prints is discarded."""
    suite = Suite(job)

    def status_of(check: Check) -> str:
        trial = Trial(check, job.seed, job.budget, explains=False)
        verdict, _output = workers.with_output(lambda: run_trial(trial, suite.program))
        return verdict.status

    return any(status_of(check) == status for check in suite.checks if check.runtime == "simulation")
