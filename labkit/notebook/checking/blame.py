"""Fault localization: find the exercise that makes another exercise's check, or a part, fail.

A check runs on all answers together, so one wrong answer can fail the checks of several exercises. An
exercise is *at fault* if it still fails when the other suspects are replaced by stubs. An answer may also
pass its checks and still break a part. Such an answer is found by replacing it with its reference solution.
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
from labkit.notebook.course.cells import Cell, answered_in, written_in
from labkit.notebook.program.answers import course_answer

UNSUCCESSFUL = ("failed", "not exercised", "unknown")


def advice_for_part(job: Job, failure: Verdict) -> str:
    """Return advice that names the exercise behind a part's `failure`, or "" if none can be identified."""
    part = replace(job, names=(failure.check.name,))
    suspects: list[str] = []
    for exercise in _written(job):
        if not (_fails(job, exercise) and _needs(part, exercise)):
            continue
        if _fails(_without(job, [*suspects, *_after(job, exercise)]), exercise):
            return fix_first(exercise)
        suspects.append(exercise)
    if exercise := _fixed_by_reference(part):
        return f"exercise {exercise}: this check passes when the reference solution replaces yours"
    return fix_first(suspects[0]) if suspects else ""


def advice_for_exercise(job: Job) -> str:
    """Return advice that names a later exercise, if only that one is at fault. Otherwise, return ""."""
    later = _after(job, job.exercise)
    if not later or _fails(_without(job, later), job.exercise):
        return ""
    for exercise in later:
        if _fails(_without(job, [job.exercise, *_after(job, exercise)]), exercise) and _fails(job, exercise):
            return fix_first(exercise)
    return ""


def failing_prerequisites(job: Job, verdicts: Sequence[Verdict]) -> list[str]:
    """Return the earlier exercises that the failed checks use, and that do not pass their own checks."""
    found = {verdict.awaits for verdict in verdicts if verdict.awaits}
    is_part = not job.exercise[-1].isdigit()
    if names := tuple(verdict.check.name for verdict in verdicts if verdict.status in UNSUCCESSFUL):
        failed = replace(job, names=names)
        for exercise in _written(job):
            is_earlier = is_part or _number(exercise) < _number(job.exercise)
            if is_earlier and _fails(job, exercise) and _has_status(_without(failed, [exercise]), "waits"):
                found.add(exercise)
    return [exercise for exercise in job.lab.questions() if exercise in found]


def _written(job: Job) -> list[str]:
    """Return the lab's exercises that the program answers with more than a stub, in order."""
    written = {id for section in job.bundle.sections for id in written_in(Cell("", section.source))}
    return sorted(written.intersection(job.lab.questions()), key=_number)


def _after(job: Job, exercise: str) -> list[str]:
    return [id for id in _written(job) if _number(id) > _number(exercise)]


def _number(exercise: str) -> int:
    return int(exercise.partition(".")[2])


def _without(job: Job, exercises: Collection[str]) -> Job:
    """Return the job with stubs in place of the functions that answer these exercises."""
    return _with_sections(job, [_stubbed(section, exercises) for section in job.bundle.sections])


def _stubbed(section: Section, exercises: Collection[str]) -> Section:
    answers = (answer for use in parsed(section.source).every for answer in answers_within(use))
    stubs = {
        answer.body[0]: f'raise NotImplementedError("Exercise {marked_exercise(answer)}: not written yet")'
        for answer in answers
        if isinstance(answer, ast.FunctionDef) and marked_exercise(answer) in exercises
    }
    return replace(section, source=rewritten(section.source, dict(stubs.items())))


def _with_sections(job: Job, sections: list[Section]) -> Job:
    return replace(job, bundle=replace(job.bundle, sections=tuple(sections)))


def _needs(part: Job, exercise: str) -> bool:
    """Whether the part's check uses the answer to `exercise` before it fails. It always uses a node class."""
    stubbed = _without(part, [exercise])
    return stubbed == part or not _has_status(stubbed, "failed")


def _fails(job: Job, exercise: str) -> bool:
    return _has_status(replace(job, exercise=exercise, names=()), "failed")


def _fixed_by_reference(part: Job) -> str:
    """Return the exercise whose reference solution makes the part's check pass, or "" if there is none."""
    for place, section in enumerate(part.bundle.sections):
        for exercise in answered_in(section.source):
            if text := course_answer(part.lab, exercise):
                sections = list(part.bundle.sections)
                sections[place] = replace(section, source=text)
                if _has_status(_with_sections(part, sections), "passed"):
                    return exercise
    return ""


def _has_status(job: Job, status: str) -> bool:
    """Whether one of the job's checks gets this status. What the program prints is discarded."""
    suite = Suite(job)

    def status_of(check: Check) -> str:
        trial = Trial(check, job.seed, job.budget, explains=False)
        return workers.with_output(lambda: run_trial(trial, suite.program))[0].status

    return any(status_of(check) == status for check in suite.checks if check.runtime == "simulation")
