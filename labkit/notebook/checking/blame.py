"""Find the exercise whose wrong answer makes another check fail, so that the report can name it.

A check runs on all of the learner's answers together. Suppose that the answer to 9.2 calls a wrong answer to
9.3, so the checks of both fail. To tell which is *at fault*, each is checked again with the other replaced by
a stub:

- 9.2 reaches the stub, so its check gets the status "waits" instead of "failed".
- 9.3 still fails, so it is at fault.

Each rerun uses a changed copy of the job::

    rerun_gives(with_stubs(job, ["9.3"]), "failed")   # does a check still fail without the answer to 9.3?
"""

from __future__ import annotations

import ast
import io
from collections.abc import Callable, Collection, Sequence
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import replace

from labkit.judging.verdict import run_trial
from labkit.judging.verdicts.check_types import Verdict
from labkit.judging.verdicts.explanation import fix_first
from labkit.judging.verdicts.trials import Trial
from labkit.loading.analysis.exercise_markers import answers_within, marked_exercise
from labkit.loading.analysis.statements import parsed, rewritten
from labkit.loading.sections import Section
from labkit.nodes.exception_text import read_exception
from labkit.notebook.checking.suite import Job, Suite
from labkit.notebook.course.cell_answers import answered_in, written_in
from labkit.notebook.course.cell_kinds import Cell, is_part
from labkit.notebook.program.check_history import Standing, standing
from labkit.notebook.program.reference_solutions import course_answer

UNSUCCESSFUL = ("failed", "not exercised", "unknown")
SlipFinder = Callable[[str], str]
"""Describes a slip in an answer, or returns "". It decides between answers that call each other."""


def advice_for_part(job: Job, failure: Verdict, slip_in: SlipFinder = lambda _: "") -> str:
    """Return advice that names the exercise behind a part's `failure`, or "" if none can be identified.

    A *suspect* is an exercise that the failed check uses, and that fails its own checks. The advice names:

    1. the first suspect that still fails with stubs for the earlier suspects and all later exercises, or else
    2. a suspect with a slip, or else
    3. nothing, if a traceback already names an exercise, or else
    4. an exercise whose reference solution makes the check pass, or else
    5. the first suspect.
    """
    failed_check = replace(job, names=(failure.check.name,))
    suspects: list[str] = []
    for exercise in _written_exercises(job):
        is_suspect = _is_failing(job, exercise) and _uses_answer(failed_check, exercise)
        if not is_suspect:
            continue
        # Rule out the other answers that could cause its failure: earlier suspects, and those not yet tested.
        stubbed = [*suspects, *_written_after(job, exercise)]
        if _fails_own_checks(job, exercise, stubbed):
            return fix_first(exercise)
        suspects.append(exercise)

    if slip := next(filter(None, map(slip_in, suspects)), ""):
        return _fix_slip_first(slip)
    if any(file.startswith("exercise ") for file, _ in read_exception(failure.what).frames):
        return ""
    if exercise := _fixed_by_reference(failed_check):
        return f"exercise {exercise}: this check passes when the reference solution replaces yours"
    return fix_first(suspects[0]) if suspects else ""


def advice_on_earlier(job: Job, called: Collection[str], slip_in: SlipFinder) -> str:
    """Return advice that names the first earlier exercise that is at fault, or "" if there is none.

    `called` has the exercises that the failed check calls. If earlier answers fail only together, the advice
    names the one with a slip, or else all of them.
    """
    suspects: list[str] = []
    for exercise in _written_exercises(job):
        if _number(exercise) >= _number(job.exercise):
            break
        if exercise not in called or not _is_failing(job, exercise):
            continue
        later = _written_after(job, exercise)
        if _fails_own_checks(job, exercise, later):
            fails_alone = not suspects or _fails_own_checks(job, exercise, [*suspects, *later])
            return _advice_on_group([exercise] if fails_alone else [*suspects, exercise], slip_in)
        suspects.append(exercise)
    return ""


def _advice_on_group(exercises: Sequence[str], slip_in: SlipFinder) -> str:
    if slip := next(filter(None, map(slip_in, exercises)), ""):
        return _fix_slip_first(slip)
    if len(exercises) == 1:
        return fix_first(exercises[0])
    names = " and ".join(f"exercise {exercise}" for exercise in exercises)
    return f"{names}, which fail their own checks: fix those first"


def slip_in_failing_answer(job: Job, slip_in: SlipFinder) -> str:
    """Describe a slip in the checked answer, or else in another failing one. It may not be the cause."""
    if slip := slip_in(job.exercise):
        return slip
    for exercise in _written_exercises(job):
        if exercise != job.exercise and (slip := slip_in(exercise)) and _is_failing(job, exercise):
            return slip
    return ""


def _fix_slip_first(slip: str) -> str:
    return f"{slip} That exercise fails its own checks: fix it first."


def _is_failing(job: Job, exercise: str) -> bool:
    """Whether `exercise` fails its own checks. They are not run again on an answer that has passed them."""
    return standing(job.lab, job.bundle, exercise) is not Standing.PASSED and _fails_own_checks(job, exercise)


def advice_for_exercise(job: Job) -> str:
    """Return advice that names a later exercise, if only that one is at fault. Otherwise, return ""."""
    later = _written_after(job, job.exercise)
    if not later or _fails_own_checks(job, job.exercise, later):
        return ""
    for exercise in later:
        stubbed = [job.exercise, *_written_after(job, exercise)]
        # The second run confirms that the stubs themselves did not cause the failure.
        if _fails_own_checks(job, exercise, stubbed) and _fails_own_checks(job, exercise):
            return fix_first(exercise)
    return ""


def failing_prerequisites(job: Job, verdicts: Sequence[Verdict]) -> list[str]:
    """Return the earlier exercises that the failed checks use, and that do not pass their own checks."""
    # Begin with the unwritten exercises that stopped a check.
    failing = {verdict.awaits for verdict in verdicts if verdict.awaits}
    failed_names = tuple(verdict.check.name for verdict in verdicts if verdict.status in UNSUCCESSFUL)
    if failed_names:
        failed_checks = replace(job, names=failed_names)
        for exercise in _written_exercises(job):
            if _is_failing_prerequisite(failed_checks, exercise):
                failing.add(exercise)
    ids_in_lab_order = job.lab.questions()
    return [exercise for exercise in ids_in_lab_order if exercise in failing]


def _is_failing_prerequisite(job: Job, exercise: str) -> bool:
    """Whether `exercise` comes earlier, fails its own checks, and is called by one of the job's checks."""
    is_earlier = is_part(job.exercise) or _number(exercise) < _number(job.exercise)
    if not is_earlier or not _fails_own_checks(job, exercise):
        return False
    # The job may have several checks. It is enough that one reaches the stub, even if the others still fail.
    return rerun_gives(with_stubs(job, [exercise]), "waits")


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


def _uses_answer(failed_check: Job, exercise: str) -> bool:
    """Whether the failure of a single check goes away when a stub replaces the answer to `exercise`."""
    stubbed = with_stubs(failed_check, [exercise])
    if stubbed == failed_check:  # only functions are stubbed, so this is a class, which counts as used
        return True
    return not rerun_gives(stubbed, "failed")  # a check that reaches the stub waits instead


def _fails_own_checks(job: Job, exercise: str, stubbed: Collection[str] = ()) -> bool:
    """Whether the job's program fails a check of `exercise`, with stubs for the `stubbed` exercises."""
    own_checks = replace(job, exercise=exercise, names=())  # no names selects all of them
    return rerun_gives(with_stubs(own_checks, stubbed) if stubbed else own_checks, "failed")


def _fixed_by_reference(part: Job) -> str:
    """Return the exercise whose reference solution makes the part's check pass, or "" if there is none."""
    for index, section in enumerate(part.bundle.sections):
        exercises_in_cell = answered_in(section.source)
        for exercise in exercises_in_cell:
            reference = course_answer(part.lab, exercise)
            if reference and rerun_gives(with_source(part, index, reference), "passed"):
                return exercise
    return ""


# -- Rerunning checks on a changed program ---------------------------------------------------------


def rerun_gives(job: Job, status: str) -> bool:
    """Run the job's simulated checks, without output, and return whether any of them gets this status."""
    with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):  # loading may print too
        suite = Suite(job)
        return any(
            run_trial(Trial(check, job.seed, job.budget, explains=False), suite.program).status == status
            for check in suite.checks
            if check.runtime == "simulation"
        )


def with_source(job: Job, index: int, source: str) -> Job:
    """Return the job with other code in the section at `index`."""
    sections = list(job.bundle.sections)
    sections[index] = replace(sections[index], source=source)
    return _with_sections(job, sections)


def with_stubs(job: Job, exercises: Collection[str]) -> Job:
    """Return the job with stubs in place of the functions that answer these exercises."""
    return _with_sections(job, [_stubbed(section, exercises) for section in job.bundle.sections])


def _stubbed(section: Section, exercises: Collection[str]) -> Section:
    """Return the section with a ``raise`` in place of the first statement of these exercises' answers."""
    stubs: dict[ast.stmt, str] = {}
    for statement in parsed(section.source).statements:
        for answer in answers_within(statement):
            exercise = marked_exercise(answer)
            if isinstance(answer, ast.FunctionDef) and exercise in exercises:
                stubs[answer.body[0]] = f'raise NotImplementedError("Exercise {exercise}: not written yet")'
    return replace(section, source=rewritten(section.source, stubs))


def _with_sections(job: Job, sections: list[Section]) -> Job:
    return replace(job, bundle=replace(job.bundle, sections=tuple(sections)))
