"""Find out, by rerunning checks, whether another exercise's wrong answer makes a check fail.

A check runs on all of the learner's answers together, so one wrong answer can fail the checks of several
exercises. The *suspects* are the checked exercise, and each one that the failed check calls and that fails
its own checks. A stub is a function that raises NotImplementedError, and a check that needs it waits.

- A suspect is *cleared* if it passes its own checks once another suspect is stubbed. A check then skips the
  cases that need the stub, so this does not clear an answer that ran in the last step of its own failure.
- It is *guilty* if it fails them in the same way when all other answers that may be wrong are stubbed, or if
  the rerun shows that its signature or the type of its result is wrong.

After the check's own advice, a report names the guilty exercises or, if there are none, the remaining
suspects. Only a part says to fix one first, and only if the guilt does not rest on clearing another. If none
is guilty, a part's check is also tried with each reference solution that is installed.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import NamedTuple

from labkit.judging.verdicts.check_types import Verdict
from labkit.judging.verdicts.explanation import fix_first, listed_exercises, problem
from labkit.notebook.checking.answer_calls import AnswerCalls
from labkit.notebook.checking.reruns import (
    fails,
    fails_without,
    own_checks,
    passes,
    verdicts,
    with_sections,
    with_stubs,
)
from labkit.notebook.checking.suite import Job
from labkit.notebook.course.cell_answers import answered_in, written_in
from labkit.notebook.course.cell_kinds import Cell, is_part
from labkit.notebook.program.check_history import Standing, standing
from labkit.notebook.program.reference_solutions import course_answer

UNSUCCESSFUL = ("failed", "not exercised", "unknown")


class Findings(NamedTuple):
    """The advice from the reruns of a failed check."""

    unexplained: Sequence[str] = ()
    """The checked exercise and the others that it names, except those whose mistake it describes."""
    blame: str = ""
    aside: str = ""
    own_mismatch: str = ""
    """A wrong signature or type of result in the checked answer."""

    def added_to(self, verdict: Verdict) -> Verdict:
        """Return a failure with this advice."""
        blame = self.blame or self.own_mismatch
        if self.own_mismatch and verdict.check.look_at and not problem(verdict):
            blame += f" If that is not the cause, look at {verdict.check.look_at}"
        return replace(verdict, blame=blame, aside=self.aside)


class Suspects(NamedTuple):
    """The suspects that are not cleared, and the guilty ones among them."""

    remaining: list[str]
    guilty: list[str]
    is_certain: bool
    """Whether some are guilty, and would be even if no suspect had been cleared."""


def findings_of(failed_check: Job) -> Findings:
    """Rerun a job that has one failed check, and word the result of the module's rule."""
    checked = failed_check.exercise
    calls = AnswerCalls(failed_check)
    suspects = _suspects(failed_check, calls)
    if checked in suspects.remaining and (mismatch := calls.mismatch(checked)):
        return Findings(own_mismatch=mismatch)

    others = [exercise for exercise in suspects.guilty or suspects.remaining if exercise != checked]
    mismatches = {exercise: calls.mismatch(exercise) for exercise in others}
    mismatch = next(filter(None, mismatches.values()), "")
    unexplained = [checked, *(exercise for exercise in others if not mismatches[exercise])]
    if is_part(checked) and suspects.is_certain:
        return Findings(unexplained, blame=fix_first(*others), aside=mismatch and f"In {mismatch}")
    is_unexplained_part = is_part(checked) and not suspects.guilty
    if is_unexplained_part and (fixed := _fixed_by_reference(failed_check, others or calls.called)):
        return Findings(
            [checked, fixed],
            f"exercise {fixed}: this check passes when the reference solution replaces yours",
        )
    if not others:
        return Findings(unexplained)
    verb = "fails its" if len(others) == 1 else "fail their"
    listing = f"This check calls {listed_exercises(others)}, which {verb} own checks and may be the cause."
    return Findings(unexplained, aside=f"{listing} In {mismatch}" if mismatch else listing)


def _suspects(job: Job, calls: AnswerCalls) -> Suspects:
    written = _written_exercises(job)
    called_others = calls.called - {job.exercise}
    failing = [exercise for exercise in written if exercise in called_others and _is_failing(job, exercise)]
    suspects = [exercise for exercise in written if exercise in (job.exercise, *failing)]
    if suspects == [job.exercise]:
        return Suspects(suspects, guilty=[], is_certain=False)

    uncalled = [exercise for exercise in written if exercise not in calls.called]
    untested = [exercise for exercise in uncalled if not _has_passed(job, exercise)]

    def is_guilty(exercise: str, doubted: Collection[str]) -> bool:
        stubbed = {*doubted, *untested} - {exercise}
        return bool(calls.mismatch(exercise)) or fails_without(own_checks(job, exercise), stubbed)

    remaining = [exercise for exercise in suspects if not _is_cleared(job, exercise, suspects)]
    guilty = [exercise for exercise in remaining if is_guilty(exercise, remaining)]
    needs_no_clearing = remaining == suspects or all(is_guilty(exercise, suspects) for exercise in guilty)
    return Suspects(remaining, guilty, is_certain=bool(guilty) and needs_no_clearing)


def _is_cleared(job: Job, exercise: str, suspects: Sequence[str]) -> bool:
    checks = own_checks(job, exercise)
    others = (other for other in suspects if other != exercise)
    passes_with_stub = any(passes(with_stubs(checks, [other])) for other in others)
    return passes_with_stub and exercise not in AnswerCalls(checks).in_last_step


def _fixed_by_reference(failed_check: Job, exercises: Collection[str]) -> str:
    """Return the one of `exercises` whose installed reference solution makes a check pass, or ""."""
    for index, section in enumerate(failed_check.bundle.sections):
        for exercise in answered_in(section.source):
            if exercise in exercises and (reference := course_answer(failed_check.lab, exercise)):
                sections = list(failed_check.bundle.sections)
                sections[index] = replace(section, source=reference)
                if passes(with_sections(failed_check, sections)):
                    return exercise
    return ""


def _is_failing(job: Job, exercise: str) -> bool:
    """Whether `exercise` fails its own checks. They are not run again on an answer that has passed them."""
    return not _has_passed(job, exercise) and fails(own_checks(job, exercise))


def _has_passed(job: Job, exercise: str) -> bool:
    return standing(job.lab, job.bundle, exercise) is Standing.PASSED


def failing_prerequisites(job: Job, results: Sequence[Verdict]) -> list[str]:
    """Return the earlier exercises that the failed checks use, and that do not pass their own checks."""
    # Begin with the unwritten exercises that stopped a check.
    failing = {verdict.awaits for verdict in results if verdict.awaits}
    failed_names = tuple(verdict.check.name for verdict in results if verdict.status in UNSUCCESSFUL)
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
    if not is_earlier or not fails(own_checks(job, exercise)):
        return False
    # The job may have several checks. It is enough that one reaches the stub, even if the others still fail.
    return any(verdict.status == "waits" for verdict in verdicts(with_stubs(job, [exercise])))


def _written_exercises(job: Job) -> list[str]:
    """Return the lab's exercises that the program answers with more than a stub, in order."""
    written: set[str] = set()
    for section in job.bundle.sections:
        written |= written_in(Cell(id="", source=section.source))
    return sorted(written.intersection(job.lab.questions()), key=_number)


def _number(exercise: str) -> int:
    """Return an exercise's number within its lab: 5 for "9.5"."""
    return int(exercise.partition(".")[2])
