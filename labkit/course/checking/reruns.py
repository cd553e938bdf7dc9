"""Run checks again, silently, on a program in which some answers may be replaced.

For example, ``fails_without(own_checks(job, "9.2"), ["9.3"])`` asks whether 9.2 fails even if 9.3 is a stub.
"""

import ast
import io
from collections.abc import Collection, Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from dataclasses import replace

from labkit.course.checking.suite import Job, Suite
from labkit.loading.analysis.exercise_markers import answers_within, marked_exercise
from labkit.loading.analysis.statements import parsed, rewritten
from labkit.loading.sections import Section
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.trials import Trial


def passes(job: Job) -> bool:
    """Whether the job has checks, and all of them pass."""
    results = (verdict.passed for verdict in verdicts(job))
    return next(results, False) and all(results)


def fails(job: Job) -> bool:
    """Whether one of the job's checks fails."""
    return any(verdict.status == "failed" for verdict in verdicts(job))


def fails_without(job: Job, stubbed: Collection[str]) -> bool:
    """Whether one of the job's failures stays the same with these stubs. A stub can cause another one."""
    return any(
        next(verdicts(replace(job, names=(verdict.check.name,)))).what == verdict.what
        for verdict in verdicts(with_stubs(job, stubbed))
        if verdict.status == "failed"
    )


def verdicts(job: Job) -> Iterator[Verdict]:
    """Run the job's checks one at a time, without output."""
    with _silenced():  # loading may print too
        suite = Suite(job)
    for check in suite.checks:
        with _silenced():
            verdict = run_trial(Trial(check, job.seed, job.budget, explains=False), suite.program)
        yield verdict


@contextmanager
def _silenced() -> Iterator[None]:
    with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
        yield


def own_checks(job: Job, exercise: str) -> Job:
    """Return the job that runs all checks of `exercise` on the same program."""
    return replace(job, exercise=exercise, names=())


def with_stubs(job: Job, exercises: Collection[str]) -> Job:
    """Return the job with stubs in place of the answers to these exercises."""
    return with_sections(job, [_stubbed(section, exercises) for section in job.bundle.sections])


def _stubbed(section: Section, exercises: Collection[str]) -> Section:
    """Replace these exercises' functions, and their classes' methods, by stubs that accept any call."""
    stubs: dict[ast.stmt, str] = {}
    for statement in parsed(section.source).statements:
        for answer in answers_within(statement):
            exercise = marked_exercise(answer)
            for function in answer.body if isinstance(answer, ast.ClassDef) else [answer]:
                if isinstance(function, ast.FunctionDef) and exercise in exercises:
                    without_decorators = ast.copy_location(ast.Pass(), function)
                    body = f'raise NotImplementedError("Exercise {exercise}: not written")'
                    stubs[without_decorators] = f"def {function.name}(*args, **kwargs): {body}"
    return replace(section, source=rewritten(section.source, stubs))


def with_sections(job: Job, sections: list[Section]) -> Job:
    """Return the job with other cells."""
    return replace(job, bundle=replace(job.bundle, sections=tuple(sections)))
