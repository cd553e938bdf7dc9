"""Fault localization: find the exercise that makes another exercise's check, or a part, fail.

A check runs on all answers together, so its own advice may lead to a correct answer. An exercise is *at
fault* if it fails its own checks even without the answers to later exercises. An answer may also pass its
checks and still break a part. Such an answer is found by replacing it with its reference solution.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from labkit.judging.explanation import fix_first
from labkit.judging.verdict import Check, Trial, Verdict, run_trial
from labkit.loading.bundle import Bundle
from labkit.notebook.checking import workers
from labkit.notebook.checking.suite import Job, Suite
from labkit.notebook.course.cells import Cell, answered_in, written_in
from labkit.notebook.program.answers import course_answer


def advice_for_part(job: Job, failure: Verdict) -> str:
    """Return advice that names the exercise behind a part's `failure`, or "" if none can be identified."""
    failing = []
    for exercise in _written(job):
        if _fails(job, exercise):
            if _fails_alone(job, exercise):
                return fix_first(exercise)
            failing.append(exercise)
    if exercise := _fixed_by_reference(job, failure):
        return f"exercise {exercise}: this check passes when the reference solution replaces yours"
    return fix_first(failing[0]) if failing else ""


def advice_for_exercise(job: Job) -> str:
    """Return advice that names a later exercise, if only that one is at fault. Otherwise, return ""."""
    later = _after(job, job.exercise)
    if not later or _fails_alone(job, job.exercise):
        return ""
    at_fault = (one for one in later if _fails_alone(job, one) and _fails(job, one))
    return next(map(fix_first, at_fault), "")


def _written(job: Job) -> list[str]:
    """Return the lab's exercises that the program answers with more than a stub, in order."""
    written = {id for section in job.bundle.sections for id in written_in(Cell("", section.source))}
    return sorted(written.intersection(job.lab.questions()), key=_number)


def _after(job: Job, exercise: str) -> list[str]:
    return [id for id in _written(job) if _number(id) > _number(exercise)]


def _number(exercise: str) -> int:
    return int(exercise.partition(".")[2])


def _fails_alone(job: Job, exercise: str) -> bool:
    """Whether the exercise fails its checks without the cells that only answer later exercises."""
    later = set(_after(job, exercise))
    kept = [one for one in job.bundle.sections if not _only_answers(answered_in(one.source), later)]
    return _fails(replace(job, bundle=replace(job.bundle, sections=tuple(kept))), exercise)


def _only_answers(answered: Sequence[str], exercises: Iterable[str]) -> bool:
    return bool(answered) and set(answered).issubset(exercises)


def _fails(job: Job, exercise: str) -> bool:
    suite = Suite(replace(job, exercise=exercise, names=()))
    simulated = (check for check in suite.checks if check.runtime == "simulation")
    return any(_status(suite, check) == "failed" for check in simulated)


def _fixed_by_reference(job: Job, failure: Verdict) -> str:
    """Return the exercise whose reference solution makes the failed check pass, or "" if there is none."""
    for place, section in enumerate(job.bundle.sections):
        for exercise in answered_in(section.source):
            if text := course_answer(job.lab, exercise):
                sections = list(job.bundle.sections)
                sections[place] = replace(section, source=text)
                if _passes(job, replace(job.bundle, sections=tuple(sections)), failure.check.name):
                    return exercise
    return ""


def _passes(job: Job, bundle: Bundle, name: str) -> bool:
    suite = Suite(replace(job, bundle=bundle, names=(name,)))
    return any(_status(suite, check) == "passed" for check in suite.checks)


def _status(suite: Suite, check: Check) -> str:
    trial = Trial(check, suite.job.seed, suite.job.budget, explains=False)
    return workers.with_output(lambda: run_trial(trial, suite.program))[0].status
